//! The option `reacts`, and its defaults over a strong and a replicated store.

use dhlrs_process_testkit::until;

use super::member::{Member, Site};
use crate::world::World;

const FACTS: &str = r#"fact Order(total) at "shop/orders.{id}" fact Bill(sent) at "shop/bills.{id}"
fact Known(id) key id
rule "know" when o: Order() then emit Known(id: o.id)
"#;
const BILL: &str = r#"rule "bill" when o: Order() then put Bill(id: o.id, sent: true)"#;

#[test]
fn the_leader_begins_to_react_and_holds_the_existing_matches() {
    // The rules get their reactions by a restart without `reacts=none`, or by `rules load`.
    for is_loaded in [false, true] {
        let site = Site::new();
        site.world.file("all.rules", format!("{FACTS}{BILL}"));
        site.world.file("facts.rules", FACTS);
        let start = |rules: &str| {
            let store = format!("desk=rules:{rules}");
            let member = site.spawn(site.serve(&["--size", "1", "--store", &store]));
            member.ready();
            member
        };
        let run =
            |member: &Member, line: &str| site.dhlrs_at(member, &Vec::from_iter(line.split(' ')));
        let first = if is_loaded {
            "facts.rules"
        } else {
            "all.rules,reacts=none"
        };
        let mut member = start(first);
        run(&member, "set //shop/orders.old.total 1").ok();
        run(&member, "wait //desk/Known.old").ok();
        run(&member, "get //shop/rules").fails(1);
        if is_loaded {
            run(&member, "set //shop/rules.desk.text mine").ok();
            let refused = run(&member, "rules load //desk all.rules");
            assert!(refused.fails(3).contains("has other data"), "{refused:?}");
            run(&member, "rm //shop/rules").ok();
            run(&member, "rules load //desk all.rules").ok();
        } else {
            drop(member);
            member = start("all.rules");
        }
        run(&member, "wait //shop/rules.desk.old.bill").ok();
        for id in ["new", "newer"] {
            run(&member, &format!("set //shop/orders.{id}.total 1")).ok();
            run(&member, &format!("wait //shop/bills.{id}")).ok();
            drop(member);
            member = start(if is_loaded { first } else { "all.rules" });
            until("the leader reacts", || {
                run(&member, "rules status //desk")
                    .out
                    .contains("reacts here")
            });
        }
        run(&member, "get //shop/bills.old").fails(1);
        run(&member, "rm //desk/old.bill").ok();
        run(&member, "wait //shop/bills.old").ok();
    }
}

#[test]
fn a_fixed_member_does_not_react_to_the_replay_of_its_log() {
    let site = Site::new();
    let rules = r#"fact Job(open) at "shop/jobs.{id}" fact Tally(id, n) key id
        rule "first" when not Tally() then put Tally(id: "all", n: 0)
        rule "count" per j when j: Job(open == true) t: Tally() then set t.n = t.n + 1
        rule "send" when j: Job(open == true) then call send(id: j.id)"#;
    site.world.file("jobs.rules", rules);
    let start = |more: &[&str]| {
        let member = site.spawn(site.serve(&[&["--size", "1"], more].concat()));
        member.ready();
        member
    };
    let run = |member: &Member, line: &str| site.dhlrs_at(member, &Vec::from_iter(line.split(' ')));
    let open_and_close = |member: &Member, id: &str| {
        for open in [true, false] {
            run(member, &format!("set //shop/jobs.{id}.open {open}")).ok();
        }
    };
    open_and_close(&start(&[]), "before");
    // No worker fetches the calls, so they all stay pending.
    for count in 1..=3 {
        let member = start(&["--store", "desk=rules:jobs.rules,reacts=here"]);
        run(&member, "wait //desk/Tally.all").ok();
        open_and_close(&member, &format!("j{count}"));
        let pending = || run(&member, "export //desk/pending.send").out;
        until("the call is saved", || {
            pending().contains(&format!("j{count}"))
        });
        let calls = serde_json::from_str::<serde_json::Value>(&pending()).unwrap();
        assert_eq!(calls.as_object().unwrap().len(), count, "{calls}");
        run(&member, &format!("wait //desk/Tally.all.n {count}")).ok();
    }
}

#[test]
fn reactions_over_a_replica_are_refused_without_the_option_unless_they_are_saved() {
    let world = World::new();
    world.file("all.rules", format!("{FACTS}{BILL}"));
    world.file("facts.rules", FACTS);
    world.file(
        "chained.rules",
        r#"fact Known(id) at "desk/Known.*" rule "say" when k: Known() then log "known""#,
    );
    let names_both = |text: &str| {
        assert!(
            text.contains("reacts=here") && text.contains("reacts=none"),
            "{text}"
        )
    };
    for stores in [
        "--store desk=rules:all.rules",
        "--store bell=rules:chained.rules --store desk=rules:facts.rules",
    ] {
        let line =
            format!("serve --memory --listen ws://127.0.0.1:0 --store shop=replicated {stores}");
        names_both(world.dhlrs(&Vec::from_iter(line.split(' '))).fails(2));
    }

    let start = |rules: &str| {
        let store = format!("desk=rules:{rules}");
        world.serve(&[
            "--data",
            "data",
            "--store",
            "shop=replicated",
            "--store",
            &store,
        ])
    };
    let node = start("facts.rules");
    names_both(
        node.dhlrs(&world, &["rules", "load", "//desk", "all.rules"])
            .fails(3),
    );
    node.kill();

    let node = start("all.rules,reacts=none");
    node.dhlrs(&world, &["set", "//shop/orders.old.total", "1"])
        .ok();
    node.dhlrs(&world, &["wait", "//desk/Known.old"]).ok();
    node.dhlrs(&world, &["rules", "status", "//desk"]).ok();
    node.kill();

    let node = start("all.rules");
    node.dhlrs(&world, &["set", "//shop/orders.saved.total", "1"])
        .ok();
    node.dhlrs(&world, &["wait", "//desk/Known.saved"]).ok();
    let status = node.dhlrs(&world, &["rules", "status", "//desk"]).out;
    assert!(status.starts_with("degraded"), "{status}");
    names_both(&status);
    node.dhlrs(&world, &["get", "//shop/bills"]).fails(1);
}
