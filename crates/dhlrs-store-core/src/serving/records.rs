//! Records of a revision: for each node that it changed, the path and the new value as JSON. The records are meant for
//! external programs that know nothing about stores.
//!
//! A list is one record, because the labels of its items have no order from which a reader could rebuild it.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::formats::{file_to_json, text_to_json, value_to_json};
use dhlrs_bag::{BagNode, ChangeKind, NodeId, Snapshot, Value, marks};
use dhlrs_path::{Path, Pattern, PatternStep, Step};

use crate::edits::messages::RowPaths;
use crate::edits::placement::stored_children;
use crate::edits::regions::regions;
use crate::port::Revised;

/// The attribute with the time at which a reading arrived.
pub const STAMP: &str = "at";
/// The attribute with the text in which a device has sent a number, if the number prints differently.
pub const SPELLING: &str = "spelling";

/// The maximum number of nodes in a list that a `**` pattern publishes as one record. Each change repeats the whole list.
const LIST_NODES_MAX: usize = 4_096;
/// The maximum size in bytes of the labels and values of such a list, so that its record fits a broker's limit.
const LIST_BYTES_MAX: usize = 256 << 10;

/// The change of one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeRecord {
    /// The path of the node.
    pub path: Path<'static>,
    /// The value of the node as JSON. A branch is an object or an array, without attributes. `None`: the node was removed.
    pub body: Option<String>,
}

/// Selects the nodes that get records: those that match a pattern. If the pattern has a `**`, only scalars and lists get
/// records.
#[derive(Clone, Debug)]
pub struct Recorded {
    pattern: Pattern,
    /// The depth of all matching nodes. `None`: the pattern has a `**`, and selects scalars and lists of any depth.
    depth: Option<usize>,
    counts_stamps: bool,
}

impl Recorded {
    /// Selects the nodes that match this pattern.
    #[must_use]
    pub fn new(pattern: &Pattern) -> Self {
        let is_deep = pattern.steps().any(|step| step == PatternStep::AnyDepth);
        Self {
            pattern: pattern.without_query(),
            depth: (!is_deep).then(|| pattern.steps().count()),
            counts_stamps: false,
        }
    }

    /// Gives a matching node a record when it, an ancestor or a descendant gets a new timestamp in the attribute `at`.
    #[must_use]
    pub const fn with_stamps(mut self, counts_stamps: bool) -> Self {
        self.counts_stamps = counts_stamps;
        self
    }

    /// Whether a path is at or below a node that gets records.
    pub fn covers(&self, path: &Path<'_>) -> bool {
        match self.depth {
            Some(depth) if path.depth() > depth => self.pattern.matches_path(&path.head(depth)),
            _ => self.pattern.matches_path(path),
        }
    }

    /// Returns one record for each matching node that a revision has changed, in the order in which the nodes were
    /// touched.
    pub fn records<'a>(&'a self, revised: &'a Revised) -> impl Iterator<Item = NodeRecord> + 'a {
        let Revised {
            changes,
            before,
            after,
        } = revised;
        let mut paths = Paths::default();
        let mut stamped = Paths::default();
        let mut lists = [Lists::new(self, before), Lists::new(self, after)];
        let mut touch = |path: &Path<'static>, whole: bool, found: &mut Paths| {
            let [was, is] = lists.each_mut().map(|lists| lists.depth_along(path));
            let Some(depth) = was.into_iter().chain(is).min() else {
                return self.find(path, whole, [before, after], found);
            };
            let list = path.head(depth).into_owned();
            if !found.contains(&list) {
                self.find(&list, was != is, [before, after], found);
            }
        };

        for region in regions(&changes.list) {
            let stamp = |tree: &'a Snapshot| tree.stored_node(region.path)?.attribute(STAMP);
            let is_reading = self.counts_stamps
                && matches!(stamp(after), Some(Value::Timestamp(_)))
                && stamp(before) != stamp(after);
            touch(region.path, region.whole || is_reading, &mut paths);
            if is_reading {
                touch(region.path, true, &mut stamped);
            }
        }
        // The order of children is visible in an object.
        let sorted = changes.list.iter();
        let sorted = sorted.filter(|change| change.kind == ChangeKind::Sort);
        for change in sorted {
            touch(&change.path, false, &mut paths);
        }
        let [mut old, mut new] = lists;
        if paths.list.len() > 1 {
            // A list may replace the records of its values. If their removals came last, they would damage a reader's list.
            let is_inside = |path: &Path<'static>| {
                new.depth_along(path)
                    .is_some_and(|depth| depth < path.depth())
            };
            let (inside, others): (Vec<_>, Vec<_>) = std::mem::take(&mut paths.list)
                .into_iter()
                .partition(is_inside);
            paths.list = inside.into_iter().chain(others).collect();
        }
        paths.list.into_iter().filter_map(move |path| {
            let scalar = |tree: &'a Snapshot| tree.stored_node(&path)?.stored_value();
            let is = new.body(&path);
            // Most values are scalars, which can be compared without encoding them.
            let differs = match (scalar(before), scalar(after)) {
                (Some(was), Some(value))
                    if !value.is_null() && is.is_some() && old.depth_along(&path).is_none() =>
                {
                    was != value
                }
                _ => old.body(&path) != is,
            };
            (differs || is.is_some() && stamped.contains(&path))
                .then_some(NodeRecord { path, body: is })
        })
    }

    /// Returns a record for each matching node of a tree, in the tree's order.
    pub fn all<'a>(&'a self, tree: &'a Snapshot) -> impl Iterator<Item = NodeRecord> + 'a {
        let mut lists = Lists::new(self, tree);
        self.paths(tree).filter_map(move |path| {
            let body = Some(lists.body(&path)?);
            Some(NodeRecord { path, body })
        })
    }

    /// Returns the paths of the matching nodes in a tree, in tree order.
    pub fn paths<'a>(&'a self, tree: &'a Snapshot) -> impl Iterator<Item = Path<'static>> + 'a {
        let top = self.pattern.literal_prefix();
        let node = tree.stored_node(&top);
        let own = node.as_ref().map(|_| top.clone().into_owned());
        let mut row_paths = RowPaths::new(&top);
        let rows = node.into_iter().flat_map(|node| node.rows());
        let below = rows.filter_map(move |row| {
            // Only paths that match are cloned.
            let path = row_paths.to(&row)?;
            self.pattern.matches_path(path).then(|| path.clone())
        });
        let own = own.filter(|path| self.pattern.matches_path(path));
        own.into_iter().chain(below)
    }

    /// Returns the value of a node as JSON. `None`: there is no such node, or it gets no records.
    #[must_use]
    pub fn body(&self, tree: &Snapshot, path: &Path<'_>) -> Option<String> {
        Lists::new(self, tree).body(path)
    }

    /// Finds the matching nodes at a touched path and among its ancestors. If `whole` is set, matching descendants are
    /// included.
    pub fn find(
        &self,
        path: &Path<'static>,
        whole: bool,
        trees: [&Snapshot; 2],
        found: &mut Paths,
    ) {
        match self.depth {
            Some(depth) if path.depth() >= depth => return self.add(&path.head(depth), found),
            _ => self.add(path, found),
        }
        if !whole || !self.pattern.intersects_subtree(path) {
            return;
        }
        for tree in trees {
            let Some(node) = tree.stored_node(path) else {
                continue;
            };
            let mut row_paths = RowPaths::new(path);
            for row in node.rows() {
                if let Some(path) = row_paths.to(&row) {
                    self.add(path, found);
                }
            }
        }
    }

    fn add(&self, path: &Path<'_>, found: &mut Paths) {
        if self.pattern.matches_path(path) {
            found.add(path);
        }
    }
}

/// The lists of a tree that a `**` pattern publishes whole. The nodes inside them get no records.
struct Lists<'a> {
    recorded: &'a Recorded,
    tree: &'a Snapshot,
    /// Whether each examined list is within the limits of one record.
    fits: BTreeMap<NodeId, bool>,
}

impl<'a> Lists<'a> {
    const fn new(recorded: &'a Recorded, tree: &'a Snapshot) -> Self {
        Self {
            recorded,
            tree,
            fits: BTreeMap::new(),
        }
    }

    /// See [`Recorded::body`].
    fn body(&mut self, path: &Path<'_>) -> Option<String> {
        if !self.recorded.pattern.matches_path(path) {
            return None;
        }
        let node = self.tree.stored_node(path)?;
        let has_record = match self.depth_along(path) {
            Some(depth) => depth == path.depth(),
            None => self.recorded.depth.is_some() || node.stored_value().is_some(),
        };
        has_record.then(|| {
            let mut text = String::new();
            push_json(&node, &mut text);
            text
        })
    }

    /// Returns the depth of the outermost such list at or above a path.
    fn depth_along(&mut self, path: &Path<'_>) -> Option<usize> {
        if self.recorded.depth.is_some() {
            return None;
        }
        let mut node = self.tree.root();
        for (depth, step) in (1..).zip(path.steps()) {
            node = match step {
                Step::Label(label) => node.child(&label)?,
                _ => self.tree.stored_node(&path.head(depth))?,
            };
            if self.is_short_list(node) && self.recorded.pattern.matches_path(&path.head(depth)) {
                return Some(depth);
            }
        }
        None
    }

    fn is_short_list(&mut self, node: BagNode<'_>) -> bool {
        if !node.is_bag() || node.len() > LIST_NODES_MAX as u64 {
            return false;
        }
        if let Some(fits) = self.fits.get(&node.id()) {
            return *fits;
        }
        if marks::items(node).is_none() {
            return false;
        }
        let mut bytes = 0;
        let fits = node.stored_walk().enumerate().all(|(count, visited)| {
            bytes += visited.node.label().as_str().len();
            bytes += visited.node.stored_value().map_or(0, Value::encoded_bytes);
            count < LIST_NODES_MAX && bytes <= LIST_BYTES_MAX
        });
        self.fits.insert(node.id(), fits);
        fits
    }
}

/// Distinct paths, in the order in which they were found first.
#[derive(Default)]
pub struct Paths {
    pub list: Vec<Path<'static>>,
    /// All paths except the first. Most revisions touch only one path.
    others: BTreeSet<Path<'static>>,
}

impl Paths {
    fn contains(&self, path: &Path<'_>) -> bool {
        let path = path.borrowed();
        self.list.first() == Some(&path) || self.others.contains(&path)
    }

    fn add(&mut self, path: &Path<'_>) {
        if self.contains(path) {
            return;
        }
        let path = path.borrowed().into_owned();
        if !self.list.is_empty() {
            self.others.insert(path.clone());
        }
        self.list.push(path);
    }
}

/// Returns the value of a node as JSON, or the description of its attachment.
fn value_json(value: &Value, node: &BagNode<'_>) -> String {
    file_to_json(value, node.attributes()).unwrap_or_else(|| value_to_json(value))
}

/// A path has at most 64 steps, which bounds the recursion.
fn push_json(node: &BagNode<'_>, text: &mut String) {
    if let Some(value) = node.stored_value() {
        return text.push_str(&value_json(value, node));
    }
    let is_list = marks::items(*node).is_some();
    text.push(if is_list { '[' } else { '{' });
    for (at, child) in stored_children(node).enumerate() {
        if at > 0 {
            text.push(',');
        }
        if !is_list {
            text.push_str(&text_to_json(marks::key_of(
                child.label(),
                child.attributes(),
            )));
            text.push(':');
        }
        push_json(&child, text);
    }
    text.push(if is_list { ']' } else { '}' });
}
