//! Writes a value whole: as a new bag node, which competes with its [rivals](crate::tree::rivals) instead of merging
//! with them.

use dhlrs_bag::{Branch, Content, Label, NodeId, Row, Value, marks};
use dhlrs_feed::{Cell, HomePath, OnConcurrentWrite, TreeOp};
use dhlrs_path::{DEPTH_MAX, Path};

use crate::edits::contents::preceding;
use crate::edits::values::BoundPath;
use crate::records::replaced::removal_of;
use crate::tree::rivals::{REPLACING_INCARNATION, WHOLE_INCARNATIONS, fingerprint, opened};
use crate::{Attempt, IntentError};

impl Attempt<'_> {
    /// Makes the edits write the content at these paths whole.
    #[doc(hidden)]
    pub fn write_whole<'p>(&mut self, paths: impl IntoIterator<Item = &'p Path<'static>>) {
        self.whole.extend(paths.into_iter().cloned());
    }

    pub(crate) fn is_whole(&self, path: &BoundPath) -> bool {
        path.as_ref().is_some_and(|path| self.whole.contains(path))
    }

    /// Replaces a bag node of the fork by a new one, if its new content is to be written whole. Returns `false`, and
    /// adds no op, if the content is to be merged, or if the author cannot write a replacement.
    pub(crate) fn replace(
        &mut self,
        id: NodeId,
        content: &Content,
        first: NodeId,
    ) -> Result<bool, IntentError> {
        let path = self.bound_path(id);
        let Some(old) = self.bag.node_by_id(id).filter(|_| self.removes_whole) else {
            return Ok(false);
        };
        let is_replaced = self.is_whole(&path)
            || match (old.stored_value(), content) {
                (None, Content::Value(_)) => old.stored_len() > 0 && self.is_record(old),
                // Another replica may have converted the list into a bag.
                (Some(Value::List(_)), Content::Value(new)) => {
                    new.as_list().is_none()
                        && self.view.merged.get(id).is_none()
                        && !self.has_policy(&path)
                }
                _ => false,
            };
        let Some(parent) = old.parent().map(|bag| bag.id()).filter(|_| is_replaced) else {
            return Ok(false);
        };
        let (home, attributes) = (self.home(id)?, old.attributes().clone());
        let slot = self.whole_slot(
            (parent, &self.home(parent)?),
            old.label(),
            Some(home.id()),
            parts(content),
        );
        // The markers of a conflict are children of the removed bag node.
        let Some(node) = slot.ok().filter(|_| home.depth() < DEPTH_MAX) else {
            return Ok(false);
        };
        let order = self.key(id);
        let remove = TreeOp::Remove {
            node: home.clone(),
            // A concurrent write of a scalar survives, and competes with the replacement.
            unseen: if old.is_bag() {
                OnConcurrentWrite::Remove
            } else {
                OnConcurrentWrite::Keep
            },
        };
        let create = TreeOp::Create {
            node: node.clone(),
            order: order.clone(),
        };
        if !self.is_granted(&remove) || !self.is_granted(&create) {
            return Ok(false);
        }
        if old.is_bag() && self.view.head.kept.records.is_full() {
            return Err(IntentError::conflicts_full(old.path()));
        }
        self.remove_rivals(id)?;
        self.fresh.retired.insert(home.id());
        self.push(remove)?;
        self.note_made(id, &node, &order);
        self.note_cleared(id);
        self.plant(
            (id, &node),
            order,
            &path,
            (&attributes, content),
            preceding(first),
        )?;
        Ok(true)
    }

    /// Chooses the creation path of a replacement. It depends on the content, so equal concurrent replacements are one bag
    /// node, and no conflict. It depends on the replaced bag node too. Otherwise two replicas that pass through the same
    /// values in opposite order would each remove the other's result.
    pub(crate) fn whole_slot(
        &self,
        bag: (NodeId, &HomePath),
        label: &Label,
        replaced: Option<NodeId>,
        (value, rows): (Option<&Value>, &[Row]),
    ) -> Result<HomePath, IntentError> {
        let top = rows.first().map_or(0, |row| row.depth);
        let rows = Vec::from_iter(
            rows.iter()
                .map(|row| (row.depth - top, &row.label, &row.value)),
        );
        let lowest = replaced.map_or(WHOLE_INCARNATIONS.start, |_| REPLACING_INCARNATION);
        // The upper half of each range is left to the search for an unused incarnation.
        let first = lowest + (fingerprint(&(replaced, value, rows)) >> 3);
        self.free_slot_from(bag, label, first)
    }

    /// Removes the hidden rivals of a bag node that leaves its label. They would appear otherwise.
    pub(crate) fn remove_rivals(&mut self, id: NodeId) -> Result<(), IntentError> {
        let tree = &self.view.head.tree;
        if !tree.rivals.hide_any() || self.is_made(id) || self.has_left(id) {
            return Ok(());
        }
        let slot = tree.nodes.get(&id).and_then(|node| node.slot());
        let losers = slot.iter().flat_map(|slot| tree.rivals.losers_at(slot));
        for loser in losers.filter_map(|id| tree.nodes.get(id)) {
            let remove = removal_of(loser);
            if self.is_granted(&remove) {
                self.fresh
                    .retired
                    .extend((loser.living_children > 0).then(|| loser.home.id()));
                self.push(remove)?;
            }
        }
        Ok(())
    }

    /// If a branch is the conversion of a bag node's list of scalars, records that list. A replacement of the list then
    /// hides the bag.
    pub(crate) fn note_opened(
        &mut self,
        (id, node): (NodeId, &HomePath),
        branch: &Branch,
    ) -> Result<(), IntentError> {
        let list = self.bag.node_by_id(id).and_then(|old| old.stored_value());
        let list = list.filter(|list| self.removes_whole && list.as_list().is_some());
        let Some(list) = list.filter(|_| {
            let mut rows = branch.rows().iter();
            rows.all(|row| row.depth > 0 || marks::is_first_label(&row.label))
        }) else {
            return Ok(());
        };
        let written = self.view.siblings(node.id(), &Cell::Scalar).pop();
        let stamp = written.map_or(self.view.head.greatest, |(write, _)| write.stamp);
        let Some((cell, value)) = opened(stamp, list) else {
            return Ok(());
        };
        let write = TreeOp::Write {
            node: node.clone(),
            cell,
            value,
        };
        if self.is_granted(&write) {
            self.push(write)?;
        }
        Ok(())
    }
}

/// Returns the scalar and the descendants of content.
pub(crate) fn parts(content: &Content) -> (Option<&Value>, &[Row]) {
    match content {
        Content::Value(value) => (Some(value), &[]),
        Content::Branch(branch) => (None, branch.rows()),
    }
}
