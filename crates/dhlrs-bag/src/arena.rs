//! The arena that stores the nodes of a tree. Nodes refer to each other by slot number, so snapshots can share pages.
//!
//! Reads borrow values without IO, each attempt of a write forks the tree in O(1), and browsers run the same code. A
//! storage engine on disk would therefore need a second tree.

mod dictionary;
mod page;
mod slot_mut;
mod slot_ref;

use std::sync::LazyLock;

use triomphe::Arc;

use self::page::{ALL_FREE, EMPTY_PAGE, PAGE_SLOTS, Page};
pub(crate) use self::{slot_mut::SlotMut, slot_ref::SlotRef};
use crate::{
    footprint::NODE_BYTES,
    pages::{NONE, Pages},
    slot::Slot,
};

const PAGE: u32 = PAGE_SLOTS as u32;

/// Stands in for each page whose nodes were all removed, so that other data can use their memory.
static FREE_PAGE: LazyLock<Arc<[Page; 1]>> = LazyLock::new(|| {
    Arc::new([Page {
        free: ALL_FREE,
        ..Page::default()
    }])
});

/// The slots of a tree. A clone costs O(1).
#[derive(Clone)]
pub(crate) struct Arena {
    pages: Pages<Page, 1>,
    len: u32,
    /// The numbers of the pages that have free slots. `None`: no slot was ever freed.
    roomy: Option<Arc<Vec<u32>>>,
    /// The estimated memory of all nodes.
    pub(crate) memory_bytes: u64,
}

/// Reads slots, and remembers the last page: the next node of a walk is nearly always adjacent.
#[derive(Clone, Copy)]
pub(crate) struct Reader<'a> {
    arena: &'a Arena,
    /// The number of the first slot in `page`.
    first: u32,
    page: &'a Page,
}

impl Arena {
    pub(crate) fn new() -> Self {
        Self {
            pages: Pages::new(),
            len: 0,
            roomy: None,
            memory_bytes: 0,
        }
    }

    /// A slot that does not exist reads as vacant.
    #[inline]
    pub(crate) fn get(&self, at: u32) -> SlotRef<'_> {
        SlotRef::new(self.page(at), (at % PAGE) as usize)
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, at: u32) -> Option<SlotMut<'_>> {
        Some(SlotMut::new(
            self.pages.get_mut(at / PAGE)?,
            (at % PAGE) as usize,
            &mut self.memory_bytes,
        ))
    }

    /// Returns a reader that starts on the page of the slot `at`.
    #[inline]
    pub(crate) fn reader(&self, at: u32) -> Reader<'_> {
        // `NONE` is on the last page, whose numbers would wrap around to the first page.
        let at = at.min(NONE - PAGE);
        Reader {
            arena: self,
            first: at - at % PAGE,
            page: self.page(at),
        }
    }

    /// Returns the slot that [`Arena::push`] will use.
    pub(crate) fn next_slot(&self) -> u32 {
        let first = self
            .roomy
            .as_ref()
            .and_then(|pages| pages.last())
            .map(|page| page * PAGE);
        first.map_or(self.len, |first| {
            first + self.page(first).free.trailing_zeros()
        })
    }

    /// Stores a node in a free or a new slot.
    #[inline]
    pub(crate) fn push(&mut self, slot: Slot) -> u32 {
        let at = self.take_free().unwrap_or_else(|| self.grow(1));
        self.put(at, slot);
        at
    }

    /// Stores a node in a vacant slot.
    #[inline]
    pub(crate) fn put(&mut self, at: u32, slot: Slot) {
        if let Some(vacant) = self.get_mut(at) {
            vacant.fill(slot);
        }
    }

    #[inline]
    pub(crate) fn take_free(&mut self) -> Option<u32> {
        let roomy = self.roomy.as_mut()?;
        let number = *roomy.last()?;
        let page = self.pages.get_mut(number)?;
        let place = page.free.trailing_zeros();
        page.free &= !(1 << place);
        self.memory_bytes += NODE_BYTES;
        if page.free == 0 {
            Arc::make_mut(roomy).pop();
        }
        Some(number * PAGE + place)
    }

    pub(crate) fn free(&mut self, at: u32) {
        let Some(page) = self.pages.get_mut(at / PAGE) else {
            return;
        };
        SlotMut::new(page, (at % PAGE) as usize, &mut self.memory_bytes).vacate();
        self.memory_bytes -= NODE_BYTES;
        if page.free == 0 {
            Arc::make_mut(self.roomy.get_or_insert_default()).push(at / PAGE);
        }
        page.free |= 1 << (at % PAGE);
        if page.free == ALL_FREE {
            self.pages.set_page(at / PAGE, FREE_PAGE.clone());
        }
    }

    /// Adds at most one page of contiguous vacant slots, and returns the first.
    #[inline]
    pub(crate) fn grow(&mut self, slots: u32) -> u32 {
        debug_assert!(slots <= PAGE);
        let first = self.len;
        // 2^32 nodes need 200 GiB, so memory runs out before slot numbers do.
        if first >= NONE - 3 * PAGE {
            return NONE;
        }
        self.len += slots;
        self.memory_bytes += u64::from(slots) * NODE_BYTES;
        if self.len > self.pages.len() * PAGE {
            self.add_page(first.saturating_sub(1));
        }
        first
    }

    // If inlined, this function would give each insertion a stack frame of several pages.
    #[inline(never)]
    fn add_page(&mut self, last_slot: u32) {
        self.pages.push(Page::after(self.page(last_slot)));
    }

    #[inline]
    fn page(&self, at: u32) -> &Page {
        self.pages.get(at / PAGE).unwrap_or(&EMPTY_PAGE)
    }
}

impl<'a> Reader<'a> {
    #[inline]
    pub(crate) fn get(&mut self, at: u32) -> SlotRef<'a> {
        let mut place = at.wrapping_sub(self.first);
        if place >= PAGE {
            *self = self.arena.reader(at);
            place = at % PAGE;
        }
        SlotRef::new(self.page, place as usize)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use dhlrs_process_testkit::Random;

    use super::*;
    use crate::{
        Label, NodeId, Value, marks,
        slot::{Held, extra},
    };

    /// With a small `variety`, neighbours share entries. With a large one, each cell needs its own.
    fn slot(random: &mut Random, variety: u64) -> Slot {
        let attributes = marks::attribute("a", random.roll(9) as i64);
        Slot {
            held: Held::Scalar(Value::Int(random.roll(1000) as i64)),
            extra: extra(attributes, None).filter(|_| random.roll(variety) > 1),
            label: Label::new(&random.roll(variety).to_string()).unwrap(),
            parent: random.roll(variety) as u32,
            leaf: if random.one_in(5) { 7 } else { NONE },
            id: match random.roll(3000) {
                0 => NodeId::overlay(1),
                1 => NodeId::counted(1 << 40),
                _ => NodeId::counted((1 << 40) - 1 - random.roll(100 * variety)),
            },
            revision: u64::from(u32::MAX) + random.roll(variety),
        }
    }

    #[test]
    fn emptied_pages_hold_no_memory_and_are_used_again() {
        let mut random = Random::new(1);
        let mut arena = Arena::new();
        for _ in 0..2 {
            let mut slots = Vec::new();
            for _ in 0..3 * PAGE {
                slots.push(arena.next_slot());
                assert_eq!(slots.last(), Some(&arena.push(slot(&mut random, 40))));
            }
            slots.into_iter().for_each(|at| arena.free(at));
            assert_eq!((arena.len, arena.memory_bytes), (3 * PAGE, 0));
            assert!(std::ptr::eq(arena.page(0), arena.page(2 * PAGE)));
        }
    }

    #[test]
    fn each_clone_holds_the_same_nodes_as_a_map() {
        for variety in [3, 40, 100_000] {
            let mut random = Random::new(variety);
            let mut arena = Arena::new();
            let mut map = BTreeMap::<u32, Slot>::new();
            let mut clones = Vec::new();
            for step in 0..10_000 {
                let new = slot(&mut random, variety);
                let at = random.roll(200) as u32;
                if !map.contains_key(&at) {
                    assert!(map.insert(arena.push(new.clone()), new).is_none());
                } else if random.one_in(3) {
                    arena.free(at);
                    map.remove(&at);
                } else {
                    map.insert(at, new.clone());
                    let mut old = arena.get_mut(at).unwrap();
                    old.set_label(new.label);
                    old.set_id(new.id);
                    old.set_revision(new.revision);
                    old.set_parent(new.parent, new.leaf);
                    old.set_extra(new.extra);
                    old.replace_stored(new.held);
                }
                if step % 100 == 0 {
                    clones.push((arena.clone(), map.clone()));
                }
            }
            assert!(arena.len <= 200, "free slots are used again");
            for (arena, map) in clones {
                let mut reader = arena.reader(NONE);
                for (at, slot) in map {
                    let read = reader.get(at);
                    assert_eq!(
                        (read.id(), read.label(), read.revision()),
                        (slot.id, &slot.label, slot.revision)
                    );
                    assert_eq!((read.parent(), read.leaf()), (slot.parent, slot.leaf));
                    assert_eq!(read.stored().scalar(), slot.held.scalar());
                    assert_eq!(
                        read.attributes(),
                        &slot.extra.unwrap_or_default().attributes
                    );
                }
            }
        }
    }
}
