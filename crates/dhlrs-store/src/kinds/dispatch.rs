//! Passes each step of the store to the logic of its kind.

use dhlrs_clock::Time;
use dhlrs_expr::Outcome;
use dhlrs_feed::Run;
use dhlrs_store_core::kinds::concluded::Concluded;
use dhlrs_store_core::kinds::neighbours::Neighbours;
use dhlrs_store_core::kinds::owned;
use dhlrs_store_core::port::{Gossip, Output, Outputs, Source};
use dhlrs_store_core::request::{Caller, KindRequest, OutgoingId, RequestId};
use dhlrs_store_core::state::State;
use dhlrs_store_core::write::apply::Decided;
use dhlrs_store_core::write::checking::order_checked;
use dhlrs_store_core::write::order::Ordered;
use dhlrs_store_core::write::size_limit::Room;
use dhlrs_wire::{Answer, Extra, Intent, Refusal, RefusalKind};

use crate::kinds::{Context, Kind, KindName};

#[cfg(feature = "replicated")]
use dhlrs_store_core::durable::compaction_checkpoint::NextCompaction;

impl Kind {
    /// Hands the tree of another store to the rules.
    pub(crate) fn source(&mut self, now: Time, source: Source, is_open: bool) {
        #[cfg(feature = "rules")]
        if let Self::RuleStore(own) = self {
            own.source(now, source);
            if !is_open {
                own.trim_sources();
            }
        }
    }

    /// Passes the outcome of a function call to the rules that requested the call.
    pub(crate) fn called(&mut self, outgoing: OutgoingId, outcome: Outcome) {
        #[cfg(feature = "rules")]
        if let Self::RuleStore(own) = self {
            own.settled(outgoing, outcome);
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
            #[cfg(feature = "replicated")]
            Self::Replicated(_) if Extra::ttls(&intent.extras).next().is_some() => {
                let message = "a replicated store does not support expiry or locks, because one wrong clock would delete data on all replicas: remove old records by a query, or use an owned or a strong store";
                Err(Refusal::new(RefusalKind::Invalid, message))
            }
            _ if matches!(self.name(), KindName::RuleStore | KindName::Mirror)
                && Extra::ttls(&intent.extras).next().is_some() =>
            {
                Err(Refusal::new(
                    RefusalKind::Invalid,
                    "this store is derived from other stores: set the TTL in the source store",
                ))
            }
            #[cfg(feature = "replicated")]
            Self::Replicated(_) if cx.state.is_read_only => {
                Err(Refusal::read_only_copy(&cx.state.address))
            }
            #[cfg(feature = "replicated")]
            Self::Replicated(own) => {
                own.order(&mut cx.replica(), now, caller, intent, revision, room)
            }
            #[cfg(feature = "rules")]
            Self::RuleStore(_) if Extra::adds(&intent.extras).next().is_some() => {
                let message = "cannot add to a value in a rule store: apply the add in a store that the rules read";
                Err(Refusal::new(RefusalKind::Invalid, message))
            }
            #[cfg(feature = "rules")]
            Self::RuleStore(own) => own.order(&mut cx.rules(), intent, revision, room),
            Self::Strong(strong) => order_checked(cx.state, now, intent, |state, intent| {
                strong.order(state, intent, revision, room)
            }),
            Self::Mirror(own) => own.order(cx.state, intent, revision, room),
        }
    }

    /// Records the event batches that a replica has signed for an intent, once the record of the intent is logged.
    pub(crate) fn note_signed(&mut self, cx: &mut Context<'_>, now: Time, runs: Vec<Run>) {
        #[cfg(feature = "replicated")]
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
            #[cfg(feature = "rules")]
            Self::RuleStore(own) => own.conclude(&mut cx.rules(), now, out),
            Self::Mirror(own) => own.go_on(cx.state, now, out),
            _ => None,
        }
    }

    /// Prepares the open commit group to be sealed: signs local events, and applies pending feed closures if a
    /// checkpoint is due.
    pub(crate) fn seal(&mut self, cx: &mut Context<'_>, now: Time, with_checkpoint: bool) {
        #[cfg(feature = "replicated")]
        if let Self::Replicated(own) = self {
            if with_checkpoint {
                own.apply_closures(&mut cx.replica(), now);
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
            #[cfg(feature = "replicated")]
            Self::Replicated(own) => own.durable(&mut cx.replica(), now, runs, out),
            #[cfg(feature = "rules")]
            Self::RuleStore(own) => own.begin_calls(cx.state, now, out),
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
            #[cfg(feature = "replicated")]
            (Self::Replicated(own), gossip) => own.message(&mut cx.replica(), now, gossip, out),
            (Self::Mirror(own), Gossip::Opened { .. }) => own.hurry(),
            (Self::Mirror(own), Gossip::Closed { .. }) => own.doubt(),
            _ => {}
        }
    }

    #[cfg(feature = "replicated")]
    pub(crate) fn worked(
        &mut self,
        cx: &mut Context<'_>,
        now: Time,
        mark: Box<NextCompaction>,
        out: &mut Outputs,
    ) {
        #[cfg(feature = "replicated")]
        if let Self::Replicated(own) = self {
            own.finish_compaction(&mut cx.replica(), now, mark, out);
        }
    }

    /// Handles the answer to an outgoing request of this store kind.
    pub(crate) fn outgoing_answered(
        &mut self,
        cx: &mut Context<'_>,
        now: Time,
        outgoing: OutgoingId,
        result: Answer,
        out: &mut Outputs,
    ) {
        match self {
            Self::Owned | Self::Strong(_) => {}
            #[cfg(feature = "replicated")]
            Self::Replicated(replicated) => {
                replicated.take_checkpoint_answer(&mut cx.replica(), now, outgoing, &result, out);
            }
            #[cfg(feature = "rules")]
            Self::RuleStore(rule_store) => {
                rule_store.answered(now, (outgoing, &result), out);
            }
            // A mirror polls again when its store opens.
            Self::Mirror(_) if !cx.state.is_open() => {}
            Self::Mirror(mirror) => mirror.take_answer(cx.state, now, outgoing, result, out),
        }
    }

    /// Resets the kind-specific state after a backup was restored, or after the process has moved to another machine.
    pub(crate) fn restored(&mut self, cx: &mut Context<'_>, now: Time, out: &mut Outputs) {
        #[cfg(feature = "replicated")]
        if let Self::Replicated(own) = self {
            own.restored(&mut cx.replica(), now, out);
        }
    }

    /// Starts the kind-specific work once the store is open.
    pub(crate) fn opened(&mut self, cx: &mut Context<'_>, now: Time, out: &mut Outputs) {
        match self {
            Self::Owned | Self::Strong(_) => {}
            #[cfg(feature = "replicated")]
            Self::Replicated(own) => own.opened(&mut cx.replica(), now, out),
            #[cfg(feature = "rules")]
            Self::RuleStore(own) => own.opened(&cx.rules()),
            Self::Mirror(own) => {
                // A mirror may apply one answer from its source as several revisions. Rules must not see the
                // intermediate revisions.
                cx.serving.readers.backlog = Default::default();
                own.opened(cx.state, now, cx.setup.mirroring.as_ref());
            }
        }
    }

    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, now: Time, out: &mut Outputs) {
        #[cfg(feature = "replicated")]
        if let Self::Replicated(own) = self {
            own.tick(&mut cx.replica(), now, out);
        }
    }

    /// Records the time after each input.
    pub(crate) fn note_time(&mut self, now: Time) {
        match self {
            Self::Owned | Self::Strong(_) | Self::Mirror(_) => {}
            #[cfg(feature = "replicated")]
            Self::Replicated(own) => own.note_time(now),
            #[cfg(feature = "rules")]
            Self::RuleStore(own) => own.note_time(now),
        }
    }

    /// Returns the monotonic time in ms at which [`tick`](Self::tick) has something to do. `None`: there is nothing to
    /// wait for.
    pub(crate) fn next_wake_ms(&self, state: &State, neighbours: &Neighbours) -> Option<u64> {
        match self {
            Self::Owned | Self::Strong(_) => None,
            #[cfg(feature = "replicated")]
            Self::Replicated(own) => own.next_wake_ms(state, neighbours),
            // The rules cannot continue while the store is closed after a log failure (fenced), or while its commit
            // group is full.
            #[cfg(feature = "rules")]
            Self::RuleStore(own) if state.is_open() && !state.commit_groups.is_full() => {
                own.next_wake_ms()
            }
            #[cfg(feature = "rules")]
            Self::RuleStore(_) => None,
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
            #[cfg(feature = "rules")]
            Self::RuleStore(own) if let KindRequest::Read(read) = request => {
                if cx.state.takes_more(id, out) {
                    let result = own.read(&mut cx.rules(), now, caller, *read);
                    cx.state.commit_groups.answer(id, result);
                }
            }
            Self::Mirror(own) if let KindRequest::Read(read) = request => {
                let result = own.read((cx.state, &mut cx.serving.reads), now, caller, *read);
                out.push(Output::Answer { id, result });
            }
            #[cfg(feature = "replicated")]
            Self::Replicated(own) => own.ask(&mut cx.replica(), now, id, caller, request, out),
            _ => owned::ask(cx.state, id, &request, out),
        }
    }
}
