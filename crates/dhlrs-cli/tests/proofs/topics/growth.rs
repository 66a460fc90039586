//! The topic of a store with a root key stays short, even while a replica is offline.

use dhlrs_broker_testkit::Setup;

use super::{Rig, size, wait_until_even};
use crate::node::{Node, STORE, at};
use crate::program::ROOT_KEY_FILE;

/// How often each value is overwritten.
const ROUNDS: usize = 4;
/// Values that one command writes.
const AT_ONCE: usize = 1_000;
/// The topic is to be smaller than so many checkpoints.
const CHECKPOINTS: u64 = 3;

/// Overwrites values while one node is offline. It finds its writes as drafts, and a newcomer begins at a checkpoint.
pub(super) fn growth(setup: Setup) {
    let Some(mut rig) = Rig::new(setup) else {
        return;
    };
    let overwrites = size("DHLRS_OVERWRITES", 200_000, 200_000);
    let store = format!(
        "{STORE}={},topic={}/growth",
        rig.program.rooted_kind(),
        rig.url
    );
    let in_topic = ["--store", store.as_str()];
    let with_root = ["--root-key", ROOT_KEY_FILE];
    let mut root = Node::new(&rig.program, "root", &[in_topic, with_root].concat());

    let mut away = Node::new(&rig.program, "away", &in_topic);
    root.ask(&["grant", &at(""), away.key()]);
    away.set_when_granted("seen");
    wait_until_even(&away);
    rig.server.kill().unwrap();
    away.set("unheard", "1");
    away.terminate();
    rig.server.start().unwrap();
    root.ask(&["evict", &at(""), away.key()]);

    let values = overwrites / ROUNDS;
    for round in 0..=ROUNDS {
        for first in (0..values).step_by(AT_ONCE) {
            let numbers = (first..values).take(AT_ONCE);
            root.set_all(numbers.map(|number| (format!("w{number}"), round * values + number)));
        }
    }
    wait_until_even(&root);
    let (bytes, checkpoint_bytes) = rig.python.size(&rig.url, "growth");
    println!(
        "{overwrites} overwrites leave {} KB, a checkpoint has {} KB",
        bytes >> 10,
        checkpoint_bytes >> 10
    );
    assert!(bytes < CHECKPOINTS * checkpoint_bytes);

    // A running root would admit the evicted replica again, and so leave no draft.
    let hash = root.state_hash();
    root.terminate();
    let newcomer = Node::new(&rig.program, "newcomer", &in_topic);
    wait_until_even(&newcomer);
    away.start();
    wait_until_even(&away);
    for node in [&newcomer, &away] {
        assert_eq!(node.state_hash(), hash, "at {}", node.name());
    }
    let drafts = away.ask(&["drafts", "list", &at("")]);
    assert!(drafts.contains("unheard"), "no draft is left: {drafts}");
}
