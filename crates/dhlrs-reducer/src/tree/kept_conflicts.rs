//! The table of conflicts that compaction has taken out of the tree.
//!
//! The table is local to one replica. It is saved in images, but is not part of checkpoints or the state hash. Only a
//! compaction point changes the table. Between compaction points, each read checks whether an entry is still open.
//!
//! Each later event has seen the winner and the losers, so any write closes an entry, and no event refers to the table.
//! If compaction waited for conflicts instead, one forgotten conflict would stop it for good.

use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_bag::{NodeId, Value};
use dhlrs_clock::{Stamp, VersionVector};
use dhlrs_feed::{Cell, EventDot, FeedId};
use serde::{Deserialize, Serialize};

use crate::log::rank::Rank;
use crate::records::table::RecordTable;

/// The maximum number of conflicts that a replica keeps across compaction. At the limit, new conflicts replace the
/// oldest.
const KEPT_CONFLICTS_MAX: usize = 20_000;
/// The maximum number of bytes of the values in kept conflicts.
const KEPT_CONFLICT_BYTES_MAX: usize = 32 << 20;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct KeptConflicts {
    pub(crate) cells: BTreeMap<(NodeId, Cell), Losers>,
    /// For each removed bag that survives because of a concurrent write, the event that removed it.
    pub(crate) removals: BTreeMap<NodeId, Rank>,
    /// The timestamps of Removes that stay in the tree because of a concurrent Move. Kept here because compaction drops
    /// the timestamps from the feeds.
    pub(crate) remove_stamps: BTreeMap<EventDot, Stamp>,
    /// The events up to the last compaction point. All later events have seen the events of this table.
    pub(crate) marked: VersionVector<FeedId>,
    /// The timestamp up to which conflicts may be missing. `None`: no conflict is missing.
    pub(crate) lacks_upto: Option<Stamp>,
    /// The number of conflicts that were dropped at the limits.
    pub(crate) dropped: u64,
    /// Usage of the limit that is closest to being reached, in percent.
    pub(crate) fill_percent: usize,
    /// Each entry is a separate part of an image, so the encoding above stays that of release 0.1.2.
    #[serde(skip)]
    pub(crate) records: RecordTable,
}

/// The compacted writes of one cell.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Losers {
    /// The winning write, which is still in the tree. Any event that replaces or removes the winner has also seen the
    /// losers.
    pub(crate) winner: Rank,
    pub(crate) writes: Vec<(Rank, Value)>,
}

impl KeptConflicts {
    /// Whether the table can be omitted from an image.
    pub(crate) fn is_blank(&self) -> bool {
        self.cells.is_empty()
            && self.removals.is_empty()
            && self.remove_stamps.is_empty()
            && self.lacks_upto.is_none()
    }

    /// Drops the oldest conflicts beyond the limits.
    pub(crate) fn within_limits(mut self) -> Arc<Self> {
        let cells = self.cells.values().map(|losers| {
            let bytes = losers.writes.iter().map(|(_, value)| value.encoded_bytes());
            (losers.winner, bytes.sum::<usize>())
        });
        let mut entries =
            Vec::from_iter(cells.chain(self.removals.values().map(|rank| (*rank, 0))));
        entries.sort_unstable();
        let mut bytes = 0;
        for (count, (rank, entry_bytes)) in (1..).zip(entries.iter().rev()) {
            bytes += entry_bytes;
            if count > KEPT_CONFLICTS_MAX || bytes > KEPT_CONFLICT_BYTES_MAX {
                self.cells.retain(|_, losers| losers.winner > *rank);
                self.removals.retain(|_, removal| *removal > *rank);
                self.dropped += (entries.len() - self.cells.len() - self.removals.len()) as u64;
                self.lacks_upto = self.lacks_upto.max(Some(rank.stamp));
                break;
            }
        }
        self.fill_percent = (entries.len() / (KEPT_CONFLICTS_MAX / 100))
            .max(bytes / (KEPT_CONFLICT_BYTES_MAX / 100))
            .min(100);
        Arc::new(self)
    }
}

#[cfg(test)]
mod tests {
    use dhlrs_bag::Name;
    use dhlrs_clock::Dot;
    use dhlrs_feed::Epoch;
    use dhlrs_identity::PublicKey;

    use super::*;

    fn table(entries: usize, value: &Value) -> Arc<KeptConflicts> {
        let feed = FeedId::new(PublicKey::from_bytes([1; 32]), Epoch::numbered(1));
        let mut table = KeptConflicts::default();
        for seq in 1..=entries as u64 {
            let winner = Rank::new(Stamp::from_bits(seq), Dot::new(feed, seq));
            let cell = Cell::Attribute(Name::new(&format!("a{seq}")).unwrap());
            let writes = vec![(winner, value.clone())];
            table
                .cells
                .insert((NodeId::ROOT, cell), Losers { winner, writes });
        }
        table.within_limits()
    }

    #[test]
    fn a_full_table_drops_its_oldest_conflicts_and_says_so() {
        let large = Value::from("x".repeat(KEPT_CONFLICT_BYTES_MAX / 1_000 - 10));
        for (most, value) in [(KEPT_CONFLICTS_MAX, Value::Null), (1_000, large)] {
            assert_eq!(table(most, &value).lacks_upto, None);
            let full = table(most + 3, &value);
            assert_eq!(
                (full.cells.len(), full.dropped, full.fill_percent),
                (most, 3, 100)
            );
            assert_eq!(full.lacks_upto, Some(Stamp::from_bits(3)));
        }
    }
}
