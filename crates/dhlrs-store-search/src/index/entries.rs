//! The sorted entries of an index. Cloning is `O(1)`, and the first change after a clone copies one chunk and the list
//! of chunks.

use std::cmp::Ordering;
use std::ops::Range;
use std::sync::Arc;

use dhlrs_bag::marks::label_order;
use dhlrs_bag::{Label, Value};
use dhlrs_expr::value_order;

const CHUNK_ENTRIES_MAX: usize = 256;
/// If a span has more than this many chunks, its size is estimated instead of counted.
const COUNTED_CHUNKS_MAX: usize = 16;

/// One record, identified by its label, because a bag node's id can change without a reported change.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub(crate) value: Value,
    pub(crate) label: Label,
}

/// A chunk index, and a valid offset in that chunk. The end position is offset 0 after the last chunk.
pub(crate) type Position = (usize, usize);
pub(crate) type Span = Range<Position>;

#[derive(Clone, Debug, Default)]
pub(crate) struct Entries {
    // Invariant: no chunk is empty.
    chunks: Arc<Vec<Arc<Vec<Entry>>>>,
    len: usize,
}

impl Entry {
    fn order(&self, other: &Self) -> Ordering {
        value_order(&self.value, &other.value).then_with(|| label_order(&self.label, &other.label))
    }
}

impl Entries {
    pub(super) fn new(mut entries: Vec<Entry>) -> Self {
        entries.sort_unstable_by(Entry::order);
        let chunks = entries
            .chunks(CHUNK_ENTRIES_MAX)
            .map(|chunk| Arc::new(chunk.to_vec()));
        Self {
            chunks: Arc::new(chunks.collect()),
            len: entries.len(),
        }
    }

    pub(crate) const fn len(&self) -> usize {
        self.len
    }

    /// Returns the memory used by the entries. Long strings are shared with the tree, and are not counted.
    pub(super) fn bytes(&self) -> usize {
        self.chunks
            .iter()
            .map(|chunk| chunk.capacity() * size_of::<Entry>())
            .sum()
    }

    pub(crate) fn all(&self) -> Span {
        (0, 0)..(self.chunks.len(), 0)
    }

    pub(crate) fn iter(&self, span: &Span) -> impl DoubleEndedIterator<Item = &Entry> + use<'_> {
        self.slices(span).flatten()
    }

    pub(super) fn count(&self, span: &Span) -> usize {
        self.slices(span).map(<[Entry]>::len).sum()
    }

    /// Estimates the number of entries in a span. `O(1)`.
    pub(crate) fn estimate(&self, span: &Span) -> usize {
        match span.end.0 - span.start.0 {
            ..=COUNTED_CHUNKS_MAX => self.count(span),
            chunks => chunks * (self.len / self.chunks.len()),
        }
    }

    /// Returns the first position in a span for which the predicate is false. Within the span, all entries that satisfy
    /// the predicate must come first.
    pub(crate) fn partition(&self, span: &Span, is_before: impl Fn(&Entry) -> bool) -> Position {
        let passed = self.chunks[span.start.0..span.end.0]
            .partition_point(|chunk| chunk.last().is_some_and(&is_before));
        let chunk = span.start.0 + passed;
        let (first, entries) = self.slice(span, chunk);
        (chunk, first + entries.partition_point(is_before))
    }

    /// Returns the part of a span for whose values `locate` returns `Equal`.
    pub(crate) fn narrow(&self, span: &Span, locate: impl Fn(&Value) -> Ordering) -> Span {
        let start = self.partition(span, |entry| locate(&entry.value).is_lt());
        start..self.partition(&(start..span.end), |entry| locate(&entry.value).is_le())
    }

    pub(super) fn insert(&mut self, entry: Entry) {
        let (mut at, mut offset) = self.position_of(&entry);
        let chunks = Arc::make_mut(&mut self.chunks);
        self.len += 1;
        if at == chunks.len() {
            match chunks.last().filter(|last| last.len() < CHUNK_ENTRIES_MAX) {
                Some(last) => (at, offset) = (at - 1, last.len()),
                None => chunks.push(Arc::default()),
            }
        }
        if chunks[at].len() == CHUNK_ENTRIES_MAX {
            let half = CHUNK_ENTRIES_MAX / 2;
            let rest = Arc::make_mut(&mut chunks[at]).split_off(half);
            chunks.insert(at + 1, Arc::new(rest));
            (at, offset) = (at + offset / half, offset % half);
        }
        Arc::make_mut(&mut chunks[at]).insert(offset, entry);
    }

    /// Removes an entry, and returns whether it existed.
    pub(super) fn remove(&mut self, entry: &Entry) -> bool {
        let (at, offset) = self.position_of(entry);
        if self
            .chunks
            .get(at)
            .is_none_or(|chunk| chunk[offset].order(entry).is_ne())
        {
            return false;
        }
        let chunks = Arc::make_mut(&mut self.chunks);
        let chunk = Arc::make_mut(&mut chunks[at]);
        chunk.remove(offset);
        self.len -= 1;
        if chunk.is_empty() {
            chunks.remove(at);
        } else if chunk.len() < chunk.capacity() / 4 {
            chunk.shrink_to_fit();
        }
        true
    }

    fn position_of(&self, entry: &Entry) -> Position {
        self.partition(&self.all(), |other| other.order(entry).is_lt())
    }

    fn slices(&self, span: &Span) -> impl DoubleEndedIterator<Item = &[Entry]> + use<'_> {
        let span = span.clone();
        (span.start.0..=span.end.0).map(move |chunk| self.slice(&span, chunk).1)
    }

    /// Returns the part of a chunk within a span, and its offset.
    fn slice(&self, span: &Span, chunk: usize) -> (usize, &[Entry]) {
        let entries = self.chunks.get(chunk).map_or(&[][..], |entries| entries);
        let start = if chunk == span.start.0 {
            span.start.1
        } else {
            0
        };
        let end = if chunk == span.end.0 {
            span.end.1
        } else {
            entries.len()
        };
        (start, &entries[start..end])
    }
}
