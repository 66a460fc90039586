//! Random histories of faults over replicas, each judged by a fold that knows nothing of replicas:
//! `DHLRS_MESH_SEEDS=A..B` picks other seeds than the default ones.

use std::sync::atomic::{AtomicU64, Ordering};

use dhlrs_clock::VersionVector;
use dhlrs_feed::{CloseReason, ControlRecord, FeedEnd};
use dhlrs_reducer::Reducer;
use dhlrs_sim::mesh::{self, History};

use crate::naive;

/// Events that are folded, at most.
const FOLD_EVENTS_MAX: usize = 150;
/// Later than any stamp.
const LATE_MS: u64 = 1 << 47;

fn seeds(default: std::ops::Range<u64>) -> std::ops::Range<u64> {
    let asked = std::env::var("DHLRS_MESH_SEEDS").ok();
    let range = asked.as_deref().and_then(|text| {
        let (from, to) = text.split_once("..")?;
        Some(from.parse().ok()?..to.parse().ok()?)
    });
    range.unwrap_or(default)
}

/// What all replicas show is what comes of sorting all events and folding them.
fn agrees_with_the_fold(seed: u64, history: &History) {
    let mut reducer = Reducer::without_root();
    let mut records = Vec::new();
    for (feed, seq) in &history.closed {
        reducer.close([(*feed, *seq)], LATE_MS);
        let last = history.feeds.get(feed).and_then(|events| events.last());
        let end = last.map(|(event, id)| FeedEnd {
            seq: event.dot.seq,
            id: *id,
        });
        records.push(ControlRecord::Close {
            feed: *feed,
            end,
            fork: None,
            why: CloseReason::Forked,
        });
    }
    reducer.reduce(history.feeds.values().flatten().cloned(), [], LATE_MS);
    let hash = reducer.state_hash();
    assert_eq!(
        *hash.as_bytes(),
        history.hash,
        "seed {seed}: the state hash"
    );
    // The fold takes time in proportion to the square of the events.
    if history.feeds.values().map(Vec::len).sum::<usize>() > FOLD_EVENTS_MAX {
        return;
    }
    let outcome = naive::reduce(&naive::Stored {
        is_rooted: false,
        chains: history.feeds.clone(),
        records,
        now_ms: LATE_MS,
        released: VersionVector::default(),
    });
    let shows = naive::shown_by(&reducer);
    assert_eq!(shows, outcome.shows, "seed {seed}: the fold");
}

/// All storms of these seeds, over two threads.
fn storms_end_well(
    seeds: std::ops::Range<u64>,
    storm: impl Fn(u64) -> Result<mesh::Report, Box<mesh::Failure>> + Sync,
) {
    let acknowledged = AtomicU64::new(0);
    let next = AtomicU64::new(seeds.start);
    std::thread::scope(|scope| {
        for _ in 0..2 {
            scope.spawn(|| {
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= seeds.end {
                        return;
                    }
                    match storm(seed) {
                        Ok(report) => {
                            acknowledged.fetch_add(report.acknowledged, Ordering::Relaxed);
                        }
                        Err(failure) => panic!("{failure}"),
                    }
                }
            });
        }
    });
    assert!(
        acknowledged.into_inner() > 0,
        "storms that nothing comes through prove nothing"
    );
}

#[test]
fn every_mesh_storm_ends_well() {
    storms_end_well(seeds(0..24), |seed| {
        let report = mesh::run(seed, false)?;
        agrees_with_the_fold(seed, &report.history);
        Ok(report)
    });
}

/// Ten processes, one of which decides who writes and compacts history.
#[test]
fn every_storm_with_a_root_ends_well() {
    // `cargo xtask sim --root` runs thousands.
    storms_end_well(seeds(0..4), |seed| mesh::run_rooted(seed, false));
}

/// The topic forgets, and what a root compacts goes from it.
#[test]
fn every_storm_with_a_topic_ends_well() {
    storms_end_well(seeds(0..6), |seed| mesh::run_in_topic(seed, false));
}

/// The end of a forked feed took events back, and what others had written with knowledge of them showed anew in a
/// replica that read its log, but not in one that went on.
#[test]
fn what_a_control_record_takes_back_is_one_change_with_it() {
    mesh::run_rooted(19, false).unwrap();
}

/// An own event leaned on a branch of another feed that the root did not list. It was void, and nobody was told.
#[test]
fn what_leans_on_a_lost_branch_becomes_a_draft() {
    mesh::run_rooted(88, false).unwrap();
}

/// An own event waited for a branch of another feed. A Mark decided against that branch, and dropped what was void by it.
#[test]
fn what_a_mark_makes_void_becomes_a_draft() {
    mesh::run_rooted(1876, false).unwrap();
}

/// An author said that it had reduced a Mark, in an event that had to wait. So it said it again at each message.
#[test]
fn who_has_said_what_it_has_seen_says_it_once() {
    mesh::run_rooted(1953, false).unwrap();
}

/// A feed was left, and then others sent what somebody else had written to it: the log did not open again.
#[test]
fn a_feed_that_was_left_may_come_back_from_others() {
    mesh::run_rooted(316, false).unwrap();
}

/// The replica that keeps all history began at a Mark that it had reduced meanwhile. Its restored neighbour never caught up.
#[test]
fn a_checkpoint_that_is_no_longer_needed_is_dropped() {
    mesh::run_rooted(442, false).unwrap();
}

/// Of two machines with one key each keeps what itself has written.
#[test]
fn drafts_of_a_clone_do_not_replace_those_of_its_twin() {
    mesh::run(118, false).unwrap();
}

/// A proof of a fork came before the runs below the fork: the feed ended, for ever, where it stood just then.
#[test]
fn a_proof_that_comes_first_leaves_nothing_waiting() {
    mesh::run(16, false).unwrap();
}

/// A clock was mended in steps, and the feed that ended another one was itself ended below its first event.
#[test]
fn a_feed_that_ends_another_may_itself_be_left() {
    mesh::run(102, false).unwrap();
}

/// A clock stood still where its replica had reduced what another one wrote with a wrong clock: nobody was told
/// that a feed had ended.
#[test]
fn a_clock_that_stands_still_does_not_keep_an_end_for_itself() {
    mesh::run(5, false).unwrap();
}

#[test]
fn the_same_seed_gives_the_same_history() {
    for seed in [100, 101] {
        let (one, other) = (mesh::run(seed, false), mesh::run(seed, false));
        let (one, other) = (one.unwrap(), other.unwrap());
        assert_eq!(one.trace_hash, other.trace_hash);
        assert_eq!(one.history.hash, other.history.hash);
    }
    let hashes = [103, 104].map(|seed| mesh::run(seed, false).unwrap().trace_hash);
    assert_ne!(hashes[0], hashes[1]);
}

/// Credit for a watch delivered changes at the very end of a pause, and the process crashed before they were judged.
#[test]
fn the_last_deliveries_before_a_crash_are_judged_before_it() {
    mesh::run(3104, false).unwrap();
}
