//! The pause of a replica that has no memory for more events.

use dhlrs_clock::Time;

use crate::{AntiEntropy, EventId, FeedId, FeedLinkId, FeedOutput, Payload, Run, StoreId, TreeOp};

impl AntiEntropy {
    /// Pauses or resumes the intake of events. A paused replica accepts only event batches that remove data or acknowledge
    /// a compaction point. It still sends its events, and exchanges proofs and control records.
    ///
    /// Each beacon reports the pause, and peers then hold back the other batches.
    pub fn set_paused(&mut self, now: Time, is_paused: bool, outputs: &mut Vec<FeedOutput>) {
        if !std::mem::replace(&mut self.is_paused, is_paused) || is_paused {
            return;
        }
        let waiting = self.peers.iter().filter(|(_, peer)| !peer.is_whole());
        for link in Vec::from_iter(waiting.map(|(link, _)| *link)) {
            self.ask(now, link, outputs);
        }
        self.run(now, outputs);
    }

    /// See [`set_paused`](Self::set_paused).
    #[must_use]
    pub const fn is_paused(&self) -> bool {
        self.is_paused
    }

    pub(crate) fn note_pause(&mut self, link: FeedLinkId, is_paused: bool) {
        // After a long pause, the next retry would be far away.
        if let Some(peer) = self.peers.get_mut(&link)
            && std::mem::replace(&mut peer.is_paused, is_paused)
            && !is_paused
        {
            peer.progress();
        }
    }
}

/// Whether an encoded event batch has an event other than a removal or an acknowledgement. Nothing is verified.
pub(crate) fn adds_data(store: &StoreId, feed: &FeedId, bytes: &[u8]) -> bool {
    Run::read_own(store, feed, &EventId::NONE, bytes).is_ok_and(|(_, events)| {
        !events.iter().all(|(event, _)| {
            matches!(
                event.payload,
                Payload::Seen | Payload::Tree(TreeOp::Remove { .. } | TreeOp::Clear { .. })
            )
        })
    })
}
