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
fn numbered_records_that_collide_with_others_are_reported() {
    let world = World::new();
    let server = world.serve::<&str>(&[]);
    let told = |count: &str| {
        format!(
            "note: {count} with the same number; to match records by a field instead, use --key FIELD in every import, including the first\n"
        )
    };
    let boats = r#"[{"boat":"Mira"},{"boat":"Ola"},{"boat":"Ida"}]"#;
    assert_eq!(import(&world, &server, boats, &[]).err, "");
    let tuesday = r#"[{"boat":"Ola"},{"boat":"Ida"}]"#;
    let done = import(&world, &server, tuesday, &[]);
    assert_eq!(done.err, told("2 records were merged into existing ones"));
    let table = world.file("boats.csv", "boat\nOla\n");
    let words = ["import", "//main/day", text(&table)];
    let done = server.dhlrs(&world, &words);
    assert_eq!(done.err, told("1 record was merged into the existing one"));
    let done = import(&world, &server, r#"[{"boat":"Ola"}]"#, &["--key", "boat"]);
    assert_eq!(done.err, "");

    // The lists of a document, but not those in its records.
    let lists = r#"{"log":[{"n":1}],"crew":{"a":[{"n":1,"l":[[1],[2]]},{"n":2}]},"new":[{"n":3}]}"#;
    import(&world, &server, &lists.replace("new", "old"), &[]);
    let done = import(&world, &server, lists, &[]);
    assert_eq!(done.err, told("3 records were merged into existing ones"));
    // Nor do other numeric labels cause a note.
    let years = r#"{"log":[{"n":1}],"years":{"2020":{"n":1},"2021":{"n":2}}}"#;
    let many = r#"{"log":[{"n":1},{"n":2},{"n":3}]}"#;
    import(&world, &server, many, &[]);
    let done = import(&world, &server, years, &[]);
    assert_eq!(done.err, told("1 record was merged into the existing one"));
    assert_eq!(
        import(&world, &server, r#"{"7":{"n":1},"log":[5]}"#, &[]).code,
        0
    );
}

#[test]
fn a_text_in_utf_8_that_declares_another_encoding_is_reported() {
    let world = World::new();
    let server = world.serve::<&str>(&[]);
    let file = world.file(
        "crew.xml",
        "<?xml version=\"1.0\" encoding=\"ISO-8859-1\"?><crew><name>José</name></crew>",
    );
    let words = ["import", "//main", text(&file)];
    let done = server.dhlrs(&world, &words);
    let told = "note: the text is valid UTF-8 and is read as such, although it declares windows-1252; --encoding windows-1252 reads the file in its declared encoding\n";
    assert_eq!(done.err, told);
    let shown = || server.dhlrs(&world, &["get", "//main/name"]).ok();
    assert_eq!(shown(), "José\n");
    let words = [&words[..], &["--encoding", "windows-1252"]].concat();
    assert_eq!(server.dhlrs(&world, &words).err, "");
    assert_eq!(shown(), "JosÃ©\n");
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
    let words = ["import", "//main/day", text(&tags)];
    server.dhlrs(&world, &words).ok();
    let shown = server.dhlrs(&world, &["get", "//main/day.0.name"]).ok();
    assert_eq!(shown, "Ana\n");
}
