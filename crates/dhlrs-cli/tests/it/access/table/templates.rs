//! The stores of a template, for subjects with special characters.

use std::collections::BTreeSet;

use dhlrs_broker_testkit::skip_without;

use super::super::callers::{jwt_file, jwt_of, status};
use super::super::words;
use crate::world::World;

/// A subject, and the name of its store after `tech-`.
const SUBJECTS: &[(&str, &str)] = &[
    ("ana", "ana"),
    ("Ana", "Ana"),
    ("auth0|5f7c", "auth0|5f7c"),
    ("ana+x@example.org", "ana+x@example.org"),
    ("Zoë", "Zoë"),
    ("a/b", "a%2Fb"),
    ("a%2Fb", "a%252Fb"),
    ("ana/orders", "ana%2Forders"),
    ("*", "%2A"),
    ("a*", "a%2A"),
    ("ana parts", "ana%20parts"),
    ("a?b#c=d,e", "a%3Fb%23c%3Dd%2Ce"),
    ("{sub}", "%7Bsub%7D"),
    ("../parts", "..%2Fparts"),
    ("a\\b\"c", "a%5Cb%22c"),
    ("a\u{202e}b", "a%E2%80%AEb"),
];

const SERVE: &str =
    "--data d --root-key root.key --http 127.0.0.1:0 --http-jwt jwt --store parts=replicated";

fn url_of(store: &str) -> String {
    let encoded = String::from_iter(store.bytes().map(|byte| format!("%{byte:02X}")));
    format!("/v2/stores/{encoded}/orders")
}

#[test]
fn each_subject_gets_one_store_of_its_own() {
    if skip_without(&["openssl"]) {
        return;
    }
    let world = World::new();
    world.dhlrs(&words("key --identity root.key")).ok();
    jwt_file(
        &world,
        "write tech-{sub}\nread parts\nif sub == \"boss\": write tech-*\n",
    );
    let mut node = world.serve(&words(&format!("{SERVE} --store tech-*=replicated")));
    let address = node.http_address();
    let boss = jwt_of(&world, "boss");
    for (subject, own) in SUBJECTS {
        let token = jwt_of(&world, subject);
        for (_, name) in SUBJECTS {
            let url = url_of(&format!("tech-{name}"));
            let seen = ["PUT ~ 1", "GET ~", "WATCH ~", "SHARE ~", "DELETE ~"]
                .map(|request| status(&address, &token, &request.replace('~', &url)));
            let expected = if name == own { 200 } else { 403 };
            assert_eq!(seen, [expected; 5], "{subject} at tech-{name}");
        }
        assert_eq!(status(&address, &token, "PUT /v2/stores/parts/x 1"), 403);
        let url = url_of(&format!("tech-{own}"));
        assert_eq!(status(&address, &boss, &format!("PUT {url} 2")), 200);
    }
    assert_eq!(status(&address, &boss, "PUT /v2/stores/parts/x 1"), 403);
    assert_eq!(status(&address, &boss, "GET /v2/stores/tech-typo"), 404);

    // These names would be too long, and differ only at their ends.
    let long = ["x", "y"].map(|end| format!("{}{end}", "/".repeat(254)));
    let prefix: dhlrs_wire::access::StorePrefix = "tech-*".parse().unwrap();
    let names = long
        .each_ref()
        .map(|subject| prefix.store_of(subject).unwrap());
    for (subject, own) in long.iter().zip(&names) {
        let token = jwt_of(&world, subject);
        for name in &names {
            let seen = status(
                &address,
                &token,
                &format!("PUT {} 1", url_of(name.as_str())),
            );
            assert_eq!(seen, if name == own { 200 } else { 403 }, "{name}");
        }
    }
    let listed = node.dhlrs(&world, &["ls", "--json"]).ok();
    assert_eq!(
        BTreeSet::from_iter(listed.lines()).len(),
        SUBJECTS.len() + long.len() + 1
    );
}

#[test]
fn a_claim_names_no_store_that_its_template_has_not_created() {
    if skip_without(&["openssl"]) {
        return;
    }
    let world = World::new();
    world.dhlrs(&words("key --identity root.key")).ok();
    jwt_file(&world, "write tech-{sub}\nwrite p{sub}\n");
    let serve = |more: &str| world.serve(&words(format!("{SERVE} {more}").trim_end()));
    let writes = |address: &str, subject: &str, store: &str| {
        let request = format!("PUT /v2/stores/{store}/x 1");
        status(address, &jwt_of(&world, subject), &request)
    };
    let mut node = serve("--store tech-older=replicated");
    assert_eq!(writes(&node.http_address(), "older", "tech-older"), 403);
    node.kill();

    let mut node = serve("--store tech-*=replicated --store tech-given=replicated");
    let address = node.http_address();
    assert_eq!(writes(&address, "ana", "tech-ana"), 200);
    assert_eq!(writes(&address, "arts", "parts"), 403);
    assert!(node.log().contains("no template p*"), "{}", node.log());
    let added = node.dhlrs(&world, &words("store add tech-added=replicated"));
    assert!(added.err.contains("belongs to the template"), "{added:?}");
    node.kill();

    serve("--store tech-between=replicated").kill();
    let mut node = serve("--store tech-*=replicated");
    let address = node.http_address();
    for (subject, expected) in [
        ("older", 403),
        ("given", 403),
        ("between", 403),
        ("ana", 200),
    ] {
        let seen = writes(&address, subject, &format!("tech-{subject}"));
        assert_eq!(seen, expected, "{subject}");
    }
    node.kill();

    // The subject `ech-ana` would get the store of `ana`.
    let wider = world.dhlrs(&words(&format!(
        "serve --listen ws://127.0.0.1:0 {SERVE} --store t*=replicated"
    )));
    assert!(wider.err.contains("overlap"), "{wider:?}");
}
