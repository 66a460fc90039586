//! Mirrors, and rules over them, with real processes.

use std::time::{Duration, Instant};

use dhlrs_process_testkit::until;
use serde_json::Value as Json;

use crate::hook::{Hook, response};
use crate::world::{Server, World, free_url};

/// Starts `NAME/p`. `words` are separated by spaces.
pub(crate) fn serve(world: &World, name: &str, words: &str) -> Server {
    let line = format!("--name {name}/p --data {name} {words}");
    world.serve(&line.split(' ').collect::<Vec<_>>())
}

#[track_caller]
pub(crate) fn until_shown(world: &World, node: &Server, address: &str, value: &str) {
    until(&format!("{address} = {value}"), || {
        node.dhlrs(world, &["get", address]).out.trim() == value
    });
}

pub(crate) fn status(world: &World, node: &Server, store: &str) -> Json {
    serde_json::from_str(&node.dhlrs(world, &["mirror", store, "--json"]).out).unwrap()
}

fn rules_status(world: &World, node: &Server, store: &str) -> String {
    let done = world.dhlrs(&["rules", "status", store, "--via", &node.url]);
    done.out + &done.err
}

#[test]
fn an_absent_original_makes_no_not_true_and_reactions_wait_for_it() {
    const RULES: &str = r#"
        fact Order(sum) at "shop/orders.{order}"
        fact Paid(sum) at "bank/paid.{order}" fresh 8s
        fact Unpaid(order) key order
        rule "unpaid" when o: Order() not Paid(order == o.order) then emit Unpaid(order: o.order)
        rule "remind" when u: Unpaid() then call remind(order: u.order)"#;
    let (world, hook, url) = (World::new(), Hook::new(|_| response(200, "")), free_url());
    world.file("due.rules", RULES);
    let relay = serve(
        &world,
        "relay",
        &format!("--listen {url} --store copy=mirror:bank/p/main/paid"),
    );
    let bank = || serve(&world, "bank", &format!("--connect {url}"));
    let office = || {
        let stores = "--store shop --store bank=mirror:relay/p/copy --store due=rules:due.rules";
        serve(
            &world,
            "office",
            &format!("--connect {url} {stores} --function remind={}", hook.url),
        )
    };
    let set = |node: &Server, address: &str| drop(node.dhlrs(&world, &["set", address, "5"]).ok());
    let reminded = || -> Vec<Json> {
        hook.posts()
            .iter()
            .map(|post| post.body["order"].clone())
            .collect()
    };

    // The office has never heard of the bank.
    let original = bank();
    set(&original, "//main/paid.o1.sum");
    until_shown(&world, &relay, "//copy/paid.o1.sum", "5");
    relay.pause();
    let mut desk = office();
    set(&desk, "//shop/orders.o1.sum");
    assert!(
        rules_status(&world, &desk, "//due").contains("wait for the stores that they read: bank")
    );
    assert!(
        desk.dhlrs(&world, &["get", "//bank/paid"])
            .fails(4)
            .contains("no complete copy")
    );
    relay.resume();
    until("healthy rules", || {
        rules_status(&world, &desk, "//due").starts_with("healthy")
    });

    let mut original = Some(original);
    for (round, (paid, unpaid)) in [("o2", "o3"), ("o4", "o5")].into_iter().enumerate() {
        // The bank takes a payment of which the office does not hear.
        relay.pause();
        if round == 0 {
            original.iter().for_each(Server::pause);
        } else {
            original.take().unwrap().kill();
            let alone = serve(&world, "bank", "--store main");
            set(&alone, &format!("//main/paid.{paid}.sum"));
            desk.kill();
            desk = office();
        }
        relay.resume();
        // A restarted office overestimates the age until it hears from the relay.
        let too_old_at = Instant::now() + Duration::from_secs(8);
        until("a source that is too old", || {
            let is_due = Instant::now() > too_old_at;
            let status = rules_status(&world, &desk, "//due");
            is_due
                && status.starts_with("degraded")
                && status.contains("reactions wait: the data of the store bank is ")
        });
        set(&desk, &format!("//shop/orders.{unpaid}.sum"));
        set(&desk, &format!("//shop/orders.{paid}.sum"));
        // Conclusions follow from the last known state, in which o1 is paid.
        until_shown(&world, &desk, &format!("//due/Unpaid.{paid}.order"), paid);
        desk.dhlrs(&world, &["get", "//due/Unpaid.o1"]).fails(1);
        assert_eq!(reminded().len(), round);
        let why = world.dhlrs(&["rules", "why-not", "//due", "remind", "--via", &desk.url]);
        assert!(why.out.contains("the mirror bank is too old"), "{why:?}");

        match &original {
            Some(stopped) => {
                desk.dhlrs(&world, &["rm", &format!("//shop/orders.{paid}")])
                    .ok();
                stopped.resume();
            }
            None => original = Some(bank()),
        }
        until("the end of the call", || {
            reminded().len() > round
                && desk
                    .dhlrs(&world, &["get", "//due/pending.remind"])
                    .out
                    .len()
                    < 5
        });
    }
    assert_eq!(reminded(), ["o3", "o5"]);
    assert!(rules_status(&world, &desk, "//due").contains("function remind: 1 call, 0 failures"));
}

fn fails_over(kills: usize) {
    let (world, url) = (World::new(), free_url());
    let words = format!(
        "--listen {url} --store field=replicated --store copy=mirror:a/p/field,or=b/p/field"
    );
    let edge = serve(&world, "edge", &words);
    let start = |name| {
        serve(
            &world,
            name,
            &format!("--store field=replicated --connect {url}"),
        )
    };
    let mut originals = ["a", "b"].map(|name| Some(start(name)));
    for round in 0..kills {
        until("a healthy mirror", || {
            status(&world, &edge, "//copy")["health"] == "healthy"
        });
        let asked = usize::from(status(&world, &edge, "//copy")["address"] == "b/p/field");
        originals[asked] = None;
        let (other, value) = (originals[1 - asked].as_ref().unwrap(), round.to_string());
        other
            .dhlrs(
                &world,
                &["set", &format!("//field/n.k{}", round % 3), &value],
            )
            .ok();
        until_shown(&world, &edge, &format!("//copy/n.k{}", round % 3), &value);
        let link = ["degraded", "connected"][asked];
        assert_eq!(status(&world, &edge, "//copy")["link"], link);
        originals[asked] = Some(start(["a", "b"][asked]));
    }
    let tree = |node: &Server, store| {
        serde_json::from_str::<Json>(&node.dhlrs(&world, &["get", store]).ok()).unwrap()
    };
    for original in originals.iter().flatten() {
        until("equal trees", || {
            tree(original, "//field/") == tree(&edge, "//copy/")
        });
    }
}

#[test]
fn with_or_a_mirror_outlives_its_originals() {
    fails_over(3);
}

#[test]
#[ignore = "takes a minute"]
fn with_or_a_mirror_outlives_20_kills() {
    fails_over(20);
}

/// Rules that conclude `Out.K` from each bag node `K` at this path.
fn copying(place: &str) -> String {
    format!(
        r#"fact In(n) at "{place}.{{k}}"
           fact Out(k, n) key k
           rule "copy" when i: In() then emit Out(k: i.k, n: i.n)"#
    )
}

#[test]
fn engines_that_read_each_other_report_the_cycle() {
    let world = World::new();
    world.file("r.rules", copying("other/Out"));
    let stores = |other| format!("--store other=mirror:{other}/p/own --store own=rules:r.rules");
    let a = serve(&world, "a", &stores("b"));
    let b = serve(&world, "b", &format!("{} --connect {}", stores("a"), a.url));
    for node in [&a, &b] {
        until("a circle", || {
            node.dhlrs(&world, &["mirror", "//other"])
                .out
                .contains("in a cycle")
        });
        let done = node.dhlrs(&world, &["mirror", "//other"]);
        assert!(
            done.code == 1 && done.out.starts_with("health       failed"),
            "{done:?}"
        );
        assert!(
            done.out.contains("a/p/other") && done.out.contains("b/p/other"),
            "{done:?}"
        );
    }
    assert!(a.terminate().err.contains("in a cycle"));
}

#[test]
fn why_goes_on_at_other_nodes_and_says_where_it_cannot() {
    let world = World::new();
    world.file("a.rules", copying("main/in"));
    world.file("b.rules", copying("copy/Out"));
    let a = serve(&world, "a", "--store main --store first=rules:a.rules");
    let b = serve(
        &world,
        "b",
        &format!(
            "--store copy=mirror:a/p/first/Out --store second=rules:b.rules --connect {}",
            a.url
        ),
    );
    a.dhlrs(&world, &["set", "//main/in.x.n", "7"]).ok();
    until_shown(&world, &b, "//second/Out.x.n", "7");
    let why = |more: &[&str]| {
        world
            .dhlrs(&[&["rules", "why", "//second/Out.x", "--via", &b.url], more].concat())
            .ok()
    };
    assert_eq!(
        why(&[]),
        r#"Out.x: rule "copy", line 3
    In copy/Out.x {"n":7,"k":"x"}
b/p/copy/Out.x: mirrored from a/p/first
a/p/first/Out.x: rule "copy", line 3
    In main/in.x {"n":7,"k":"x"}
"#
    );
    let json: Json = serde_json::from_str(&why(&["--json"])).unwrap();
    assert_eq!(
        json[0]["further"][1]["reasons"][0]["facts"][0]["path"],
        "in.x"
    );
    a.kill();
    assert!(why(&["--timeout", "2s"]).contains("a/p/first/Out.x: not explained: "));
}

#[test]
fn mistakes_say_what_to_do() {
    let world = World::new();
    let writing = |store| {
        format!(r#"fact O(n) at "{store}/o.*" rule "w" when o: O(n == 1) then set o.n = 2"#)
    };
    world.file("w.rules", writing("copy"));
    world.file("c.rules", copying("copy/in"));
    for (stores, said) in [
        ("copy=mirror:hub", "write NAME=mirror:MACHINE/PROCESS/STORE"),
        ("copy=mirror:hub/p/main,evry=1s", "no option `evry`"),
        ("copy=mirror:hub/p/main/a.#2", "must consist of labels"),
        ("copy=mirror:own/p/copy", "cannot be a mirror of itself"),
        ("copy=mirror:hub/p/main copy", "given twice"),
        (
            "copy=mirror:hub/p/main/inn r=rules:c.rules",
            "the mirror copy contains only inn",
        ),
        (
            "copy=mirror:hub/p/main r=rules:w.rules",
            "run this rule on the node of the source store",
        ),
        ("copy r=rules:w.rules,reacts=//copy", "needs a strong store"),
    ] {
        let mut words = vec!["serve", "--name", "own/p", "--listen", "ws://127.0.0.1:0"];
        words.extend(stores.split(' ').flat_map(|store| ["--store", store]));
        let done = world.dhlrs(&words);
        assert!(
            done.code != 0 && done.err.contains(said),
            "{stores}: {done:?}"
        );
    }
    world.file("r.rules", writing("main"));
    let node = serve(
        &world,
        "own",
        "--store main --store copy=mirror:own/p/main --store r=rules:r.rules",
    );
    assert!(
        node.dhlrs(&world, &["mirror", "//main"])
            .fails(3)
            .contains("is not a mirror")
    );
    assert!(
        node.dhlrs(&world, &["mirror", "//r"])
            .fails(3)
            .contains("is not a mirror")
    );
    let load = world.dhlrs(&["rules", "load", "//r", "w.rules", "--via", &node.url]);
    assert!(
        load.code != 0 && load.err.contains("cannot write to the mirror copy"),
        "{load:?}"
    );
    let status = world.dhlrs(&["rules", "status", "//copy", "--via", &node.url]);
    assert!(status.fails(3).contains("has no rules"));
}

#[cfg(feature = "nats")]
#[test]
fn a_mirror_follows_over_nats() {
    let Some(nats) = dhlrs_transport_testkit::brokers::Broker::nats() else {
        return;
    };
    let (world, url) = (
        World::new(),
        format!("{}/{}/hub", nats.url(), dhlrs_transport_testkit::realm()),
    );
    let start = || {
        serve(
            &world,
            "hub",
            &format!("--listen ws://127.0.0.1:0 --listen {url} --allow any"),
        )
    };
    let hub = start();
    let large = "x".repeat(100_000);
    for n in 0..6 {
        hub.dhlrs(&world, &["set", &format!("//main/large.l{n}"), &large])
            .ok();
    }
    let edge = serve(
        &world,
        "edge",
        &format!(
            "--store copy=mirror:hub/p/main --connect {url}?key={}",
            hub.key
        ),
    );
    until_shown(&world, &edge, "//copy/large.l5", &large);
    hub.terminate();
    let hub = start();
    hub.dhlrs(&world, &["set", "//main/n", "2"]).ok();
    until_shown(&world, &edge, "//copy/n", "2");
    assert_eq!(status(&world, &edge, "//copy")["full_copies"], 1);
}

#[test]
fn a_value_replaces_a_mirrored_bag_without_a_warning() {
    let world = World::new();
    let mast = serve(&world, "mast", "--store main");
    let desk = serve(
        &world,
        "desk",
        &format!("--connect {} --store copy=mirror:mast/p/main", mast.url),
    );
    for path in ["wind.speed", "wind"] {
        mast.dhlrs(&world, &["set", &format!("//main/{path}"), "7"])
            .ok();
        until_shown(&world, &desk, &format!("//copy/{path}"), "7");
    }
    let log = desk.terminate().err;
    assert!(!log.contains("cannot be stored"), "{log}");
}
