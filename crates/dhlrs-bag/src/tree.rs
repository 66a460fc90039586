//! One version of the tree: the arena that stores the nodes, and the indexes for finding nodes without scanning.

use std::hash::{BuildHasher, Hasher};

use foldhash::quality::FixedState;
use triomphe::Arc;

use crate::{
    NodeId,
    arena::{Arena, SlotMut, SlotRef},
    children::{Children, Few, Listed},
    ids::{Ids, Run},
    pages::NONE,
    sequence::Sequences,
    shapes::Shapes,
    slot::{Held, Slot, VACANT, View},
};

pub(crate) const ROOT_SLOT: u32 = 0;

/// A read-only state of a tree, available through both [`Bag`](crate::Bag) and [`Snapshot`](crate::Snapshot).
///
/// Nodes are found by path, by label, by index and by id without scanning a bag. A read returns an overlay where there
/// is one; the `stored_` functions, rows and images leave overlays out.
///
/// Two trees are equal if they hold the same labels in the same order, with equal values,
/// attributes and resolvers; ids, revisions and overlays do not matter.
#[derive(Clone)]
pub struct Tree {
    pub(crate) slots: Arena,
    shapes: Shapes,
    pub(crate) sequences: Sequences,
    pub(crate) ids: Ids,
    hasher: FixedState,

    /// The number of stored nodes, excluding the root.
    pub(crate) nodes: u64,
    pub(crate) next_id: u64,
    pub(crate) next_overlay: u64,
    /// Whether an overlay was ever set.
    pub(crate) knows_overlays: bool,
    pub(crate) revision: u64,
}

/// The sibling after which a node is placed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Predecessor {
    First,
    After(u32),
    Last,
}

/// A child that was found by its label.
#[derive(Clone, Copy)]
pub(crate) struct FoundChild<'t> {
    pub(crate) at: u32,
    pub(crate) slot: SlotRef<'t>,
    /// The child's index, if the lookup happened to determine it.
    pub(crate) index: Option<usize>,
}

impl Tree {
    pub(crate) fn new(seed: u64) -> Self {
        let mut tree = Self {
            slots: Arena::new(),
            shapes: Shapes::default(),
            sequences: Sequences::new(),
            ids: Ids::new(),
            hasher: FixedState::with_seed(seed),

            nodes: 0,
            next_id: 1,
            next_overlay: 1,
            knows_overlays: false,
            revision: 0,
        };
        tree.add(Slot {
            held: Held::empty_bag(),
            ..VACANT.clone()
        });
        tree.nodes = 0;
        tree
    }

    pub(crate) fn node_count(&self) -> u64 {
        self.nodes
    }

    #[inline]
    pub(crate) fn slot(&self, at: u32) -> SlotRef<'_> {
        self.slots.get(at)
    }

    /// Returns the result of `edit`, or `None` if the slot does not exist.
    #[inline]
    pub(crate) fn edit<T>(
        &mut self,
        at: u32,
        edit: impl FnOnce(&mut SlotMut<'_>) -> T,
    ) -> Option<T> {
        self.slots.get_mut(at).as_mut().map(edit)
    }

    #[inline]
    pub(crate) fn children(&self, at: u32, view: View) -> Option<&Children> {
        self.slot(at).held(view).children()
    }

    /// Finds a child by its label, in O(1).
    #[inline]
    pub(crate) fn child(&self, at: u32, view: View, label: &str) -> Option<u32> {
        let children = self.children(at, view)?;
        let found = self.child_of(at, children, self.hash(label.as_bytes()), label)?;
        Some(found.at)
    }

    /// Finds the child with the given label among these children.
    #[inline]
    pub(crate) fn child_of(
        &self,
        bag: u32,
        children: &Children,
        hash: u32,
        label: &str,
    ) -> Option<FoundChild<'_>> {
        let mut slot = SlotRef::vacant();
        let (at, index) = children.find(bag, hash, |child| {
            slot = self.slot(child);
            *slot.label() == *label
        })?;
        Some(FoundChild { at, slot, index })
    }

    /// Finds a child by its index, in O(log n).
    pub(crate) fn child_at(&self, at: u32, view: View, index: i64) -> Option<u32> {
        let children = self.children(at, view)?;
        let index = match u64::try_from(index) {
            Ok(index) => index,
            Err(_) => (children.len() as u64).checked_sub(index.unsigned_abs())?,
        };
        children.at(at, &self.sequences, index)
    }

    pub(crate) fn by_id(&self, id: NodeId) -> Option<u32> {
        let hash = || self.hash(id.as_bytes());
        self.ids.find(id, hash, |at| self.slot(at).id() == id)
    }

    /// The index of a node in its bag, in O(log n).
    pub(crate) fn index_of(&self, at: u32) -> u64 {
        match self.few_around(at) {
            Some((bag, few)) => few.place_of(bag, at).unwrap_or(0) as u64,
            None => self.sequences.index_of(self.slot(at).leaf(), at),
        }
    }

    /// Returns the node's bag and its child list, if the list uses the small representation.
    fn few_around(&self, at: u32) -> Option<(u32, &Few)> {
        let slot = self.slot(at);
        if slot.leaf() != NONE {
            return None;
        }
        match &self.children(slot.parent(), self.view_of(at))?.listed {
            Listed::Few(few) => Some((slot.parent(), few)),
            Listed::Many(_) => None,
        }
    }

    /// Returns the sibling before a node.
    pub(crate) fn previous(&self, at: u32) -> Option<u32> {
        if let Some((bag, few)) = self.few_around(at) {
            return few.get(bag, few.place_of(bag, at)?.checked_sub(1)?);
        }
        let leaf = self.slot(at).leaf();
        let siblings = self.sequences.leaf(leaf);
        let place = siblings.iter().position(|own| *own == at)?;
        match place.checked_sub(1) {
            Some(place) => siblings.get(place).copied(),
            None => {
                let leaf = self.sequences.previous_leaf(leaf);
                self.sequences.leaf(leaf).last().copied()
            }
        }
    }

    /// The children of a node in order.
    pub(crate) fn list(&self, at: u32, view: View) -> impl Iterator<Item = u32> + '_ {
        let children = self.children(at, view).into_iter();
        children.flat_map(move |own| own.list(at, &self.sequences))
    }

    /// Returns the number of a node's ancestors; 0 for the root.
    pub(crate) fn depth(&self, at: u32) -> usize {
        self.around(at).count()
    }

    /// Returns a node's ancestors, from the parent up to the root.
    pub(crate) fn around(&self, at: u32) -> impl Iterator<Item = u32> + '_ {
        let parent = move |at: &u32| Some(self.slot(*at).parent()).filter(|parent| *parent != NONE);
        std::iter::successors(parent(&at), parent)
    }

    #[inline]
    pub(crate) fn hash(&self, bytes: &[u8]) -> u32 {
        hash_of(&self.hasher, bytes)
    }

    /// Returns whether a child belongs to its parent's stored content or to its parent's overlay. An overlay-only node
    /// may be listed among stored children.
    pub(crate) fn view_of(&self, at: u32) -> View {
        let slot = self.slot(at);
        let parent = self.slot(slot.parent());
        match parent.overlay() {
            Some(Held::Bag(_)) if slot.is_overlay() => View::Shown,
            _ => View::Stored,
        }
    }

    pub(crate) fn children_mut(slots: &mut Arena, at: u32, view: View) -> Option<&mut Children> {
        match slots.get_mut(at)?.into_held(view)? {
            Held::Bag(children) => Some(Arc::make_mut(children)),
            Held::Scalar(_) => None,
        }
    }

    /// Turns a node into a bag. The children must already refer to their parent and their leaves.
    pub(crate) fn put_children(&mut self, at: u32, view: View, children: Children) {
        let children = match children.listed {
            // Reserved slots and the order of items belong to one bag.
            Listed::Few(few) if children.room.left == 0 && !self.may_be_list(at, &few) => {
                self.shapes.share(few)
            }
            _ => Arc::new(children),
        };
        self.edit(at, |slot| slot.set_held(view, Held::Bag(children)));
    }

    /// Adds a node without a parent.
    pub(crate) fn add(&mut self, slot: Slot) -> u32 {
        let (id, nodes) = (slot.id, self.nodes);
        let at = self.put(slot);
        self.insert_id(id, at, nodes);
        at
    }

    /// Records the arena slot of the node with this id. `nodes` is the size of the tree.
    pub(crate) fn insert_id(&mut self, id: NodeId, at: u32, nodes: u64) {
        let hasher = &self.hasher;
        let hash = || hash_of(hasher, id.as_bytes());
        self.ids.insert(id, at, nodes, hash);
    }

    /// Adds a node. The node cannot be found by id until [`put_id`](Self::put_id) is called.
    pub(crate) fn put(&mut self, slot: Slot) -> u32 {
        self.nodes += u64::from(!slot.id.is_overlay());
        self.slots.push(slot)
    }

    /// Adds an id to the index. A consecutive id may instead be collected in `run`, which [`put_run`](Self::put_run)
    /// adds later.
    pub(crate) fn put_id(&mut self, run: &mut Run, id: NodeId, at: u32) {
        if run.extend(id, at) {
            return;
        }
        let begun = Run::begin(id, at, self.nodes);
        self.put_run(std::mem::replace(run, begun.unwrap_or_default()));
        if begun.is_none() {
            self.insert_id(id, at, self.nodes);
        }
    }

    pub(crate) fn put_run(&mut self, run: Run) {
        self.ids.insert_run(run);
    }

    /// See [`Ids::load_hashed`].
    pub(crate) fn load_hashed_ids(&mut self, entries: Vec<(u32, u32)>) -> Option<u32> {
        let mut ids = std::mem::replace(&mut self.ids, Ids::new());
        let repeated = ids.load_hashed(entries, |a, b| self.slot(a).id() == self.slot(b).id());
        self.ids = ids;
        repeated
    }

    /// Changes the id of a node.
    pub(crate) fn reidentify(&mut self, at: u32, id: NodeId) {
        let old = self.slot(at).id();
        if !self.ids.remove_if_counted(old, at) {
            let hash = self.hash(old.as_bytes());
            self.ids.remove_hashed(&mut [(hash, at)]);
        }
        self.insert_id(id, at, self.nodes);
        self.nodes += u64::from(old.is_overlay() && !id.is_overlay());
        self.edit(at, |slot| slot.set_id(id));
    }

    /// Frees a detached node and its descendants.
    pub(crate) fn discard(&mut self, at: u32) {
        self.discard_all(vec![at]);
    }

    /// Frees detached nodes, in reverse order.
    fn discard_all(&mut self, mut left: Vec<u32>) {
        let mut hashed = Vec::new();
        while let Some(at) = left.pop() {
            let slot = self.slot(at);
            let id = slot.id();
            let contents =
                [Some(slot.stored()), slot.overlay()].map(|held| held?.children().cloned());
            for children in contents.iter().flatten() {
                self.discard_list(at, children, &mut left);
            }
            if !self.ids.remove_if_counted(id, at) {
                hashed.push((self.hash(id.as_bytes()), at));
            }
            self.nodes -= u64::from(!id.is_overlay());
            self.slots.free(at);
        }
        self.ids.remove_hashed(&mut hashed);
    }

    /// Replaces the stored content of a node, and frees its former descendants.
    pub(crate) fn replace_stored(&mut self, at: u32, held: Held) {
        if let Some(old) = self.edit(at, |slot| slot.replace_stored(held)) {
            self.discard_held(at, &old);
        }
    }

    /// Frees all nodes in `held`, which was the content of the node `at`.
    pub(crate) fn discard_held(&mut self, at: u32, held: &Held) {
        let Some(children) = held.children() else {
            return;
        };
        let mut list = Vec::new();
        self.discard_list(at, children, &mut list);
        list.reverse();
        self.discard_all(list);
    }

    // Frees the order tree and the reserved slots of a child list. The caller is responsible for the children.
    fn discard_list(&mut self, bag: u32, children: &Children, list: &mut Vec<u32>) {
        list.extend(children.list(bag, &self.sequences));
        if let Listed::Many(many) = &children.listed {
            self.sequences.discard(many.order);
        }
        let mut room = children.room;
        while let Some(at) = room.take() {
            self.slots.free(at);
        }
    }
}

#[inline]
fn hash_of(hasher: &FixedState, bytes: &[u8]) -> u32 {
    let mut hasher = hasher.build_hasher();
    hasher.write(bytes);
    hasher.finish() as u32
}
