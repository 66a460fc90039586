//! Each request by the callers that have no line: local users, proxies, dialled peers, and peers behind a relay.

use std::io::Cursor;

use dhlrs::{Identity, Node, NodeErrorKind, StoreHandle};
use dhlrs_process_testkit::{PATIENCE, until_async};

use super::{NODE_REQUESTS, OF_OWNED_STORES, OF_REPLICAS, REQUESTS, client, links, user, verdict};
use crate::access::callers::status;
use crate::access::tunnel::{Tunnel, skip_without_root};
use crate::access::words;
use crate::world::{Server, World};

const STORES: &str = "--store main=replicated --store other";

/// The options of a node, and whether it admits its own user, another user, and a proxy's callers.
const ADMITTED: &[(&str, [bool; 3])] = &[
    ("", [true, false, false]),
    ("--allow any", [true, true, true]),
    ("--access keys", [false, false, false]),
    ("--require-auth", [false, false, false]),
];

const HEADERS: [&str; 5] = [
    "X-Forwarded-For: 198.51.100.9",
    "x-forwarded-proto: https",
    "Forwarded: for=198.51.100.9",
    "Via: 1.1 edge",
    "X-Real-IP: 198.51.100.9",
];

/// The requests of a dialled peer that pass, and only at a replicated store. Its own replica has the same answers.
const OF_SYNC: &[&str] = &["download", "conflicts", "policies", "grants"];

#[tokio::test]
async fn only_the_own_user_gets_in_by_its_address() {
    if skip_without_root() {
        return;
    }
    for &(options, [own, stranger, proxy]) in ADMITTED {
        let world = World::new();
        let line = format!(
            "--listen ws://127.0.0.1:0 --listen tcp://127.0.0.1:0 --http 127.0.0.1:0 {STORES} {options}"
        );
        let mut node = world.serve(&words(&line));
        let [tcp, http] = [(); 2].map(|()| node.http_address());
        let tcp = format!("tcp://{tcp}");
        let callers = [(Tunnel::Own, own), (Tunnel::Stranger, stranger)];
        let proxies = HEADERS.map(|header| (Tunnel::Proxy(header), proxy));
        for (tunnel, is_admitted) in callers.into_iter().chain(proxies) {
            let case = format!("{tunnel:?} at `{options}`");
            assert_eq!(
                links_to(&tunnel.to(&node.url), user()).await,
                is_admitted,
                "{case}"
            );
            if !matches!(tunnel, Tunnel::Proxy(_)) {
                assert_eq!(
                    links_to(&tunnel.to(&tcp), user()).await,
                    is_admitted,
                    "{case}"
                );
            }
            let own_key = Identity::load_or_create(world.path("identity")).unwrap();
            assert!(links_to(&tunnel.to(&node.url), own_key).await, "{case}");

            let http = tunnel.to(&http);
            assert_eq!(status(&http, "", "GET /healthz"), 200, "{case}");
            let forms = REQUESTS.iter().chain(NODE_REQUESTS).map(|row| row.1);
            for form in forms.filter(|form| !form.is_empty()) {
                let request = form
                    .replace('@', "ida")
                    .replace('~', "/v2/stores/other")
                    .replace('!', "/v2/rules/other")
                    .replace('^', "/v2/transactions/other");
                assert_eq!(
                    status(&http, "", &request) != 401,
                    is_admitted,
                    "{case}: {request}"
                );
            }
        }
    }
}

#[tokio::test]
async fn a_dialled_peer_and_those_behind_it_only_sync() {
    if skip_without_root() {
        return;
    }
    let key = user().key();
    for (tunnel, options, is_trusted) in [
        (Tunnel::Stranger, String::new(), false),
        (Tunnel::Stranger, format!("--allow {key}"), true),
        (Tunnel::Own, String::new(), true),
    ] {
        let world = World::new();
        let hub = Node::builder("hub/main".parse().unwrap()).identity(user());
        let hub = hub
            .allow_any()
            .listen("ws://127.0.0.1:0")
            .start()
            .await
            .unwrap();
        let url = &hub.listen_urls()[0];
        let line = format!(
            "--name spoke/main {STORES} --connect {} {options}",
            tunnel.to(url)
        );
        let spoke = serve(&world, &line).await;
        let behind = client(url, Identity::ephemeral().unwrap()).await;
        let owner = client(&spoke.url, Identity::ephemeral().unwrap()).await;
        // The requests to the hub pass in any case.
        owner
            .remote(&"spoke/main/main".parse().unwrap())
            .set("top", 1)
            .await
            .unwrap();
        assert!(owner.status_of(Some(hub.name())).await.is_ok());

        for (caller, bag) in [(&hub, "hub"), (&behind, "behind")] {
            let mut passed = Vec::new();
            for store in ["main", "other"] {
                let at = format!("spoke/main/{store}").parse().unwrap();
                owner.remote(&at).set(format!("{bag}.n"), 1).await.unwrap();
                let file = Cursor::new(b"bytes");
                owner
                    .remote(&at)
                    .attach(format!("{bag}.file"), file)
                    .await
                    .unwrap();
                for (name, is_passed) in requests_at(&caller.remote(&at), bag).await {
                    let is_sync = store == "main" && OF_SYNC.contains(&name);
                    passed.push((store, name, is_passed, is_trusted || is_sync));
                }
            }
            let store = caller.remote(&"spoke/main/main".parse().unwrap());
            // The requests of admins, and `welcome`, would fail behind the check at a node without an access file.
            for &(name, ..) in NODE_REQUESTS
                .iter()
                .filter(|row| !is_trusted || (row.2.contains('u') && row.0 != "welcome"))
            {
                if let Some(outcome) = links::at_node(&store, name).await {
                    let is_passed = verdict(name, outcome).unwrap();
                    passed.push(("", name, is_passed, is_trusted));
                }
            }
            passed.retain(|(.., seen, expected)| seen != expected);
            assert_eq!(passed, [], "{bag}, by {tunnel:?} with `{options}`");
        }
    }
}

#[tokio::test]
async fn a_node_relays_between_the_peers_that_it_dials_only_if_told() {
    // Whether the node in the middle is a client, its option, and whether it relays.
    for (is_client, relay, relays) in [
        (false, None, false),
        (false, Some(true), true),
        (true, None, false),
        (true, Some(true), false),
    ] {
        let world = World::new();
        let line = format!("--name till/main --require-auth --allow {}", user().key());
        let till = serve(&world, &line).await;
        let guest = Node::builder("guest/main".parse().unwrap()).listen("ws://127.0.0.1:0");
        let guest = guest.start().await.unwrap();
        let middle = Node::builder("middle/main".parse().unwrap()).client(is_client);
        let middle = middle
            .identity(user())
            .connect(&till.url)
            .connect(&guest.listen_urls()[0]);
        let middle = relay.into_iter().fold(middle, dhlrs::NodeBuilder::relay);
        let middle = middle.start().await.unwrap();
        let at = "till/main/main".parse().unwrap();
        let is_linked = async || middle.remote(&at).set("sum", 7).await.is_ok();
        until_async("the till is linked", is_linked).await;
        guest.connected(PATIENCE).await.unwrap();
        // An answer follows the announcements on its link.
        guest.status_of(Some(middle.name())).await.unwrap();
        let read = guest.remote(&at).get_as::<i64>("sum").await;
        assert_eq!(
            read.ok().flatten(),
            relays.then_some(7),
            "{is_client}, {relay:?}"
        );
    }
}

/// Starts the program while the nodes of this thread wait. Returns once it has no link to wait for.
async fn serve(world: &World, line: &str) -> Server {
    let node = world.serve(&words(line));
    let probe = client(
        &node.url,
        Identity::load_or_create(world.path("identity")).unwrap(),
    )
    .await;
    if line.contains("--connect") {
        let hub = "hub/main".parse().unwrap();
        let is_linked = async || probe.status_of(Some(&hub)).await.is_ok();
        until_async("the hub is linked", is_linked).await;
    }
    node
}

async fn links_to(url: &str, identity: Identity) -> bool {
    let node = Node::client(url).unwrap().identity(identity);
    match node.start().await.unwrap().connected(PATIENCE).await {
        Ok(_) => true,
        Err(error) if error.kind() == NodeErrorKind::Denied => false,
        Err(error) => panic!("{error}"),
    }
}

/// Makes each request that the store supports, and says whether it has passed.
async fn requests_at(store: &StoreHandle, bag: &str) -> Vec<(&'static str, bool)> {
    let is_replicated = store.address().store().as_str() == "main";
    let unsupported = if is_replicated {
        OF_OWNED_STORES
    } else {
        OF_REPLICAS
    };
    let mut passed = Vec::new();
    for &(name, ..) in REQUESTS.iter().filter(|row| !unsupported.contains(&row.0)) {
        if let Some(outcome) = links::at_bag(store, name, bag).await {
            passed.push((name, verdict(name, outcome).unwrap()));
        }
    }
    passed
}
