//! Logs a replica's local (*own*) and received events, applies them to the tree, and notifies subscribers.

use dhlrs_bag::{Changes, Meta};
use dhlrs_clock::Time;
use dhlrs_feed::{FeedId, Payload, Run};
use dhlrs_reducer::{DeliveryStep, StepKind};
use dhlrs_store_core::durable::draft::DraftId;
use dhlrs_store_core::durable::record::{Merged, OwnChange, Record};
use dhlrs_store_core::kinds::neighbours::Neighbours;
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::serving::readers::Readers;
use dhlrs_store_core::serving::reads::Reads;
use dhlrs_store_core::state::State;
use dhlrs_store_core::write::apply::Wrote;
use dhlrs_store_core::write::commit::Committer;
use dhlrs_store_core::write::size_limit::Room;
use dhlrs_wire::{RESTORED_WITHOUT_REACTIONS, Refusal};

use crate::drafts::eligibility::drop_overtaken;
use crate::drafts::saved::{new_drafts, spare_drafted_bags};
use crate::drafts::withdrawn::begins_with_copy;
use crate::first_catch_up::FirstCatchUp;
use crate::parts::grants::below;
use crate::parts::shares::function_names;
use crate::repeats::Repeats;
use crate::replica::merging::Incoming;
use crate::replica::{Replica, reduced_at};

/// The parts of a store that a replica works with.
#[derive(Debug)]
pub struct ReplicaContext<'a> {
    pub state: &'a mut State,
    pub committer: Committer<'a>,
    pub reads: &'a mut Reads,
    pub readers: &'a mut Readers,
    pub neighbours: &'a Neighbours,
}

/// The run-time state that each merge reads or updates.
#[derive(Debug, Default)]
pub(crate) struct MergeState {
    pub(crate) catch_up: FirstCatchUp,
    pub(crate) repeats: Repeats,
    /// Whether events were withdrawn that the replica has not [processed](crate::reapplication::process_withdrawn) yet.
    pub(crate) has_withdrawn: bool,
}

impl MergeState {
    /// Drops drafts that are no longer needed.
    pub(crate) fn drop_overtaken(&self, replica: &mut Replica, state: &State) {
        let keeps_others = self.has_withdrawn && replica.is_rooted();
        drop_overtaken(replica, &state.head.bag, keeps_others);
    }

    /// Whether our drafts are waiting to be reapplied in the next feed.
    pub(crate) fn will_reapply(&self, replica: &Replica) -> bool {
        self.has_withdrawn && replica.is_rooted() && replica.has_own_drafts()
    }
}

/// Records events during one input of the store.
pub(crate) struct Recorder<'a, 'c> {
    pub(crate) replica: &'a mut Replica,
    pub(crate) merges: &'a mut MergeState,
    pub(crate) cx: &'a mut ReplicaContext<'c>,
    pub(crate) now: Time,
}

impl<'a, 'c> Recorder<'a, 'c> {
    pub(crate) const fn new(
        replica: &'a mut Replica,
        merges: &'a mut MergeState,
        cx: &'a mut ReplicaContext<'c>,
        now: Time,
    ) -> Self {
        Self {
            replica,
            merges,
            cx,
            now,
        }
    }

    /// Appends transactions to our feed without an intent, preceded by their dependencies. Logs them, and notifies
    /// subscribers of their changes. `applies` lists the drafts that these transactions reapply. This function sets the
    /// revision of `meta`.
    ///
    /// # Errors
    ///
    /// Fails without changing anything if the replica may not write, or if the events do not fit one record.
    pub(crate) fn write_own(
        &mut self,
        meta: Meta,
        transactions: Vec<Vec<Payload>>,
        applies: Vec<DraftId>,
    ) -> Result<(), Refusal> {
        let random = self.cx.state.random();
        let (membership, state) = (self.replica.membership(), &*self.cx.state);
        let transactions = below(membership.capability(), transactions);
        membership.may_write(&state.config.name, &state.head.bag, &transactions)?;
        let mut room = Room::new(state.config.logged);
        room.take(&(state.head.next_revision(), &meta, &applies))?;
        let wrote = self.replica.write(self.now, transactions, random, room);
        let wrote = wrote.map_err(|error| error.into_refusal(self.cx.state))?;
        self.commit_own(meta, wrote, applies);
        Ok(())
    }

    /// [Writes](Self::write_own) transactions that have no reason, and reapply no draft.
    pub(crate) fn write_plain(&mut self, transactions: Vec<Vec<Payload>>) -> Result<(), Refusal> {
        self.write_own(Meta::default(), transactions, Vec::new())
    }

    /// Applies local events to the tree, logs them, and notifies subscribers of their changes.
    pub(crate) fn commit_own(&mut self, mut meta: Meta, wrote: Wrote, applies: Vec<DraftId>) {
        let (replica, cx) = (&mut *self.replica, &mut *self.cx);
        let reason = meta.reason.as_deref();
        let before = cx.committer.tree_before(&cx.state.head, reason);
        let revision = cx.state.head.next_revision();
        let now_ms = reduced_at(self.now);
        let bag = &mut cx.state.head.bag;
        let (list, lost) = replica.show_own(now_ms, Vec::new(), bag, revision);
        replica.drafts.forget(&replica.reducer, &applies);
        if !list.is_empty() {
            cx.state.head.revision = revision;
        }
        meta.revision = cx.state.head.revision;
        let change = OwnChange {
            meta: meta.clone(),
            transaction: false,
            now_ms,
            begins: wrote.begins,
            written: wrote.written,
            materialised: Vec::new(),
            answer: None,
            applies,
        };
        cx.state.log(&Record::Own(Box::new(change)));
        self.note_signed(wrote.runs);
        let changes = Changes {
            meta,
            list,
            transaction: false,
        };
        let cx = &mut *self.cx;
        cx.committer.notify(cx.state, changes, lost, before);
    }

    /// Records the signed batches of the local events in the open commit group. The batches are sent once they are on
    /// disk.
    pub(crate) fn note_signed(&mut self, runs: Vec<Run>) {
        for run in runs {
            self.note_unheard(&run);
            self.cx.state.commit_groups.signed(run);
        }
    }

    pub(crate) fn seal(&mut self) {
        if let Some(sealed) = self.replica.seal(self.now) {
            self.note_unheard(&sealed.run);
            self.cx.state.log(&Record::Sealed(sealed.record));
            self.cx.state.commit_groups.signed(sealed.run);
        }
    }

    /// Logs that no neighbour can receive a batch of events that we signed. The record is in the same commit group as
    /// the batch, and is needed only in a store with a root key. If the log is later restored from a backup, the next
    /// process must not send the batch until a neighbour has reported its position in the feed.
    fn note_unheard(&mut self, run: &Run) {
        let feed = *run.feed();
        let anti_entropy = self.replica.feeds.anti_entropy_mut();
        let is_heard = anti_entropy.is_none_or(|own| own.is_heard(&feed));
        if !is_heard && self.replica.is_rooted() {
            self.set_unheard(Some((feed, run.claim().header.first)));
        }
    }

    pub(crate) fn set_unheard(&mut self, first: Option<(FeedId, u64)>) {
        if self.replica.own.unheard.is_some() != first.is_some() {
            self.replica.own.unheard = first;
            self.log_part(Merged::Unheard(first));
        }
    }

    /// Saves transactions as drafts after the end of one of our feeds.
    pub(crate) fn save_as_drafts(
        &mut self,
        feed: FeedId,
        mut transactions: Vec<Vec<Payload>>,
        mut room: Room,
    ) -> Result<(), Refusal> {
        for transaction in &mut transactions {
            spare_drafted_bags(self.replica, &self.cx.state.head.bag, transaction);
        }
        let drafts = new_drafts(self.replica, self.now, feed, transactions);
        let parts = Vec::from_iter(drafts.iter().map(|(id, draft)| Merged::Draft {
            id: *id,
            draft: Box::new(draft.clone()),
        }));
        room.take(&parts)?;
        self.replica.drafts.pending.extend(drafts);
        self.merges.has_withdrawn = true;
        self.merge(parts, Incoming::default());
        Ok(())
    }

    /// Writes the saved values that earlier writes have replaced. It waits for the end of a catch-up, which may still
    /// bring a later write.
    pub(crate) fn write_overtaken_repeats(&mut self) {
        if self.merges.repeats.changed.is_empty()
            || self.replica.is_catching_up()
            || self.replica.membership().awaits_feed().is_some()
        {
            return;
        }
        for id in std::mem::take(&mut self.merges.repeats.changed) {
            let Some((stamp, value)) = self.replica.facts.repeats.get(&id) else {
                continue;
            };
            if self.replica.reducer.view().value(id) == Some(value) {
                continue;
            }
            let writes = self
                .replica
                .reducer
                .view()
                .overtaken_writes(id, value, *stamp);
            self.replica.facts.repeats.remove(&id);
            if let Some(ops) = writes {
                let transactions =
                    Vec::from_iter(ops.into_iter().map(|op| vec![Payload::Tree(op)]));
                // This fails only if the replica has lost its right to write.
                _ = self.write_plain(transactions);
            }
        }
    }

    /// Logs a part that contains no events.
    pub(crate) fn log_part(&mut self, part: Merged) {
        self.merge(vec![part], Incoming::default());
    }

    /// Merges the data that has arrived so far. If rules read the store, each transaction gets its own revision, so that
    /// they see a match even if the next transaction ends it. A restore never shares a revision with other writes.
    pub(crate) fn merge_received(&mut self, parts: &mut Vec<Merged>, incoming: &mut Incoming) {
        let is_read = self.cx.readers.is_read(&self.cx.state.config.name);
        if parts.is_empty() || !is_read && !incoming.has_restore() {
            return self.merge(std::mem::take(parts), std::mem::take(incoming));
        }
        let single_from_ms = if is_read {
            self.merges.catch_up.history_until_ms(&self.replica.facts)
        } else {
            u64::MAX
        };
        loop {
            parts.push(Merged::Stepwise { single_from_ms });
            incoming.single_from_ms = Some(single_from_ms);
            self.apply_merged(std::mem::take(parts), std::mem::take(incoming));
            let step = self.replica.last_step.as_ref();
            if !step.is_some_and(DeliveryStep::has_more) {
                return;
            }
        }
    }

    pub(crate) fn merge(&mut self, parts: Vec<Merged>, incoming: Incoming) {
        if !parts.is_empty() {
            self.apply_merged(parts, incoming);
        }
    }

    /// Logs the received data, applies it to the tree, and notifies subscribers of the changes.
    pub(crate) fn apply_merged(&mut self, mut parts: Vec<Merged>, incoming: Incoming) {
        let has_history = self.merges.catch_up.history_until_ms(&self.replica.facts) > 0;
        // Only the step shows whether it is a restore, whose trees mirrors need.
        let possible = incoming.single_from_ms.map(|_| RESTORED_WITHOUT_REACTIONS);
        let (replica, cx) = (&mut *self.replica, &mut *self.cx);
        let released = parts.is_empty();
        let held_before = replica.reducer.held_until_ms();
        let before = cx.committer.tree_before(&cx.state.head, possible);
        let next = cx.state.head.next_revision();
        let (now_ms, drafts) = (reduced_at(self.now), replica.drafts.len());
        let mut runs = incoming.runs.iter();
        self.merges.has_withdrawn |=
            runs.any(|new| begins_with_copy(&replica.feeds, &replica.reducer, new));
        let (list, lost) = replica.take_in(incoming, now_ms, &mut cx.state.head.bag, next);
        self.merges.has_withdrawn |= replica.drafts.len() > drafts;
        let kind = replica.last_step.as_ref().and_then(|step| step.kind);
        let is_history = has_history && kind != Some(StepKind::Single);
        let reason = possible.filter(|_| kind == Some(StepKind::Restore));
        parts.extend(reason.map(|_| Merged::Restore));
        // Events that were delayed for having a future timestamp may be applied without a visible change. Log that step
        // too, or a replay would delay the events again.
        if released && list.is_empty() && replica.reducer.held_until_ms() == held_before {
            return;
        }
        if !list.is_empty() {
            cx.state.head.revision = next;
        }
        let revision = cx.state.head.revision;
        if cx.readers.may_be_read && is_history && replica.is_catching_up() {
            cx.readers.catch_up.revision = revision;
        }
        cx.state.log(&Record::Merged {
            revision,
            now_ms,
            unused_ms: 0,
            parts,
        });
        self.merges.repeats.note_merged(&replica.facts, &list);
        let meta = Meta {
            revision,
            reason: reason.map(Into::into),
            ..Meta::default()
        };
        let changes = Changes {
            meta,
            list,
            transaction: false,
        };
        cx.committer.notify(cx.state, changes, lost, before);
    }

    /// Warns if local writes have become drafts. `before` is the draft count to compare with.
    pub(crate) fn warn_of_drafts(&self, before: usize, out: &mut Outputs) {
        let replica = &*self.replica;
        let new = replica.drafts.len().saturating_sub(before);
        let drafts = replica.drafts.pending.keys();
        let count = match drafts.filter(|id| replica.own.wrote(id)).take(new).count() {
            0 => return,
            1 => "1 write of this process has lost its effect".to_owned(),
            new => format!("{new} writes of this process have lost their effect"),
        };
        let rest = match self.merges.has_withdrawn && replica.is_rooted() {
            _ if replica.feeds.is_revoked(&replica.key()) => {
                "the root key has revoked this node, so it cannot write them again"
            }
            true => {
                "they will be written again as soon as the root-key node has answered, unless other nodes have \
                 changed the same data"
            }
            false => {
                "`dhlrs drafts apply` writes them again, overwriting later writes of other nodes"
            }
        };
        out.push(Output::Warning(format!(
            "{count}: `dhlrs drafts list` shows the reason; {rest}"
        )));
    }

    pub(crate) fn log_functions(&mut self, shows_again: bool) {
        let names = function_names(&self.replica.reducer);
        let incoming = Incoming {
            policies: Some((names.clone(), shows_again)),
            ..Incoming::default()
        };
        self.merge(vec![Merged::Policies { names, shows_again }], incoming);
    }

    pub(crate) fn drop_overtaken(&mut self) {
        self.merges.drop_overtaken(self.replica, self.cx.state);
    }
}
