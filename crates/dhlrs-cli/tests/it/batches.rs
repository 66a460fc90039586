//! `set --stdin --batch`: lines share revisions, and each keeps its own fate.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write;
use std::process::Stdio;

use dhlrs_process_testkit::{PATIENCE, Random, poll};

use crate::world::{Done, Running, Server, World};

/// The lines come from a file, so all of them are ready.
fn set(world: &World, server: &Server, options: &[&str], lines: &str) -> Done {
    let input = File::open(world.file("lines", lines)).unwrap();
    let mut command = world.command(&server.words(&["set", "--stdin"]));
    Done::of(command.args(options).stdin(input).spawn().unwrap())
}

fn column(out: &str, index: usize) -> Vec<&str> {
    out.lines()
        .map(|line| line.split('\t').nth(index).unwrap())
        .collect()
}

fn lines_of(paths: impl IntoIterator<Item = impl std::fmt::Display>) -> String {
    let lines = paths
        .into_iter()
        .zip(1..)
        .map(|(path, n)| format!("//{path}\t{n}\n"));
    Vec::from_iter(lines).concat()
}

#[test]
fn a_batch_ends_before_a_line_that_could_hide_one_of_its_values() {
    let world = World::new();
    let server = world.serve(&["--store", "main", "--store", "other"]);
    let wanted = [
        ("main/mast.wind", "1"),
        ("main/mast.rain", "1"),
        ("main/mast.rain?unit", "1"),
        ("main/mast.wind", "2"),
        ("main/mast.#0", "3"),
        ("main/mast.wind", "4"),
        ("main/mast", "5"),
        ("other/buoy", "1"),
    ];
    let done = set(
        &world,
        &server,
        &["--batch"],
        &lines_of(wanted.map(|line| line.0)),
    );
    assert!(done.err.contains("revision 5: mast was a bag"), "{done:?}");
    assert_eq!(column(&done.ok(), 0), wanted.map(|line| line.1));
}

#[test]
fn batches_store_acknowledge_and_refuse_the_same_as_single_lines() {
    let mut random = Random::new(5);
    let paths = (0..400).map(|_| match random.below(40) {
        0..=2 => format!("main/fixed.k{}", random.below(500)),
        3 => "main/no..path".to_owned(),
        4 => "main?note".to_owned(),
        5 => format!("main/list.{}.n", random.below(2)),
        _ => format!("main/r{}.f{}", random.below(50), random.below(50)),
    });
    let lines = lines_of(paths) + &lines_of(["absent/a", "absent/b"]);
    for store in ["main", "main=replicated"] {
        let [single, batched] = [&[][..], &["--batch"]].map(|options| {
            let world = World::new();
            let server = world.serve(&["--name", "m/p", "--store", store]);
            server.dhlrs(&world, &["set", "//main/fixed", "1"]).ok();
            server
                .dhlrs(
                    &world,
                    &[
                        "set",
                        "//main/list",
                        r#"[{"n":0},{"n":0}]"#,
                        "--type",
                        "json",
                    ],
                )
                .ok();
            let done = set(&world, &server, options, &lines);
            assert_eq!(done.code, 3);
            assert!(done.err.matches("m/p/main/fixed.k").count() > 20);
            let mut told = column(&done.out, 1);
            told.extend(done.err.lines());
            told.sort_unstable();
            (
                told.join("\n"),
                server.dhlrs(&world, &["export", "//main"]).ok(),
            )
        });
        assert_eq!(single, batched);
    }
}

#[test]
fn each_line_of_a_batch_gets_the_time_to_live() {
    let world = World::new();
    let server = world.serve(&["--name", "m/p"]);
    let lines = lines_of((0..600).map(|n| format!("main/seen.s{n}")));
    let out = set(&world, &server, &["--batch", "--ttl", "1s"], &lines).ok();
    assert_eq!(BTreeSet::from_iter(column(&out, 0)).len(), 3);
    let is_empty = || {
        server
            .dhlrs(&world, &["query", "//main/seen.*"])
            .ok()
            .is_empty()
    };
    poll(PATIENCE, || is_empty().then_some(())).unwrap();
}

#[test]
fn lines_that_gain_nothing_get_one_note() {
    let world = World::new();
    let server = world.serve(&["--name", "m/p"]);
    let done = set(
        &world,
        &server,
        &["--batch"],
        &lines_of(["main/level"; 250]),
    );
    assert_eq!(
        done.err.matches("faster without --batch").count(),
        1,
        "{done:?}"
    );
    assert_eq!(BTreeSet::from_iter(column(&done.ok(), 0)).len(), 250);
}

#[test]
fn a_lone_line_goes_at_once_and_later_ones_wait_out_a_kill() {
    let world = World::new();
    let [port] = dhlrs_broker_testkit::free_ports().unwrap();
    let serve =
        format!("--name m/p --data d --store main --store late --listen ws://127.0.0.1:{port}");
    let serve = Vec::from_iter(serve.split(' '));
    let server = world.serve(&serve);
    let words = server.words(&["set", "--stdin", "--batch", "--timeout", "1m"]);
    let mut child = world.command(&words).stdin(Stdio::piped()).spawn().unwrap();
    let mut stdin = child.stdin.take().unwrap();
    let mut running = Running::of(child);
    stdin.write_all(b"//main/a\t1\n").unwrap();
    assert_eq!(running.line().trim_end(), "1\tm/p/main/a");
    server.kill();
    stdin
        .write_all(b"//late/a\t2\n//late/b\t3\n//main/a\t4\n")
        .unwrap();
    drop(stdin);
    let _server = world.serve(&serve);
    for wanted in ["1\tm/p/late/a", "1\tm/p/late/b", "2\tm/p/main/a"] {
        assert_eq!(running.line().trim_end(), wanted);
    }
    running.end().ok();
}

#[test]
fn a_line_below_a_value_gets_a_hint_that_fits_stdin() {
    let world = World::new();
    let server = world.serve::<&str>(&[]);
    for options in [&[][..], &["--batch"]] {
        let said = set(&world, &server, options, &lines_of(["main/a", "main/a.b"])).err;
        assert!(
            said.contains("dhlrs rm") && !said.contains("--overwrite"),
            "{said}"
        );
    }
}

#[test]
fn documents_have_one_effect_alone_pipelined_and_batched() {
    let mut random = Random::new(9);
    let documents = [
        r#"{"a":N,"b":{"c":N}}"#,
        r#"{"a":null,"b":N}"#,
        r#"[{"a":N},{"a":0}]"#,
        r#"{"a":N}"#,
        "N",
        "{N",
    ];
    let lines = Vec::from_iter((0..300).map(|number| {
        let below = ["", "", ".1", ".2", ".#0", ".b"][random.below(6)];
        let document = documents[random.below(documents.len())].replace('N', &number.to_string());
        format!("//main/r{}{below}\t{document}\n", random.below(8))
    }));
    let [alone, pipelined, batched] = [&["--in-flight=1"][..], &[], &["--batch"]].map(|options| {
        let world = World::new();
        let server = world.serve(&["--name", "m/p"]);
        let done = set(
            &world,
            &server,
            &[&["--type=json"], options].concat(),
            &lines.concat(),
        );
        let mut written = column(&done.out, 1);
        written.sort_unstable();
        assert!(written.len() > 100, "{done:?}");
        (
            written.join(" "),
            server.dhlrs(&world, &["get", "//main"]).ok(),
        )
    });
    assert_eq!(pipelined, alone);
    assert_eq!(batched, alone);
}
