//! Returned drafts: drafts that result from the comparison with an old replica. They keep their author and time, and
//! each has a synthetic feed.

use std::collections::BTreeSet;

use dhlrs_bag::{Name, NodeId};
use dhlrs_clock::{Dot, Stamp};
use dhlrs_codec::encoded_bytes;
use dhlrs_feed::{Cell, Epoch, Event, EventId, FeedId, HomePath, Payload, RUN_BYTES_MAX, TreeOp};
use dhlrs_identity::PublicKey;
use dhlrs_reducer::{Attempt, Logged, TRANSACTION_BYTES_MAX};
use dhlrs_store_core::durable::draft::{Draft, DraftId, RETURNED};
use dhlrs_wire::DraftCause;

use crate::drafts::eligibility::{added_to, is_lost};
use crate::parts::drafts::op_of;
use crate::replica::Replica;

/// Maximum number of events in a returned draft. This is half the limit of a transaction, because a browser adds one
/// event per counter total.
const RETURNED_EVENTS_MAX: usize = 2_048;

/// Converts one transaction to a draft, or to several drafts if it is too large. Equal content produces equal ids.
pub(crate) fn returned_drafts(
    author: PublicKey,
    why: DraftCause,
    content: Vec<(Stamp, Payload)>,
) -> Vec<(DraftId, Draft)> {
    let mut drafts = Vec::new();
    let mut rest = content.as_slice();
    while let Some((first_stamp, _)) = rest.first() {
        let mut bytes = 0;
        let fitting = rest.iter().take_while(|(_, payload)| {
            bytes += encoded_bytes(payload, RUN_BYTES_MAX).unwrap_or(RUN_BYTES_MAX);
            bytes <= TRANSACTION_BYTES_MAX
        });
        let (part, after) = rest.split_at(fitting.take(RETURNED_EVENTS_MAX).count().max(1));
        rest = after;
        let hash = blake3::hash(&dhlrs_codec::encode(&part, usize::MAX).unwrap_or_default());
        let random = hash.as_bytes().first_chunk().copied().unwrap_or_default();
        let epoch = Epoch::stamped(*first_stamp, u64::from_le_bytes(random));
        let feed = FeedId::new(author, epoch);
        let events = part.iter().zip(1..).map(|((stamp, payload), seq)| Event {
            dot: Dot::new(feed, seq),
            stamp: *stamp,
            control: RETURNED,
            deps: Vec::new(),
            following: (part.len() as u64 - seq) as u16,
            payload: payload.clone(),
        });
        let draft = Draft {
            why,
            id: EventId::NONE,
            events: events.collect(),
        };
        drafts.push(((feed, 1), draft));
    }
    drafts
}

/// Returns the writes that mark the counter shares in an old replica's draft as closed. A browser must not add to
/// those shares, because their original author may still do so.
pub(crate) fn closing_shares(draft: &Draft) -> impl Iterator<Item = Payload> {
    let events = draft.events.iter().take_while(|_| draft.is_returned());
    let adds = events.filter(|event| added_to(event).is_some());
    adds.filter_map(|event| {
        Some(Payload::Tree(TreeOp::Write {
            node: op_of(event)?.node().clone(),
            cell: Cell::Attribute(Name::new(Attempt::CLOSED).ok()?),
            value: true.into(),
        }))
    })
}

/// Lists the drafts from old replicas whose changes peers have since delivered, usually because the drafts' author
/// has also reconnected. Also lists such [lost](is_lost) drafts, unless `keeps_lost` is set.
pub(crate) fn arrived_drafts(replica: &Replica, keeps_lost: bool) -> Vec<DraftId> {
    let (drafts, reducer) = (&replica.drafts, &replica.reducer);
    let may_arrive = |own: &Draft| own.is_returned() || !keeps_lost && is_lost(replica, own);
    let mut returned = Vec::from_iter(drafts.pending.iter().filter(|(_, own)| may_arrive(own)));
    if returned.is_empty() {
        return Vec::new();
    }
    returned.sort_by_key(|(_, draft)| draft.events.first().map(|event| event.stamp));
    let emitted = drafts.valid_emitted(reducer);
    // A draft is also kept if it must be applied after an earlier draft, to reset a value or to refill a removed
    // bag.
    let mut changed = BTreeSet::<NodeId>::new();
    let mut arrived = Vec::new();
    for (id, draft) in returned {
        let has_arrived = draft.events.iter().all(|event| match &event.payload {
            Payload::Tree(op) => {
                reducer.view().has_result_of(op)
                    && !way_up(op.node()).any(|home| changed.contains(&home.id()))
            }
            Payload::Other { kind, bytes } => {
                let same = emitted.get(&(kind.as_str(), bytes.as_slice()));
                let is_later = |other: &Logged| other.stamp >= event.stamp;
                same.is_some_and(|same| same.iter().any(is_later))
            }
            Payload::Seen => true,
        });
        if has_arrived {
            arrived.push(*id);
            continue;
        }
        let ops = draft.events.iter().filter_map(op_of);
        let changing = ops.filter(|op| {
            !matches!(op, TreeOp::Create { .. }) || reducer.view().is_gone(op.node().id())
        });
        changed.extend(changing.map(|op| op.node().id()));
    }
    arrived
}

fn way_up(home: &HomePath) -> impl Iterator<Item = &HomePath> {
    std::iter::successors(Some(home), |home| Some(home.home()?.0))
}
