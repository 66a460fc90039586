//! Terminal output: control characters are escaped, and keys are shown with node names.

use crate::world::World;

#[test]
fn text_of_others_is_shown_and_not_obeyed() {
    let world = World::new();
    let server = world.serve::<&str>(&[]);
    let text = "red \u{1b}[31m \u{9b}31m \u{7f} \u{202e}gnp.exe\u{2069}\tz\nlast";
    let set = server.words(&["set", "//main/a", "-"]);
    world.dhlrs_with(&set, text.as_bytes()).ok();
    let get = server.words(&["get", "//main/a"]);
    let shown = "red \\u001b[31m \\u009b31m \\u007f \\u202egnp.exe\\u2069\tz\nlast\n";
    assert_eq!(world.on_terminal(&get), shown);
    assert_eq!(
        world.dhlrs(&get).ok(),
        format!("{text}\n"),
        "a pipe gets the bytes"
    );

    // Errors quote user input, and labels can contain bidirectional overrides.
    let missing = server.words(&["get", "//main/\u{202e}b"]);
    let shown = world.on_terminal(&missing);
    assert!(shown.contains("\\u202eb: there is nothing"), "{shown}");
    assert!(!shown.contains('\u{202e}'), "{shown}");
}

#[test]
fn logs_have_colours_on_a_terminal_unless_no_color_is_set() {
    let world = World::new();
    let words = [
        "get",
        "//main/a",
        "--via",
        "ws://127.0.0.1:1",
        "--timeout",
        "50ms",
    ];
    let log = |no_color: &str| {
        world.on_terminal_with(&words, &[("RUST_LOG", "debug"), ("NO_COLOR", no_color)])
    };
    assert!(log("").contains("\u{1b}["), "{}", log(""));
    assert!(!log("1").contains('\u{1b}'), "{}", log("1"));
}

#[test]
fn names_stand_behind_keys() {
    let world = World::new();
    let server = world.serve(&["--name", "base/main", "--store", "field=replicated"]);
    server.dhlrs(&world, &["set", "//field/a", "1"]).ok();
    let key = &server.key[..8];
    let log = server.words(&["log", "//field/a"]);
    let plain = world.dhlrs(&log).ok();
    assert!(plain.contains(&format!("\t{key}\t")), "{plain}");
    let named = format!("\t{key} base/main\t");
    let shown = world.on_terminal(&log);
    assert!(shown.contains(&named), "{shown}");
    let asked = server.dhlrs(&world, &["log", "//field/a", "--names"]).ok();
    assert!(asked.contains(&named), "{asked}");
    let json = server.dhlrs(&world, &["log", "//field/a", "--json"]).ok();
    assert!(json.contains("\"node\":\"base/main\""), "{json}");

    let feeds = server.dhlrs(&world, &["feeds", "//field"]).ok();
    let feed = feeds.lines().find(|line| line.starts_with("feed "));
    assert!(feed.unwrap().ends_with(", by base/main"), "{feeds}");
    let json = server.dhlrs(&world, &["feeds", "//field", "--json"]).ok();
    assert!(json.contains("\"node\":\"base/main\""), "{json}");
}
