//! Authority: which process decides what is written. It is the one that holds the store, or each that holds a replica.
//!
//! Each authority has a module of its own with everything that only it needs. The five steps do not depend on the authority.

pub(crate) mod owned;
pub(crate) mod replicated;
pub(crate) mod ruled;

use dhlrs_bag::{Changes, Meta, NodeId, Op};
use dhlrs_clock::Time;
use dhlrs_feed::Run;
use dhlrs_rules::Outcome;
use dhlrs_wire::{Extra, Intent, Refusal, Reply, Request};

use crate::config::{self, Replication};
use crate::durable::lost::Lost;
use crate::durable::record::{Record, SessionAnswer};
use crate::error::{StoreError, StoreErrorKind};
use crate::kinds::replicated::Replicated;
use crate::kinds::replicated::image::ReplicaImage;
use crate::kinds::replicated::replica::Replica;
use crate::kinds::replicated::writing::Wrote;
use crate::kinds::ruled::{RULES_NODE, Ruled};
use crate::port::extended::Outputs;
use crate::port::{Caller, ErrandId, Gossip, RequestId, Source};
use crate::state::Core;
use crate::state::head::Head;
use crate::write::order::Ordered;

#[derive(Debug, Default)]
pub(crate) enum Authority {
    #[default]
    Owned,
    Replicated(Box<Replicated>),
    Rules(Box<Ruled>),
}

/// The decision on an intent that has changed something stored: ops, or the events of a replica.
#[derive(Debug)]
pub(crate) enum Decided {
    Ops(Vec<Op>),
    Events { now_ms: u64, wrote: Wrote },
}

/// The rest of the record of a change, beside [`Decided`].
#[derive(Debug)]
pub(crate) struct Covering {
    pub(crate) meta: Meta,
    pub(crate) transaction: bool,
    /// Bound nodes that the change has materialised: no binding covers them any more.
    pub(crate) materialised: Vec<NodeId>,
    pub(crate) answer: Option<SessionAnswer>,
}

impl Authority {
    pub(crate) const fn kind(&self) -> config::Authority {
        match self {
            // One process holds a rule store, even though its rules write there.
            Self::Owned | Self::Rules(_) => config::Authority::Owned,
            Self::Replicated(_) => config::Authority::Replicated,
        }
    }

    /// The name of the authority, as messages show it.
    pub(crate) const fn as_str(&self) -> &'static str {
        match self {
            Self::Rules(_) => RULES_NODE,
            _ => self.kind().as_str(),
        }
    }

    pub(crate) fn rules(&self) -> Option<&Ruled> {
        match self {
            Self::Rules(own) => Some(own),
            _ => None,
        }
    }

    /// Hands the tree of another store to the rules.
    pub(crate) fn source(&mut self, source: Source) {
        if let Self::Rules(own) = self {
            own.source(source);
        }
    }

    /// Hands the outcome of a call to the rules that made it.
    pub(crate) fn called(&mut self, errand: ErrandId, outcome: Outcome) {
        if let Self::Rules(own) = self {
            own.settled(errand, outcome);
        }
    }

    /// The replica of a replicated store. `None`: the store is not replicated.
    pub(crate) fn replica(&self) -> Option<&Replica> {
        match self {
            Self::Replicated(own) => Some(&own.replica),
            _ => None,
        }
    }

    /// Whether a neighbour has said that it has events which this replica lacks.
    pub(crate) fn lacks_events(&self, core: &Core) -> bool {
        match self {
            Self::Replicated(own) => own.replica.lacks_events(core.neighbours.keys()),
            _ => false,
        }
    }

    /// Judges an intent against head, and applies it there as `revision`.
    pub(crate) fn order(
        &mut self,
        core: &mut Core,
        now: Time,
        intent: &Intent,
        extras: &[Extra],
        revision: u64,
    ) -> Result<(Ordered, Decided), Refusal> {
        match self {
            Self::Owned => owned::order(core, intent, revision),
            Self::Replicated(own) => own.order(core, now, intent, extras, revision),
            Self::Rules(own) => own.order(core, intent, revision),
        }
    }

    /// Logs the decision on an intent.
    pub(crate) fn persist(
        &mut self,
        core: &mut Core,
        now: Time,
        decided: Decided,
        covering: Covering,
    ) {
        match (self, decided) {
            (Self::Replicated(own), Decided::Events { now_ms, wrote }) => {
                own.persist(core, now, now_ms, wrote, covering);
            }
            (_, Decided::Ops(ops)) => owned::persist(core, ops, covering),
            // Only a replica makes events.
            (_, Decided::Events { .. }) => {}
        }
    }

    /// Prepares the gathering ticket to be sealed: signs own events, and applies the ends of feeds if a checkpoint is due.
    pub(crate) fn seal(&mut self, core: &mut Core, now: Time, with_checkpoint: bool) {
        if let Self::Replicated(own) = self {
            if with_checkpoint {
                own.apply_ends(core, now);
            }
            own.seal_due(core, now);
        }
    }

    /// Sends own runs that are on disk now, and makes the calls of rules whose records are on disk.
    pub(crate) fn durable(
        &mut self,
        core: &mut Core,
        now: Time,
        runs: Vec<Run>,
        out: &mut Outputs,
    ) {
        match self {
            Self::Owned => {}
            Self::Replicated(own) => own.durable(core, now, runs, out),
            Self::Rules(own) => own.begin_calls(core, out),
        }
    }

    /// Handles news of a neighbour.
    pub(crate) fn message(
        &mut self,
        core: &mut Core,
        now: Time,
        gossip: Gossip,
        out: &mut Outputs,
    ) {
        if let Self::Replicated(own) = self {
            own.message(core, now, gossip, out);
        }
    }

    /// Handles the answer to a request that the authority has made. Returns `false` if the request was not one of these.
    pub(crate) fn errand_done(
        &mut self,
        core: &mut Core,
        now: Time,
        errand: ErrandId,
        result: &Result<Reply, Refusal>,
        out: &mut Outputs,
    ) -> bool {
        match self {
            Self::Owned => false,
            Self::Replicated(own) => own.joining_answered(core, now, errand, result, out),
            Self::Rules(own) => own.answered(errand, result),
        }
    }

    /// Applies one record of the log. Returns the changes that it made, and the nodes that were lost by them.
    ///
    /// # Errors
    ///
    /// [`Corrupt`](StoreErrorKind::Corrupt) if the record cannot follow those before it. [`Config`](StoreErrorKind::Config)
    /// if the store is replicated and this process has no keys.
    pub(crate) fn replay(
        &mut self,
        head: &mut Head,
        replication: Option<&Replication>,
        record: Record,
    ) -> Result<Option<(Changes, Lost)>, StoreError> {
        match record {
            Record::Replica { id, root } => {
                let replica = Replica::new(id, root, keys(replication)?.clone());
                *self = Self::Replicated(Replicated::new(replica));
                Ok(None)
            }
            Record::Own(_) | Record::Sealed(_) | Record::DraftsDropped | Record::Merged { .. } => {
                match self {
                    Self::Replicated(own) => own.replica.replay(head, record),
                    _ => {
                        let what = "events in the log of a store that is not replicated";
                        Err(StoreError::new(StoreErrorKind::Corrupt, what))
                    }
                }
            }
            Record::Rules(options) => {
                *self = Self::Rules(Box::new(Ruled::new(options)));
                Ok(None)
            }
            Record::RulesRead(progress) if let Self::Rules(own) = self => {
                own.set_progress(progress);
                Ok(None)
            }
            record => head.replay(record),
        }
    }

    /// Takes over the state that was read from the log. What the process has learned of its neighbours since it began stays.
    pub(crate) fn take_up(&mut self, read: Self) {
        match (&mut *self, read) {
            (Self::Replicated(own), Self::Replicated(read)) => own.replica = read.replica,
            (_, read) => *self = read,
        }
    }

    /// Begins anew after a backup was restored, or after the process has moved to another machine.
    pub(crate) fn restored(&mut self, core: &mut Core, now: Time, out: &mut Outputs) {
        if let Self::Replicated(own) = self {
            own.restored(core, now, out);
        }
    }

    /// Begins the work of an open store.
    pub(crate) fn opened(&mut self, core: &mut Core, now: Time, out: &mut Outputs) {
        match self {
            Self::Owned => {}
            Self::Replicated(own) => own.opened(core, now, out),
            Self::Rules(own) => own.opened(core),
        }
    }

    pub(crate) fn tick(&mut self, core: &mut Core, now: Time, out: &mut Outputs) {
        if let Self::Replicated(own) = self {
            own.tick(core, now, out);
        }
    }

    /// Notes the time after each input.
    pub(crate) fn note_time(&mut self, now: Time) {
        match self {
            Self::Owned => {}
            Self::Replicated(own) => own.note_time(now),
            Self::Rules(own) => own.note_time(now),
        }
    }

    /// Monotonic time in ms at which [`tick`](Self::tick) has something to do. `None`: there is nothing to wait for.
    pub(crate) fn next_wake_ms(&self, core: &Core) -> Option<u64> {
        match self {
            Self::Owned => None,
            Self::Replicated(own) => own.next_wake_ms(core),
            // While the store is fenced or its ticket is full, the rules cannot continue.
            Self::Rules(own) if core.is_open() && !core.tickets.is_full() => own.next_wake_ms(),
            Self::Rules(_) => None,
        }
    }

    /// Answers a request that concerns more than the present tree.
    pub(crate) fn ask(
        &mut self,
        core: &mut Core,
        now: Time,
        id: RequestId,
        caller: &Caller,
        request: Request,
        out: &mut Outputs,
    ) {
        match self {
            Self::Rules(own) if let Request::Read(read) = request => {
                if core.takes_more(id, out) {
                    let result = own.read(core, now, caller, *read);
                    core.tickets.answer(id, result);
                }
            }
            Self::Owned | Self::Rules(_) => owned::ask(core, id, &request, out),
            Self::Replicated(own) => own.ask(core, now, id, caller, request, out),
        }
    }

    /// The replica's part of a checkpoint. `None`: the store is not replicated.
    pub(crate) fn image(&self) -> Option<ReplicaImage> {
        self.replica().map(Replica::image)
    }

    /// The bytes of history that a checkpoint holds beside the tree: the runs of a replica.
    pub(crate) fn history_bytes(&self) -> usize {
        self.replica().map_or(0, |replica| replica.run_bytes)
    }
}

/// The configuration of a replica.
///
/// # Errors
///
/// [`Config`](StoreErrorKind::Config) if the process has none.
pub(crate) fn keys(replication: Option<&Replication>) -> Result<&Replication, StoreError> {
    replication.ok_or_else(|| {
        let what = "the store is replicated, and `Config::replication` is missing";
        StoreError::new(StoreErrorKind::Config, what)
    })
}
