//! Diff and undo: the ops that turn one tree into another, and back.
//!
//! Matching children by id before their labels would find moves between bags, but two trees that were built separately
//! have equal ids for different nodes.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    AttributesWrite, BRANCH_NODES_MAX, Bag, Branch, Change, Content, Label, NodeId, Op, Placed,
    ResolverWrite, Tree,
    apply::Applier,
    arena::SlotRef,
    slot::{Held, View},
    tree::ROOT_SLOT,
    walk::Cursor,
};

impl Tree {
    /// Returns the ops that turn this tree into another: `apply(diff(a, b), a) == b`.
    ///
    /// Children are matched by label, or failing that by id, which yields a rename. A node that moved to another bag is
    /// removed and recreated. As few siblings as possible are moved. The ops are valid only for the current state.
    /// Overlays are ignored. O(n log n) in the size of both trees.
    pub fn diff(&self, to: &Tree) -> Vec<Op> {
        self.diff_slots(to, [ROOT_SLOT; 2], None)
    }

    /// Like [`Tree::diff`], but only for the node `id`. Returns `None` if either tree lacks the node.
    ///
    /// A bag's content is replaced as a whole if the bag becomes empty, or if removing and adding children individually
    /// would exceed `ops_max` ops.
    #[doc(hidden)]
    pub fn diff_at(&self, to: &Tree, id: NodeId, ops_max: usize) -> Option<Vec<Op>> {
        Some(self.diff_slots(to, [self.by_id(id)?, to.by_id(id)?], Some(ops_max)))
    }

    fn diff_slots(&self, to: &Tree, [old, new]: [u32; 2], ops_max: Option<usize>) -> Vec<Op> {
        let mut differ = Differ {
            from: self,
            to,
            next_id: self.next_id,
            ops: Vec::new(),
            ops_max,
        };
        let mut left = Vec::from_iter(differ.node(old, new));
        while let Some(pair) = left.pop() {
            differ.bag(&pair, &mut left);
        }
        differ.ops
    }

    /// Returns the ops that undo `ops`. Call this before applying `ops` to this tree. Removed bag nodes are restored
    /// with their old ids; overlays are not restored.
    ///
    /// O(n) in the bag nodes that the ops remove.
    pub fn undo(&self, ops: &[Op]) -> Vec<Op> {
        let mut tree = self.clone();
        let mut undone = Vec::new();
        for op in ops {
            undone.push(tree.undo_one(op));
            Applier::quiet(&mut tree, self.revision).run(std::slice::from_ref(op));
        }
        undone.into_iter().rev().flatten().collect()
    }

    fn undo_one(&self, op: &Op) -> Vec<Op> {
        let stored = |id: NodeId| {
            let at = self.by_id(id)?;
            (!self.slot(at).is_overlay()).then_some(at)
        };
        let undone = match op {
            Op::Insert { id, .. } if self.by_id(*id).is_none() => {
                Some(vec![Op::Remove { id: *id }])
            }
            Op::Insert { .. } | Op::Invalidate { .. } => None,
            Op::Write { id, content, .. } => {
                stored(*id).map(|at| self.write_back(at, content.is_some()))
            }
            Op::Remove { id } => stored(*id).map(|at| {
                let mut ops = vec![self.insert_back(at)];
                self.insert_inside(at, &mut ops);
                ops
            }),
            Op::Move { id, .. } | Op::Rename { id, .. } => {
                stored(*id).filter(|at| *at != ROOT_SLOT).map(|at| {
                    let slot = self.slot(at);
                    vec![Op::Move {
                        id: *id,
                        parent: self.slot(slot.parent()).id(),
                        after: self.stored_previous(at),
                        label: slot.label().clone(),
                    }]
                })
            }
            Op::Sort { id, order } => stored(*id).map(|_| {
                let mut back: Vec<(u32, u32)> = order.iter().copied().zip(0..).collect();
                back.sort_unstable();
                let order = back.into_iter().map(|(_, now)| now).collect();
                vec![Op::Sort { id: *id, order }]
            }),
        };
        undone.unwrap_or_default()
    }

    // Returns the ops that write a node's current content. The children of a bag follow, node by node.
    fn write_back(&self, at: u32, with_content: bool) -> Vec<Op> {
        let slot = self.slot(at);
        let content = with_content.then(|| Placed {
            content: hollow(slot),
            first: NodeId::counted(self.next_id),
        });
        let resolver = match slot.resolver() {
            _ if at == ROOT_SLOT => None,
            Some(resolver) => Some(ResolverWrite::Put(resolver.clone())),
            None => Some(ResolverWrite::Remove),
        };
        let mut ops = vec![Op::Write {
            id: slot.id(),
            content,
            attributes: Some(AttributesWrite::Replace(slot.attributes().clone())),
            resolver,
            autocreated: false,
        }];
        if with_content {
            self.insert_inside(at, &mut ops);
        }
        ops
    }

    fn insert_back(&self, at: u32) -> Op {
        let slot = self.slot(at);
        Op::Insert {
            parent: self.slot(slot.parent()).id(),
            after: self.stored_previous(at),
            id: slot.id(),
            label: slot.label().clone(),
            content: hollow(slot),
            attributes: slot.attributes().clone(),
            resolver: slot.resolver().cloned(),
            autocreated: false,
        }
    }

    fn insert_inside(&self, at: u32, ops: &mut Vec<Op>) {
        ops.extend(Cursor::new(self, at, View::Stored).map(|(_, at)| self.insert_back(at)));
    }

    fn stored_previous(&self, at: u32) -> Option<NodeId> {
        let before = |at: &u32| self.previous(*at);
        std::iter::successors(before(&at), before)
            .find(|at| !self.slot(*at).is_overlay())
            .map(|at| self.slot(at).id())
    }
}

impl Bag {
    /// Makes this bag equal to another tree by applying [`Tree::diff`], and returns the changes.
    ///
    /// A node that is equal in both trees keeps its id and revision. Every changed node gets `revision`. O(n log n) in
    /// the size of both trees.
    pub fn patch(&mut self, to: &Tree, revision: u64) -> Vec<Change> {
        let ops = self.diff(to);
        self.apply(&ops, revision)
    }
}

struct Differ<'a> {
    from: &'a Tree,
    to: &'a Tree,
    next_id: u64,
    ops: Vec<Op>,
    /// The op limit passed to [`Tree::diff_at`]. `None`: bags are never replaced as a whole.
    ops_max: Option<usize>,
}

/// A bag that exists in both trees, or a newly created bag whose children must still be added.
struct Pair {
    /// The bag's id in the tree being changed.
    id: NodeId,
    from: Option<u32>,
    to: u32,
}

impl Differ<'_> {
    /// Adds the ops that give a bag the same children as the corresponding bag in the target tree.
    fn bag(&mut self, pair: &Pair, left: &mut Vec<Pair>) {
        let (from, to) = (self.from, self.to);
        let there = pair.from.map_or_else(Vec::new, |at| from.stored_list(at));
        let wanted = to.stored_list(pair.to);
        let matched = self.matched(pair, &wanted);
        let kept: BTreeSet<u32> = matched.iter().flatten().copied().collect();
        let unmatched = there.len() + wanted.len() - 2 * kept.len();
        let is_whole = |ops_max| wanted.is_empty() || self.ops.len() + unmatched > ops_max;
        if unmatched > 0 && self.ops_max.is_some_and(is_whole) {
            return self.write_whole(pair);
        }
        let gone = there.iter().filter(|own| !kept.contains(own));
        self.ops.extend(gone.map(|own| Op::Remove {
            id: from.slot(*own).id(),
        }));
        let places: BTreeMap<u32, usize> = there.iter().copied().zip(0..).collect();
        let order = matched.iter().flatten().map(|own| places.get(own).copied());
        let order: Vec<usize> = order.map(Option::unwrap_or_default).collect();
        let mut staying = longest_rising(&order).into_iter().peekable();
        let mut number = 0;
        let mut after = None;
        for (own, other) in matched.iter().zip(&wanted) {
            let label = to.slot(*other).label().clone();
            let Some(own) = *own else {
                after = Some(self.insert(pair.id, after, label, *other, left));
                continue;
            };
            let slot = from.slot(own);
            let id = slot.id();
            if staying.next_if_eq(&number).is_none() {
                let parent = pair.id;
                self.ops.push(Op::Move {
                    id,
                    parent,
                    after,
                    label,
                });
            } else if *slot.label() != label {
                self.ops.push(Op::Rename { id, label });
            }
            number += 1;
            after = Some(id);
            left.extend(self.node(own, *other));
        }
    }

    fn write_whole(&mut self, pair: &Pair) {
        let content = Content::Branch(self.to.branch_of(pair.to, View::Stored));
        let first = self.ids(count(&content));
        self.ops.push(Op::Write {
            id: pair.id,
            content: Some(Placed { content, first }),
            attributes: None,
            resolver: None,
            autocreated: false,
        });
    }

    /// Finds the existing child that matches each child in the target tree. No child is matched twice: labels are
    /// unique, and ids are compared only if neither label has a match.
    fn matched(&self, pair: &Pair, wanted: &[u32]) -> Vec<Option<u32>> {
        let Some(bag) = pair.from else {
            return vec![None; wanted.len()];
        };
        let by_id = |id: NodeId| {
            let own = self.from.by_id(id)?;
            let slot = self.from.slot(own);
            let is_free = (self.to.child(pair.to, View::Stored, slot.label()))
                .is_none_or(|other| self.to.slot(other).is_overlay());
            (slot.parent() == bag && !slot.is_overlay() && is_free).then_some(own)
        };
        let matched = wanted.iter().map(|other| {
            let slot = self.to.slot(*other);
            match self.from.child(bag, View::Stored, slot.label()) {
                Some(own) => Some(own).filter(|own| !self.from.slot(*own).is_overlay()),
                None => by_id(slot.id()),
            }
        });
        matched.collect()
    }

    /// Adds the ops that copy the content of the node `other` to the node `own`. The caller handles the children of a
    /// bag.
    fn node(&mut self, own: u32, other: u32) -> Option<Pair> {
        let (from, to) = (self.from.slot(own), self.to.slot(other));
        let id = from.id();
        let mut left = None;
        let content = match (from.stored(), to.stored()) {
            (Held::Scalar(old), Held::Scalar(new)) if old == new => None,
            (Held::Bag(_), Held::Bag(_)) => {
                left = Some(Some(own));
                None
            }
            _ => {
                let content = self.content(other);
                left = is_hollow(&content, to).then_some(None);
                let first = self.ids(count(&content));
                Some(Placed { content, first })
            }
        };
        let attributes = (from.attributes() != to.attributes())
            .then(|| AttributesWrite::Replace(to.attributes().clone()));
        let resolver = (from.resolver() != to.resolver()).then(|| match to.resolver() {
            Some(resolver) => ResolverWrite::Put(resolver.clone()),
            None => ResolverWrite::Remove,
        });
        if content.is_some() || attributes.is_some() || resolver.is_some() {
            self.ops.push(Op::Write {
                id,
                content,
                attributes,
                resolver,
                autocreated: false,
            });
        }
        left.map(|from| Pair {
            id,
            from,
            to: other,
        })
    }

    fn insert(
        &mut self,
        parent: NodeId,
        after: Option<NodeId>,
        label: Label,
        other: u32,
        left: &mut Vec<Pair>,
    ) -> NodeId {
        let slot = self.to.slot(other);
        let content = self.content(other);
        let is_hollow = is_hollow(&content, slot);
        let id = self.ids(1 + count(&content));
        self.ops.push(Op::Insert {
            parent,
            after,
            id,
            label,
            content,
            attributes: slot.attributes().clone(),
            resolver: slot.resolver().cloned(),
            autocreated: false,
        });
        left.extend(is_hollow.then_some(Pair {
            id,
            from: None,
            to: other,
        }));
        id
    }

    // A branch that is too long for one op is filled level by level.
    fn content(&self, other: u32) -> Content {
        match self.to.slot(other).stored() {
            Held::Bag(_) if self.to.nodes_in(other) <= BRANCH_NODES_MAX as u64 => {
                Content::Branch(self.to.branch_of(other, View::Stored))
            }
            _ => hollow(self.to.slot(other)),
        }
    }

    fn ids(&mut self, count: usize) -> NodeId {
        let first = NodeId::counted(self.next_id);
        self.next_id += count as u64;
        first
    }
}

/// Returns the content of a node, without the children if it is a bag.
fn hollow(slot: SlotRef<'_>) -> Content {
    match slot.stored() {
        Held::Scalar(value) => Content::Value(value.clone()),
        Held::Bag(_) => Content::Branch(Branch::new()),
    }
}

fn is_hollow(content: &Content, of: SlotRef<'_>) -> bool {
    let children = of.stored().children().map_or(0, |children| children.len());
    children > 0 && count(content) == 0
}

fn count(content: &Content) -> usize {
    match content {
        Content::Value(_) => 0,
        Content::Branch(branch) => branch.len(),
    }
}

/// Returns the indices of a longest increasing subsequence, in order.
pub fn longest_rising<T: Ord>(numbers: &[T]) -> Vec<usize> {
    // For each length, the index of the smallest last element of a subsequence.
    let mut ends: Vec<usize> = Vec::new();
    let mut before: Vec<Option<usize>> = Vec::with_capacity(numbers.len());
    let number = |place: &usize| numbers.get(*place);
    for (place, own) in numbers.iter().enumerate() {
        let shorter = ends.partition_point(|end| number(end) < Some(own));
        before.push(shorter.checked_sub(1).and_then(|at| ends.get(at).copied()));
        match ends.get_mut(shorter) {
            Some(end) => *end = place,
            None => ends.push(place),
        }
    }
    let back = |place: &usize| before.get(*place).copied().flatten();
    let mut rising: Vec<usize> = std::iter::successors(ends.last().copied(), back).collect();
    rising.reverse();
    rising
}
