//! YAML, TOML and other files of settings; defaults; values that are stored in another spelling.

use crate::{
    desk::{Desk, is_quiet, says},
    world::Running,
};

const YAML: &str = "\
# Pumps of the north line
base: &base
  retries: 3
  ratio: 0.25
pumps:
  - name: p1
    <<: *base
    retries: 5
    tags: [wet, 'no']
  - name: p2
    note: |
      two
      lines
    spare: ~
on: true
";
const TOML: &str = "\
# Pumps of the north line
zone = 'north'
limit = 1_000

[[pumps]]
name = \"p1\"
tags = [\"wet\"]

[base]
ratio = 0.25

[[pumps]]
name = \"p2\"
";

/// The text in the encodings that editors and Windows use.
fn savings(text: &str) -> [Vec<u8>; 4] {
    let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let utf16 = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    [text.into(), text.trim_end().into(), windows.into(), utf16]
}

#[test]
fn yaml_and_toml_are_read_by_name_and_by_content_however_they_are_saved() {
    let desk = Desk::new();
    let of_yaml = r#"{"base":{"retries":3,"ratio":0.25},"pumps":{"p1":{"name":"p1","ratio":0.25,"retries":5,"tags":["wet","no"]},"p2":{"name":"p2","note":"two\nlines\n","spare":null}},"on":true}"#;
    let of_toml = r#"{"zone":"north","limit":1000,"pumps":{"p1":{"name":"p1","tags":["wet"]},"p2":{"name":"p2"}},"base":{"ratio":0.25}}"#;
    for (name, text, wanted) in [("p.YML", YAML, of_yaml), ("p.toml", TOML, of_toml)] {
        for (saved, name) in savings(text).iter().zip([name, "pumps", name, "pumps.txt"]) {
            is_quiet(&desk.import(name, saved, "//main/c --key name"));
            assert_eq!(desk.json("//main/c"), wanted, "{name}");
            desk.run("rm //main/c").ok();
        }
    }
}

#[test]
fn settings_are_read_by_name_and_by_format_however_they_are_saved() {
    let desk = Desk::new();
    let text = "# Pumps\nzone=north, süd\n\nlimit = 007\n";
    for (name, format) in [
        (".env", ""),
        (".env.local", ""),
        ("P.Properties", ""),
        ("p", " --format env"),
        ("p", " --format properties"),
    ] {
        for saved in savings(text) {
            is_quiet(&desk.import(name, saved, &format!("//main/c{format}")));
            assert_eq!(
                desk.json("//main/c"),
                r#"{"zone":"north, süd","limit":"007"}"#
            );
            desk.run("rm //main/c").ok();
        }
    }
}

#[test]
fn yaml_that_other_readers_take_differently_draws_a_note() {
    let desk = Desk::new();
    for (written, typed, note) in [
        ("NO", r#"text "NO""#, "a bool in YAML 1.1"),
        ("off", r#"text "off""#, "a bool in YAML 1.1"),
        ("3.20", "float 3.2", "read as the number 3.2"),
        ("+4930", "int 4930", "read as the number 4930"),
        ("0x1F", "int 31", "read as the number 31"),
        ("0644", r#"text "0644""#, "looks like a number"),
        ("22:22", r#"text "22:22""#, "looks like a number"),
        (
            "99999999999999999999",
            r#"text "99999999999999999999""#,
            "looks like a number",
        ),
    ] {
        let done = desk.import("v.yaml", format!("a: 1\nv: {written}\n"), "//main/c");
        says(&done, 0, &["line 2", written, note, "quotes"]);
        assert_eq!(desk.typed("//main/c.v"), typed);
        desk.run("rm //main/c").ok();
    }
}

#[test]
fn values_without_a_type_in_json_keep_theirs() {
    let desk = Desk::new();
    let yaml =
        "a: -.inf\nb: !!binary aGk=\nc: !!str 1.10\nd: \"\\0t\"\ne: 8080:8080\nf: 2026-03-01\n";
    is_quiet(&desk.import("v.yaml", yaml, "//main/y"));
    let listed = "a\t{\"$f\":\"-inf\"}\nb\t{\"$b64\":\"aGk=\"}\nc\t\"1.10\"\nd\t\"\\u0000t\"\ne\t\"8080:8080\"\nf\t\"2026-03-01\"\n";
    assert_eq!(desk.run("ls //main/y").ok(), listed);
    let toml = "a = [2026-03-01T09:30:00+01:00]\nb = 2026-03-01\nc = 2.50\n";
    says(
        &desk.import("v.toml", toml, "//main/t"),
        0,
        &["line 2: `2026-03-01` is kept as text", "line 3: `2.50`"],
    );
    assert_eq!(
        desk.typed("//main/t.a"),
        r#"list [{"$dt":"2026-03-01T08:30:00Z"}]"#
    );
}

#[test]
fn several_yaml_documents_are_records() {
    let desk = Desk::new();
    let yaml = "---\nmeta: {name: web}\n---\nmeta: {name: db}\n---\n";
    says(
        &desk.import("all.yaml", yaml, "//main/c --key meta.name"),
        0,
        &["2 documents"],
    );
    assert_eq!(desk.run("get //main/c.db.meta.name").ok(), "db\n");
}

#[test]
fn a_file_that_is_not_read_is_refused_with_its_cause() {
    let desk = Desk::new();
    let level = |n: u32| format!("l{n}: &l{n} [{}]\n", format!("*l{},", n - 1).repeat(9));
    let laughs = format!("l0: &l0 [ha]\n{}", (1..30).map(level).collect::<String>());
    let deep = format!("{}1{}", "[".repeat(100_000), "]".repeat(100_000));
    let link = |n: u32| format!("l{n}: &l{n} {{a: *l{}}}\n", n - 1);
    let chain = format!("l0: &l0 1\n{}", (1..90).map(link).collect::<String>());
    for (name, text, cause) in [
        ("a.yaml", laughs.as_str(), "aliases expand"),
        ("a.yaml", &deep, "limit"),
        ("a.yaml", &chain, "nested deeper"),
        ("a.toml", &format!("a = {deep}"), "not TOML"),
        ("a.yaml", "a: &a [*a]\n", "its own anchor"),
        (
            "a.yaml",
            "a: 1\nb: 2\na: 3\n",
            "line 3: the key `a` appears twice",
        ),
        ("a.yaml", "a: 1\nb: !vault x\n", "line 2: the tag `!vault`"),
        ("a.yaml", "a: {{ name }}\n", "needs quotes"),
        ("a.yaml", "a:\n\tb: 1\n", "tab"),
        ("a.yaml", "a:\u{a0}1\nb: 2\n", "no-break space"),
        ("a.yaml", "a:\n\u{a0}\u{a0}b: 2\n", "no-break space"),
        ("a.toml", "a =\u{a0}1\n", "no-break space"),
        ("a.toml", "```toml\na = 1\n```\n", "code fence"),
        ("a.toml", "\n", "is empty"),
        ("a.yaml", "port:80\n", "space missing"),
        ("a.toml", "a = 1\nb = two\n", "line 2: not TOML"),
        ("a.ini", "; db, cache\n[db]\nport = 1\n", "INI"),
        ("a.conf", "[db]\nhost = north\n", "INI"),
        (".env", "HOSTS=a,b\nPORT\n", "line 2: not a .env file"),
        ("settings", "export HOST=north\n", "--format env"),
        (
            "a.json",
            "{\"a\":1, /* old */ \"b\":2}",
            "JSON with comments",
        ),
        ("a", "// one, two\n{\"a\":1}", "JSON with comments"),
    ] {
        says(&desk.import(name, text, "//main/c"), 2, &[cause]);
    }
    desk.run("get //main/c").fails(1);
}

#[test]
fn a_default_applies_only_to_a_missing_value() {
    let desk = Desk::new();
    desk.run("set //main/f.on null").ok();
    for (address, printed) in [
        ("f.on", "null\n"),
        ("f.off", "2.50\n"),
        ("f.on?by", "2.50\n"),
        ("f.on.below", "2.50\n"),
    ] {
        assert_eq!(
            desk.run(&format!("get //main/{address} --default 2.50"))
                .ok(),
            printed
        );
    }
    assert_eq!(desk.typed("//main/g --default -3"), "int -3");
    desk.run("get //mian/f --default 1").fails(3);
    let words = desk
        .node
        .words(&["get", "--follow", "//main/g", "--default", "{}"]);
    let mut follower = Running::of(desk.world.command(&words).spawn().unwrap());
    assert_eq!(follower.line(), "{}");
    desk.run("set //main/g 4").ok();
    assert_eq!(follower.line(), "4");
}

#[test]
fn a_value_that_is_stored_in_another_way_than_it_looks_draws_a_note() {
    let desk = Desk::new();
    for (typed, note) in [
        ("2.20", "number 2.2"),
        ("71e20", "number"),
        ("[1,3.10]", "number 3.1"),
        ("['x']", "not valid JSON"),
        ("{a:1}", "not valid JSON"),
    ] {
        says(
            &desk.words(&["set", "//main/v", typed]),
            0,
            &[note, "--type text"],
        );
        is_quiet(&desk.words(&["set", "//main/v", typed, "--type", "text"]));
    }
    for typed in [
        "2.2",
        "-7",
        "007",
        "[1, 2]",
        "\"2.20\"",
        "[warn] disk",
        "true",
    ] {
        is_quiet(&desk.words(&["set", "//main/v", typed]));
    }
    says(
        &desk.feed("set --stdin", "//main/v\t2.20\n"),
        0,
        &["--type text"],
    );
}
