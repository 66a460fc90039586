//! Computes the edits that make a stored branch equal to a document, file or backup, and describes them for a dry run.

mod planned;

use std::collections::BTreeSet;

use dhlrs_bag::{
    BagNode, Branch, Content, Edit, GuardedEdit, Position, Precondition, Row, longest_rising, marks,
};
use dhlrs_document::changed_attributes;
use dhlrs_path::{DEPTH_MAX, ParsePathError, Path};
use dhlrs_wire::{EDITS_MAX, MESSAGE_BYTES_MAX};

pub use planned::{PlannedChange, PlannedChangeKind, PlannedState};

/// The maximum size of the edits of one write. The rest of a message is for its addresses, precondition and reason.
const WRITE_BYTES_MAX: usize = MESSAGE_BYTES_MAX - 16 * 1024;

/// The size of the children of a new bag that one edit writes together, as in an import.
const GROUP_BYTES_MAX: usize = 256 * 1024;

/// A bag of up to this many bytes always fits one transaction of a replica.
const UNDIVIDED_BYTES_MAX: usize = 8 * 1024;

/// The encoded size of an edit, excluding its path and its rows: tags, lengths, and the label in its position.
const EDIT_OVERHEAD_BYTES: usize = 16;

/// The edits, in the order in which they apply.
#[derive(Debug, Default)]
pub struct Difference {
    /// Each edit with an upper bound of its encoded size.
    pub edits: Vec<(GuardedEdit, usize)>,
    /// The descriptions of the changes. `None`: the caller did not request them.
    pub changes: Option<Vec<PlannedChange>>,
    /// The number of bag nodes that are new.
    pub inserted: u64,
    /// The number of bag nodes that are removed.
    pub removed: u64,
    /// The number of attachments that the file lacks.
    pub detached: u64,
    /// Whether existing bag nodes are left unchanged, so that only missing bag nodes are written.
    keeps: bool,
}

/// A stored bag node and its counterpart in the file, at one path. `None`: no bag node is stored, or the stored bag
/// node is replaced by an empty bag.
type Pair<'a> = (Path<'static>, Option<BagNode<'a>>, BagNode<'a>);

impl Difference {
    /// Compares the bag nodes at `path`. With `keeps`, only missing bag nodes are written. With `describes`, the changes are
    /// listed.
    ///
    /// # Errors
    ///
    /// A path would be too long.
    pub fn of(top: Pair<'_>, keeps: bool, describes: bool) -> Result<Self, ParsePathError> {
        let mut difference = Self {
            changes: describes.then(Vec::new),
            keeps,
            ..Self::default()
        };
        let mut bags = Vec::from_iter(difference.node(top, None)?);
        while let Some(pair) = bags.pop() {
            let below = difference.children(pair)?;
            bags.extend(below.into_iter().rev());
        }
        Ok(difference)
    }

    /// Returns the bags among the children whose own children are still to be compared.
    fn children<'a>(
        &mut self,
        (path, old, new): Pair<'a>,
    ) -> Result<Vec<Pair<'a>>, ParsePathError> {
        // Groups have no precondition for each child, so a bag that exists gets them only for many children.
        let is_emptied =
            |old: BagNode<'_>| old.stored_len() == 0 && new.stored_len() > EDITS_MAX as u64;
        if old.is_none_or(is_emptied) && !self.keeps {
            return self.fill(&path, new);
        }
        let gone = old.iter().flat_map(BagNode::children);
        for gone in gone.filter(|old| new.child(old.label()).is_none()) {
            if !self.keeps {
                let path = path.child(gone.label())?;
                self.removed += self.describe_all(PlannedChangeKind::Remove, &path, gone)?;
                self.push(Edit::Remove { path }, None, 0);
            }
        }
        let stored = |child: &BagNode<'_>| old.and_then(|old| old.child(child.label()));
        let places = Vec::from_iter(
            new.children()
                .filter_map(|child| Some(stored(&child)?.index())),
        );
        let unmoved = BTreeSet::from_iter(longest_rising(&places).into_iter().map(|at| places[at]));
        // Attributes hold the order of a list. Its items move in the tree too, for programs that walk a snapshot.
        let is_list = marks::is_marked_list(new);
        let has_moved = |old: BagNode<'_>, new| match is_list {
            true => marks::rank(old) != marks::rank(new),
            false => !unmoved.contains(&old.index()),
        };
        let (mut below, mut position) = (Vec::new(), Position::First);
        let mut stored_left = places.len();
        for child in marks::children(new) {
            let (path, old) = (path.child(child.label())?, stored(&child));
            let place =
                std::mem::replace(&mut position, Position::AfterLabel(child.label().clone()));
            // After the last stored child, appending gives the same order, and costs a replica less.
            let place = (!self.keeps && stored_left > 0).then_some(place);
            stored_left -= usize::from(old.is_some());
            if let Some(old) = old.filter(|old| !self.keeps && has_moved(*old, child)) {
                let indexes =
                    [old, child].map(|node| Some(PlannedState::Index(marks::index_of(node))));
                self.describe(PlannedChangeKind::Move, &path, || indexes);
                let edit = Edit::Move {
                    path: path.clone(),
                    to: path.clone(),
                    position: place.clone(),
                };
                self.push(
                    edit,
                    None,
                    path.as_str().len() + position_bytes(place.as_ref()),
                );
            }
            below.extend(self.node((path, old, child), place.filter(|_| !is_list))?);
        }
        Ok(below)
    }

    /// Like [`children`](Self::children), for a bag that is empty, or that an earlier edit writes so. Small children are merged into
    /// it in groups.
    fn fill<'a>(
        &mut self,
        path: &Path<'static>,
        new: BagNode<'a>,
    ) -> Result<Vec<Pair<'a>>, ParsePathError> {
        let (mut below, mut group, mut group_bytes) = (Vec::new(), Vec::new(), 0);
        for child in marks::children(new) {
            let (rows, bytes) = small_rows(child).unwrap_or((Vec::new(), GROUP_BYTES_MAX));
            if group_bytes + bytes > GROUP_BYTES_MAX {
                self.merge(
                    path,
                    std::mem::take(&mut group),
                    std::mem::take(&mut group_bytes),
                );
            }
            let child_path = path.child(child.label())?;
            if rows.is_empty() {
                below.extend(self.node((child_path, None, child), None)?);
                continue;
            }
            self.inserted += self.describe_all(PlannedChangeKind::Insert, &child_path, child)?;
            group.extend(rows);
            group_bytes += bytes;
        }
        self.merge(path, group, group_bytes);
        Ok(below)
    }

    fn merge(&mut self, path: &Path<'static>, rows: Vec<Row>, bytes: usize) {
        if let Some(branch) = Branch::of_tree_rows(rows).filter(|branch| !branch.is_empty()) {
            self.push(
                Edit::Merge {
                    path: path.clone(),
                    branch,
                },
                None,
                bytes,
            );
        }
    }

    /// Writes one bag node. Returns the bag node if its children are still to be compared.
    fn node<'a>(
        &mut self,
        (path, old, new): Pair<'a>,
        position: Option<Position>,
    ) -> Result<Option<Pair<'a>>, ParsePathError> {
        let Some(old) = old else {
            let is_whole = self.put(&path, new, None, position);
            self.inserted += match is_whole {
                true => self.describe_all(PlannedChangeKind::Insert, &path, new)?,
                false => 1,
            };
            return Ok((!is_whole).then_some((path, None, new)));
        };
        let are_bags = old.is_bag() && new.is_bag();
        if self.keeps {
            return Ok(are_bags.then_some((path, Some(old), new)));
        }
        let changed = changed_attributes(old.attributes(), new.attributes());
        if !changed.is_empty() {
            self.describe(PlannedChangeKind::Attributes, &path, || {
                [old, new].map(|node| Some(PlannedState::Attributes(node.attributes().clone())))
            });
        }
        if old.resolver() != new.resolver() {
            let resolver = |node: BagNode<'_>| node.resolver().cloned().map(PlannedState::Resolver);
            self.describe(PlannedChangeKind::Resolver, &path, || {
                [old, new].map(resolver)
            });
        }
        if old.value() == new.value() && old.resolver() == new.resolver() {
            if !changed.is_empty() {
                let (path, bytes) = (path.clone(), changed.encoded_bytes());
                let attributes = changed;
                self.push(Edit::SetAttributes { path, attributes }, None, bytes);
            }
            return Ok(are_bags.then_some((path, Some(old), new)));
        }
        if old.value() != new.value() {
            self.describe(PlannedChangeKind::Value, &path, || {
                [old, new].map(|node| Some(shown(node)))
            });
        }
        self.removed += old.rows().count() as u64;
        let is_whole = self.put(&path, new, Some(old), None);
        Ok((!is_whole).then_some((path, None, new)))
    }

    /// Writes a bag node with its descendants, and returns `true`. If they are too large for one write, writes an empty
    /// bag and returns `false`.
    fn put(
        &mut self,
        path: &Path<'static>,
        new: BagNode<'_>,
        old: Option<BagNode<'_>>,
        position: Option<Position>,
    ) -> bool {
        let own = own_row(new);
        let own_bytes = own.encoded_bytes() + position_bytes(position.as_ref());
        let mut bytes = own_bytes;
        let is_whole = new.rows().all(|row| {
            bytes += row.encoded_bytes() + 1;
            bytes + path.as_str().len() + EDIT_OVERHEAD_BYTES <= WRITE_BYTES_MAX
        });
        let content = Some(match own.value {
            Some(value) => Content::Value(value),
            None if is_whole => new.branch().into(),
            None => Branch::new().into(),
        });
        let (path, attributes) = (path.clone(), Some(own.attributes));
        let edit = match own.resolver.is_some() || old.is_some_and(|old| old.resolver().is_some()) {
            true => Edit::SetResolver {
                path,
                resolver: own.resolver,
                content,
                attributes,
                position,
            },
            false => Edit::Set {
                path,
                content,
                attributes,
                position,
                overwrite: false,
            },
        };
        let precondition = old.is_none().then_some(Precondition::Missing);
        self.push(edit, precondition, if is_whole { bytes } else { own_bytes });
        is_whole
    }

    fn push(&mut self, edit: Edit, precondition: Option<Precondition>, content_bytes: usize) {
        let bytes = content_bytes + edit_bytes(edit.path());
        self.edits.push((GuardedEdit { edit, precondition }, bytes));
    }

    fn describe(
        &mut self,
        kind: PlannedChangeKind,
        path: &Path<'static>,
        states: impl FnOnce() -> [Option<PlannedState>; 2],
    ) {
        if let Some(changes) = &mut self.changes {
            let (path, [old, new]) = (path.clone(), states());
            changes.push(PlannedChange {
                kind,
                path,
                old,
                new,
            });
        }
    }

    /// Describes each value and each empty bag at and below a bag node. Returns the number of bag nodes in that branch.
    fn describe_all(
        &mut self,
        kind: PlannedChangeKind,
        path: &Path<'static>,
        top: BagNode<'_>,
    ) -> Result<u64, ParsePathError> {
        if self.changes.is_some() {
            let all = [top]
                .into_iter()
                .chain(top.walk().map(|visited| visited.node));
            for node in all.filter(|node| node.children().next().is_none()) {
                let path = path.join(&node.path().tail(node.depth() - top.depth()))?;
                self.describe(kind, &path, || match kind {
                    PlannedChangeKind::Insert => [None, Some(shown(node))],
                    _ => [Some(shown(node)), None],
                });
            }
        }
        Ok(1 + top.walk().count() as u64)
    }
}

/// Returns a bag node and its descendants as rows, with their encoded size. `None`: they do not fit a group.
fn small_rows(node: BagNode<'_>) -> Option<(Vec<Row>, usize)> {
    let inside = node.rows().map(|row| Row {
        depth: row.depth + 1,
        ..row
    });
    let (mut rows, mut bytes) = (Vec::new(), 0);
    for row in [own_row(node)].into_iter().chain(inside) {
        bytes += row.encoded_bytes() + 1;
        if bytes > GROUP_BYTES_MAX || usize::from(row.depth) >= DEPTH_MAX {
            return None;
        }
        rows.push(row);
    }
    Some((rows, bytes))
}

fn own_row(node: BagNode<'_>) -> Row {
    Row {
        value: node.value().cloned(),
        attributes: node.attributes().clone(),
        resolver: node.resolver().cloned(),
        ..Row::bag(0, node.label().clone())
    }
}

fn shown(node: BagNode<'_>) -> PlannedState {
    node.value()
        .cloned()
        .map_or(PlannedState::Bag(node.len()), PlannedState::Value)
}

fn position_bytes(position: Option<&Position>) -> usize {
    match position {
        Some(Position::AfterLabel(label)) => label.len(),
        _ => 0,
    }
}

/// Returns an upper bound on the encoded size of an edit at this path, excluding its content.
fn edit_bytes(path: &Path<'_>) -> usize {
    path.as_str().len() + EDIT_OVERHEAD_BYTES
}

/// Returns the edits for one transaction. `None`: they do not fit in one message.
#[must_use]
pub fn in_one(edits: &[(GuardedEdit, usize)]) -> Option<Vec<GuardedEdit>> {
    let bytes: usize = edits.iter().map(|(_, bytes)| bytes).sum();
    (edits.len() <= EDITS_MAX && bytes <= WRITE_BYTES_MAX)
        .then(|| edits.iter().map(|(edit, _)| edit.clone()).collect())
}

/// Splits the edits into several batches.
#[must_use]
pub fn in_parts(edits: Vec<(GuardedEdit, usize)>) -> Vec<Vec<GuardedEdit>> {
    parts(edits.into_iter().flat_map(divisible))
}

/// Splits a `Set` of a large bag into two edits: a `Set` of an empty bag, and a `Merge` of the content. A replica can
/// divide a `Merge` into several transactions, but not a `Set`.
fn divisible((mut first, bytes): (GuardedEdit, usize)) -> Vec<(GuardedEdit, usize)> {
    let Edit::Set {
        path,
        content: Some(Content::Branch(branch)),
        ..
    } = &mut first.edit
    else {
        return vec![(first, bytes)];
    };
    if bytes <= UNDIVIDED_BYTES_MAX {
        return vec![(first, bytes)];
    }
    let (path, branch) = (path.clone(), std::mem::take(branch));
    let first_bytes = bytes.saturating_sub(branch.encoded_bytes());
    vec![
        (first, first_bytes),
        (Edit::Merge { path, branch }.into(), bytes),
    ]
}

/// Groups edits into writes that each fit in one message.
fn parts(edits: impl Iterator<Item = (GuardedEdit, usize)>) -> Vec<Vec<GuardedEdit>> {
    let (mut parts, mut part_bytes) = (Vec::<Vec<GuardedEdit>>::new(), 0);
    for (edit, bytes) in edits {
        part_bytes += bytes;
        match parts.last_mut() {
            Some(part) if part.len() < EDITS_MAX && part_bytes <= WRITE_BYTES_MAX => {
                part.push(edit)
            }
            _ => {
                parts.push(vec![edit]);
                part_bytes = bytes;
            }
        }
        // A replica applies each edit of a write twice, except the last one.
        if bytes > GROUP_BYTES_MAX / 2 {
            part_bytes = WRITE_BYTES_MAX;
        }
    }
    parts
}
