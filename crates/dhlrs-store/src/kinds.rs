//! The kinds of store, which differ in the way that a write is decided: owned, replicated, ruled, strong and mirror.
//!
//! Each kind has a module for its specific logic. [`Kind`] dispatches each call to the right module.

mod answer_trees;
pub mod cluster_layout;
mod difference;
pub(crate) mod growth;
pub(crate) mod image;
pub(crate) mod mirror;
pub(crate) mod native;
pub(crate) mod owned;
pub(crate) mod past;
pub(crate) mod replicated;
pub(crate) mod ruled;
mod setup;
pub(crate) mod strong;

use std::fmt;

use dhlrs_bag::Changes;
use dhlrs_clock::Time;
use dhlrs_feed::Run;
use dhlrs_policy::Policies;
use dhlrs_rules::Outcome;
use dhlrs_trigger::Lost;
use dhlrs_wire::{Answer, Extra, Intent, Refusal, RefusalKind};

use crate::config::{Authority, Config, Replication};
use crate::durable::freshness::Standing;
use crate::durable::image::KindImage;
use crate::durable::mark_checkpoint::NextMark;
use crate::durable::record::Record;
use crate::error::{StoreError, StoreErrorKind};
use crate::kinds::mirror::Mirror;
use crate::kinds::native::Native;
use crate::kinds::replicated::neighbours::Neighbours;
use crate::kinds::replicated::replica::Replica;
use crate::kinds::replicated::{ReplicaContext, Replicated};
use crate::kinds::ruled::{RuleContext, Ruled};
pub(crate) use crate::kinds::setup::{Concluded, Setup};
use crate::kinds::strong::Strong;

use crate::port::{Gossip, Output, Outputs, Source};
use crate::request::{Caller, ErrandId, KindRequest, RequestId};
use crate::serving::Serving;
use crate::state::State;
use crate::state::head::Head;
use crate::write::apply::Decided;
use crate::write::checking::order_checked;
use crate::write::commit::{Committer, Replay};
use crate::write::order::Ordered;
use crate::write::size_limit::Room;

/// The kind of a store, with the state that only this kind has. The log determines the kind.
#[derive(Debug, Default)]
pub(crate) enum Kind {
    #[default]
    Owned,
    Replicated(Box<Replicated>),
    Ruled(Native<Ruled>),
    Strong(Native<Strong>),
    Mirror(Native<Mirror>),
}

/// Identifies a kind of store. The public [`Authority`] and the kind's name in messages are derived from this value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KindName {
    Owned,
    Replicated,
    Ruled,
    Strong,
    Mirror,
}

impl KindName {
    /// Returns the kind that was requested when opening the store. `None`: any kind is accepted.
    fn asked(config: &Config, setup: &Setup) -> Option<Self> {
        if setup.ruling.is_some() {
            return Some(Self::Ruled);
        }
        if setup.mirroring.is_some() {
            return Some(Self::Mirror);
        }
        config.authority.map(|authority| match authority {
            Authority::Owned => Self::Owned,
            Authority::Replicated => Self::Replicated,
        })
    }

    pub(crate) const fn authority(self) -> Authority {
        match self {
            // A rule store counts as owned, because it exists in only one process. A strong store counts as owned too,
            // because only one process at a time validates its writes.
            Self::Owned | Self::Ruled | Self::Strong | Self::Mirror => Authority::Owned,
            Self::Replicated => Authority::Replicated,
        }
    }
}

impl fmt::Display for KindName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Owned | Self::Replicated => self.authority().as_str(),
            Self::Ruled => "rules",
            Self::Strong => "strong",
            Self::Mirror => "mirror",
        })
    }
}

/// The kind-independent parts of a store. Each kind borrows the parts that it needs.
#[derive(Debug)]
pub(crate) struct Context<'a> {
    pub(crate) state: &'a mut State,
    pub(crate) serving: &'a mut Serving,
    pub(crate) neighbours: &'a Neighbours,
    pub(crate) setup: &'a Setup,
}

impl Context<'_> {
    pub(crate) fn replica(&mut self) -> ReplicaContext<'_> {
        let serving = &mut *self.serving;
        ReplicaContext {
            state: self.state,
            committer: Committer {
                wants_trees: serving.wants_trees(),
                derivations: Some(&mut serving.derivations),
                triggers: &serving.triggers,
            },
            reads: &mut serving.reads,
            readers: &mut serving.readers,
            neighbours: self.neighbours,
        }
    }

    fn rules(&mut self) -> RuleContext<'_> {
        RuleContext {
            state: self.state,
            reads: &mut self.serving.reads,
            readers: &self.serving.readers,
            setup: self.setup,
        }
    }
}

impl Kind {
    pub(crate) const fn name(&self) -> KindName {
        match self {
            Self::Owned => KindName::Owned,
            Self::Replicated(_) => KindName::Replicated,
            Self::Ruled(_) => KindName::Ruled,
            Self::Strong(_) => KindName::Strong,
            Self::Mirror(_) => KindName::Mirror,
        }
    }

    /// Initialises a new log with the configured kind.
    pub(crate) fn create(&mut self, state: &mut State, setup: &Setup) {
        if state.config.authority == Some(Authority::Replicated) {
            let root = (state.config.replication.as_ref()).and_then(|replication| replication.root);
            let id = state.config.store_id();
            self.log_and_replay(state, Record::Replica { id, root });
            self.use_policies(&state.policies, &mut state.head);
        }
        if let Some(options) = setup.rule_options(&state.config.node) {
            self.log_and_replay(state, Record::Rules(options));
        }
        if let Some(mirroring) = &setup.mirroring {
            self.log_and_replay(state, Record::Mirror(mirroring.options()));
        }
    }

    /// Passes the process's merge functions to a newly created or restored replica, and writes their results to head.
    pub(crate) fn use_policies(&mut self, policies: &Policies, head: &mut Head) {
        if let Self::Replicated(own) = self {
            let reducer = &mut own.replica.reducer;
            reducer.set_policies(policies.clone());
            // `Replicated::opened` reports the differences.
            reducer.show_shares(&mut head.bag, head.revision);
        }
    }

    fn log_and_replay(&mut self, state: &mut State, record: Record) {
        state.log(&record);
        if let Err(error) = self.replay(&mut state.head, &state.config, record) {
            state.defect = Some(error.to_string());
        }
    }

    /// Checks that a non-empty log matches the configured kind, name and root key.
    pub(crate) fn check(&self, state: &State, setup: &Setup) -> Result<(), StoreError> {
        if state.head.incarnation.is_none() {
            return Ok(());
        }
        let (found, asked) = (self.name(), KindName::asked(&state.config, setup));
        if let Some(asked) = asked.filter(|asked| *asked != found) {
            let what = format!(
                "the store is {found} and cannot be opened as {asked}: copy its tree into a new store with `dhlrs \
                 export` and `dhlrs import`"
            );
            return Err(StoreError::new(StoreErrorKind::Config, what));
        }
        let Some(replica) = self.replica() else {
            return Ok(());
        };
        // Without a configured kind, the store is opened as the kind recorded in the log.
        if asked.is_none() || replica.id == state.config.store_id() {
            return Ok(());
        }
        let log = replica.feeds.set().control();
        let what = match log.map(|log| log.root()) {
            Some(root) => format!(
                "the store was created with the root key {root}, or under another name: open it with root={root} and the \
                 name that it was created with"
            ),
            None => {
                "the store was created under another name, or without a root key: open it as it was created. To change \
                 either, export the store, delete its directory in stores/, and import it"
                    .to_owned()
            }
        };
        Err(StoreError::new(StoreErrorKind::Config, what))
    }

    pub(crate) fn rules(&self) -> Option<&Ruled> {
        match self {
            Self::Ruled(own) => Some(own),
            _ => None,
        }
    }

    pub(crate) fn mirror(&self) -> Option<&Mirror> {
        match self {
            Self::Mirror(own) => Some(own),
            _ => None,
        }
    }

    /// Returns head's completeness and freshness. `None`: this kind does not track them.
    pub(crate) fn standing(&self) -> Option<Standing> {
        match self {
            Self::Ruled(own) => Some(own.standing()),
            Self::Mirror(own) => Some(own.standing()),
            _ => None,
        }
    }

    pub(crate) fn strong(&self) -> Option<&Strong> {
        match self {
            Self::Strong(own) => Some(own),
            _ => None,
        }
    }

    pub(crate) fn strong_mut(&mut self) -> Option<&mut Strong> {
        match self {
            Self::Strong(own) => Some(own),
            _ => None,
        }
    }

    /// Hands the tree of another store to the rules.
    pub(crate) fn source(&mut self, now: Time, source: Source, is_open: bool) {
        if let Self::Ruled(own) = self {
            own.source(now, source);
            if !is_open {
                own.trim_sources();
            }
        }
    }

    /// Passes the outcome of a function call to the rules that requested the call.
    pub(crate) fn called(&mut self, errand: ErrandId, outcome: Outcome) {
        if let Self::Ruled(own) = self {
            own.settled(errand, outcome);
        }
    }

    /// Returns the replica of a replicated store. `None`: the store is not replicated.
    pub(crate) fn replica(&self) -> Option<&Replica> {
        match self {
            Self::Replicated(own) => Some(&own.replica),
            _ => None,
        }
    }

    /// Whether a neighbour has said that it has events which this replica lacks.
    pub(crate) fn lacks_events(&self, neighbours: &Neighbours) -> bool {
        match self {
            Self::Replicated(own) => own.replica.lacks_events(neighbours.keys()),
            _ => false,
        }
    }

    /// Validates an intent against head, and applies the intent to head as `revision`.
    pub(crate) fn order(
        &mut self,
        cx: &mut Context<'_>,
        now: Time,
        caller: &Caller,
        intent: &Intent,
        revision: u64,
        room: Room,
    ) -> Result<(Ordered, Decided), Refusal> {
        match self {
            Self::Owned => order_checked(cx.state, now, intent, |state, intent| {
                owned::order(state, intent, revision, room)
            }),
            Self::Replicated(_) if Extra::ttls(&intent.extras).next().is_some() => {
                let message = "a replicated store does not support expiry or locks, because one wrong clock would delete data on all replicas: remove old records by a query, or use an owned or a strong store";
                Err(Refusal::new(RefusalKind::Invalid, message))
            }
            Self::Ruled(_) | Self::Mirror(_) if Extra::ttls(&intent.extras).next().is_some() => {
                Err(Refusal::new(
                    RefusalKind::Invalid,
                    "this store is derived from other stores: set the TTL in the source store",
                ))
            }
            Self::Replicated(_) if cx.state.is_read_only => {
                Err(Refusal::read_only_copy(&cx.state.address))
            }
            Self::Replicated(own) => {
                own.order(&mut cx.replica(), now, caller, intent, revision, room)
            }
            Self::Ruled(_) if Extra::adds(&intent.extras).next().is_some() => {
                let message = "cannot add to a value in a rule store: apply the add in a store that the rules read";
                Err(Refusal::new(RefusalKind::Invalid, message))
            }
            Self::Ruled(own) => own.order(&mut cx.rules(), intent, revision, room),
            Self::Strong(strong) => order_checked(cx.state, now, intent, |state, intent| {
                strong.order(state, intent, revision, room)
            }),
            Self::Mirror(own) => own.order(cx.state, intent, revision, room),
        }
    }

    /// Records the event batches that a replica has signed for an intent, once the record of the intent is logged.
    pub(crate) fn note_signed(&mut self, cx: &mut Context<'_>, now: Time, runs: Vec<Run>) {
        if let Self::Replicated(own) = self {
            own.note_signed(&mut cx.replica(), now, runs);
        }
    }

    /// Lets rules or a mirror take their next step. `None`: there is nothing to write now.
    pub(crate) fn conclude(
        &mut self,
        cx: &mut Context<'_>,
        now: Time,
        out: &mut Outputs,
    ) -> Option<Concluded> {
        match self {
            Self::Ruled(own) => own.conclude(&mut cx.rules(), now, out),
            Self::Mirror(own) => own.go_on(cx.state, now, out),
            _ => None,
        }
    }

    /// Prepares the open commit group to be sealed: signs local events, and applies pending feed closures if a
    /// checkpoint is due.
    pub(crate) fn seal(&mut self, cx: &mut Context<'_>, now: Time, with_checkpoint: bool) {
        if let Self::Replicated(own) = self {
            if with_checkpoint {
                own.apply_ends(&mut cx.replica(), now);
            }
            own.note_first_share(&mut cx.replica(), now);
            own.seal_due(&mut cx.replica(), now);
        }
    }

    /// Sends this replica's signed event batches that are now on disk, and executes the rule calls whose records are on
    /// disk.
    pub(crate) fn durable(
        &mut self,
        cx: &mut Context<'_>,
        now: Time,
        runs: Vec<Run>,
        out: &mut Outputs,
    ) {
        match self {
            Self::Owned | Self::Strong(_) | Self::Mirror(_) => {}
            Self::Replicated(own) => own.durable(&mut cx.replica(), now, runs, out),
            Self::Ruled(own) => own.begin_calls(cx.state, now, out),
        }
    }

    /// Handles a message or link event from a neighbour.
    pub(crate) fn message(
        &mut self,
        cx: &mut Context<'_>,
        now: Time,
        gossip: Gossip,
        out: &mut Outputs,
    ) {
        match (self, gossip) {
            (Self::Replicated(own), gossip) => own.message(&mut cx.replica(), now, gossip, out),
            (Self::Mirror(own), Gossip::Opened { .. }) => own.hurry(),
            (Self::Mirror(own), Gossip::Closed { .. }) => own.doubt(),
            _ => {}
        }
    }

    pub(crate) fn worked(
        &mut self,
        cx: &mut Context<'_>,
        now: Time,
        mark: Box<NextMark>,
        out: &mut Outputs,
    ) {
        if let Self::Replicated(own) = self {
            own.write_mark(&mut cx.replica(), now, mark, out);
        }
    }

    /// Handles the answer to an outgoing request of this store kind.
    pub(crate) fn errand_done(
        &mut self,
        cx: &mut Context<'_>,
        now: Time,
        errand: ErrandId,
        result: Answer,
        out: &mut Outputs,
    ) {
        match self {
            Self::Owned | Self::Strong(_) => {}
            Self::Replicated(replicated) => {
                replicated.joining_answered(&mut cx.replica(), now, errand, &result, out);
            }
            Self::Ruled(ruled) => {
                ruled.answered(now, (errand, &result), out);
            }
            // A mirror polls again when its store opens.
            Self::Mirror(_) if !cx.state.is_open() => {}
            Self::Mirror(mirror) => mirror.take_answer(cx.state, now, errand, result, out),
        }
    }

    /// Adopts the state that was read from the log. Keeps the information about neighbours that the process has gathered
    /// since it started.
    pub(crate) fn take_up(&mut self, read: Self) {
        match (&mut *self, read) {
            (Self::Replicated(own), Self::Replicated(read)) => own.replica = read.replica,
            (Self::Ruled(own), Self::Ruled(mut read)) => own.take_up_log(&mut read),
            (_, read) => *self = read,
        }
    }

    /// Resets the kind-specific state after a backup was restored, or after the process has moved to another machine.
    pub(crate) fn restored(&mut self, cx: &mut Context<'_>, now: Time, out: &mut Outputs) {
        if let Self::Replicated(own) = self {
            own.restored(&mut cx.replica(), now, out);
        }
    }

    /// Starts the kind-specific work once the store is open.
    pub(crate) fn opened(&mut self, cx: &mut Context<'_>, now: Time, out: &mut Outputs) {
        match self {
            Self::Owned | Self::Strong(_) => {}
            Self::Replicated(own) => own.opened(&mut cx.replica(), now, out),
            Self::Ruled(own) => own.opened(&cx.rules()),
            Self::Mirror(own) => {
                // A mirror may apply one answer from its source as several revisions. Rules must not see the
                // intermediate revisions.
                cx.serving.readers.backlog = Default::default();
                own.opened(cx.state, now, cx.setup.mirroring.as_ref());
            }
        }
    }

    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, now: Time, out: &mut Outputs) {
        if let Self::Replicated(own) = self {
            own.tick(&mut cx.replica(), now, out);
        }
    }

    /// Records the time after each input.
    pub(crate) fn note_time(&mut self, now: Time) {
        match self {
            Self::Owned | Self::Strong(_) | Self::Mirror(_) => {}
            Self::Replicated(own) => own.note_time(now),
            Self::Ruled(own) => own.note_time(now),
        }
    }

    /// Returns the monotonic time in ms at which [`tick`](Self::tick) has something to do. `None`: there is nothing to
    /// wait for.
    pub(crate) fn next_wake_ms(&self, state: &State, neighbours: &Neighbours) -> Option<u64> {
        match self {
            Self::Owned | Self::Strong(_) => None,
            Self::Replicated(own) => own.next_wake_ms(state, neighbours),
            // The rules cannot continue while the store is closed after a log failure (fenced), or while its commit
            // group is full.
            Self::Ruled(own) if state.is_open() && !state.tickets.is_full() => own.next_wake_ms(),
            Self::Ruled(_) => None,
            Self::Mirror(own) => own.next_wake_ms().filter(|_| state.is_open()),
        }
    }

    /// Answers a request that concerns more than the current tree.
    pub(crate) fn ask(
        &mut self,
        cx: &mut Context<'_>,
        now: Time,
        id: RequestId,
        caller: &Caller,
        request: KindRequest,
        out: &mut Outputs,
    ) {
        match self {
            Self::Ruled(own) if let KindRequest::Read(read) = request => {
                if cx.state.takes_more(id, out) {
                    let result = own.read(&mut cx.rules(), now, caller, *read);
                    cx.state.tickets.answer(id, result);
                }
            }
            Self::Mirror(own) if let KindRequest::Read(read) = request => {
                let result = own.read((cx.state, &mut cx.serving.reads), now, caller, *read);
                out.push(Output::Answer { id, result });
            }
            Self::Owned | Self::Ruled(_) | Self::Strong(_) | Self::Mirror(_) => {
                owned::ask(cx.state, id, &request, out)
            }
            Self::Replicated(own) => own.ask(&mut cx.replica(), now, id, caller, request, out),
        }
    }

    /// Returns the part of a checkpoint that only this kind has.
    pub(crate) fn image(&self) -> KindImage {
        match self {
            Self::Owned | Self::Strong(_) => KindImage::Owned,
            Self::Replicated(own) => KindImage::Replicated(Box::new(own.replica.image())),
            Self::Ruled(own) => KindImage::Ruled(own.options().clone(), own.progress().cloned()),
            Self::Mirror(own) => {
                let (options, mirrored) = own.image();
                KindImage::Mirror(options, mirrored)
            }
        }
    }

    /// Returns the bytes of history that a checkpoint holds in addition to the tree: the signed event batches of a
    /// replica.
    pub(crate) fn history_bytes(&self) -> usize {
        self.history().1
    }

    /// Returns the number of a replica's newest compaction point, and [`history_bytes`](Self::history_bytes).
    pub(crate) fn history(&self) -> (u64, usize) {
        self.replica().map_or((0, 0), |replica| {
            (replica.reducer.mark(), replica.run_bytes)
        })
    }

    /// Logs how far the rules have read their sources, if a step is not logged yet.
    pub(crate) fn log_rules_progress(&mut self, cx: &mut Context<'_>) {
        if let Self::Ruled(own) = self {
            own.log_last_step(&mut cx.rules());
        }
    }
}

impl Replay for Kind {
    fn replay(
        &mut self,
        head: &mut Head,
        config: &Config,
        record: Record,
    ) -> Result<Option<(Changes, Lost)>, StoreError> {
        head.note_time_of(&record);
        match record {
            Record::Replica { id, root } => {
                let replica = Replica::new(id, root, keys(config.replication.as_ref())?.clone());
                *self = Self::Replicated(Replicated::new(replica));
                Ok(None)
            }
            Record::Own(_)
            | Record::Replacing(..)
            | Record::Sealed(_)
            | Record::DraftsDropped
            | Record::Fact(_)
            | Record::Merged { .. } => match self {
                Self::Replicated(own) => own.replica.replay(head, record),
                _ => {
                    let what = "found events in the log of a store that is not replicated";
                    Err(StoreError::new(StoreErrorKind::Corrupt, what))
                }
            },
            Record::Rules(options) => {
                *self = Self::Ruled(Native::new(|| Box::new(Ruled::new(options)))?);
                Ok(None)
            }
            Record::RulesRead(progress) if let Self::Ruled(own) = self => {
                own.set_progress(progress);
                Ok(None)
            }
            Record::Mirror(options) => {
                *self = Self::Mirror(Native::new(|| match self {
                    Self::Mirror(own) => own.with_options(options),
                    _ => Mirror::new(options, None),
                })?);
                Ok(None)
            }
            Record::Mirrored(mirrored) if let Self::Mirror(own) = self => {
                own.set_mirrored(mirrored);
                Ok(None)
            }
            record => head.replay(record),
        }
    }
}

/// Returns the configuration of a replica.
///
/// # Errors
///
/// [`Config`](StoreErrorKind::Config) if the process has no replication configuration.
pub(crate) fn keys(replication: Option<&Replication>) -> Result<&Replication, StoreError> {
    replication.ok_or_else(|| {
        let what = "the store is replicated, but `Config::replication` is missing";
        StoreError::new(StoreErrorKind::Config, what)
    })
}
