//! The outlets of a store: forwards to other stores, and publications to the topics of brokers. Each change below a pattern
//! is sent exactly once, even if a process crashes.
//!
//! The messages for a revision depend only on that revision. They wait in a backlog, which is rebuilt at start-up: from
//! the spool up to the checkpoint, and from the log after the checkpoint. The same messages therefore get the same
//! counters in the same session, and the target ignores duplicates. The cursor is logged periodically, only to reduce
//! the number of duplicates.

pub(crate) mod archive;
mod backlog;
mod bulk;
mod comparison;
mod content;
pub(crate) mod echo;
mod files;
mod forward_state;
mod gap_requests;
pub(crate) mod lifecycle;
mod lost_changes;
mod migrate;
pub(crate) mod missing_changes;
mod notices;
pub(crate) mod obstacles;
pub(crate) mod omissions;
pub(crate) mod order;
mod outlet;
mod present;
mod probe;
pub(crate) mod publishing;
pub(crate) mod recent;
mod refusals;
mod repair;
mod report;
pub(crate) mod reported_gaps;
mod requests;
mod sender;
pub(crate) mod sources;
mod spelling;
mod spooling;
mod succession;
pub(crate) mod translate;
mod window;

use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_bag::Changes;
use dhlrs_clock::Time;
use dhlrs_feed::StoreId;
use dhlrs_path::{NodeName, Pattern, StoreAddress};
use dhlrs_store_core::config::outlets::{ForwardMode, OutletOptions};
use dhlrs_store_core::config::shard::Shard;
use dhlrs_store_core::config::{Authority, Config, FORWARD_LOG_BYTES_MAX};
use dhlrs_store_core::durable::commit_group::{Batch, Trees};
use dhlrs_store_core::durable::cursor::Cursors;
use dhlrs_store_core::durable::gap::Goal;
use dhlrs_store_core::durable::session::SessionId;
use dhlrs_store_core::port::Revised;
use dhlrs_store_core::request::OutgoingId;
use dhlrs_store_core::serving::records::Recorded;
use dhlrs_store_core::state::head::Head;
use dhlrs_wire::Revision;

use crate::forward::forward_state::Running;
use crate::forward::outlet::Outlet;
use crate::forward::publishing::Publishing;
use crate::forward::spooling::Spooling;

/// The longest time from an answer until the cursor is logged, in ms.
const CURSOR_MS: u64 = 1_000;
/// The time that a new neighbour gets to announce its stores, in ms.
const ANNOUNCE_MS: u64 = 500;

/// The outlets of a store, with the part of their state that is not logged.
#[derive(Debug)]
pub struct Forwards {
    list: Vec<Running>,
    pub publishing: Vec<Publishing>,
    /// The requests in flight, each with the index of its forward.
    pub outgoing_requests: BTreeMap<OutgoingId, (usize, OutgoingRequest)>,
    spooling: Spooling,
    pub setting: Setting,
    /// The time of the store's current input.
    pub now: Time,
    /// Whether the backlogs know the checkpoint from which the log is read.
    has_history: bool,
    /// Whether the forwards need a tick at once.
    is_due: bool,
    /// The address under which the store sends.
    pub(crate) sender: StoreAddress,
    /// The id of the store. `None`: it is not configured as replicated.
    replica: Option<StoreId>,
    has_warned_of_replica: bool,
    /// The place of the store among several shards. `None`: the store is not sharded.
    shard: Option<Shard>,
}

/// The store properties that all its forwards share.
#[derive(Clone, Copy, Debug)]
pub struct Setting {
    duty: Duty,
    /// Whether the store is a mirror. The reason of a mirror's change identifies the mirror's source.
    pub is_mirror: bool,
    /// Whether the tree is known to lack data that is still being received. If so, no forward starts comparing the tree
    /// with its target. `None`: the store has not checked, because no forward needed a comparison before this input.
    pub is_incomplete: Option<bool>,
    /// Whether the driver can show and repair gaps. If not, a forward stops at its first gap.
    reports_gaps: bool,
    /// Whether a full backlog stops a forward, as [`Limits::forward_log_bytes_max`](crate::Limits) promises.
    stops_when_full: bool,
}

/// The role of this process in the forwards and publications of a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Duty {
    /// Only this process has the cursors, and it sends the changes.
    Alone,
    /// This process sends the changes, as the leader of a strong store.
    Leads,
    /// This process does not send. It only keeps the backlog entries that the strong store's cursors have not passed.
    StandsBy,
}

#[derive(Debug, Clone, Copy)]
pub enum OutgoingRequest {
    Open,
    /// Messages with consecutive counters, in one request.
    Messages {
        session: SessionId,
        first: u64,
        count: usize,
    },
    Probe {
        /// The revision of the target that the probe asks about.
        seen: Option<Revision>,
        /// The session that the forward had when it sent the probe.
        session: Option<SessionId>,
    },
    Comparison,
    Notice,
    /// A request for a part of an attached file, to this store or to the target.
    File,
}

impl Forwards {
    pub fn new(config: &Config, node: NodeName, duty: Duty) -> Self {
        let sender = StoreAddress::new(node, config.name.clone());
        let replica = (config.authority == Some(Authority::Replicated)).then(|| config.store_id());
        let new = |forward| {
            Running::new(
                sender.clone(),
                forward,
                replica,
                config.limits.forward_log_bytes_max,
            )
        };
        let mut forwards = Self {
            list: config.forwards.iter().map(new).collect(),
            publishing: Vec::new(),
            outgoing_requests: BTreeMap::new(),
            spooling: Spooling::default(),
            setting: Setting {
                duty,
                is_mirror: false,
                is_incomplete: Some(false),
                reports_gaps: false,
                stops_when_full: true,
            },
            now: Time::default(),
            has_history: false,
            is_due: false,
            replica,
            sender,
            has_warned_of_replica: false,
            shard: None,
        };
        forwards.share_out_spellings();
        forwards
    }

    pub fn set_shard(&mut self, shard: Shard) {
        self.shard = Some(shard);
        for running in &mut self.list {
            running.outlet.shard = Some(shard);
            running.translation.is_sharded = true;
        }
    }

    /// The patterns of all forwards.
    pub(crate) fn patterns(&self) -> impl Iterator<Item = &Pattern> {
        self.list.iter().map(|running| &running.forward.pattern)
    }

    pub fn wants_comparison(&self) -> bool {
        self.list
            .iter()
            .map(|running| &running.outlet.gaps)
            .any(|gaps| gaps.goal.is_some() || gaps.awaits_first_copy())
    }

    /// See `Store::configure_outlets`.
    pub fn configure(&mut self, config: &Config, options: OutletOptions) {
        let limit_bytes = config.limits.forward_log_bytes_max;
        let is_limit_set = limit_bytes != FORWARD_LOG_BYTES_MAX;
        self.setting.reports_gaps = true;
        self.setting.stops_when_full = is_limit_set;
        let bytes_max = match options.spool {
            _ if is_limit_set => limit_bytes as u64,
            Some(_) => options.backlog_bytes_max,
            None => options.backlog_bytes_max.min(limit_bytes as u64),
        };
        for outlet in self.outlets_mut() {
            outlet.backlog.configured_bytes_max = bytes_max;
        }
        for running in self.list.iter_mut().rev().take(options.paused) {
            running.outlet.is_paused = true;
        }
        self.spooling.spares_orphans = options.spares_unknown && self.setting.duty == Duty::Alone;
        for (running, forward) in self.list.iter_mut().zip(&config.forwards) {
            running.outlet.starts_now = options.starting_now.contains(forward);
        }
        for (running, mode) in self.list.iter_mut().zip(options.modes) {
            running.outlet.mode = mode;
            // A store without a log has begun its forwards already.
            if !config.logged {
                running.outlet.gaps.goal = Some(Goal::Check);
                running.outlet.gaps.is_exact = mode == ForwardMode::Exact;
                self.is_due = true;
            }
        }
        for (running, records) in self.list.iter_mut().zip(options.records) {
            running.name_records(records);
        }
        for (publishing, topic) in self.publishing.iter_mut().zip(options.topics) {
            publishing.recorded =
                Recorded::new(&publishing.pattern).with_stamps(topic.keeps_history);
            publishing.outlet.target = topic.shown;
            publishing.keeps_history = topic.keeps_history;
        }
        if let Some(spool) = options.spool {
            self.open_spool(spool, &options.spooled, options.room_bytes);
        }
    }

    pub fn is_empty(&self) -> bool {
        self.list.is_empty() && self.publishing.is_empty()
    }

    /// The size of the backlogs that have no files.
    pub fn memory_bytes(&self) -> u64 {
        self.outlets()
            .map(|outlet| outlet.backlog.unwritten_bytes)
            .sum()
    }

    fn outlets(&self) -> impl Iterator<Item = &Outlet> {
        let forwards = self.list.iter().map(|own| &own.outlet);
        forwards.chain(self.publishing.iter().map(|own| &own.outlet))
    }

    fn outlets_mut(&mut self) -> impl Iterator<Item = &mut Outlet> {
        let forwards = self.list.iter_mut().map(|own| &mut own.outlet);
        forwards.chain(self.publishing.iter_mut().map(|own| &mut own.outlet))
    }

    /// Adds a new revision to the backlog of each outlet that has begun and whose pattern the revision touches.
    pub fn take(&mut self, head: &Head, changes: &Arc<Changes>, trees: Option<&Trees>) {
        self.add(head, changes, trees, self.setting.duty != Duty::StandsBy);
    }

    /// Like [`take`](Self::take), for a revision replayed from the log at start-up. Most such revisions were sent long
    /// ago.
    pub fn refill(&mut self, head: &Head, changes: &Arc<Changes>, trees: Option<&Trees>) {
        self.outlets_mut().for_each(|outlet| outlet.follow(head));
        self.add(head, changes, trees, false);
    }

    fn add(&mut self, head: &Head, changes: &Arc<Changes>, trees: Option<&Trees>, is_new: bool) {
        let Some(Trees {
            before: Some(before),
            after,
        }) = trees
        else {
            return;
        };
        if !is_new {
            self.follow_spellings(head, false);
        }
        let revision = changes.meta.revision;
        for running in &mut self.list {
            match head
                .forwards
                .get(&running.outlet.id)
                .filter(|cursor| !cursor.stopped)
            {
                None => running.outlet.backlog.forget_upto(revision),
                Some(cursor) if revision > cursor.revision && running.outlet.concerns(changes) => {
                    running.take(head, changes, before, after, is_new);
                }
                Some(_) => {}
            }
        }
        if !self.publishing.is_empty() {
            let revised = Arc::new(Revised {
                changes: changes.clone(),
                before: before.clone(),
                after: after.clone(),
            });
            for publishing in &mut self.publishing {
                publishing.take(head, &revised);
            }
        }
    }

    /// Returns the last revision that no backlog needs from the log any more. `None`: the whole log may be pruned.
    pub fn slowest(&self) -> Option<u64> {
        let backlogs = self
            .outlets()
            .filter_map(|outlet| outlet.backlog.can_do_without());
        backlogs
            .chain(
                self.publishing
                    .iter()
                    .filter_map(Publishing::can_do_without),
            )
            .min()
    }

    /// Returns the cursors for a checkpoint of head. `unnotified` contains head's latest changes, which subscribers have
    /// not been notified of yet.
    pub fn cursors_for_image(&self, head: &Head, unnotified: &[Batch]) -> Cursors {
        let mut cursors = head.cursors();
        for running in &self.list {
            if let Some(cursor) = cursors.forwards.get_mut(&running.outlet.id) {
                cursor.needs_older = running.last_revision(unnotified);
            }
        }
        // Skip publications that use the spool. After a restart, the checkpoint's cursor determines which spooled
        // entries are freed, so that cursor must never be ahead of the log.
        let unspooled = self
            .publishing
            .iter()
            .filter(|own| !own.outlet.backlog.is_spooled);
        for publishing in unspooled {
            let cursor = publishing.cursor_for_image(head.revision, unnotified);
            cursors
                .topics
                .extend(cursor.map(|cursor| (publishing.outlet.id, cursor)));
        }
        cursors
    }

    /// Closes the current chunks at a checkpoint's revision, which is the last revision added to the backlogs.
    pub fn cut_at(&mut self, revision: u64) {
        for publishing in &mut self.publishing {
            publishing.compaction_checkpoint(revision);
        }
        self.outlets_mut().for_each(|outlet| outlet.backlog.seal());
    }

    /// Lets the backlogs continue from the checkpoint that head was read from.
    pub fn begin_history(&mut self, head: &Head) {
        self.has_history = true;
        self.follow_spellings(head, true);
        for running in &mut self.list {
            let cursor = head.forwards.get(&running.outlet.id);
            let last = cursor.map_or(head.revision, |cursor| cursor.needs_older);
            running.outlet.backlog.begin_history(head.revision, last);
        }
        for publishing in &mut self.publishing {
            publishing.begin_history(head.revision);
            publishing.checkpointed_upto = publishing.outlet.logged_revision(head).unwrap_or(0);
        }
    }

    /// Records the cursors in a commit group that is being written to disk.
    pub fn note_sealed(&mut self, commit_group: u64, head: &Head) {
        self.outlets_mut()
            .for_each(|outlet| outlet.note_sealed(commit_group, head));
    }

    /// Records a new link. If the link leads to a forward's target, the target may have been restored while it was
    /// disconnected.
    pub fn note_neighbour(&mut self, node: &NodeName) {
        let at_ms = self.now.monotonic_ms + ANNOUNCE_MS;
        for running in &mut self.list {
            let target = running.forward.to.store().node();
            // Any neighbour may be a member of the cluster `NAME/any`.
            if target == node || target.process() == "any" {
                running.mending.probe_by(at_ms);
                if running.notices.again_at_ms.is_some() {
                    running.notices.repeat_at(at_ms);
                }
            }
        }
    }

    pub fn next_wake_ms(&self) -> Option<u64> {
        let forwards = self.list.iter();
        let forwards = forwards.flat_map(|running| {
            [
                running.retry_at_ms,
                running.log_at_ms,
                running.notices.again_at_ms,
                running.mending.next_wake_ms(),
            ]
        });
        let topics = self.publishing.iter().map(Publishing::next_wake_ms);
        let own = [self.is_due.then_some(0), self.next_job_ms()];
        forwards.chain(topics).chain(own).flatten().min()
    }
}
