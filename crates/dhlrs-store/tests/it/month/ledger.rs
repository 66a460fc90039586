//! The oracle of the month. It knows only what people have typed and seen, as texts and numbers.

use std::collections::{BTreeMap, BTreeSet};

/// A path and a value. No two writes have the same value.
pub(super) type Entry = (String, String);

#[derive(Default)]
pub(super) struct Ledger {
    /// The acknowledged writes that no causally later write has replaced or removed.
    owed: BTreeSet<Entry>,
    /// The pairs of values that the base has listed in one conflict.
    rivals: BTreeSet<(Entry, Entry)>,
    /// The entries that an acknowledged removal has covered.
    removed: BTreeSet<Entry>,
    /// The entries of the base at its last meeting.
    at_base: BTreeSet<Entry>,
    /// The last day on which each entry has come to the base or left it.
    changed_on: BTreeMap<Entry, u64>,
    /// The entries whose write or removal a restore has lost.
    rolled_back: BTreeSet<Entry>,
    /// The sum of the acknowledged adds, by counter.
    pub(super) sums: BTreeMap<&'static str, i64>,
}

impl Ledger {
    pub(super) fn note_write(&mut self, entry: Entry) {
        self.owed.insert(entry);
    }

    pub(super) fn note_removal(&mut self, seen: BTreeSet<Entry>) {
        self.removed.extend(seen);
    }

    /// The base has gone back to the morning of this day.
    pub(super) fn note_restore(&mut self, day: u64) {
        let later = self.changed_on.iter().filter(|(_, on)| **on >= day);
        self.rolled_back
            .extend(later.map(|(entry, _)| entry.clone()));
    }

    /// The base shows these entries, or lists them as conflicts.
    pub(super) fn note_base(&mut self, day: u64, listed: &BTreeSet<Entry>) {
        let changed = listed.symmetric_difference(&self.at_base);
        self.changed_on
            .extend(changed.map(|entry| (entry.clone(), day)));
        self.at_base.clone_from(listed);
        for one in listed {
            let others = listed
                .range(one..)
                .skip(1)
                .take_while(|other| other.0 == one.0);
            for other in others {
                self.rivals
                    .extend([(one.clone(), other.clone()), (other.clone(), one.clone())]);
            }
        }
    }

    /// A person has replaced or removed these entries while they showed, or were listed as conflicts. On a copy that has warned
    /// that it lacks earlier conflicts, this also ends those of the entries.
    pub(super) fn note_replacement(&mut self, seen: &BTreeSet<Entry>, was_warned: bool) {
        let ended = self
            .rivals
            .iter()
            .filter(|(one, _)| was_warned && seen.contains(one));
        for entry in seen.iter().chain(ended.map(|(_, other)| other)) {
            self.owed.remove(entry);
        }
    }

    /// The removed entries that are among these, although no restore has touched them.
    pub(super) fn undone(&self, shown: &BTreeSet<Entry>) -> Vec<Entry> {
        let back = self.removed.intersection(shown);
        back.filter(|entry| !self.rolled_back.contains(entry))
            .cloned()
            .collect()
    }

    /// The owed writes that are not among these.
    pub(super) fn lost(&self, found: &BTreeSet<Entry>) -> Vec<Entry> {
        self.owed.difference(found).cloned().collect()
    }
}
