//! The driver's interface for comparing a replica with the old replicas that it replaces.

use dhlrs_feed::Event;

use crate::kinds::Kind;
use crate::kinds::replicated::old_copy::OldCopy;
use crate::machine::Store;

/// The progress of the comparison with old replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReturnProgress {
    /// No old replicas have been passed in since the replica last read its log.
    NotBegun,
    Waiting,
    /// The results are on disk, so the driver may note that the old replicas need no further comparison.
    Done,
}

impl Store {
    /// Passes an open replica its old replicas, oldest first. The comparison starts as soon as the replica has caught
    /// up with a peer.
    pub fn return_from(&mut self, old_copies: Vec<OldCopy>) {
        if let Kind::Replicated(replicated) = &mut self.kind {
            replicated.returning.old_copies = Some(old_copies);
        }
    }

    /// Returns the events of the drafts that wait for the user of this replica: this replica's drafts, and the drafts
    /// of its old replicas.
    pub fn own_draft_events(&self) -> impl Iterator<Item = &Event> {
        self.kind.replica().into_iter().flat_map(|replica| {
            let key = replica.key();
            let drafts = replica.drafts.iter();
            let own =
                drafts.filter(move |((feed, _), draft)| feed.author == key || draft.is_returned());
            own.flat_map(|(_, draft)| &draft.events)
        })
    }

    pub(super) fn is_returning(&self) -> bool {
        matches!(&self.kind, Kind::Replicated(replicated) if replicated.is_returning())
    }

    /// Returns the comparison's progress, or `None` if the store is not an open replica.
    #[must_use]
    pub fn return_progress(&self) -> Option<ReturnProgress> {
        let (Kind::Replicated(replicated), true) = (&self.kind, self.is_open()) else {
            return None;
        };
        Some(match replicated.returning.old_copies.as_deref() {
            None => ReturnProgress::NotBegun,
            Some([]) if !self.state.tickets.has_records() => ReturnProgress::Done,
            Some(_) => ReturnProgress::Waiting,
        })
    }
}
