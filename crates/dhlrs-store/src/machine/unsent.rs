//! A replica's local changes that no peer has yet, for a driver that stores the acknowledgements.

use std::collections::BTreeMap;

use dhlrs_blob::BlobId;
use dhlrs_clock::Stamp;
use dhlrs_document::blob_of;
use dhlrs_feed::{Event, FeedId, Payload};
use dhlrs_reducer::{Reducer, Verdict};

use crate::kinds::Kind;
use crate::kinds::replicated::queries::event_row::path_of;
use crate::kinds::replicated::replica::Feeds;
use crate::machine::Store;
use crate::machine::replica_status::CutOff;

impl Store {
    /// Updates, for each of our feeds, the last event that the sole peer has. A position moves back if the peer has
    /// lost events. After a fork, no position is valid.
    pub fn update_confirmed(&self, confirmed: &mut BTreeMap<FeedId, u64>) {
        let Some(replica) = self.kind.replica() else {
            return;
        };
        if self.cut_off() == Some(CutOff::Forked) {
            return confirmed.clear();
        }
        let Feeds::Gossiping(machine) = &replica.feeds else {
            return;
        };
        if self
            .neighbours
            .keys()
            .all(|link| self.events_apart(*link).is_none())
        {
            return;
        }
        for feed in replica.written.keys() {
            let heard = machine.heard_upto(feed);
            let end = confirmed.entry(*feed).or_default();
            // Our signed batches beyond the feed's head wait until the peer reports its position, so they have not been
            // compared yet.
            if heard > *end || heard < machine.feeds().head(feed).seq {
                *end = heard;
            }
        }
    }

    /// Returns the local events with content that come after the `confirmed` positions. Drafts are excluded.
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

    /// Returns the path of the bag node that an event changes. For a share, this is the path of the merged value.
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

    /// Makes a replica take no more events of its peers, so that the rest of its time goes to its own.
    pub const fn stop_intake(&mut self) {
        self.state.is_leaving = true;
    }

    /// Whether changes wait for the disk or for their triggers, so that forwards and peers do not have them yet.
    #[must_use]
    pub fn has_unpublished_changes(&self) -> bool {
        self.state.is_open() && !(self.state.tickets.is_idle() && self.state.emitted.is_empty())
    }

    /// Whether this process has written events that no peer has confirmed.
    #[must_use]
    pub fn has_unconfirmed_writes(&self) -> bool {
        matches!(&self.kind, Kind::Replicated(own) if own.has_written && own.replica.unconfirmed() > 0)
    }

    /// Whether a connected peer lacks events of this replica, or may lack them because it has not answered yet.
    #[must_use]
    pub fn owes_events(&self) -> bool {
        let Some(Feeds::Gossiping(machine)) = self.kind.replica().map(|own| &own.feeds) else {
            return false;
        };
        let peers = self.neighbours.iter();
        let mut peers =
            peers.filter(|(link, met)| !met.lacks_store && !machine.is_on_other_branch(**link));
        peers.any(|(link, _)| {
            machine.lag_of(*link).is_some_and(|lag| lag.behind > 0) || self.has_unconfirmed_writes()
        })
    }

    /// Returns a number that changes whenever this replica attaches a file.
    #[must_use]
    pub fn own_files_version(&self) -> u64 {
        self.kind.replica().map_or(0, |own| own.own_files_version)
    }

    /// Returns the files that this replica has attached after a timestamp, each with the timestamp of its event. It visits
    /// all bag nodes that have attributes.
    #[must_use]
    pub fn own_files(&self, after: Stamp) -> Vec<(Stamp, BlobId)> {
        let Some(replica) = self.kind.replica() else {
            return Vec::new();
        };
        let files = replica.reducer.files_of(replica.key(), after).into_iter();
        Vec::from_iter(files.filter_map(|(stamp, file)| Some((stamp, blob_of(&file)?))))
    }

    /// Whether the connected peers have the same events as this replica, all events are on disk, and no event is about
    /// to be reapplied.
    #[must_use]
    pub fn is_in_sync(&self) -> bool {
        let Kind::Replicated(replicated) = &self.kind else {
            return false;
        };
        // `events_apart` does not count feeds of which this replica has no events yet.
        matches!(&replicated.replica.feeds, Feeds::Gossiping(machine) if machine.is_whole())
            && self.state.tickets.is_idle()
            && !replicated.will_write_again()
            && !replicated.is_returning()
            && self.cut_off() != Some(CutOff::Forked)
            && self
                .neighbours
                .keys()
                .any(|link| self.events_apart(*link) == Some(0))
    }
}
