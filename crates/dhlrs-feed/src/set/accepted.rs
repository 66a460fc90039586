//! The result of accepting an event batch, a proof or a control record.

use crate::{CloseProof, Event, EventId, FeedEnd, FeedId, Run, RunClaim};

/// A batch that was added to the set, with its events. The caller must store the batch, then apply the events.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewRun {
    /// The event batch.
    pub run: Run,
    /// The batch's events, with their ids.
    pub events: Vec<(Event, EventId)>,
}

/// The final position of a closed feed. Later events are invalid. Reported again if another proof moves this position
/// earlier.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FeedClosed {
    /// The feed.
    pub feed: FeedId,
    /// The sequence number of the feed's last valid event.
    pub at: u64,
    /// Whether the feed was forked; if not, its author has ended it.
    pub is_forked: bool,
    /// The end of the last remaining stored event batch, or `None` if no batch remains. Less than `at` while some
    /// batches up to `at` are missing.
    pub end: Option<FeedEnd>,
}

/// Reports that a feed's stored events after `at` have become invalid. The root-key node either closed the feed before
/// these events or chose another branch. The reducer undoes the events, and their author keeps them as drafts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FeedCut {
    /// The feed.
    pub feed: FeedId,
    /// The sequence number of the last remaining event, or 0 if no event remains.
    pub at: u64,
}

/// A verified signed statement that contradicts a stored event batch. [`FeedSet::prove`](crate::FeedSet::prove) needs
/// the stored batch to prove the fork.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Conflict {
    /// The feed.
    pub feed: FeedId,
    /// The claim.
    pub claim: RunClaim,
    /// The sequence number of the stored batch's first event.
    pub first: u64,
    /// The id of the event before the stored batch.
    pub prev: EventId,
}

/// The effect of a received event batch on the set.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// The event batch was added to the set.
    Stored,
    /// The event batch arrived out of order. It is buffered for as long as the buffer has room.
    Pending,
    /// The set already had the event batch.
    Duplicate,
    /// The feed was closed before this event batch, or the root-key node has chosen another branch.
    Closed,
    /// The event batch contradicts a stored batch.
    Forked,
    /// The event batch would exceed the feed's grant, or refers to an older control record than the previous batch
    /// does. All replicas refuse such a batch.
    NotGranted,
}

/// The result of accepting an event batch, a proof or a control record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Accepted {
    /// The effect of the event batch, proof or record itself.
    pub outcome: Outcome,
    /// Stored events that have become invalid. Only used in a store with a root key. Process this field before `runs`.
    pub cuts: Vec<FeedCut>,
    /// The event batches added to the set, in order: the received batch, then any buffered batches that were waiting
    /// for it.
    pub runs: Vec<NewRun>,
    /// Feeds that have ended.
    pub closed: Vec<FeedClosed>,
    /// Forks that are still to be proven.
    pub conflicts: Vec<Conflict>,
    /// A new proof, to be stored and sent to peers; `None` if there is none.
    pub proof: Option<CloseProof>,
    /// Whether a feed changed other than by appending events, so that the feeds must be compared with all peers again.
    pub(crate) is_rearranged: bool,
}

impl Accepted {
    pub(crate) const fn new(outcome: Outcome) -> Self {
        Self {
            outcome,
            cuts: Vec::new(),
            runs: Vec::new(),
            closed: Vec::new(),
            conflicts: Vec::new(),
            proof: None,
            is_rearranged: false,
        }
    }

    /// Records that the events of a feed after `at` are invalid, including events of the batches just added.
    pub(crate) fn has_cut(&mut self, feed: &FeedId, at: u64) {
        self.runs
            .retain(|new| new.run.feed() != feed || new.run.claim().header.last() <= at);
        self.cuts.push(FeedCut { feed: *feed, at });
    }
}
