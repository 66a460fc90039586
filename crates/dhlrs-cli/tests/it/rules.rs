//! Stores that rules make, with the rules of `docs/guides/rules.md`.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    os::unix::fs::PermissionsExt,
    thread::sleep,
    time::Duration,
};

use dhlrs_process_testkit::until;

use crate::world::World;

const PAGE: &str = include_str!("../../../../docs/guides/rules.md");

/// The text that the page's example writes to `wells.rules`.
fn wells_rules() -> &'static str {
    let (_, rest) = PAGE.split_once("cat > wells.rules <<'EOF'\n").unwrap();
    rest.split_once("EOF\n").unwrap().0
}

/// Writes the example's files, and a function that saves its input in `sent`.
fn wells(world: &World) {
    world.file("wells.rules", wells_rules());
    let script = world.file("sms.sh", "#!/bin/sh\ncat >> sent\necho >> sent\n");
    fs::set_permissions(script, fs::Permissions::from_mode(0o755)).unwrap();
}

#[test]
fn rules_explain_themselves() {
    let world = World::new();
    wells(&world);
    let server = world.serve(&[
        "--store",
        "field",
        "--store",
        "alarms=rules:wells.rules",
        "--function",
        "sms=./sms.sh",
    ]);
    let ask = |words: &[&str]| {
        let mut words = words.to_vec();
        words.extend(["--via", &server.url]);
        world.dhlrs(&words)
    };
    ask(&["set", "//field/wells.w7.level", "1.4"]).ok();
    ask(&["set", "//field/wells.w8.level", "5"]).ok();
    until("an alarm", || {
        ask(&["get", "//alarms/fired.tell"]).code == 0
    });

    let why = ask(&["rules", "why", "//alarms/Dry.w7"]).ok();
    assert!(why.contains("Dry.w7: rule \"dry\", line 5"), "{why}");
    assert!(why.contains("Well field/wells.w7 {\"level\":"), "{why}");
    let why_not = ask(&["rules", "why-not", "//alarms", "dry", "w.well=w8"]).ok();
    assert!(
        why_not.contains("fails: level < 2, with 5 (int) and 2 (int)"),
        "{why_not}"
    );
    let status = ask(&["rules", "status", "//alarms"]).ok();
    assert!(status.contains("healthy, reacts here"), "{status}");
    assert!(status.contains("rule tell: runs, 1 match"), "{status}");
    let missing = ask(&["rules", "why", "//alarms/Dry.w9"]);
    assert_eq!(missing.code, 1, "{missing:?}");

    // New rules can be previewed before they are loaded.
    let lower = wells_rules().replace("level < 2", "level < 6");
    world.file("lower.rules", &lower);
    let trial = ask(&["rules", "load", "//alarms", "lower.rules", "--dry-run"]).ok();
    assert!(trial.contains("1 conclusion new\n    Dry.w8"), "{trial}");
    assert_ne!(ask(&["get", "//alarms/Dry.w8"]).code, 0);
    ask(&["rules", "load", "//alarms", "lower.rules", "--skip"]).ok();
    until("another alarm", || {
        ask(&["get", "//alarms/Dry.w8"]).code == 0
    });
    // Its match counts as if it had reacted.
    until("its record", || {
        let records = ask(&["ls", "//alarms/fired.tell"]).out;
        records.lines().count() == 2
    });
    let sent = fs::read_to_string(world.path("sent")).unwrap();
    assert_eq!(sent.matches("text").count(), 1, "{sent}");
}

#[test]
fn exported_stores_show_the_conclusions_that_would_follow() {
    let world = World::new();
    wells(&world);
    world.file(
        "field.json",
        r#"{"wells":{"w7":{"level":1.4,"place":"valley"},"w8":{"level":5}}}"#,
    );
    let run = world.dhlrs(&["rules", "run", "wells.rules", "field=field.json"]);
    let run = run.ok();
    assert!(
        run.contains("Dry.w7\t{\"well\":\"w7\",\"place\":\"valley\"}"),
        "{run}"
    );
    assert!(run.contains("rule tell would react to 1 match"), "{run}");
    assert!(!run.contains("w8"), "{run}");
}

#[test]
fn mistakes_in_rules_have_a_place_and_a_remedy() {
    let world = World::new();
    wells(&world);
    world.file(
        "bad.rules",
        wells_rules().replace("w: Well(level", "w: Well(levle"),
    );
    let check = world.dhlrs(&["rules", "check", "bad.rules"]);
    assert_eq!(check.code, 2, "{check:?}");
    assert!(
        check
            .err
            .contains("bad.rules:6:14: Well has no field \"levle\""),
        "{check:?}"
    );
    let serve = ["serve", "--listen", "ws://127.0.0.1:0", "--store"];
    let refused = |store: &[&str]| {
        let refused = world.dhlrs(&[&serve[..], store].concat());
        assert_eq!(refused.code, 2, "{refused:?}");
        refused.err
    };
    let err = refused(&["alarms=rules:bad.rules"]);
    assert!(err.contains("bad.rules:6:14"), "{err}");
    let err = refused(&["alarms=rules:wells.rules", "--function", "sms=./sms.sh"]);
    assert!(err.contains("add --store field"), "{err}");
    let err = refused(&["alarms=rules:none.rules"]);
    assert!(err.contains("none.rules"), "{err}");
}

#[test]
fn every_reaction_survives_a_process_that_is_killed() {
    reactions_survive(200, 5);
}

#[test]
#[ignore = "the long form"]
fn every_reaction_survives_twenty_kills() {
    reactions_survive(1_000, 20);
}

/// `count` orders cause a call each, and as many are written to.
fn reactions_survive(count: usize, kills: usize) {
    let world = World::new();
    world.file(
        "desk.rules",
        r#"
        fact Order(state) at "shop/orders.{order}"
        rule "note" when o: Order(state == "new") then call note(order: o.order)
        rule "send" when o: Order(state == "paid") then set o.state = "sent"
        "#,
    );
    // One write for each call, so that two at once do not mix.
    let script = world.file("note.sh", "#!/bin/sh\nprintf '%s\\n' \"$(cat)\" >> calls\n");
    fs::set_permissions(script, fs::Permissions::from_mode(0o755)).unwrap();
    let serve = || {
        world.serve(&[
            "--data",
            "d",
            "--store",
            "shop",
            "--store",
            "desk=rules:desk.rules",
            "--function",
            "note=./note.sh",
        ])
    };
    let orders = |state: &str| -> String {
        let orders =
            (0..count).map(|order| format!("\"{state}{order}\":{{\"state\":\"{state}\"}}"));
        orders.collect::<Vec<_>>().join(",")
    };
    let json = format!("{{{},{}}}", orders("new"), orders("paid"));
    world.file("orders.json", json);
    let mut server = serve();
    server
        .dhlrs(&world, &["import", "//shop/orders", "orders.json"])
        .ok();
    for _ in 0..kills {
        sleep(Duration::from_millis(200));
        server.kill();
        server = serve();
    }
    let calls = || fs::read_to_string(world.path("calls")).unwrap_or_default();
    // The key of each call, by its order.
    let told = || {
        let mut told: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for call in calls().lines() {
            let call: serde_json::Value = serde_json::from_str(call).unwrap();
            let text = |name: &str| call[name].as_str().unwrap().to_owned();
            told.entry(text("order")).or_default().insert(text("key"));
        }
        told
    };
    until("all calls", || told().len() == count);
    assert!(told().values().all(|keys| keys.len() == 1));
    let states = || {
        server
            .dhlrs(&world, &["query", "//shop/orders.*.state"])
            .out
    };
    until("all writes", || states().matches("sent").count() == count);
    let revisions = server.dhlrs(
        &world,
        &[
            "watch",
            "//shop/orders",
            "--from",
            "1",
            "--for",
            "3s",
            "--kind",
            "value",
        ],
    );
    assert_eq!(
        revisions.out.matches("-> \"sent\"").count(),
        count,
        "{revisions:?}"
    );
}

#[test]
fn rules_are_loaded_into_stores_that_have_some() {
    let world = World::new();
    wells(&world);
    let server = world.serve(&["--store", "main"]);
    server
        .dhlrs(&world, &["set", "//main/rules.tax", "20"])
        .ok();
    for ask in [
        &["load", "//main", "wells.rules"][..],
        &["status", "//main"],
    ] {
        let refused = world.dhlrs(&[&["rules"], ask, &["--via", &server.url]].concat());
        assert!(
            refused.fails(3).contains("store main has no rules"),
            "{refused:?}"
        );
    }
    let tax = server.dhlrs(&world, &["get", "//main/rules.tax"]);
    assert_eq!(tax.ok().trim(), "20");
}

#[test]
fn halted_and_stopped_rules_say_why() {
    const FLOOD: &str = r#"
        fact Order(open: bool) at "shop/orders.{order}"
        rule "close" when o: Order(open) then set o.open = false
    "#;
    const PAIRS: &str = r#"
        fact Pair(a, b) key a, b
        rule "pairs" when a: Order() b: Order() then emit Pair(a: a.order, b: b.order)
    "#;
    let world = World::new();
    world.file("flood.rules", FLOOD);
    world.file("pairs.rules", format!("{FLOOD}{PAIRS}"));
    let orders = (0..1_100).map(|n| format!(r#""o{n}":{{"open":true}}"#));
    let orders = orders.collect::<Vec<_>>().join(",");
    world.file("orders.json", format!("{{{orders}}}"));
    let server = world.serve(&[
        "--store",
        "shop",
        "--store",
        "desk=rules:flood.rules,brake=1000",
    ]);
    // The options of the connection may stand before `rules`, too.
    let ask = |words: &[&str]| world.dhlrs(&[&["--via", &server.url], words].concat());
    ask(&["import", "//shop/orders", "orders.json"]).ok();
    let warning = "rule close is halted: the brake";
    until("the brake", || ask(&["get", "//desk/halted"]).code == 0);
    let status = ask(&["rules", "status", "//desk"]).out;
    assert!(status.contains("\n    the brake: over 1000"), "{status}");
    let status = ask(&["rules", "status", "//desk", "--json"]).out;
    assert_eq!(status.lines().count(), 1, "{status}");
    let status = ask(&["status"]).ok();
    assert!(
        status.contains(&format!("rule_stopped in desk: {warning}")),
        "{status}"
    );
    let why_not = ask(&["rules", "why-not", "//desk", "close"]).ok();
    assert!(why_not.contains(warning), "{why_not}");

    let trial = ask(&["rules", "load", "//desk", "pairs.rules"]);
    assert!(trial.out.contains("rule pairs will stop"), "{trial:?}");
    assert_eq!(trial.err.matches("nothing joins").count(), 1, "{trial:?}");
    for (words, expected) in [
        (["pairs", "a.open=true"], "rule pairs is stopped"),
        (["close", "o.opn=true"], "rule close has no o.opn"),
        (["clos", "o.open=true"], "there is no rule \"clos\""),
    ] {
        let refused = ask(&[&["rules", "why-not", "//desk"], &words[..]].concat());
        assert!(refused.err.contains(expected), "{refused:?}");
    }
    let log = server.terminate().err;
    assert!(log.contains(warning), "{log}");
    assert!(log.contains("rule pairs is stopped"), "{log}");
}

#[test]
fn why_not_names_a_cut_loop() {
    let world = World::new();
    world.file(
        "r.rules",
        r#"fact Tally(n) at "main/t.{id}" rule "up" when o: Tally() then put Tally(id: o.id + "x", n: 2)"#,
    );
    let node = world.serve(&["--store", "main", "--store", "r=rules:r.rules"]);
    node.dhlrs(&world, &["set", "//main/t.a.n", "1"]).ok();
    let why_not = || {
        world
            .dhlrs(&[
                "rules", "why-not", "//r", "up", "o.id=ax", "--via", &node.url,
            ])
            .out
    };
    until("the loop is named", || {
        why_not().contains("1 match was cut as a loop")
    });
    assert_eq!(
        node.dhlrs(&world, &["get", "//main/t.ax.n"]).ok().trim(),
        "2"
    );
}

#[test]
fn a_name_that_the_earlier_store_does_not_conclude_is_warned_of() {
    let world = World::new();
    let first = r#"fact In() at "main/in.{k}" fact Good(id) key id rule "good" when i: In() then emit Good(id: i.k)"#;
    world.file("a.rules", first);
    world.file(
        "b.rules",
        r#"fact Good(id) at "a/Good.*" rule "say" when g: Good() then log g.id"#,
    );
    let node = world.serve(&[
        "--store",
        "main",
        "--store",
        "a=rules:a.rules",
        "--store",
        "b=rules:b.rules",
    ]);
    let status = || {
        world
            .dhlrs(&["rules", "status", "//b", "--via", &node.url])
            .ok()
    };
    node.dhlrs(&world, &["set", "//main/in.a", "1"]).ok();
    until("no warning", || !status().contains("warning"));
    for (old, new, warning) in [
        ("id", "name", "Good.id is always null"),
        ("Good", "Fine", "emits Good"),
    ] {
        world.file("next.rules", first.replace(old, new));
        let load = world.dhlrs(&["rules", "load", "//a", "next.rules", "--via", &node.url]);
        assert!(
            load.err.contains("the rules of b read this store"),
            "{load:?}"
        );
        until(warning, || status().contains(warning));
    }
}

#[test]
fn check_run_serve_and_load_refuse_the_same_texts() {
    let world = World::new();
    world.file("none.rules", "");
    let server = world.serve(&["--store", "main", "--store", "air=rules:none.rules"]);
    for (rule, remedy) in [
        ("after 1h when f: Fan() then log f.rpm", "`per f, f.rpm`"),
        (
            "when f: Fan() then log twice(f.rpm)",
            "no function \"twice\"",
        ),
    ] {
        let fact = r#"fact Fan(rpm) at "main/fans.{id}""#;
        world.file("fans.rules", format!("{fact} rule \"slow\" {rule}"));
        for words in [
            &["rules", "check", "fans.rules"][..],
            &["rules", "run", "fans.rules"],
            &["rules", "load", "//air", "fans.rules", "--via", &server.url],
            &[
                "serve",
                "--memory",
                "--listen",
                "ws://127.0.0.1:0",
                "--store",
                "main",
                "--store",
                "air=rules:fans.rules",
            ],
        ] {
            let done = world.dhlrs(words);
            assert!(done.code != 0 && done.err.contains(remedy), "{done:?}");
        }
    }
}
