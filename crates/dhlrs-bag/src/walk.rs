//! Pre-order walks that track their position by index, so that a reader can resume after a pause.

use crate::{
    BagNode, Row, Tree,
    arena::{Reader, SlotRef},
    branch::RowRef,
    children::{Children, base_of},
    list::ItemIndex,
    pages::NONE,
    slot::{Held, View},
};

/// A node visited by a walk.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Visited<'a> {
    /// The depth below the walk's starting bag: 0 for a direct child, 1 for a grandchild, and so on.
    pub depth: u16,
    /// The node.
    pub node: BagNode<'a>,
}

/// The saved position of a walk. It does not borrow the tree. In the same [`Snapshot`], a walk resumes exactly where it
/// stopped. If the tree has changed, the position is approximate.
///
/// [`Snapshot`]: crate::Snapshot
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct WalkPosition {
    // The index of the next child in each open bag, outermost first.
    pub(crate) next: Vec<u64>,
}

/// A pre-order walk over the visible descendants of a bag. It does not recurse, and costs O(1) per node.
#[derive(Clone)]
pub struct Walk<'a> {
    cursor: Cursor<'a>,
}

/// Everything stored in a bag, as the rows of a [`Branch`](crate::Branch).
#[derive(Clone)]
pub struct Rows<'a> {
    cursor: Cursor<'a>,
}

impl<'a> Walk<'a> {
    pub(crate) fn new(cursor: Cursor<'a>) -> Self {
        Self { cursor }
    }

    /// Makes the walk visit the items of bags marked as lists in list order. Call this before the first step, and
    /// before `resume`.
    #[doc(hidden)]
    #[must_use]
    pub fn in_list_order(mut self) -> Self {
        let Cursor {
            tree, base, view, ..
        } = self.cursor;
        self.cursor.is_in_list_order = true;
        self.cursor.open[0] = Open::in_list_order(tree, base, view, 0);
        self
    }

    /// Skips the descendants of the bag node that was yielded last.
    pub fn skip_inside(&mut self) {
        self.cursor.skip_inside();
    }

    /// The current position, for resuming later.
    pub fn pause(&self) -> WalkPosition {
        self.cursor.pause()
    }

    /// Resumes the walk at `position`.
    pub fn resume(mut self, position: &WalkPosition) -> Self {
        self.cursor.resume(position);
        self
    }
}

impl<'a> Iterator for Walk<'a> {
    type Item = Visited<'a>;

    #[inline]
    fn next(&mut self) -> Option<Visited<'a>> {
        let (depth, at, slot) = self.cursor.advance()?;
        let tree = self.cursor.tree;
        Some(Visited {
            depth,
            node: BagNode { tree, at, slot },
        })
    }

    fn fold<B, F: FnMut(B, Visited<'a>) -> B>(self, init: B, mut f: F) -> B {
        let tree = self.cursor.tree;
        self.cursor.fold_slots(init, |total, depth, at, slot| {
            let node = BagNode { tree, at, slot };
            f(total, Visited { depth, node })
        })
    }
}

impl<'a> Rows<'a> {
    pub(crate) fn new(cursor: Cursor<'a>) -> Self {
        Self { cursor }
    }

    /// The current position, for resuming later.
    pub fn pause(&self) -> WalkPosition {
        self.cursor.pause()
    }

    /// Resumes the rows at `position`.
    pub fn resume(mut self, position: &WalkPosition) -> Self {
        self.cursor.resume(position);
        self
    }
}

impl<'a> Rows<'a> {
    /// Returns the next row without copying it.
    #[inline]
    pub(crate) fn next_ref(&mut self) -> Option<RowRef<'a>> {
        let (depth, _, slot) = self.cursor.advance()?;
        Some(RowRef {
            depth,
            label: slot.label(),
            value: slot.stored().scalar(),
            attributes: slot.attributes(),
            resolver: slot.resolver(),
        })
    }
}

impl Iterator for Rows<'_> {
    type Item = Row;

    fn next(&mut self) -> Option<Row> {
        self.next_ref().map(RowRef::to_row)
    }
}

impl PartialEq for Tree {
    fn eq(&self, other: &Self) -> bool {
        let same = |a: SlotRef<'_>, b: SlotRef<'_>| {
            a.label() == b.label()
                && a.stored().scalar() == b.stored().scalar()
                && a.attributes() == b.attributes()
                && a.resolver() == b.resolver()
        };
        let (a, b) = (self.root(), other.root());
        let mut mine = Cursor::new(self, a.at, View::Stored);
        let mut theirs = Cursor::new(other, b.at, View::Stored);
        if !same(self.slot(a.at), other.slot(b.at)) || self.len() != other.len() {
            return false;
        }
        loop {
            match (mine.next(), theirs.next()) {
                (None, None) => return true,
                (Some((depth, a)), Some((other_depth, b))) => {
                    if depth != other_depth || !same(self.slot(a), other.slot(b)) {
                        return false;
                    }
                }
                _ => return false,
            }
        }
    }
}

impl Eq for Tree {}

impl std::fmt::Debug for Tree {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Tree")
            .field("revision", &self.revision())
            .field("attributes", self.root().attributes())
            .field("rows", &self.root().rows().collect::<Vec<_>>())
            .finish_non_exhaustive()
    }
}

/// Iterates over the nodes' arena slots in pre-order.
#[derive(Clone)]
pub(crate) struct Cursor<'a> {
    tree: &'a Tree,
    view: View,
    base: u32,
    open: Vec<Open<'a>>,
    slots: Reader<'a>,
    /// Whether the most recently visited node is the innermost open bag.
    is_inside_last: bool,
    is_in_list_order: bool,
}

// A bag whose children are being visited.
#[derive(Clone)]
pub(crate) struct Open<'a> {
    /// The current leaf of the order tree; `NONE` in a small bag.
    leaf: u32,
    /// The children in the current leaf, or all children of a small bag.
    list: &'a [u32],
    rest: &'a [u32],
    /// The slot to which the numbers in `list` are relative.
    base: u32,
    /// The item order, if the walk uses list order. `leaf` is then a chunk index.
    items: Option<&'a ItemIndex>,
}

impl<'a> Open<'a> {
    #[inline]
    fn new(tree: &'a Tree, slots: Reader<'a>, bag: u32, children: Option<&'a Children>) -> Self {
        let first = children.map(|own| own.first_leaf(&tree.sequences));
        let (leaf, list) = first.unwrap_or((NONE, &[]));
        let base = base_of(bag, leaf);
        tree.warm(slots, base, list);
        Self {
            leaf,
            list,
            rest: list,
            base,
            items: None,
        }
    }

    // Starts before the child at this index, or at the end.
    pub(crate) fn at(tree: &'a Tree, at: u32, view: View, index: u64) -> Self {
        let children = tree.children(at, view);
        let place = children.map(|own| own.leaf_at(&tree.sequences, index));
        let (leaf, list, place) = place.unwrap_or((NONE, &[], 0));
        Self {
            leaf,
            list,
            rest: list.get(place..).unwrap_or_default(),
            base: base_of(at, leaf),
            items: None,
        }
    }

    /// Like [`at`](Self::at), but uses list order for a bag that is marked as a list.
    pub(crate) fn in_list_order(tree: &'a Tree, at: u32, view: View, index: u64) -> Self {
        let items = match tree.item_index(at, view) {
            Some(items) => items,
            None if index == 0 => {
                return Self::new(tree, tree.slots.reader(at), at, tree.children(at, view));
            }
            None => return Self::at(tree, at, view, index),
        };
        let (chunk, offset) = items.locate(index as usize);
        let list = items.chunk(chunk);
        Self {
            leaf: chunk as u32,
            list,
            rest: list.get(offset..).unwrap_or_default(),
            base: 0,
            items: Some(items),
        }
    }

    /// Returns the child that precedes the child at this index.
    pub(crate) fn child_before(
        &self,
        tree: &Tree,
        bag: u32,
        view: View,
        index: u64,
    ) -> Option<u32> {
        let index = index.checked_sub(1)?.try_into().ok()?;
        match self.items {
            Some(_) => tree.item_at(bag, view, index),
            None => tree.child_at(bag, view, index),
        }
    }

    #[inline]
    pub(crate) fn next(&mut self, tree: &'a Tree) -> Option<u32> {
        if self.rest.is_empty() && !self.next_leaf(tree) {
            return None;
        }
        let (child, rest) = self.rest.split_first()?;
        self.rest = rest;
        Some(child.wrapping_add(self.base))
    }

    fn next_leaf(&mut self, tree: &'a Tree) -> bool {
        if self.leaf == NONE {
            return false;
        }
        let (leaf, list) = match self.items {
            Some(items) => (self.leaf + 1, items.chunk(self.leaf as usize + 1)),
            None => {
                let leaf = tree.sequences.next_leaf(self.leaf);
                (leaf, tree.sequences.leaf(leaf))
            }
        };
        let Some(first) = list.first() else {
            return false;
        };
        tree.warm(tree.slots.reader(*first), 0, list);
        (self.leaf, self.list, self.rest) = (leaf, list, list);
        true
    }

    pub(crate) fn next_index(&self, tree: &Tree) -> u64 {
        let passed = (self.list.len() - self.rest.len()) as u64;
        if let Some(items) = self.items {
            return items.len_before(self.leaf as usize) as u64 + passed;
        }
        match self.list.first() {
            Some(first) if self.leaf != NONE => tree.sequences.index_of(self.leaf, *first) + passed,
            _ => passed,
        }
    }
}

impl Tree {
    // Prefetches the child lists of these bags, so that their cache misses overlap. The first two children indicate
    // whether the list contains bags with lists of their own.
    #[inline]
    fn warm(&self, mut slots: Reader<'_>, base: u32, children: &[u32]) {
        let mut inside = |offset: &u32| slots.get(offset.wrapping_add(base)).stored().children();
        let [first, second, ..] = children else {
            return;
        };
        let Some(first) = inside(first) else { return };
        if inside(second).is_some_and(|second| std::ptr::eq(first, second)) {
            return;
        }
        let bags = children.iter().filter_map(inside);
        let firsts = bags.filter_map(|own| own.first_leaf(&self.sequences).1.first());
        std::hint::black_box(firsts.fold(0, |all, own| all ^ own));
    }
}

impl<'a> Cursor<'a> {
    pub(crate) fn new(tree: &'a Tree, base: u32, view: View) -> Self {
        Self {
            tree,
            view,
            base,
            open: vec![Open::new(
                tree,
                tree.slots.reader(base),
                base,
                tree.children(base, view),
            )],
            slots: tree.slots.reader(base),
            is_inside_last: false,
            is_in_list_order: false,
        }
    }

    pub(crate) fn skip_inside(&mut self) {
        if std::mem::take(&mut self.is_inside_last) {
            self.open.pop();
        }
    }

    pub(crate) fn pause(&self) -> WalkPosition {
        WalkPosition {
            next: (self.open.iter().map(|open| open.next_index(self.tree))).collect(),
        }
    }

    pub(crate) fn resume(&mut self, position: &WalkPosition) {
        self.open.clear();
        self.is_inside_last = false;
        let mut bag = self.base;
        for (level, next) in position.next.iter().enumerate() {
            let open = match self.is_in_list_order {
                true => Open::in_list_order(self.tree, bag, self.view, *next),
                false => Open::at(self.tree, bag, self.view, *next),
            };
            let inside = open.child_before(self.tree, bag, self.view, *next);
            self.open.push(open);
            let is_last = level + 1 == position.next.len();
            match inside {
                Some(last) if !is_last => bag = last,
                _ => break,
            }
        }
    }
}

impl Iterator for Cursor<'_> {
    type Item = (u16, u32);

    fn next(&mut self) -> Option<(u16, u32)> {
        let (depth, at, _) = self.advance()?;
        Some((depth, at))
    }
}

impl<'a> Cursor<'a> {
    /// Returns the next node's depth, slot number and slot.
    #[inline]
    pub(crate) fn advance(&mut self) -> Option<(u16, u32, SlotRef<'a>)> {
        loop {
            let depth = self.open.len().checked_sub(1)?;
            let Some(at) = self.open.last_mut()?.next(self.tree) else {
                self.open.pop();
                continue;
            };
            let slot = self.slots.get(at);
            if self.view == View::Stored && slot.is_overlay() {
                continue;
            }
            let held = slot.held(self.view);
            self.is_inside_last = matches!(held, Held::Bag(_));
            if self.is_inside_last {
                self.open.push(match self.is_in_list_order {
                    true => Open::in_list_order(self.tree, at, self.view, 0),
                    false => Open::new(self.tree, self.slots, at, held.children()),
                });
            }
            return Some((depth as u16, at, slot));
        }
    }

    /// Folds over the remaining nodes in the same order as `advance`, without saving and restoring the cursor between
    /// leaves.
    fn fold_slots<B>(self, init: B, mut f: impl FnMut(B, u16, u32, SlotRef<'a>) -> B) -> B {
        let Self {
            tree,
            view,
            mut open,
            mut slots,
            is_in_list_order,
            ..
        } = self;
        let mut total = init;
        'bags: while let Some(depth) = open.len().checked_sub(1) {
            let own = &mut open[depth];
            let base = own.base;
            let mut rest = own.rest.iter();
            while let Some(offset) = rest.next() {
                let at = offset.wrapping_add(base);
                let slot = slots.get(at);
                if view == View::Stored && slot.is_overlay() {
                    continue;
                }
                total = f(total, depth as u16, at, slot);
                if let Held::Bag(children) = slot.held(view) {
                    own.rest = rest.as_slice();
                    open.push(if is_in_list_order {
                        Open::in_list_order(tree, at, view, 0)
                    } else {
                        Open::new(tree, slots, at, Some(children))
                    });
                    continue 'bags;
                }
            }
            if !own.next_leaf(tree) {
                open.pop();
            }
        }
        total
    }
}
