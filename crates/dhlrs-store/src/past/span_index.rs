//! The revisions of a replayed span by path, so that the history of a branch needs no further replay.
//!
//! The index is built by the first read, and lives only in memory: a stored one would double the cost of each write. A
//! filter for each batch of the log is not enough, because even one record needs the tree before it.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Bound::{Included, Unbounded};
use std::sync::{Arc, Weak};

use dhlrs_bag::{Bag, Change, ChangeKind, Changes};
use dhlrs_codec as codec;
use dhlrs_path::{Path, Pattern};
use dhlrs_store_core::port::kept_log::{LogBookmark, LogPiece, LogSource};
use dhlrs_store_core::port::replay::ReplayCache;
use dhlrs_trigger::{Inside, Kinds, Lost, Selector, Told, node_bytes, touches_below};
use dhlrs_wire::{Incarnation, Refusal, RefusalKind};

use crate::past::change_log::{ChangeLogReader, Pass, check_memory, unreadable};
use crate::past::span_replay::{LoggedWrite, SpanReplay};

/// The maximum memory in bytes of the indexes in one cache, with their trees.
const SPAN_INDEXES_BYTES_MAX: u64 = 512 << 20;
/// A revision whose branches have at most this many [`node_bytes`] is stored as the changes of their bag nodes. Those
/// changes stay below `INSIDE_BYTES_MAX`, also with the longest paths.
const EXPANDED_BYTES_MAX: u64 = 64 << 10;
/// The estimated memory of a path in an index, besides its text.
const PATH_BYTES: u64 = 96;
/// The estimated memory that a change copies from a tree of which an entry has a snapshot.
const COPIED_BYTES: u64 = 8 << 10;
/// Like [`COPIED_BYTES`], for an insert. New siblings share their pages.
const COPIED_FOR_INSERT_BYTES: u64 = 512;

/// The index of the log from one checkpoint to the next.
pub(super) struct SpanIndex {
    log: Weak<dyn LogSource>,
    /// A log that loses committed revisions continues with another incarnation.
    incarnation: Incarnation,
    from: u64,
    /// `None`: no checkpoint followed at the last read.
    until: Option<u64>,
    /// `None`: the span has ended, or was too large.
    rest: Option<Box<Rest>>,
    /// The last revision of the span that `entries` covers.
    revision: u64,
    entries: Entries,
}

/// A replay that waits for further records.
struct Rest {
    replay: SpanReplay,
    bookmark: LogBookmark,
    /// The number of pieces with records that the replay has taken. `None`: it has not begun.
    records: Option<u64>,
}

#[derive(Default)]
struct Entries {
    /// The revisions, the oldest first.
    list: Vec<Entry>,
    /// For the [`key`] of each changed path, its indexes in `list`.
    by_path: BTreeMap<Box<str>, Vec<usize>>,
    /// The estimated memory, without the newest tree and `copied_bytes`.
    bytes: u64,
    /// The memory of the newest tree. 0: it is freed.
    tree_bytes: u64,
    /// The estimated memory that was copied since the last snapshot. `None`: no entry has a snapshot.
    copied_bytes: Option<u64>,
}

struct Entry {
    revision: u64,
    /// The latest time of this and the earlier revisions, in ms since 1970.
    latest_ms: u64,
    /// The encoded [`LoggedWrite`].
    write: Box<[u8]>,
    /// The trees around the revision. `None`: its changes list the content of its branches.
    inside: Option<Box<Inside>>,
}

/// Returns the branch whose history a pattern selects. `None`: the index does not serve the pattern.
pub(super) fn indexed_branch(pattern: &Pattern) -> Option<Path<'static>> {
    let top = pattern.literal_prefix().into_owned();
    let is_branch = Pattern::subtree_of(&top).is_ok_and(|own| own.as_str() == pattern.as_str());
    (is_branch && top.labels_only()).then_some(top)
}

impl SpanIndex {
    /// Returns the index of the span at `beginnings[at]`, with the committed revisions that the files and the memory allow.
    pub(super) fn updated<'a>(
        cache: &'a mut ReplayCache,
        reader: &ChangeLogReader,
        incarnation: Incarnation,
        beginnings: &[u64],
        at: usize,
    ) -> Option<&'a Self> {
        let indexes = (cache.indexes).get_or_insert_with(|| Box::new(Vec::<Self>::new()));
        let indexes = indexes.downcast_mut::<Vec<Self>>()?;
        let log = Arc::downgrade(&reader.log);
        indexes.retain(|own| {
            if !own.log.ptr_eq(&log) {
                return own.log.strong_count() > 0;
            }
            let mut later = beginnings.iter().skip_while(|from| **from != own.from);
            own.incarnation == incarnation
                && later.next().is_some()
                && (own.rest.is_some() || later.next().copied() == own.until)
        });
        let from = *beginnings.get(at)?;
        let known = (indexes.iter()).position(|own| own.log.ptr_eq(&log) && own.from == from);
        let known = known.map(|at| indexes.swap_remove(at));
        let used_bytes = indexes.iter().map(|own| own.entries.memory_bytes()).sum();
        let bytes_max = SPAN_INDEXES_BYTES_MAX.min(reader.memory_bytes_max / 4);
        let bytes_max = bytes_max.saturating_sub(used_bytes);
        let mut index = known.unwrap_or_else(|| Self {
            log,
            incarnation,
            from,
            until: None,
            rest: Some(Box::new(Rest {
                replay: SpanReplay::new(&reader.store, u64::MAX, bytes_max),
                bookmark: LogBookmark::default(),
                records: None,
            })),
            revision: 0,
            entries: Entries::default(),
        });
        index.until = beginnings.get(at + 1).copied();
        match index.catch_up(reader, bytes_max) {
            Ok(()) => {}
            // The empty index stays, so that the next read does not try again.
            Err(refusal) if refusal.kind() == RefusalKind::StoreFull => {
                index.revision = 0;
                index.entries = Entries::default();
            }
            Err(_) => return None,
        }
        indexes.push(index);
        indexes.last()
    }

    /// Returns a pass that has taken the revisions up to `revision_max` that it needs for the branch at `top`. `None`: the
    /// index lacks some of them.
    pub(super) fn select<'a>(
        &self,
        top: &Path<'_>,
        revision_max: u64,
        new_pass: impl Fn() -> Pass<'a>,
    ) -> Option<Pass<'a>> {
        if self.revision < revision_max {
            return None;
        }
        let list = &self.entries.list;
        let list = &list[..list.partition_point(|entry| entry.revision <= revision_max)];
        let touching = self.entries.touching(top, list.len());
        let no_branches = Inside::default();
        let mut pass = new_pass();
        let mut count = usize::try_from(pass.request.limit).map_or(usize::MAX, |own| own.max(1));
        loop {
            count = count.saturating_mul(4).min(touching.len());
            for at in &touching[touching.len() - count..] {
                let entry = list.get(*at)?;
                let write = codec::decode(&entry.write, usize::MAX).ok()?;
                pass.take(&write, entry.inside.as_deref().unwrap_or(&no_branches));
            }
            if pass.has_dropped_rows || count == touching.len() {
                break;
            }
            pass = new_pass();
        }
        pass.found.last_page.begins_ms = list.first().map(|entry| entry.latest_ms);
        pass.latest_ms = list.last().map(|entry| entry.latest_ms);
        Some(pass)
    }

    /// Adds the revisions that were committed since the last call.
    fn catch_up(&mut self, reader: &ChangeLogReader, bytes_max: u64) -> Result<(), Refusal> {
        let Some(mut rest) = self.rest.take() else {
            return Ok(());
        };
        let committed = reader.revision_max.unwrap_or(0);
        if self.revision < committed {
            let until = self.until.unwrap_or(u64::MAX);
            rest.read(
                reader,
                (self.from, until),
                committed,
                |write, lost, tree| {
                    self.entries.push(write, lost, tree)?;
                    check_memory(self.entries.memory_bytes(), bytes_max)
                },
            )?;
            self.revision = rest.replay.revision;
        }
        if self.until.is_none() || self.revision >= committed {
            self.rest = Some(rest);
        } else if self.entries.copied_bytes.is_none() {
            self.entries.tree_bytes = 0;
        }
        Ok(())
    }
}

impl Rest {
    /// Replays the records up to the revision `committed`. The log may still replace the records after it.
    fn read(
        &mut self,
        reader: &ChangeLogReader,
        (from, until): (u64, u64),
        committed: u64,
        mut visit: impl FnMut(LoggedWrite, &Lost, &Bag) -> Result<(), Refusal>,
    ) -> Result<(), Refusal> {
        let mut notes = reader.notes();
        let mut passed = self.bookmark.records;
        let mut taken = Ok(true);
        let mut take = |piece: LogPiece<'_>| {
            match piece {
                LogPiece::Time(_) => {}
                LogPiece::Chunk(_) if self.records.is_some() => return true,
                LogPiece::Chunk(_) => {}
                LogPiece::Record(_) | LogPiece::Group { .. } => {
                    passed += 1;
                    if Some(passed) <= self.records {
                        return true;
                    }
                    if self.replay.revision >= committed {
                        return false;
                    }
                    self.records = Some(passed);
                }
            }
            taken = self.replay.take(piece, &mut notes, &mut visit);
            matches!(taken, Ok(true))
        };
        let read = (reader.log).read_on(from, until, &mut self.bookmark, &mut take);
        self.records.get_or_insert(0);
        read.map_err(unreadable)?;
        taken.map(drop)
    }
}

impl Entries {
    fn memory_bytes(&self) -> u64 {
        self.bytes + self.tree_bytes + self.copied_bytes.unwrap_or(0)
    }

    /// Returns the indexes below `end` of the revisions with a change at, above or below a path, ascending.
    fn touching(&self, top: &Path<'_>, end: usize) -> Vec<usize> {
        if top.is_root() {
            return (0..end).collect();
        }
        let above = (0..top.depth()).filter_map(|depth| self.by_path.get(&key(&top.head(depth))));
        let own = key(top);
        let below = self.by_path.range::<str, _>((Included(&*own), Unbounded));
        let below = below.map_while(|(path, list)| path.starts_with(&*own).then_some(list));
        let all = above.chain(below).flatten().copied();
        let mut all = Vec::from_iter(all.filter(|at| *at < end));
        all.sort_unstable();
        all.dedup();
        all
    }

    fn push(&mut self, mut write: LoggedWrite, lost: &Lost, tree: &Bag) -> Result<(), Refusal> {
        let changes = &mut write.changes;
        let mut copied_bytes = COPIED_BYTES;
        for change in &changes.list {
            for path in change.old_path.iter().chain([&change.path]) {
                let list = self.by_path.entry(key(path)).or_insert_with_key(|path| {
                    self.bytes += PATH_BYTES + path.len() as u64;
                    Vec::new()
                });
                list.push(self.list.len());
                self.bytes += 2 * size_of::<usize>() as u64;
            }
            copied_bytes += match change.kind {
                ChangeKind::Insert => COPIED_FOR_INSERT_BYTES,
                _ => COPIED_BYTES,
            };
        }
        let mut inside = Some(lost.inside(changes, tree)).filter(|inside| !inside.is_empty());
        if let Some(list) = (inside.as_ref()).and_then(|own| expanded(changes, own, lost, tree)) {
            changes.list = list;
            inside = None;
        }
        // A snapshot keeps at most the whole tree that it was taken of.
        self.tree_bytes = self.tree_bytes.max(tree.memory_bytes());
        if inside.is_some() || self.copied_bytes.is_some() {
            let bytes = self.copied_bytes.unwrap_or(0) + copied_bytes + lost.bytes;
            self.copied_bytes = Some(bytes.min(self.tree_bytes));
        }
        if inside.is_some() {
            self.bytes += self.copied_bytes.replace(0).unwrap_or(0);
        }
        for change in &mut changes.list {
            change.ancestors.clear();
            change.old_ancestors.clear();
        }
        let encoded = codec::encode(&write, usize::MAX).map_err(unreadable)?;
        self.bytes += (encoded.len() + 2 * size_of::<Entry>()) as u64;
        let earlier_ms = self.list.last().map_or(0, |entry| entry.latest_ms);
        self.list.push(Entry {
            revision: write.changes.meta.revision,
            latest_ms: write.wall_ms.max(earlier_ms),
            write: encoded.into(),
            inside: inside.map(Box::new),
        });
        Ok(())
    }
}

/// Returns the changes that a watch of the whole store gets. A watch of a branch gets those of them that it matches, in
/// the same order. `None`: the branches are large, or the revision mixes a move with other changes, which may break that order.
fn expanded(changes: &Changes, inside: &Inside, lost: &Lost, tree: &Bag) -> Option<Vec<Change>> {
    let list = &changes.list;
    if list.len() > 1 && list.iter().any(|change| change.old_path.is_some()) {
        return None;
    }
    let branches = list.iter().filter(|change| touches_below(change));
    let branches = branches.filter_map(|change| tree.stored_node(&change.path));
    let is_small = |bytes: &u64| *bytes <= EXPANDED_BYTES_MAX;
    let mut nodes = branches.flat_map(|top| top.stored_walk());
    nodes.try_fold(Some(lost.bytes).filter(is_small)?, |bytes, visited| {
        Some(bytes + node_bytes(&visited.node)).filter(is_small)
    })?;
    let mut selector = Selector::new(Pattern::subtree_of(&Path::ROOT).ok()?, Kinds::ALL);
    let mut told = Told::default();
    for at in 0..list.len() {
        selector.tell(changes, at, Some(inside), &mut told).ok()?;
    }
    Some(told.changes.into_iter().map(Cow::into_owned).collect())
}

/// Returns a text with which the keys of a path's descendants begin.
fn key(path: &Path<'_>) -> Box<str> {
    [path.as_str(), "."].concat().into()
}
