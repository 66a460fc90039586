//! Errors in broker topic options that are detected before connecting to the broker.

use super::alone;
use crate::world::World;

const PUBLISH: &str = "main/**=nats://127.0.0.1:9/shop";

fn serve<'a>(more: &[&'a str]) -> Vec<&'a str> {
    [&["serve", "--listen", "ws://127.0.0.1:0"], more].concat()
}

#[test]
fn another_scheme_than_that_of_a_broker() {
    let mistake = (2, "usage", "amqp://", "kafka://HOST/TOPIC");
    let words = serve(&["--data", "d", "--publish", "main/**=amqp://127.0.0.1:9/a"]);
    alone(&World::new(), &words, mistake);
}

#[cfg(not(feature = "nats"))]
#[test]
fn a_broker_that_the_build_lacks() {
    let mistake = (2, "usage", "without the feature `nats`", "--features nats");
    let words = serve(&["--data", "d", "--publish", PUBLISH]);
    alone(&World::new(), &words, mistake);
}

#[cfg(feature = "nats")]
#[test]
fn a_publication_that_would_forget() {
    let mistake = (2, "usage", "needs a data directory", "--memory");
    alone(
        &World::new(),
        &serve(&["--memory", "--publish", PUBLISH]),
        mistake,
    );
}

#[cfg(feature = "nats")]
#[test]
fn one_topic_for_two_uses() {
    let words = serve(&["--data", "d", "--publish", PUBLISH, "--consume", PUBLISH]);
    alone(
        &World::new(),
        &words,
        (2, "config", "specified twice", "one use"),
    );
}

#[cfg(feature = "nats")]
#[test]
fn secrets_that_others_may_read_or_that_are_misspelled() {
    use std::{fs, os::unix::fs::PermissionsExt};

    let world = World::new();
    let file = world.file(
        "login.toml",
        "[\"nats://127.0.0.1:9\"]\npassword = pa55word\n",
    );
    let words = [
        "--data",
        "d",
        "--publish",
        PUBLISH,
        "--credentials",
        "login.toml",
    ];
    fs::set_permissions(&file, fs::Permissions::from_mode(0o644)).unwrap();
    alone(
        &world,
        &serve(&words),
        (2, "file", "other users can read", "chmod 600"),
    );
    fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).unwrap();
    alone(
        &world,
        &serve(&words),
        (2, "bad_config", "line 2: not TOML", "password ="),
    );
    let told = world.dhlrs(&serve(&words));
    assert!(!told.err.contains("pa55"), "{told:?}");
}
