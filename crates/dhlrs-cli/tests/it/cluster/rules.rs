//! Rules whose leader reacts, and a mirror of a strong store, while leaders are killed.

use std::collections::{BTreeMap, BTreeSet};
use std::thread::sleep;
use std::time::Duration;

use dhlrs_process_testkit::until;

use super::kills::leader;
use super::member::{Member, Site};
use crate::hook::{Hook, response};
use crate::mirrors::{serve, until_shown};
use crate::world::Running;

const RULES: &str = r#"
fact Order(state) at "shop/orders.{order}"
rule "book" when o: Order(state == "new") then call book(order: o.order)
fact Lamp(state, turns: int) at "shop/lamps.{lamp}"
rule "turn" when l: Lamp(state == "on") then set l.state = "off" set l.turns = l.turns + 1
fact Seen(order) key order
rule "see" when o: Order(state == "new") not Seen(order == o.order) then put Seen(order: o.order)
"#;

fn reacts(kills: usize) {
    let site = Site::new();
    site.world.file("desk.rules", RULES);
    // Slow enough that calls are in flight when the leader dies.
    let hook = Hook::new(|_| {
        sleep(Duration::from_millis(300));
        response(200, "")
    });
    let function = format!("book={}", hook.url);
    let start =
        || site.spawn(site.serve(&["--store", "desk=rules:desk.rules", "--function", &function]));
    let mut members: [Member; 3] = [(); 3].map(|()| {
        let member = start();
        member.says("shop: ");
        member
    });
    leader(&site, &members);
    let via = site.via();
    let connects: Vec<String> = via
        .split(',')
        .map(|url| format!("--connect {url}"))
        .collect();
    let edge = serve(
        &site.world,
        "edge",
        &format!(
            "--store copy=mirror:shop/any/shop/round {}",
            connects.join(" ")
        ),
    );
    site.dhlrs(&["set", "shop/any/shop/lamps.l1.turns", "0"])
        .ok();
    site.dhlrs(&["set", "shop/any/shop/round", "0"]).ok();
    until_shown(&site.world, &edge, "//copy/round", "0");
    let mut watch = Running::of(
        site.world
            .command(&edge.words(&["watch", "--json", "//copy/round"]))
            .spawn()
            .unwrap(),
    );
    watch.note();

    let mut logged = BTreeSet::new();
    for round in 1..=kills {
        let at = leader(&site, &members);
        let get = |path: &str| site.dhlrs(&["get", &format!("shop/any/shop/{path}")]).out;
        let set = |path: &str, value: &str| {
            drop(
                site.dhlrs(&["set", &format!("shop/any/shop/{path}"), value])
                    .ok(),
            )
        };
        until("the lamp of the last round", || {
            get("lamps.l1.turns").trim() == (round - 1).to_string()
        });
        // The match ends at once, so only its record can bring the call to the next leader.
        let order = format!("o{round}");
        set(&format!("orders.{order}.state"), "new");
        until("a logged call", || {
            let is_called = hook
                .posts()
                .iter()
                .any(|post| post.body["order"] == order.as_str());
            is_called || get("rules.desk.pending").contains(&format!("\"{order}\""))
        });
        set(&format!("orders.{order}.state"), "gone");
        logged.insert(order);
        set("round", &round.to_string());
        set("lamps.l1.state", "on");
        members[at].signal("-KILL");
        members[at] = start();
        members[at].ready();
    }
    let keys = || {
        let mut keys: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for post in hook.posts() {
            let [order, key] =
                ["order", "key"].map(|name| post.body[name].as_str().unwrap().to_owned());
            keys.entry(order).or_default().insert(key);
        }
        keys
    };
    until("no pending call", || {
        !site
            .dhlrs(&["get", "shop/any/shop/rules.desk.pending"])
            .out
            .contains("order")
    });
    assert!(keys().keys().eq(&logged), "{:?}", keys());
    assert!(keys().values().all(|keys| keys.len() == 1), "{:?}", keys());
    until("each turn once", || {
        site.dhlrs(&["get", "shop/any/shop/lamps.l1.turns"])
            .ok()
            .trim()
            == kills.to_string()
    });

    let seen = site.dhlrs(&["get", "shop/any/shop/rules.desk.Seen"]).ok();
    assert!(
        logged
            .iter()
            .all(|order| seen.contains(&format!("\"{order}\""))),
        "{seen}"
    );
    let mut shown = 0;
    while shown < kills as u64 {
        let change: serde_json::Value = serde_json::from_str(&watch.line()).unwrap();
        assert!(
            change["new"].as_u64() > Some(shown),
            "the mirror goes back: {change}"
        );
        shown = change["new"].as_u64().unwrap();
    }
}

#[test]
fn no_logged_call_is_lost_and_a_mirror_never_goes_back() {
    reacts(4);
}

#[test]
#[ignore = "takes minutes"]
fn no_logged_call_is_lost_in_50_kills() {
    reacts(50);
}
