//! Process start-up: chooses the feed that the replica writes, and starts the exchange with neighbours.

use dhlrs_clock::Time;
use dhlrs_feed::FeedInput;
use dhlrs_store_core::durable::record::Merged;
use dhlrs_store_core::durable::replica::LocalFact;
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::state::State;
use dhlrs_wire::DraftCause;

use crate::exchange::Exchange;
use crate::feed_closures::{PendingClosures, abandon_feed};
use crate::migrate;
use crate::old_replica::OldReplica;
use crate::parts::drafts::is_saved;
use crate::parts::feeds::Feeds;
use crate::parts::shares::function_names;
use crate::recorder::{Recorder, ReplicaContext};
use crate::rejoin::Rejoin;
use crate::replica::merging::Incoming;
use crate::replicated::Replicated;

impl Replicated {
    /// Resets the replica's write state after a backup was restored, or after the process has moved to another machine.
    /// In a store with a root key, other replicas may have events of this replica's feed that the backup lacks, so the
    /// feed is abandoned. Without a root key, no process continues the feed anyway.
    pub fn restored(&mut self, cx: &mut ReplicaContext<'_>, now: Time, out: &mut Outputs) {
        let mut recorder = self.recorder(cx, now);
        let replica = &*recorder.replica;
        let drafts = replica.drafts.len();
        if let Some(feed) = replica.own.feed().filter(|_| replica.is_rooted()) {
            let heard = replica.feeds.set().head(&feed).seq;
            abandon_feed(&mut recorder, feed, DraftCause::Restored, heard + 1);
        }
        discard_grants(&mut recorder);
        recorder.warn_of_drafts(drafts, out);
    }

    /// Starts the exchange of feeds with peers, once the log has been read.
    pub fn opened(&mut self, cx: &mut ReplicaContext<'_>, now: Time, out: &mut Outputs) {
        let key = self.replica.replication.keys.signer.public_key();
        if key != self.replica.key() {
            self.replica.log_fact(cx.state, LocalFact::Author(key));
        }
        self.reads.lanes.outdate_running();
        self.rejoin = Rejoin::default();
        show_shares_again(&mut self.recorder(cx, now));
        self.note_empty_start(cx.state);
        let catch_up = &mut self.merges.catch_up;
        catch_up.note_start(&self.replica, cx.state, now);
        self.merges.repeats.check_all(&self.replica.facts);
        let is_rooted = self.replica.is_rooted();
        if !is_rooted {
            leave_last_feed(&mut self.recorder(cx, now));
        }
        let broken = std::mem::take(&mut self.replica.broken).into_iter();
        let broken = broken.map(|feed| {
            format!("the log lacks events of the feed {feed}: neighbours will resend them")
        });
        out.extend(broken.map(Output::Warning));
        self.merges.catch_up.listens_since_ms = now.monotonic_ms;
        // Feed closures that were not applied were not logged either. Neighbours resend them.
        self.inbound.closures = PendingClosures::default();
        let (own, drafts) = (&self.replica.own, &self.replica.drafts);
        self.merges.has_withdrawn = match is_rooted {
            // If we have a feed, the drafts predate it and need a manual decision, unless some drafts were saved for
            // that feed.
            true => own.current.is_none() || drafts.pending.keys().any(is_saved),
            false => !drafts.is_empty(),
        };
        if !self.merges.has_withdrawn && !drafts.is_empty() {
            out.push(Output::Warning(format!(
                "drafts need a decision ({}): compare `dhlrs drafts list` with the tree, then apply or drop them",
                drafts.len()
            )));
        }
        leave_refused_feed(&mut self.recorder(cx, now));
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
            migrate::sign_unsigned_events(&mut self.recorder(cx, now));
        }
        let links = cx.neighbours.iter();
        let links: Vec<_> = links.map(|(link, met)| (*link, met.options)).collect();
        for (link, options) in links {
            self.feed_input(cx, now, FeedInput::Opened { link, options }, out);
        }
        for (link, met) in cx.neighbours {
            self.note_link(now, *link, met);
        }
        let recorder = Recorder::new(&mut self.replica, &mut self.merges, cx, now);
        let mut exchange = Exchange::new(recorder, &mut self.inbound, out);
        self.follower.follow(&mut exchange);
        self.compaction.check(&mut exchange, &mut self.follower);
    }

    /// Notes that an empty replica has not caught up, if it has a peer to connect to.
    pub fn note_empty_start(&mut self, state: &mut State) {
        let is_new = self.replica.facts.has_caught_up.is_none() && state.head.revision == 0;
        if is_new && state.dialled.expected > 0 {
            self.replica.log_fact(state, LocalFact::CaughtUp(false));
        }
    }

    /// Passes the replica its old replicas, oldest first.
    pub fn rejoin_from(&mut self, old_replicas: Vec<OldReplica>) {
        self.rejoin.old_replicas = Some(old_replicas);
    }
}

/// Discards this process's grants, which predate a restore or a move. If this process holds the root key, it writes
/// no control record until an operator confirms which record is the last.
fn discard_grants(recorder: &mut Recorder<'_, '_>) {
    let nonce = recorder.cx.state.random();
    let Feeds::Reading(set) = &mut recorder.replica.feeds else {
        return;
    };
    if set.control().is_none() {
        return;
    }
    set.await_adoption();
    recorder.replica.own.last_ask = Some(nonce);
    let parts = vec![Merged::AsksAnew(nonce), Merged::Adopted(None)];
    recorder.merge(parts, Incoming::default());
}

/// Reports, in one revision, the values that an earlier version or other merge functions had computed differently.
fn show_shares_again(recorder: &mut Recorder<'_, '_>) {
    let replica = &*recorder.replica;
    let lacks_policies = migrate::has_shares_without_policies(replica);
    if lacks_policies {
        migrate::end_sessions_without_policies(&mut recorder.cx.state.head.forwards);
    }
    let merged_by = replica.shares.merged_by.as_ref();
    if lacks_policies || merged_by.is_some_and(|names| *names != function_names(&replica.reducer)) {
        let names = function_names(&replica.reducer);
        let incoming = Incoming {
            stale_under: Some(names.clone()),
            ..Incoming::default()
        };
        recorder.merge(vec![Merged::StaleShares { names }], incoming);
        recorder.log_functions(true);
    }
}

/// Abandons the feed recorded in the log. A process never writes to a feed that it found on disk: a copy of the
/// disk may be in use elsewhere, or be newer.
fn leave_last_feed(recorder: &mut Recorder<'_, '_>) {
    let current = &mut recorder.replica.own.current;
    current.take_if(|own| own.records.is_empty());
    migrate::reapply_unsigned_events(recorder);
}

/// Abandons this replica's feed if the log has signed event batches that exceed the grant. Such batches are not
/// part of the feed.
fn leave_refused_feed(recorder: &mut Recorder<'_, '_>) {
    let replica = &*recorder.replica;
    let Some((feed, signed)) = replica.own.signed_end().filter(|_| replica.is_rooted()) else {
        return;
    };
    let held = replica.feeds.set().head(&feed).seq;
    if held < signed.seq {
        abandon_feed(recorder, feed, DraftCause::NotGranted, held + 1);
    }
}
