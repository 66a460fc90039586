//! An old replica that was replaced after a new invitation, and its writes that the new replica lacks.

use std::collections::BTreeMap;

use dhlrs_bag::Bag;
use dhlrs_feed::{EventDot, FeedId, Payload};
use dhlrs_identity::PublicKey;
use dhlrs_reducer::{Logged, MissingWrite, Verdict};
use dhlrs_store_core::durable::draft::{Draft, DraftId};
use dhlrs_wire::DraftCause;

use crate::drafts::eligibility::drop_overtaken;
use crate::drafts::moved_adds::move_adds;
use crate::drafts::returned::returned_drafts;
use crate::replica::Replica;
use crate::salvage::Salvage;

/// An old replica, loaded from its log, together with its author key.
#[derive(Debug)]
pub struct OldReplica(Box<Replica>);

/// The result of a comparison.
#[derive(Default)]
pub(crate) struct Differences {
    /// Our transactions that are reapplied, oldest first.
    pub(crate) again: Vec<(DraftId, Draft)>,
    /// The transactions that wait for a user's decision.
    pub(crate) drafts: Vec<(DraftId, Draft)>,
}

/// A transaction within its feed.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Transaction {
    /// The sequence number of the transaction's last event.
    Stored(u64),
    /// Compaction has discarded the transaction's boundaries. Its timestamps share this wall time in ms.
    Compacted(u64),
}

impl OldReplica {
    pub fn new(mut replica: Replica, bag: &Bag) -> Self {
        drop_overtaken(&mut replica, bag, false);
        move_adds(&mut replica);
        let drafts = std::mem::take(&mut replica.drafts.pending).into_iter();
        let returned = drafts.flat_map(|((feed, _), draft)| {
            let content = draft.saying().map(|own| (own.stamp, own.payload.clone()));
            returned_drafts(feed.author, draft.why, content.collect())
        });
        replica.drafts.pending = returned.collect();
        Self(Box::new(replica))
    }

    #[must_use]
    pub fn root(&self) -> Option<PublicKey> {
        self.0.feeds.root()
    }

    /// Whether this is the replica of the root-key node, and its control log continues.
    #[must_use]
    pub fn keeps_control(&self) -> bool {
        self.0.feeds.keeps_control() && self.0.reducer.control_number() > 0
    }

    /// For a store without a root key: returns the batches of a new log that contains all events and drafts. A process
    /// with any key can open that log.
    #[must_use]
    pub fn into_log(self, random: u64) -> Vec<Vec<Vec<u8>>> {
        let log = Salvage::of_replica(*self.0).finish(random);
        log.map(|(batches, _)| batches).unwrap_or_default()
    }

    /// Compares the old replica with `new`. A repeated comparison finds only the differences that have not yet been
    /// written or kept as drafts.
    pub(crate) fn compare(&self, new: &Replica) -> Differences {
        let old = &*self.0;
        let mut missing = new
            .reducer
            .missing_writes(&old.reducer, self.common_records(new));
        missing.sort_by_key(|write| write.origin);
        drop_emitted(&mut missing, new);
        let mut transactions = BTreeMap::<_, Vec<MissingWrite>>::new();
        for write in missing {
            let transaction = self.transaction_of(&write.origin);
            transactions.entry(transaction).or_default().push(write);
        }

        let mut differences = Differences::default();
        for ((FeedId { author, .. }, _), writes) in transactions {
            let is_revoked = old.feeds.is_revoked(&author) || new.feeds.is_revoked(&author);
            let is_safe = writes.iter().all(|write| write.is_safe);
            let (list, why) = match (is_revoked, is_safe && author == old.key()) {
                (true, _) => (&mut differences.drafts, DraftCause::Revoked),
                (false, true) => (&mut differences.again, DraftCause::Restored),
                (false, false) => (&mut differences.drafts, DraftCause::Restored),
            };
            let content = writes
                .into_iter()
                .map(|own| (own.origin.stamp, own.payload));
            list.extend(returned_drafts(author, why, content.collect()));
        }
        differences.drafts.extend(old.drafts.pending.clone());
        for list in [&mut differences.again, &mut differences.drafts] {
            list.retain(|(id, _)| !new.drafts.pending.contains_key(id));
            list.sort_by_key(|(_, draft)| draft.events.first().map(|event| event.stamp));
        }
        differences
    }

    /// Returns the number of control records that both replicas share. The id of a record covers the store, and all
    /// records that precede it.
    fn common_records(&self, new: &Replica) -> u64 {
        let logs = self.0.feeds.control().zip(new.feeds.control());
        logs.map_or(0, |(old, new)| {
            let is_common = |number: &u64| old.id_at(*number) == new.id_at(*number);
            (1..=old.number()).rfind(is_common).unwrap_or(0)
        })
    }

    fn transaction_of(&self, origin: &Logged) -> (FeedId, Transaction) {
        let EventDot { feed, seq } = origin.dot;
        let stored = self.0.reducer.events_of(&feed, seq - 1).next();
        let transaction = match stored.filter(|stored| stored.event.dot.seq == seq) {
            Some(stored) => Transaction::Stored(seq + u64::from(stored.event.following)),
            None => Transaction::Compacted(origin.stamp.wall_ms()),
        };
        (feed, transaction)
    }
}

/// Drops each non-tree event that has since been emitted again. `missing` is sorted by timestamp.
fn drop_emitted(missing: &mut Vec<MissingWrite>, new: &Replica) {
    let feeds = Vec::from_iter(new.reducer.frontier().into_keys());
    let mut emitted = BTreeMap::<_, Vec<_>>::new();
    for stored in feeds.iter().flat_map(|feed| new.reducer.events_of(feed, 0)) {
        let event = stored.event;
        if let (Verdict::Counts, Payload::Other { kind, bytes }) = (stored.verdict, &event.payload)
        {
            let content = (kind.to_string(), blake3::hash(bytes).to_hex());
            emitted.entry(content).or_default().push(event.stamp);
        }
    }
    missing.retain(|write| {
        let Payload::Other { kind, bytes } = &write.payload else {
            return true;
        };
        let content = (kind.to_string(), blake3::hash(bytes).to_hex());
        let stamps = emitted.entry(content).or_default();
        let later = stamps.iter().position(|own| *own >= write.origin.stamp);
        later.map(|at| stamps.remove(at)).is_none()
    });
}
