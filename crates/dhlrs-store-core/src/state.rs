//! The state that every kind of store has: the newest tree (head), the published tree, and the commit groups between
//! them.

pub mod attribution_files;
pub mod attributions;
pub mod checks;
pub mod deadlines;
pub mod emitted;
pub mod files;
pub mod head;
pub mod keys;
pub mod names;
pub mod schedule;
pub mod session;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_bag::Snapshot;
use dhlrs_path::{NodeName, StoreAddress};
use dhlrs_policy::Policies;
use dhlrs_wire::{Incarnation, Refusal, RefusalKind, Revision};

use crate::config::Config;
use crate::durable::checkpoint::Checkpointing;
use crate::durable::commit_group::CommitGroups;
use crate::durable::freshness::Standing;
use crate::durable::record::Record;
use crate::port::kept_log::LogSource;
use crate::port::memory::MemoryState;
use crate::port::{Output, Outputs, Source};
use crate::request::{OutgoingId, RequestId};
use crate::state::attributions::Attributions;
use crate::state::checks::Checks;
use crate::state::emitted::Emitted;
use crate::state::files::KnownFiles;
use crate::state::head::Head;
use crate::state::names::Names;

/// A store's head and published tree, and the changes that are in head but not yet published.
#[derive(Debug)]
pub struct State {
    pub config: Config,
    pub address: StoreAddress,
    pub phase: Phase,
    pub head: Head,
    pub published: Published,
    pub commit_groups: CommitGroups,
    /// Sessions whose closure is not logged yet. A closure is logged with the next record, so that it needs no separate
    /// sync. If a closure is lost, the session is evicted later.
    pub(crate) closed_sessions: Vec<[u8; 16]>,
    pub emitted: Emitted,
    pub checks: Checks,
    /// The planner fills its cache through a shared reference.
    pub files: RefCell<KnownFiles>,
    pub attributions: Attributions,
    /// The retained log files. `None`: the driver keeps no history.
    pub kept_log: Option<Arc<dyn LogSource>>,
    pub checkpoint: Checkpointing,
    /// The internal error, if any, that makes the store refuse writes until its log has been read again.
    pub defect: Option<String>,
    /// The incarnation that this run of the process has started, if any.
    pub begins: Option<Incarnation>,
    /// The revision at which this process continues a restored store. `None`: it has restored no owned store.
    pub raised_revision: Option<u64>,
    /// Whether released commit groups may have been lost in a power loss before this process started.
    pub follows_power_cut: bool,
    /// Whether this process has already read the log to its end.
    pub was_open: bool,
    /// Whether the program has promised that the log is never restored or copied, so that the process may continue the last
    /// feed.
    pub continues_feed: bool,
    /// Whether counter additions update the per-writer totals (shares) that earlier processes wrote to the same feed.
    pub continues_shares: bool,
    /// Whether a replica that waits for a feed saves writes as drafts.
    pub saves_drafts: bool,
    /// Whether a replica refuses writes.
    pub is_read_only: bool,
    /// Whether the process is about to stop, and a replica takes no more events.
    pub is_leaving: bool,
    pub dialled: DialledPeers,
    pub memory: MemoryState,
    /// The functions that merge concurrent values of a replica.
    pub policies: Policies,
    pub names: Names,
    /// The sequence number of the last outgoing request.
    last_outgoing_id: u64,
}

/// The URLs and the topics through which a process looks for other replicas.
#[derive(Debug, Default)]
pub struct DialledPeers {
    /// Their number.
    pub expected: usize,
    /// The neighbour that has last answered at each of them.
    pub answered: BTreeMap<String, NodeName>,
}

/// The tree that readers see. All of it is in the log, and synced unless the store defers syncs.
#[derive(Debug)]
pub struct Published {
    pub tree: Snapshot,
    pub revision: u64,
    /// The tree's completeness and freshness. Meaningful only for mirrors and rule stores.
    pub standing: Standing,
}

/// Whether a store accepts writes.
#[derive(Debug)]
pub enum Phase {
    /// The log is being read for the first time.
    Opening,
    Open,
    /// A write of the log, or an earlier reading of it, has failed. The published tree stays readable while the log is read
    /// again.
    Fenced {
        why: String,
    },
}

impl State {
    pub fn new(config: Config) -> Self {
        let head = Head::default();
        Self {
            address: config.address(),
            phase: Phase::Opening,
            published: Published {
                tree: head.bag.snapshot(),
                revision: 0,
                standing: Standing::default(),
            },
            head,
            commit_groups: CommitGroups::new(),
            closed_sessions: Vec::new(),
            emitted: Emitted::default(),
            checks: Checks::default(),
            files: RefCell::default(),
            attributions: Attributions::default(),
            kept_log: None,
            checkpoint: Checkpointing::default(),
            defect: None,
            begins: None,
            raised_revision: None,
            follows_power_cut: false,
            was_open: false,
            continues_feed: false,
            continues_shares: false,
            saves_drafts: false,
            is_read_only: false,
            is_leaving: false,
            dialled: DialledPeers::default(),
            memory: MemoryState::default(),
            policies: Policies::default(),
            names: Names::new(config.entropy),
            last_outgoing_id: 0,
            config,
        }
    }

    /// Whether the store has no tree to serve yet.
    pub fn is_opening(&self) -> bool {
        matches!(self.phase, Phase::Opening)
    }

    pub fn is_open(&self) -> bool {
        matches!(self.phase, Phase::Open)
    }

    /// Whether the published tree has bag nodes that expired before the start, or before this member became the leader.
    /// Readers must not get that tree.
    pub fn has_overdue(&self) -> bool {
        self.head.deadlines.sweep != deadlines::Sweep::Done
    }

    /// Returns the refusal of a read while the store [has overdue bag nodes](Self::has_overdue).
    pub fn overdue_refusal(&self) -> Option<Refusal> {
        self.has_overdue().then(|| {
            let state = if self.is_open() {
                "try again soon".to_owned()
            } else {
                self.why_unavailable()
            };
            let message = format!(
                "{} must first remove the entries that expired before its start: {state}",
                self.address
            );
            Refusal::new(RefusalKind::Unavailable, message)
        })
    }

    pub fn revision(&self) -> Revision {
        self.head.revision_at(self.published.revision)
    }

    /// Returns the last published revision that a power cut cannot roll back.
    pub fn synced_revision(&self) -> u64 {
        let unsynced = self.commit_groups.unsynced.as_ref();
        unsynced.map_or(self.published.revision, |unsynced| unsynced.after_revision)
    }

    /// Returns the published tree as a source for rules, with an empty list of new revisions.
    pub fn published_source(&self) -> Source {
        Source {
            up_to_date: None,
            states: None,
            store: self.config.name.clone(),
            tree: self.published.tree.clone(),
            revision: self.published.revision,
            is_replicated: false,
            is_replaying: false,
            revised: Vec::new(),
        }
    }

    /// Whether the open commit group has room for one more request. If not, the request is refused at once, ahead of
    /// the answers to earlier requests.
    pub fn takes_more(&self, id: RequestId, out: &mut Outputs) -> bool {
        let refusal = if !self.is_open() {
            self.unavailable()
        } else if self.commit_groups.is_full()
            || !self.emitted.is_empty()
            || matches!(self.head.deadlines.sweep, deadlines::Sweep::Removing(_))
        {
            Refusal::new(
                RefusalKind::Overloaded,
                "too many changes are waiting for the disk",
            )
        } else {
            return true;
        };
        let result = Err(refusal);
        out.push(Output::Answer { id, result });
        false
    }

    /// Adds a record to the open commit group, if the store has a log.
    pub fn log(&mut self, record: &Record) {
        if !self.config.logged {
            return;
        }
        for session in std::mem::take(&mut self.closed_sessions) {
            self.log(&Record::SessionClosed { session });
        }
        if let Some(succession) = self.head.begin_successor(record) {
            self.log(&succession);
        }
        self.head.note_time_of(record);
        match record.encode() {
            Ok(bytes) => self.commit_groups.log(bytes),
            // `Room` has already checked the size of each write, so this is an internal error. A change that cannot be
            // logged must not be acknowledged.
            Err(error) => self.defect = Some(error.to_string()),
        }
    }

    /// Logs the time and the principal of the write whose records follow, unless the open commit group has them already.
    pub fn log_writer(&mut self, wall_ms: u64, makes_revision: bool) {
        let commit_group = self.commit_groups.number();
        if self.config.logged
            && let Some(writer) =
                self.attributions
                    .next_writer(commit_group, wall_ms, makes_revision)
        {
            self.log_and_replay(Record::Writer(writer));
        }
    }

    /// Logs a record that does not change the tree, and applies it to head.
    pub fn log_and_replay(&mut self, record: Record) {
        self.log(&record);
        if let Err(error) = self.head.replay(record) {
            self.defect = Some(error.to_string());
        }
    }

    /// Returns 64 random bits, which are unpredictable and differ at each call.
    pub fn random(&mut self) -> u64 {
        self.names.random()
    }

    /// Returns the incarnation that this process begins. Every call returns the same value, because other processes may
    /// have seen the incarnation even if a failed sync has lost its log record.
    pub fn new_incarnation(&mut self) -> Incarnation {
        if let Some(incarnation) = self.begins {
            return incarnation;
        }
        let incarnation = Incarnation(self.random());
        self.begins = Some(incarnation);
        incarnation
    }

    /// Allocates an id for an outgoing request.
    pub const fn next_outgoing_id(&mut self) -> OutgoingId {
        self.last_outgoing_id += 1;
        OutgoingId(self.last_outgoing_id)
    }

    /// Handles a request for a checkpoint. The answer is sent when the checkpoint is on disk.
    pub fn ask_for_checkpoint(&mut self, id: RequestId, out: &mut Outputs) {
        if !self.takes_more(id, out) {
            return;
        }
        match self.checkpoint.ask(&self.config, id, self.head.revision) {
            Some(result) => self.commit_groups.answer(id, result),
            // A checkpoint is taken only with a commit group that goes to disk, so the commit group needs a record.
            None => self.log(&Record::Materialised(Vec::new())),
        }
    }

    /// Closes the store for writes after a failed sync, until head has been rebuilt from the log. The requests in the
    /// commit group that was being written to disk have an unknown outcome. The requests in the open commit group have
    /// certainly not been applied.
    pub fn fence(&mut self, why: String, out: &mut Outputs) {
        self.phase = Phase::Fenced { why };
        self.give_up_commit_groups(&self.unavailable(), out);
        out.push(Output::Warning(self.why_unavailable()));
    }

    /// Drops both commit groups, and answers their requests with this refusal.
    pub fn give_up_commit_groups(&mut self, unavailable: &Refusal, out: &mut Outputs) {
        self.attributions.give_up();
        let (in_flight_group, gathering) = self.commit_groups.fail();
        for (id, _) in in_flight_group
            .into_iter()
            .flat_map(|commit_group| commit_group.answers)
        {
            let result = Err(unavailable.clone().with_unknown_outcome());
            out.push(Output::Answer { id, result });
        }
        for (id, _) in gathering.answers {
            out.push(Output::Answer {
                id,
                result: Err(unavailable.clone()),
            });
        }
        for id in std::mem::take(&mut self.checkpoint.asked) {
            let result = Err(unavailable.clone());
            out.push(Output::Answer { id, result });
        }
        self.checkpoint.under_way = None;
        self.checkpoint.is_wanted = false;
    }

    /// Returns the refusal for a store that currently accepts no writes. The refusal consumes no session counter, so
    /// the caller can retry the request.
    pub fn unavailable(&self) -> Refusal {
        Refusal::new(RefusalKind::Unavailable, self.why_unavailable())
    }

    pub fn why_unavailable(&self) -> String {
        let store = &self.address;
        match &self.phase {
            Phase::Opening => format!("{store} is still reading its log: try again soon"),
            Phase::Open => format!("{store} is open"),
            Phase::Fenced { why } => {
                format!("{store} accepts no writes until its log is open again: {why}")
            }
        }
    }
}
