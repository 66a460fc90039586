//! The replicated store kind: every process that has a replica writes to it, and all replicas converge to the same
//! tree.
//!
//! [`Replica`] is the state that is rebuilt from the log. The remaining state concerns neighbours, and is lost when the
//! process exits.

mod startup;
pub(crate) mod status;
mod writes;

use std::collections::VecDeque;

use dhlrs_clock::Time;
use dhlrs_feed::{FeedInput, FeedLinkId, Run};
use dhlrs_store_core::durable::compaction_checkpoint::NextCompaction;
use dhlrs_store_core::kinds::neighbours::{Met, Neighbours};
use dhlrs_store_core::port::long_read::Computed;
use dhlrs_store_core::port::memory::MemoryPressure;
use dhlrs_store_core::port::{Gossip, Outputs};
use dhlrs_store_core::request::{Caller, KindRequest, OutgoingId, RequestId};
use dhlrs_store_core::state::State;
use dhlrs_wire::{Answer, Problem, ProblemKind, Refusal};

use crate::control::ControlFollower;
use crate::control::compaction::Compaction;
use crate::control::joining::{handle_checkpoint_answer, retry_join};
use crate::exchange::{Exchange, Inbound};
use crate::parts::feeds::Feeds;
use crate::queries::lanes::QueuedRequest;
use crate::queries::{LongReads, RequestHandler};
use crate::reapplication::process_withdrawn;
use crate::recorder::{MergeState, Recorder, ReplicaContext};
use crate::rejoin::Rejoin;
use crate::replica::merging::Incoming;
use crate::replica::{Replica, reduced_at};
use crate::warnings::{ClockWarnings, Growth, MergeWarnings};

/// The minimum interval in ms between two periodic beacons on a slow link.
const SLOW_BEACON_MS_MIN: u64 = 12 * 3_600_000;

/// One process's state for a replicated store: its replica and its run-time state.
#[derive(Debug)]
pub struct Replicated {
    pub replica: Replica,
    pub(crate) merges: MergeState,
    pub(crate) rejoin: Rejoin,
    inbound: Inbound,
    follower: ControlFollower,
    compaction: Compaction,
    reads: LongReads,
    clock_warnings: ClockWarnings,
    merge_warnings: MergeWarnings,
    growth: Growth,
    next_beacon_ms: Option<u64>,
    /// Monotonic time in ms of the last periodic beacon that went to slow links too.
    slow_beacon_ms: u64,
    /// Events with future timestamps are delayed. This is the monotonic time in ms at which the next such event is due.
    /// `None`: no event is delayed.
    held_wake_ms: Option<u64>,
    /// Whether a write of this process has made events.
    pub(crate) has_written: bool,
}

impl Replicated {
    pub fn new(replica: Replica) -> Box<Self> {
        Box::new(Self {
            replica,
            merges: MergeState::default(),
            rejoin: Rejoin::default(),
            inbound: Inbound::default(),
            follower: ControlFollower::default(),
            compaction: Compaction::default(),
            reads: LongReads::default(),
            clock_warnings: ClockWarnings::default(),
            merge_warnings: MergeWarnings::default(),
            growth: Growth::default(),
            next_beacon_ms: None,
            slow_beacon_ms: 0,
            held_wake_ms: None,
            has_written: false,
        })
    }

    fn recorder<'a, 'c>(
        &'a mut self,
        cx: &'a mut ReplicaContext<'c>,
        now: Time,
    ) -> Recorder<'a, 'c> {
        Recorder::new(&mut self.replica, &mut self.merges, cx, now)
    }

    fn requests<'a, 'c>(
        &'a mut self,
        cx: &'a mut ReplicaContext<'c>,
        now: Time,
        out: &'a mut Outputs,
    ) -> RequestHandler<'a, 'c> {
        let recorder = Recorder::new(&mut self.replica, &mut self.merges, cx, now);
        RequestHandler {
            exchange: Exchange::new(recorder, &mut self.inbound, out),
            follower: &mut self.follower,
            rejoin: &mut self.rejoin,
            reads: &mut self.reads,
        }
    }

    /// Handles a message or link event from a neighbour. While the log is read, messages are ignored, because peers
    /// resend lost messages.
    pub fn message(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        gossip: Gossip,
        out: &mut Outputs,
    ) {
        if !cx.state.is_open() {
            return;
        }
        let input = match gossip {
            Gossip::Opened { link, .. } => match cx.neighbours.get(&link) {
                Some(met) => FeedInput::Opened {
                    link,
                    options: met.options,
                },
                None => return,
            },
            Gossip::Closed { link } => {
                let own = &mut self.replica.own;
                own.confirmed = own.confirmed_ends(&self.replica.feeds).collect();
                FeedInput::Closed { link }
            }
            Gossip::Received { link, bytes } if !cx.state.commit_groups.is_full() => {
                FeedInput::Received { link, bytes }
            }
            Gossip::Received { .. } => return,
            Gossip::Clock { ahead_ms, .. } => {
                let wall_ms = now.wall_ms.saturating_add_signed(ahead_ms);
                return self.replica.clock.note_reading(wall_ms);
            }
        };
        self.feed_input(cx, now, input, out);
    }

    fn feed_input(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        input: FeedInput,
        out: &mut Outputs,
    ) {
        let drafts = self.replica.drafts.len();
        let is_pause_outdated = self.is_pause_outdated(cx.state);
        let recorder = Recorder::new(&mut self.replica, &mut self.merges, cx, now);
        let mut exchange = Exchange::new(recorder, &mut self.inbound, out);
        if is_pause_outdated {
            _ = exchange.drive(|anti_entropy, outputs| {
                anti_entropy.set_paused(now, !anti_entropy.is_paused(), outputs);
                Ok(())
            });
        }
        exchange.handle_inputs(VecDeque::from([input]));
        self.follower.follow(&mut exchange);
        let recorder = &mut exchange.recorder;
        process_withdrawn(recorder);
        recorder.warn_of_drafts(drafts, exchange.out);
        self.rejoin.follow(recorder, exchange.out);
        recorder.write_overtaken_repeats();
        if self.next_beacon_ms.is_none() {
            self.next_beacon_ms = Some(self.beacon_after_ms(now));
        }
    }

    /// Whether the intake of events must pause or resume. It pauses while the process is full or about to stop.
    fn is_pause_outdated(&self, state: &State) -> bool {
        matches!(&self.replica.feeds, Feeds::Gossiping(anti_entropy) if anti_entropy.is_paused() != self.must_pause(state))
    }

    fn must_pause(&self, state: &State) -> bool {
        // A compaction needs the acknowledgement of each writer, which follows that writer's other events. Replicas that
        // become full together would wait for each other, so these events may use the headroom.
        let awaits_compaction =
            || self.can_compact() && self.replica.reducer.compaction().wants_compaction();
        state.is_leaving
            || state.memory.pressure == MemoryPressure::Full
                && (state.memory.is_exhausted || !awaits_compaction())
    }

    /// Passes on the link properties that are not part of the link's options.
    pub fn note_link(&mut self, now: Time, link: FeedLinkId, met: &Met) {
        let Some(anti_entropy) = self.replica.feeds.anti_entropy_mut() else {
            return;
        };
        if met.is_slow {
            anti_entropy.set_slow(now, link);
        }
        self.limit_link(link, met);
    }

    /// Events cannot be filtered individually. A neighbour whose key may write only certain paths is therefore treated
    /// as read-only, unless its grant confines it to those paths.
    pub fn limit_link(&mut self, link: FeedLinkId, met: &Met) {
        let Some(paths) = &met.writable else {
            return;
        };
        let key = &met.neighbour.key;
        let (grants, feeds) = (&self.replica.grants, &self.replica.feeds);
        // A feed without rights must still acknowledge compaction points.
        let is_empty = grants.of(feeds, key).is_some_and(|grant| grant.is_empty());
        let only_reads = !is_empty && !grants.is_within(feeds, key, paths);
        if let Some(anti_entropy) = self.replica.feeds.anti_entropy_mut() {
            anti_entropy.set_reader(link, only_reads);
        }
    }

    pub fn has_dropped_events(&mut self, link: FeedLinkId) -> bool {
        let anti_entropy = self.replica.feeds.anti_entropy_mut();
        anti_entropy.is_some_and(|anti_entropy| anti_entropy.has_dropped_events(link))
    }

    pub fn link_problems(&mut self, neighbours: &Neighbours) -> Vec<Problem> {
        let links = neighbours.iter();
        let readers = links.filter(|(link, _)| self.has_dropped_events(**link));
        let messages = readers.map(|(_, met)| met.dropped_events());
        Vec::from_iter(messages.map(|message| Problem::new(ProblemKind::EventsRefused, message)))
    }

    pub fn postpone_retry(&mut self, link: FeedLinkId, until: Time) {
        if let Some(anti_entropy) = self.replica.feeds.anti_entropy_mut() {
            anti_entropy.postpone_retry(link, until);
        }
    }

    /// Sends this replica's signed event batches, which are now on disk.
    pub fn durable(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        runs: Vec<Run>,
        out: &mut Outputs,
    ) {
        for run in runs {
            // A signed batch of events is not sent if it was invalidated before it reached the disk.
            if self.replica.runs.contains(&run) {
                self.feed_input(cx, now, FeedInput::Own(run), out);
            }
        }
    }

    pub fn tick(&mut self, cx: &mut ReplicaContext<'_>, now: Time, out: &mut Outputs) {
        if !cx.state.is_open() {
            return;
        }
        self.feed_input(cx, now, FeedInput::Tick, out);
        let mut recorder = Recorder::new(&mut self.replica, &mut self.merges, cx, now);
        self.inbound.closures.apply_due(&mut recorder);
        let mut exchange = Exchange::new(recorder, &mut self.inbound, out);
        self.compaction.check(&mut exchange, &mut self.follower);
        self.reads.served.expire(now);
        retry_join(&mut exchange);
        // After a large write, start the disk write before freeing unused memory. The next tick is due at once, and
        // frees the memory while the disk works.
        if !(cx.state.commit_groups.is_due() && self.replica.reducer.has_grown()) {
            self.replica.reducer.shrink();
        }
        if self.next_beacon_ms.is_some_and(|at| at <= now.monotonic_ms) {
            // The next beacon does not depend on answers to this beacon.
            self.next_beacon_ms = Some(self.beacon_after_ms(now));
            let Some(anti_entropy) = self.replica.feeds.anti_entropy_mut() else {
                return;
            };
            let beacon = anti_entropy.beacon_to_all();
            let is_for_all = now.monotonic_ms >= self.slow_beacon_ms + SLOW_BEACON_MS_MIN;
            if is_for_all {
                self.slow_beacon_ms = now.monotonic_ms;
            }
            for (link, _) in (cx.neighbours.iter()).filter(|(_, met)| is_for_all || !met.is_slow) {
                cx.state.commit_groups.send(*link, beacon.clone());
            }
        }
        if (self.held_until_ms(now)).is_some_and(|at| at <= now.monotonic_ms) {
            let mut recorder = self.recorder(cx, now);
            recorder.apply_merged(Vec::new(), Incoming::default());
        }
    }

    fn beacon_after_ms(&self, now: Time) -> u64 {
        let interval_ms = self.replica.replication.gossip_interval_ms;
        now.monotonic_ms.saturating_add(interval_ms)
    }

    /// Events with future timestamps are delayed. Returns the monotonic time in ms at which the first such event may be
    /// applied to the tree. `None`: no event is delayed.
    fn held_until_ms(&self, now: Time) -> Option<u64> {
        let held_ms = self.replica.reducer.held_until_ms()?;
        let wait_ms = held_ms.saturating_sub(reduced_at(now));
        Some(now.monotonic_ms.saturating_add(wait_ms))
    }

    pub fn note_time(&mut self, now: Time) {
        self.held_wake_ms = self.held_until_ms(now);
        self.compaction.resume_checks(&self.replica.reducer, now);
    }

    pub fn next_wake_ms(&self, state: &State, neighbours: &Neighbours) -> Option<u64> {
        if !state.is_open() {
            return None;
        }
        let own = self.replica.own.current.as_ref();
        let own = own.filter(|_| !state.config.logged);
        let seal = own.and_then(|own| own.writer.due());
        let gossip = match &self.replica.feeds {
            Feeds::Gossiping(anti_entropy) => anti_entropy.wake_at(),
            Feeds::Reading(_) => None,
        };
        let times = [seal, gossip].into_iter().flatten();
        let beacon = self.next_beacon_ms.filter(|_| !neighbours.is_empty());
        times
            .map(|time| time.monotonic_ms)
            .chain(beacon)
            .chain(self.replica.reducer.has_grown().then_some(0))
            .chain(self.is_pause_outdated(state).then_some(0))
            .chain(self.held_wake_ms)
            .chain(self.rejoin.wake_ms(&self.replica, state))
            .chain(self.inbound.closures.wake_ms())
            .chain(self.compaction.next_check_ms)
            .chain(self.inbound.join.wake_ms())
            .min()
    }

    /// Answers a request. The answer is held until its commit group is durable, because it may contain data that is not
    /// on disk yet.
    pub fn ask(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        id: RequestId,
        caller: &Caller,
        request: KindRequest,
        out: &mut Outputs,
    ) {
        let attributions = &mut cx.state.attributions;
        if let KindRequest::SignedAttributions(_) = request {
            let is_inviter = caller.neighbour.is_some() && caller.neighbour == attributions.inviter;
            attributions.is_shared |= caller.is_neighbour && is_inviter;
        }
        let queued = QueuedRequest {
            id,
            caller: caller.clone(),
            request,
        };
        self.requests(cx, now, out).execute(queued);
    }

    pub fn finish_read(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        id: RequestId,
        result: Result<Computed, Refusal>,
        out: &mut Outputs,
    ) {
        self.requests(cx, now, out).finish_read(id, result);
    }

    pub fn cancel_read(&mut self, id: RequestId) {
        self.reads.lanes.cancel(id);
    }

    /// Handles the answer to a request for a checkpoint.
    pub fn take_checkpoint_answer(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        outgoing: OutgoingId,
        result: &Answer,
        out: &mut Outputs,
    ) {
        let recorder = Recorder::new(&mut self.replica, &mut self.merges, cx, now);
        let mut exchange = Exchange::new(recorder, &mut self.inbound, out);
        handle_checkpoint_answer(&mut exchange, &mut self.follower, outgoing, result);
    }

    /// Writes a compaction point after its trial compaction has finished.
    pub fn finish_compaction(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        mark: Box<NextCompaction>,
        out: &mut Outputs,
    ) {
        let recorder = Recorder::new(&mut self.replica, &mut self.merges, cx, now);
        let mut exchange = Exchange::new(recorder, &mut self.inbound, out);
        self.compaction
            .finish_trial(&mut exchange, &mut self.follower, mark);
    }
}
