//! Replicas that meet only in a topic.

use std::collections::BTreeSet;

use dhlrs_broker_testkit::Setup;

use super::{Rig, wait_until_even};
use crate::node::{Node, STORE};

const NAMES: [&str; 5] = ["r1", "r2", "r3", "r4", "r5"];
const ROUNDS: usize = 4;
/// The first rounds, in which each replica writes, and after which the broker loses records.
const WRITING_ROUNDS: usize = 2;
const ROUND_WRITES: usize = 50;

/// Five replicas, one online at a time, and a broker that forgets: all end equal.
pub(super) fn never_together(setup: Setup) {
    let Some(mut rig) = Rig::new(setup) else {
        return;
    };
    let store = format!("{STORE}=replicated,topic={}/field", rig.url);
    let mut nodes: Vec<Node> = Vec::new();
    let mut hashes = BTreeSet::new();
    for round in 0..ROUNDS {
        let is_writing = round < WRITING_ROUNDS;
        for (index, name) in NAMES.into_iter().enumerate() {
            match nodes.get_mut(index) {
                Some(node) => node.start(),
                None => nodes.push(Node::new(&rig.program, name, &["--store", &store])),
            }
            let node = &mut nodes[index];
            if is_writing {
                node.set_many(&format!("{name}.r{round}n"), ROUND_WRITES);
            }
            wait_until_even(node);
            if round + 1 == ROUNDS {
                hashes.insert(node.state_hash());
                let count = NAMES.len() * (1 + WRITING_ROUNDS * ROUND_WRITES);
                assert_eq!(node.count(), count, "bag nodes at {name}");
            }
            node.terminate();
            if is_writing && index == 2 {
                rig.remember();
            }
        }
        if is_writing {
            // The broker loses the records that the last two nodes appended.
            rig.roll_back();
        }
    }
    assert_eq!(hashes.len(), 1, "the replicas differ: {hashes:?}");
    println!(
        "{} replicas, {ROUNDS} rounds, {WRITING_ROUNDS} rollbacks",
        NAMES.len()
    );
}
