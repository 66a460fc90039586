//! Tracks the last replay window entry that touched each branch. If a reader's branch has not changed, the reader can
//! skip the unread entries.

use std::hash::BuildHasher;

use dhlrs_bag::Change;
use dhlrs_path::Path;
use foldhash::quality::FixedState;
use hashbrown::HashMap;

use crate::reach::{paths, touches_below};

/// Branches deeper than this are attributed to their ancestor at this depth. This bounds the memory used per change.
const STEPS_MAX: usize = 6;

/// Branches are identified by the hashes of their paths. A collision only makes a reader scan more entries.
#[derive(Debug)]
pub(crate) struct Touches {
    by_branch: HashMap<u64, Ends, FixedState>,
    /// The number of branches after the last pruning.
    pruned_len: usize,
    /// The sequence number of the first entry that has not been recorded yet.
    pub(crate) next_entry: u64,
}

/// The entry numbers that follow a branch's most recent changes. 0: there was no such change.
#[derive(Clone, Copy, Debug, Default)]
struct Ends {
    /// The entry after the last change at or below the branch's top node.
    any: u64,
    /// Like `any`, but only for changes of the top node that affect the whole branch, such as a removal or a move.
    whole: u64,
}

impl Touches {
    pub(crate) fn with_seed(seed: u64) -> Self {
        Self {
            by_branch: HashMap::with_hasher(FixedState::with_seed(seed)),
            pruned_len: 0,
            next_entry: 0,
        }
    }

    /// Records the branches that the next entry touches.
    pub(crate) fn note(&mut self, changes: &[Change]) {
        self.next_entry += 1;
        for change in changes {
            for path in paths(change) {
                let mut branches = self.branches_to(path).peekable();
                while let Some(branch) = branches.next() {
                    let ends = self.by_branch.entry(branch).or_default();
                    ends.any = self.next_entry;
                    if branches.peek().is_none() && touches_below(change) {
                        ends.whole = self.next_entry;
                    }
                }
            }
        }
    }

    /// Forgets the entries before `entry`. Amortised O(1).
    pub(crate) fn forget_before(&mut self, entry: u64) {
        self.next_entry = self.next_entry.max(entry);
        if self.by_branch.len() > 2 * self.pruned_len {
            self.by_branch.retain(|_, ends| ends.any > entry);
            self.pruned_len = self.by_branch.len();
        }
    }

    /// Whether any replay window entry from sequence number `entry` onwards may concern a bag node at or below `top`.
    /// O(depth).
    pub(crate) fn has_since(&self, top: &Path<'_>, entry: u64) -> bool {
        for branch in self.branches_to(top) {
            let ends = self.by_branch.get(&branch).copied().unwrap_or_default();
            if ends.any <= entry || ends.whole > entry {
                return ends.whole > entry;
            }
        }
        true
    }

    /// Returns the hash of the root, and of each deeper branch along the path.
    fn branches_to<'a>(&self, path: &'a Path<'a>) -> impl Iterator<Item = u64> + use<'a> {
        let hasher = self.by_branch.hasher().clone();
        let mut steps = path.step_texts().take(STEPS_MAX);
        std::iter::successors(Some(0), move |around| {
            Some(hasher.hash_one((around, steps.next()?)))
        })
    }
}

#[cfg(test)]
mod tests {
    use dhlrs_bag::{Bag, Edit};

    use super::*;

    #[test]
    fn a_branch_is_quiet_while_only_its_siblings_change() {
        let (mut bag, mut touches) = (Bag::new(), Touches::with_seed(1));
        for path in ["site.door", "site.clock", "yard"] {
            touches.note(&bag.edit(Edit::set(path.parse().unwrap(), 1)).unwrap());
        }
        let door = Path::parse("site.door").unwrap();
        assert!(touches.has_since(&door, 0));
        assert!(!touches.has_since(&door, 1));
        let path = "site".parse().unwrap();
        touches.note(&bag.edit(Edit::Remove { path }).unwrap());
        assert!(touches.has_since(&door, 1));
    }
}
