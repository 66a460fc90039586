//! Records the principal of each write.

use std::sync::Arc;

use dhlrs_store_core::port::attribution::AttributionBatch;
use dhlrs_store_core::state::State;
use dhlrs_store_core::state::attributions::Origin;
use dhlrs_wire::access::Principal;
use dhlrs_wire::{DraftsRequest, Request};

use crate::kinds::Kind;

#[cfg(feature = "replicated")]
use dhlrs_store_replica::APPLY_REASON;

/// Like [`begin_attribution`], if the request is a write.
pub(crate) fn begin_attribution_of(
    state: &mut State,
    kind: &mut Kind,
    principal: Option<&Arc<Principal>>,
    request: &Request,
) -> Option<Origin> {
    let reason = match request {
        Request::Write(intent) => intent.reason.as_deref(),
        #[cfg(feature = "replicated")]
        Request::Drafts(DraftsRequest::Apply { .. }) => Some(APPLY_REASON),
        _ => return None,
    };
    begin_attribution(state, kind, principal.cloned(), reason)
}

/// The changes between this call and [`end_attribution`] get this principal. Returns the
/// origin of a replica's events. `None`: they have none, or the store is not replicated.
pub(crate) fn begin_attribution(
    state: &mut State,
    kind: &mut Kind,
    principal: Option<Arc<Principal>>,
    reason: Option<&str>,
) -> Option<Origin> {
    #[cfg(feature = "replicated")]
    if let Kind::Replicated(own) = &mut *kind {
        own.replica.clear_appended();
    }
    if !kind.is_replica() {
        state.checks.principal.clone_from(&principal);
        state.attributions.principal = principal;
        return None;
    }
    let has_files = state.attributions.source.is_some();
    let is_kept = !state.config.logged || has_files;
    (is_kept && (principal.is_some() || reason.is_some())).then(|| Origin {
        principal,
        reason: reason.map(str::to_owned),
    })
}

pub(crate) fn end_attribution(state: &mut State, kind: &Kind, origin: Option<Origin>) {
    state.checks.principal = None;
    let attributions = &mut state.attributions;
    attributions.principal = None;
    #[cfg(feature = "replicated")]
    if let Some(origin) = origin
        && let Some((first, last)) = kind.replica().and_then(|replica| replica.appended())
    {
        attributions.note(origin, first, last);
        if !state.config.logged {
            attributions.keep_within_limit();
        }
    }
}

/// Takes the attributions of the commit group that was just sealed.
pub(crate) fn take_attributions(
    state: &mut State,
    kind: &Kind,
    with_checkpoint: bool,
) -> AttributionBatch {
    AttributionBatch {
        spans: state.attributions.take_spans(),
        compacted_before: match kind {
            #[cfg(feature = "replicated")]
            Kind::Replicated(own) if with_checkpoint => own.replica.compacted_before(),
            _ => None,
        },
    }
}
