//! Requests for the principals and reasons of a replica's events.

use std::sync::Arc;

use dhlrs_wire::{AttributionsWanted, Reply};

use crate::kinds::replicated::replica::Replica;
use crate::port::attribution::AttributionSource;
use crate::state::attribution_files::{ReplicaAttributions, SignedPage};
use crate::state::attributions::Attributions;

impl Replica {
    pub(crate) fn attributions(&self, source: Arc<dyn AttributionSource>) -> ReplicaAttributions {
        ReplicaAttributions {
            source,
            authors: [&[self.replication.first_author()][..], &self.facts.authors].concat(),
            keys: self.replication.keys.clone(),
            store: self.id,
        }
    }

    /// Answers for a replica that has no files, or does not share its attributions.
    pub(super) fn signed_in_memory(
        &self,
        own: &Attributions,
        wanted: &AttributionsWanted,
    ) -> Reply {
        if !own.is_shared {
            return Reply::SignedAttributions(None);
        }
        let mut page = SignedPage::new(&self.replication.keys, self.id, wanted);
        if let Some((_, after)) = wanted
            .authors
            .iter()
            .find(|(author, _)| *author == self.key())
        {
            page.sign(own.after(*after));
        }
        Reply::SignedAttributions(Some(page.attributions))
    }
}
