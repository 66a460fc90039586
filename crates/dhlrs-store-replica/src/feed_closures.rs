//! Feed closures: events after a feed's end become drafts, and their author reapplies them.

use dhlrs_clock::Time;
use dhlrs_feed::{CloseProof, FeedClosed, FeedId};
use dhlrs_store_core::durable::record::{Left, Merged};
use dhlrs_wire::DraftCause;

use crate::merging::Incoming;
use crate::replicated::{ReplicaContext, Replicated};

/// A lower bound on the number of events that a replica can reapply to the tree per millisecond.
const REDUCED_AGAIN_A_MS: u64 = 100;
/// Reapplying events to the tree may use at most 1/N of the time, because any author can fork its own feeds
/// indefinitely.
const SHARE: u64 = 10;

/// Feed closures that wait to be applied together, and their proofs.
#[derive(Debug, Default)]
pub(crate) struct Ends {
    parts: Vec<Merged>,
    closed: Vec<FeedClosed>,
    /// Monotonic time in ms from which the closures may be applied.
    due_ms: u64,
}

impl Ends {
    pub(crate) fn add_proof(&mut self, proof: CloseProof) {
        self.parts.push(Merged::Proof(Box::new(proof)));
    }

    pub(crate) fn add(&mut self, closed: FeedClosed) {
        self.closed.push(closed);
    }

    pub(crate) fn wake_ms(&self) -> Option<u64> {
        (!self.parts.is_empty()).then_some(self.due_ms)
    }
}

impl Replicated {
    /// Applies the pending feed ends if they are due, or if one of them ends the feed that this process writes.
    pub(crate) fn apply_due_ends(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        let is_due = now.monotonic_ms >= self.ends.due_ms;
        let mut closed = self.ends.closed.iter();
        if is_due || closed.any(|closed| self.replica.written_to(&closed.feed).is_some()) {
            self.apply_ends(cx, now);
        }
    }

    /// Applies the pending feed ends. This must also precede a checkpoint: the checkpoint contains the proofs, so the
    /// log after it does not repeat them.
    pub fn apply_ends(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        let (parts, closed) = (
            std::mem::take(&mut self.ends.parts),
            std::mem::take(&mut self.ends.closed),
        );
        if parts.is_empty() {
            return;
        }
        let incoming = Incoming {
            closed,
            ..Incoming::default()
        };
        self.drop_overtaken(cx.state);
        let before = self.replica.reducer.reduced_again();
        self.withdraw(cx, now, parts, incoming);
        let again = self.replica.reducer.reduced_again() - before;
        let took_ms = again / REDUCED_AGAIN_A_MS;
        self.ends.due_ms = now.monotonic_ms.saturating_add(took_ms * SHARE);
    }

    /// Stops writing to one of our feeds, and withdraws its events starting at `void_from`.
    pub(crate) fn leave_from(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        feed: FeedId,
        why: DraftCause,
        void_from: u64,
    ) {
        let left = Left {
            feed,
            why,
            void_from,
        };
        self.withdraw(cx, now, vec![Merged::Left(left)], left.into());
    }

    fn withdraw(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        parts: Vec<Merged>,
        incoming: Incoming,
    ) {
        let closed = incoming.closed.iter().map(|closed| closed.feed);
        let left = incoming.left.map(|left| left.feed);
        let feeds: Vec<FeedId> = closed.chain(left).collect();
        let drafts = self.replica.drafts.len();
        // If a continued feed is abandoned, no peer has seen its last events. Copies of those events are therefore
        // ordinary concurrent writes.
        let unheard =
            left.filter(|feed| cx.state.continues_shares && self.replica.continued == Some(*feed));
        self.merge(cx, now, parts, incoming);
        if self.replica.is_rooted() || self.replica.drafts.len() <= drafts {
            return;
        }
        for feed in feeds {
            // The comparison examines all withdrawn events, so skip it for the feeds of other authors.
            if self.replica.written.contains_key(&feed) {
                self.copy_withdrawn(cx, now, feed, unheard != Some(feed));
            }
        }
    }
}
