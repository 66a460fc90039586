//! Writes of a replica that waits for its next feed. They are saved as drafts, and applied like withdrawn writes when
//! the feed is granted.

use dhlrs_bag::{Bag, NodeId};
use dhlrs_clock::{Dot, Time, VersionVector};
use dhlrs_feed::{Capability, Cell, Dep, Event, EventId, FeedId, Payload, TreeOp};
use dhlrs_store_core::durable::draft::{Draft, DraftId};
use dhlrs_store_core::durable::record::Merged;
use dhlrs_store_core::write::size_limit::Room;
use dhlrs_wire::Refusal;

use crate::control::membership::{Standing, newest_grant};
use crate::merging::Incoming;
use crate::replica::Replica;
use crate::replicated::{ReplicaContext, Replicated};
use crate::writing::next_stamp;

/// The sequence number of the first saved event. No feed grows this long, so saved and signed events never share an id.
const FIRST_SAVED: u64 = 1 << 48;

/// Whether a draft was saved, and has never been in a feed.
pub(crate) const fn is_saved((_, seq): &DraftId) -> bool {
    *seq >= FIRST_SAVED
}

impl Replicated {
    /// Saves transactions as drafts after the end of one of our feeds.
    pub(crate) fn save_as_drafts(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        feed: FeedId,
        mut transactions: Vec<Vec<Payload>>,
        mut room: Room,
    ) -> Result<(), Refusal> {
        for transaction in &mut transactions {
            self.replica
                .spare_drafted_bags(&cx.state.head.bag, transaction);
        }
        let drafts = self.replica.new_drafts(now, feed, transactions);
        let parts = Vec::from_iter(drafts.iter().map(|(id, draft)| Merged::Draft {
            id: *id,
            draft: Box::new(draft.clone()),
        }));
        room.take(&parts)?;
        self.replica.drafts.extend(drafts);
        self.has_withdrawn = true;
        self.merge(cx, now, parts, Incoming::default());
        Ok(())
    }
}

impl Replica {
    /// Returns our last feed and its capability if this process is waiting for a new feed. Otherwise returns `None`.
    pub(crate) fn awaits_feed(&self) -> Option<(FeedId, &Capability)> {
        let (Standing::Waits | Standing::HasToAsk | Standing::Asked) = self.standing()? else {
            return None;
        };
        let (newest, grant) = newest_grant(self.feeds.set(), &self.key())?;
        let left = self.left.filter(|_| grant.close.is_none());
        Some((left.map_or(*newest, |(feed, _)| feed), &grant.capability))
    }

    /// A write that turns a value into a bag clears the node first. If a draft has already created that bag, clearing
    /// would empty the bag.
    fn spare_drafted_bags(&self, bag: &Bag, transaction: &mut Vec<Payload>) {
        let is_repeated = |id: NodeId| {
            let own = self.drafts.iter().filter(|(name, _)| self.wrote(name));
            let drafted = own
                .flat_map(|(_, draft)| &draft.events)
                .map(|event| &event.payload);
            bag.node_by_id(id).is_none_or(|node| !node.is_bag())
                && leaves_children(transaction.iter(), id)
                && leaves_children(drafted, id)
        };
        let cleared = |payload: &Payload| match payload {
            Payload::Tree(TreeOp::Clear { node, .. }) => Some(node.id()),
            _ => None,
        };
        let spared = Vec::from_iter(
            transaction
                .iter()
                .filter_map(cleared)
                .filter(|id| is_repeated(*id)),
        );
        transaction.retain(|payload| cleared(payload).is_none_or(|id| !spared.contains(&id)));
    }

    fn new_drafts(
        &mut self,
        now: Time,
        feed: FeedId,
        transactions: Vec<Vec<Payload>>,
    ) -> Vec<(DraftId, Draft)> {
        let mut next = FIRST_SAVED;
        let mut named = VersionVector::new();
        let earlier = self.drafts.range((feed, 0)..=(feed, u64::MAX));
        for event in earlier.flat_map(|(_, draft)| &draft.events) {
            // Drafts are written in the order of their timestamps, but the clock forgets those timestamps on restart.
            self.clock.raise(event.stamp);
            if event.dot.seq >= FIRST_SAVED {
                next = event.dot.seq + 1;
                event.deps.iter().for_each(|dep| named.advance(dep.dot));
            }
        }
        let seen = self.reducer.frontier().into_iter().map(|(feed, end)| Dep {
            dot: Dot::new(feed, end.seq),
            id: end.id,
        });
        let mut deps = Vec::from_iter(
            seen.filter(|dep| !named.contains(&dep.dot))
                .take(dhlrs_feed::DEPS_MAX),
        );
        let mut drafts = Vec::new();
        for transaction in transactions {
            let first = next;
            next += transaction.len() as u64;
            let events = (first..).zip(transaction).map(|(seq, payload)| Event {
                dot: Dot::new(feed, seq),
                stamp: next_stamp(&mut self.clock, now, &payload),
                control: self.reducer.control_number(),
                deps: std::mem::take(&mut deps),
                following: (next - seq - 1) as u16,
                payload,
            });
            let mut draft = Draft {
                events: events.collect(),
                why: self.why_ended(&feed),
                id: EventId::NONE,
            };
            draft.id = EventId::from_bytes(*blake3::hash(&draft.encoded()).as_bytes());
            drafts.push(((feed, first), draft));
        }
        drafts
    }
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
