//! Read-only handles to bag nodes, and lookup by path.

use std::fmt;

use dhlrs_path::{Path, Step};

#[cfg(feature = "formats")]
use crate::branch::RowRef;
use crate::{
    Attributes, Label, NodeId, ResolverRef, Rows, Tree, Value, Walk,
    arena::SlotRef,
    pages::NONE,
    slot::{Held, View},
    tree::ROOT_SLOT,
    walk::Cursor,
};

/// A read-only handle to one node of a tree. It is cheap to copy.
#[derive(Clone, Copy)]
pub struct BagNode<'a> {
    pub(crate) tree: &'a Tree,
    pub(crate) at: u32,
    pub(crate) slot: SlotRef<'a>,
}

impl Tree {
    /// Returns the root: a bag without a label.
    pub fn root(&self) -> BagNode<'_> {
        self.seen(ROOT_SLOT)
    }

    /// Returns the node at a path, which may contain any kind of step. A query at the end of the path is ignored.
    ///
    /// A label step costs O(1), and an index step O(log n). The steps `#a=t` and `#=t` scan the children.
    pub fn node(&self, path: &Path<'_>) -> Option<BagNode<'_>> {
        if let Some(labels) = path.plain_labels() {
            let mut node = self.root();
            for label in labels {
                node = node.child(label)?;
            }
            return Some(node);
        }
        let mut at = ROOT_SLOT;
        for step in path.steps() {
            at = self.step(at, View::Shown, &step)?;
        }
        Some(self.seen(at))
    }

    /// Like [`node`](Self::node), but finds the stored bag node, and ignores overlays on it and above it.
    pub fn stored_node(&self, path: &Path<'_>) -> Option<BagNode<'_>> {
        self.root().stored_node(path)
    }

    /// Returns the node with this id. O(1).
    pub fn node_by_id(&self, id: NodeId) -> Option<BagNode<'_>> {
        self.by_id(id).map(|at| self.seen(at))
    }

    /// Returns the value at a path. `None` if the node is missing or is a bag, or if the path is invalid.
    pub fn get(&self, path: &str) -> Option<&Value> {
        let path = Path::parse(path).ok()?;
        match path.query() {
            None => self.node(&path)?.value(),
            Some(query) => {
                let node = self.node(&path)?;
                let mut names = query.names();
                let name = names.next()?;
                match names.next() {
                    None => node.attribute(&name),
                    Some(_) => None,
                }
            }
        }
    }

    /// Returns the number of nodes, excluding the root and overlays. O(1).
    pub fn len(&self) -> u64 {
        self.node_count()
    }

    /// Returns whether the tree contains only the root.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The revision of the last change.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    pub(crate) fn seen(&self, at: u32) -> BagNode<'_> {
        BagNode {
            tree: self,
            at,
            slot: self.slot(at),
        }
    }

    pub(crate) fn step(&self, at: u32, view: View, step: &Step<'_>) -> Option<u32> {
        match step {
            Step::Label(label) => self.child(at, view, label),
            Step::Displaced { label, hex } => {
                let child = self.child(at, view, &format!("{label}~{hex}"))?;
                displaced(self.slot(child)).map(|_| child)
            }
            Step::Index(index) => self.item_at(at, view, *index),
            Step::Attribute { name, text } => self.list(at, view).find(|child| {
                let value = self.slot(*child).attributes().get(name);
                value.is_some_and(|value| value.prints_as(text))
            }),
            Step::Value(text) => self.list(at, view).find(|child| {
                let value = self.slot(*child).held(view).scalar();
                value.is_some_and(|value| value.prints_as(text))
            }),
            Step::Parent => Some(self.slot(at).parent()).filter(|parent| *parent != NONE),
        }
    }

    pub(crate) fn path_of(&self, at: u32) -> Path<'static> {
        self.path_along(&self.way_to(at))
    }

    /// Returns the arena slots of the node and its ancestors, ending with the root.
    pub(crate) fn way_to(&self, at: u32) -> Vec<SlotRef<'_>> {
        let way = std::iter::once(at).chain(self.around(at));
        way.map(|at| self.slot(at)).collect()
    }

    pub(crate) fn path_along(&self, way: &[SlotRef<'_>]) -> Path<'static> {
        // The last slot is the root, which has no label.
        let way = way.split_last().map_or(way, |(_, way)| way).iter().rev();
        let is_displaced = way.clone().any(|slot| displaced(*slot).is_some());
        let path = is_displaced.then(|| path_of_displaced(way.clone().copied()));
        // Every edit enforces the path limits, so these labels form a valid path.
        let labels = || Path::from_labels(way.map(|slot| slot.label().as_str()));
        path.flatten().or_else(|| labels().ok()).unwrap_or_default()
    }
}

fn path_of_displaced<'s>(way: impl Iterator<Item = SlotRef<'s>>) -> Option<Path<'static>> {
    let mut path = Path::default();
    for slot in way {
        let step = match displaced(slot) {
            Some(shared) => {
                let shared = Path::from_labels([shared]).ok()?;
                let step = format!("{shared}~{}", slot.id());
                Path::parse(&step).ok()?.into_owned()
            }
            None => Path::from_labels([slot.label().as_str()]).ok()?,
        };
        path = path.join(&step).ok()?;
    }
    Some(path)
}

/// Returns the original label of a displaced node, whose current label is `label~ID`.
fn displaced(slot: SlotRef<'_>) -> Option<&str> {
    const HEX_DIGITS: usize = 32;
    let end = slot.label().len().checked_sub(HEX_DIGITS + 1)?;
    let (label, hex) = slot.label().split_at_checked(end)?;
    (hex.strip_prefix('~')? == slot.id().to_string()).then_some(label)
}

impl<'a> BagNode<'a> {
    /// Returns the node's id.
    #[inline]
    pub fn id(&self) -> NodeId {
        self.slot.id()
    }

    /// The node's label. It is empty for the root.
    #[inline]
    pub fn label(&self) -> &'a Label {
        self.slot.label()
    }

    /// Returns the node's visible scalar or list, which is its overlay if it has one. `None` for a bag.
    #[inline]
    pub fn value(&self) -> Option<&'a Value> {
        self.slot.held(View::Shown).scalar()
    }

    /// Returns the stored scalar or list, ignoring any overlay. `None` for a bag.
    #[inline]
    pub fn stored_value(&self) -> Option<&'a Value> {
        self.slot.stored().scalar()
    }

    /// Whether the node's visible content is a bag.
    #[inline]
    pub fn is_bag(&self) -> bool {
        matches!(self.slot.held(View::Shown), Held::Bag(_))
    }

    /// Returns the node's attributes.
    pub fn attributes(&self) -> &'a Attributes {
        self.slot.attributes()
    }

    /// The value of one attribute.
    pub fn attribute(&self, name: &str) -> Option<&'a Value> {
        self.attributes().get(name)
    }

    /// Returns the resolver that supplies the node's value.
    pub fn resolver(&self) -> Option<&'a ResolverRef> {
        self.slot.resolver()
    }

    /// Returns the revision of the node's last change. This covers its value, attributes, resolver, label and position,
    /// and adding, removing, moving or renaming a child.
    pub fn revision(&self) -> u64 {
        self.slot.revision()
    }

    /// Returns whether the node exists only as an overlay. Such a node is never logged or exported.
    pub fn is_overlay(&self) -> bool {
        self.slot.is_overlay()
    }

    /// Whether the bag node has an overlay, with or without stored content beneath it.
    pub fn has_overlay(&self) -> bool {
        self.slot.is_overlay() || self.slot.overlay().is_some()
    }

    /// The node's index in its bag, from 0. The root has index 0. O(log n).
    pub fn index(&self) -> u64 {
        self.tree.index_of(self.at)
    }

    /// The number of visible children.
    pub fn len(&self) -> u64 {
        let children = self.slot.held(View::Shown).children();
        children.map_or(0, |children| children.len() as u64)
    }

    /// Whether the node has no visible children.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the number of stored descendants. O(n).
    pub fn nodes(&self) -> u64 {
        self.tree.nodes_in(self.at)
    }

    /// Returns the node's children, in order.
    pub fn children(&self) -> impl Iterator<Item = BagNode<'a>> + use<'a> {
        let tree = self.tree;
        tree.list(self.at, View::Shown).map(|at| tree.seen(at))
    }

    /// Returns the child with this label. O(1).
    #[inline]
    pub fn child(&self, label: &str) -> Option<BagNode<'a>> {
        let children = self.slot.held(View::Shown).children()?;
        let hash = self.tree.hash(label.as_bytes());
        let found = self.tree.child_of(self.at, children, hash, label)?;
        Some(BagNode {
            tree: self.tree,
            at: found.at,
            slot: found.slot,
        })
    }

    /// Like [`Tree::stored_node`], but the path is relative to this node.
    pub fn stored_node(&self, path: &Path<'_>) -> Option<BagNode<'a>> {
        let mut node = *self;
        if let Some(labels) = path.plain_labels() {
            for label in labels {
                node = node.stored(node.tree.child(node.at, View::Stored, label)?)?;
            }
            return Some(node);
        }
        for step in path.steps() {
            node = node.stored(node.tree.step(node.at, View::Stored, &step)?)?;
        }
        Some(node)
    }

    fn stored(&self, at: u32) -> Option<BagNode<'a>> {
        let node = self.tree.seen(at);
        (!node.is_overlay()).then_some(node)
    }

    /// Returns the child at this index. An index below 0 counts from the end. O(log n).
    pub fn child_at(&self, index: i64) -> Option<BagNode<'a>> {
        let at = self.tree.child_at(self.at, View::Shown, index)?;
        Some(self.tree.seen(at))
    }

    /// Returns the parent bag; `None` for the root.
    pub fn parent(&self) -> Option<BagNode<'a>> {
        let parent = self.slot.parent();
        (parent != NONE).then(|| self.tree.seen(parent))
    }

    /// Returns the node's ancestors, from the parent up to the root.
    pub fn ancestors(&self) -> impl Iterator<Item = BagNode<'a>> + use<'a> {
        let tree = self.tree;
        tree.around(self.at).map(|at| tree.seen(at))
    }

    /// Returns the number of the node's ancestors; 0 for the root.
    pub fn depth(&self) -> usize {
        self.tree.depth(self.at)
    }

    /// Returns the node's path, with a label for each step. O(depth).
    pub fn path(&self) -> Path<'static> {
        self.tree.path_of(self.at)
    }

    /// Walks the visible descendants in pre-order, excluding the node itself.
    pub fn walk(&self) -> Walk<'a> {
        Walk::new(Cursor::new(self.tree, self.at, View::Shown))
    }

    /// Returns all stored descendants in pre-order, ignoring overlays on the bag node and below it.
    pub fn stored_walk(&self) -> Walk<'a> {
        Walk::new(Cursor::new(self.tree, self.at, View::Stored))
    }

    /// Returns the number of stored children; 0 for a leaf. O(1); O(n) in a tree that holds overlays.
    pub fn stored_len(&self) -> u64 {
        if !self.tree.knows_overlays {
            return self.len();
        }
        let stored = self.tree.list(self.at, View::Stored);
        stored
            .filter(|child| !self.tree.slot(*child).is_overlay())
            .count() as u64
    }

    /// Returns the stored descendants as branch rows, in pre-order and without overlays.
    pub fn rows(&self) -> Rows<'a> {
        Rows::new(Cursor::new(self.tree, self.at, View::Stored))
    }

    /// Returns the rows, borrowed instead of copied.
    #[cfg(feature = "formats")]
    pub(crate) fn row_refs(&self) -> impl Iterator<Item = RowRef<'a>> + use<'a> {
        let mut rows = self.rows();
        std::iter::from_fn(move || rows.next_ref())
    }
}

impl PartialEq for BagNode<'_> {
    /// Whether both are the same node of the same tree in memory.
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self.tree, other.tree) && self.at == other.at
    }
}

impl fmt::Debug for BagNode<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BagNode")
            .field("id", &self.id())
            .field("path", &self.path())
            .field("value", &self.value())
            .finish_non_exhaustive()
    }
}
