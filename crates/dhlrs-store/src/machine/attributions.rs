//! Records the principal of each write, and registers the sources from which a replica reads its history.

use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_identity::PublicKey;
use dhlrs_wire::access::Principal;
use dhlrs_wire::{DraftsRequest, Request};

use crate::kinds::Kind;
use crate::kinds::replicated::queries::drafts::APPLY_REASON;
use crate::kinds::replicated::replica::Replica;
use crate::machine::Store;
use crate::port::attribution::{AttributionBatch, AttributionSource};
use crate::port::kept_log::LogSource;
use crate::state::attribution_files::ReplicaAttributions;
use crate::state::attributions::Origin;

/// The writer of the write that is being executed.
pub(super) enum Writer {
    /// A replica records the principal and the reason of its events.
    OfEvents(Origin),
    /// Another store records the principal of the revision that follows this one. Its log has the reason.
    AfterRevision(Arc<Principal>, u64),
}

impl Store {
    /// Lets a store with a log hand the principals of its writes to the driver.
    pub fn keep_attributions(&mut self, source: Arc<dyn AttributionSource>) {
        self.state.attributions.source = Some(source);
    }

    /// Lets a replica read compacted history from the files of its log.
    pub fn use_kept_log(&mut self, source: Arc<dyn LogSource>) {
        self.state.kept_log = Some(source);
    }

    /// Sets whether a replica exchanges attributions with its neighbours. A request from `inviter` turns this on.
    pub const fn share_attributions(&mut self, is_shared: bool, inviter: Option<PublicKey>) {
        self.state.attributions.is_shared = is_shared;
        self.state.attributions.inviter = inviter;
    }

    /// Stops the exchange of attributions, if this neighbour decides on it.
    pub fn note_unshared_attributions(&mut self, neighbour: PublicKey) {
        let attributions = &mut self.state.attributions;
        attributions.is_shared &= attributions.inviter != Some(neighbour);
    }

    /// Whether this replica collects the attributions of other authors.
    #[must_use]
    pub fn collects_attributions(&self) -> bool {
        let attributions = &self.state.attributions;
        attributions.is_shared && attributions.source.is_some() && self.kind.replica().is_some()
    }

    /// Returns the attribution files, and the timestamp of each other author's newest event. `O(feeds)`. `None`: the
    /// store [collects](Self::collects_attributions) nothing.
    #[must_use]
    pub fn wanted_attributions(&self) -> Option<(ReplicaAttributions, BTreeMap<PublicKey, u64>)> {
        let replica = self
            .kind
            .replica()
            .filter(|_| self.collects_attributions())?;
        let mut newest = BTreeMap::new();
        for feed in replica.reducer.frontier().keys() {
            let last = newest.entry(feed.author).or_default();
            *last = replica.reducer.reduced_of(feed).0.to_bits().max(*last);
        }
        newest.remove(&replica.key());
        Some((
            replica.attributions(self.state.attributions.source.clone()?),
            newest,
        ))
    }

    /// Like [`begin_attribution`](Self::begin_attribution), if the request is a write.
    pub(super) fn begin_attribution_of(
        &mut self,
        principal: Option<&Arc<Principal>>,
        request: &Request,
    ) -> Option<Writer> {
        let reason = match request {
            Request::Write(intent) => intent.reason.as_deref(),
            Request::Drafts(DraftsRequest::Apply { .. }) => Some(APPLY_REASON),
            _ => return None,
        };
        self.begin_attribution(principal.cloned(), reason)
    }

    /// The changes between this call and [`end_attribution`](Self::end_attribution) get this writer. `None`: nothing is
    /// recorded.
    pub(super) fn begin_attribution(
        &mut self,
        principal: Option<Arc<Principal>>,
        reason: Option<&str>,
    ) -> Option<Writer> {
        let has_files = self.state.attributions.source.is_some();
        let Kind::Replicated(own) = &mut self.kind else {
            let principal = principal.filter(|_| has_files || self.kind.strong().is_some())?;
            return Some(Writer::AfterRevision(principal, self.state.head.revision));
        };
        own.replica.appended = None;
        let is_kept = !self.state.config.logged || has_files;
        (is_kept && (principal.is_some() || reason.is_some())).then(|| {
            Writer::OfEvents(Origin {
                principal,
                reason: reason.map(str::to_owned),
            })
        })
    }

    pub(super) fn end_attribution(&mut self, now: Time, writer: Option<Writer>) {
        let state = &mut self.state;
        match writer {
            Some(Writer::OfEvents(origin))
                if let Some((first, last)) =
                    self.kind.replica().and_then(|replica| replica.appended) =>
            {
                state.attributions.note(origin, first, last);
                if !state.config.logged {
                    state.attributions.keep_within_limit();
                }
            }
            Some(Writer::AfterRevision(principal, before)) if state.head.revision > before => {
                let revision = state.head.revision_at(before + 1);
                let bytes = state
                    .attributions
                    .note_revision(revision, &principal, now.wall_ms);
                state.tickets.count_bytes(bytes);
            }
            _ => {}
        }
    }

    /// Takes the attributions of the commit group that was just sealed.
    pub(super) fn take_attributions(&mut self, with_checkpoint: bool) -> AttributionBatch {
        let compacted_before = match self.kind.replica() {
            _ if !with_checkpoint => None,
            Some(replica) => compacted_before(replica),
            None => Some(self.state.head.next_revision()),
        };
        AttributionBatch {
            spans: self.state.attributions.take_spans(),
            compacted_before,
            are_revisions: self.kind.replica().is_none(),
        }
    }
}

/// Returns the timestamp of the oldest event that survived compaction. `None`: there has been no compaction, so peers
/// may resend any event.
fn compacted_before(replica: &Replica) -> Option<u64> {
    let reducer = &replica.reducer;
    (reducer.mark() > 0).then(|| {
        let feeds = reducer.frontier().into_keys();
        let oldest = feeds.filter_map(|feed| Some(reducer.events_of(&feed, 0).next()?.event.stamp));
        oldest.min().unwrap_or(replica.clock.last()).to_bits()
    })
}
