//! The ends of feeds: events above an end become drafts, and their author writes them again.

use dhlrs_clock::Time;
use dhlrs_feed::{CloseProof, FeedClosed, FeedId};
use dhlrs_wire::DraftCause;

use crate::durable::record::{Left, Merged};
use crate::kinds::replicated::merging::Incoming;
use crate::kinds::replicated::{ReplicaContext, Replicated};

/// Events that a replica reduces again in a millisecond, at least.
const REDUCED_AGAIN_A_MS: u64 = 100;
/// Reducing again takes at most one part in so many of the time. Any author can fork its own feeds for ever.
const SHARE: u64 = 10;

/// Ends of feeds that wait to be applied together, and their proofs.
#[derive(Debug, Default)]
pub(crate) struct Ends {
    parts: Vec<Merged>,
    closed: Vec<FeedClosed>,
    /// Monotonic time in ms from which they may be applied.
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
    /// Applies the ends that wait if it is time, or if one of them is that of the feed that this process writes.
    pub(crate) fn apply_due_ends(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        let is_due = now.monotonic_ms >= self.ends.due_ms;
        let mut closed = self.ends.closed.iter();
        if is_due || closed.any(|closed| self.replica.written_to(&closed.feed).is_some()) {
            self.apply_ends(cx, now);
        }
    }

    /// Applies the ends that wait. A checkpoint needs that too: it has the proofs, so the log behind it does not repeat
    /// them.
    pub(crate) fn apply_ends(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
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

    /// Stops writing to an own feed, and withdraws its events from this one on.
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
        // No peer has heard of the end of a continued feed that is left, so its copies are ordinary concurrent writes.
        let unheard =
            left.filter(|feed| cx.state.continues_shares && self.replica.continued == Some(*feed));
        self.merge(cx, now, parts, incoming);
        if self.replica.is_rooted() || self.replica.drafts.len() <= drafts {
            return;
        }
        for feed in feeds {
            // The comparison looks at all withdrawn events: not for the feeds of others.
            if self.replica.written.contains_key(&feed) {
                self.copy_withdrawn(cx, now, feed, unheard != Some(feed));
            }
        }
    }
}
