//! The queue of a replay window. It packs all but its newest entries, and counts their sizes.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use dhlrs_bag::Changes;

use super::entry::Entry;

/// An entry is packed when this many changes have followed it.
const UNPACKED_CHANGES: u32 = 1024;
/// For each new change, at most this many entries are packed.
const PACKED_PER_CHANGE: usize = 4;

#[derive(Debug, Default)]
pub(super) struct Entries {
    queue: VecDeque<Entry>,
    /// The number of changes in the queue.
    pub(super) changes: usize,
    /// The sum of [`Entry::bytes`].
    pub(super) bytes: usize,
    /// [`Entry::changes_upto`] of the entry that was dropped last.
    dropped_changes: u32,
    /// The sum of [`Entry::memory_bytes`].
    memory_bytes: AtomicUsize,
    /// The index at which packing continues. A reader that unpacks an entry moves it back, so that readers which resume
    /// together share the work.
    hand: AtomicUsize,
}

impl Entries {
    pub(super) fn len(&self) -> usize {
        self.queue.len()
    }

    pub(super) fn last(&self) -> Option<&Entry> {
        self.queue.back()
    }

    /// The number of entries before a revision. Overlay changes carry the preceding revision, so revisions never decrease.
    pub(super) fn count_before(&self, revision: u64) -> usize {
        self.queue
            .partition_point(|entry| entry.revision < revision)
    }

    /// Returns the entries from this index on, and unpacks each one when it is reached.
    pub(super) fn from(
        &self,
        first: usize,
    ) -> impl DoubleEndedIterator<Item = (&Entry, &Arc<Changes>)> {
        (first..self.len()).map(|at| {
            let entry = &self.queue[at];
            let changes = entry.changes(|bytes| {
                self.memory_bytes.fetch_add(bytes, Relaxed);
                self.hand.fetch_min(at, Relaxed);
            });
            (entry, changes)
        })
    }

    /// Like [`from`](Self::from), for a single pass.
    pub(super) fn peek_from(&self, first: usize) -> impl Iterator<Item = Arc<Changes>> {
        self.queue.range(first..).map(Entry::peek)
    }

    /// The memory of all entries but the newest.
    pub(super) fn older_memory_bytes(&self) -> usize {
        self.memory_bytes.load(Relaxed) - self.last().map_or(0, Entry::memory_bytes)
    }

    /// Returns each entry with the number of its changes.
    pub(super) fn counted(&self) -> impl Iterator<Item = (&Entry, u32)> {
        self.queue
            .iter()
            .scan(self.dropped_changes, |before, entry| {
                let before = std::mem::replace(before, entry.changes_upto);
                Some((entry, entry.changes_upto.wrapping_sub(before)))
            })
    }

    pub(super) fn push(&mut self, mut entry: Entry, count: usize) {
        let before = self
            .last()
            .map_or(self.dropped_changes, |last| last.changes_upto);
        entry.changes_upto = before.wrapping_add(count as u32);
        self.changes += count;
        self.bytes += entry.bytes;
        *self.memory_bytes.get_mut() += entry.memory_bytes();
        self.queue.push_back(entry);
        self.pack(count * PACKED_PER_CHANGE);
    }

    pub(super) fn pop(&mut self) -> Option<Entry> {
        let entry = self.queue.pop_front()?;
        let before = std::mem::replace(&mut self.dropped_changes, entry.changes_upto);
        self.changes -= entry.changes_upto.wrapping_sub(before) as usize;
        self.bytes -= entry.bytes;
        *self.memory_bytes.get_mut() -= entry.memory_bytes();
        *self.hand.get_mut() = self.hand.get_mut().saturating_sub(1);
        if self.queue.len() < self.queue.capacity() / 4 {
            self.queue.shrink_to(self.queue.len() * 2);
        }
        Some(entry)
    }

    pub(super) fn pack(&mut self, entries_max: usize) {
        let newest = self.last().map_or(0, |last| last.changes_upto);
        let hand = self.hand.get_mut();
        let memory_bytes = self.memory_bytes.get_mut();
        let old = self
            .queue
            .range_mut(*hand..)
            .take_while(|entry| newest.wrapping_sub(entry.changes_upto) >= UNPACKED_CHANGES);
        for entry in old.take(entries_max) {
            *memory_bytes -= entry.memory_bytes();
            entry.pack();
            *memory_bytes += entry.memory_bytes();
            *hand += 1;
        }
    }
}
