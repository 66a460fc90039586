//! `import --replace`, `--if-missing`, `--dry-run` and `--reason`.

use crate::desk::{Desk, is_quiet, says};

const BEFORE: &str =
    r#"{"debug":true,"port":80,"hosts":[{"n":"ash"},{"n":"elm"},{"n":"oak"}],"tls":{"on":false}}"#;
const AFTER: &str = r#"{"tls":"off","port":81,"zone":{"id":7},"hosts":[{"n":"ash"},{"n":"oak"}]}"#;

fn revision(desk: &Desk, store: &str) -> u64 {
    let read = desk.run(&format!("get {store} --json")).ok();
    let read: serde_json::Value = serde_json::from_str(&read).unwrap();
    read["revision"].as_u64().unwrap()
}

#[test]
fn a_bag_becomes_equal_to_the_file_in_one_revision() {
    let desk = Desk::new();
    for (store, address) in [
        ("//main", "//main/app"),
        ("//field", "//field/a.b"),
        ("//main", "//main"),
    ] {
        for text in [BEFORE, AFTER, BEFORE, "{}"] {
            let before = revision(&desk, store);
            desk.import("app.json", text, &format!("{address} --replace"))
                .ok();
            assert_eq!(desk.json(address), text);
            assert_eq!(revision(&desk, store), before + 1, "{address} {text}");
            desk.import("app.json", text, &format!("{address} --replace"))
                .ok();
            assert_eq!(
                revision(&desk, store),
                before + 1,
                "again: {address} {text}"
            );
        }
    }
}

#[test]
fn a_watch_sees_only_the_difference_and_its_reason() {
    let desk = Desk::new();
    desk.import(
        "a.json",
        r#"{"a":1,"b":2,"c":3,"d":4}"#,
        "//main/app --reason first",
    )
    .ok();
    let done = desk.import(
        "b.json",
        r#"{"b":2,"c":3,"d":5,"a":1}"#,
        "//main/app --replace --reason second",
    );
    is_quiet(&done);
    let first = desk.run("watch //main --from 1 --count 1 --json").ok();
    assert!(first.contains(r#""reason":"first""#), "{first}");
    let second = desk.run("watch //main --from 2 --count 2 --json").ok();
    let changes = second.lines().map(|line| {
        let change: serde_json::Value = serde_json::from_str(line).unwrap();
        format!("{} {} {}", change["kind"], change["path"], change["reason"]).replace('"', "")
    });
    assert_eq!(
        changes.collect::<Vec<_>>(),
        ["value app.d second", "move app.a second"]
    );
}

#[test]
fn a_dry_run_prints_the_changes_and_writes_nothing() {
    let desk = Desk::new();
    desk.import("a.json", r#"{"old":{"x":1},"port":80}"#, "//main/app")
        .ok();
    let lines = |options: &str| {
        let rest = format!("//main/app --dry-run{options}");
        desk.import("b.json", r#"{"port":81,"new":{"y":"2"}}"#, &rest)
            .ok()
    };
    let (insert, value) = ("insert app.new.y - -> \"2\"\n", "value app.port 80 -> 81\n");
    assert_eq!(
        lines(" --replace"),
        format!("remove app.old.x 1 -> -\n{value}{insert}")
    );
    assert_eq!(lines(""), format!("{value}{insert}"));
    assert_eq!(lines(" --if-missing"), insert);
    let json = r#"{"kind":"insert","path":"app.new.y","old":null,"new":"2"}"#;
    assert_eq!(lines(" --if-missing --json").trim(), json);
    assert_eq!(revision(&desk, "//main"), 1);
}

#[test]
fn defaults_fill_the_gaps_and_keep_existing_values() {
    let desk = Desk::new();
    desk.import(
        "a.json",
        r#"{"port":80,"tls":"off","log":{"level":3}}"#,
        "//main/app",
    )
    .ok();
    let defaults = r#"{"port":1,"tls":{"on":true},"log":{"level":1,"file":"x"},"user":"web"}"#;
    let done = desk.import("d.json", defaults, "//main/app --if-missing");
    assert_eq!(done.ok(), "2 nodes imported, revision 2\n");
    let merged = r#"{"port":80,"tls":"off","log":{"level":3,"file":"x"},"user":"web"}"#;
    assert_eq!(desk.json("//main/app"), merged);
}

#[test]
fn a_broken_file_or_a_late_guard_replaces_nothing() {
    let desk = Desk::new();
    desk.import("a.json", BEFORE, "//main/app").ok();
    says(
        &desk.import("b.json", &AFTER[..30], "//main/app --replace"),
        2,
        &["b.json"],
    );
    says(
        &desk.import("b.csv", "id,n\n,1\na,2\n", "//main/app --replace --key id"),
        2,
        &["nothing was replaced"],
    );
    says(
        &desk.import("b.yaml", "# all gone\n", "//main/app --replace"),
        2,
        &["no YAML document"],
    );
    assert_eq!(desk.json("//main/app"), BEFORE);
    desk.run("set //main/app.tls.on true").ok();
    let same = desk.json("//main/app");
    for text in [AFTER, &same] {
        desk.import(
            "b.json",
            text,
            "//main/app --replace --if-unchanged-since 1",
        )
        .fails(3);
    }
    desk.import(
        "b.json",
        &same,
        "//main/app --replace --if-unchanged-since 2",
    )
    .ok();
    desk.import(
        "b.json",
        AFTER,
        "//main/app --replace --if-unchanged-since 2",
    )
    .ok();
    assert_eq!(revision(&desk, "//main"), 3);
}

#[test]
fn a_typed_export_restores_a_tree_in_any_order() {
    let desk = Desk::new();
    let typed = |address: &str| desk.run(&format!("export {address} --typed")).ok();
    for (round, labels) in ["abcde", "edcba", "cxaey", "yebxd", "b"]
        .into_iter()
        .enumerate()
    {
        let source = format!("//main/source{round}");
        for label in labels.chars() {
            let below = if round % 2 == 0 { ".n" } else { "" };
            desk.run(&format!(
                "set {source}.{label}{below} {round}.50 --type decimal"
            ))
            .ok();
            desk.run(&format!("set {source}.{label}?round{round} true"))
                .ok();
        }
        for copy in ["//main/copy", "//field/copy"] {
            desk.feed(
                &format!("import {copy} - --typed --replace"),
                &typed(&source),
            )
            .ok();
            assert_eq!(typed(copy), typed(&source), "{copy}");
        }
    }
}

#[test]
fn attributes_are_replaced_too_but_for_those_of_the_top() {
    let desk = Desk::new();
    desk.import(
        "a.xml",
        r#"<app><db host="a" pool="3">x</db></app>"#,
        "//main/app",
    )
    .ok();
    desk.run("set //main/app?owner ops").ok();
    desk.import(
        "b.xml",
        r#"<app><db host="b">x</db></app>"#,
        "//main/app --replace",
    )
    .ok();
    assert_eq!(desk.run("attrs //main/app.db").ok(), "host\t\"b\"\n");
    assert_eq!(desk.run("get //main/app?owner").ok(), "ops\n");
}

#[test]
fn a_difference_beyond_a_transaction_is_announced_and_written() {
    let desk = Desk::new();
    let document = |count: usize, text: &str| {
        let fields: Vec<String> = (0..count).map(|n| format!(r#""k{n}":"{text}""#)).collect();
        format!("{{{}}}", fields.join(","))
    };
    let long = "x".repeat(100_000);
    for (address, text) in [
        ("//field/many", document(21_000, "a")),
        ("//field/many", document(22_000, "b")),
        (
            "//field/nested",
            format!(r#"{{"a":1,"b":{}}}"#, document(21_000, "c")),
        ),
        ("//field/long", document(15, &long)),
        ("//main/long", document(15, &long)),
    ] {
        let done = desk.import("big.json", &text, &format!("{address} --replace"));
        says(&done, 0, &["several revisions"]);
        assert!(desk.json(address) == text, "{address}");
    }
}

#[test]
fn a_failed_download_replaces_nothing() {
    let desk = Desk::new();
    desk.import("a.json", r#"{"a":1}"#, "//main/app").ok();
    for (name, text) in [
        ("a.jsonl", ""),
        ("a.jsonl", " \n"),
        ("a.toml", "# nothing\n"),
    ] {
        says(
            &desk.import(name, text, "//main/app --replace"),
            2,
            &["empty"],
        );
    }
    assert_eq!(desk.json("//main/app"), r#"{"a":1}"#);
}

#[test]
fn policies_stay_and_are_named_where_they_keep_a_value() {
    let desk = Desk::new();
    desk.run("policy set //field/peak.* max").ok();
    desk.import("a.xml", "<site><name>x</name></site>", "//field --replace")
        .ok();
    assert!(desk.run("policy list //field").ok().contains("max"));
    desk.run("set //field/peak.wind 9").ok();
    says(
        &desk.import("a.json", r#"{"wind":3}"#, "//field/peak --replace"),
        3,
        &["peak.wind", "policy"],
    );
}

#[test]
fn removed_attachments_are_counted() {
    let desk = Desk::new();
    desk.world.file("p.jpg", "bytes");
    desk.import("a.json", r#"{"w":{"m":1}}"#, "//main/wells")
        .ok();
    desk.run("attach //main/wells.w.photo p.jpg").ok();
    says(
        &desk.import("a.json", r#"{"w":{"m":1}}"#, "//main/wells --replace"),
        0,
        &["1 attachment"],
    );
}

#[test]
fn the_last_yaml_document_keeps_its_label() {
    let desk = Desk::new();
    desk.import(
        "a.yaml",
        "meta: {name: web}\n",
        "//main/k --key meta.name --replace",
    )
    .ok();
    assert_eq!(desk.run("get //main/k.web.meta.name").ok(), "web\n");
    desk.import("a.yml", r#"{"a":"\ud83d\ude00"}"#, "//main/k --replace")
        .ok();
    assert_eq!(desk.run("get //main/k.a").ok(), "😀\n");
}
