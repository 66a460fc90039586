//! Turns the reducer's changes into ops on a [`Bag`], so that the bag's subscribers see remote changes in the same form
//! as local ones.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dhlrs_bag::{
    Attributes, AttributesWrite, BRANCH_NODES_MAX, Bag, Branch, Change, ChangeKind, Content, Name,
    NodeId, Op, Placed, Row, Shown, Value,
};
use dhlrs_feed::{IdMap, IdSet};
use dhlrs_path::DEPTH_MAX;
use dhlrs_policy::{CONFLICT_ATTRIBUTE, ShareLabel};
use smallvec::SmallVec;

use crate::edits::contents::following;
use crate::tree::child_order::At;
use crate::tree::node::Node;
use crate::view::displaced_labels::{label_in_bag, shown_label};
use crate::view::relocation::Obstacle;
use crate::view::{BeforeAndNow, OpKind};
use crate::{NodeView, TreeView, ViewChanges};

/// The number of children of a typical record. Up to this many need no allocation.
const FEW: usize = 16;

/// One update of a bag.
pub(crate) struct BagUpdater<'a> {
    pub(crate) source: TreeView<'a>,
    pub(crate) changes: &'a ViewChanges,
    pub(crate) bag: &'a mut Bag,
    pub(crate) revision: u64,
    pub(crate) reported: Vec<Change>,
    /// The index of each bag node in `changes.nodes`. Omits removed leaves, which make up most of a removed subtree.
    places: IdMap<usize>,
    /// For each bag node, the index of its first op in `changes.applied_ops`. Empty until the first call of `first`.
    first: OnceCell<IdMap<usize>>,
    /// Bag nodes that a Clear of the batch targets.
    pub(crate) cleared: BTreeSet<NodeId>,
    /// Bag nodes that were inserted already, alone or as part of a branch.
    pub(crate) covered: IdSet,
    /// Bag nodes whose value and attributes are up to date.
    written: IdSet,
    /// Bag nodes that were moved to their new position.
    pub(crate) placed: IdSet,
    /// For each bag, the number of bag nodes inserted next to siblings whose positions may not have been final.
    pub(crate) entered: BTreeMap<NodeId, usize>,
    /// Bags that were created as missing ancestors of a written bag node. They are reported as autocreated.
    passed: IdSet,
    /// The child last passed to `after`, for each bag. The next lookup is nearly always for an adjacent child.
    last: IdMap<CachedPosition>,
}

/// The cached result of looking up a child's position.
#[derive(Clone, Copy)]
struct CachedPosition {
    at: At,
    /// The nearest preceding sibling that was in the bag. `None`: there was none.
    after: Option<NodeId>,
}

impl<'a> BagUpdater<'a> {
    pub(crate) fn new(
        source: TreeView<'a>,
        changes: &'a ViewChanges,
        bag: &'a mut Bag,
        revision: u64,
    ) -> Self {
        Self {
            source,
            changes,
            bag,
            revision,
            reported: Vec::new(),
            places: IdMap::default(),
            first: OnceCell::new(),
            cleared: BTreeSet::new(),
            covered: IdSet::default(),
            written: IdSet::default(),
            placed: IdSet::default(),
            entered: BTreeMap::new(),
            passed: IdSet::default(),
            last: IdMap::default(),
        }
    }

    pub(crate) fn show(mut self) -> Vec<Change> {
        let changes = self.changes;
        // The common case: one bag node got a new value or attribute.
        if let ([], [id], [(_, OpKind::Other)]) =
            (&*changes.nodes, &*changes.written, &*changes.applied_ops)
            && changes.replaced.is_empty()
        {
            self.write(*id);
        } else {
            self.index_changes();
            self.run();
        }
        self.report_merged_conflicts();
        self.reported
    }

    pub(crate) fn show_shares(mut self) -> Vec<Change> {
        let mut holders = self.source.head.tree.holders();
        holders.sort_unstable();
        for id in holders {
            let shares = self.source.head.node(id).and_then(Node::shares);
            for (share, _) in shares.into_iter().flatten() {
                if self.bag.node_by_id(*share).is_some() {
                    self.apply(Op::Remove { id: *share });
                }
            }
            self.write(id);
        }
        self.reported
    }

    pub(crate) fn forget_shares(mut self, is_stale: impl Fn(&ShareLabel) -> bool) {
        for id in self.source.head.tree.holders() {
            let shares = self.source.head.node(id).and_then(Node::shares);
            let mut shares = shares.into_iter().flatten();
            if shares.any(|(_, label)| is_stale(label)) {
                self.forget_value(id);
            }
        }
    }

    /// Records the nodes that the changes affect.
    fn index_changes(&mut self) {
        // An automatically created ancestor is logged after the descendant that needed it. So look for bags whose first
        // Create comes after a child's first Create.
        let mut later = IdSet::default();
        for (id, kind) in self.changes.applied_ops.iter().rev() {
            match kind {
                OpKind::Create => {
                    self.passed.remove(id);
                    let Some(node) = self.source.head.node(*id) else {
                        continue;
                    };
                    let parent = node.parent().filter(|_| node.shows.is_shown);
                    if let Some(parent) = parent.filter(|parent| later.contains(parent)) {
                        self.passed.insert(parent);
                    }
                    if (node.inside()).is_some_and(|inside| inside.order.iter().next().is_some()) {
                        later.insert(*id);
                    }
                }
                OpKind::Clear => {
                    self.cleared.insert(*id);
                }
                OpKind::Other => {}
            }
        }
        let nodes = self.changes.nodes.iter();
        let shown = nodes.clone().filter(|(_, (_, now))| now.is_some());
        self.places.reserve(shown.count());
        for (at, (id, (old, now))) in nodes.enumerate() {
            if now.is_some() || old.as_ref().is_some_and(|old| old.has_children) {
                self.places.insert(*id, at);
            }
        }
        self.covered.reserve(self.places.len());
    }

    fn run(&mut self) {
        let shows = |id: &NodeId| *id == NodeId::ROOT || self.view(*id).is_some();
        let named = BTreeSet::from_iter(self.changes.replaced.iter().copied().filter(shows));
        let mut replaced = self.replaced();
        let predecessors = self.adopt_successors();
        replaced.extend(named.iter().chain(predecessors.keys()));
        let late = self.remove_gone(&replaced);
        self.move_survivors();
        let (inside, outside): (Vec<NodeId>, Vec<NodeId>) =
            (late.into_iter()).partition(|id| self.is_within(*id, &replaced));
        for id in outside {
            self.apply(Op::Remove { id });
        }
        for id in replaced {
            if !self.is_within(id, &named) {
                self.replace(id);
            }
        }
        self.covered.extend(predecessors.keys());
        self.report_successors(predecessors);
        // These bag nodes disappear with the old content, unless the new content exceeds the limits of a `Branch`.
        for id in inside {
            if self.bag.node_by_id(id).is_some() {
                self.apply(Op::Remove { id });
            }
        }
        self.reorder();
        self.insert_and_write();
        self.report_conflicts();
    }

    pub(crate) fn apply(&mut self, op: Op) {
        self.apply_with_rows(&op, &[]);
    }

    /// Applies an op that contains a subtree. `ids` are the ids of the subtree's bag nodes.
    fn apply_with_rows(&mut self, op: &Op, ids: &[NodeId]) {
        let changes = self.bag.apply_identified(op, ids, self.revision);
        match self.reported.is_empty() {
            true => self.reported = changes,
            false => self.reported.extend(changes),
        }
        self.covered.extend(ids);
    }

    /// Returns the old and new views of a bag node. Returns `None` if they are equal, or if the node is a removed leaf.
    pub(crate) fn change(&self, id: NodeId) -> Option<&'a BeforeAndNow> {
        let (_, change) = self.changes.nodes.get(*self.places.get(&id)?)?;
        Some(change)
    }

    pub(crate) fn view(&self, id: NodeId) -> Option<Arc<NodeView>> {
        match self.change(id) {
            Some((_, now)) => now.clone(),
            None => self.source.head.tree.view(id),
        }
    }

    /// Returns the bag nodes that remain visible but have changed, with their old and new views.
    pub(crate) fn stayed(
        &self,
    ) -> impl Iterator<Item = (NodeId, &'a NodeView, &'a NodeView)> + use<'a> {
        let nodes = self.changes.nodes.iter();
        nodes.filter_map(|(id, (old, now))| Some((*id, old.as_deref()?, now.as_deref()?)))
    }

    fn is_new(&self, id: NodeId) -> bool {
        let change = self.change(id);
        change.is_some_and(|(old, now)| old.is_none() && now.is_some())
    }

    pub(crate) fn parent_in_bag(&self, id: NodeId) -> Option<NodeId> {
        Some(self.bag.node_by_id(id)?.parent()?.id())
    }

    pub(crate) fn is_within(&self, id: NodeId, bags: &BTreeSet<NodeId>) -> bool {
        let node = self.bag.node_by_id(id);
        node.is_some_and(|node| node.ancestors().any(|bag| bags.contains(&bag.id())))
    }

    /// Returns the nearest preceding sibling of `id` that has already been inserted into `parent`.
    pub(crate) fn after(&mut self, id: NodeId, parent: NodeId) -> Option<NodeId> {
        let tree = &self.source.head.tree;
        let last = self.last.get(&parent).copied();
        let at = tree.position(parent, id, last.map(|last| last.at))?;
        let stands = |sibling: &NodeId| self.parent_in_bag(*sibling) == Some(parent);
        // If children are inserted in reverse order, each would otherwise scan all later ones again.
        let passed = last.filter(|last| {
            let is_before = tree.before(parent, last.at).next() == Some(id);
            is_before && !stands(&id) && last.after.iter().all(stands)
        });
        let after = match passed {
            Some(last) => last.after,
            None => tree.before(parent, at).find(stands),
        };
        self.last.insert(parent, CachedPosition { at, after });
        after
    }

    /// Returns the cleared bag nodes that have changed and that were or now are bags. Each is reported as a single
    /// write.
    fn replaced(&self) -> BTreeSet<NodeId> {
        if self.cleared.is_empty() {
            return BTreeSet::new();
        }
        let mut touched: BTreeSet<NodeId> = BTreeSet::new();
        for (id, (old, now)) in &self.changes.nodes {
            let bags = [old, now].into_iter().flatten().map(|view| view.parent);
            touched.extend(bags.chain([*id]).filter(|id| self.cleared.contains(id)));
        }
        let is_replaced = |id: &NodeId| {
            let shows = *id == NodeId::ROOT || self.view(*id).is_some();
            let Some(node) = self.bag.node_by_id(*id).filter(|_| shows) else {
                return false;
            };
            let (was, is) = (node.stored_value(), self.source.value(*id));
            // Removing a bag's last child also writes a Clear, so that the empty bag does not appear as Null. Such a
            // Clear is not a replacement.
            let has_left = |child: dhlrs_bag::BagNode<'_>| self.first(child.id()) < self.first(*id);
            let is_emptied = is.is_none()
                && self.source.children(*id).next().is_none()
                && node.stored_len() == 1
                && node.children().any(has_left);
            (touched.contains(id) || was != is) && (was.is_none() || is.is_none()) && !is_emptied
        };
        self.cleared.iter().copied().filter(is_replaced).collect()
    }

    /// Turns a scalar into an empty bag, before something is put into it.
    pub(crate) fn open(&mut self, id: NodeId) {
        let is_scalar = (self.bag.node_by_id(id)).is_some_and(|node| node.stored_value().is_some());
        if is_scalar {
            let autocreated = !self.cleared.contains(&id);
            self.apply(hold(id, Content::Branch(Branch::new()), None, autocreated));
        }
    }

    /// Reports the new content of a bag node as one write. If the content exceeds the limits of a `Branch`, this does
    /// nothing: removed and new bag nodes are then reported one by one.
    fn replace(&mut self, id: NodeId) {
        if self.covered.contains(&id) || self.bag.node_by_id(id).is_none() {
            return;
        }
        let attributes = self.changed_attributes(id);
        let scalar = self.source.value(id).cloned();
        if let Some(value) = scalar {
            self.written.insert(id);
            self.apply(hold(id, Content::Value(value), attributes, false));
            return;
        }
        if let Some((ids, branch)) = self.rows(id) {
            self.written.insert(id);
            self.apply_with_rows(&hold(id, Content::Branch(branch), attributes, false), &ids);
        }
    }

    /// The content of a bag as the rows of a branch, with their ids; `None` if it exceeds the limits of a branch.
    pub(crate) fn rows(&self, bag: NodeId) -> Option<(Vec<NodeId>, Branch)> {
        let tree = &self.source.head.tree;
        let mut open = SmallVec::<(u16, u32), FEW>::new();
        if let Some(inside) = tree.nodes.get(&bag).and_then(|bag| bag.inside()) {
            let slots = inside.order.iter().rev();
            slots.for_each(|slot| open.push((0, slot)));
        }
        let mut ids = Vec::with_capacity(open.len());
        let mut rows = Vec::with_capacity(open.len());
        while let Some((depth, slot)) = open.pop() {
            if rows.len() == BRANCH_NODES_MAX || usize::from(depth) == DEPTH_MAX {
                return None;
            }
            if let Some(fields) = tree.nodes.pages.shown_fields(slot) {
                let (label, value) = fields.field(slot)?;
                ids.push(fields.id(slot)?);
                rows.push(Row {
                    value: Some(value.clone()),
                    ..Row::bag(depth, label.clone())
                });
                continue;
            }
            let node = tree.nodes.at(slot).filter(|node| node.shows.is_shown)?;
            let id = node.home.id();
            ids.push(id);
            rows.push(Row {
                depth,
                label: label_in_bag(id, node.label()?, node.shows.is_displaced),
                value: self.source.value_of(node).cloned(),
                attributes: self.source.attributes_of(node),
                resolver: None,
            });
            if let Some(inside) = node.inside() {
                let below = depth.checked_add(1)?;
                open.extend(inside.order.iter().rev().map(|slot| (below, slot)));
            }
        }
        Some((ids, Branch::of_tree_rows(rows)?))
    }

    /// Inserts new bag nodes and writes the changed content of the others, in the order of the events.
    fn insert_and_write(&mut self) {
        for ops in self.changes.applied_ops.chunk_by(|a, b| a.0 == b.0) {
            self.catch_up(ops[0].0);
        }
        // Bag nodes also change without an event of their own, for example because a Remove turned out to be invalid.
        let stayed = self.stayed().map(|(id, ..)| id);
        let is_top = |id: &NodeId| {
            !self.covered.contains(id) && self.is_new(*id) && self.new_parent(*id).is_none()
        };
        let shown = self.changes.nodes.iter();
        let shown = shown.filter(|(_, (_, now))| now.is_some());
        let new = shown.map(|(id, _)| *id).filter(is_top);
        let mut others: Vec<NodeId> = stayed.chain(new).collect();
        others.extend(&self.changes.written);
        others.sort_unstable();
        others.into_iter().for_each(|id| self.catch_up(id));
    }

    /// The parent of a new bag node, if the parent is also new and not yet in the tree.
    fn new_parent(&self, id: NodeId) -> Option<NodeId> {
        let parent = self.view(id)?.parent;
        (self.is_new(parent) && !self.covered.contains(&parent)).then_some(parent)
    }

    /// Brings the content of a bag node up to date. A new bag node is inserted together with its new ancestors.
    fn catch_up(&mut self, id: NodeId) {
        let is_listed =
            self.change(id).is_some() || self.changes.written.binary_search(&id).is_ok();
        if !is_listed || self.covered.contains(&id) {
            return;
        }
        if !self.is_new(id) {
            if self.written.insert(id) {
                self.write(id);
            }
            return;
        }
        let mut top = id;
        while let Some(parent) = self.new_parent(top) {
            top = parent;
        }
        let mut open: SmallVec<NodeId, 4> = SmallVec::inline([top]);
        while let Some(id) = open.pop() {
            if self.insert_one(id, self.passed.contains(&id)) {
                continue;
            }
            let below = self.source.children(id).rev();
            open.extend(below.filter(|id| self.is_new(*id) && !self.covered.contains(id)));
        }
    }

    pub(crate) fn first(&self, id: NodeId) -> usize {
        let first = self.first.get_or_init(|| {
            let ops = self.changes.applied_ops.iter().enumerate().rev();
            ops.map(|(at, (id, _))| (*id, at)).collect()
        });
        first.get(&id).copied().unwrap_or(usize::MAX)
    }

    /// Inserts a new bag node: with all its content, or as an empty bag whose children are inserted one by one. Returns
    /// whether the content was inserted too.
    pub(crate) fn insert_one(&mut self, id: NodeId, is_shell: bool) -> bool {
        let Some(view) = self.view(id) else {
            return true;
        };
        let parent = view.parent;
        self.open(parent);
        if let Obstacle::Label(other) = self.obstacle(id) {
            self.step_aside(other);
        }
        let after = self.after(id, parent);
        let (value, attributes) = (self.source.value(id), self.source.attributes(id));
        let mut inside = None;
        if value.is_none() && !is_shell {
            inside = self.rows(id);
        }
        let is_whole = value.is_some() || inside.is_some();
        let (ids, content) = match (value, inside) {
            (Some(value), _) => (Vec::new(), Content::Value(value.clone())),
            (None, Some((ids, branch))) => (ids, Content::Branch(branch)),
            (None, None) => (Vec::new(), Content::Branch(Branch::new())),
        };
        let insert = Op::Insert {
            parent,
            after,
            id,
            label: shown_label(id, &view),
            content,
            attributes,
            resolver: None,
            autocreated: self.passed.contains(&id),
        };
        self.apply_with_rows(&insert, &ids);
        self.covered.insert(id);
        if !is_whole && self.changes.has_new_fields {
            self.insert_unlisted_fields(id);
        }
        is_whole
    }

    /// Inserts the fields of a new record that the changes omit.
    fn insert_unlisted_fields(&mut self, record: NodeId) {
        for id in self.source.children(record) {
            if self.change(id).is_none() && self.bag.node_by_id(id).is_none() {
                self.insert_one(id, false);
            }
        }
    }

    /// Writes the changed value and attributes of a bag node that was there before.
    fn write(&mut self, id: NodeId) {
        let Some(node) = self.bag.node_by_id(id) else {
            return;
        };
        let stored = node.stored_value();
        let content = match self.source.shown_in(id).map(|_| self.source.value(id)) {
            Some(Some(value)) if stored != Some(value) => Some(Content::Value(value.clone())),
            Some(None) if stored.is_some() => Some(Content::Branch(Branch::new())),
            _ => None,
        };
        let attributes = self.changed_attributes(id);
        match (content, attributes) {
            (Some(content), attributes) => self.apply(hold(id, content, attributes, false)),
            (None, Some(attributes)) => self.apply(Op::Write {
                id,
                content: None,
                attributes: Some(attributes),
                resolver: None,
                autocreated: false,
            }),
            (None, None) => {}
        }
    }

    /// Replaces a merged value and its number of conflicts without reporting a change, so that the next `write` reports
    /// both. The values that readers have seen are no longer known.
    fn forget_value(&mut self, id: NodeId) {
        if self.source.value(id).is_some() && self.bag.node_by_id(id).is_some() {
            let conflict = Name::new(CONFLICT_ATTRIBUTE).map(|name| (name, Value::Int(0)));
            let attributes = AttributesWrite::Merge(conflict.into_iter().collect());
            let forget = hold(id, Content::Value(Value::Null), Some(attributes), false);
            self.bag.apply_identified(&forget, &[], self.revision);
        }
    }

    /// Returns the write that updates the attributes, using Null for deleted attributes. Returns `None` if no attribute
    /// has changed.
    fn changed_attributes(&self, id: NodeId) -> Option<AttributesWrite> {
        let now = self.source.attributes(id);
        let before = self.bag.node_by_id(id)?.attributes();
        let gone = before.iter().map(|(name, _)| name);
        let gone = gone.filter(|name| now.get(name).is_none());
        let gone = gone.map(|name| (name.clone(), Value::Null));
        let written = now
            .iter()
            .filter(|(name, value)| before.get(name) != Some(value));
        let written = written.map(|(name, value)| (name.clone(), value.clone()));
        let write: Attributes = written.chain(gone).collect();
        (!write.is_empty()).then_some(AttributesWrite::Merge(write))
    }

    fn report_conflicts(&mut self) {
        for (id, (old, now)) in &self.changes.nodes {
            let Some(now) = now.as_ref().filter(|now| now.is_in_conflict()) else {
                continue;
            };
            let was = old.as_ref().filter(|old| old.is_in_conflict());
            let is_known = was.is_some_and(|old| {
                (old.is_displaced, &old.hidden) == (now.is_displaced, &now.hidden)
            });
            if !is_known {
                self.report_conflict(*id, now.hidden.as_ref());
            }
        }
    }

    fn report_merged_conflicts(&mut self) {
        for id in &self.changes.merged_conflicts {
            let hidden = self.source.merged.get(*id);
            let hidden = hidden.filter(|merged| merged.is_hidden);
            self.report_conflict(*id, hidden.map(|merged| &merged.shown.value));
        }
    }

    fn report_conflict(&mut self, id: NodeId, hidden: Option<&Value>) {
        let Some(node) = self.bag.node_by_id(id) else {
            return;
        };
        let shown = match node.stored_value() {
            Some(value) => Shown::Scalar(value.clone()),
            None => Shown::Branch {
                nodes: node.nodes(),
            },
        };
        self.reported.push(Change {
            kind: ChangeKind::Conflict,
            id,
            path: node.path(),
            old_path: None,
            ancestors: node.ancestors().map(|bag| bag.id()).collect(),
            old_ancestors: Vec::new(),
            old: hidden.map_or_else(|| shown.clone(), |hidden| Shown::Scalar(hidden.clone())),
            new: shown,
            attributes: Vec::new(),
            index: Some(node.index()),
            old_index: None,
            autocreated: false,
            invalidated: false,
        });
    }
}

/// The op that replaces the content of a bag node.
fn hold(
    id: NodeId,
    content: Content,
    attributes: Option<AttributesWrite>,
    autocreated: bool,
) -> Op {
    Op::Write {
        id,
        content: Some(Placed {
            content,
            first: following(id),
        }),
        attributes,
        resolver: None,
        autocreated,
    }
}
