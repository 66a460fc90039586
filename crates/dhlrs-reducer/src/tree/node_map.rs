//! A map from ids to bag nodes, stored in copy-on-write pages.

use std::borrow::Cow;
use std::collections::BTreeMap;

use dhlrs_bag::NodeId;
use dhlrs_feed::{HomePath, RecordField};
use hashbrown::hash_table::{Entry, HashTable};
use serde::ser::{Error, SerializeMap};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use triomphe::Arc;

use crate::log::rank::Rank;
use crate::tree::field_page::Stage;
use crate::tree::new_slots::{Young, hash};
use crate::tree::node::{Link, Node, Siblings};
use crate::tree::pages::{FieldSlots, Pages};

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
    /// The bag nodes of an image that is being loaded.
    unindexed: Vec<Hashed>,
    pub(crate) pages: Pages,
    /// The number of bag nodes.
    len: usize,
    /// The storage slots for the next bag nodes.
    free: Vec<u32>,
    /// Whether a bag node's original parent bag may be missing or newer than the node. This happens when compaction
    /// drops the original parent bag of a moved node.
    may_lack_homes: bool,
}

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

impl NodeMap {
    pub(crate) const fn len(&self) -> usize {
        self.len
    }

    /// Whether the original parent bag of each bag node is known. An unknown bag then has no known child.
    pub(crate) const fn knows_homes(&self) -> bool {
        !self.may_lack_homes
    }

    #[inline]
    pub(crate) fn slot(&self, id: &NodeId) -> Option<u32> {
        self.young.get(id).or_else(|| self.old_slot(id))
    }

    /// Like `slot`, with a hint: `last` is the storage slot of the previously visited bag node. Siblings are usually
    /// adjacent, so a pass over a branch in either direction avoids most index reads and their cache misses.
    pub(crate) fn slot_after(&self, id: &NodeId, last: Option<u32>) -> Option<u32> {
        let is_it = |slot: &u32| self.id_at(*slot) == Some(*id);
        let next =
            || last.and_then(|last| [last + 1, last.wrapping_sub(1)].into_iter().find(is_it));
        self.young
            .get(id)
            .or_else(next)
            .or_else(|| self.old_slot(id))
    }

    #[inline(never)]
    fn old_slot(&self, id: &NodeId) -> Option<u32> {
        let sought = Hashed::new(id, 0);
        let is_it =
            |hashed: &Hashed| hashed.part == sought.part && self.id_at(hashed.slot) == Some(*id);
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
        self.pages.get(self.slot_of(home)?)
    }

    pub(crate) fn get(&self, id: &NodeId) -> Option<&Node> {
        self.pages.get(self.slot(id)?)
    }

    pub(crate) fn get_mut(&mut self, id: &NodeId) -> Option<&mut Node> {
        self.at_mut(self.slot(id)?)
    }

    /// Like `get`, but a packed page stays packed.
    pub(crate) fn peek(&self, id: &NodeId) -> Option<Cow<'_, Node>> {
        let sought = Hashed::new(id, 0);
        let old = self.old.iter_hash(sought.hash());
        let old = old.filter(|hashed| hashed.part == sought.part);
        let slots = self.young.get(id).into_iter();
        let slots = slots.chain(old.map(|hashed| hashed.slot));
        slots
            .filter_map(|slot| self.pages.peek(slot))
            .find(|node| node.home.id() == *id)
    }

    #[inline]
    pub(crate) fn id_at(&self, slot: u32) -> Option<NodeId> {
        self.pages.id(slot)
    }

    pub(crate) fn ids_at(&self, fields: &FieldSlots) -> impl Iterator<Item = NodeId> {
        fields.iter().filter_map(|slot| self.id_at(slot))
    }

    /// The bag node in a storage slot.
    pub(crate) fn at(&self, slot: u32) -> Option<&Node> {
        self.pages.get(slot)
    }

    /// Returns the bag node in a storage slot, and unpacks its page for good.
    pub(crate) fn at_mut(&mut self, slot: u32) -> Option<&mut Node> {
        self.pages.get_mut(slot)?.as_mut()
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

    /// Lets a decoded bag node share the creation path of its original parent bag.
    pub(crate) fn share_home(&self, node: &mut Node) {
        if let Some(parent) = node.home_parent().and_then(|parent| self.get(&parent)) {
            node.home = node.home.sharing(&parent.home);
        }
    }

    /// Reserves capacity for the given bag nodes that are new, each with a number of fields. The tight loop lets cache
    /// misses overlap, and warms that part of the index for later lookups.
    pub(crate) fn make_room<'a>(&mut self, homes: impl Iterator<Item = (&'a HomePath, usize)>) {
        // The children of a new bag need no look-up. A wrong count costs only time.
        let mut new_bag = None;
        let new = homes.filter(|(home, _)| {
            if new_bag.is_some() && home.home().map(|(bag, _)| bag.id()) == new_bag {
                return true;
            }
            let is_new = self.slot_of(home).is_none();
            new_bag = is_new.then(|| home.id());
            is_new
        });
        let new: usize = new.map(|(_, fields)| 1 + fields).sum();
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
        if let Some(place) = self.pages.get_mut(slot) {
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
        self.len -= 1;
        let node = self.pages.get_mut(slot)?.take();
        if !self.pages.release(slot) {
            self.free.push(slot);
        }
        node
    }

    /// Adds the fields of a Record event to its bag. Neither the bag nor a field may have been known before the event.
    pub(crate) fn add_fields(
        &mut self,
        bag: NodeId,
        rank: Rank,
        fields: &[RecordField],
    ) -> Option<FieldSlots> {
        let (home, slots) = self.link_fields(self.slot(&bag)?, rank, fields, Stage::Dead)?;
        let young = Arc::make_mut(&mut self.young);
        for (field, slot) in fields.iter().zip(slots.iter()) {
            young.insert(home.child_id(&field.label), slot);
        }
        Some(slots)
    }

    /// Like [`NodeMap::load`], for visible fields. The bag must have no children yet.
    pub(crate) fn load_fields(
        &mut self,
        bag: u32,
        rank: Rank,
        fields: &[RecordField],
    ) -> Option<()> {
        let (home, slots) = self.link_fields(bag, rank, fields, Stage::Shown)?;
        let ids = fields.iter().map(|field| home.child_id(&field.label));
        let hashed = ids
            .zip(slots.iter())
            .map(|(id, slot)| Hashed::new(&id, slot));
        self.unindexed.extend(hashed);
        let bag = self.at_mut(bag)?;
        bag.living_children = slots.len();
        bag.inside_mut().order.extend(slots.iter());
        Some(())
    }

    fn link_fields(
        &mut self,
        bag: u32,
        rank: Rank,
        fields: &[RecordField],
        stage: Stage,
    ) -> Option<(HomePath, FieldSlots)> {
        let home = self.at(bag)?.home.clone();
        let slots = self.pages.add_fields((&home, rank), fields, stage);
        self.len += fields.len();
        self.at_mut(bag)?.inside_mut().first_field = Link(slots.iter().next()?);
        Some((home, slots))
    }

    /// Adds a child to the bag in storage slot `bag`, and returns the child's slot. The child cannot be looked up by id
    /// until [`NodeMap::index_all`] has run.
    pub(crate) fn load(&mut self, bag: u32, node: Node) -> u32 {
        self.pages.pack_surplus();
        let slot = self.free_slot();
        self.unindexed.push(Hashed::new(&node.home.id(), slot));
        self.put(slot, node);
        self.link(bag, slot);
        slot
    }

    /// Returns an empty storage slot for a new id.
    fn add(&mut self, id: NodeId) -> u32 {
        let slot = self.free_slot();
        Arc::make_mut(&mut self.young).insert(id, slot);
        slot
    }

    fn free_slot(&mut self) -> u32 {
        self.len += 1;
        self.free.pop().unwrap_or_else(|| {
            let first = self.pages.slots();
            self.pages.grow();
            self.free.extend((first + 1..self.pages.slots()).rev());
            first
        })
    }

    fn put(&mut self, slot: u32, node: Node) {
        self.may_lack_homes |= node.was_moved();
        if let Some(place) = self.pages.get_mut(slot) {
            *place = Some(node);
        }
    }

    /// Whether [`NodeMap::age`] has much work to do.
    pub(crate) fn has_grown(&self) -> bool {
        self.young.len() > YOUNG_NODES_MAX || self.pages.has_large_surplus()
    }

    /// Packs all pages. Clones then share the packed form.
    pub(crate) fn pack(&mut self) {
        self.pages.pack(usize::MAX);
    }

    /// Packs two maps that were loaded separately, and lets them share their equal parts.
    pub(crate) fn share_with(&mut self, other: &mut Self) {
        self.pack();
        other.pack();
        self.pages.share_with(&other.pages);
        if self.old.iter().eq(other.old.iter()) {
            self.old = other.old.clone();
        }
    }

    /// Packs surplus pages, and moves the new bag nodes to the index of old ones if there are many. Call it between reductions.
    pub(crate) fn age(&mut self) {
        self.pages.pack_surplus();
        if self.young.len() <= YOUNG_NODES_MAX {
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

    /// Builds the index of a loaded image. Returns `None` if two bag nodes have the same id.
    pub(crate) fn index_all(&mut self) -> Option<()> {
        debug_assert!(self.old.is_empty());
        let mut all = std::mem::take(&mut self.unindexed);
        let young = self.young.entries().iter();
        all.extend(young.map(|(id, slot)| Hashed::new(id, *slot)));
        let id = |slot: u32| self.id_at(slot);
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
    pub(crate) fn children<'a>(
        &'a self,
        bag: &Node,
    ) -> impl Iterator<Item = &'a Node> + Clone + use<'a> {
        let fields = self.linked(bag.inside().map(|inside| inside.first_field));
        fields.chain(self.other_children(bag))
    }

    /// The children of a bag, dead or alive, besides the fields that came with it.
    pub(crate) fn other_children<'a>(
        &'a self,
        bag: &Node,
    ) -> impl Iterator<Item = &'a Node> + Clone + use<'a> {
        self.linked(bag.inside().map(|inside| inside.first))
    }

    fn linked(&self, first: Option<Link>) -> impl Iterator<Item = &Node> + Clone {
        let first = first.and_then(|link| self.at(link.0));
        std::iter::successors(first, |child| self.at(child.siblings.next.0))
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
            let inside = self.get_mut(&bag)?.inside_mut();
            // A bag node whose parent was unknown was never linked into a child list.
            for first in [&mut inside.first_field, &mut inside.first] {
                if first.0 == slot {
                    *first = next;
                }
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
        // Most bag nodes have the same storage slot in both maps, and need no look-up.
        for slot in self.pages.unshared_slots(&other.pages) {
            let ours = self.pages.peek(slot);
            let mut twin = other.pages.peek(slot);
            let [id, other_id] =
                [&ours, &twin].map(|node| node.as_ref().map(|node| node.home.id()));
            if id != other_id {
                elsewhere.extend(other_id);
                twin = id.and_then(|id| other.peek(&id));
                found_elsewhere += usize::from(twin.is_some());
            }
            let both = ours.as_ref().zip(twin.as_ref());
            ids.extend(id.filter(|_| !both.is_some_and(|(ours, twin)| are_alike(ours, twin))));
        }
        if found_elsewhere < elsewhere.len() {
            ids.extend(elsewhere.iter().filter(|id| self.peek(id).is_none()));
        }
        ids
    }

    /// Returns all ids, in arbitrary order.
    pub(crate) fn ids(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.nodes().map(|node| node.home.id())
    }

    /// The ids of the bag nodes that are not [plain](Node::is_plain) and for which `holds` is true, sorted.
    pub(crate) fn unusual_ids(&self, holds: impl Fn(&Node) -> bool) -> Vec<NodeId> {
        let nodes = self.pages.unusual().filter(|node| holds(node));
        let mut ids: Vec<NodeId> = nodes.map(|node| node.home.id()).collect();
        ids.sort_unstable();
        ids
    }

    /// Returns all bag nodes, in arbitrary order. Packed pages stay packed.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = Cow<'_, Node>> {
        (0..self.pages.slots()).filter_map(|slot| self.pages.peek(slot))
    }
}

impl Serialize for NodeMap {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut sorted = Vec::with_capacity(self.len());
        sorted.extend(
            (0..self.pages.slots())
                .filter_map(|slot| Some((self.pages.peek(slot)?.home.id(), slot))),
        );
        sorted.sort_unstable();
        let mut map = serializer.serialize_map(Some(sorted.len()))?;
        for (id, slot) in sorted {
            let node = self.pages.peek(slot);
            let node = node.ok_or_else(|| Error::custom("a bag node is missing"))?;
            map.serialize_entry(&id, &node)?;
        }
        map.end()
    }
}

impl<'de> Deserialize<'de> for NodeMap {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut nodes = Vec::from_iter(BTreeMap::<NodeId, Box<Node>>::deserialize(deserializer)?);
        // Bag nodes that were created together pack well, and are used together.
        nodes.sort_by_cached_key(|(_, node)| node.origin.assertions().first().copied());
        let mut map = Self::default();
        for (id, mut node) in nodes {
            if node.home.id() != id {
                return Err(serde::de::Error::custom(
                    "a bag node is stored under the wrong id",
                ));
            }
            map.share_home(&mut node);
            map.insert(id, *node);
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
            map.pages.pack(below(500) as usize);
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
