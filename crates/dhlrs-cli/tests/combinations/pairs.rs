//! The tests: each possible pair agrees with the model, and each impossible one is refused.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::thread;

use tracing_subscriber::EnvFilter;

use crate::case::{Case, OBSTACLES};
use crate::run::run;
use crate::store::Store;

/// Cases that run at the same time. They mostly wait for timers and disks.
const THREADS: usize = 4;
const SHORT_SEED: u64 = 0;

/// Cases that have found a fault which takes more than a pair.
pub(crate) const REGRESSIONS: &[&str] = &[
    "Rust,Owned,NearLimit,None,Read,1",
    "Http,Replicated,Record,Concurrent,Read,1",
    "Struct,Replicated,Policy,None,Read,1",
    "Forward,Replicated,Policy,Concurrent,Read,1",
    "CommandLine,Rooted,Counter,Restore,Read,3",
    "Rust,Replicated,Counter,Restore,Forward,1",
];

/// With `DHLRS_CASE`, runs only the cases of this name, and logs as `RUST_LOG` says.
#[test]
fn every_pair_agrees_with_the_model() {
    if let Ok(name) = std::env::var("DHLRS_CASE") {
        tracing_subscriber::fmt()
            .with_env_filter(EnvFilter::from_default_env())
            .init();
        return all_agree(Case::named(&name));
    }
    let regressions = REGRESSIONS.iter().copied().flat_map(Case::named);
    all_agree(regressions.chain(Case::covering(SHORT_SEED)).collect());
}

#[test]
#[ignore = "takes minutes"]
fn further_seeds_agree_with_the_model() {
    all_agree((1..=3).flat_map(Case::covering).collect());
}

#[test]
fn only_the_impossible_pairs_do_not_occur() {
    let pairs = |cases: Vec<Case>| {
        let mut pairs = BTreeSet::new();
        for name in cases.iter().map(Case::to_string) {
            let entries = ["from ", "", "", "", "to "].iter().zip(name.split(','));
            let entries: Vec<_> = entries
                .map(|(row, entry)| format!("{row}{entry}"))
                .collect();
            for (place, second) in entries.iter().enumerate() {
                pairs.extend(
                    entries[..place]
                        .iter()
                        .map(|first| format!("{first}, {second}")),
                );
            }
        }
        pairs
    };
    let absent = &pairs(Case::all(0)) - &pairs(Case::covering(SHORT_SEED));
    let impossible = [
        "Owned, Mark",
        "Owned, NewLeader",
        "Owned, Policy",
        "Replicated, Deadline",
        "Replicated, Mark",
        "Replicated, NewLeader",
        "Rooted, Deadline",
        "Rooted, NewLeader",
        "Strong, File",
        "Strong, Mark",
        "Strong, Policy",
        "from Topic, Attributes",
        // Only a strong store has a leader.
        "File, NewLeader",
        "Policy, NewLeader",
        // Only a store with a root key has compaction points.
        "Deadline, Mark",
    ];
    assert_eq!(absent, impossible.map(str::to_owned).into());
}

#[test]
fn an_impossible_pair_is_refused_with_its_reason() {
    let cases = Case::all(0);
    for (applies, words) in OBSTACLES {
        let Some(words) = words else { continue };
        let first_with = |store: &Store| {
            let mut cases = cases.iter();
            cases.find(|case| case.store == *store && applies(case) && case.obstacles() == 1)
        };
        for case in Store::ALL.iter().filter_map(first_with) {
            match run(*case) {
                Err(error) if error.to_string().contains(words) => {}
                other => panic!("{case} is not refused with `{words}`: {other:?}"),
            }
        }
    }
}

fn all_agree(cases: Vec<Case>) {
    let count = cases.len();
    let (waiting, failures) = (Mutex::new(cases.into_iter()), Mutex::new(Vec::new()));
    let next = || waiting.lock().unwrap().next();
    thread::scope(|scope| {
        for _ in 0..THREADS {
            scope.spawn(|| {
                while let Some(case) = next() {
                    if let Err(error) = run(case) {
                        failures
                            .lock()
                            .unwrap()
                            .push(format!("DHLRS_CASE={case}: {error}"));
                    }
                }
            });
        }
    });
    let failures = failures.into_inner().unwrap();
    assert!(
        failures.is_empty(),
        "{} of {count} cases fail:\n{}",
        failures.len(),
        failures.join("\n")
    );
}
