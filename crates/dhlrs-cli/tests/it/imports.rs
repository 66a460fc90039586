//! Imports over existing bag nodes, and the notes that they print.

use crate::world::{Done, Server, World, text};

fn import(world: &World, server: &Server, document: &str, words: &[&str]) -> Done {
    let file = world.file("next.json", document);
    let words = [&["import", "//main/day", text(&file)], words].concat();
    server.dhlrs(world, &words)
}

#[test]
fn a_branch_replaced_by_a_value_is_reported() {
    let world = World::new();
    let server = world.serve::<&str>(&[]);
    let monday = r#"{"s1":{"t":4,"h":5},"s2":{"t":6},"s3":7}"#;
    assert_eq!(import(&world, &server, monday, &[]).err, "");
    // `s3.t` is refused in the same batch.
    let tuesday = r#"{"s1":"offline","s2":"offline","s3":{"t":1}}"#;
    let done = import(&world, &server, tuesday, &[]);
    let told = "note: day.s1 was a bag: the value replaced 2 nodes in it; also replaced: 1 other bag; import to \
                another address to keep the existing data\n";
    assert!(done.err.starts_with(told), "{done:?}");
    let refused = "skipped: day.s3: holds a scalar and has no children\n";
    assert!(done.err.contains(refused), "{done:?}");
    assert!(done.fails(1).contains("dhlrs rm"), "{done:?}");

    import(&world, &server, r#"{"s4":{"t":4}}"#, &[]);
    let done = import(&world, &server, r#"{"s4":0}"#, &["--json"]);
    assert!(
        done.err.contains("\"kind\":\"branch_replaced\""),
        "{done:?}"
    );
}

#[test]
fn a_table_without_a_key_overwrites_no_other_rows() {
    let world = World::new();
    let server = world.serve::<&str>(&[]);
    let boats = r#"[{"boat":"Mira"},{"boat":"Ola"}]"#;
    assert_eq!(import(&world, &server, boats, &[]).err, "");
    let table = world.file("boats.csv", "boat\nIda\n");
    let words = ["import", "//main/day", text(&table)];
    let done = server.dhlrs(&world, &words);
    let refused = done.fails(2);
    assert!(
        refused.contains("--key") && refused.contains("--replace"),
        "{refused}"
    );
    server
        .dhlrs(&world, &[&words[..], &["--key", "boat"]].concat())
        .ok();
    assert_eq!(
        server.dhlrs(&world, &["get", "//main/day.2.boat"]).ok(),
        "Ida\n"
    );
}

#[test]
fn a_value_that_blocks_an_import_is_reported() {
    let world = World::new();
    let server = world.serve::<&str>(&[]);
    server.dhlrs(&world, &["set", "//main/day", "5"]).ok();
    let done = import(&world, &server, r#"{"t":4}"#, &[]);
    assert!(!done.err.contains("overwrite"), "{done:?}");
    assert!(done.fails(1).contains("`dhlrs rm`"), "{done:?}");
}

#[test]
fn a_file_that_only_begins_as_a_value_takes_nothing_away() {
    let world = World::new();
    let server = world.serve::<&str>(&[]);
    import(&world, &server, r#"{"t":4}"#, &[]);
    let done = import(&world, &server, "42 k1\n43 k2\n", &[]);
    assert!(done.fails(2).contains("next.json"), "{done:?}");
    let shown = server.dhlrs(&world, &["get", "//main/day.t"]).ok();
    assert_eq!(shown, "4\n");

    let tags = world.file("tags.txt", "\"tag\"|\"name\"\n\"k1\"|\"Ana\"\n");
    let words = ["import", "//main/tags", text(&tags)];
    server.dhlrs(&world, &words).ok();
    let shown = server.dhlrs(&world, &["get", "//main/tags.0.name"]).ok();
    assert_eq!(shown, "Ana\n");
}
