//! The own changes of a replica that no peer has, for a driver that stores the acknowledgements.

use std::collections::BTreeMap;

use dhlrs_feed::{Event, FeedId, Payload};
use dhlrs_reducer::{Reducer, Verdict};

use crate::kinds::Kind;
use crate::kinds::replicated::asked::event_row::path_of;
use crate::kinds::replicated::replica::Feeds;
use crate::machine::Store;

#[doc(hidden)]
impl Store {
    /// The last event of each own feed that a peer of this process has acknowledged.
    pub fn confirmed_ends(&self) -> impl Iterator<Item = (FeedId, u64)> {
        self.kind
            .replica()
            .into_iter()
            .flat_map(|replica| replica.confirmed_ends())
    }

    /// The own events with content above these ends. Drafts are not among them.
    pub fn unsent_events<'a>(
        &'a self,
        confirmed: &'a BTreeMap<FeedId, u64>,
    ) -> impl Iterator<Item = &'a Event> {
        let own = self.kind.replica().into_iter().flat_map(move |replica| {
            replica.written.iter().flat_map(move |(feed, last)| {
                replica
                    .reducer
                    .events_of(feed, confirmed.get(feed).copied().unwrap_or(0))
                    .take_while(move |stored| stored.event.dot.seq <= *last)
            })
        });
        own.filter(|stored| {
            stored.verdict != Verdict::Void && stored.event.payload != Payload::Seen
        })
        .map(|stored| stored.event)
    }

    /// The path of the bag node that an event changes. For a share, it is that of the merged value.
    #[must_use]
    pub fn changed_path(&self, event: &Event) -> Option<String> {
        let Payload::Tree(op) = &event.payload else {
            return None;
        };
        Some(path_of(
            &self.state.head.bag,
            Reducer::as_share(op.node()).map_or(op.node(), |(_, holder)| holder),
        ))
    }

    /// Whether the connected peers have the same events, all of them are on disk, and none is about to be written again.
    #[must_use]
    pub fn is_in_sync(&self) -> bool {
        let Kind::Replicated(replicated) = &self.kind else {
            return false;
        };
        // Feeds of which this replica has nothing yet are not among the events apart.
        matches!(&replicated.replica.feeds, Feeds::Gossiping(machine) if machine.is_whole())
            && self.state.tickets.is_idle()
            && !replicated.will_write_again()
            && self
                .neighbours
                .keys()
                .any(|link| self.events_apart(*link) == Some(0))
    }
}
