//! Translates the replacement of a bag by a branch into a diff of the two.
//!
//! A Clear would also delete the shares of counters and policies, and the rewritten fields would race with the changes
//! of other replicas.

use std::collections::BTreeSet;

use dhlrs_bag::{Bag, BagNode, Change, Content, NodeId, Op, Placed, Value};
use dhlrs_feed::{Cell, TRANSACTION_EVENTS_MAX, TreeOp};
use dhlrs_path::Path;

use crate::{Attempt, IntentError};

/// The bags whose content was replaced during an attempt.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct Replacements {
    /// The bags that were replaced by writing a diff. Each is identified by the id of its `HomePath`.
    pub by_difference: Vec<NodeId>,
    /// The bags that were cleared, and held a counter or a value under a policy.
    pub cleared_shares: Vec<Path<'static>>,
    /// The first path at which a merge policy kept a value other than the one written.
    pub outranked: Option<Path<'static>>,
}

impl Attempt<'_> {
    /// Sets whether replacing a bag writes only a diff. The bag is cleared and rewritten instead if this is off, if the
    /// diff does not fit in a transaction, or if the author's grant does not allow the diff.
    #[doc(hidden)]
    #[must_use]
    pub const fn writing_differences(mut self, writes_differences: bool) -> Self {
        self.writes_differences = writes_differences;
        self
    }

    /// The bags that the edits so far have replaced.
    #[doc(hidden)]
    #[must_use]
    pub const fn replacements(&self) -> &Replacements {
        &self.noted.replacements
    }

    /// Adds the ops of an edit as a diff. Returns `None`, leaving the attempt unchanged, if the ops do not replace a
    /// bag or the bag must be cleared.
    pub(crate) fn take_difference(
        &mut self,
        ops: &[Op],
    ) -> Result<Option<Vec<Change>>, IntentError> {
        let Some(id) = self.replaced_bag(ops) else {
            return Ok(None);
        };
        let mut after = self.bag.clone();
        after.apply(ops, after.revision());
        let Some(difference) = self.bag.diff_at(&after, id, TRANSACTION_EVENTS_MAX) else {
            return Ok(None);
        };
        let (start, confirmed) = (self.savepoint(), self.confirmed.clone());
        let places = self.confirmed_places.clone();
        match self.write_difference(id, &after, &difference) {
            Some(Ok(changes)) if self.is_granted_since(&start) => {
                self.keep(&start);
                Ok(Some(changes))
            }
            // Clearing the bag would bypass the policy.
            Some(Err(error)) if error.as_policy().is_some() => {
                self.roll_back(start);
                Err(error)
            }
            _ => {
                self.roll_back(start);
                self.confirmed = confirmed;
                self.confirmed_places = places;
                Ok(None)
            }
        }
    }

    /// Returns the non-empty bag whose content `ops` replace, if any.
    fn replaced_bag(&self, ops: &[Op]) -> Option<NodeId> {
        let [
            Op::Write {
                id,
                content:
                    Some(Placed {
                        content: Content::Branch(branch),
                        ..
                    }),
                resolver: None,
                ..
            },
        ] = ops
        else {
            return None;
        };
        let bag = self.bag.node_by_id(*id)?;
        let has_both = bag.stored_len() > 0 && !bag.has_overlay() && !branch.is_empty();
        // Each new bag node needs an event, so a branch that exceeds the event limit of a transaction is not even
        // loaded.
        let may_fit = || branch.len() as u64 <= bag.nodes() + TRANSACTION_EVENTS_MAX as u64;
        let is_whole = self.removes_whole && self.is_whole(&self.bound_path(*id));
        (self.writes_differences && has_both && !is_whole && may_fit()).then_some(*id)
    }

    fn write_difference(
        &mut self,
        id: NodeId,
        after: &Bag,
        difference: &[Op],
    ) -> Option<Result<Vec<Change>, IntentError>> {
        let before = self.bag.snapshot();
        let mut bags = vec![(before.node_by_id(id)?, after.node_by_id(id)?)];
        let mut lists = Vec::new();
        while let Some((old_bag, new_bag)) = bags.pop() {
            lists.extend((is_list(old_bag) && is_list(new_bag)).then_some((old_bag, new_bag)));
            self.drop_hidden_value(old_bag.id())?;
            for new in new_bag.children() {
                let Some(old) = old_bag.child(new.label()).filter(|old| !old.is_overlay()) else {
                    continue;
                };
                self.confirm_unchanged(old, new);
                if old.stored_len() > 0 && new.stored_len() > 0 {
                    bags.push((old, new));
                }
            }
        }
        self.write_confirmed().ok()?;
        self.fresh.is_outranked = false;
        let (unchanged, mut changes) = (self.ops.len(), Vec::new());
        if let Err(error) = self.translate(difference, false, &mut changes) {
            return Some(Err(error));
        }
        self.close_edit(false).ok()?;
        // When list items change index, a policy must not merge the old item's value into the new item at that index.
        if self.fresh.is_outranked && lists.iter().any(|(old, new)| have_items_moved(*old, *new)) {
            return None;
        }
        // Policies may have kept every value.
        if self.ops.len() > unchanged {
            let home = self.home(id).ok()?.id();
            self.fresh.replacements.by_difference.push(home);
        }
        Some(Ok(changes))
    }

    /// Overwrites a scalar that is hidden by a bag's children with Null, which resolves that conflict. Returns `None`
    /// if the scalar is a counter or is merged by a policy, because only a Clear removes such a value.
    fn drop_hidden_value(&mut self, id: NodeId) -> Option<()> {
        // Write no Null if a previous edit has already cleared the value. The Null's only effect would be to appear if
        // the children were moved away.
        let clears = |op: &TreeOp| matches!(op, TreeOp::Clear { node, .. } if node.id() == id);
        if self.is_made(id)
            || self.written_value(id).is_none_or(|value| value.is_null())
            || self.ops.iter().any(clears)
        {
            return Some(());
        }
        self.confirmed.push((id, Cell::Scalar, Value::Null));
        self.fresh.hidden_nulls.insert(id);
        self.view.merged.get(id).is_none().then_some(())
    }

    /// Records that a bag is about to be cleared so that a branch can replace its content.
    pub(crate) fn note_cleared_for_branch(&mut self, id: NodeId) {
        if let Some(bag) = self.bag.node_by_id(id)
            && self.view.merged_nodes(bag).any(|node| node.id() != id)
        {
            self.fresh.replacements.cleared_shares.push(bag.path());
        }
    }
}

/// Whether the labels of a bag are only the positions of its children.
fn is_list(bag: BagNode<'_>) -> bool {
    (bag.children().zip(0_u64..)).all(|(item, place)| item.label().as_str().parse() == Ok(place))
}

/// Whether a list has become shorter, or any of its items has changed position.
fn have_items_moved(old: BagNode<'_>, new: BagNode<'_>) -> bool {
    let content =
        |item: BagNode<'_>| dhlrs_codec::encode(&(item.value(), item.branch()), usize::MAX).ok();
    let changed = |list: BagNode<'_>, other: BagNode<'_>| -> BTreeSet<_> {
        let pairs = list
            .children()
            .map(|item| (content(item), other.child(item.label()).and_then(content)));
        pairs
            .filter_map(|(item, other)| (item != other).then_some(item))
            .collect()
    };
    new.stored_len() < old.stored_len() || !changed(old, new).is_disjoint(&changed(new, old))
}
