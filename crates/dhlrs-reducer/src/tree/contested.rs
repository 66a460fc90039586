//! Hints at new conflicts, which spare their readers a pass over the tree. They are not saved.

use std::collections::BTreeSet;

use dhlrs_bag::{NodeId, Value, marks};
use dhlrs_feed::Cell;

use crate::log::rank::Rank;

/// The prefix of the hidden attributes that keep [lost texts](crate::view::lost_texts).
pub(crate) const LOST_TEXT: &str = "_dhlrs_lost:";

pub(crate) fn is_lost_text(cell: &Cell) -> bool {
    matches!(cell, Cell::Attribute(name) if name.starts_with(LOST_TEXT))
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Contested {
    /// The sum of the timestamps of the attachments written concurrently with another attachment.
    pub(crate) files: u64,
    /// The bag nodes that may have a lost text. `None`: any bag node may have one.
    pub(crate) texts: Option<BTreeSet<NodeId>>,
}

impl Contested {
    /// Notes a write. `is_concurrent`: the cell keeps another write too.
    pub(crate) fn note(
        &mut self,
        id: NodeId,
        rank: Rank,
        (cell, value): (&Cell, &Value),
        is_concurrent: bool,
    ) {
        let may_lose = match cell {
            Cell::Scalar => is_concurrent && value.as_text().is_some(),
            Cell::Attribute(name) if is_concurrent && name.as_str() == marks::BLOB => {
                self.files = self.files.wrapping_add(rank.stamp.to_bits());
                false
            }
            Cell::Attribute(_) => is_lost_text(cell),
        };
        if let Some(texts) = self.texts.as_mut().filter(|_| may_lose) {
            texts.insert(id);
        }
    }
}
