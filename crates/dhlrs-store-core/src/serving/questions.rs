//! The store as a source: the long polls (*questions*) of mirrors, and the rows that answer them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use dhlrs_bag::{BagNode, Change, ChangeKind, Changes, Position, Snapshot, WalkPosition};
use dhlrs_path::{Path, StoreName};
use dhlrs_wire::{ChangedRow, PAGE_BYTES_MAX, Revision, WritePurpose};

use crate::durable::commit_group::Trees;
use crate::edits::placement::{Side, sibling};
use crate::edits::regions::{Region, regions_of};
use crate::port::provenance::Upstream;
use crate::request::{Caller, RequestId};

/// The longest time in ms for which a poll waits for a change.
pub(crate) const QUESTION_HELD_MS_MAX: u64 = 2_000;

/// The maximum number of recent restores that mirrors receive apart from other writes.
const RESTORES_MAX: usize = 64;

/// The polls that wait for a change. They arrive in the order of their ids.
#[derive(Debug, Default)]
pub struct Questions {
    pub waiting: BTreeMap<RequestId, Question>,
    /// The stores that the rules of this store depend on, as they were when the last poll arrived.
    pub upstream: BTreeMap<StoreName, Upstream>,
    /// Whether a mirror has polled since the start.
    pub is_polled: bool,
    /// The revision and the tree before and after each restore in the replay window. An answer ends at each of them, so
    /// that the mirror's rules can tell restored data from new data.
    pub restores: VecDeque<[(u64, Snapshot); 2]>,
}

#[derive(Debug)]
pub struct Question {
    pub caller: Caller,
    pub path: Path<'static>,
    pub since: Option<Revision>,
    /// Monotonic time in ms at which the poll arrived.
    pub came_ms: u64,
}

impl Questions {
    /// Returns the monotonic time in ms at which the oldest poll's wait ends. `None`: no poll is waiting.
    pub fn next_deadline_ms(&self) -> Option<u64> {
        let (_, oldest) = self.waiting.first_key_value()?;
        Some(oldest.came_ms + QUESTION_HELD_MS_MAX)
    }

    /// Keeps the trees of a revision that is a restore. `oldest` is the first revision of the replay window.
    pub fn note_restore(&mut self, changes: &Changes, trees: Option<&Trees>, oldest: u64) {
        self.restores.retain(|[_, (last, _)]| *last >= oldest);
        if self.is_polled
            && WritePurpose::of(changes.meta.reason.as_deref()) == WritePurpose::QuietRestore
            && let Some(Trees {
                before: Some(before),
                after,
            }) = trees
        {
            let revision = changes.meta.revision;
            let previous = revision.saturating_sub(1);
            let continued = self
                .restores
                .pop_back_if(|[_, (last, _)]| *last == previous);
            let first = continued.map_or_else(|| (previous, before.clone()), |[first, _]| first);
            self.restores.push_back([first, (revision, after.clone())]);
            self.restores
                .drain(..self.restores.len().saturating_sub(RESTORES_MAX));
        }
    }

    /// Removes and returns the polls that these new revisions affect. The remaining polls advance to `revision`.
    pub fn touched_by<'a>(
        &mut self,
        changes: impl Iterator<Item = &'a Changes>,
        revision: Revision,
    ) -> Vec<(RequestId, Question)> {
        if self.waiting.is_empty() {
            return Vec::new();
        }
        let regions: Vec<_> = changes
            .flat_map(|own| regions_and_sorts(&own.list))
            .collect();
        let is_touched = |_: &RequestId, question: &mut Question| {
            let is_touched = regions
                .iter()
                .any(|region| within(region, &question.path).is_some())
                || question
                    .since
                    .is_none_or(|since| !revision.incarnation.continues(since.incarnation));
            if !is_touched {
                question.since = Some(revision);
            }
            is_touched
        };
        self.waiting.extract_if(.., is_touched).collect()
    }
}

/// Returns the regions that changes have touched, without overlaps. A sorted bag is a whole region.
fn regions_and_sorts<'a>(changes: impl IntoIterator<Item = &'a Change>) -> Vec<Region<'a>> {
    let (sorts, others): (Vec<_>, Vec<_>) = changes
        .into_iter()
        .partition(|change| change.kind == ChangeKind::Sort);
    let mut regions = regions_of(others);
    if sorts.is_empty() {
        return regions;
    }
    let sorted: BTreeSet<_> = sorts.iter().map(|change| &change.path).collect();
    regions.retain(|region| !sorted.contains(region.path));
    regions.extend(sorted.into_iter().map(|path| Region { path, whole: true }));
    let whole: BTreeSet<_> = regions
        .iter()
        .filter(|own| own.whole)
        .map(|own| own.path.as_str())
        .collect();
    regions.retain(|own| {
        (0..own.path.depth()).all(|depth| !whole.contains(own.path.head(depth).as_str()))
    });
    regions
}

/// Returns the position of a bag node among its stored siblings.
pub(crate) fn position_of(node: &BagNode<'_>) -> Position {
    let previous = sibling(*node, Side::After);
    previous.map_or(Position::First, |sibling| {
        Position::AfterLabel(sibling.label().clone())
    })
}

/// Returns the part of a region that lies at or below `path`. `None`: there is no such part.
fn within<'a>(region: &Region<'a>, path: &'a Path<'static>) -> Option<Region<'a>> {
    match region.path.starts_with(path) {
        true => Some(*region),
        false => {
            (region.whole && path.starts_with(region.path)).then_some(Region { path, whole: true })
        }
    }
}

/// The rows of an answer that were not sent yet.
#[derive(Debug)]
pub struct RegionRows {
    tree: Snapshot,
    /// Each path, and whether all its descendants are part of the answer. A bag comes before the regions in it,
    /// and siblings come in their order.
    regions: VecDeque<(Path<'static>, bool)>,
    /// The depth of the mirrored bag node.
    top_depth: usize,
    /// The position within the first region. `None`: the region's top node has not been sent yet.
    position: Option<WalkPosition>,
}

impl RegionRows {
    pub fn full(tree: Snapshot, path: Path<'static>) -> Self {
        Self {
            tree,
            top_depth: path.depth(),
            regions: [(path, true)].into(),
            position: None,
        }
    }

    /// Returns the rows for the changes at and below `path`.
    pub fn changed<'a>(
        tree: Snapshot,
        path: &'a Path<'static>,
        revisions: impl Iterator<Item = &'a Changes>,
    ) -> Self {
        let regions = regions_and_sorts(revisions.flat_map(|own| &own.list));
        let regions = regions.iter().filter_map(|region| within(region, path));
        let mut regions: Vec<_> = regions.map(|own| (own.path.clone(), own.whole)).collect();
        regions.sort_by_cached_key(|(path, _)| {
            (
                path.depth(),
                tree.stored_node(path).map(|node| node.index()),
            )
        });
        Self {
            top_depth: path.depth(),
            tree,
            regions: regions.into(),
            position: None,
        }
    }

    pub fn is_done(&self) -> bool {
        self.regions.is_empty()
    }

    /// Returns the rows of the next page. The page contains at least one row, whatever its size.
    pub fn next_page(&mut self) -> Vec<ChangedRow> {
        let (mut rows, mut bytes) = (Vec::new(), 0);
        let mut takes = |row: ChangedRow| {
            bytes += row.encoded_bytes();
            let fits = rows.is_empty() || bytes <= PAGE_BYTES_MAX;
            rows.extend(fits.then_some(row));
            fits
        };
        'regions: while let Some((path, is_whole)) = self.regions.front() {
            let node = self.tree.stored_node(path);
            let is_placed = path.depth() > self.top_depth;
            if self.position.is_none() && !takes(top(path, *is_whole, is_placed, node.as_ref())) {
                break;
            }
            if let Some(node) = node.filter(|_| *is_whole) {
                let mut walk = node.stored_walk();
                if let Some(position) = self.position.take() {
                    walk = walk.resume(&position);
                }
                loop {
                    let before = walk.pause();
                    let Some(visited) = walk.next() else { break };
                    if !takes(below(visited.depth, &visited.node)) {
                        self.position = Some(before);
                        break 'regions;
                    }
                }
            }
            self.regions.pop_front();
        }
        rows
    }
}

fn top(
    path: &Path<'static>,
    is_whole: bool,
    is_placed: bool,
    node: Option<&BagNode<'_>>,
) -> ChangedRow {
    match node {
        None => ChangedRow::Missing(path.clone()),
        Some(node) => ChangedRow::Top {
            path: path.clone(),
            is_whole,
            position: is_placed.then(|| position_of(node)),
            value: node.stored_value().cloned(),
            attributes: node.attributes().clone(),
        },
    }
}

fn below(depth: u16, node: &BagNode<'_>) -> ChangedRow {
    ChangedRow::Below {
        depth,
        label: node.label().clone(),
        value: node.stored_value().cloned(),
        attributes: node.attributes().clone(),
    }
}
