//! The same events give the same state hashes and checkpoints as in the releases.

use dhlrs_feed::EventId;

use crate::history::Sim;

/// Chains the state hash and the checkpoint of each replica, at every tenth step of random histories.
fn digest(seeds: std::ops::Range<u64>) -> String {
    let mut chain = EventId::NONE;
    for seed in seeds {
        let mut sim = Sim::new(seed, seed % 4 != 0, |reducer| reducer);
        for _ in 0..9 {
            (0..10).for_each(|_| sim.step());
            for replica in &mut sim.replicas {
                replica.reducer.pack_pages();
                chain = chain.followed_by(replica.reducer.state_hash().as_bytes());
                chain = chain.followed_by(&replica.reducer.checkpoint().unwrap());
            }
        }
    }
    chain.as_bytes()[..8]
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect()
}

// The expected digests come from this file and `history` in a checkout of 9e6b590, without `pack_pages`. Compute them there
// again if the generator changes.
#[test]
fn a_few_histories_hash_as_in_0_1_2() {
    assert_eq!(digest(0..12), "d83b5f84d54c2c16");
}

#[test]
#[ignore = "takes a minute without optimisation"]
fn many_histories_hash_as_in_0_1_2() {
    assert_eq!(digest(12..500), "a2c0162ed49a6c3d");
}
