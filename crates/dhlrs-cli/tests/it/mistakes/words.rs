//! Words of other programs, and writes that do more than was meant.

use serde_json::{Value as Json, json};

use super::{alone, asked, tells};
use crate::world::{Done, World};

/// Checks the notes of a successful command. Each is given as its kind, part of its message and part of its hint.
#[track_caller]
fn remarks(done: &Done, wanted: &[(&str, &str, &str)]) {
    assert_eq!(done.code, 0, "{done:?}");
    let notes: Vec<Json> = done
        .err
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    assert_eq!(notes.len(), wanted.len(), "{done:?}");
    for (told, (kind, said, remedy)) in notes.iter().zip(wanted) {
        let part = |name: &str| told["note"][name].as_str().unwrap_or_default();
        assert_eq!(part("kind"), *kind, "{done:?}");
        assert!(part("message").contains(said), "{said:?} in {done:?}");
        assert!(part("hint").contains(remedy), "{remedy:?} in {done:?}");
    }
}

#[test]
fn words_of_other_programs() {
    let world = World::new();
    let server = world.serve::<&str>(&[]);
    server.dhlrs(&world, &["put", "//main/a", "1"]).ok();
    assert_eq!(server.dhlrs(&world, &["cat", "//main/a"]).ok(), "1\n");
    server.dhlrs(&world, &["delete", "//main/a"]).ok();
    assert_eq!(server.dhlrs(&world, &["list", "//main"]).ok(), "");
    alone(
        &world,
        &["ls", "--static"],
        (2, "usage", "--static", "specify a store"),
    );
}

#[test]
fn a_value_in_the_place_of_a_branch() {
    let world = World::new();
    let server = world.serve(&["--store", "main", "--store", "field=replicated"]);
    let dhlrs = |words: &[&str]| server.dhlrs(&world, words);
    for store in ["main", "field"] {
        let [bag, item, deep] =
            ["orders", "orders.o1", "orders.o1.status"].map(|path| format!("//{store}/{path}"));
        dhlrs(&["set", &deep, "paid"]).ok();
        let kept = (
            3,
            "precondition_failed",
            "orders is a bag with nodes in it",
            "--keep-branch",
        );
        asked(&world, &server, &["set", &bag, "1", "--keep-branch"], kept);
        let line = format!("{item}\t1\n");
        let words = server.words(&["set", "--stdin", "--keep-branch", "--json"]);
        let kept = (3, "precondition_failed", "line 1: ", "--keep-branch");
        tells(&world.dhlrs_with(&words, line.as_bytes()), kept);
        assert_eq!(dhlrs(&["get", &deep]).ok(), "paid\n", "nothing has changed");

        let gone = "orders was a bag: the value replaced 2 nodes in it";
        let done = dhlrs(&["set", &bag, "1", "--json"]);
        remarks(&done, &[("branch_replaced", gone, "--keep-branch")]);
        let told: Json = serde_json::from_str(&done.out).unwrap();
        assert_eq!(told["revision"], json!(2), "the answer stays as it was");

        // A bag node without children has nothing to lose, so the flag allows the write.
        for words in [["set", &bag, "2"], ["set", &deep, "3"]] {
            let words = [&words[..], &["--keep-branch", "--json"]].concat();
            match words[1] == deep {
                // Another refusal reads as it does without the flag.
                true => asked(
                    &world,
                    &server,
                    &words[..4],
                    (3, "through_scalar", "orders: holds a scalar", "--overwrite"),
                ),
                false => remarks(&dhlrs(&words), &[]),
            }
        }
        dhlrs(&["set", &deep, "4", "--overwrite"]).ok();
        let done = dhlrs(&["set", &item, "5"]);
        let told = "note: orders.o1 was a bag: the value replaced 1 node in it; --keep-branch refuses such a write\n";
        assert_eq!((done.code, done.err.as_str()), (0, told));
        dhlrs(&["set", &format!("{bag}?colour"), "red", "--keep-branch"]).ok();
    }
}

#[test]
fn dots_that_were_meant_as_part_of_a_label() {
    let world = World::new();
    let server = world.serve::<&str>(&[]);
    for (path, remedy) in [
        ("hosts.10.0.0.7.up", r"`hosts.10\.0\.0\.7.up`"),
        ("users.ana@example.org", r"`users.ana@example\.org`"),
    ] {
        let address = format!("//main/{path}");
        let done = server.dhlrs(&world, &["set", &address, "1"]);
        assert!(done.code == 3 && done.err.contains(remedy), "{}", done.err);
    }
    let done = server.dhlrs(
        &world,
        &["set", r"//main/users.eva@example\.org", "1", "--json"],
    );
    remarks(&done, &[]);
    let help = world.dhlrs(&["set", "--help"]).ok();
    for text in [&help, include_str!("../../../../../README.md")] {
        assert!(text.contains(r"ana@example\.org"), "{text}");
    }
}

#[test]
fn a_path_that_query_prints_is_one_that_get_takes() {
    let world = World::new();
    let server = world.serve::<&str>(&[]);
    let labels = r##"{"a b":1,"a.b":2,"c\"d":3,"e\\f":4,"#1":5,"g~h":6,"*":7,"?":8,"/":9,"-":10}"##;
    let import = server.words(&["import", "//main", "-"]);
    world.dhlrs_with(&import, labels.as_bytes()).ok();
    let found = server.dhlrs(&world, &["query", "//main/*"]).ok();
    assert_eq!(found.lines().count(), 10, "{found}");
    for line in found.lines() {
        let (path, value) = line.split_once('\t').unwrap();
        let got = server.dhlrs(&world, &["get", &format!("//main/{path}")]);
        assert_eq!(got.ok().trim_end(), value, "{path}");
    }
}

#[test]
fn a_node_that_a_resolver_waits_for() {
    let world = World::new();
    let server = world.serve(&["--name", "m/p", "--resolve", "main/copies.*=m/p/main/{of}"]);
    server.dhlrs(&world, &["set", "//main/a", "1"]).ok();
    asked(
        &world,
        &server,
        &["get", "//main/copies.c"],
        (
            1,
            "missing",
            "copies.c is missing",
            "dhlrs set 'm/p/main/copies.c' null",
        ),
    );
    asked(
        &world,
        &server,
        &["get", "//main/z"],
        (1, "missing", "there is nothing", "dhlrs ls"),
    );
    // The advice helps.
    server
        .dhlrs(&world, &["set", "m/p/main/copies.c", "null"])
        .ok();
    server
        .dhlrs(&world, &["set", "m/p/main/copies.c?of", "a"])
        .ok();
    assert_eq!(
        server.dhlrs(&world, &["get", "//main/copies.c"]).ok(),
        "1\n"
    );
}

#[test]
fn times_that_are_out_of_range() {
    let world = World::new();
    for words in [["get", "--at"], ["log", "--before"]] {
        let words = [words[0], "//field/a", words[1], "2300-01-01T00:00:00Z"];
        let range = "from 1970-01-01T00:00:00Z to 2262-04-11T23:47:16.854775807Z";
        alone(&world, &words, (2, "usage", range, "RFC 3339"));
    }
    alone(
        &world,
        &[
            "set",
            "//main/a",
            "9999-12-31T23:59:59Z",
            "--type",
            "timestamp",
        ],
        (
            2,
            "bad_value",
            "to 2262-04-11T23:47:16.854775807Z",
            "--type text",
        ),
    );
}
