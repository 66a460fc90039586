//! `set --stdin`: each line has its own fate, and an acknowledged one is kept whatever is killed.

use std::{
    collections::BTreeMap,
    io::{BufRead, BufReader, Write},
    process::Stdio,
};

use crate::world::World;

#[test]
fn each_line_is_acknowledged_or_refused_by_itself() {
    let world = World::new();
    let server = world.serve(&["--name", "m/p"]);
    let words = server.words(&["set", "--stdin"]);
    let done = world.dhlrs_with(&words, b"//main/a\t1\n//main/b\ttwo words\n//main/a\t3");
    assert_eq!((done.code, done.err.as_str()), (0, ""));
    let mut lines: Vec<&str> = done.out.lines().collect();
    lines.sort_unstable();
    assert_eq!(lines, ["1\tm/p/main/a", "2\tm/p/main/b", "3\tm/p/main/a"]);
    assert_eq!(
        server.dhlrs(&world, &["get", "//main/a"]).ok(),
        "3\n",
        "in order"
    );

    let code = |input: &str| world.dhlrs_with(&words, input.as_bytes());
    let done = code("//main/a\t{\"an\":\"object\"}\n//main/c\t1\n");
    assert!(done.fails(2).contains("line 1: "), "{done:?}");
    assert_eq!(done.out.lines().count(), 1, "it goes on");
    let done = code("no tab\n//main/c\t2\n");
    assert!(done.fails(2).contains("expected a tab"), "{done:?}");
    let done = code("//main/a.below\t1\n//main/c\t3\n");
    assert!(
        done.fails(3).contains("line 1: m/p/main/a.below: "),
        "{done:?}"
    );
    let done = code("nobody/there/main/a\t1\n//main/c\t4\n");
    assert!(done.fails(4).contains("nobody/there"), "{done:?}");
    assert_eq!(done.out.lines().count(), 1, "it goes on");
    // The worst outcome is that of all.
    let done = code("no tab\n//main/a.below\t1\n//main/c\t5\n");
    assert_eq!(done.code, 3, "{done:?}");
    let done = world.dhlrs_with(
        &server.words(&["set", "--stdin", "--json"]),
        b"//main/c\t5\n",
    );
    assert!(
        done.ok()
            .starts_with("{\"address\":\"m/p/main/c\",\"revision\":")
    );
}

#[test]
fn a_file_from_windows_is_read_as_meant_and_a_line_that_is_no_text_fails_alone() {
    let world = World::new();
    let server = world.serve(&["--name", "m/p"]);
    let words = server.words(&["set", "--stdin"]);
    let lines = b"\xef\xbb\xbf//main/a\tone\r\n//main/b\tcaf\xe9\r\n//main/c\tthree\r\n";
    let done = world.dhlrs_with(&words, lines);
    assert!(done.fails(2).contains("line 2 is not UTF-8"), "{done:?}");
    assert_eq!(done.out.lines().count(), 2, "{done:?}");
    assert_eq!(server.dhlrs(&world, &["get", "//main/a"]).ok(), "one\n");
    assert_eq!(server.dhlrs(&world, &["get", "//main/c"]).ok(), "three\n");
}

#[test]
fn the_lines_before_an_endless_one_are_acknowledged() {
    let world = World::new();
    let server = world.serve(&["--name", "m/p", "--data", "data"]);
    let words = server.words(&["set", "--stdin"]);
    let mut child = world.command(&words).stdin(Stdio::piped()).spawn().unwrap();
    let lines = format!("//main/a\t1\n//main/b\t{}", "x".repeat(5 << 20));
    // It stops reading, so the pipe may be closed.
    let _ = child.stdin.take().unwrap().write_all(lines.as_bytes());
    let done = crate::world::Done::of(child);
    assert!(done.fails(2).contains("were not sent"), "{done:?}");
    assert_eq!(done.out, "1\tm/p/main/a\n");
}

#[test]
fn twenty_kills_amid_bulk_writes_lose_and_double_nothing() {
    const LINES: usize = 10_000;
    const KILLED_EVERY: usize = 490;
    const REFUSED_EVERY: usize = 500;

    let world = World::new();
    let serve = ["--name", "m/p", "--data", "data"];
    let mut server = world.serve(&serve);
    let url = server.url.clone();
    let words = server
        .words(&["set", "--stdin", "--timeout", "60s"])
        .join(" ");
    let words: Vec<&str> = words.split(' ').collect();
    let mut child = world.command(&words).stdin(Stdio::piped()).spawn().unwrap();
    let mut stdin = child.stdin.take().unwrap();
    let feeder = std::thread::spawn(move || {
        for n in 0..LINES {
            writeln!(stdin, "//main/k{}\t{n}", n % 5_000).unwrap();
            if n % REFUSED_EVERY == 0 {
                writeln!(stdin, "//main/k0.below\t{n}").unwrap();
            }
        }
    });

    let mut out = BufReader::new(child.stdout.take().unwrap());
    let mut acknowledged: BTreeMap<String, usize> = BTreeMap::new();
    let (mut count, mut kills, mut revisions) = (0, 0, Vec::new());
    let mut line = String::new();
    while out.read_line(&mut line).unwrap() > 0 {
        let (revision, address) = line.trim_end().split_once('\t').unwrap();
        revisions.push(revision.parse::<usize>().unwrap());
        *acknowledged.entry(address.to_owned()).or_default() += 1;
        count += 1;
        if count % KILLED_EVERY == 0 && count < LINES {
            server.kill();
            kills += 1;
            server = world.serve(&[&serve[..], &["--listen", &url]].concat());
        }
        line.clear();
    }
    feeder.join().unwrap();
    let done = crate::world::Done::of(child);
    assert_eq!((done.code, count, kills), (3, LINES, 20), "{}", done.err);
    for refused in 0..LINES / REFUSED_EVERY {
        let place = format!(
            "line {}: m/p/main/k0.below: ",
            refused * (REFUSED_EVERY + 1) + 2
        );
        assert_eq!(
            done.err.matches(&place).count(),
            1,
            "{place} in {}",
            done.err
        );
    }
    // A write that was applied twice would have taken a revision that no line has.
    revisions.sort_unstable();
    assert!(revisions.into_iter().eq(1..=LINES));
    // Each key was written twice, in order.
    assert!(acknowledged.values().all(|times| *times == 2));

    server.kill();
    let server = world.serve(&serve);
    let kept = server.dhlrs(&world, &["query", "//main/*"]).ok();
    assert_eq!(kept.lines().count(), 5_000);
    for line in kept.lines() {
        let (path, value) = line.split_once('\t').unwrap();
        let n: usize = path.strip_prefix('k').unwrap().parse().unwrap();
        assert_eq!(value, (n + 5_000).to_string(), "{path}");
    }
}

#[test]
fn unanswered_writes_are_reported_and_the_rest_is_not_sent() {
    let world = World::new();
    let server = world.serve(&["--name", "m/p"]);
    let words = server.words(&["set", "--stdin", "--timeout", "300ms", "--in-flight", "2"]);
    let words: Vec<String> = words.into_iter().map(str::to_owned).collect();
    let mut child = world.command(&words).stdin(Stdio::piped()).spawn().unwrap();
    let mut stdin = child.stdin.take().unwrap();
    writeln!(stdin, "//main/a\t1").unwrap();
    let mut out = BufReader::new(child.stdout.take().unwrap());
    let mut line = String::new();
    out.read_line(&mut line).unwrap();
    assert_eq!(line, "1\tm/p/main/a\n");
    server.kill();
    for n in 0..100 {
        // It stops reading, so the pipe may be closed.
        let _ = writeln!(stdin, "//main/b{n}\t1");
    }
    drop(stdin);
    let done = crate::world::Done::of(child);
    assert!(done.code == 4 || done.code == 5, "{done:?}");
    assert!(done.err.contains("were not sent"), "{done:?}");
}

#[test]
fn documents_replace_each_other_in_the_order_of_their_lines() {
    let world = World::new();
    let server = world.serve(&["--store", "main", "--store", "copy=replicated"]);
    let words = server.words(&["set", "--stdin", "--type", "json"]);
    for store in ["main", "copy"] {
        // A null and a list make their writes read first.
        let lines = [
            ("a", "{}"),
            ("a", r#"{"gust":null,"days":[{"n":1}]}"#),
            ("a", r#"{"wind":4}"#),
            ("b", "{oops"),
            ("b", r#"[{"n":2}]"#),
        ];
        let input = lines.map(|(path, json)| format!("//{store}/masts.{path}\t{json}\n"));
        let done = world.dhlrs_with(&words, input.concat().as_bytes());
        assert!(done.fails(2).starts_with("error: line 4: "), "{done:?}");
        let stored = server.dhlrs(&world, &["export", &format!("//{store}/masts")]);
        assert_eq!(
            String::from_iter(stored.ok().split_whitespace()),
            r#"{"a":{"wind":4},"b":[{"n":2}]}"#
        );
    }
}

#[test]
fn the_first_lines_of_a_store_wait_out_a_restart_too() {
    let world = World::new();
    let [port] = dhlrs_broker_testkit::free_ports().unwrap();
    let serve =
        format!("--name m/p --data d --store main --store late --listen ws://127.0.0.1:{port}");
    let serve = Vec::from_iter(serve.split(' '));
    let server = world.serve(&serve);
    let words = server.words(&["set", "--stdin", "--timeout", "1m"]);
    let mut child = world.command(&words).stdin(Stdio::piped()).spawn().unwrap();
    let mut stdin = child.stdin.take().unwrap();
    writeln!(stdin, "//main/a\t1").unwrap();
    server.dhlrs(&world, &["wait", "//main/a"]).ok();
    server.terminate();
    writeln!(stdin, "//late/a\t2\n//late/a\t3\n//main/a\t4").unwrap();
    drop(stdin);
    let server = world.serve(&serve);
    assert_eq!(crate::world::Done::of(child).ok().lines().count(), 4);
    assert_eq!(server.dhlrs(&world, &["get", "//late/a"]).ok(), "3\n");
}
