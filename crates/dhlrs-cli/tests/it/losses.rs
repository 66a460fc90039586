//! Nodes that are not there, or go: who waits for them, who says so, and when.

use std::{
    io::{Read, Write},
    net::TcpStream,
    process::Command,
    time::Instant,
};

use crate::{
    mistakes::{alone, asked},
    world::{Running, World, free_url},
};

#[test]
fn a_refused_connection_is_reported_at_once() {
    let world = World::new();
    let (began, url) = (Instant::now(), free_url());
    alone(
        &world,
        &["get", "//main/a", "--timeout", "60s", "--via", &url],
        (4, "unreachable", "nothing listens there", "dhlrs serve"),
    );
    assert!(began.elapsed().as_secs() < 30, "{:?}", began.elapsed());
}

#[test]
fn a_watch_waits_for_a_node_and_tells_when_it_is_lost() {
    let world = World::new();
    let url = free_url();
    let words = ["watch", "//main", "--via", &url, "--timeout", "60s"];
    let mut watch = Running::of(world.command(&words).spawn().unwrap());
    let serve = ["--listen", url.as_str(), "--name", "m/p", "--data", "data"];
    let server = world.serve(&serve);
    assert!(watch.note().starts_with("watching from "));
    server.kill();
    assert_eq!(watch.note(), "the connection was lost; trying again");
    let server = world.serve(&serve);
    assert_eq!(watch.note(), "connected again; the watch continues");
    server.dhlrs(&world, &["set", "//main/a", "1"]).ok();
    assert!(watch.line().ends_with("insert a - -> 1"));
    let done = watch.stop();
    assert!(done.fails(130).contains("--from REV"), "{done:?}");
}

#[test]
fn two_hundred_that_say_nothing_after_the_handshake_keep_nobody_out() {
    let world = World::new();
    let server = world.serve::<&str>(&[]);
    let address = server.url.trim_start_matches("ws://");
    let upgrade = format!(
        "GET / HTTP/1.1\r\nHost: {address}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
         Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
    );
    let silent = (0..200).map(|_| {
        let mut socket = TcpStream::connect(address).unwrap();
        socket.write_all(upgrade.as_bytes()).unwrap();
        let mut answer = [0; 12];
        socket.read_exact(&mut answer).unwrap();
        assert_eq!(&answer, b"HTTP/1.1 101");
        socket
    });
    let silent: Vec<_> = silent.collect();
    let began = Instant::now();
    server.dhlrs(&world, &["set", "//main/a", "1"]).ok();
    assert!(began.elapsed().as_secs() < 4, "{:?}", began.elapsed());
    drop(silent);
}

#[test]
fn a_resolver_whose_source_is_down_is_unreachable() {
    let world = World::new();
    let server = world.serve(&["--resolve", "main/lazy=far/away/main/a"]);
    asked(
        &world,
        &server,
        &["get", "//main/lazy"],
        (4, "unavailable", "far/away", "dhlrs status"),
    );
}

#[test]
fn a_limit_on_the_size_of_files_is_a_full_disk() {
    let world = World::new();
    let program = env!("CARGO_BIN_EXE_dhlrs");
    // In blocks of 512 or 1,024 bytes, as the shell counts.
    let line = format!("ulimit -f 64; exec {program} serve --listen ws://127.0.0.1:0 --data data");
    let mut shell = Command::new("sh");
    let server = world.serve_by(shell.args(["-c", &line]));
    let text = vec![b'x'; 200 * 1_024];
    let words = server.words(&["set", "//main/large", "-"]);
    let done = world.dhlrs_with(&words, &text);
    done.fails(5);
    // The partial write is truncated, which leaves room for a smaller one.
    let written = (0..500).any(|_| server.dhlrs(&world, &["set", "//main/small", "1"]).code == 0);
    assert!(written);
    assert_eq!(server.dhlrs(&world, &["ls", "//main"]).ok(), "small\t1\n");
    let done = server.terminate();
    assert_eq!(done.code, 0, "{done:?}");
    assert!(
        done.err.contains("disk full") && done.err.contains("File too large"),
        "{done:?}"
    );
}
