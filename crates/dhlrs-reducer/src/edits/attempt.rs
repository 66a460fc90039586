//! Turns edits into tree ops. Each edit is tried on a working copy (fork) of the visible bag. The resulting ops refer
//! to creation paths and order keys.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{
    Bag, Change, Content, GuardedEdit, Label, NodeId, Op, Placed, ResolverWrite, Snapshot,
    VALUE_BYTES_MAX, Value,
};
use dhlrs_feed::{
    Capability, Cell, HomePath, HomeStep, IdMap, OnConcurrentWrite, OrderKey,
    TRANSACTION_EVENTS_MAX, TreeOp,
};
use dhlrs_path::Path;

use crate::edits::op_bytes::op_bytes;
use crate::edits::values::{Sharing, WrittenShares, path_below};
use crate::edits::whole_values::parts;
use crate::tree::rivals::WHOLE_INCARNATIONS;
use crate::tree::shares::possible_holder;
use crate::view::displaced_labels::looks_displaced;
use crate::{IntentError, Replacements, TreeView};

/// The maximum total size in bytes of a transaction's ops, each encoded separately. Allows for the largest value, plus
/// 4 KiB for its position.
pub const TRANSACTION_BYTES_MAX: usize = VALUE_BYTES_MAX + 4 * 1024;

/// The maximum number of events in a transaction that may be split; a Record counts as its parts. A replica verifies each
/// transaction as a whole, so short ones let a slow link make progress.
pub const PART_EVENTS_MAX: usize = 4_096;

/// The edits of one intent as tree ops. Each edit is validated against the result of the earlier edits.
///
/// Made by [`Reducer::attempt`](crate::Reducer::attempt). Nothing changes until the events that carry the ops are
/// applied. Ops that must all apply or none go into one transaction.
#[derive(Debug)]
pub struct Attempt<'a> {
    pub(crate) view: TreeView<'a>,
    pub(crate) bag: Bag,
    revision: u64,
    pub(crate) unseen: OnConcurrentWrite,
    pub(crate) ops: Vec<TreeOp>,
    /// For each op, the cumulative encoded size in bytes up to and including that op.
    sums: Vec<usize>,
    /// For each transaction, the number of ops up to its end.
    ends: Vec<usize>,
    /// Notes of the edits that were accepted.
    pub(crate) noted: Notes,
    /// Notes of the current edit, dropped if it fails.
    pub(crate) fresh: Notes,
    /// The Create ops for the missing ancestor bags of the current edit. They are logged after the edit's other ops,
    /// which is how other replicas recognise them as autocreated.
    passed: Vec<TreeOp>,
    /// Null-valued bag nodes that are on the current edit's path, or from which the edit takes a child. If such a node
    /// ends up childless, it is cleared so that it appears as an empty bag.
    pub(crate) nulls: Vec<NodeId>,
    /// The grant of the author. `None`: the author may write everything.
    pub(crate) capability: Option<&'a Capability>,
    /// Writes of unchanged values, for the transaction of the next edit. Each write identifies its bag node by the id
    /// in the fork.
    pub(crate) confirmed: Vec<(NodeId, Cell, Value)>,
    /// The partly removed records that the next ops confirm as existing.
    pub(crate) confirmed_bags: Vec<NodeId>,
    /// The Moves in place by which the next edit confirms its records.
    pub(crate) confirmed_places: Vec<TreeOp>,
    /// Whether records are removed whole.
    pub(crate) removes_whole: bool,
    /// The paths whose new content is written whole.
    pub(crate) whole: BTreeSet<Path<'static>>,
    /// Whether the edits write unchanged values too.
    pub(crate) confirms: bool,
    /// Whether the edits come from a person or a program, and not from a forward, a rule or a topic.
    pub(crate) is_of_caller: bool,
    /// Whether replacing a bag writes only the diff between its old and new content.
    pub(crate) writes_differences: bool,
    pub(crate) sharing: Sharing,
    /// Whether the current edit is the last of the attempt. The ops of a single edit never refer to a scalar inside a
    /// new branch.
    pub(crate) is_last: bool,
    /// Whether the current edit may be split into several transactions.
    pub(crate) may_part: bool,
}

/// Facts about the ops so far that the fork does not hold.
#[derive(Debug, Default)]
pub(crate) struct Notes {
    /// The bag nodes created in this attempt, keyed by their ids in the fork.
    made: IdMap<Made>,
    /// The parent bag and the label of each bag node that was moved or renamed, keyed by the id of its `HomePath`.
    relocated: BTreeMap<NodeId, (NodeId, Label)>,
    /// The new order keys of pre-existing bag nodes, keyed by their ids in the fork.
    pub(crate) keys: BTreeMap<NodeId, OrderKey>,
    /// The existing bag nodes that this attempt targets with a Create or Move. Each is identified by the id of its
    /// `HomePath`.
    pub(crate) asserted: BTreeSet<NodeId>,
    /// The records that this attempt has removed whole.
    pub(crate) retired: BTreeSet<NodeId>,
    /// The Removes of records that did not fit into the transaction of their edit.
    pub(crate) later_removes: Vec<TreeOp>,
    /// The bag nodes that gained children in this attempt, hiding a Null value. The ids are those of the working copy.
    pub(crate) hidden_nulls: BTreeSet<NodeId>,
    pub(crate) shares: WrittenShares,
    pub(crate) text_markers: Vec<TreeOp>,
    pub(crate) replacements: Replacements,
    /// Whether a policy kept the existing value instead of the value of the current edit.
    pub(crate) is_outranked: bool,
}

/// The state of an attempt before an edit.
pub(crate) struct Savepoint {
    bag: Snapshot,
    ops: usize,
    transactions: usize,
}

/// A bag node made in this attempt.
#[derive(Debug)]
struct Made {
    home: HomePath,
    /// The bag node's initial order key.
    key: OrderKey,
}

impl Notes {
    fn take_in(&mut self, fresh: Self) {
        // The first edit is often the only one, and may create thousands of bag nodes.
        match self.made.is_empty() {
            true => self.made = fresh.made,
            false => self.made.extend(fresh.made),
        }
        self.relocated.extend(fresh.relocated);
        self.keys.extend(fresh.keys);
        self.asserted.extend(fresh.asserted);
        self.retired.extend(fresh.retired);
        self.later_removes.extend(fresh.later_removes);
        self.hidden_nulls.extend(fresh.hidden_nulls);
        self.shares.extend(fresh.shares);
        self.text_markers.extend(fresh.text_markers);
        (self.replacements.by_difference).extend(fresh.replacements.by_difference);
        (self.replacements.cleared_shares).extend(fresh.replacements.cleared_shares);
        let outranked = &mut self.replacements.outranked;
        *outranked = outranked.take().or(fresh.replacements.outranked);
    }
}

impl<'a> Attempt<'a> {
    pub(crate) fn new(view: TreeView<'a>, bag: &Bag, unseen: OnConcurrentWrite) -> Self {
        Self {
            view,
            bag: bag.clone(),
            revision: bag.revision() + 1,
            unseen,
            ops: Vec::new(),
            sums: Vec::new(),
            ends: Vec::new(),
            noted: Notes::default(),
            fresh: Notes::default(),
            passed: Vec::new(),
            nulls: Vec::new(),
            capability: None,
            confirmed: Vec::new(),
            confirmed_bags: Vec::new(),
            confirmed_places: Vec::new(),
            removes_whole: false,
            whole: BTreeSet::new(),
            confirms: false,
            is_of_caller: false,
            writes_differences: false,
            sharing: Sharing::default(),
            is_last: false,
            may_part: false,
        }
    }

    /// Sets the author's grant. Optional ops are then omitted if the grant does not allow them.
    #[doc(hidden)]
    #[must_use]
    pub const fn granted(mut self, capability: Option<&'a Capability>) -> Self {
        self.capability = capability;
        self
    }

    /// Returns the tree after the edits so far. New bag nodes have temporary ids until their events are applied.
    #[must_use]
    pub const fn bag(&self) -> &Bag {
        &self.bag
    }

    /// Validates an edit against the result of the earlier edits, adds its ops, and returns the changes that it makes
    /// on this replica.
    ///
    /// # Errors
    ///
    /// When the edit cannot be done; the attempt is unchanged.
    pub fn edit(&mut self, edit: &GuardedEdit) -> Result<Vec<Change>, IntentError> {
        let ops = self.bag.order(edit).map_err(IntentError::edit)?;
        self.take(&ops)
    }

    /// Adds the ops that [`Bag::order`] has returned for [`Attempt::bag`], and returns the changes that they make on this
    /// replica.
    ///
    /// # Errors
    ///
    /// When the ops cannot be expressed as events. The attempt is then unchanged.
    pub fn take(&mut self, ops: &[Op]) -> Result<Vec<Change>, IntentError> {
        self.take_as(ops, false, false)
    }

    /// Like [`Attempt::take`], for an edit that need not be atomic. [`Attempt::into_transactions`] splits the edit if
    /// it is too large for one transaction.
    ///
    /// # Errors
    ///
    /// When the ops cannot be expressed as events. The attempt is then unchanged.
    pub fn take_apart(&mut self, ops: &[Op]) -> Result<Vec<Change>, IntentError> {
        self.take_as(ops, true, false)
    }

    /// Like [`Attempt::take`], for the last edit; `may_part` allows splitting the edit into several transactions.
    /// [`Attempt::bag`] does not reflect this edit: computing the result takes as long as the edit itself, and the
    /// reducer computes it anyway.
    ///
    /// # Errors
    ///
    /// When the ops cannot be expressed as events. The attempt is then unchanged.
    pub fn take_last(&mut self, ops: &[Op], may_part: bool) -> Result<(), IntentError> {
        self.take_as(ops, may_part, true).map(drop)
    }

    pub(crate) fn take_as(
        &mut self,
        ops: &[Op],
        may_part: bool,
        is_last: bool,
    ) -> Result<Vec<Change>, IntentError> {
        self.is_last = is_last;
        if let Some(changes) = self.take_difference(ops)? {
            return Ok(changes);
        }
        let (start, mut changes) = (self.savepoint(), Vec::new());
        let taken = self.write_confirmed();
        let taken = taken.and_then(|()| self.translate(ops, may_part, &mut changes));
        let taken = taken.and_then(|()| self.close_edit(may_part));
        match taken {
            Ok(()) => self.keep(&start),
            Err(_) => self.roll_back(start),
        }
        taken.map(|()| changes)
    }

    pub(crate) fn savepoint(&self) -> Savepoint {
        Savepoint {
            bag: self.bag.snapshot(),
            ops: self.ops.len(),
            transactions: self.ends.len(),
        }
    }

    pub(crate) fn is_granted_since(&self, start: &Savepoint) -> bool {
        let mut since = self.ops.iter().skip(start.ops);
        since.all(|op| self.is_granted(op))
    }

    /// Accepts the current edit.
    pub(crate) fn keep(&mut self, start: &Savepoint) {
        let fresh = std::mem::take(&mut self.fresh);
        self.noted.take_in(fresh);
        if self.ops.len() > start.ops {
            self.ends.push(self.ops.len());
        }
    }

    /// Undoes the current edit.
    pub(crate) fn roll_back(&mut self, start: Savepoint) {
        self.bag = Bag::from(start.bag);
        self.ops.truncate(start.ops);
        self.sums.truncate(start.ops);
        self.ends.truncate(start.transactions);
        self.fresh = Notes::default();
        self.passed.clear();
        self.nulls.clear();
    }

    /// Translates bag ops into tree ops. Applies them to the fork only if the result will be read later.
    pub(crate) fn translate(
        &mut self,
        mut ops: &[Op],
        may_part: bool,
        changes: &mut Vec<Change>,
    ) -> Result<(), IntentError> {
        let new: usize = ops.iter().map(new_nodes).sum();
        self.may_part = may_part;
        // Check early: building a million ops just to measure them would waste memory.
        if new > TRANSACTION_EVENTS_MAX && !may_part {
            return Err(IntentError::too_many_nodes(new));
        }
        self.fresh.made.reserve(new.min(ops.len()));
        // A new value needs a Create and a Write.
        self.ops.reserve(2 * new.min(ops.len()));
        self.sums.reserve(2 * new.min(ops.len()));
        while !ops.is_empty() {
            let count = self.translate_first(ops)?;
            let (done, rest) = ops.split_at(count);
            ops = rest;
            // Only the updated fork can reveal whether a Null-valued ancestor has become a bag.
            if !self.is_last || !rest.is_empty() || !self.nulls.is_empty() {
                changes.extend(self.bag.apply(done, self.revision));
            }
        }
        Ok(())
    }

    /// Translates the first op, and returns the number of ops translated. Consecutive ops that append children, as in
    /// an import, are translated together, because their order keys do not depend on the working copy.
    fn translate_first(&mut self, ops: &[Op]) -> Result<usize, IntentError> {
        let [first, rest @ ..] = ops else {
            return Ok(0);
        };
        self.op(first, None)?;
        let Op::Insert {
            parent: bag,
            after,
            id,
            ..
        } = first
        else {
            return Ok(1);
        };
        let last_child = self.bag.node_by_id(*bag).and_then(|bag| bag.child_at(-1));
        if last_child.map(|child| child.id()) != *after {
            return Ok(1);
        }
        let (mut count, mut last) = (1, *id);
        while let Some(
            op @ Op::Insert {
                parent, after, id, ..
            },
        ) = rest.get(count - 1)
            && (parent, *after) == (bag, Some(last))
            && let Ok(key) = OrderKey::between(Some(&self.key(last)), None)
        {
            self.op(op, Some(key))?;
            (count, last) = (count + 1, *id);
        }
        Ok(count)
    }

    /// Returns the ops of all edits as one transaction; empty if the edits have no effect.
    ///
    /// # Errors
    ///
    /// `TooLarge` when the ops exceed [`TRANSACTION_EVENTS_MAX`] or [`TRANSACTION_BYTES_MAX`].
    pub fn into_transaction(self) -> Result<Vec<TreeOp>, IntentError> {
        self.check_transaction(0)?;
        Ok(self.ops)
    }

    /// Returns the ops of each edit as a separate transaction, or as several if [`Attempt::take_apart`] has split the
    /// edit. Edits without effect are left out.
    #[must_use]
    pub fn into_transactions(self) -> Vec<Vec<TreeOp>> {
        let mut ops = self.ops.into_iter();
        let mut begin = 0;
        let ends = self.ends.into_iter();
        ends.map(|end| {
            let count = end - std::mem::replace(&mut begin, end);
            ops.by_ref().take(count).collect()
        })
        .collect()
    }

    // One edit that is too large fails immediately. Several edits that are too large together may still fit separate
    // transactions.
    pub(crate) fn close_edit(&mut self, may_part: bool) -> Result<(), IntentError> {
        let passed = std::mem::take(&mut self.passed);
        passed.into_iter().rev().try_for_each(|op| self.push(op))?;
        for id in std::mem::take(&mut self.nulls) {
            let is_empty = self.bag.node_by_id(id).is_some_and(|node| node.is_empty());
            if is_empty {
                self.clear(id)?;
            }
        }
        let begin = self.ends.last().copied().unwrap_or(0);
        match may_part {
            true => self.part(begin),
            false => self.check_transaction(begin)?,
        }
        Ok(())
    }

    /// Checks that the ops from `begin` on fit one transaction.
    fn check_transaction(&self, begin: usize) -> Result<(), IntentError> {
        let (count, bytes) = (self.ops.len() - begin, self.bytes_of(begin, self.ops.len()));
        match count > TRANSACTION_EVENTS_MAX || bytes > TRANSACTION_BYTES_MAX {
            true => Err(IntentError::too_large(count, bytes)),
            false => Ok(()),
        }
    }

    /// Splits the ops from `begin` on into transactions, keeping each bag node's ops together. Replicas apply
    /// transactions one at a time, so readers could otherwise see a bag node without its value. A bag node's ops are
    /// split only if they do not fit in one transaction.
    fn part(&mut self, mut begin: usize) {
        let mut node_begin = begin;
        let count = |ops: &[TreeOp]| ops.iter().map(TreeOp::part_count).sum::<usize>();
        let mut parts = self.ops.get(begin).map_or(0, TreeOp::part_count);
        for end in begin + 1..self.ops.len() {
            let node_at = |at: usize| {
                let node = self.ops.get(at)?.node();
                Some(possible_holder(node).unwrap_or(node))
            };
            if node_at(end) != node_at(end - 1) {
                node_begin = end;
            }
            parts += self.ops[end].part_count();
            while parts > PART_EVENTS_MAX || self.bytes_of(begin, end + 1) > TRANSACTION_BYTES_MAX {
                begin = if node_begin > begin { node_begin } else { end };
                parts = count(&self.ops[begin..=end]);
                self.ends.push(begin);
            }
        }
    }

    pub(crate) fn bytes_of(&self, begin: usize, end: usize) -> usize {
        let upto = |count: usize| self.sums.get(count.checked_sub(1)?).copied();
        upto(end).unwrap_or(0) - upto(begin).unwrap_or(0)
    }

    pub(crate) fn push(&mut self, op: TreeOp) -> Result<(), IntentError> {
        let room = TRANSACTION_BYTES_MAX;
        let bytes = op_bytes(&op, room).ok_or_else(|| IntentError::too_large(1, room + 1))?;
        let sum = self.sums.last().copied().unwrap_or(0);
        self.sums.push(sum + bytes);
        self.ops.push(op);
        Ok(())
    }

    /// `key` is the order key for an Insert. `None`: the key is computed from the fork.
    fn op(&mut self, op: &Op, key: Option<OrderKey>) -> Result<(), IntentError> {
        match op {
            Op::Insert {
                parent,
                after,
                id,
                label,
                content,
                attributes,
                resolver,
                autocreated,
            } => {
                if resolver.is_some() {
                    return Err(self.no_resolvers(*parent));
                }
                let key = key.map_or_else(|| self.place(*parent, *after, None), Ok)?;
                let path = path_below(&self.bound_path(*parent), label);
                let bag = (*parent, &self.home(*parent)?);
                let node = if self.is_whole(&path) {
                    self.whole_slot(bag, label, None, parts(content))?
                } else {
                    self.free_slot(bag, label)?
                };
                self.note_made(*id, &node, &key);
                if *autocreated {
                    self.passed.push(TreeOp::Create { node, order: key });
                    return Ok(());
                }
                self.plant((*id, &node), key, &path, (attributes, content), *id)
            }
            Op::Write {
                id,
                content,
                attributes,
                resolver,
                autocreated,
            } => {
                if let Some(ResolverWrite::Put(_)) = resolver {
                    return Err(self.no_resolvers(*id));
                }
                if let Some(Placed { content, first }) = content {
                    self.rewrite(*id, content, *first, *autocreated)?;
                }
                if let Some(write) = attributes {
                    if content.is_none() {
                        self.renew_file(*id, write)?;
                    }
                    self.rewrite_attributes(*id, write)?;
                }
                Ok(())
            }
            Op::Remove { id } => {
                self.keep_bag_of(*id)?;
                self.remove_rivals(*id)?;
                self.remove(*id)
            }
            Op::Move {
                id,
                parent,
                after,
                label,
            } => self.shift(*id, *parent, *after, label),
            Op::Rename { id, label } => self.rename(*id, label),
            Op::Sort { id, order } => self.sort(*id, order),
            // This only drops a value that this process has cached, so no event is needed.
            Op::Invalidate { .. } => Ok(()),
        }
    }

    /// The creation path of a bag node in the working copy.
    pub(crate) fn home(&self, id: NodeId) -> Result<HomePath, IntentError> {
        if id == NodeId::ROOT {
            return Ok(HomePath::root());
        }
        let made = self.made(id).map(|made| &made.home);
        let home = made.or_else(|| self.view.home(id)).cloned();
        // If neither the attempt nor the reducer knows the bag node, the bag is outdated.
        home.ok_or_else(|| IntentError::stale(self.path(id)))
    }

    fn made(&self, id: NodeId) -> Option<&Made> {
        (self.fresh.made.get(&id)).or_else(|| self.noted.made.get(&id))
    }

    pub(crate) fn is_made(&self, id: NodeId) -> bool {
        self.made(id).is_some()
    }

    /// The order key of a child in the fork.
    pub(crate) fn key(&self, id: NodeId) -> OrderKey {
        let noted = self.fresh.keys.get(&id).or(self.noted.keys.get(&id));
        let key = noted.or_else(|| Some(&self.made(id)?.key));
        let key = key.or_else(|| self.view.order_key(id));
        key.cloned().unwrap_or_default()
    }

    pub(crate) fn path(&self, id: NodeId) -> Path<'static> {
        let node = self.bag.node_by_id(id);
        node.map(|node| node.path()).unwrap_or_default()
    }

    pub(crate) fn no_resolvers(&self, id: NodeId) -> IntentError {
        IntentError::resolver(self.path(id))
    }

    /// Records the creation path and the order key of a new bag node, for use by later ops.
    pub(crate) fn note_made(&mut self, id: NodeId, home: &HomePath, key: &OrderKey) {
        let made = Made {
            home: home.clone(),
            key: key.clone(),
        };
        self.fresh.made.insert(id, made);
    }

    /// Chooses the `HomePath` of a new bag node. No visible sibling may already use the label. The parent bag is
    /// identified by its id in the working copy and its own `HomePath`.
    pub(crate) fn free_slot(
        &self,
        bag: (NodeId, &HomePath),
        label: &Label,
    ) -> Result<HomePath, IntentError> {
        self.free_slot_from(bag, label, 0)
    }

    /// Like [`Attempt::free_slot`], with an incarnation of at least `lowest`.
    pub(crate) fn free_slot_from(
        &self,
        (parent, bag): (NodeId, &HomePath),
        label: &Label,
        lowest: u32,
    ) -> Result<HomePath, IntentError> {
        self.check_label(parent, label)?;
        let slot = |offset| {
            bag.child(label.clone(), lowest.saturating_add(offset))
                .map_err(|_| IntentError::too_deep(self.path(parent)))
        };
        // A replacement must not inherit the events of an earlier one.
        let may_reuse = !WHOLE_INCARNATIONS.contains(&lowest);
        let is_free = |slot: &HomePath| self.is_free(slot, may_reuse);
        let first = slot(0)?;
        if is_free(&first) {
            return Ok(first);
        }
        // A path that is removed and written each minute has many incarnations, so this is a binary search.
        let mut free: u32 = 1;
        while !is_free(&slot(free)?) {
            free = free
                .checked_mul(2)
                .ok_or_else(|| IntentError::stale(self.path(parent)))?;
        }
        let mut taken = free / 2;
        while taken + 1 < free {
            let middle = taken.midpoint(free);
            if is_free(&slot(middle)?) {
                free = middle;
            } else {
                taken = middle;
            }
        }
        slot(free)
    }

    /// Whether a new bag node may have this creation path. `may_reuse` allows the path of a removed bag node.
    pub(crate) fn is_free(&self, slot: &HomePath, may_reuse: bool) -> bool {
        match (self.parent_and_label(slot), slot.home()) {
            (Some((at, name)), Some((bag, HomeStep::Labelled { label, .. }))) => {
                may_reuse && at == bag.id() && name == *label && !self.is_retired(slot)
            }
            _ => may_reuse || !self.is_retired(slot),
        }
    }

    /// Whether this attempt has moved, renamed or retired a bag node, so that its creation path is taken.
    pub(crate) fn has_taken_slots(&self) -> bool {
        let has_taken = |notes: &Notes| !notes.relocated.is_empty() || !notes.retired.is_empty();
        has_taken(&self.fresh) || has_taken(&self.noted)
    }

    fn is_retired(&self, slot: &HomePath) -> bool {
        let id = slot.id();
        self.fresh.retired.contains(&id)
            || self.noted.retired.contains(&id)
            || self.view.is_retired(id)
    }

    fn check_label(&self, parent: NodeId, label: &Label) -> Result<(), IntentError> {
        match looks_displaced(label) {
            true => Err(IntentError::reserved(self.path(parent), label.clone())),
            false => Ok(()),
        }
    }

    fn shift(
        &mut self,
        id: NodeId,
        parent: NodeId,
        after: Option<NodeId>,
        label: &Label,
    ) -> Result<(), IntentError> {
        let (node, bag) = (self.home(id)?, self.home(parent)?);
        let order = self.place(parent, after, Some(id))?;
        let moved = self.bag.node_by_id(id);
        let from = moved.and_then(|moved| moved.parent()).map(|bag| bag.id());
        self.fresh.keys.insert(id, order.clone());
        if from == Some(parent) {
            self.push(TreeOp::Reorder {
                node,
                parent: bag,
                order,
            })?;
        } else {
            self.remove_rivals(id)?;
            let home_id = node.id();
            let name = self.position(&node).map(|(_, name)| name);
            let name = name.unwrap_or_else(|| label.clone());
            self.fresh.relocated.insert(home_id, (bag.id(), name));
            self.fresh.asserted.insert(home_id);
            self.push(TreeOp::Move {
                node,
                parent: bag,
                order,
            })?;
        }
        self.rename(id, label)
    }

    fn rename(&mut self, id: NodeId, label: &Label) -> Result<(), IntentError> {
        let node = self.home(id)?;
        let shown = self.bag.node_by_id(id).map(|shown| shown.label().clone());
        if shown.as_ref() == Some(label) {
            return Ok(());
        }
        self.check_label(id, label)?;
        self.remove_rivals(id)?;
        // A bag node that lost a label conflict may already have this label. The Rename then renews the node's claim to
        // the label.
        let bag = (self.position(&node)).map_or(NodeId::ROOT, |(bag, _)| bag);
        self.fresh.relocated.insert(node.id(), (bag, label.clone()));
        self.push(TreeOp::Rename {
            node,
            label: label.clone(),
        })
    }

    /// Returns the parent bag and the label of a bag node. Returns `None` if the bag node is unknown, or was created in
    /// this attempt and is still at its creation path.
    fn parent_and_label(&self, home: &HomePath) -> Option<(NodeId, Label)> {
        let home_id = home.id();
        let fresh = self.fresh.relocated.get(&home_id);
        let noted = fresh.or(self.noted.relocated.get(&home_id));
        noted.cloned().or_else(|| self.view.parent_and_label(home))
    }

    /// Whether this attempt has moved or renamed the bag node with this creation path.
    pub(crate) fn has_left(&self, home: NodeId) -> bool {
        self.fresh.relocated.contains_key(&home) || self.noted.relocated.contains_key(&home)
    }

    /// Returns the current parent bag and label of a bag node, or `None` for the tree's root.
    fn position(&self, node: &HomePath) -> Option<(NodeId, Label)> {
        let at_home = || match node.home()? {
            (bag, HomeStep::Labelled { label, .. }) => Some((bag.id(), label.clone())),
            (_, HomeStep::Anonymous(_)) => None,
        };
        self.parent_and_label(node).or_else(at_home)
    }
}

/// Returns the number of bag nodes that an op creates.
fn new_nodes(op: &Op) -> usize {
    let rows = |content: &Content| match content {
        Content::Branch(branch) => branch.len(),
        Content::Value(_) => 0,
    };
    match op {
        Op::Insert { content, .. } => 1 + rows(content),
        Op::Write { content, .. } => content.as_ref().map_or(0, |placed| rows(&placed.content)),
        _ => 0,
    }
}
