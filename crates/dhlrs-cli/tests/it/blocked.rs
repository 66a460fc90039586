//! A node whose outputs fail or block, or that fails itself.

use std::fs::File;
use std::io::{PipeReader, PipeWriter, Write, pipe};
use std::process::Stdio;

use dhlrs_process_testkit::until;

use crate::world::{Running, World, free_url};

const RULES: &str = r#"fact Note(text) at "lab/notes.*" rule "say" when n: Note() then log n.text"#;
const STORES: [&str; 4] = ["--store", "lab", "--store", "say=rules:say.rules"];

fn full_pipe() -> (PipeReader, PipeWriter) {
    let (reader, mut writer) = pipe().unwrap();
    rustix::io::ioctl_fionbio(&writer, true).unwrap();
    while writer.write(b"x").is_ok() {}
    rustix::io::ioctl_fionbio(&writer, false).unwrap();
    (reader, writer)
}

/// Starts a node whose rule logs each note. Returns it with its URL, once it answers.
fn serve(world: &World, stdout: Stdio, stderr: Stdio) -> (Running, String) {
    world.file("say.rules", RULES);
    let url = free_url();
    let mut command = world.command(&["serve", "--listen", &url]);
    command.args(STORES).stdout(stdout).stderr(stderr);
    let node = Running::of(command.spawn().unwrap());
    until("it answers", || {
        world.dhlrs(&["status", "--via", &url]).code == 0
    });
    (node, url)
}

#[test]
fn a_second_sigterm_ends_a_node_that_is_blocked() {
    let world = World::new();
    let (_reader, writer) = full_pipe();
    let (mut node, _) = serve(&world, writer.into(), Stdio::piped());
    until("it has ended", || {
        node.signal("-TERM");
        std::thread::sleep(std::time::Duration::from_millis(500));
        node.has_ended()
    });
    assert_eq!(node.end().code, 130);
}

#[test]
fn a_node_serves_on_when_its_log_is_full_closed_or_unread() {
    let full = || Stdio::from(File::options().write(true).open("/dev/full").unwrap());
    let (_reader, unread) = full_pipe();
    for log in [full(), pipe().unwrap().1.into(), unread.into()] {
        let world = World::new();
        let (node, url) = serve(&world, full(), log);
        for text in ["one", "two", "three"] {
            let path = format!("//lab/notes.{text}.text");
            world
                .dhlrs(&["set", &path, text, "--via", &url, "--timeout", "60s"])
                .ok();
        }
        assert_eq!(node.stop().code, 0);
    }
}

#[test]
fn a_stored_text_stays_in_its_line_of_the_log() {
    let world = World::new();
    let (mut node, url) = serve(&world, Stdio::piped(), Stdio::piped());
    let text = "hello\nWARN forged\r\x1b[2J\u{85}\u{2028}\u{202e}bye";
    world
        .dhlrs(&["set", "//lab/notes.n.text", text, "--via", &url])
        .ok();
    let line = std::iter::repeat_with(|| node.note()).find(|line| line.contains("hello"));
    let escaped = r"hello\nWARN forged\u000d\u001b[2J\u0085\u2028\u202ebye";
    assert!(line.as_ref().unwrap().contains(escaped), "{line:?}");
}

/// `cargo xtask test` builds the program with this feature.
#[cfg(feature = "_planted-faults")]
#[test]
fn the_program_exits_when_an_essential_task_ends() {
    for options in [&[][..], &["--cluster", "shop", "--size", "1"]] {
        let world = World::new();
        let mut command = world.command(&["serve", "--listen", &free_url()]);
        command
            .args(options)
            .env("DHLRS_PLANTED_FAULT", "end-a-task");
        let done = Running::of(command.spawn().unwrap()).end();
        assert_eq!(done.code, 4, "{done:?}");
        let error = "error: the node has stopped, because a planted task has ended";
        assert!(done.err.contains(error), "{done:?}");
    }
}
