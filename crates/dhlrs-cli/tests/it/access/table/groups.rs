//! Queries in `tech-*`, and moves between two of its stores, by a key, an access token and a JWT.

use dhlrs::Identity;
use dhlrs_broker_testkit::skip_without;

use super::super::callers::{TOKEN, jwt, jwt_file, private_file, status};
use super::super::{sockets, words};
use super::{client, user, verdict};
use crate::world::World;

/// The lines of a caller, whether it may query `tech-*/orders.*`, and whether it may move `orders.o1` from `tech-ida` to
/// `tech-bo`.
const RIGHTS: &[(&str, bool, bool)] = &[
    ("read", true, false),
    ("write", true, true),
    ("read tech-*", true, false),
    ("write te*", true, true),
    ("write tech-*/orders", true, true),
    ("write tech-*/orders.o1", false, true),
    ("write tech-*/notes", false, false),
    ("write tech-i*", false, false),
    ("write tech-", false, false),
    ("write tech-ida tech-bo", false, true),
    ("write tech-ida, read tech-*", true, false),
    ("write tech-bo, read tech-*", true, false),
];
const QUERIES: [&str; 4] = [
    "GET /v2/stores/tech-*/orders.*?limit=1",
    "WATCH /v2/stores/tech-*/orders.*?limit=1",
    "SHARE /v2/stores/tech-%2A/orders.*?limit=1",
    "GET /v2/stores/tech-*/orders?conflicts",
];
const MOVE: &str = "POST /v2/stores/tech-ida/orders.o1?move&store=tech-bo";

#[tokio::test]
async fn a_query_needs_the_prefix_and_a_move_needs_both_stores() {
    if skip_without(&["openssl"]) {
        return;
    }
    for &(lines, may_query, may_move) in RIGHTS {
        let world = World::new();
        let admin = Identity::load_or_create(world.path("identity")).unwrap();
        let after = |start: &str| {
            String::from_iter(lines.split(", ").map(|line| format!("{start} {line}\n")))
        };
        jwt_file(&world, &after("if staff:"));
        private_file(&world, "tokens", &after(TOKEN));
        world.file("keys", after(&user().key().to_string()));
        let mut node = world.serve(&words(&format!(
            "--store tech-ida=replicated --store tech-bo=replicated --access keys --http 127.0.0.1:0 \
             --http-tokens tokens --http-jwt jwt --allow {}",
            admin.key()
        )));
        let address = node.http_address();
        node.dhlrs(&world, &["set", "//tech-ida/orders.o1.n", "1"])
            .ok();

        let user = client(&node.url, user()).await;
        let found = user
            .stores("//tech-*")
            .await
            .unwrap()
            .search("orders.*")
            .await;
        assert_eq!(
            verdict("query", found.map(drop)),
            Ok(may_query),
            "`{lines}`"
        );
        let source = user.store("//tech-ida").await.unwrap();
        let moved = source.move_to_store("orders.o1", "tech-bo").await;
        assert_eq!(verdict("move", moved.map(drop)), Ok(may_move), "`{lines}`");

        let queries = QUERIES.map(|request| (request, may_query));
        for (request, is_allowed) in queries.into_iter().chain([(MOVE, may_move)]) {
            let expected = if is_allowed { 200 } else { 403 };
            for token in [TOKEN, &jwt(&world)] {
                let seen = [status, sockets::status].map(|way| way(&address, token, request));
                assert_eq!(seen, [expected; 2], "`{lines}`: {request}");
            }
        }
        let stays = node.dhlrs(&world, &["get", "//tech-ida/orders.o1.n"]);
        assert_eq!(stays.out.trim() == "1", !may_move, "`{lines}`");
    }
}
