//! Expands the insertion, removal or move of a whole branch into one change per node. Subscribers to paths inside the
//! branch receive these changes.

mod packed;
pub(crate) mod version;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{
    AttributeChange, Attributes, BagNode, Change, ChangeKind, NodeId, Shown, Snapshot,
};
use dhlrs_path::{Path, Pattern};

use self::version::Version;
use crate::reach::{paths, touches_below};
use crate::window::change_bytes;

/// A change of a whole branch is expanded into per-node changes. This constant limits their total size per subscriber
/// and revision. The limit is measured by [`change_bytes`], and allows about 12,000 short values. Beyond this limit,
/// each branch is reported as a single change.
pub const INSIDE_BYTES_MAX: usize = 4 << 20;

/// The maximum number of moves of one node that are followed within a revision. Only unusual sequences of moves reach
/// this limit.
const MOVES_FOLLOWED_MAX: usize = 16;

/// The changes of whole branches in one revision, with the trees that hold their content.
///
/// Only two trees are compared: the tree before the first branch change, and the tree after the revision. Bag nodes
/// that were added and removed in between are not reported.
#[derive(Debug, Clone, Default)]
pub struct Inside {
    /// The trees before and after the changes. The earlier tree is not needed if the revision only adds children to one
    /// bag.
    trees: Option<(Option<Version>, Version)>,
    /// The bag to which the revision added children. `None`: the revision also made other changes.
    added_to: Option<NodeId>,
    /// The regions: non-overlapping paths where branches were added, removed or replaced. The key is the index of the
    /// first change at the path.
    regions: BTreeMap<usize, Vec<Region>>,
    /// The indexes of changes that touch one of `regions`, and are therefore reported as part of that region.
    covered: BTreeSet<usize>,
    has_moves: bool,
}

#[derive(Debug, Clone)]
struct Region {
    path: Path<'static>,
    /// Whether the node at the path must be reported too. That node has no change of its own if it moved out of or into
    /// another region.
    with_top: bool,
}

/// The error for a branch change that cannot be reported to a subscriber. Either the revision's snapshots are not
/// available, or the branch is too large to report node by node and the subscription excludes this kind of change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NotKept;

/// The changes of one revision that one subscriber gets.
#[derive(Debug, Default)]
pub struct Told<'c> {
    /// The reported changes, in the order of the original changes that caused them.
    pub changes: Vec<Cow<'c, Change>>,
    inside_bytes: usize,
}

impl Inside {
    /// `before` is the tree before the change at index `from`. No change with a lower index affects a branch. `after`
    /// supplies the tree after the revision on demand.
    pub fn new(
        changes: &[Change],
        from: usize,
        before: Option<Snapshot>,
        after: impl FnOnce() -> Snapshot,
    ) -> Self {
        Self::since(changes, from, before.map(Version::Whole), after)
    }

    /// Like [`new`](Self::new). If `before` is a copied branch, `changes` has only one change of a branch, at that path.
    pub(crate) fn since(
        changes: &[Change],
        from: usize,
        before: Option<Version>,
        after: impl FnOnce() -> Snapshot,
    ) -> Self {
        let mut tops = BTreeMap::new();
        let mut has_moves = false;
        for (at, change) in changes.iter().enumerate() {
            if holds_something(change) {
                has_moves |= change.old_path.is_some();
                for path in paths(change) {
                    tops.entry(path.as_str()).or_insert((at, path));
                }
            }
        }
        if tops.is_empty() {
            return Self::default();
        }
        let is_inside = |path: &Path<'static>| above(path).any(|path| tops.contains_key(path));
        let (mut covered, mut judged) = (BTreeSet::new(), BTreeMap::new());
        // If a node moved into a changed branch (a region), its old path becomes a region too. This rule applies
        // transitively.
        for _ in 0..MOVES_FOLLOWED_MAX {
            let known = covered.len();
            for (at, change) in changes.iter().enumerate().skip(from).rev() {
                let is_of_content = !matches!(
                    change.kind,
                    ChangeKind::Resolve | ChangeKind::Conflict | ChangeKind::Sort
                );
                let is_judged = |path: &Path<'static>| {
                    let mut around = above(path).chain([path.as_str()]);
                    is_inside(path) || around.any(|path| judged.contains_key(path))
                };
                if is_of_content && paths(change).any(is_judged) {
                    covered.insert(at);
                    has_moves |= change.old_path.is_some();
                    for path in paths(change).filter(|path| !is_inside(path)) {
                        judged.insert(path.as_str(), (at, path));
                    }
                }
            }
            if covered.len() == known {
                break;
            }
        }
        let mut regions = BTreeMap::<usize, Vec<Region>>::new();
        // A region is reported with all its content, so regions must not be nested.
        let is_alone = |path: &Path<'static>| !above(path).any(|path| judged.contains_key(path));
        let outermost = tops.values().filter(|(_, path)| !is_inside(path));
        let alone = judged
            .values()
            .filter(|(_, path)| !tops.contains_key(path.as_str()));
        for (at, path) in outermost.chain(alone).filter(|(_, path)| is_alone(path)) {
            regions.entry(*at).or_default().push(Region {
                path: (*path).clone(),
                with_top: judged.contains_key(path.as_str()),
            });
        }
        // The id index is needed only to follow moves. Retaining it is costly: each new bag node of a replica would
        // copy part of the index.
        let trimmed = |tree: Snapshot| {
            Version::Whole(if has_moves {
                tree
            } else {
                tree.without_id_index()
            })
        };
        let added_to = added_to(changes);
        let trees = before.map(|before| {
            let after = after();
            let (before, copied) = match before {
                Version::Whole(tree) => (trimmed(tree), None),
                Version::Branch(_) => {
                    let region = regions.values().flatten().next();
                    let top = region.and_then(|region| after.stored_node(&region.path));
                    (before, Version::of_branch(&after, top))
                }
            };
            (
                added_to.is_none().then_some(before),
                copied.unwrap_or_else(|| trimmed(after)),
            )
        });
        Self {
            trees,
            added_to,
            regions,
            covered,
            has_moves,
        }
    }

    /// Whether the revision changed no branch.
    pub fn is_empty(&self) -> bool {
        self.regions.is_empty()
    }

    /// Drops the trees and returns `true` if the next revision's trees can be used instead. That is the case if both
    /// revisions only add children to the same bag.
    #[doc(hidden)]
    pub fn drop_trees_for(&mut self, next: &Self) -> bool {
        let is_whole = matches!(next.trees, Some((_, Version::Whole(_))));
        let is_served = self.added_to.is_some() && self.added_to == next.added_to && is_whole;
        if is_served {
            self.trees = None;
        }
        is_served
    }

    /// Returns a copy that uses the trees of `later`, replacing the trees that `drop_trees_for` dropped.
    #[doc(hidden)]
    #[must_use]
    pub fn with_trees_of(&self, later: &Self) -> Self {
        Self {
            trees: later.trees.clone(),
            ..self.clone()
        }
    }
}

/// Returns the parent bag if all changes are inserts into the same bag.
fn added_to(changes: &[Change]) -> Option<NodeId> {
    let bag = changes.first()?.ancestors.first()?;
    let adds = |change: &Change| {
        change.kind == ChangeKind::Insert && change.ancestors.first() == Some(bag)
    };
    changes.iter().all(adds).then_some(*bag)
}

/// Returns the ancestor paths of a path, starting at the root.
fn above<'p>(path: &'p Path<'_>) -> impl Iterator<Item = &'p str> {
    let text = path.as_str();
    let mut start = 0;
    path.step_texts().filter_map(move |step| {
        let above = text.get(..usize::saturating_sub(start, 1));
        start += step.len() + 1;
        above
    })
}

/// Whether a change also affects the descendants of its node. A resolver's result is never stored, and is reported as a
/// whole.
fn holds_something(change: &Change) -> bool {
    let holds = |shown: &Shown| matches!(shown, Shown::Branch { nodes } if *nodes > 0);
    change.kind != ChangeKind::Resolve
        && !change.invalidated
        && touches_below(change)
        && (holds(&change.old) || holds(&change.new))
}

/// Adds to `told` the changes that a pattern's subscriber receives for the change at index `at`. The change itself is
/// added if its node matches. If it is the first change to touch a branch, one change is also added for each matching
/// node inside that branch. `inside` is `None` if the revision's snapshots were dropped.
pub(crate) fn tell<'c>(
    pattern: &Pattern,
    change: &'c Change,
    at: usize,
    inside: Option<&Inside>,
    wants: impl Fn(&Change) -> bool,
    told: &mut Told<'c>,
) -> Result<(), NotKept> {
    // A resolver's result was never stored, so its content is unknown. Subscribers to paths inside the result get a
    // single change.
    let is_whole = change.kind == ChangeKind::Resolve || change.invalidated;
    let is_whole = is_whole && touches_below(change);
    let fits = paths(change)
        .any(|path| pattern.matches_path(path) || is_whole && pattern.intersects_subtree(path));
    let Some(inside) = inside else {
        if holds_something(change) && paths(change).any(|path| reaches_inside(pattern, path)) {
            return Err(NotKept);
        }
        if fits && wants(change) {
            told.changes.push(Cow::Borrowed(change));
        }
        return Ok(());
    };
    let regions = inside.regions.get(&at).into_iter().flatten();
    let reaches = |region: &&Region| {
        region.with_top && pattern.matches_path(&region.path)
            || reaches_inside(pattern, &region.path)
    };
    let mut regions = regions.filter(reaches).peekable();
    let has_regions = regions.peek().is_some();
    if has_regions && inside.trees.is_none() {
        return Err(NotKept);
    }
    let is_told = fits && !inside.covered.contains(&at) && wants(change);
    if is_told {
        told.changes.push(Cow::Borrowed(change));
    }
    let Some((before, after)) = inside.trees.as_ref().filter(|_| has_regions) else {
        return Ok(());
    };
    let mut look = Look {
        pattern,
        inside,
        before: before
            .as_ref()
            .map(|before| before.tree().ok_or(NotKept))
            .transpose()?,
        after: after.tree().ok_or(NotKept)?,
        found: Vec::new(),
        bytes: 0,
        bytes_max: INSIDE_BYTES_MAX.saturating_sub(told.inside_bytes),
    };
    if regions.all(|region| look.region(region, &wants)) {
        told.inside_bytes += look.bytes;
        told.changes.extend(look.found.into_iter().map(Cow::Owned));
    } else if !wants(change) {
        return Err(NotKept);
    } else if !is_told {
        told.changes.push(Cow::Borrowed(change));
    }
    Ok(())
}

/// Whether a node below the path may match.
fn reaches_inside(pattern: &Pattern, path: &Path<'_>) -> bool {
    // Parsing fails only if the path is so long that nothing below it can match any pattern.
    let below = Pattern::parse(&match path.is_root() {
        true => "*.**".to_owned(),
        false => format!("{path}.*.**"),
    });
    below.is_ok_and(|below| pattern.without_query().intersects(&below))
}

/// Compares the branches at a path before and after a revision.
struct Look<'a> {
    pattern: &'a Pattern,
    inside: &'a Inside,
    /// The tree before the changes. `None`: all branches are new.
    before: Option<&'a Snapshot>,
    after: &'a Snapshot,
    found: Vec<Change>,
    bytes: usize,
    bytes_max: usize,
}

impl<'a> Look<'a> {
    fn node_before(&self, path: &Path<'_>) -> Option<BagNode<'a>> {
        self.before?.stored_node(path)
    }

    /// Returns `false` if there are too many changes to report.
    fn region(&mut self, region: &Region, wants: &impl Fn(&Change) -> bool) -> bool {
        let gone = self.node_before(&region.path);
        let here = self.after.stored_node(&region.path);
        gone.is_none_or(|node| self.each(&node, region, wants, Self::left))
            && here.is_none_or(|node| self.each(&node, region, wants, Self::is_there))
    }

    fn each(
        &mut self,
        node: &BagNode<'_>,
        region: &Region,
        wants: &impl Fn(&Change) -> bool,
        judge: fn(&Self, &Path<'static>, &BagNode<'_>) -> Option<Change>,
    ) -> bool {
        let judged = |look: &mut Self, path: &Path<'static>, node: &BagNode<'_>| {
            let fits = look.pattern.matches_path(path);
            if let Some(change) = fits
                .then(|| judge(look, path, node))
                .flatten()
                .filter(wants)
            {
                look.bytes += change_bytes(&change);
                look.found.push(change);
            }
            look.bytes <= look.bytes_max
        };
        if region.with_top && !judged(self, &region.path, node) {
            return false;
        }
        let mut walk = node.stored_walk();
        while let Some(visited) = walk.next() {
            let path = visited.node.path();
            if !self.pattern.intersects_subtree(&path) {
                walk.skip_inside();
            } else if !judged(self, &path, &visited.node) {
                return false;
            }
        }
        true
    }

    /// Returns the change for a node that matched the pattern before the revision. Returns `None` if another node now
    /// has that path.
    fn left(&self, path: &Path<'static>, was: &BagNode<'_>) -> Option<Change> {
        if self.after.stored_node(path).is_some() {
            return None;
        }
        if let Some(node) = self.elsewhere(self.after, was) {
            let now = node.path();
            // If the destination already had a node, that node is reported as changed instead of as a move.
            if self.node_before(&now).is_none() {
                return Some(moved(&now, &node, path.clone(), was));
            }
        }
        Some(Change {
            kind: ChangeKind::Remove,
            old: shown(was),
            ..blank(path, was)
        })
    }

    /// Returns the change for a node that matches now: it replaced another node, moved here, or is new.
    fn is_there(&self, path: &Path<'static>, node: &BagNode<'_>) -> Option<Change> {
        if let Some(was) = self.node_before(path) {
            return difference(path, &was, node);
        }
        if let Some(was) = self.before.and_then(|before| self.elsewhere(before, node)) {
            let old_path = was.path();
            if self.after.stored_node(&old_path).is_none() {
                // A node that matched the pattern before the revision is reported at its old path.
                let is_told = self.pattern.matches_path(&old_path);
                return (!is_told).then(|| moved(path, node, old_path, &was));
            }
        }
        Some(Change {
            new: shown(node),
            attributes: attributes(&Attributes::default(), node.attributes()),
            ..blank(path, node)
        })
    }

    fn elsewhere<'t>(&self, tree: &'t Snapshot, node: &BagNode<'_>) -> Option<BagNode<'t>> {
        let found = self.inside.has_moves.then(|| tree.node_by_id(node.id()));
        found.flatten()
    }
}

fn moved(
    path: &Path<'static>,
    node: &BagNode<'_>,
    old_path: Path<'static>,
    was: &BagNode<'_>,
) -> Change {
    let (here, there) = (ancestors(node), ancestors(was));
    Change {
        kind: ChangeKind::Move,
        old_path: Some(old_path),
        old_ancestors: if here == there { Vec::new() } else { there },
        old: shown(was),
        new: shown(node),
        attributes: attributes(was.attributes(), node.attributes()),
        ..blank(path, node)
    }
}

/// Returns the change at a path. `None` if the new node has the same content and attributes as the old node.
fn difference(path: &Path<'static>, was: &BagNode<'_>, is: &BagNode<'_>) -> Option<Change> {
    let (old, new) = (shown(was), shown(is));
    let attributes = attributes(was.attributes(), is.attributes());
    // A bag reports only its size. Its children are compared node by node.
    let is_other = match (&old, &new) {
        (Shown::Branch { .. }, Shown::Branch { .. }) => false,
        _ => old != new,
    };
    let kind = match (is_other, attributes.is_empty()) {
        (false, true) => return None,
        (false, false) => ChangeKind::Attributes,
        (true, true) => ChangeKind::Value,
        (true, false) => ChangeKind::ValueAndAttributes,
    };
    Some(Change {
        kind,
        old,
        new,
        attributes,
        ..blank(path, is)
    })
}

fn attributes(was: &Attributes, is: &Attributes) -> Vec<AttributeChange> {
    let gone = was
        .iter()
        .filter(|(name, _)| is.get(name.as_str()).is_none());
    let gone = gone.map(|(name, old)| (name, Some(old), None));
    let written = is
        .iter()
        .map(|(name, new)| (name, was.get(name.as_str()), Some(new)));
    let written = written.filter(|(_, old, new)| old != new);
    let mut changes: Vec<AttributeChange> = gone
        .chain(written)
        .map(|(name, old, new)| AttributeChange {
            name: name.clone(),
            old: old.cloned(),
            new: new.cloned(),
        })
        .collect();
    changes.sort_by(|one, other| one.name.cmp(&other.name));
    changes
}

fn blank(path: &Path<'static>, node: &BagNode<'_>) -> Change {
    Change {
        kind: ChangeKind::Insert,
        id: node.id(),
        path: path.clone(),
        old_path: None,
        ancestors: ancestors(node),
        old_ancestors: Vec::new(),
        old: Shown::Absent,
        new: Shown::Absent,
        attributes: Vec::new(),
        index: None,
        old_index: None,
        autocreated: false,
        invalidated: false,
    }
}

fn ancestors(node: &BagNode<'_>) -> Vec<NodeId> {
    node.ancestors().map(|bag| bag.id()).collect()
}

fn shown(node: &BagNode<'_>) -> Shown {
    match node.stored_value() {
        Some(value) => Shown::Scalar(value.clone()),
        None => Shown::Branch {
            nodes: node.stored_walk().count() as u64,
        },
    }
}
