//! Bulk load: nodes arrive in pre-order and are appended to their bags. A bag's child order and label index are built
//! as the children arrive, and are attached to the bag after its last child.
//!
//! With an ordinary insert for each node, reading JSON takes three times as long as in `serde_json`. The loader checks
//! only that labels are unique, so its caller must check depth, paths, sizes and counts first.

use std::fmt;

use triomphe::Arc;

use crate::{
    Label, NodeId, Tree, Value,
    children::{Children, FEW_MAX, Few, Listed, Many, Room, find_position},
    ids::Run,
    index::Index,
    pages::NONE,
    sequence::LEAF_CHILDREN_MAX,
    slot::{Extra, Held, Slot, View},
};

/// Bulk-loads nodes into a tree. The tree must not be read before [`Loader::finish`].
pub(crate) struct Loader {
    // One entry per depth visited. Entries from `depth` on are finished, and kept to reuse their allocations.
    bags: Vec<Filling>,
    depth: usize,
    ids: Run,
    /// The hash and the arena slot of each id that is no counter. The caller indexes them at the end. `None`: the loader
    /// indexes each id at once.
    pub(crate) unindexed: Option<Vec<(u32, u32)>>,
}

/// A node to be loaded.
pub(crate) struct Loaded {
    pub(crate) id: NodeId,
    pub(crate) label: Label,
    /// The node's value; `None` for a bag.
    pub(crate) value: Option<Value>,
    pub(crate) extra: Option<Arc<Extra>>,
    pub(crate) revision: u64,
}

/// A bag whose children are being loaded.
struct Filling {
    bag: u32,
    view: View,
    len: u32,
    /// The child count of the previous bag, as a size hint: adjacent bags are often similar.
    expected: usize,
    room: Room,
    /// The label hashes of a small bag, in insertion order.
    hashes: Vec<u32>,
    /// The label index of a large bag.
    labels: Index,
    /// The leaf that is being filled with `children`. Small bags use no leaf.
    leaf: u32,
    children: Vec<u32>,
    /// The leaves before the current leaf.
    leaves: Vec<u32>,
}

impl Loader {
    /// Begins to append nodes to `bag`.
    pub(crate) fn new(tree: &mut Tree, bag: u32, view: View) -> Self {
        let mut filling = Filling::new();
        filling.begin(bag, view);
        if let Some(own) = tree.children(bag, view).cloned() {
            filling.room = own.room;
            let there: Vec<u32> = own.list(bag, &tree.sequences).collect();
            if let Listed::Many(many) = own.listed {
                tree.sequences.discard(many.order);
            }
            for child in there {
                let hash = tree.hash(tree.slot(child).label().as_bytes());
                filling.note(child, hash, |_| false);
                let leaf = filling.list(tree, child);
                tree.edit(child, |slot| slot.set_leaf(leaf));
            }
        }
        Self {
            bags: vec![filling],
            depth: 1,
            ids: Run::default(),
            unindexed: None,
        }
    }

    /// Returns the number of bags that could be the next node's parent: 1 for the target bag, plus each open bag below
    /// it.
    pub(crate) fn depth(&self) -> usize {
        self.depth
    }

    /// Returns the open bag that is `depth` levels below the target bag.
    #[cfg(feature = "json")]
    pub(crate) fn bag(&self, depth: usize) -> Option<u32> {
        let open = self.bags.get(..self.depth)?;
        open.get(depth).map(|filling| filling.bag)
    }

    /// Returns whether a node with this id has been loaded, and is not among the `unindexed` ones.
    pub(crate) fn has(&self, tree: &Tree, id: NodeId) -> bool {
        self.ids.has(id) || tree.by_id(id).is_some()
    }

    /// Appends a node to the open bag at `depth`, and closes the deeper bags. Returns `false` and inserts nothing
    /// if the label is taken or no bag is open at that depth.
    ///
    /// The node's id must be unique in the tree.
    pub(crate) fn push(&mut self, tree: &mut Tree, depth: usize, node: Loaded) -> bool {
        self.close_to(tree, depth + 1);
        let Some(filling) = self.bags.get_mut(depth).filter(|_| depth < self.depth) else {
            return false;
        };
        let hash = tree.hash(node.label.as_bytes());
        let at = tree.slots.next_slot();
        let is_there = |own: u32| *tree.slot(own).label() == node.label;
        if !filling.note(at, hash, is_there) {
            return false;
        }
        let leaf = filling.list(tree, at);
        let parent = filling.bag;
        let is_bag = node.value.is_none();
        tree.put(Slot {
            id: node.id,
            label: node.label,
            // A bag receives its children when it is closed.
            held: Held::Scalar(node.value.unwrap_or(Value::Null)),
            extra: node.extra,
            revision: node.revision,
            parent,
            leaf,
        });
        match &mut self.unindexed {
            Some(unindexed) if node.id.counter().is_none() => {
                unindexed.push((tree.hash(node.id.as_bytes()), at))
            }
            _ => tree.put_id(&mut self.ids, node.id, at),
        }
        if is_bag {
            self.open(at);
        }
        true
    }

    /// Closes all open bags.
    pub(crate) fn finish(mut self, tree: &mut Tree) {
        self.close_to(tree, 0);
        tree.put_run(self.ids);
    }

    fn open(&mut self, bag: u32) {
        if self.depth == self.bags.len() {
            self.bags.push(Filling::new());
        }
        if let Some(filling) = self.bags.get_mut(self.depth) {
            filling.begin(bag, View::Stored);
            self.depth += 1;
        }
    }

    fn close_to(&mut self, tree: &mut Tree, depth: usize) {
        while self.depth > depth {
            self.depth -= 1;
            if let Some(filling) = self.bags.get_mut(self.depth) {
                filling.end(tree);
            }
        }
    }
}

impl Filling {
    fn new() -> Self {
        Self {
            bag: NONE,
            view: View::Stored,
            len: 0,
            expected: 0,
            room: Room::default(),
            hashes: Vec::new(),
            labels: Index::new(),
            leaf: NONE,
            children: Vec::new(),
            leaves: Vec::new(),
        }
    }

    fn begin(&mut self, bag: u32, view: View) {
        self.expected = self.len as usize;
        (self.bag, self.view, self.len) = (bag, view, 0);
        self.room = Room::default();
    }

    /// Records the label of the next child. Returns `false` if `is` identifies an existing child with the same
    /// label.
    fn note(&mut self, child: u32, hash: u32, is: impl Fn(u32) -> bool) -> bool {
        if self.leaf != NONE {
            return self.labels.insert_new(hash, child, is);
        }
        let is_at = |place: usize| self.children.get(place).is_some_and(|own| is(*own));
        let is_new = find_position(&self.hashes, hash, is_at).is_none();
        if is_new {
            self.hashes.push(hash);
        }
        is_new
    }

    /// Appends a child, and returns its leaf.
    fn list(&mut self, tree: &mut Tree, child: u32) -> u32 {
        if self.leaf == NONE && self.children.len() == FEW_MAX {
            self.widen(tree, child);
        }
        self.len += 1;
        if self.leaf != NONE {
            if self.children.len() == LEAF_CHILDREN_MAX {
                self.end_leaf(tree);
            }
            if self.children.is_empty() {
                self.leaf = tree.sequences.empty_leaf();
            }
        }
        self.children.push(child);
        self.leaf
    }

    // Switches to the large-bag representation, including the child that exceeded the limit.
    fn widen(&mut self, tree: &mut Tree, child: u32) {
        self.labels = Index::with_room(self.expected);
        let children = self.children.iter().chain([&child]);
        for (own, hash) in children.zip(self.hashes.drain(..)) {
            self.labels.insert(hash, *own);
        }
        let leaf = tree.sequences.empty_leaf();
        for own in &self.children {
            tree.edit(*own, |slot| slot.set_leaf(leaf));
        }
        self.leaf = leaf;
    }

    fn end_leaf(&mut self, tree: &mut Tree) {
        tree.sequences.fill_leaf(self.leaf, &self.children);
        self.leaves.push(self.leaf);
        self.children.clear();
    }

    fn end(&mut self, tree: &mut Tree) {
        let listed = if self.leaf == NONE {
            Listed::Few(Few::of(self.bag, &self.children, self.hashes.drain(..)))
        } else {
            self.end_leaf(tree);
            let mut labels = std::mem::replace(&mut self.labels, Index::new());
            labels.shrink();
            Listed::Many(Many {
                order: tree.sequences.join(std::mem::take(&mut self.leaves)),
                len: self.len,
                labels,
            })
        };
        self.children.clear();
        self.leaf = NONE;
        let room = self.room;
        tree.put_children(
            self.bag,
            self.view,
            Children {
                listed,
                room,
                ..Children::new()
            },
        );
    }
}

impl fmt::Debug for Loader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Loader")
            .field("depth", &self.depth)
            .finish_non_exhaustive()
    }
}
