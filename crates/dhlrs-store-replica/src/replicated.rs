//! The replicated store kind: every process that has a replica writes to it, and all replicas converge to the same
//! tree.
//!
//! [`Replica`] is the state that is rebuilt from the log. The remaining state concerns neighbours, and is lost when the
//! process exits.

use dhlrs_clock::Time;
use dhlrs_feed::{FeedInput, Run};
use dhlrs_store_core::kinds::neighbours::{Met, Neighbours};
use dhlrs_store_core::port::{Gossip, Output, Outputs};
use dhlrs_store_core::serving::readers::Readers;
use dhlrs_store_core::serving::reads::Reads;
use dhlrs_store_core::state::State;
use dhlrs_store_core::write::commit::Committer;
use dhlrs_wire::{Problem, ProblemKind};

use crate::control::compaction::Marking;
use crate::control::joining::{FailedJoin, Joining, Served};
use crate::feed_closures::Ends;
use crate::first_catch_up::Filling;
use crate::growth::Growth;
use crate::merge_warnings::MergeWarnings;
use crate::merging::Incoming;
use crate::queries::lanes::Lanes;
use crate::queries::periods::Spans;
use crate::rejoin::Returning;
use crate::repeats::Repeats;
use crate::replica::{Feeds, Replica, reduced_at};

/// 365.25 days.
const YEAR_MS: u64 = 31_557_600_000;

/// The minimum interval in ms between two periodic beacons on a slow link.
const SLOW_BEACON_MS_MIN: u64 = 12 * 3_600_000;

/// The parts of a store that a replica works with.
#[derive(Debug)]
pub struct ReplicaContext<'a> {
    pub state: &'a mut State,
    pub committer: Committer<'a>,
    pub reads: &'a mut Reads,
    pub readers: &'a mut Readers,
    pub neighbours: &'a Neighbours,
}

/// One process's state for a replicated store: its replica and its run-time state.
#[derive(Debug)]
pub struct Replicated {
    pub replica: Replica,
    pub lanes: Lanes,
    pub returning: Returning,
    pub(crate) next_beacon_ms: Option<u64>,
    /// Monotonic time in ms of the last periodic beacon that went to slow links too.
    slow_beacon_ms: u64,
    pub(crate) marking: Marking,
    pub(crate) growth: Growth,
    pub(crate) spans: Spans,
    pub(crate) filling: Filling,
    /// Wall-clock time in ms at which a new or restored replica started, and 0 for any other replica. `None`: the replica
    /// has not started.
    pub(crate) new_since_ms: Option<u64>,
    /// Monotonic time in ms since which our next event has depended on withdrawn events. `None`: there is no such
    /// dependency.
    pub(crate) lost_branch_since_ms: Option<u64>,
    /// The checkpoint of a compaction point that is being fetched. `None`: no fetch is in progress.
    pub(crate) joining: Option<Joining>,
    /// The last checkpoint of a compaction point that could not be fetched. `None`: no fetch needs a retry.
    pub(crate) failed_join: Option<FailedJoin>,
    /// Whether events were withdrawn that the replica has not processed yet ([`Replicated::follow_withdrawn`]).
    pub(crate) has_withdrawn: bool,
    /// Monotonic time in ms at which the store opened, and began to listen to its neighbours.
    pub(crate) listens_since_ms: u64,
    /// The checkpoint of a compaction point that neighbours fetch from this process. `None`: no neighbour has requested
    /// a checkpoint recently.
    pub(crate) served: Option<Served>,
    /// Events with future timestamps are delayed. This is the monotonic time in ms at which the next such event is due.
    /// `None`: no event is delayed.
    held_wake_ms: Option<u64>,
    /// The number of invalid messages from neighbours.
    pub(crate) refused_gossip: u64,
    /// Feed closures that wait to be applied.
    pub(crate) ends: Ends,
    /// Whether the wall clock was trusted at the last input.
    pub(crate) believes_clock: bool,
    /// Whether the latest timestamp was far ahead of the wall clock at the last input.
    pub(crate) is_dated_ahead: bool,
    /// Whether the root-key node was waiting for `control adopt` at the last input.
    pub(crate) awaits_adoption: bool,
    pub(crate) merge_warnings: MergeWarnings,
    pub(crate) repeats: Repeats,
    /// Whether a write of this process has made events.
    pub(crate) has_written: bool,
}

impl Replicated {
    pub fn new(replica: Replica) -> Box<Self> {
        Box::new(Self {
            replica,
            lanes: Lanes::default(),
            returning: Returning::default(),
            next_beacon_ms: None,
            slow_beacon_ms: 0,
            marking: Marking::default(),
            growth: Growth::default(),
            spans: Spans::default(),
            lost_branch_since_ms: None,
            filling: Filling::NotBegun,
            new_since_ms: None,
            joining: None,
            failed_join: None,
            has_withdrawn: false,
            listens_since_ms: 0,
            served: None,
            held_wake_ms: None,
            refused_gossip: 0,
            ends: Ends::default(),
            believes_clock: true,
            is_dated_ahead: false,
            awaits_adoption: false,
            merge_warnings: MergeWarnings::default(),
            repeats: Repeats::default(),
            has_written: false,
        })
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
                self.replica.confirmed = self.replica.confirmed_ends().collect();
                FeedInput::Closed { link }
            }
            Gossip::Received { link, bytes } if !cx.state.tickets.is_full() => {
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

    /// Passes on the link properties that are not part of the link's options.
    pub fn note_link(&mut self, now: Time, link: dhlrs_feed::FeedLinkId, met: &Met) {
        let Some(machine) = self.replica.machine_mut() else {
            return;
        };
        if met.is_slow {
            machine.set_slow(now, link);
        }
        self.limit_link(link, met);
    }

    /// Events cannot be filtered individually. A neighbour whose key may write only certain paths is therefore treated
    /// as read-only, unless its grant confines it to those paths.
    pub fn limit_link(&mut self, link: dhlrs_feed::FeedLinkId, met: &Met) {
        let Some(paths) = &met.writable else {
            return;
        };
        let key = &met.neighbour.key;
        // A feed without rights must still acknowledge compaction points.
        let is_empty = self
            .replica
            .grant_of(key)
            .is_some_and(|grant| grant.is_empty());
        let only_reads = !is_empty && !self.replica.is_granted_within(key, paths);
        if let Some(machine) = self.replica.machine_mut() {
            machine.set_reader(link, only_reads);
        }
    }

    pub fn has_dropped_events(&mut self, link: dhlrs_feed::FeedLinkId) -> bool {
        self.replica
            .machine_mut()
            .is_some_and(|machine| machine.has_dropped_events(link))
    }

    pub fn link_problems(&mut self, neighbours: &Neighbours) -> Vec<Problem> {
        let readers = neighbours
            .iter()
            .filter(|(link, _)| self.has_dropped_events(**link));
        readers
            .map(|(_, met)| Problem::new(ProblemKind::EventsRefused, met.dropped_events()))
            .collect()
    }

    pub fn postpone_retry(&mut self, link: dhlrs_feed::FeedLinkId, until: Time) {
        if let Some(machine) = self.replica.machine_mut() {
            machine.postpone_retry(link, until);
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
            if self.replica.has_run(&run) {
                self.feed_input(cx, now, FeedInput::Own(run), out);
            }
        }
    }

    pub fn tick(&mut self, cx: &mut ReplicaContext<'_>, now: Time, out: &mut Outputs) {
        if !cx.state.is_open() {
            return;
        }
        self.feed_input(cx, now, FeedInput::Tick, out);
        self.apply_due_ends(cx, now);
        self.look_for_mark(cx, now, out);
        self.forget_served(now);
        self.join_again(cx, now, out);
        // After a large write, start the disk write before freeing unused memory. The next tick is due at once, and
        // frees the memory while the disk works.
        if !(cx.state.tickets.is_due() && self.replica.reducer.has_grown()) {
            self.replica.reducer.shrink();
        }
        if self.next_beacon_ms.is_some_and(|at| at <= now.monotonic_ms) {
            // The next beacon does not depend on answers to this beacon.
            self.next_beacon_ms = Some(self.beacon_after_ms(now));
            let Some(machine) = self.replica.machine_mut() else {
                return;
            };
            let beacon = machine.beacon_to_all();
            let is_for_all = now.monotonic_ms >= self.slow_beacon_ms + SLOW_BEACON_MS_MIN;
            if is_for_all {
                self.slow_beacon_ms = now.monotonic_ms;
            }
            for (link, _) in (cx.neighbours.iter()).filter(|(_, met)| is_for_all || !met.is_slow) {
                cx.state.tickets.send(*link, beacon.clone());
            }
        }
        if (self.held_until_ms(now)).is_some_and(|at| at <= now.monotonic_ms) {
            self.reduce(cx, now, Vec::new(), Incoming::default());
        }
    }

    pub(crate) fn beacon_after_ms(&self, now: Time) -> u64 {
        let interval_ms = self.replica.replication.gossip_interval_ms;
        now.monotonic_ms.saturating_add(interval_ms)
    }

    /// Events with future timestamps are delayed. Returns the monotonic time in ms at which the first such event may be
    /// applied to the tree. `None`: no event is delayed.
    pub(crate) fn held_until_ms(&self, now: Time) -> Option<u64> {
        let held_ms = self.replica.reducer.held_until_ms()?;
        let wait_ms = held_ms.saturating_sub(reduced_at(now));
        Some(now.monotonic_ms.saturating_add(wait_ms))
    }

    /// Warns whenever the store starts to ignore the wall clock, or timestamps move far ahead of the wall clock.
    pub fn check_clock(&mut self, now: Time, out: &mut Outputs) {
        let clock = &mut self.replica.clock;
        clock.note_reading(now.wall_ms);
        let believed = std::mem::replace(&mut self.believes_clock, clock.believes(now));
        if believed && !self.believes_clock {
            let ahead_ms = now.wall_ms.saturating_sub(clock.known_ms().unwrap_or(0));
            out.push(Output::Warning(format!(
                "this node's clock is not trusted: it is {} years ahead of the latest time that the store knows. \
                 New changes get timestamps that continue from that time until the clock is corrected",
                ahead_ms / YEAR_MS
            )));
        }
        let ahead_years = clock.last().wall_ms().saturating_sub(now.wall_ms) / YEAR_MS;
        if !std::mem::replace(&mut self.is_dated_ahead, ahead_years > 0) && ahead_years > 0 {
            out.push(Output::Warning(format!(
                "the latest change is dated {ahead_years} years ahead of this node's clock, and new changes \
                 continue from that date: check the clocks of this node and of the other writers"
            )));
        }
    }

    pub fn warn_of_growth(&mut self, out: &mut Outputs) {
        out.extend(self.growth.check(&self.replica).map(Output::Warning));
    }

    pub fn note_time(&mut self, now: Time) {
        self.held_wake_ms = self.held_until_ms(now);
        self.resume_looks(now);
    }

    pub fn next_wake_ms(&self, state: &State, neighbours: &Neighbours) -> Option<u64> {
        if !state.is_open() {
            return None;
        }
        let own = self.replica.own.as_ref().filter(|_| !state.config.logged);
        let seal = own.and_then(|own| own.writer.due());
        let gossip = match &self.replica.feeds {
            Feeds::Gossiping(machine) => machine.wake_at(),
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
            .chain(self.return_wake_ms(state))
            .chain(self.ends.wake_ms())
            .chain(self.marking.next_look_ms)
            .chain(self.failed_join.as_ref().and_then(|failed| failed.again_ms))
            .min()
    }
}
