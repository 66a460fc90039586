//! Feed closures: events after a feed's end become drafts, and their author reapplies them.

use dhlrs_feed::{CloseProof, FeedClosed, FeedId};
use dhlrs_store_core::durable::record::{Left, Merged};
use dhlrs_wire::DraftCause;

use crate::reapplication::copy_withdrawn;
use crate::recorder::Recorder;
use crate::replica::merging::Incoming;

/// A lower bound on the number of events that a replica can reapply to the tree per millisecond.
const REDUCED_AGAIN_A_MS: u64 = 100;
/// Reapplying events to the tree may use at most 1/N of the time, because any author can fork its own feeds
/// indefinitely.
const SHARE: u64 = 10;

/// Feed closures that wait to be applied together, and their proofs.
#[derive(Debug, Default)]
pub(crate) struct PendingClosures {
    parts: Vec<Merged>,
    closed: Vec<FeedClosed>,
    /// Monotonic time in ms from which the closures may be applied.
    due_ms: u64,
}

impl PendingClosures {
    pub(crate) fn add_proof(&mut self, proof: CloseProof) {
        self.parts.push(Merged::Proof(Box::new(proof)));
    }

    pub(crate) fn add(&mut self, closed: FeedClosed) {
        self.closed.push(closed);
    }

    pub(crate) fn wake_ms(&self) -> Option<u64> {
        (!self.parts.is_empty()).then_some(self.due_ms)
    }

    /// Applies the pending feed ends if they are due, or if one of them ends the feed that this process writes.
    pub(crate) fn apply_due(&mut self, recorder: &mut Recorder<'_, '_>) {
        let is_due = recorder.now.monotonic_ms >= self.due_ms;
        let mut closed = self.closed.iter();
        if is_due || closed.any(|closed| recorder.replica.own.written_to(&closed.feed).is_some()) {
            self.apply(recorder);
        }
    }

    /// Applies the pending feed ends. This must also precede a checkpoint: the checkpoint contains the proofs, so the
    /// log after it does not repeat them.
    pub(crate) fn apply(&mut self, recorder: &mut Recorder<'_, '_>) {
        let parts = std::mem::take(&mut self.parts);
        let closed = std::mem::take(&mut self.closed);
        if parts.is_empty() {
            return;
        }
        let incoming = Incoming {
            closed,
            ..Incoming::default()
        };
        recorder.drop_overtaken();
        let before = recorder.replica.reducer.reduced_again();
        withdraw(recorder, parts, incoming);
        let again = recorder.replica.reducer.reduced_again() - before;
        let took_ms = again / REDUCED_AGAIN_A_MS;
        self.due_ms = recorder.now.monotonic_ms.saturating_add(took_ms * SHARE);
    }
}

/// Stops writing to one of our feeds, and withdraws its events starting at `void_from`.
pub(crate) fn abandon_feed(
    recorder: &mut Recorder<'_, '_>,
    feed: FeedId,
    why: DraftCause,
    void_from: u64,
) {
    let left = Left {
        feed,
        why,
        void_from,
    };
    withdraw(recorder, vec![Merged::Left(left)], left.into());
}

fn withdraw(recorder: &mut Recorder<'_, '_>, parts: Vec<Merged>, incoming: Incoming) {
    let closed = incoming.closed.iter().map(|closed| closed.feed);
    let left = incoming.left.map(|left| left.feed);
    let feeds: Vec<FeedId> = closed.chain(left).collect();
    let drafts = recorder.replica.drafts.len();
    // If a continued feed is abandoned, no peer has seen its last events. Copies of those events are therefore
    // ordinary concurrent writes.
    let unheard = left.filter(|feed| {
        recorder.cx.state.continues_shares && recorder.replica.own.continued == Some(*feed)
    });
    recorder.merge(parts, incoming);
    if recorder.replica.is_rooted() || recorder.replica.drafts.len() <= drafts {
        return;
    }
    for feed in feeds {
        // The comparison examines all withdrawn events, so skip it for the feeds of other authors.
        if recorder.replica.own.written.contains_key(&feed) {
            copy_withdrawn(recorder, feed, unheard != Some(feed));
        }
    }
}
