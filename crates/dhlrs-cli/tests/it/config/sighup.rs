//! SIGHUP reports the changes of the configuration file, and applies none of them.

use dhlrs_broker_testkit::free_ports;
use dhlrs_process_testkit::{TestNode, until};

use crate::world::World;

const SECRET: &str = "swordfish";

/// Each new content of the file, and the warning that it causes.
const EDITS: [(&str, &str); 7] = [
    (
        "store = ['main']\nnever-vote = false\nconnect = 'nats://me:swordfish@127.0.0.1:1/a/b'",
        "restart the node to apply the changed options: connect, gossip-rate\n",
    ),
    ("join = 'swordfish", "line 1: not TOML"),
    ("jion = 'swordfish'", "`jion`"),
    ("publish = 'nats://me:swordfish@127.0.0.1:1/a'", "--publish"),
    ("tls-key = 'swordfish'", "--tls-cert"),
    (
        "store = 'main'\ngossip-rate = '2KiB'\nlisten = 'ws://127.0.0.1:1'",
        "the command line overrides the changed options: listen\n",
    ),
    (
        "store = 'main'\ngossip-rate = '3KiB'",
        "restart the node to apply the changed options: gossip-rate\n",
    ),
];

fn reports_each_edit(options: &str) {
    let world = World::new();
    let file = world.file("node.toml", "store = 'main'\ngossip-rate = '2KiB'");
    let line = format!("exec dhlrs serve --config node.toml {options}");
    let node = TestNode::spawn(&mut world.shell(&line)).unwrap();
    let url = node.ready().unwrap().url;
    let reports = |warning| {
        node.signal("HUP").unwrap();
        until(warning, || node.log().contains(warning));
    };
    for (text, warning) in EDITS {
        world.file("node.toml", text);
        reports(warning);
    }
    std::fs::remove_file(file).unwrap();
    reports("cannot be read");

    world.dhlrs(&["set", "//main/a", "1", "--via", &url]).ok();
    let log = node.log();
    assert_eq!(log.matches("node.toml: ").count(), EDITS.len() + 1, "{log}");
    assert_eq!(log.matches("a restart would fail").count(), 5, "{log}");
    assert!(!log.contains(SECRET), "{log}");
}

#[test]
fn a_node_reports_changed_options_and_invalid_files_without_their_values() {
    reports_each_edit("--listen ws://127.0.0.1:0");
}

#[test]
fn a_member_reports_changed_options_and_invalid_files_without_their_values() {
    let [port] = free_ports().unwrap();
    reports_each_edit(&format!(
        "--cluster shop --size 1 --peer 127.0.0.1:{port} --listen ws://127.0.0.1:{port}"
    ));
}

#[test]
fn a_configuration_in_a_named_pipe_is_read_only_once() {
    let world = World::new();
    let line = "mkfifo pipe; echo 'store = \"piped\"' > pipe & exec dhlrs serve --config pipe --listen ws://127.0.0.1:0";
    let node = world.serve_by(&mut world.shell(line));
    node.hang_up();
    node.dhlrs(&world, &["set", "//piped/a", "1"]).ok();
    assert!(!node.terminate().err.contains("restart"));
}
