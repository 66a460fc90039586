//! The result of accepting a run, a proof or a control record.

use crate::{CloseProof, Event, EventId, FeedEnd, FeedId, Run, RunClaim};

/// A run that has joined the set, with its events. The caller stores the run, then reduces the events.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewRun {
    /// The run.
    pub run: Run,
    /// Its events, with their ids.
    pub events: Vec<(Event, EventId)>,
}

/// The final end of a feed: the events above it are void. Reported again if a later proof ends the feed lower.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FeedClosed {
    /// The feed.
    pub feed: FeedId,
    /// The number of its last event.
    pub at: u64,
    /// Whether the feed was forked; if not, its author has ended it.
    pub is_forked: bool,
    /// The end of the held runs that are left; `None` if none is. Lower than `at` while runs up to there are missing.
    pub end: Option<FeedEnd>,
}

/// The held events of a feed above this number are void: the root has closed the feed below them, or listed another branch.
/// The reducer withdraws them; their author keeps them as drafts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FeedCut {
    /// The feed.
    pub feed: FeedId,
    /// The number of the last event that is left; 0 if none is.
    pub at: u64,
}

/// A checked claim that contradicts a stored run. [`FeedSet::prove`](crate::FeedSet::prove) needs that run to prove the
/// fork.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Conflict {
    /// The feed.
    pub feed: FeedId,
    /// The claim.
    pub claim: RunClaim,
    /// The number of the stored run's first event.
    pub first: u64,
    /// The id of the event before the stored run.
    pub prev: EventId,
}

/// The effect of a received run on the set.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// The run has joined the set.
    Stored,
    /// The run waits for earlier runs, while there is room.
    Pending,
    /// The set already had the run.
    Duplicate,
    /// The feed ends below the run, or the root has listed another branch.
    Closed,
    /// The run contradicts a held one.
    Forked,
    /// The run would exceed the feed's grant, or names an older control record than the run before it. All replicas refuse
    /// it.
    NotGranted,
}

/// The result of accepting a run, a proof or a control record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Accepted {
    /// The effect of the run, proof or record itself.
    pub outcome: Outcome,
    /// Held events that are void now, in a store with a root. Cuts are processed before `runs`.
    pub cuts: Vec<FeedCut>,
    /// The runs that have joined the set, in order: the accepted one, and those that had waited for it.
    pub runs: Vec<NewRun>,
    /// Feeds that have ended.
    pub closed: Vec<FeedClosed>,
    /// Forks that are still to be proven.
    pub conflicts: Vec<Conflict>,
    /// A new proof, to be stored and sent to peers; `None` if there is none.
    pub proof: Option<CloseProof>,
    /// Whether peers must be told another end of a feed than its runs alone would give.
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

    /// Notes that the events of a feed above `at` are void, also those of runs that have just joined.
    pub(crate) fn has_cut(&mut self, feed: &FeedId, at: u64) {
        self.runs
            .retain(|new| new.run.feed() != feed || new.run.claim().header.last() <= at);
        self.cuts.push(FeedCut { feed: *feed, at });
    }
}
