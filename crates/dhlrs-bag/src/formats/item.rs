//! The output of readers: complete rows, and rows that are returned before they are fully known.

use std::collections::{BTreeSet, VecDeque};

use super::{FormatError, assemble::Assembly};
use crate::{Attributes, Bag, Label, Row, Value};

/// The maximum number of rows buffered behind an incomplete row.
pub const PENDING_ROWS_MAX: usize = 65_536;

/// An item produced by a reader. Items can be written to a tree in the order in which they are produced.
#[derive(Debug, Clone, PartialEq)]
pub enum Item {
    /// The next bag node, in pre-order.
    Row(Row),
    /// Supplies the attributes and the resolver of a bag that the reader has already returned. In the input, they came
    /// after the bag's content. `labels` are the labels of the bag's ancestors.
    Late {
        /// The labels from the root down to the bag, inclusive.
        labels: Vec<Label>,
        /// The bag, with the parts that were missing.
        row: Row,
    },
    /// The attributes of the root.
    RootAttributes(Attributes),
    /// The whole document is this value.
    RootValue(Value),
}

/// A row with only a value. Most rows are like this, and a full row is three times as large.
#[derive(Debug)]
pub(super) struct Leaf {
    pub(super) depth: u16,
    pub(super) label: Label,
    pub(super) value: Value,
}

/// The result of processing a token.
#[derive(Debug)]
pub(super) enum Step {
    /// A row that is returned immediately.
    Leaf(Leaf),
    /// Any resulting items are in the queue.
    Queued,
    /// The document has ended.
    End,
}

impl From<Leaf> for Row {
    fn from(leaf: Leaf) -> Self {
        Self::value(leaf.depth, leaf.label, leaf.value)
    }
}

/// A reader that processes one token at a time.
pub(super) trait Steps {
    /// The items that have been read but not yet returned.
    fn pending(&mut self) -> &mut Pending;

    /// Processes the next token.
    fn step(&mut self) -> Result<Step, FormatError>;

    /// Adds the current read position to the error.
    fn placed(&self, error: FormatError) -> FormatError;

    fn next_item(&mut self) -> Result<Option<Item>, FormatError> {
        loop {
            if let Some(item) = self.pending().pop()? {
                return Ok(Some(item));
            }
            match self.step()? {
                Step::Leaf(leaf) => return Ok(Some(Item::Row(leaf.into()))),
                Step::Queued => {}
                Step::End => return self.pending().end_skipping().map(|()| None),
            }
        }
    }

    /// Builds a bag from the remaining input.
    fn assemble(&mut self, mut assembly: Assembly) -> Result<Bag, FormatError> {
        loop {
            let taken = match self.pending().pop()? {
                Some(item) => assembly.item(item),
                None => match self.step()? {
                    Step::Leaf(leaf) => assembly.leaf(leaf),
                    Step::Queued => Ok(()),
                    Step::End => {
                        self.pending().end_skipping()?;
                        return Ok(assembly.finish());
                    }
                },
            };
            taken.map_err(|error| self.placed(error))?;
        }
    }
}

/// A queue of items that yields its first row only when that row is complete. Each queued row has a fixed sequence
/// number.
#[derive(Debug)]
pub(super) struct Pending {
    items: VecDeque<Entry>,
    rows_max: usize,
    // The number of the first item.
    first: u64,
    open: BTreeSet<u64>,
    // The row being skipped. Skipping ends at the first row outside its subtree.
    skipping: Option<Skipping>,
}

#[derive(Debug)]
enum Entry {
    Item(Item),
    // A row that cannot become a valid node. Its descendants are skipped too.
    Skipped(Skipping),
}

#[derive(Debug)]
struct Skipping {
    depth: u16,
    nodes: u64,
    error: FormatError,
}

impl Pending {
    pub(super) fn new(rows_max: usize) -> Self {
        Self {
            items: VecDeque::new(),
            rows_max,
            first: 0,
            open: BTreeSet::new(),
            skipping: None,
        }
    }

    pub(super) fn push(&mut self, item: Item) -> u64 {
        self.items.push_back(Entry::Item(item));
        self.first + self.items.len() as u64 - 1
    }

    /// Adds a row that is skipped together with its descendants.
    pub(super) fn push_skipped(&mut self, depth: u16, error: FormatError) {
        let skipping = Skipping {
            depth,
            nodes: 1,
            error,
        };
        self.items.push_back(Entry::Skipped(skipping));
    }

    /// Skips an incomplete row and its descendants.
    pub(super) fn skip(&mut self, number: u64, error: FormatError) {
        let depth = self.complete(number).map(|row| row.depth);
        if let (Some(depth), Some(entry)) = (depth, self.entry(number)) {
            *entry = Entry::Skipped(Skipping {
                depth,
                nodes: 1,
                error,
            });
        }
    }

    /// Returns the leaf if it can be yielded immediately; otherwise queues it.
    #[inline]
    pub(super) fn pass(&mut self, leaf: Leaf) -> Step {
        if self.items.is_empty() && self.skipping.is_none() {
            self.first += 1;
            return Step::Leaf(leaf);
        }
        self.push(Item::Row(leaf.into()));
        Step::Queued
    }

    /// Adds an incomplete row, which is held back until [`Pending::complete`] is called.
    pub(super) fn push_open(&mut self, row: Row) -> u64 {
        let number = self.push(Item::Row(row));
        self.open.insert(number);
        number
    }

    /// Marks a row as complete and returns it. Returns `None` if [`Pending::give_up`] has already released the row.
    pub(super) fn complete(&mut self, number: u64) -> Option<&mut Row> {
        if !self.open.remove(&number) {
            return None;
        }
        match self.entry(number)? {
            Entry::Item(Item::Row(row)) => Some(row),
            _ => None,
        }
    }

    fn entry(&mut self, number: u64) -> Option<&mut Entry> {
        let at = number.checked_sub(self.first)?;
        self.items.get_mut(usize::try_from(at).ok()?)
    }

    pub(super) fn is_open(&self, number: u64) -> bool {
        self.open.contains(&number)
    }

    pub(super) fn is_full(&self) -> bool {
        self.items.len() >= self.rows_max
    }

    /// Stops waiting for the first open row.
    pub(super) fn give_up(&mut self) {
        self.open.pop_first();
    }

    /// Returns the next complete item, if any. If input before that item was skipped, an error reports the skipped
    /// input first.
    pub(super) fn pop(&mut self) -> Result<Option<Item>, FormatError> {
        loop {
            if self.open.first() == Some(&self.first) {
                return Ok(None);
            }
            let depth = match self.items.front() {
                None => return Ok(None),
                Some(Entry::Item(Item::Row(row))) => row.depth,
                Some(Entry::Item(_)) => 0,
                Some(Entry::Skipped(skipping)) => skipping.depth,
            };
            match &mut self.skipping {
                Some(skipping) if depth > skipping.depth => skipping.nodes += 1,
                Some(_) => self.end_skipping()?,
                None => {}
            }
            self.first += 1;
            match self.items.pop_front() {
                _ if self.skipping.is_some() => {}
                Some(Entry::Item(item)) => return Ok(Some(item)),
                Some(Entry::Skipped(skipping)) => self.skipping = Some(skipping),
                None => {}
            }
        }
    }

    /// Ends the subtree of the skipped row.
    pub(super) fn end_skipping(&mut self) -> Result<(), FormatError> {
        match self.skipping.take() {
            Some(Skipping { nodes, error, .. }) => Err(error.skipping(nodes)),
            None => Ok(()),
        }
    }
}
