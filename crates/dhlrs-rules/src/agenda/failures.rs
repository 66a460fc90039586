//! Records of abandoned calls. A record is kept until it is removed, even if its match ends.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Text, Timestamp};

use crate::{FAILED_CALLS_MAX, Key};

#[derive(Debug, Default)]
pub(super) struct Failures {
    all: BTreeMap<Key, Failure>,
    /// The failures whose matches have ended, the oldest first.
    ended: BTreeSet<(Timestamp, Key)>,
}

#[derive(Clone, Debug)]
pub(super) struct Failure {
    pub(super) rule: Text,
    pub(super) at: Timestamp,
    pub(super) why: Text,
}

impl Failures {
    pub(super) fn add(&mut self, key: Key, failure: Failure) {
        self.all.insert(key, failure);
    }

    /// Marks the match of a record as ended. Returns whether the record belongs to a failed call.
    pub(super) fn end(&mut self, key: Key) -> bool {
        let failure = self.all.get(&key);
        self.ended.extend(failure.map(|failure| (failure.at, key)));
        failure.is_some()
    }

    pub(super) fn remove(&mut self, key: Key) -> Option<Failure> {
        let failure = self.all.remove(&key)?;
        self.ended.remove(&(failure.at, key));
        Some(failure)
    }

    /// Limits the failure records of matches that have ended: if there are too many, removes the oldest.
    pub(super) fn evict(&mut self) -> Option<(Key, Failure)> {
        let oldest = self.ended.first();
        let (_, key) = *oldest.filter(|_| self.ended.len() > FAILED_CALLS_MAX)?;
        Some((key, self.remove(key)?))
    }

    /// The number of a rule's failures whose matches have ended. O(failures).
    pub(super) fn ended_of(&self, rule: &str) -> u64 {
        let ended = self.ended.iter().filter_map(|(_, key)| self.all.get(key));
        ended.filter(|failure| failure.rule == rule).count() as u64
    }
}
