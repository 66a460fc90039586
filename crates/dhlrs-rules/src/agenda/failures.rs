//! Records of calls that were given up. They stay until they are removed, also if their matches end.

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

    /// Notes that the match of a record has ended. Returns whether the record is that of a failed call.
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

    /// Removes the oldest failure of an ended match, if there are too many.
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
