//! Records the principal and the reason of each write to a replica, and registers the sources from which the replica
//! reads its history.

use std::sync::Arc;

use dhlrs_wire::access::Principal;
use dhlrs_wire::{AnyRequest, DraftsRequest};

use crate::kinds::Kind;
use crate::kinds::replicated::asked::drafts::APPLY_REASON;
use crate::kinds::replicated::replica::Replica;
use crate::machine::Store;
use crate::port::attribution::{AttributionBatch, AttributionSource};
use crate::port::kept_log::LogSource;
use crate::state::attributions::Origin;

impl Store {
    /// Lets a replica with a log hand the principals and reasons of its writes to the driver.
    #[doc(hidden)]
    pub fn keep_attributions(&mut self, source: Arc<dyn AttributionSource>) {
        self.state.attributions.source = Some(source);
    }

    /// Lets a replica read compacted history from the files of its log.
    #[doc(hidden)]
    pub fn use_kept_log(&mut self, source: Arc<dyn LogSource>) {
        self.state.kept_log = Some(source);
    }

    /// Like [`begin_attribution`](Self::begin_attribution), if the request writes events.
    pub(super) fn begin_attribution_of(
        &mut self,
        principal: Option<Arc<Principal>>,
        request: &AnyRequest,
    ) -> Option<Origin> {
        let reason = match request {
            AnyRequest::Write { intent, .. } => intent.reason.as_deref(),
            AnyRequest::Drafts(DraftsRequest::Apply { .. }) => Some(APPLY_REASON),
            _ => return None,
        };
        self.begin_attribution(principal, reason)
    }

    /// Local events written between this call and [`end_attribution`](Self::end_attribution) get this origin. `None`:
    /// nothing is recorded.
    pub(super) fn begin_attribution(
        &mut self,
        principal: Option<Arc<Principal>>,
        reason: Option<&str>,
    ) -> Option<Origin> {
        let Kind::Replicated(own) = &mut self.kind else {
            return None;
        };
        own.replica.appended = None;
        let is_kept = !self.state.config.logged || self.state.attributions.source.is_some();
        (is_kept && (principal.is_some() || reason.is_some())).then(|| Origin {
            principal,
            reason: reason.map(str::to_owned),
        })
    }

    pub(super) fn end_attribution(&mut self, origin: Option<Origin>) {
        if let Some(origin) = origin
            && let Some((first, last)) = self.kind.replica().and_then(|replica| replica.appended)
        {
            self.state.attributions.note(origin, first, last);
            if !self.state.config.logged {
                self.state.attributions.keep_within_limit();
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

/// Returns the timestamp of our oldest event that survived compaction. `None`: there has been no compaction, so peers
/// may resend any event.
fn compacted_before(replica: &Replica) -> Option<u64> {
    let (reducer, key) = (&replica.reducer, replica.key());
    (reducer.mark() > 0).then(|| {
        let frontier = reducer.frontier();
        let own = frontier.keys().filter(|feed| feed.author == key);
        let oldest = own.filter_map(|feed| Some(reducer.events_of(feed, 0).next()?.event.stamp));
        oldest.min().unwrap_or(replica.clock.last()).to_bits()
    })
}
