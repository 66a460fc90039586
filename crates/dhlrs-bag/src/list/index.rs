//! The cached item order of a list. The cache is built on first use, and then updated with each change.

use std::cmp::Ordering;

use triomphe::Arc;

use super::Rank;
use crate::Tree;
use crate::children::{Children, Few, Listed};
use crate::marks::{self, Shape};
use crate::slot::View;

/// The maximum number of items per chunk. A change after a snapshot copies one chunk, plus one pointer per other chunk.
const CHUNK_ITEMS_MAX: usize = 1_024;

/// The arena slots of a list's items, sorted by rank. Children without a valid item label are omitted.
#[derive(Clone)]
pub(crate) struct ItemIndex {
    // Invariant: no chunk is empty.
    chunks: Vec<Arc<Vec<u32>>>,
    len: usize,
    /// The number of items with a numeric label.
    numbered: usize,
}

impl ItemIndex {
    fn new(tree: &Tree, bag: u32, children: &Children) -> Self {
        let mut items = Vec::from_iter(
            children
                .list(bag, &tree.sequences)
                .filter(|at| tree.is_item(*at)),
        );
        items.sort_by(|a, b| tree.compare_items(*a, *b));
        let chunks = items.chunks(CHUNK_ITEMS_MAX);
        Self {
            chunks: chunks.map(|chunk| Arc::new(chunk.to_vec())).collect(),
            len: items.len(),
            numbered: items.iter().filter(|at| tree.is_numbered(**at)).count(),
        }
    }

    /// Returns the slots in a chunk, or an empty slice if the chunk does not exist.
    pub(crate) fn chunk(&self, chunk: usize) -> &[u32] {
        self.chunks.get(chunk).map_or(&[], |items| items)
    }

    pub(crate) fn len_before(&self, chunk: usize) -> usize {
        self.chunks
            .iter()
            .take(chunk)
            .map(|items| items.len())
            .sum()
    }

    /// Returns the chunk that contains the item at `index`, and the item's offset in that chunk.
    pub(crate) fn locate(&self, mut index: usize) -> (usize, usize) {
        for (chunk, items) in self.chunks.iter().enumerate() {
            if index < items.len() {
                return (chunk, index);
            }
            index -= items.len();
        }
        (self.chunks.len(), 0)
    }

    /// Returns the chunk and the offset at which an item is stored or would be inserted.
    fn search(&self, tree: &Tree, item: u32) -> (usize, usize) {
        let is_before = |other: &u32| tree.compare_items(*other, item).is_lt();
        let passed = self
            .chunks
            .partition_point(|items| items.last().is_some_and(is_before));
        let chunk = passed.min(self.chunks.len().saturating_sub(1));
        (chunk, self.chunk(chunk).partition_point(is_before))
    }

    fn insert(&mut self, (chunk, offset): (usize, usize), item: u32, is_numbered: bool) {
        self.numbered += usize::from(is_numbered);
        self.len += 1;
        let Some(items) = self.chunks.get_mut(chunk).map(Arc::make_mut) else {
            return self.chunks.push(Arc::new(vec![item]));
        };
        items.insert(offset, item);
        if items.len() > CHUNK_ITEMS_MAX {
            let rest = items.split_off(CHUNK_ITEMS_MAX / 2);
            self.chunks.insert(chunk + 1, Arc::new(rest));
        }
    }

    fn remove(&mut self, (chunk, offset): (usize, usize), item: u32, is_numbered: bool) {
        self.numbered -= usize::from(is_numbered);
        debug_assert_eq!(self.chunk(chunk).get(offset), Some(&item));
        self.len -= 1;
        if let Some(items) = self.chunks.get_mut(chunk).map(Arc::make_mut) {
            items.retain(|other| *other != item);
            if items.is_empty() {
                self.chunks.remove(chunk);
            }
        }
    }
}

impl Tree {
    /// Returns whether the bag is marked as a list and all its children have valid item labels.
    pub(crate) fn is_marked_list(&self, bag: u32, view: View) -> bool {
        self.marked_children(bag, view)
            .is_some_and(|children| match &children.listed {
                Listed::Few(few) => few.list(bag).all(|at| self.is_item(at)),
                Listed::Many(_) => self.item_index(bag, view).is_some(),
            })
    }

    /// Returns whether the bag is a marked list without numeric labels, so that a number is a position in it.
    pub(crate) fn has_positions(&self, bag: u32) -> bool {
        self.marked_children(bag, View::Shown)
            .is_some_and(|children| match &children.listed {
                Listed::Few(few) => few
                    .list(bag)
                    .all(|at| self.is_item(at) && !self.is_numbered(at)),
                Listed::Many(_) => self
                    .item_index(bag, View::Shown)
                    .is_some_and(|index| index.numbered == 0),
            })
    }

    /// Returns the order of a marked list. `None`: the tree order applies.
    pub(crate) fn item_index(&self, bag: u32, view: View) -> Option<&ItemIndex> {
        let children = self.marked_children(bag, view)?;
        // Most lists are short and already sorted. Save memory by not building an index for them.
        if let Listed::Few(few) = &children.listed
            && (!self.may_be_list(bag, few)
                || few
                    .list(bag)
                    .is_sorted_by(|a, b| self.compare_items(*a, *b).is_lt()))
        {
            return None;
        }
        let index = children
            .items
            .get_or_init(|| Box::new(ItemIndex::new(self, bag, children)));
        (index.len == children.len()).then_some(index)
    }

    /// Whether the first child has the label of an item. Only then can a small bag get an index.
    pub(crate) fn may_be_list(&self, bag: u32, few: &Few) -> bool {
        few.get(bag, 0).is_some_and(|first| self.is_item(first))
    }

    /// Returns the child that `#index` refers to.
    pub(crate) fn item_at(&self, bag: u32, view: View, index: i64) -> Option<u32> {
        let Some(items) = self.item_index(bag, view) else {
            return self.child_at(bag, view, index);
        };
        let index = if index < 0 {
            index + items.len as i64
        } else {
            index
        };
        let (chunk, offset) = items.locate(index.try_into().ok()?);
        items.chunk(chunk).get(offset).copied()
    }

    /// The inverse of [`item_at`](Self::item_at).
    pub(crate) fn index_of_item(&self, at: u32) -> u64 {
        let Some(items) = self.item_index(self.slot(at).parent(), self.view_of(at)) else {
            return self.index_of(at);
        };
        let (chunk, offset) = items.search(self, at);
        (items.len_before(chunk) + offset) as u64
    }

    pub(crate) fn previous_item(&self, at: u32) -> Option<u32> {
        let index = self.index_of_item(at).checked_sub(1)?;
        self.item_at(self.slot(at).parent(), self.view_of(at), index as i64)
    }

    /// Call after adding a child or changing its rank. The bag's children must not be shared with a
    /// snapshot.
    #[inline]
    pub(crate) fn index_item(&mut self, bag: u32, view: View, at: u32) {
        // Build the index in the writer. An index built by a reader belongs only to that reader's snapshot, so every
        // reader of a busy list would have to sort again.
        if !self.change_index(bag, view, at, ItemIndex::insert) {
            self.is_marked_list(bag, view);
        }
    }

    /// Call before removing a child or changing its rank.
    pub(crate) fn unindex_item(&mut self, bag: u32, view: View, at: u32) {
        self.is_marked_list(bag, view);
        // Unshare the children. Otherwise a snapshot could later build the shared index from the old rank.
        Self::children_mut(&mut self.slots, bag, view);
        self.change_index(bag, view, at, ItemIndex::remove);
    }

    /// Returns whether the bag has an index.
    #[inline]
    fn change_index(
        &mut self,
        bag: u32,
        view: View,
        at: u32,
        change: fn(&mut ItemIndex, (usize, usize), u32, bool),
    ) -> bool {
        let Some(index) = self.children(bag, view).and_then(|own| own.items.get()) else {
            return false;
        };
        if self.is_item(at)
            && let place = index.search(self, at)
            && let is_numbered = self.is_numbered(at)
            && let Some(children) = Self::children_mut(&mut self.slots, bag, view)
            && let Some(index) = children.items.get_mut()
        {
            change(index, place, at, is_numbered);
        }
        true
    }

    #[inline]
    fn marked_children(&self, bag: u32, view: View) -> Option<&Children> {
        let slot = self.slot(bag);
        let is_marked = Shape::of(&slot.extra()?.attributes) == Some(Shape::List);
        slot.held(view).children().filter(|_| is_marked)
    }

    fn is_item(&self, at: u32) -> bool {
        marks::is_item(self.slot(at).label())
    }

    fn is_numbered(&self, at: u32) -> bool {
        marks::is_number(self.slot(at).label())
    }

    pub(crate) fn compare_items(&self, a: u32, b: u32) -> Ordering {
        let [a, b] = [a, b].map(|at| self.slot(at));
        Rank::compare((a.label(), a.attributes()), (b.label(), b.attributes()))
    }
}
