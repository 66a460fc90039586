//! `wait`.

use std::{thread::sleep, time::Duration};

use crate::world::{Running, World, free_url};

/// Starts `wait`, and checks that it outlasts the 500 ms for which other commands try to connect.
#[track_caller]
fn waiting(world: &World, url: &str, words: &[&str]) -> Running {
    let words = [&["wait", "--via", url], words].concat();
    let mut running = Running::of(world.command(&words).spawn().unwrap());
    sleep(Duration::from_millis(800));
    assert!(!running.has_ended(), "{:?}", running.end());
    running
}

#[test]
fn it_ends_when_a_node_has_started() {
    let (world, url) = (World::new(), free_url());
    let wait = waiting(&world, &url, &[]);
    let _server = world.serve(&["--listen", &url]);
    assert_eq!(wait.end().ok(), "");
}

#[test]
fn it_ends_when_the_address_has_the_wanted_state() {
    let world = World::new();
    let server = world.serve::<&str>(&[]);
    let cases: [(&[&str], &[&str]); 6] = [
        (&["//main/tank"], &["set", "//main/tank.level", "3"]),
        (
            &["//main/tank.level", "-2"],
            &["set", "//main/tank.level", "-2"],
        ),
        (&["//main/tank?unit"], &["set", "//main/tank?unit", "cm"]),
        (
            &["//main/vat.level", "-2"],
            &["rename", "//main/tank", "vat"],
        ),
        (&["//main/vat.#0", "7"], &["set", "//main/vat.level", "7"]),
        (&["//main/vat.level", "--missing"], &["rm", "//main/vat"]),
    ];
    for (words, write) in cases {
        let wait = waiting(&world, &server.url, words);
        server.dhlrs(&world, write).ok();
        assert_eq!(wait.end().ok(), "", "{words:?}");
    }
}

#[test]
fn an_unreachable_store_is_waited_for_and_does_not_count_as_missing() {
    let world = World::new();
    let near = world.serve(&["--name", "near/main"]);
    let wait = waiting(&world, &near.url, &["far/main/main/a", "--missing"]);
    let _far = world.serve(&["--name", "far/main", "--connect", &near.url]);
    wait.end().ok();
}

#[test]
fn a_timeout_has_exit_code_4_and_names_the_last_state() {
    let world = World::new();
    let server = world.serve::<&str>(&[]);
    server.dhlrs(&world, &["set", "//main/a.b", "open"]).ok();
    for (words, state) in [
        (["//main/c", "1"], "after 2s, there is nothing"),
        (["//main/a", "1"], "there is a bag"),
        (["//main/a.b", "shut"], r#"the value prints as "open""#),
    ] {
        let done = server.dhlrs(&world, &[&["wait", "--timeout", "2s"], &words[..]].concat());
        assert!(done.fails(4).contains(state), "{done:?}");
    }
    let words = ["wait", "--via", &free_url(), "--timeout", "200ms"];
    world.dhlrs(&words).fails(4);
}

#[test]
fn a_mistake_is_not_waited_out() {
    let world = World::new();
    let server = world.serve::<&str>(&[]);
    server.dhlrs(&world, &["wait", "//mian/a"]).fails(3);
    server.dhlrs(&world, &["wait", "--missing"]).fails(2);
    let words = ["wait", "//main/a", "1", "--missing"];
    server.dhlrs(&world, &words).fails(2);
}

#[test]
fn a_resolved_value_is_read_again_and_again() {
    let world = World::new();
    let server = world.serve(&[
        "--name",
        "a/p",
        "--store",
        "main",
        "--store",
        "crm",
        "--resolve",
        "main/who=a/p/crm/who",
    ]);
    server.dhlrs(&world, &["set", "//crm/who.age", "36"]).ok();
    server.dhlrs(&world, &["set", "//main/who?id", "1"]).ok();
    let wait = waiting(&world, &server.url, &["//main/who.name", "Ada"]);
    server.dhlrs(&world, &["set", "//crm/who.name", "Ada"]).ok();
    wait.end().ok();
}
