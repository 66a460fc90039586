//! Three servers of a broker, each of which is killed.

use dhlrs_broker_testkit::Setup;
use dhlrs_process_testkit::eventually;

use super::Rig;
use super::consuming::assert_executed_once;
use super::waits::{agree, wait_until_consuming};
use crate::node::{Node, STORE};

const COMMANDS: usize = 100;

/// The other servers are killed and started again in turn. Then the one in the URL is killed for good.
pub(super) fn cluster(setup: Setup) {
    let Some(mut rig) = Rig::cluster(setup) else {
        return;
    };
    let url = &rig.url;
    let survivor = rig.others[1].endpoints()[0].url.clone();
    // Until the node is started again, it needs only the servers that it has learnt.
    let (_, also) = survivor.split_once("://").unwrap();
    let consumed = format!("{STORE}/orders.**={url}/in?also={also}");
    let published = format!("{STORE}/orders.**={url}/out");
    let arguments = ["--consume", &consumed, "--publish", &published];
    let mut node = Node::new(&rig.program, "consumer", &arguments);
    wait_until_consuming(&node);
    let mut sent = 0;
    let mut send = |via: &str| {
        // A command that is sent during an election may be stored without an answer. The topic `in` has a leader when a
        // stock client can read it.
        eventually(|| rig.python.fold(via, "in"));
        rig.python.send(via, "in", sent + 1, COMMANDS);
        sent += COMMANDS;
    };
    for other in &mut rig.others {
        send(url);
        other.kill().unwrap();
        send(url);
        agree(&rig.python, &node, url, "out");
        other.start().unwrap();
    }
    send(url);
    rig.server.kill().unwrap();
    send(&survivor);
    assert_executed_once(&rig, &survivor, sent, 3, || node.ask(&["status"]));
    agree(&rig.python, &node, &survivor, "out");

    // After a start, only `also` leads to the cluster.
    node.kill();
    node.start();
    wait_until_consuming(&node);
    node.terminate();
}
