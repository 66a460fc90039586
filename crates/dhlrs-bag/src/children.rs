//! The children of a bag. A small bag uses one array; a large bag uses a label index and an order tree.
//!
//! With an index and an order tree in every bag, `bench bag` spends half of a walk waiting for distant slots, and a
//! tenth of an update waiting for the order tree. The array also saves 10 bytes per leaf.

use std::sync::OnceLock;

use crate::{
    index::Index,
    list::ItemIndex,
    pages::NONE,
    sequence::{LEAF_CHILDREN_MAX, Sequences},
};

/// The maximum number of children that are kept in one array. This equals the capacity of one leaf of an order tree.
pub(crate) const FEW_MAX: usize = LEAF_CHILDREN_MAX;

/// The children of a bag, accessible by label and by position.
#[derive(Clone)]
pub(crate) struct Children {
    pub(crate) listed: Listed,
    /// Arena slots reserved for future children.
    pub(crate) room: Room,
    /// The order of the children as list items, computed on first use.
    pub(crate) items: OnceLock<Box<ItemIndex>>,
}

#[derive(Clone)]
pub(crate) enum Listed {
    Few(Few),
    Many(Many),
}

/// The representation for at most [`FEW_MAX`] children. There is no order tree, so the children do not record an order
/// tree leaf.
///
/// A child is stored as its distance from the bag's own slot, which most methods therefore take as `bag`. Records with the same
/// fields then have equal lists.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct Few {
    // The children in order, followed by the hashes of their labels in the same order. A label search, a walk and a
    // clone each touch one contiguous range of memory.
    numbers: Vec<u32>,
}

/// The representation for any number of children: a label index and an order tree.
#[derive(Clone)]
pub(crate) struct Many {
    /// The root of the children's order tree in `Sequences`.
    pub(crate) order: u32,
    pub(crate) len: u32,
    pub(crate) labels: Index,
}

/// A range of arena slots reserved for a bag's future children. The reservation keeps siblings adjacent in memory, even
/// if they are added one at a time.
#[derive(Clone, Copy, Default)]
pub(crate) struct Room {
    pub(crate) next: u32,
    pub(crate) left: u32,
}

impl Children {
    pub(crate) const fn new() -> Self {
        Self {
            listed: Listed::Few(Few {
                numbers: Vec::new(),
            }),
            room: Room { next: 0, left: 0 },
            items: OnceLock::new(),
        }
    }

    pub(crate) fn len(&self) -> usize {
        match &self.listed {
            Listed::Few(few) => few.len(),
            Listed::Many(many) => many.len as usize,
        }
    }

    /// Finds the child with `hash` that satisfies `is`. In a small bag, also returns its index.
    #[inline]
    pub(crate) fn find(
        &self,
        bag: u32,
        hash: u32,
        mut is: impl FnMut(u32) -> bool,
    ) -> Option<(u32, Option<usize>)> {
        match &self.listed {
            Listed::Few(few) => {
                let (offsets, hashes) = few.split();
                let child = |place: usize| Some(offsets.get(place)?.wrapping_add(bag));
                let place = find_position(hashes, hash, |place| child(place).is_some_and(&mut is))?;
                Some((child(place)?, Some(place)))
            }
            Listed::Many(many) => Some((many.labels.find(hash, is)?, None)),
        }
    }

    pub(crate) fn at(&self, bag: u32, sequences: &Sequences, index: u64) -> Option<u32> {
        match &self.listed {
            Listed::Few(few) => few.get(bag, usize::try_from(index).ok()?),
            Listed::Many(many) => {
                let (leaf, place) = sequences.at(many.order, index)?;
                sequences.leaf(leaf).get(place).copied()
            }
        }
    }

    /// Returns the first leaf of the order tree and the children in that leaf. In a small bag, the leaf is `NONE`.
    /// The children are relative to [`base_of`] the leaf.
    #[inline]
    pub(crate) fn first_leaf<'s>(&'s self, sequences: &'s Sequences) -> (u32, &'s [u32]) {
        match &self.listed {
            Listed::Few(few) => (NONE, few.split().0),
            Listed::Many(many) => {
                let leaf = sequences.first_leaf(many.order);
                (leaf, sequences.leaf(leaf))
            }
        }
    }

    /// Looks up the child at `index` in the order tree. Returns the child's leaf, all children in that leaf, and the
    /// child's position among them. An index at the end yields the last leaf.
    pub(crate) fn leaf_at<'s>(
        &'s self,
        sequences: &'s Sequences,
        index: u64,
    ) -> (u32, &'s [u32], usize) {
        let many = match &self.listed {
            Listed::Few(few) => {
                let place = usize::try_from(index).unwrap_or(usize::MAX);
                return (NONE, few.split().0, place.min(few.len()));
            }
            Listed::Many(many) => many,
        };
        match sequences.at(many.order, index) {
            Some((leaf, place)) => (leaf, sequences.leaf(leaf), place),
            None => {
                let leaf = sequences.last_leaf(many.order);
                let list = sequences.leaf(leaf);
                (leaf, list, list.len())
            }
        }
    }

    /// Returns all children, in order.
    pub(crate) fn list<'s>(
        &'s self,
        bag: u32,
        sequences: &'s Sequences,
    ) -> impl Iterator<Item = u32> + use<'s> {
        let (leaf, first) = self.first_leaf(sequences);
        let base = base_of(bag, leaf);
        let mut leaf = leaf;
        let others = std::iter::from_fn(move || {
            leaf = sequences.next_leaf(leaf);
            let children = sequences.leaf(leaf);
            (!children.is_empty()).then_some(children)
        });
        std::iter::once(first)
            .chain(others)
            .flatten()
            .map(move |offset| offset.wrapping_add(base))
    }
}

/// Returns the slot to which the numbers in a leaf of this bag are relative.
#[inline]
pub(crate) fn base_of(bag: u32, leaf: u32) -> u32 {
    if leaf == NONE { bag } else { 0 }
}

impl Few {
    pub(crate) fn of(bag: u32, children: &[u32], hashes: impl Iterator<Item = u32>) -> Self {
        Self {
            numbers: children
                .iter()
                .map(|child| child.wrapping_sub(bag))
                .chain(hashes)
                .collect(),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.numbers.len() / 2
    }

    /// Returns the distances of the children, and the hashes of their labels.
    #[inline]
    pub(crate) fn split(&self) -> (&[u32], &[u32]) {
        self.numbers.split_at(self.numbers.len() / 2)
    }

    /// The children in order.
    #[inline]
    pub(crate) fn list(&self, bag: u32) -> impl Iterator<Item = u32> {
        self.split()
            .0
            .iter()
            .map(move |offset| offset.wrapping_add(bag))
    }

    pub(crate) fn get(&self, bag: u32, place: usize) -> Option<u32> {
        Some(self.split().0.get(place)?.wrapping_add(bag))
    }

    pub(crate) fn place_of(&self, bag: u32, child: u32) -> Option<usize> {
        position(self.split().0, child.wrapping_sub(bag))
    }

    pub(crate) fn hash(&self) -> u32 {
        self.numbers
            .iter()
            .fold(0, |hash, number| hash.rotate_left(5) ^ number)
    }

    /// Inserts a child. The list must contain fewer than [`FEW_MAX`] children.
    pub(crate) fn insert(&mut self, bag: u32, place: usize, child: u32, hash: u32) {
        let len = self.len();
        let place = place.min(len);
        self.numbers.insert(place, child.wrapping_sub(bag));
        self.numbers.insert(len + 1 + place, hash);
    }

    pub(crate) fn remove(&mut self, bag: u32, child: u32) {
        if let Some(place) = self.place_of(bag, child) {
            self.numbers.remove(self.len() + place);
            self.numbers.remove(place);
        }
    }

    /// Updates the hash of a child's label.
    pub(crate) fn relabel(&mut self, bag: u32, child: u32, hash: u32) {
        let len = self.len();
        let place = self.place_of(bag, child);
        if let Some(own) = place.and_then(|place| self.numbers.get_mut(len + place)) {
            *own = hash;
        }
    }
}

impl Room {
    /// Returns how many arena slots a bag with this many children reserves at a time. A large bag reserves no extra
    /// slots, so its new children share a page with other new nodes. Otherwise a write after a snapshot would have to
    /// copy one more page.
    pub(crate) fn of(children: usize) -> u32 {
        match children {
            12..32 => 4,
            32..FEW_MAX => 8,
            _ => 1,
        }
    }

    pub(crate) fn take(&mut self) -> Option<u32> {
        self.left = self.left.checked_sub(1)?;
        let slot = self.next;
        self.next += 1;
        Some(slot)
    }
}

/// Returns the index of the first occurrence of `number`.
#[inline]
fn position(numbers: &[u32], number: u32) -> Option<usize> {
    const BLOCK: usize = 8;
    let (blocks, _) = numbers.as_chunks::<BLOCK>();
    // No early exit within a block, so that the comparison can be vectorised.
    let is_here = |own: &[u32; BLOCK]| own.iter().fold(false, |is, own| is | (*own == number));
    let passed = blocks.iter().take_while(|own| !is_here(own)).count() * BLOCK;
    let mut rest = numbers.get(passed..)?.iter();
    Some(passed + rest.position(|own| *own == number)?)
}

/// Returns the position of a number that satisfies `is`.
#[inline]
pub(crate) fn find_position(
    numbers: &[u32],
    number: u32,
    mut is: impl FnMut(usize) -> bool,
) -> Option<usize> {
    let mut from = 0;
    loop {
        let at = from + position(numbers.get(from..)?, number)?;
        if is(at) {
            return Some(at);
        }
        from = at + 1;
    }
}
