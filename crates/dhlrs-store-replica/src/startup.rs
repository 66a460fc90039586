//! Process start-up: chooses the feed that the replica writes, and which logged event batches to announce to
//! neighbours.

use dhlrs_clock::Time;
use dhlrs_feed::{AntiEntropy, Event, EventId, FeedId, FeedInput, FeedSet, Run};
use dhlrs_store_core::durable::record::Merged;
use dhlrs_store_core::durable::replica::LocalFact;
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_wire::DraftCause;

use crate::drafts::saved::is_saved;
use crate::feed_closures::Ends;
use crate::migrate;
use crate::replica::{Feeds, Replica};
use crate::replicated::{ReplicaContext, Replicated};

impl Replicated {
    /// Resets the replica's write state after a backup was restored, or after the process has moved to another machine.
    /// In a store with a root key, other replicas may have events of this replica's feed that the backup lacks, so the
    /// feed is abandoned. Without a root key, no process continues the feed anyway.
    pub fn restored(&mut self, cx: &mut ReplicaContext<'_>, now: Time, out: &mut Outputs) {
        let drafts = self.replica.drafts.len();
        let own = self
            .replica
            .own
            .as_ref()
            .filter(|_| self.replica.is_rooted());
        if let Some(feed) = own.map(|own| *own.writer.feed()) {
            let heard = self.replica.feeds.set().head(&feed).seq;
            self.leave_from(cx, now, feed, DraftCause::Restored, heard + 1);
        }
        self.begin_anew(cx, now);
        self.tell_of_drafts(drafts, out);
    }

    /// Starts the exchange of feeds with peers, once the log has been read.
    pub fn opened(&mut self, cx: &mut ReplicaContext<'_>, now: Time, out: &mut Outputs) {
        let key = self.replica.replication.keys.signer.public_key();
        if key != self.replica.key() {
            self.replica.log_fact(cx.state, LocalFact::Author(key));
        }
        self.lanes.outdate_running();
        self.returning = Default::default();
        self.show_shares_again(cx, now);
        self.note_empty_start(cx.state);
        self.note_start(cx.state, now);
        self.check_all_repeats();
        let is_rooted = self.replica.is_rooted();
        if !is_rooted {
            self.leave_last_feed(cx, now);
        }
        let broken = std::mem::take(&mut self.replica.broken).into_iter();
        let broken = broken.map(|feed| {
            format!("the log lacks events of the feed {feed}: neighbours will resend them")
        });
        out.extend(broken.map(Output::Warning));
        self.listens_since_ms = now.monotonic_ms;
        // Feed closures that were not applied were not logged either. Neighbours resend them.
        self.ends = Ends::default();
        self.has_withdrawn = match is_rooted {
            // If we have a feed, the drafts predate it and need a manual decision, unless some drafts were saved for
            // that feed.
            true => self.replica.own.is_none() || self.replica.drafts.keys().any(is_saved),
            false => !self.replica.drafts.is_empty(),
        };
        if !self.has_withdrawn && !self.replica.drafts.is_empty() {
            out.push(Output::Warning(format!(
                "drafts need a decision ({}): compare `dhlrs drafts list` with the tree, then apply or drop them",
                self.replica.drafts.len()
            )));
        }
        self.leave_refused_feed(cx, now);
        let continues = cx.state.continues_feed;
        if !cx.state.config.restored && self.replica.continue_last_feed(continues) && !continues {
            out.push(Output::Warning(format!(
                "the store accepts no new feed from this process (limits: --authors-max feeds in total, {} per \
                 key), so the process continues an earlier feed. From now on, always start a restored backup with \
                 --restored",
                dhlrs_feed::FEEDS_OF_A_KEY_MAX
            )));
        }
        self.replica.begin_gossip();
        if is_rooted {
            migrate::sign_unsigned_events(self, cx, now);
        }
        let links = cx.neighbours.iter();
        let links: Vec<_> = links.map(|(link, met)| (*link, met.options)).collect();
        for (link, options) in links {
            self.feed_input(cx, now, FeedInput::Opened { link, options }, out);
        }
        for (link, met) in cx.neighbours {
            self.note_link(now, *link, met);
        }
        self.follow_control(cx, now, out);
        self.look_for_mark(cx, now, out);
    }

    /// Abandons the feed recorded in the log. A process never writes to a feed that it found on disk: a copy of the
    /// disk may be in use elsewhere, or be newer.
    fn leave_last_feed(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        self.replica.own.take_if(|own| own.records.is_empty());
        migrate::reapply_unsigned_events(self, cx, now);
    }

    /// Abandons this replica's feed if the log has signed event batches that exceed the grant. Such batches are not
    /// part of the feed.
    fn leave_refused_feed(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        let replica = &self.replica;
        let Some(own) = replica.own.as_ref().filter(|_| replica.is_rooted()) else {
            return;
        };
        let feed = *own.writer.feed();
        let held = replica.feeds.set().head(&feed).seq;
        if held < own.signed.0.seq {
            self.leave_from(cx, now, feed, DraftCause::NotGranted, held + 1);
        }
    }

    /// Logs that no neighbour can receive a batch of events that we signed. The record is in the same commit group as
    /// the batch, and is needed only in a store with a root key. If the log is later restored from a backup, the next
    /// process must not send the batch until a neighbour has reported its position in the feed.
    pub(crate) fn note_unheard(&mut self, cx: &mut ReplicaContext<'_>, now: Time, run: &Run) {
        let feed = *run.feed();
        let is_heard = match self.replica.machine_mut() {
            Some(machine) => machine.is_heard(&feed),
            None => true,
        };
        if !is_heard && self.replica.is_rooted() {
            self.set_unheard(cx, now, Some((feed, run.claim().header.first)));
        }
    }

    pub(crate) fn set_unheard(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        first: Option<(FeedId, u64)>,
    ) {
        if self.replica.unheard.is_some() != first.is_some() {
            self.replica.unheard = first;
            self.merge_alone(cx, now, Merged::Unheard(first));
        }
    }
}

impl Replica {
    /// Returns the stored signed batches of one of our feeds after event number `above`, with their events.
    pub(crate) fn own_runs(
        &self,
        feed: &FeedId,
        above: u64,
    ) -> impl Iterator<Item = (Run, Vec<(Event, EventId)>)> {
        let runs = self.runs.get(feed).into_iter();
        let runs = runs.flat_map(move |runs| runs.range(above..));
        let read = runs.map(|(_, run)| run.read(&self.id, feed));
        // Each run was valid when it was stored.
        read.filter_map(Result::ok)
    }

    /// Continues this data directory's last feed, if the program requests that or no new feed may be started. Returns
    /// whether the feed is continued.
    fn continue_last_feed(&mut self, is_wanted: bool) -> bool {
        let (set, key) = (self.feeds.set(), self.key());
        if self.is_rooted() || self.own.is_some() || set.may_begin(&key) && !is_wanted {
            return false;
        }
        self.continued = (set.feeds_of(&key).rev())
            .find(|feed| !set.is_closed(feed))
            .copied();
        self.continued.is_some()
    }

    fn begin_gossip(&mut self) {
        // The last local events may still wait to be applied to the tree. The next timestamp must be later than their
        // timestamps anyway.
        if let Some(last) = self.own.as_ref().and_then(|own| own.last) {
            self.clock.raise(last);
        }
        // Drop the history before the newest compaction point. No peer could join from the second-newest point, because
        // that point's checkpoint was lost when the previous process ended.
        self.drop_below(self.reducer.mark());
        let none = FeedSet::new(self.id, self.replication.limits);
        match std::mem::replace(&mut self.feeds, Feeds::Reading(Box::new(none))) {
            Feeds::Reading(set) => {
                let verifier = Box::new(self.replication.keys.verifier.clone());
                let mut machine = AntiEntropy::new(*set, Some(self.key()), verifier);
                let held = match self.continued {
                    // All copies of the disk have the feed's first signed batch, so that batch can be announced at
                    // once. A replica at its feed limit must announce the feed, because peers send such a replica only
                    // the feeds that it announces.
                    Some(feed) => machine
                        .feeds()
                        .ends(&feed)
                        .first()
                        .map(|end| (feed, end.seq)),
                    None => self.unheard.map(|(feed, first)| (feed, first - 1)),
                };
                if let Some((feed, above)) = held {
                    let runs = self.own_runs(&feed, above).map(|(run, _)| run);
                    machine.continue_feed(feed, above, runs);
                }
                self.feeds = Feeds::Gossiping(Box::new(machine));
            }
            running => self.feeds = running,
        }
    }
}
