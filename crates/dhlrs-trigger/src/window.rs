//! The replay window: recent changes of a store, for readers that proceed at their own pace.

mod entries;
mod entry;
pub(crate) mod saved;

use std::sync::Arc;

use dhlrs_bag::{AttributeChange, Change, ChangeKind, Changes, NodeId, Shown, Value};

use self::entries::Entries;
use self::entry::Entry;
use crate::departed::Departed;
use crate::error::{WindowError, WindowErrorKind};
use crate::reach::{Selector, ancestors_before};
use crate::target::Place;
use crate::touches::Touches;

/// The default number of changes that a replay window keeps.
pub const WINDOW_CHANGES_MAX: usize = 100_000;

/// The default number of bytes of changes that a replay window keeps.
pub const WINDOW_BYTES_MAX: usize = 64 * 1024 * 1024;

/// The capacity of a replay window. The newest revision is kept however large it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WindowLimits {
    /// The maximum number of changes.
    pub changes_max: usize,
    /// The maximum sum of [`change_bytes`]. Most changes are stored packed, and use less memory.
    pub bytes_max: usize,
}

impl Default for WindowLimits {
    fn default() -> Self {
        Self {
            changes_max: WINDOW_CHANGES_MAX,
            bytes_max: WINDOW_BYTES_MAX,
        }
    }
}

/// A replay window with the most recent complete revisions of a store, oldest first.
///
/// Overlay changes are kept too, but only for readers that are already active. A reader that starts or resumes skips
/// earlier overlay changes, because they are not part of the store's history.
#[derive(Debug)]
pub struct Window {
    limits: WindowLimits,
    entries: Entries,
    // The sequence number of the first entry; an entry keeps its number for ever.
    first: u64,

    // The oldest retained revision. All later revisions are retained too.
    oldest: u64,
    next: u64,
    /// The index of touched branches; `None` until a reader falls behind. Lagging readers update the index, so it adds
    /// no cost to writes.
    touches: Option<Touches>,
}

/// A reader's position in a replay window.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cursor {
    entry: u64,
    // This reader ignores overlay changes before this entry.
    live_from: u64,
    // The next revision to read.
    revision: u64,
}

impl Cursor {
    /// Returns the first revision that the reader has not seen.
    pub const fn revision(&self) -> u64 {
        self.revision
    }
}

/// The next item for a reader of a [`Window`].
#[derive(Debug, Clone)]
pub enum Next {
    /// A revision that contains changes matching the selector.
    Delivered {
        /// All changes of the revision.
        changes: Arc<Changes>,
        /// The positions of the matching changes in `changes.list`, in order; at least one.
        matching: Vec<usize>,
    },
    /// The reader has seen all changes so far.
    CaughtUp,
    /// The reader fell behind the replay window. It continues at the oldest retained revision.
    Lagged {
        /// The number of revisions that the reader missed; 0 if it missed only overlay changes.
        revisions: u64,
        /// The oldest revision that is kept.
        oldest: u64,
    },
}

impl Window {
    /// Creates an empty replay window for a store whose next revision is `next`.
    pub fn new(next: u64, limits: WindowLimits) -> Self {
        Self {
            limits,
            entries: Entries::default(),
            first: 0,

            oldest: next,
            next,
            touches: None,
        }
    }

    /// Adds changes, and evicts the oldest changes if a limit is exceeded. A batch of only overlay changes carries the
    /// current revision. Any other batch must carry the next revision or a later revision. Amortised O(changes).
    ///
    /// # Errors
    ///
    /// Returns `OutOfOrder` if the batch's revision is too old. Nothing is added.
    pub fn push(&mut self, changes: impl Into<Arc<Changes>>) -> Result<(), WindowError> {
        self.push_with(changes, Departed::default())
    }

    /// Like [`push`](Self::push), but also records the bag nodes that were inside removed or replaced bags. A reader
    /// may later subscribe to one of these nodes, starting at a revision before the removal. The record lets the window
    /// find where the node was.
    ///
    /// # Errors
    ///
    /// The same errors as `push`.
    pub fn push_with(
        &mut self,
        changes: impl Into<Arc<Changes>>,
        departed: Departed,
    ) -> Result<(), WindowError> {
        let changes = changes.into();
        let is_overlay = changes.list.iter().all(is_overlay);
        let found = changes.meta.revision;
        let due = if is_overlay {
            self.next.saturating_sub(1)
        } else {
            self.next
        };
        if found < due {
            return Err(WindowError::new(WindowErrorKind::OutOfOrder {
                next: self.next,
                found,
            }));
        }
        self.next = self.next.max(found.saturating_add(1));
        if changes.list.is_empty() {
            return Ok(());
        }
        let count = changes.list.len();
        self.add(Entry::new(changes, departed, is_overlay), count);
        Ok(())
    }

    /// Adds an entry of `count` changes, and evicts the oldest entries if a limit is exceeded.
    fn add(&mut self, entry: Entry, count: usize) {
        self.entries.push(entry, count);
        while self.entries.len() > 1
            && (self.entries.changes > self.limits.changes_max
                || self.entries.bytes > self.limits.bytes_max)
        {
            self.drop_oldest();
        }
    }

    /// Estimates the memory that [`shrink_to`](Self::shrink_to) can free.
    #[doc(hidden)]
    pub fn memory_bytes(&self) -> usize {
        self.entries.older_memory_bytes()
    }

    /// Evicts the oldest changes until [`memory_bytes`](Self::memory_bytes) is at most `bytes`.
    #[doc(hidden)]
    pub fn shrink_to(&mut self, bytes: usize) {
        self.entries.pack(usize::MAX);
        while self.memory_bytes() > bytes {
            self.drop_oldest();
        }
    }

    fn drop_oldest(&mut self) {
        let Some(entry) = self.entries.pop() else {
            return;
        };
        self.first += 1;

        if !entry.is_overlay {
            self.oldest = entry.revision.saturating_add(1);
        }
    }

    /// Returns the oldest retained revision, or the next revision if no revision is retained.
    pub const fn oldest(&self) -> u64 {
        self.oldest
    }

    /// The revision that comes next.
    pub const fn next_revision(&self) -> u64 {
        self.next
    }

    /// Returns the changes of all revisions after `revision`, oldest first. Returns `None` if any of those revisions is
    /// no longer retained. `O(log n)`.
    #[doc(hidden)]
    pub fn after(&self, revision: u64) -> Option<impl Iterator<Item = &Changes>> {
        let next = revision.saturating_add(1);
        let later = self.entries.from(self.entries.count_before(next));
        (next >= self.oldest).then(|| later.map(|(_, changes)| &**changes))
    }

    fn end(&self) -> u64 {
        self.first + self.entries.len() as u64
    }

    /// Returns a cursor that starts at the next change to be pushed.
    pub fn begin_now(&self) -> Cursor {
        Cursor {
            entry: self.end(),
            live_from: self.end(),
            revision: self.next,
        }
    }

    /// Returns a cursor that starts at the most recently pushed changes, even if they are overlay changes. Use this for
    /// a reader that has seen all earlier changes.
    pub fn begin_at_last(&self) -> Cursor {
        let entry = self.end().saturating_sub(1).max(self.first);
        let revision = match self.entries.last() {
            Some(last) if !last.is_overlay => last.revision,
            _ => self.next,
        };
        Cursor {
            entry,
            live_from: entry,
            revision,
        }
    }

    /// Starts or resumes reading at a revision. O(log n).
    ///
    /// # Errors
    ///
    /// Returns `Compacted` if the revision is no longer retained, or `Beyond` if it is later than the next revision.
    pub fn begin_at(&self, revision: u64) -> Result<Cursor, WindowError> {
        if revision < self.oldest {
            return Err(WindowError::new(WindowErrorKind::Compacted {
                oldest: self.oldest,
            }));
        }
        if revision > self.next {
            return Err(WindowError::new(WindowErrorKind::Beyond {
                next: self.next,
            }));
        }
        let before = self.entries.count_before(revision);
        Ok(Cursor {
            entry: self.first + before as u64,
            live_from: self.end(),
            revision,
        })
    }

    /// Returns where a bag node was in the tree at the point in history that the cursor has reached. `now` is the
    /// node's position after all retained changes, or `None` if the node is gone. The changes in between are undone, so
    /// the node need not exist any more. Returns `None` for a node that never existed. O(changes since the cursor).
    ///
    /// # Errors
    ///
    /// `Compacted`: the bag node is gone, and its former position is unknown. One revision removed [too
    /// many](crate::DEPARTED_NODES_MAX) nodes to record them all.
    pub fn place_at(
        &self,
        cursor: &Cursor,
        id: NodeId,
        now: Option<Place>,
    ) -> Result<Option<Place>, WindowError> {
        let from = usize::try_from(cursor.entry.saturating_sub(self.first)).unwrap_or(usize::MAX);
        let mut around = now.map(|place| place.ancestors);
        let mut is_known = true;
        for (entry, changes) in self.entries.from(from).rev() {
            let departed = entry.departed.as_deref();
            is_known &= around.is_some() || !departed.is_some_and(Departed::is_incomplete);
            for change in changes.list.iter().rev() {
                let before = match &around {
                    Some(ancestors) => ancestors_before(id, ancestors, change),
                    None if change.id == id => {
                        let was_made = change.kind == ChangeKind::Insert;
                        (!was_made).then(|| change.ancestors.clone())
                    }
                    None => departed.and_then(|departed| departed.around(id, change)),
                };
                around = before.or(around);
            }
        }
        match around {
            Some(ancestors) => Ok(Some(Place { id, ancestors })),
            None if is_known => Ok(None),
            None => Err(WindowError::new(WindowErrorKind::Compacted {
                oldest: self.next,
            })),
        }
    }

    /// Follows the [replacements](dhlrs_bag::Change::successor) of a bag node. Returns its id at the cursor, and its id
    /// after all changes. O(retained changes).
    #[must_use]
    pub fn successors(&self, cursor: &Cursor, id: NodeId) -> [NodeId; 2] {
        let mut ids = [id; 2];
        for ((_, changes), entry) in self.entries.from(0).zip(self.first..) {
            for change in &changes.list {
                let successor = change.successor().filter(|_| change.id == ids[1]);
                ids[1] = successor.unwrap_or(ids[1]);
            }
            if entry < cursor.entry {
                ids[0] = ids[1];
            }
        }
        ids
    }

    /// Advances a reader's cursor to the end of the replay window. Use this for a reader that had caught up, if
    /// [`Interests`](crate::Interests) shows that the later changes do not concern that reader. Otherwise the reader
    /// would count as lagging although it missed nothing. The reader's selector does not see the skipped changes, so if
    /// the selector follows a bag node, the interest must include moves.
    pub fn skip(&self, cursor: &mut Cursor) {
        cursor.entry = self.end();
        cursor.revision = self.next;
    }

    /// Advances a reader's cursor to the end of the replay window, if no unread change touches the branch that the
    /// selector's pattern covers. O(depth), plus the changes since the last call for any reader. `seed` keeps writers
    /// from choosing paths with equal hashes.
    #[doc(hidden)]
    pub fn skip_if_quiet(&mut self, cursor: &mut Cursor, selector: &Selector, seed: u64) {
        let is_behind = (self.first..self.end()).contains(&cursor.entry);
        let Some(top) = selector.branch().filter(|top| is_behind && !top.is_root()) else {
            return;
        };
        let touches = self.touches.get_or_insert_with(|| Touches::with_seed(seed));
        touches.forget_before(self.first);
        let noted = (touches.next_entry - self.first) as usize;
        for changes in self.entries.peek_from(noted) {
            touches.note(&changes.list);
        }
        if !touches.has_since(&top, cursor.entry) {
            self.skip(cursor);
        }
    }

    /// Advances to the next revision with changes that the selector selects. O(skipped changes).
    pub fn next(&self, cursor: &mut Cursor, selector: &mut Selector) -> Next {
        if cursor.entry < self.first {
            let revisions = self.oldest.saturating_sub(cursor.revision);
            cursor.entry = self.first;
            cursor.revision = cursor.revision.max(self.oldest);
            return Next::Lagged {
                revisions,
                oldest: self.oldest,
            };
        }
        for (entry, changes) in self.entries.from((cursor.entry - self.first) as usize) {
            let is_history = entry.is_overlay && cursor.entry < cursor.live_from;
            cursor.entry += 1;
            if is_history {
                continue;
            }

            if !entry.is_overlay {
                cursor.revision = changes.meta.revision.saturating_add(1);
            }
            let selected = changes.list.iter().enumerate().filter_map(|(at, change)| {
                selector.selects(change, changes.transaction).then_some(at)
            });
            let matching: Vec<_> = selected.collect();
            if !matching.is_empty() {
                return Next::Delivered {
                    changes: Arc::clone(changes),
                    matching,
                };
            }
        }
        cursor.revision = self.next;
        Next::CaughtUp
    }
}

/// Whether the change is outside the store's history and did not create a revision.
fn is_overlay(change: &Change) -> bool {
    change.kind == ChangeKind::Resolve || change.invalidated
}

/// Estimates the memory use of a change, in bytes.
pub fn change_bytes(change: &Change) -> usize {
    // The 64-bit sizes are used on every platform, because all members of a cluster must report a large revision
    // identically.
    const CHANGE_BYTES: usize = 272;
    const ATTRIBUTE_BYTES: usize = 72;

    let shown = |shown: &Shown| match shown {
        Shown::Scalar(value) => value.encoded_bytes(),
        Shown::Absent | Shown::Branch { .. } => 0,
    };
    let attribute = |attribute: &AttributeChange| {
        let value = |value: &Option<Value>| value.as_ref().map_or(0, Value::encoded_bytes);
        let own = ATTRIBUTE_BYTES + attribute.name.len();
        own + value(&attribute.old) + value(&attribute.new)
    };
    let path = change.path.as_str().len();
    let old_path = change
        .old_path
        .as_ref()
        .map_or(0, |path| path.as_str().len());
    let ancestors = change.ancestors.len() + change.old_ancestors.len();
    CHANGE_BYTES
        + path
        + old_path
        + ancestors * 16
        + shown(&change.old)
        + shown(&change.new)
        + change.attributes.iter().map(attribute).sum::<usize>()
}
