//! The backlog of one outlet: the entries that no durable cursor has passed.
//!
//! New entries accumulate in the tail. A full tail becomes a chunk, which is written to the spool and evicted from
//! memory until the reader approaches it. An outlet that keeps up never fills its tail.
//!
//! A retained log cannot replace the spool: a message is computed from the trees around its revision, so the log would
//! have to be replayed. The price is that a queued change is written to disk twice.

use std::collections::VecDeque;
use std::sync::Arc;

use dhlrs_store_core::durable::chunk::{Amount, ENTRY_FILE_BYTES, Entry, Span};
use dhlrs_store_core::durable::cursor::ForwardId;

/// The size at which the tail becomes a chunk. The last entry may exceed this size.
const CHUNK_BYTES_MAX: u64 = 1 << 20;
/// A chunk is at most 1/N of the backlog's size limit, because chunks are dropped whole.
const CHUNKS_MIN: u64 = 8;
/// The number of chunks that stay in memory, starting at the reader's position.
const LOADED_CHUNKS: usize = 2;
/// The memory overhead of an entry in bytes, excluding its payload.
const ENTRY_MEMORY_BYTES: u64 = 64;
/// The number of bytes of the disk's reserved space that a backlog may use.
const DISK_BYTES_MIN: u64 = 4 << 20;

#[derive(Debug)]
pub(crate) struct Backlog {
    pub(super) outlet: ForwardId,
    chunks: VecDeque<Chunk>,
    tail: VecDeque<Entry>,
    /// The revision of the entry before the tail.
    tail_after: u64,
    tail_bytes: u64,
    /// The total size of `chunks` in bytes.
    chunk_bytes: u64,
    /// The total size in bytes of the chunks that exist only in memory.
    pub(super) unwritten_bytes: u64,
    /// The revision up to which every entry has been delivered or dropped.
    passed: u64,
    /// The revision after which the reader continues. It is at least `passed`.
    read: u64,
    /// Chunks whose files are to be removed.
    pub(super) obsolete: Vec<Span>,
    pub(super) is_spooled: bool,
    pub(super) configured_bytes_max: u64,
    /// The size limit that results from the free disk space.
    disk_bytes_max: u64,
    /// The backlog's size at start-up, which is known to fit on the disk. 0: most of that backlog has been sent.
    inherited_bytes: u64,
}

/// One chunk of a backlog. If it is neither on disk nor in memory, it is lost.
#[derive(Debug)]
struct Chunk {
    span: Span,
    is_written: bool,
    entries: Option<Arc<[Entry]>>,
}

/// The continuation of a backlog after a revision.
#[derive(Debug)]
pub(crate) enum Next {
    Entry(Entry),
    /// The next entry is being read from the spool.
    Loading,
    /// The entries up to this revision are lost.
    Hole(u64),
    End,
}

impl Backlog {
    pub(crate) const fn new(outlet: ForwardId, bytes_max: u64) -> Self {
        Self {
            outlet,
            chunks: VecDeque::new(),
            tail: VecDeque::new(),
            tail_after: 0,
            tail_bytes: 0,
            chunk_bytes: 0,
            unwritten_bytes: 0,
            passed: 0,
            read: 0,
            obsolete: Vec::new(),
            is_spooled: false,
            configured_bytes_max: bytes_max,
            disk_bytes_max: u64::MAX,
            inherited_bytes: 0,
        }
    }

    /// Returns the revision of the last entry, even if that entry is lost or released.
    pub(crate) fn last(&self) -> u64 {
        self.tail
            .back()
            .map_or(self.tail_after, |entry| entry.revision)
    }

    /// Appends the entry of a revision. If `entry` is `None`, the backlog gets a hole.
    pub(crate) fn push(&mut self, revision: u64, entry: Option<Entry>) {
        let Some(entry) = entry else {
            self.seal();
            self.tail_after = self.tail_after.max(revision);
            return;
        };
        self.tail_bytes += self.amount_of(&entry).bytes;
        self.tail.push_back(entry);
        if self.tail_bytes >= CHUNK_BYTES_MAX.min(self.slack_bytes()) {
            self.seal();
        }
    }

    /// Turns the tail into a chunk.
    pub(crate) fn seal(&mut self) {
        if self.tail.is_empty() {
            return;
        }
        let span = Span {
            outlet: self.outlet,
            after: self.tail_after,
            upto: self.last(),
            amount: self.sum(self.tail.iter()),
        };
        self.tail_after = span.upto;
        self.tail_bytes = 0;
        self.chunk_bytes += span.amount.bytes;
        self.unwritten_bytes += span.amount.bytes;
        let entries = Some(self.tail.drain(..).collect());
        self.chunks.push_back(Chunk {
            span,
            is_written: false,
            entries,
        });
    }

    /// Continues from a checkpoint of `revision`. `last` is the revision of the last backlog entry at that checkpoint.
    ///
    /// Later chunks are dropped, and rebuilt from the log. So the spool never has a change that the log has lost.
    pub(crate) fn begin_history(&mut self, revision: u64, last: u64) {
        self.seal();
        while let Some(chunk) = self.chunks.pop_back_if(|chunk| chunk.span.upto > revision) {
            self.note_dropped(&chunk);
        }
        self.tail_after = last.max(self.chunks.back().map_or(0, |chunk| chunk.span.upto));
        self.pass(0);
    }

    /// Drops the entries up to a durable cursor.
    pub(crate) fn release(&mut self, revision: u64) {
        while let Some(chunk) = self
            .chunks
            .pop_front_if(|chunk| chunk.span.upto <= revision)
        {
            self.note_dropped(&chunk);
        }
        while let Some(entry) = self.tail.pop_front_if(|entry| entry.revision <= revision) {
            self.tail_bytes -= self.amount_of(&entry).bytes;
            self.tail_after = entry.revision;
        }
    }

    /// Drops all entries, and leaves a hole up to this revision.
    pub(crate) fn forget_upto(&mut self, revision: u64) {
        self.release(u64::MAX);
        self.push(revision, None);
    }

    fn note_dropped(&mut self, chunk: &Chunk) {
        self.chunk_bytes = self.chunk_bytes.saturating_sub(chunk.span.amount.bytes);
        if chunk.is_unwritten() {
            self.unwritten_bytes -= chunk.span.amount.bytes;
        } else if self.is_spooled {
            self.obsolete.push(chunk.span);
        }
    }

    /// Records the newest cursor, which a crash can still roll back.
    pub(crate) fn pass(&mut self, revision: u64) {
        self.read = if revision < self.passed {
            revision
        } else {
            self.read.max(revision)
        };
        self.passed = revision;
        let behind = self.place_after(revision);
        for chunk in self
            .chunks
            .range_mut(..behind)
            .filter(|chunk| chunk.is_written)
        {
            chunk.entries = None;
        }
    }

    /// Moves the reader past a revision, and peeks at the next entry. `O(log entries)`.
    pub(crate) fn next_after(&mut self, revision: u64) -> Next {
        self.read = revision;
        let is_behind = |entry: &Entry| entry.revision <= revision;
        let entry = match self.chunks.get(self.place_after(revision)) {
            Some(chunk) if chunk.span.after > revision => return Next::Hole(chunk.span.after),
            Some(Chunk {
                entries: Some(entries),
                ..
            }) => entries.get(entries.partition_point(is_behind)),
            Some(chunk) if chunk.is_written => return Next::Loading,
            Some(chunk) => return Next::Hole(chunk.span.upto),
            None if self.tail_after > revision => return Next::Hole(self.tail_after),
            None => self.tail.get(self.tail.partition_point(is_behind)),
        };
        entry.cloned().map_or(Next::End, Next::Entry)
    }

    /// Returns the revision up to which this backlog no longer needs the log: the revision just before the first
    /// unspooled entry. `None`: the spool has all entries.
    pub(crate) fn can_do_without(&self) -> Option<u64> {
        let unwritten = self
            .first_unwritten()
            .and_then(|(_, entries)| entries.first());
        unwritten
            .or(self.tail.front())
            .map(|entry| entry.revision.saturating_sub(1))
    }

    /// Returns the entries after the cursor. `None`: some are only in the spool.
    pub(super) fn entries(&self) -> Option<impl Iterator<Item = &Entry>> {
        let chunks = self.chunks.range(self.place_after(self.passed)..);
        let entries = chunks
            .clone()
            .filter_map(|chunk| chunk.entries.as_deref())
            .flatten();
        let entries = entries
            .chain(&self.tail)
            .filter(|entry| entry.revision > self.passed);
        chunks
            .clone()
            .all(|chunk| !chunk.is_unloaded())
            .then_some(entries)
    }

    /// Returns the index of the first chunk that ends after a revision.
    fn place_after(&self, revision: u64) -> usize {
        self.chunks
            .partition_point(|chunk| chunk.span.upto <= revision)
    }
}

/// The backlog's size and size limit.
impl Backlog {
    pub(crate) fn bytes_max(&self) -> u64 {
        self.configured_bytes_max
            .min(self.disk_bytes_max.max(self.inherited_bytes))
    }

    /// Exempts the entries found at start-up from the disk limit, because they already fit on the disk.
    pub(crate) fn note_inherited(&mut self) {
        self.inherited_bytes = self.bytes();
    }

    /// Returns the bytes by which the size limit may be exceeded while answers are in flight.
    pub(crate) fn slack_bytes(&self) -> u64 {
        self.bytes_max() / CHUNKS_MIN
    }

    /// Returns the bytes of the tail, and of the chunks that the cursor has not completely passed.
    pub(crate) fn bytes(&self) -> u64 {
        let behind = self.chunks.range(..self.place_after(self.passed));
        behind.fold(
            self.chunk_bytes.saturating_add(self.tail_bytes),
            |rest, chunk| rest.saturating_sub(chunk.span.amount.bytes),
        )
    }

    /// Returns the revision up to which entries must be dropped, so that at most `bytes_max` remain. The newest chunk
    /// always stays, so a single large revision is still sent. `None`: nothing has to be dropped.
    pub(crate) fn excess_over(&self, bytes_max: u64) -> Option<u64> {
        let mut bytes = self.bytes();
        let mut waiting = self.chunks.range(self.place_after(self.passed)..);
        waiting.next_back();
        let excess = waiting.take_while(|chunk| {
            let is_over = bytes > bytes_max;
            bytes = bytes.saturating_sub(chunk.span.amount.bytes);
            is_over
        });
        excess.last().map(|chunk| chunk.span.upto)
    }

    /// Returns the size of the entries after the cursor, up to a revision. A chunk that is not in memory is counted in
    /// full.
    pub(crate) fn waiting_upto(&self, revision: u64) -> Amount {
        let waits = |entry: &&Entry| entry.revision > self.passed && entry.revision <= revision;
        let chunks = self.chunks.range(self.place_after(self.passed)..);
        let chunks = chunks.take_while(|chunk| chunk.span.after < revision);
        let amounts = chunks.map(|Chunk { span, entries, .. }| match entries {
            Some(entries) if span.after < self.passed || span.upto > revision => {
                self.sum(entries.iter().filter(waits))
            }
            _ => span.amount,
        });
        let in_chunks = amounts.fold(Amount::default(), Amount::followed_by);
        in_chunks.followed_by(self.sum(self.tail.iter().filter(waits)))
    }

    /// Whether [`waiting_upto`](Self::waiting_upto) can access the chunk that contains the cursor.
    pub(crate) fn can_count(&self) -> bool {
        let first = self.chunks.get(self.place_after(self.passed));
        first.is_none_or(|chunk| chunk.span.after >= self.passed || !chunk.is_unloaded())
    }

    fn sum<'a>(&self, entries: impl Iterator<Item = &'a Entry>) -> Amount {
        entries.fold(Amount::default(), |sum, entry| {
            sum.followed_by(self.amount_of(entry))
        })
    }

    fn amount_of(&self, entry: &Entry) -> Amount {
        let fixed_bytes = if self.is_spooled {
            ENTRY_FILE_BYTES
        } else {
            ENTRY_MEMORY_BYTES
        };
        Amount {
            changes: entry.is_change().into(),
            bytes: fixed_bytes + entry.payload.len() as u64,
            first_ms: entry.wall_ms,
        }
    }
}

/// The chunks in the spool.
impl Backlog {
    /// Adds a chunk that an earlier process has written. Call it in the order of the revisions.
    pub(super) fn adopt(&mut self, span: Span) {
        self.chunk_bytes = self.chunk_bytes.saturating_add(span.amount.bytes);
        self.chunks.push_back(Chunk {
            span,
            is_written: true,
            entries: None,
        });
    }

    pub(super) fn first_unwritten(&self) -> Option<(Span, &Arc<[Entry]>)> {
        if self.unwritten_bytes == 0 {
            return None;
        }
        let chunk = self.chunks.iter().find(|chunk| chunk.is_unwritten())?;
        Some((chunk.span, chunk.entries.as_ref()?))
    }

    /// Returns the next chunk that the reader needs from the spool.
    pub(super) fn first_wanted(&self) -> Option<Span> {
        let mut near = self
            .chunks
            .range(self.place_after(self.read)..)
            .take(LOADED_CHUNKS);
        near.find(|chunk| chunk.is_unloaded())
            .map(|chunk| chunk.span)
    }

    pub(super) fn note_written(&mut self, span: Span) {
        let far = self.place_after(self.read) + LOADED_CHUNKS;
        let place = self.place_after(span.after);
        let Some(chunk) = self
            .chunks
            .get_mut(place)
            .filter(|chunk| chunk.span == span)
        else {
            return self.obsolete.push(span);
        };
        if chunk.is_unwritten() {
            self.unwritten_bytes -= span.amount.bytes;
        }
        chunk.is_written = true;
        chunk.entries.take_if(|_| place >= far);
    }

    pub(super) fn note_read(&mut self, span: Span, entries: Option<Arc<[Entry]>>) {
        let mut unloaded = self.chunks.iter_mut().filter(|chunk| chunk.is_unloaded());
        if let Some(chunk) = unloaded.find(|chunk| chunk.span == span) {
            chunk.is_written = entries.is_some();
            chunk.entries = entries;
        }
    }

    /// Sets the disk limit to the bytes already written plus `room_bytes`.
    pub(super) fn note_room(&mut self, room_bytes: i64) {
        if self.bytes() < DISK_BYTES_MIN / 2 {
            self.inherited_bytes = 0;
        }
        let written_bytes = self.chunk_bytes.saturating_sub(self.unwritten_bytes);
        self.disk_bytes_max = written_bytes
            .saturating_add_signed(room_bytes)
            .max(DISK_BYTES_MIN);
    }

    /// Drops unwritten chunks, newest first, until the remaining unwritten chunks exceed `bytes_max` by at most one
    /// chunk.
    pub(super) fn limit_unwritten(&mut self, bytes_max: u64) {
        if self.unwritten_bytes <= bytes_max {
            return;
        }
        for chunk in self
            .chunks
            .iter_mut()
            .rev()
            .filter(|chunk| chunk.is_unwritten())
        {
            let earlier_bytes = self.unwritten_bytes - chunk.span.amount.bytes;
            if earlier_bytes <= bytes_max {
                return;
            }
            self.unwritten_bytes = earlier_bytes;
            chunk.entries = None;
        }
    }
}

impl Chunk {
    const fn is_unwritten(&self) -> bool {
        !self.is_written && self.entries.is_some()
    }

    const fn is_unloaded(&self) -> bool {
        self.is_written && self.entries.is_none()
    }
}
