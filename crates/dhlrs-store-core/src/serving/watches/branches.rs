//! Keeps the trees before and after recent revisions that changed whole branches, for watches of paths inside those
//! branches.

use std::borrow::Cow;
use std::collections::VecDeque;

use dhlrs_trigger::Inside;

use crate::durable::watches::PackedBranches;
use crate::serving::replaced::Replaced;

#[derive(Debug, Default)]
pub(crate) struct Branches {
    /// The revisions from a checkpoint, the oldest first. They precede those in `kept`.
    packed: VecDeque<PackedBranches>,
    /// The size of `packed` in bytes.
    packed_bytes: u64,
    /// Sorted by revision, the oldest first.
    kept: VecDeque<Kept>,
    /// The sum of [`Kept::pages_bytes`].
    pages_bytes: u64,
}

#[derive(Debug)]
struct Kept {
    revision: u64,
    /// The first of the successive revisions that use one tree. The last of those revisions holds that tree.
    shared_since: u64,
    inside: Inside,
    replaced_before: Replaced,
    /// Estimated bytes of the pages that were copied between this entry and the next entry. The last entry has 0.
    pages_bytes: u64,
}

impl Branches {
    pub(crate) fn restore(packed: Vec<PackedBranches>) -> Self {
        Self {
            packed_bytes: packed.iter().map(|own| own.bytes.len() as u64).sum(),
            packed: packed.into(),
            ..Self::default()
        }
    }

    pub(crate) fn packed(&self) -> impl Iterator<Item = &PackedBranches> {
        self.packed.iter()
    }

    /// Returns the revisions after the [`packed`](Self::packed) ones.
    pub(crate) fn unpacked(&self) -> impl Iterator<Item = (u64, Inside)> {
        self.kept
            .iter()
            .filter_map(|kept| Some((kept.revision, self.of(kept.revision)?.into_owned())))
    }

    /// Keeps the trees that are needed to send a revision to a watch later. Drops the oldest trees until the memory
    /// that they pin is within `bytes_max`.
    ///
    /// `replaced` contains the counter's value before the revision, and its current value.
    pub(crate) fn keep(
        &mut self,
        revision: u64,
        inside: Inside,
        (replaced_before, replaced): (Replaced, Replaced),
        bytes_max: u64,
    ) {
        if !inside.is_empty() {
            let mut shared_since = revision;
            if let Some(last) = self.kept.back_mut() {
                if last.revision + 1 == revision && last.inside.drop_trees_for(&inside) {
                    shared_since = last.shared_since;
                }
                last.pages_bytes = replaced_before.pages_bytes_since(&last.replaced_before);
                self.pages_bytes += last.pages_bytes;
            }
            self.kept.push_back(Kept {
                revision,
                shared_since,
                inside,
                replaced_before,
                pages_bytes: 0,
            });
        }
        self.shrink_to(bytes_max, &replaced);
    }

    pub(crate) fn shrink_to(&mut self, bytes_max: u64, replaced: &Replaced) {
        while self.pinned_bytes(replaced) > bytes_max {
            self.forget_first();
        }
    }

    /// Drops the revisions before `revision`, which are no longer in the replay window.
    pub(crate) fn forget_before(&mut self, revision: u64) {
        while self.first_revision().is_some_and(|first| first < revision) {
            self.forget_first();
        }
    }

    fn first_revision(&self) -> Option<u64> {
        let packed = self.packed.front().map(|packed| packed.revision);
        packed.or(self.kept.front().map(|kept| kept.revision))
    }

    fn forget_first(&mut self) {
        if let Some(first) = self.packed.pop_front() {
            self.packed_bytes -= first.bytes.len() as u64;
        } else if let Some(first) = self.kept.pop_front() {
            self.pages_bytes -= first.pages_bytes;
        }
    }

    /// Returns the changes inside of branches in a revision. `None`: the revision changed no branch, or its trees were
    /// dropped.
    pub(crate) fn of(&self, revision: u64) -> Option<Cow<'_, Inside>> {
        if let Ok(at) = self
            .packed
            .binary_search_by_key(&revision, |packed| packed.revision)
        {
            return Inside::unpack(&self.packed.get(at)?.bytes).map(Cow::Owned);
        }
        let found = self
            .kept
            .binary_search_by_key(&revision, |kept| kept.revision);
        let kept = self.kept.get(found.ok()?)?;
        let end = self
            .kept
            .partition_point(|other| other.shared_since <= revision);
        let holder = self.kept.get(end.checked_sub(1)?)?;
        Some(match holder.revision == revision {
            true => Cow::Borrowed(&kept.inside),
            false => Cow::Owned(kept.inside.with_trees_of(&holder.inside)),
        })
    }

    /// [`Replaced::pinned_bytes`] of all entries, computed without visiting each entry, because this function runs for
    /// every revision.
    pub(crate) fn pinned_bytes(&self, replaced: &Replaced) -> u64 {
        let (Some(first), Some(last)) = (self.kept.front(), self.kept.back()) else {
            return self.packed_bytes;
        };
        self.packed_bytes
            + self.pages_bytes
            + replaced.pages_bytes_since(&last.replaced_before)
            + replaced.content_bytes_since(&first.replaced_before)
    }
}

#[cfg(test)]
mod tests {
    use dhlrs_bag::{Bag, Changes, Edit, Meta};

    use super::*;

    #[test]
    fn the_running_estimate_is_that_of_all_entries() {
        const BYTES_MAX: u64 = 200 << 10;
        let (mut bag, mut branches) = (Bag::new(), Branches::default());
        let mut replaced = Replaced::default();
        for revision in 1..200 {
            // Every third revision changes a value, and the others replace a branch.
            let path = match revision % 3 {
                0 => "counter".to_owned(),
                _ => format!("sites.s{}", revision % 7),
            };
            let edit = match revision % 3 {
                0 => Edit::set(path.parse().unwrap(), revision as i64),
                1 => Edit::set(format!("{path}.value").parse().unwrap(), 1),
                _ => Edit::Remove {
                    path: path.parse().unwrap(),
                },
            };
            let Ok(ops) = bag.order(&edit.into()) else {
                continue;
            };
            let before = bag.snapshot();
            let list = bag.apply(&ops, revision);
            let inside = Inside::new(&list, 0, Some(before), || bag.snapshot());
            let changes = Changes {
                meta: Meta::default(),
                list,
                transaction: false,
            };
            let replaced_before = replaced;
            replaced.note(&changes, 100, bag.len());
            branches.keep(revision, inside, (replaced_before, replaced), BYTES_MAX);

            let all = branches.kept.iter().rev().map(|kept| kept.replaced_before);
            let bytes = replaced.pinned_bytes(all);
            assert_eq!(branches.pinned_bytes(&replaced), bytes);
            assert!(bytes <= BYTES_MAX);
        }
        assert!(branches.kept.len() > 3);
    }
}
