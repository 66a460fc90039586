//! A map from ids to bag nodes, stored in copy-on-write pages.

use std::collections::BTreeMap;

use dhlrs_bag::NodeId;
use dhlrs_feed::HomePath;
use hashbrown::hash_table::{Entry, HashTable};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use triomphe::Arc;

use crate::tree::new_slots::{Young, hash};
use crate::tree::node::Node;

/// The number of bag nodes per page. A page then fills 3 KiB, a size that allocators serve without waste.
const PAGE: usize = 21;
const _: () = assert!(size_of::<[Option<Node>; PAGE]>() + size_of::<usize>() <= 3 * 1024);
/// The maximum number of entries that [`NodeMap::age`] leaves in the index of new bag nodes.
const YOUNG_NODES_MAX: usize = 4096;
/// The maximum capacity that [`NodeMap::age`] reserves in the index of new bag nodes: about 1 MB.
const YOUNG_ROOM_NODES_MAX: usize = 32 * 1024;

/// All known bag nodes, and the children of each.
///
/// A look-up costs O(1), and a clone O(bag nodes / 21). After a clone, the first write to a page or an index copies it.
#[derive(Clone, Debug, Default)]
pub(crate) struct NodeMap {
    /// The storage slots of new bag nodes, which are looked up many times while events are applied. Slots are numbered
    /// across all pages.
    young: Arc<Young>,
    /// The storage slots of all other bag nodes.
    old: Arc<HashTable<Hashed>>,
    pages: Vec<Page>,
    /// Storage slots without a bag node.
    free: Vec<u32>,
    /// Whether a bag node's original parent bag may be missing or newer than the node. This happens when compaction
    /// drops the original parent bag of a moved node.
    may_lack_homes: bool,
}

type Page = Arc<[Option<Node>; PAGE]>;

/// An index entry: a bag node's storage slot, and part of the hash of the node's id. Storing the hash lets the index
/// grow without reading any bag node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Hashed {
    part: u32,
    slot: u32,
}

impl Hashed {
    fn new(id: &NodeId, slot: u32) -> Self {
        let part = (hash(id) >> 32) as u32;
        Self { part, slot }
    }

    /// The hash for the index, which looks at the lowest and at the highest bits.
    fn hash(&self) -> u64 {
        u64::from(self.part) << 32 | u64::from(self.part)
    }
}

/// The storage slot of a bag node in a list of children. The default is the end of the list.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Link(u32);

impl Default for Link {
    fn default() -> Self {
        Self(u32::MAX)
    }
}

/// The neighbours of a bag node in the list of its bag's children.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Siblings {
    previous: Link,
    next: Link,
}

fn node_at(pages: &[Page], slot: u32) -> Option<&Node> {
    pages.get(slot as usize / PAGE)?[slot as usize % PAGE].as_ref()
}

/// Copies a shared page. If inlined, this function would give each write a stack frame of 3 KB.
#[cold]
#[inline(never)]
fn unshare(page: &mut Page) {
    Arc::make_mut(page);
}

fn id_at(pages: &[Page], slot: u32) -> Option<NodeId> {
    node_at(pages, slot).map(|node| node.home.id())
}

impl NodeMap {
    pub(crate) fn len(&self) -> usize {
        self.pages.len() * PAGE - self.free.len()
    }

    #[inline]
    pub(crate) fn slot(&self, id: &NodeId) -> Option<u32> {
        self.young.get(id).or_else(|| self.old_slot(id))
    }

    /// Like `slot`, with a hint: `last` is the storage slot of the previously visited bag node. Siblings are usually
    /// adjacent, so a pass over a branch avoids most index reads and their cache misses.
    pub(crate) fn slot_after(&self, id: &NodeId, last: Option<u32>) -> Option<u32> {
        let is_it = |slot: &u32| id_at(&self.pages, *slot) == Some(*id);
        let next = || last.map(|last| last + 1).filter(is_it);
        self.young
            .get(id)
            .or_else(next)
            .or_else(|| self.old_slot(id))
    }

    #[inline(never)]
    fn old_slot(&self, id: &NodeId) -> Option<u32> {
        let sought = Hashed::new(id, 0);
        let is_it = |hashed: &Hashed| {
            hashed.part == sought.part && id_at(&self.pages, hashed.slot) == Some(*id)
        };
        self.old
            .find(sought.hash(), is_it)
            .map(|hashed| hashed.slot)
    }

    fn slot_of(&self, home: &HomePath) -> Option<u32> {
        let id = home.id();
        self.young.get(&id).or_else(|| {
            if let Some((bag, _)) = home.home().filter(|_| !self.may_lack_homes) {
                self.old_slot(&bag.id())?;
            }
            self.old_slot(&id)
        })
    }

    /// Like `get`, for a bag node that may be new. The children of a new bag are new too, so looking them up avoids a
    /// cache miss.
    pub(crate) fn find(&self, home: &HomePath) -> Option<&Node> {
        node_at(&self.pages, self.slot_of(home)?)
    }

    pub(crate) fn get(&self, id: &NodeId) -> Option<&Node> {
        node_at(&self.pages, self.slot(id)?)
    }

    pub(crate) fn get_mut(&mut self, id: &NodeId) -> Option<&mut Node> {
        self.at_mut(self.slot(id)?)
    }

    /// The bag node in a storage slot.
    pub(crate) fn at(&self, slot: u32) -> Option<&Node> {
        node_at(&self.pages, slot)
    }

    /// Returns the bag node in a storage slot. Until a node is removed, the slots are in the order of insertion.
    pub(crate) fn at_mut(&mut self, slot: u32) -> Option<&mut Node> {
        self.place(slot)?.as_mut()
    }

    pub(crate) fn contains_key(&self, id: &NodeId) -> bool {
        self.slot(id).is_some()
    }

    /// Replaces a bag node with a modified copy, or adds a new bag node without linking it to a parent.
    pub(crate) fn insert(&mut self, id: NodeId, node: Node) {
        match self.get_mut(&id) {
            Some(known) => *known = node,
            None => {
                let slot = self.add(id);
                self.put(slot, node);
            }
        }
    }

    /// Reserves capacity for the given bag nodes that are new. The tight loop lets cache misses overlap, and warms that
    /// part of the index for later lookups.
    pub(crate) fn make_room<'a>(&mut self, homes: impl Iterator<Item = &'a HomePath>) {
        // The children of a new bag need no look-up. A wrong count costs only time.
        let mut new_bag = None;
        let new = homes.filter(|home| {
            if new_bag.is_some() && home.home().map(|(bag, _)| bag.id()) == new_bag {
                return true;
            }
            let is_new = self.slot_of(home).is_none();
            new_bag = is_new.then(|| home.id());
            is_new
        });
        let new = new.count();
        if new > 0 {
            Arc::make_mut(&mut self.young).reserve(new);
        }
    }

    /// Returns the storage slot of the bag node, first creating the node and any missing bags on its creation path.
    pub(crate) fn slot_or_create(&mut self, home: &HomePath) -> u32 {
        if let Some(slot) = self.slot_of(home) {
            return slot;
        }
        // The recursion is bounded, because a `HomePath` has at most `DEPTH_MAX` steps.
        let bag = home.home().map(|(bag, _)| self.slot_or_create(bag));
        let slot = self.add(home.id());
        if let Some(place) = self.place(slot) {
            *place = Some(Node::new(home.clone()));
        }
        bag.and_then(|bag| self.link(bag, slot));
        slot
    }

    /// Removes a bag node that has no children.
    pub(crate) fn remove(&mut self, id: &NodeId) -> Option<Node> {
        let slot = self.slot(id)?;
        self.leave(self.get(id)?.parent()?, *id);
        if Arc::make_mut(&mut self.young).remove(id).is_none() {
            let gone = Hashed::new(id, slot);
            let entry =
                Arc::make_mut(&mut self.old).find_entry(gone.hash(), |hashed| *hashed == gone);
            entry.ok()?.remove();
        }
        self.may_lack_homes = true;
        self.free.push(slot);
        self.place(slot)?.take()
    }

    /// Adds a child to the bag in storage slot `bag`. The child cannot be looked up by id until [`NodeMap::index_all`]
    /// has run.
    pub(crate) fn load(&mut self, bag: u32, node: Node) {
        let slot = self.free_slot();
        self.put(slot, node);
        self.link(bag, slot);
    }

    /// Returns an empty storage slot for a new id.
    fn add(&mut self, id: NodeId) -> u32 {
        let slot = self.free_slot();
        Arc::make_mut(&mut self.young).insert(id, slot);
        slot
    }

    fn free_slot(&mut self) -> u32 {
        self.free.pop().unwrap_or_else(|| {
            // Memory runs out before there are 2^32 bag nodes.
            let first = (self.pages.len() * PAGE) as u32;
            self.pages.push(Arc::new([const { None }; PAGE]));
            self.free.extend((first + 1..first + PAGE as u32).rev());
            first
        })
    }

    fn put(&mut self, slot: u32, node: Node) {
        self.may_lack_homes |= node.was_moved();
        if let Some(place) = self.place(slot) {
            *place = Some(node);
        }
    }

    #[inline]
    fn place(&mut self, slot: u32) -> Option<&mut Option<Node>> {
        let page = self.pages.get_mut(slot as usize / PAGE)?;
        if !page.is_unique() {
            unshare(page);
        }
        Arc::get_mut(page)?.get_mut(slot as usize % PAGE)
    }

    /// Whether [`NodeMap::age`] has work to do.
    pub(crate) fn has_many_young(&self) -> bool {
        self.young.len() > YOUNG_NODES_MAX
    }

    /// Moves the new bag nodes to the index of old ones, if there are many. Call it between reductions.
    pub(crate) fn age(&mut self) {
        if !self.has_many_young() {
            return;
        }
        let (young, old) = (
            std::mem::take(&mut self.young),
            Arc::make_mut(&mut self.old),
        );
        old.reserve(young.len(), Hashed::hash);
        for (id, slot) in young.entries() {
            let new = Hashed::new(id, *slot);
            old.insert_unique(new.hash(), new, Hashed::hash);
        }
        // The next batch of an import is as large as this one.
        Arc::make_mut(&mut self.young).reserve(young.len().min(YOUNG_ROOM_NODES_MAX));
    }

    /// Rebuilds the index. Returns `None` if two bag nodes have the same id.
    pub(crate) fn index_all(&mut self) -> Option<()> {
        let id = |slot: u32| id_at(&self.pages, slot);
        let slots = 0..(self.pages.len() * PAGE) as u32;
        // Two tight loops let the cache misses overlap.
        let all: Vec<_> = slots
            .filter_map(|slot| Some(Hashed::new(&id(slot)?, slot)))
            .collect();
        let mut old = HashTable::with_capacity(all.len());
        for new in all {
            let is_it =
                |hashed: &Hashed| hashed.part == new.part && id(hashed.slot) == id(new.slot);
            match old.entry(new.hash(), is_it, Hashed::hash) {
                Entry::Occupied(_) => return None,
                Entry::Vacant(place) => _ = place.insert(new),
            }
        }
        (self.young, self.old) = (Arc::default(), Arc::new(old));
        Some(())
    }

    /// All children of a bag, dead or alive. Their order differs between replicas, and after a restart.
    pub(crate) fn children<'a>(&'a self, bag: &Node) -> impl Iterator<Item = &'a Node> + use<'a> {
        let linked = |link: Link| node_at(&self.pages, link.0);
        let first = bag.inside().and_then(|inside| linked(inside.first));
        std::iter::successors(first, move |child| linked(child.siblings.next))
    }

    /// The ids of [`NodeMap::children`].
    pub(crate) fn child_ids<'a>(&'a self, bag: &Node) -> impl Iterator<Item = NodeId> + use<'a> {
        self.children(bag).map(|child| child.home.id())
    }

    /// Links an unlinked bag node into the children of a bag. Returns `None` if `bag` or `child` is unknown.
    pub(crate) fn enter(&mut self, bag: NodeId, child: NodeId) -> Option<()> {
        self.link(self.slot(&bag)?, self.slot(&child)?)
    }

    fn link(&mut self, bag: u32, child: u32) -> Option<()> {
        let next = std::mem::replace(&mut self.at_mut(bag)?.inside_mut().first, Link(child));
        let previous = Link::default();
        self.at_mut(child)?.siblings = Siblings { previous, next };
        if let Some(next) = self.at_mut(next.0) {
            next.siblings.previous = Link(child);
        }
        Some(())
    }

    /// Takes a bag node out of the children of its bag.
    pub(crate) fn leave(&mut self, bag: NodeId, child: NodeId) -> Option<()> {
        let Siblings { previous, next } = std::mem::take(&mut self.get_mut(&child)?.siblings);
        if let Some(next) = self.at_mut(next.0) {
            next.siblings.previous = previous;
        }
        if let Some(previous) = self.at_mut(previous.0) {
            previous.siblings.next = next;
        } else {
            let slot = self.slot(&child)?;
            let first = &mut self.get_mut(&bag)?.inside_mut().first;
            // A bag node whose parent was unknown was never linked into a child list.
            if first.0 == slot {
                *first = next;
            }
        }
        Some(())
    }

    /// Returns the ids of the bag nodes that differ between the two maps or exist in only one, in arbitrary order.
    /// Skips shared pages.
    pub(crate) fn differing(
        &self,
        other: &Self,
        are_alike: impl Fn(&Node, &Node) -> bool,
    ) -> Vec<NodeId> {
        let (mut ids, mut elsewhere, mut found_elsewhere) = (Vec::new(), Vec::new(), 0);
        for at in 0..self.pages.len().max(other.pages.len()) {
            let both = self.pages.get(at).zip(other.pages.get(at));
            if both.is_some_and(|(ours, other)| Arc::ptr_eq(ours, other)) {
                continue;
            }
            // Most bag nodes have the same storage slot in both maps, and need no look-up.
            for slot in (at * PAGE) as u32..((at + 1) * PAGE) as u32 {
                let (ours, mut twin) = (self.at(slot), other.at(slot));
                let [id, other_id] = [ours, twin].map(|node| node.map(|node| node.home.id()));
                if id != other_id {
                    elsewhere.extend(other_id);
                    twin = id.and_then(|id| other.get(&id));
                    found_elsewhere += usize::from(twin.is_some());
                }
                let both = ours.zip(twin);
                ids.extend(id.filter(|_| !both.is_some_and(|(ours, twin)| are_alike(ours, twin))));
            }
        }
        if found_elsewhere < elsewhere.len() {
            ids.extend(elsewhere.iter().filter(|id| !self.contains_key(id)));
        }
        ids
    }

    /// Returns all ids, in arbitrary order.
    pub(crate) fn ids(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.nodes().map(|node| node.home.id())
    }

    /// The ids of the bag nodes for which `holds` is true, sorted.
    pub(crate) fn ids_where(&self, holds: impl Fn(&Node) -> bool) -> Vec<NodeId> {
        let nodes = self.nodes().filter(|node| holds(node));
        let mut ids: Vec<NodeId> = nodes.map(|node| node.home.id()).collect();
        ids.sort_unstable();
        ids
    }

    /// Returns all bag nodes, in arbitrary order.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = &Node> {
        self.pages.iter().flat_map(|page| page.iter().flatten())
    }

    /// All bag nodes, in the order of their ids.
    fn sorted(&self) -> Vec<&Node> {
        let mut nodes: Vec<&Node> = self.nodes().collect();
        nodes.sort_unstable_by_key(|node| node.home.id());
        nodes
    }
}

impl Serialize for NodeMap {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let sorted = self.sorted().into_iter();
        serializer.collect_map(sorted.map(|node| (node.home.id(), node)))
    }
}

impl<'de> Deserialize<'de> for NodeMap {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut map = Self::default();
        for (id, node) in BTreeMap::<NodeId, Node>::deserialize(deserializer)? {
            if node.home.id() != id {
                return Err(serde::de::Error::custom("a bag node under another id"));
            }
            map.insert(id, node);
        }
        Ok(map)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use dhlrs_bag::Label;

    use super::*;
    use crate::log::tail::tests::numbers_below;

    #[test]
    fn a_moved_bag_node_is_found_when_its_home_is_gone() {
        let child = |bag: &HomePath| bag.child(Label::new("a").unwrap(), 0).unwrap();
        let bag = child(&HomePath::root());
        let (moved, mut map) = (child(&bag), NodeMap::default());
        map.slot_or_create(&moved);
        map.index_all().unwrap();
        map.leave(bag.id(), moved.id()).unwrap();
        map.remove(&bag.id()).unwrap();
        assert!(map.find(&moved).is_some());
    }

    #[test]
    fn bag_nodes_of_any_age_are_found_and_listed_in_each_clone() {
        let root = HomePath::root();
        let home = |n: u64| {
            root.child(Label::new(&format!("n{n}")).unwrap(), 0)
                .unwrap()
        };
        let homes: Vec<HomePath> = (0..40_000).map(home).collect();
        let mut below = numbers_below(7);
        let (mut map, mut held, mut clones) = (NodeMap::default(), BTreeSet::new(), Vec::new());
        for _ in 0..12 {
            for _ in 0..6_000 {
                let home = &homes[below(40_000) as usize];
                if held.insert(home.id()) {
                    map.slot_or_create(home);
                } else {
                    held.remove(&home.id());
                    map.remove(&home.id()).unwrap();
                }
            }
            map.age();
            assert!(map.young.len() <= YOUNG_NODES_MAX);
            clones.push((map.clone(), held.clone()));
        }
        for (map, held) in clones {
            assert_eq!(map.len(), held.len() + 1);
            for home in &homes {
                let found = map.get(&home.id()).map(|node| &node.home);
                assert_eq!(found, held.contains(&home.id()).then_some(home));
            }
            let mut listed: Vec<NodeId> = map.child_ids(map.get(&root.id()).unwrap()).collect();
            listed.sort_unstable();
            assert!(listed.iter().eq(&held));
        }
    }
}
