//! Requests for the principals and reasons of a replica's events.

use std::sync::Arc;

use dhlrs_store_core::port::attribution::AttributionSource;
use dhlrs_store_core::state::attribution_files::{ReplicaAttributions, SignedPage};
use dhlrs_store_core::state::attributions::Attributions;
use dhlrs_wire::{AttributionsWanted, Reply};

use crate::replica::Replica;

pub(crate) fn attributions(
    replica: &Replica,
    source: Arc<dyn AttributionSource>,
) -> ReplicaAttributions {
    let first = [replica.replication.first_author()];
    ReplicaAttributions {
        source,
        authors: [&first[..], &replica.facts.authors].concat(),
        keys: replica.replication.keys.clone(),
        store: replica.id,
    }
}

/// Answers for a replica that has no files, or does not share its attributions.
pub(super) fn signed_in_memory(
    replica: &Replica,
    own: &Attributions,
    wanted: &AttributionsWanted,
) -> Reply {
    if !own.is_shared {
        return Reply::SignedAttributions(None);
    }
    let mut page = SignedPage::new(&replica.replication.keys, replica.id, wanted);
    let mut authors = wanted.authors.iter();
    if let Some((_, after)) = authors.find(|(author, _)| *author == replica.key()) {
        page.sign(own.after(*after));
    }
    Reply::SignedAttributions(Some(page.attributions))
}
