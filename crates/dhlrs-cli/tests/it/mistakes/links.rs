//! Mistakes with the URLs of links.

use super::alone;
use crate::world::World;

#[test]
fn tcp_to_a_websocket_port() {
    let world = World::new();
    let server = world.serve::<&str>(&[]);
    let via = server.url.replace("ws://", "tcp://");
    let mistake = (4, "wrong_protocol", "a WebSocket port", "write ws://");
    alone(&world, &["status", "--via", &via], mistake);
}

#[test]
fn a_password_in_the_url_is_not_repeated() {
    let done = World::new().dhlrs(&["status", "--via", "ws://ana:hunter2@127.0.0.1:9"]);
    let said = done.fails(2);
    assert!(
        said.contains("--credentials") && !said.contains("hunter2"),
        "{said}"
    );
}

#[cfg(not(feature = "redis"))]
#[test]
fn a_feature_that_is_off() {
    let mistake = (
        2,
        "unknown_scheme",
        "without the feature `redis`",
        "--features redis",
    );
    for (command, flag) in [
        ("serve", "--listen"),
        ("serve", "--connect"),
        ("status", "--via"),
    ] {
        alone(
            &World::new(),
            &[command, flag, "redis://127.0.0.1:9/plant/hub"],
            mistake,
        );
    }
}

#[cfg(feature = "redis")]
mod at_a_broker {
    use dhlrs_transport_testkit::{brokers::Broker, realm};

    use super::{World, alone};
    use crate::mistakes::tells;

    fn hub() -> Option<String> {
        Some(format!("{}/{}/hub", Broker::redis()?.url(), realm()))
    }

    #[test]
    fn a_name_that_is_taken() {
        let (world, Some(url)) = (World::new(), hub()) else {
            return;
        };
        let _first = world.serve(&["--listen", &url, "--allow", "any"]);
        let mistake = (
            3,
            "port_taken",
            "another node listens under this name",
            "another NAME",
        );
        let words = [
            "--json",
            "serve",
            "--listen",
            &url,
            "--allow",
            "any",
            "--until-stdin-ends",
        ];
        // The first node has one second to answer, which a busy machine can miss. Then the second one ends with its input.
        let mut attempts = (0..10).map(|_| world.dhlrs(&words));
        tells(&attempts.find(|done| done.code != 0).unwrap(), mistake);
    }

    #[test]
    fn a_name_where_nobody_listens() {
        let (world, Some(url)) = (World::new(), hub()) else {
            return;
        };
        let mistake = (
            4,
            "unreachable",
            "no node listens under this name",
            "--listen",
        );
        alone(&world, &["status", "--via", &url], mistake);
    }

    #[test]
    fn a_listener_without_allow() {
        let (world, Some(url)) = (World::new(), hub()) else {
            return;
        };
        let said = "every client of the broker";
        let mistake = (3, "not_loopback_without_allow", said, "--allow KEY");
        alone(&world, &["serve", "--listen", &url], mistake);
    }

    #[test]
    fn a_wrong_key() {
        let (world, Some(url)) = (World::new(), hub()) else {
            return;
        };
        let hub = world.serve(&["--listen", &url, "--allow", "any"]);
        let via = format!("{url}?key={}", world.dhlrs(&["key"]).ok().trim());
        let said = format!("key {} answered", hub.key);
        let mistake = (3, "wrong_peer", said.as_str(), "`ready` line");
        alone(
            &world,
            &["status", "--via", &via, "--timeout", "60s"],
            mistake,
        );
    }

    #[test]
    fn a_topic_in_place_of_a_name() {
        let mistake = (2, "bad_url", "redis://127.0.0.1:9/hub", "/REALM/NAME");
        alone(
            &World::new(),
            &["status", "--via", "redis://127.0.0.1:9/hub"],
            mistake,
        );
    }
}
