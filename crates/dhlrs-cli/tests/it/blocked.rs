//! A node that no longer answers.

use dhlrs_process_testkit::until;

use crate::world::{Running, World};

#[test]
fn a_second_sigterm_ends_a_node_that_is_blocked() {
    let world = World::new();
    let text = r#"fact Note(text) at "lab/notes.*" rule "say" when n: Note() then log n.text"#;
    world.file("say.rules", text);
    let words = [
        "serve",
        "--listen",
        "ws://127.0.0.1:0",
        "--store",
        "lab",
        "--store",
        "say=rules:say.rules",
    ];
    let mut node = Running::of(world.command(&words).spawn().unwrap());
    let ready = node.line();
    let url = ready.rsplit(' ').next().unwrap();
    // Nobody reads the log, so the node blocks when the pipe is full.
    let line = "x".repeat(100_000);
    world.dhlrs(&[
        "set",
        "//lab/notes.n.text",
        &line,
        "--via",
        url,
        "--timeout",
        "2s",
    ]);
    until("it is blocked", || {
        world
            .dhlrs(&["status", "--via", url, "--timeout", "1s"])
            .code
            != 0
    });
    until("it has ended", || {
        node.signal("-TERM");
        std::thread::sleep(std::time::Duration::from_millis(500));
        node.has_ended()
    });
    assert_eq!(node.end().code, 130);
}
