//! For each documented limit, input exactly at the limit is accepted, and anything larger is refused.

use crate::world::{Server, World};

const VALUE_BYTES: usize = 500 * 1024;

#[track_caller]
fn takes(world: &World, server: &Server, address: &str, input: &str) {
    let words = server.words(&["set", address, "-", "--type", "text"]);
    world.dhlrs_with(&words, input.as_bytes()).ok();
    let got = server.dhlrs(world, &["get", address]).ok();
    assert_eq!(got.len(), input.len() + 1);
}

#[track_caller]
fn refuses(world: &World, server: &Server, words: &[&str], input: &str, code: i32, limit: &str) {
    let done = world.dhlrs_with(&server.words(words), input.as_bytes());
    assert!(done.fails(code).contains(limit), "{done:?}");
}

#[test]
fn a_value_takes_500_kib_in_every_kind_of_store() {
    let world = World::new();
    let server = world.serve(&["--store", "main", "--store", "field=replicated"]);
    let full = "x".repeat(VALUE_BYTES);
    let long = "l".repeat(255);
    for store in ["main", "field"] {
        takes(&world, &server, &format!("//{store}/a"), &full);
        takes(&world, &server, &format!("//{store}/{long}"), &full);
        let address = format!("//{store}/a");
        let set = ["set", &address, "-"];
        refuses(&world, &server, &set, &format!("{full}x"), 3, "512000");
        world.file("large.json", format!(r#"{{"in":"{full}"}}"#));
        let import = ["import", &format!("//{store}"), "large.json"];
        server.dhlrs(&world, &import).ok();
        world.file("larger.json", format!(r#"{{"in":"{full}x","b":1}}"#));
        let import = ["import", &format!("//{store}"), "larger.json"];
        refuses(&world, &server, &import, "", 2, "512000");
    }
}

#[test]
fn labels_paths_depths_attributes_and_lists_end_where_they_are_said_to() {
    let world = World::new();
    let server = world.serve::<&str>(&[]);
    let set = |path: &str| server.dhlrs(&world, &["set", &format!("//main/{path}"), "1"]);
    let (label, steps) = ("l".repeat(255), vec!["s"; 64].join("."));
    // Five labels and four dots.
    let path = vec!["p".repeat(204); 5].join(".");
    for (path, limit) in [(label, "255"), (steps, "64"), (path, "1024")] {
        set(&path).ok();
        let over = match limit {
            "64" => format!("{path}.s"),
            _ => format!("{path}x"),
        };
        assert!(set(&over).fails(2).contains(limit), "{limit}");
    }
    let lines: String = (0..256).map(|n| format!("//main/a?n{n}\t1\n")).collect();
    let stream = server.words(&["set", "--stdin"]);
    world.dhlrs_with(&stream, lines.as_bytes()).ok();
    assert!(set("a?one-more").fails(3).contains("limit 256"));

    let list = |items: usize| format!("[{}]", vec!["1"; items].join(","));
    let words = ["set", "//main/list", "-"];
    world
        .dhlrs_with(&server.words(&words), list(4_096).as_bytes())
        .ok();
    refuses(&world, &server, &words, &list(4_097), 2, "4096");

    let reason = "r".repeat(256);
    let words = ["set", "//main/b", "1", "--reason", &reason];
    server.dhlrs(&world, &words).ok();
    let over = format!("{reason}r");
    let words = ["set", "//main/b", "2", "--reason", &over];
    refuses(&world, &server, &words, "", 3, "limit 256");
}
