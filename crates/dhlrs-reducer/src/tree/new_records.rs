//! Applies a Record event without building a bag node for each field.
//!
//! The fields go into [pages of their own](crate::tree::field_page). `settle` and `look` then each treat a record in one
//! step. If anything else concerns one of its fields, they treat the fields like all other bag nodes.

use dhlrs_bag::{Label, NodeId};
use dhlrs_feed::{HomePath, TreeOp};

use crate::log::causality::Causality;
use crate::log::rank::Rank;
use crate::tree::Tree;
use crate::tree::field_page::Stage;
use crate::tree::node::{Node, Placed};
use crate::tree::pages::FieldSlots;
use crate::view::displaced_labels::looks_displaced;

/// The records whose fields `settle` or `look` has not reached yet.
#[derive(Clone, Debug, Default)]
pub(crate) struct NewRecords {
    /// The records for the next `settle`.
    applied: Vec<NewRecord>,
    /// The records for the next `look`.
    alive: Vec<NewRecord>,
}

#[derive(Clone, Debug)]
struct NewRecord {
    id: NodeId,
    rank: Rank,
    fields: FieldSlots,
}

impl Tree {
    /// Applies a Record op.
    pub(super) fn apply_record(
        &mut self,
        causality: &Causality,
        rank: Rank,
        op: &TreeOp,
        prefix: &[Label],
    ) {
        let TreeOp::Record { node, fields, .. } = op else {
            return;
        };
        let mut labels = fields.iter().map(|field| &field.label);
        let is_new = !labels.clone().any(looks_displaced)
            && self.nodes.find(node).is_none()
            && (self.nodes.knows_homes() || !labels.any(|label| self.knows_child(node, label)));
        for part in op.parts().take(if is_new { 1 } else { usize::MAX }) {
            self.apply(causality, rank, &part, prefix);
        }
        let id = node.id();
        if is_new && let Some(fields) = self.nodes.add_fields(id, rank, fields) {
            self.new_records
                .applied
                .push(NewRecord { id, rank, fields });
        }
    }

    /// Makes the fields of the new records alive, or adds them to `touched`. The Moves must be settled.
    pub(super) fn settle_records(&mut self, causality: &Causality) {
        for record in std::mem::take(&mut self.new_records.applied) {
            if self.may_be_removed(causality, &record)
                || !self.nodes.pages.advance(&record.fields, Stage::Alive)
            {
                self.touched.extend(self.nodes.ids_at(&record.fields));
                continue;
            }
            self.notify_parents(Some(record.id), true);
            if let Some(bag) = self.nodes.get_mut(&record.id) {
                bag.living_children += record.fields.len() - 1;
            }
            self.new_records.alive.push(record);
        }
    }

    /// Makes the fields of the new records visible, or appends them to `ids`. The rivals must be decided.
    pub(crate) fn show_records(&mut self, ids: &mut Vec<NodeId>) {
        for record in std::mem::take(&mut self.new_records.alive) {
            let is_plain = !self.is_hidden(record.id)
                && (self.nodes.get(&record.id)).is_some_and(|bag| self.shows_all_fields(bag));
            if is_plain
                && self.nodes.pages.advance(&record.fields, Stage::Shown)
                && let Some(bag) = self.nodes.get_mut(&record.id)
            {
                bag.inside_mut().order.extend(record.fields.iter());
            } else {
                ids.extend(self.nodes.ids_at(&record.fields));
            }
        }
    }

    /// Returns the fields that are alive since the last `look`, and that `changed` may omit.
    pub(crate) fn new_fields(&self) -> impl Iterator<Item = NodeId> {
        let records = self.new_records.alive.iter();
        records.flat_map(|record| self.nodes.ids_at(&record.fields))
    }

    pub(crate) const fn has_new_fields(&self) -> bool {
        !self.new_records.alive.is_empty()
    }

    fn knows_child(&self, bag: &HomePath, label: &Label) -> bool {
        self.nodes.contains_key(&bag.child_id(label))
    }

    fn may_be_removed(&self, causality: &Causality, record: &NewRecord) -> bool {
        if self.removes.is_empty() {
            return false;
        }
        let reaching = self.reaching(causality, record.id, Placed::Above(record.rank.stamp));
        let kills = |remove| self.would_kill(causality, remove, &record.rank.dot());
        reaching.iter().any(kills) || self.nodes.get(&record.id).is_none_or(Node::has_rare_events)
    }

    /// Whether a new bag hides none of its fields, and no other child may claim the label of a field.
    fn shows_all_fields(&self, bag: &Node) -> bool {
        let may_claim = |child: &Node| {
            !child.keeps_slot()
                && (child.label()).is_some_and(|label| self.knows_child(&bag.home, &label))
        };
        !bag.is_shadowing() && !self.nodes.other_children(bag).any(may_claim)
    }
}
