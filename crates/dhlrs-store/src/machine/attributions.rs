//! Records the principal of each write, and registers the sources from which a replica reads its history.

use std::collections::BTreeMap;
use std::sync::Arc;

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

impl Store {
    /// Lets a replica with a log hand the principals of its writes to the driver. Other kinds only read old files.
    pub fn keep_attributions(&mut self, source: Arc<dyn AttributionSource>) {
        self.state.attributions.source = Some(source);
    }

    /// Lets a replica read compacted history from the files of its log.
    pub fn use_kept_log(&mut self, source: Arc<dyn LogSource>) {
        self.state.kept_log = Some(source);
    }

    /// Returns the files from which a store that is not replicated reads its history. `None`: it has none yet.
    #[must_use]
    pub fn log_files(&self) -> Option<Arc<dyn LogSource>> {
        let files = self.change_log.files.clone();
        files.filter(|_| self.kind.replica().is_none())
    }

    /// Whether the store keeps its recent history without being asked to.
    #[must_use]
    pub const fn keeps_recent_history(&self) -> bool {
        matches!(self.kind, Kind::Owned | Kind::Strong(_))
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
    ) -> Option<Origin> {
        let reason = match request {
            Request::Write(intent) => intent.reason.as_deref(),
            Request::Drafts(DraftsRequest::Apply { .. }) => Some(APPLY_REASON),
            _ => return None,
        };
        self.begin_attribution(principal.cloned(), reason)
    }

    /// The changes between this call and [`end_attribution`](Self::end_attribution) get this principal. Returns the
    /// origin of a replica's events. `None`: they have none, or the store is not replicated.
    pub(super) fn begin_attribution(
        &mut self,
        principal: Option<Arc<Principal>>,
        reason: Option<&str>,
    ) -> Option<Origin> {
        let has_files = self.state.attributions.source.is_some();
        let Kind::Replicated(own) = &mut self.kind else {
            self.state.checks.principal.clone_from(&principal);
            self.state.attributions.principal = principal;
            return None;
        };
        own.replica.appended = None;
        let is_kept = !self.state.config.logged || has_files;
        (is_kept && (principal.is_some() || reason.is_some())).then(|| Origin {
            principal,
            reason: reason.map(str::to_owned),
        })
    }

    pub(super) fn end_attribution(&mut self, origin: Option<Origin>) {
        self.state.checks.principal = None;
        let attributions = &mut self.state.attributions;
        attributions.principal = None;
        if let Some(origin) = origin
            && let Some((first, last)) = self.kind.replica().and_then(|replica| replica.appended)
        {
            attributions.note(origin, first, last);
            if !self.state.config.logged {
                attributions.keep_within_limit();
            }
        }
    }

    /// Takes the attributions of the commit group that was just sealed.
    pub(super) fn take_attributions(&mut self, with_checkpoint: bool) -> AttributionBatch {
        let replica = self.kind.replica().filter(|_| with_checkpoint);
        AttributionBatch {
            spans: self.state.attributions.take_spans(),
            compacted_before: replica.and_then(compacted_before),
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
