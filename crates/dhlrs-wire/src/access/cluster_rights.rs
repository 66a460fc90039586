//! The rights that a cluster keeps in its Raft log, outside the tree.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::KeyLine;

/// The maximum total size of the entries that one change adds and removes.
pub const RIGHTS_CHANGE_BYTES_MAX: usize = 2_000_000;
/// The maximum total size of a cluster's entries. They must fit in an access file.
pub const RIGHTS_BYTES_MAX: usize = 15 << 20;

/// The rights of a cluster at one position of its log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterRights {
    /// Grows with each change. 0: the cluster has never had rights.
    pub version: u64,
    /// Whether the entries are in force. They are not before the first change, or between a recovery and the next change.
    pub is_founded: bool,
    /// Distinct lines in the syntax of an access file, in the order of their addition.
    pub entries: Vec<Arc<str>>,
    /// The author of the last change, for the audit log. Empty: the rights come from a checkpoint.
    pub author: String,
}

/// A compare-and-swap of a cluster's rights. The log stores it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RightsChange {
    /// The version to which the change applies.
    pub after: u64,
    pub author: String,
    pub removed: Vec<String>,
    pub added: Vec<String>,
}

impl ClusterRights {
    /// Returns the entries that give a right, or an invitation.
    pub fn lines(&self) -> impl Iterator<Item = KeyLine> {
        self.entries.iter().filter_map(|entry| entry.parse().ok())
    }

    /// Returns the change that leads to these entries.
    #[must_use]
    pub fn change_to(&self, entries: &[String], author: &str) -> RightsChange {
        let mut unmatched = BTreeSet::from_iter(self.entries.iter().map(|entry| &**entry));
        let mut seen = BTreeSet::new();
        let distinct = entries.iter().filter(|entry| seen.insert(*entry));
        let added = distinct
            .filter(|entry| !unmatched.remove(entry.as_str()))
            .cloned()
            .collect();
        RightsChange {
            after: self.version,
            author: author.to_owned(),
            removed: unmatched.into_iter().map(str::to_owned).collect(),
            added,
        }
    }

    /// Whether the entries are those that the change asks for.
    #[must_use]
    pub fn reflects(&self, change: &RightsChange) -> bool {
        let entries = BTreeSet::from_iter(self.entries.iter().map(|entry| &**entry));
        let has = |entry: &String| entries.contains(entry.as_str());
        change.added.iter().all(has) && !change.removed.iter().any(has)
    }

    pub fn apply(&mut self, change: RightsChange) {
        let removed = BTreeSet::from_iter(change.removed);
        self.entries.retain(|entry| !removed.contains(&**entry));
        self.entries.extend(change.added.into_iter().map(Arc::from));
        self.version = self.version.saturating_add(1);
        self.is_founded = true;
        self.author = change.author;
    }

    /// Suspends the rights at a recovery, because the lost part of the log may have removed some. The version skips the lost
    /// ones.
    pub fn suspend(&mut self, version: u64) {
        if self.version > 0 {
            self.version = version.max(self.version.saturating_add(1));
            self.is_founded = false;
        }
    }

    /// Whether the change, and the rights after it, are within their limits.
    #[must_use]
    pub fn has_room_for(&self, change: &RightsChange) -> bool {
        let bytes = |entries: &[String]| entries.iter().map(|entry| entry.len() + 1).sum::<usize>();
        let (added, removed) = (bytes(&change.added), bytes(&change.removed));
        let present: usize = self.entries.iter().map(|entry| entry.len() + 1).sum();
        added + removed + change.author.len() <= RIGHTS_CHANGE_BYTES_MAX
            && present + added <= RIGHTS_BYTES_MAX + removed
    }
}
