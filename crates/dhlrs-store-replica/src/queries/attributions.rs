//! Requests for the principals and reasons of a replica's events.

use std::sync::Arc;

use dhlrs_store_core::port::attribution::AttributionSource;
use dhlrs_store_core::state::attribution_files::{ReplicaAttributions, SignedPage};
use dhlrs_store_core::state::attributions::Attributions;
use dhlrs_wire::{AttributionsWanted, Reply};

use crate::replica::Replica;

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

impl Replica {
    /// Returns the timestamp of the oldest event that survived compaction. `None`: there has been no compaction, so peers
    /// may resend any event.
    pub fn compacted_before(&self) -> Option<u64> {
        let reducer = &self.reducer;
        (reducer.mark() > 0).then(|| {
            let feeds = reducer.frontier().into_keys();
            let oldest =
                feeds.filter_map(|feed| Some(reducer.events_of(&feed, 0).next()?.event.stamp));
            oldest.min().unwrap_or(self.clock.last()).to_bits()
        })
    }
}
