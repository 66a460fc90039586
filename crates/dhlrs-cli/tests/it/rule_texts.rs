//! Loading a rule file reports its effects, and any data that the rules cannot use.

use dhlrs_process_testkit::until;

use crate::world::{Done, Server, World};

const COLD: &str = r#"# fridges
fact Fridge(celsius: number, stock, seen: timestamp) at "lab/fridges.{id}"
rule "warm" per f when f: Fridge(celsius > 8) then call tell(fridge: f.id)
rule "low" when f: Fridge(stock < 5) then log "low"
rule "late" when f: Fridge(seen < now - 1d) then log "late"
"#;

fn lab(world: &World) -> Server {
    let stores = ["--store", "lab", "--store", "watch=rules:cold.rules"];
    world.serve(&[&["--data", "d", "--function", "tell=true"], &stores[..]].concat())
}

fn rules(world: &World, node: &Server, words: &[&str]) -> Done {
    world.dhlrs(&[&["rules"], words, &["--via", &node.url]].concat())
}

#[test]
fn a_load_lists_the_rules_that_differ_and_the_reactions_that_repeat() {
    let world = World::new();
    world.file("cold.rules", COLD);
    let node = lab(&world);
    node.dhlrs(&world, &["set", "//lab/fridges.f1.celsius", "12"])
        .ok();
    node.dhlrs(&world, &["set", "//lab/fridges.f2.celsius", "7"])
        .ok();
    until("the call", || {
        node.dhlrs(&world, &["get", "//watch/fired.warm"]).code == 0
    });
    let tried = |text: &str| {
        world.file("next.rules", text);
        let shown = rules(
            &world,
            &node,
            &["load", "//watch", "next.rules", "--dry-run"],
        )
        .ok();
        let lines = shown
            .lines()
            .take_while(|line| !line.contains("conclusions"));
        lines.collect::<Vec<_>>().join("\n")
    };
    let repeats = "1 reaction can repeat; --skip prevents that\n    rule";
    assert_eq!(tried(&COLD.replace(" when", " # why\n  when")), "");
    assert_eq!(tried(&COLD.replace("> 8", "> 6")), "rule warm changes");
    assert_eq!(
        tried(&COLD.replace("\"warm\"", "\"hot\"").replace("> 8", "> 6")),
        "rule hot comes\nrule warm goes"
    );
    let renamed = tried(&COLD.replace("Fridge", "Cooler"));
    assert!(
        renamed.contains(&format!("{repeats} warm: call")),
        "{renamed}"
    );
    assert_eq!(tried(""), "rule warm goes\nrule low goes\nrule late goes");

    node.terminate();
    world.file("cold.rules", COLD.replace("\"warm\"", "\"hot\""));
    let node = lab(&world);
    until("the record has moved", || {
        node.dhlrs(&world, &["get", "//watch/fired.hot"]).code == 0
    });
    let status = rules(&world, &node, &["status", "//watch"]).ok();
    assert!(!status.contains("function tell"), "{status}");
    let log = node.terminate().err;
    assert!(!log.contains("existing matches"), "{log}");

    world.file("cold.rules", "");
    let log = lab(&world).terminate().err;
    assert!(log.contains("removes rules: hot, low, late"), "{log}");
}

#[test]
fn files_may_have_any_line_end_and_the_encodings_of_import() {
    let world = World::new();
    let check = |bytes: &[u8], more: &[&str]| {
        world.file("cold.rules", bytes);
        world.dhlrs(&[&["rules", "check", "cold.rules"], more].concat())
    };
    for end in ["\r", "\r\n"] {
        let text = COLD.replace('\n', end);
        assert!(check(text.as_bytes(), &[]).ok().contains("3 rules"));
        let wrong = check(text.replace("stock <", "stok <").as_bytes(), &[]);
        assert!(wrong.fails(2).contains("cold.rules:4:27:"), "{wrong:?}");
    }
    let latin = [COLD.as_bytes(), b"# k\xfchl\n"].concat();
    let refused = check(&latin, &[]);
    assert!(refused.fails(2).contains("line 6"), "{refused:?}");
    let named = check(&latin, &["--encoding", "windows-1252"]);
    assert!(named.ok().contains("3 rules"));
    let wide = format!("\u{feff}{COLD}");
    let wide: Vec<u8> = wide.encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert!(check(&wide, &[]).ok().contains("3 rules"));
    let status = rules(&world, &lab(&world), &["status", "//watch"]).ok();
    assert!(status.contains("rule late: runs"), "{status}");
}

#[test]
fn values_of_no_use_are_counted_logged_once_and_shown_as_they_are_stored() {
    let world = World::new();
    world.file("cold.rules", COLD);
    let node = lab(&world);
    let fridges =
        r#"{"f1":{"stock":"few","seen":"yesterday"},"f2":{"stock":"many","seen":"never"}}"#;
    world.file("fridges.json", fridges);
    node.dhlrs(&world, &["import", "//lab/fridges", "fridges.json"])
        .ok();
    let status = rules(&world, &node, &["status", "//watch"]).ok();
    for expected in [
        "Fridge.seen, 2 times: the text \"yesterday\" at fridges.f1 cannot be converted to timestamp",
        "Fridge.stock, 2 times: the text \"few\" at fridges.f1 is compared with a value of type int",
    ] {
        assert!(status.contains(expected), "{status}");
    }
    let why_not = rules(&world, &node, &["why-not", "//watch", "late", "f.id=f2"]).ok();
    assert!(why_not.contains("seen is stored as \"never\""), "{why_not}");
    let log = node.terminate().err;
    assert_eq!(log.matches("rules cannot use Fridge.").count(), 2, "{log}");
}

#[test]
fn a_new_text_with_an_unknown_zone_is_refused() {
    let world = World::new();
    let text = format!(
        "{COLD}rule \"night\" when f: Fridge(hour(seen, \"Mars/Base\") < 6) then log \"x\""
    );
    let mistake = "6:40: there is no time zone \"Mars/Base\"";
    world.file("mars.rules", &text);
    let checked = world.dhlrs(&["rules", "check", "mars.rules"]);
    assert!(checked.fails(2).contains(mistake), "{checked:?}");
    let stores = ["--store", "lab", "--store", "watch=rules:mars.rules"];
    let serve = [
        "serve",
        "--listen",
        "ws://127.0.0.1:0",
        "--function",
        "tell=true",
    ];
    let started = world.dhlrs(&[&serve[..], &stores].concat());
    assert!(started.fails(2).contains(mistake), "{started:?}");

    world.file("cold.rules", COLD);
    let node = lab(&world);
    let written = node.dhlrs(&world, &["set", "//watch/rules", &text]);
    assert!(written.fails(3).contains(mistake), "{written:?}");
    node.terminate();
    world.file("cold.rules", &text);
    let status = rules(&world, &lab(&world), &["status", "//watch"]);
    assert_eq!(status.code, 1, "{status:?}");
    assert!(status.out.contains(mistake), "{status:?}");
    assert!(status.out.contains("rule late: runs") && !status.out.contains("rule night"));
}
