//! The entries of a log in memory.
//!
//! A member keeps all entries since its previous checkpoint, for members that lag. They are rarely read again, and repeat
//! sessions, names and ids, so the old ones are compressed.

use std::collections::BTreeMap;

use miniz_oxide::deflate::compress_to_vec;
use miniz_oxide::inflate::decompress_to_vec;

use crate::protocol::format::{PlainEntry, encode, entry_bytes};
use crate::protocol::raft_config::Entry;

/// The memory of the newest entries, which stay uncompressed.
const PLAIN_BYTES_MAX: usize = 2 << 20;
/// The memory of the entries that are compressed together.
const BLOCK_BYTES: usize = 256 << 10;
const FASTEST_LEVEL: u8 = 1;

#[derive(Debug, Default)]
pub(crate) struct Entries {
    /// The compressed entries, by the index of the last one. All are applied, and precede the plain entries.
    blocks: BTreeMap<u64, Box<[u8]>>,
    block_bytes: usize,
    plain: BTreeMap<u64, Entry>,
    plain_bytes: usize,
    /// The entries before this index are purged, even if a block still has them.
    first: u64,
}

impl Entries {
    pub(crate) const fn memory_bytes(&self) -> usize {
        self.block_bytes + self.plain_bytes
    }

    /// The uncompressed entries. They include the last entry and all that are not applied.
    pub(crate) const fn plain(&self) -> &BTreeMap<u64, Entry> {
        &self.plain
    }

    /// Returns the entries from this index on.
    pub(crate) fn from(&self, index: u64) -> impl Iterator<Item = Entry> {
        let index = index.max(self.first);
        let old = self
            .blocks
            .range(index..)
            .flat_map(|(last, block)| {
                decompress(block).unwrap_or_else(|error| {
                    tracing::error!(last, %error, "a block of log entries in memory cannot be decoded: restart this member");
                    Vec::new()
                })
            })
            .map(Entry::from);
        old.filter(move |entry| entry.log_id.index >= index)
            .chain(self.plain.range(index..).map(|(_, entry)| entry.clone()))
    }

    pub(crate) fn insert(&mut self, entry: Entry) {
        self.plain_bytes += memory_bytes(&entry);
        let replaced = self.plain.insert(entry.log_id.index, entry);
        self.plain_bytes -= replaced.as_ref().map_or(0, memory_bytes);
    }

    /// Drops the entries from this index on, none of which is applied.
    pub(crate) fn cut_from(&mut self, index: u64) {
        while let Some(last) = self.plain.last_entry().filter(|last| *last.key() >= index) {
            self.plain_bytes -= memory_bytes(&last.remove());
        }
    }

    /// Drops the entries up to and including `last`.
    pub(crate) fn purge(&mut self, last: u64) {
        self.first = self.first.max(last + 1);
        self.blocks = self.blocks.split_off(&self.first);
        self.block_bytes = self.blocks.values().map(|block| block.len()).sum();
        self.drop_plain_upto(last);
    }

    /// Returns the entries for the next block, with the index of the last. `None`: no block is due.
    pub(crate) fn next_block(&self, applied: u64) -> Option<(u64, Vec<PlainEntry>)> {
        if self.plain_bytes <= PLAIN_BYTES_MAX {
            return None;
        }
        let mut entries = Vec::new();
        let mut bytes = 0;
        for (index, entry) in self.plain.range(..applied) {
            entries.push(entry.into());
            bytes += memory_bytes(entry);
            if bytes >= BLOCK_BYTES {
                return Some((*index, entries));
            }
        }
        None
    }

    /// Replaces the entries of [`next_block`](Self::next_block), unless they were purged meanwhile.
    pub(crate) fn keep_block(&mut self, last: u64, block: Box<[u8]>) {
        if last >= self.first {
            self.drop_plain_upto(last);
            self.block_bytes += block.len();
            self.blocks.insert(last, block);
        }
    }

    fn drop_plain_upto(&mut self, last: u64) {
        while let Some(first) = self
            .plain
            .first_entry()
            .filter(|first| *first.key() <= last)
        {
            self.plain_bytes -= memory_bytes(&first.remove());
        }
    }
}

pub(crate) fn compress(entries: Vec<PlainEntry>) -> Box<[u8]> {
    // An allocator may leave a shrunk vector in its larger block.
    compress_to_vec(&encode(&entries), FASTEST_LEVEL)
        .as_slice()
        .into()
}

fn decompress(block: &[u8]) -> Result<Vec<PlainEntry>, String> {
    let bytes = decompress_to_vec(block).map_err(|error| error.to_string())?;
    postcard::from_bytes(&bytes).map_err(|error| error.to_string())
}

/// The nodes of a B-tree that grows at its end are half full.
fn memory_bytes(entry: &Entry) -> usize {
    entry_bytes(entry) + 2 * size_of::<Entry>()
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;

    use super::*;
    use crate::protocol::format::PlainLogId;
    use crate::protocol::raft_config::CommitGroup;

    fn entry(index: u64) -> Entry {
        let commit_group = CommitGroup {
            lead: 1,
            records: format!("{index:9}").repeat(1_000).into(),
        };
        Entry {
            log_id: PlainLogId { term: 1, index }.into(),
            payload: EntryPayload::Normal(commit_group),
        }
    }

    #[test]
    fn compressed_entries_read_and_purge_like_plain_ones() {
        let mut entries = Entries::default();
        (0..1_000).for_each(|index| entries.insert(entry(index)));
        while let Some((last, block)) = entries.next_block(600) {
            entries.keep_block(last, compress(block));
        }
        assert!(entries.memory_bytes() < 450 * 9_500);
        entries.cut_from(601);
        entries.purge(99);
        for from in [0, 100, 333, 600, 601] {
            assert!(entries.from(from).eq((from.max(100)..=600).map(entry)));
        }
        entries.purge(600);
        assert_eq!(entries.memory_bytes(), 0);
    }
}
