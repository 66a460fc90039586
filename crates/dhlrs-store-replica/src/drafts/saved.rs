//! Writes of a replica that waits for its next feed. They are saved as drafts, and applied like withdrawn writes when
//! the feed is granted.

use dhlrs_bag::{Bag, NodeId};
use dhlrs_clock::{Dot, Time, VersionVector};
use dhlrs_feed::{Cell, Event, EventId, FeedId, Payload, TreeOp};
use dhlrs_store_core::durable::draft::{Draft, DraftId};

use crate::parts::drafts::{FIRST_SAVED, dep_on};
use crate::replica::Replica;
use crate::replica::writing::next_stamp;

/// A write that turns a value into a bag clears the node first. If a draft has already created that bag, clearing
/// would empty the bag.
pub(crate) fn spare_drafted_bags(replica: &Replica, bag: &Bag, transaction: &mut Vec<Payload>) {
    let is_repeated = |id: NodeId| {
        let drafts = replica.drafts.pending.iter();
        let own = drafts.filter(|(name, _)| replica.own.wrote(name));
        let events = own.flat_map(|(_, draft)| &draft.events);
        let drafted = events.map(|event| &event.payload);
        bag.node_by_id(id).is_none_or(|node| !node.is_bag())
            && leaves_children(transaction.iter(), id)
            && leaves_children(drafted, id)
    };
    let cleared = |payload: &Payload| match payload {
        Payload::Tree(TreeOp::Clear { node, .. }) => Some(node.id()),
        _ => None,
    };
    let ids = transaction.iter().filter_map(cleared);
    let spared = Vec::from_iter(ids.filter(|id| is_repeated(*id)));
    transaction.retain(|payload| cleared(payload).is_none_or(|id| !spared.contains(&id)));
}

pub(crate) fn new_drafts(
    replica: &mut Replica,
    now: Time,
    feed: FeedId,
    transactions: Vec<Vec<Payload>>,
) -> Vec<(DraftId, Draft)> {
    let mut next = FIRST_SAVED;
    let mut named = VersionVector::new();
    let earlier = replica.drafts.pending.range((feed, 0)..=(feed, u64::MAX));
    for event in earlier.flat_map(|(_, draft)| &draft.events) {
        // Drafts are written in the order of their timestamps, but the clock forgets those timestamps on restart.
        replica.clock.raise(event.stamp);
        if event.dot.seq >= FIRST_SAVED {
            next = event.dot.seq + 1;
            event.deps.iter().for_each(|dep| named.advance(dep.dot));
        }
    }
    let seen = replica.reducer.frontier().into_iter().map(dep_on);
    let missing = seen.filter(|dep| !named.contains(&dep.dot));
    let mut deps = Vec::from_iter(missing.take(dhlrs_feed::DEPS_MAX));
    let mut drafts = Vec::new();
    for transaction in transactions {
        let first = next;
        next += transaction.len() as u64;
        let events = (first..).zip(transaction).map(|(seq, payload)| Event {
            dot: Dot::new(feed, seq),
            stamp: next_stamp(&mut replica.clock, now, &payload),
            control: replica.reducer.control_number(),
            deps: std::mem::take(&mut deps),
            following: (next - seq - 1) as u16,
            payload,
        });
        let mut draft = Draft {
            events: events.collect(),
            why: replica.membership().why_ended(&feed),
            id: EventId::NONE,
        };
        draft.id = EventId::from_bytes(*blake3::hash(&draft.encoded()).as_bytes());
        drafts.push(((feed, first), draft));
    }
    drafts
}

/// Whether these events create a child of a bag node, and do not replace or remove that bag node afterwards.
fn leaves_children<'a>(payloads: impl Iterator<Item = &'a Payload>, id: NodeId) -> bool {
    payloads.fold(false, |has_children, payload| match payload {
        Payload::Tree(TreeOp::Record { node, .. }) if node.id() == id => true,
        Payload::Tree(TreeOp::Create { node, .. } | TreeOp::Record { node, .. }) => {
            has_children || node.home().is_some_and(|(parent, _)| parent.id() == id)
        }
        Payload::Tree(
            TreeOp::Clear { node, .. }
            | TreeOp::Remove { node, .. }
            | TreeOp::Write {
                node,
                cell: Cell::Scalar,
                ..
            },
        ) => has_children && node.id() != id,
        _ => has_children,
    })
}
