//! Replication between a replica and its neighbours. This module passes their messages to the anti-entropy state
//! machine of `dhlrs-feed` (the *feed exchange*), and executes its outputs.

use std::collections::VecDeque;

use dhlrs_bag::{Changes, Meta};
use dhlrs_clock::Time;
use dhlrs_feed::{AntiEntropy, ControlError, FeedId, FeedInput, FeedOutput, NewRun};
use dhlrs_reducer::{DeliveryStep, StepKind};
use dhlrs_store_core::durable::record::{Left, Merged, Record};
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_wire::{DraftCause, RESTORED_WITHOUT_REACTIONS};

use crate::merging::Incoming;
use crate::replica::{Replica, reduced_at};
use crate::replicated::{ReplicaContext, Replicated};

/// A log record is closed once it contains this many bytes of received event batches. The last batch may exceed this
/// size.
const MERGED_BYTES_MAX: usize = 1 << 20;

impl Replicated {
    pub(crate) fn feed_input(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        input: FeedInput,
        out: &mut Outputs,
    ) {
        let drafts = self.replica.drafts.len();
        self.follow_memory(cx, now, out);
        self.feed_inputs(cx, now, VecDeque::from([input]), out);
        self.follow_control(cx, now, out);
        self.follow_withdrawn(cx, now);
        self.tell_of_drafts(drafts, out);
        self.follow_return(cx, now, out);
        self.write_overtaken_repeats(cx, now);
        if self.next_beacon_ms.is_none() {
            self.next_beacon_ms = Some(self.beacon_after_ms(now));
        }
    }

    /// Warns if local writes have become drafts. `before` is the draft count to compare with.
    pub(crate) fn tell_of_drafts(&self, before: usize, out: &mut Outputs) {
        let replica = &self.replica;
        let new = replica.drafts.len().saturating_sub(before);
        let mut own = replica.drafts.keys().filter(|id| replica.wrote(id));
        let count = match own.by_ref().take(new).count() {
            0 => return,
            1 => "1 write of this process has lost its effect".to_owned(),
            new => format!("{new} writes of this process have lost their effect"),
        };
        let rest = match self.has_withdrawn && replica.is_rooted() {
            _ if replica.is_revoked(&replica.key()) => {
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

    /// Calls the exchange of feeds, and executes its outputs.
    pub(crate) fn drive(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        out: &mut Outputs,
        act: impl FnOnce(&mut AntiEntropy, &mut Vec<FeedOutput>) -> Result<(), ControlError>,
    ) -> Result<(), ControlError> {
        let Some(machine) = self.replica.machine_mut() else {
            return Ok(());
        };
        let mut outputs = Vec::new();
        let done = act(machine, &mut outputs);
        self.carry_out_all(cx, now, outputs, out);
        done
    }

    /// Executes the outputs of the feed exchange, and any further outputs that they cause.
    pub(crate) fn carry_out_all(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        outputs: Vec<FeedOutput>,
        out: &mut Outputs,
    ) {
        let mut inputs = VecDeque::new();
        self.feed_outputs(cx, now, outputs, &mut inputs, out);
        self.feed_inputs(cx, now, inputs, out);
    }

    fn feed_inputs(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        mut inputs: VecDeque<FeedInput>,
        out: &mut Outputs,
    ) {
        self.note_start(cx.state, now);
        while let Some(input) = inputs.pop_front() {
            let Some(machine) = self.replica.machine_mut() else {
                return;
            };
            let mut outputs = Vec::new();
            machine.handle(now, input, &mut outputs);
            self.feed_outputs(cx, now, outputs, &mut inputs, out);
        }
        self.note_filling(cx, now);
        self.note_caught_up(cx);
        if let Some((feed, _)) = self.replica.unheard
            && let Some(machine) = self.replica.machine_mut()
            && machine.unheard().is_none()
            && machine.is_heard(&feed)
        {
            self.set_unheard(cx, now, None);
        }
    }

    fn feed_outputs(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        outputs: Vec<FeedOutput>,
        inputs: &mut VecDeque<FeedInput>,
        out: &mut Outputs,
    ) {
        let (mut parts, mut incoming, mut bytes) = (Vec::new(), Incoming::default(), 0);
        for output in outputs {
            match output {
                // The message joins the commit group, so everything that it refers to is on disk before it is sent.
                FeedOutput::Send { link, bytes } => cx.state.tickets.send(link, bytes),
                FeedOutput::Store(new) => {
                    self.leave_if_overtaken(cx, now, &new);
                    bytes += new.run.bytes().len();
                    parts.push(Merged::Run {
                        feed: *new.run.feed(),
                        bytes: new.run.bytes().to_vec(),
                    });
                    incoming.runs.push(new);
                    if bytes > MERGED_BYTES_MAX {
                        bytes = 0;
                        self.merge_so_far(cx, now, &mut parts, &mut incoming);
                    }
                }
                FeedOutput::StoreProof(proof) => self.ends.add_proof(proof),
                FeedOutput::Closed(closed) => self.ends.add(closed),
                FeedOutput::Read {
                    ticket,
                    feed,
                    after,
                } => {
                    // The signed event batches that have just arrived may include the requested batch, or remove it. So
                    // the lookup is done before and after those batches are merged.
                    let run = self.replica.run_after(&feed, &after);
                    self.merge_so_far(cx, now, &mut parts, &mut incoming);
                    let run = run.or_else(|| self.replica.run_after(&feed, &after));
                    inputs.push_back(FeedInput::Read { ticket, run });
                }
                FeedOutput::OwnAhead { feed, end } => {
                    // In a store without a root key, a new event batch signed by our own key has already made us
                    // abandon the feed.
                    if self.replica.is_rooted() && self.replica.written_to(&feed).is_some() {
                        self.merge_so_far(cx, now, &mut parts, &mut incoming);
                        self.leave_from(cx, now, feed, DraftCause::Overtaken, end.seq + 1);
                    }
                }
                FeedOutput::StoreRecord(record) => {
                    // The control record may withdraw event batches that have just arrived, so those batches are merged
                    // first. The withdrawal follows from the record, and is not logged separately.
                    if !incoming.runs.is_empty() {
                        self.merge_so_far(cx, now, &mut parts, &mut incoming);
                    }
                    parts.push(Merged::Control {
                        bytes: record.bytes().to_vec(),
                        is_own: self.replica.keeps_control(),
                    });
                    incoming.records.push(record);
                }
                FeedOutput::StoreAsk(ask) => {
                    self.replica.last_ask = Some(ask.nonce);
                    parts.push(Merged::Asked(ask));
                }
                FeedOutput::StoreControlFork(proof) => {
                    out.push(Output::Warning(format!(
                        "the root key was used in two places: the control records differ from number {} on, and a \
                         replica that has the other records needs a new invitation. See `dhlrs control show`",
proof.number()
                    )));
                    parts.push(Merged::ControlFork(Box::new(proof)));
                }
                FeedOutput::Cut(cut) => {
                    if !incoming.runs.is_empty() {
                        self.merge_so_far(cx, now, &mut parts, &mut incoming);
                    }
                    if self.replica.has_own_above(&cut.feed, cut.at) {
                        let left = Left {
                            feed: cut.feed,
                            why: self.replica.why_ended(&cut.feed),
                            void_from: cut.at + 1,
                        };
                        parts.push(Merged::Left(left));
                        incoming.left = Some(left);
                    }
                    incoming.cuts.push(cut);
                }
                FeedOutput::Compacted { link, mark } => self.join_at(cx, now, link, mark, out),
                FeedOutput::OwnRefused(error) => {
                    out.push(Output::Warning(format!(
                        "events of this process are not sent to other replicas: {error}"
                    )));
                }
                FeedOutput::Refused { link, reason } => {
                    self.refused_gossip += 1;
                    if let Some(met) = cx.neighbours.get(&link) {
                        let name = &met.neighbour.node;
                        let warning = format!("refused replica data from {name}: {reason}");
                        out.push(Output::Warning(warning));
                    }
                }
            }
        }
        self.merge_so_far(cx, now, &mut parts, &mut incoming);
        self.apply_due_ends(cx, now);
    }

    /// Abandons our feed if another replica has events in it that are unknown here. This means that the machine was
    /// cloned while running or, in a store with a root key, that a backup was restored. Our events that no neighbour
    /// has seen would fork the feed.
    fn leave_if_overtaken(&mut self, cx: &mut ReplicaContext<'_>, now: Time, new: &NewRun) {
        let (feed, first) = (*new.run.feed(), new.run.claim().header.first);
        let replica = &self.replica;
        let is_own = match replica.is_rooted() || replica.continued == Some(feed) {
            true => replica.has_own_above(&feed, first - 1),
            false => replica.written_to(&feed).is_some(),
        };
        if is_own {
            self.leave_from(cx, now, feed, DraftCause::Overtaken, first);
        }
    }

    /// Logs a part that contains no events.
    pub(crate) fn merge_alone(&mut self, cx: &mut ReplicaContext<'_>, now: Time, part: Merged) {
        self.merge(cx, now, vec![part], Incoming::default());
    }

    /// Merges the data that has arrived so far. If rules read the store, each transaction gets its own revision, so that
    /// they see a match even if the next transaction ends it. A restore never shares a revision with other writes.
    fn merge_so_far(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        parts: &mut Vec<Merged>,
        incoming: &mut Incoming,
    ) {
        let is_read = cx.readers.is_read(&cx.state.config.name);
        if parts.is_empty() || !is_read && !incoming.has_restore() {
            return self.merge(cx, now, std::mem::take(parts), std::mem::take(incoming));
        }
        let single_from_ms = if is_read {
            self.history_until_ms()
        } else {
            u64::MAX
        };
        loop {
            parts.push(Merged::Stepwise { single_from_ms });
            incoming.single_from_ms = Some(single_from_ms);
            self.reduce(cx, now, std::mem::take(parts), std::mem::take(incoming));
            if !self
                .replica
                .last_step
                .as_ref()
                .is_some_and(DeliveryStep::has_more)
            {
                return;
            }
        }
    }

    pub(crate) fn merge(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        parts: Vec<Merged>,
        incoming: Incoming,
    ) {
        if !parts.is_empty() {
            self.reduce(cx, now, parts, incoming);
        }
    }

    /// Logs the received data, applies it to the tree, and notifies subscribers of the changes.
    pub(crate) fn reduce(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        mut parts: Vec<Merged>,
        incoming: Incoming,
    ) {
        let has_history = self.history_until_ms() > 0;
        // Only the step shows whether it is a restore, whose trees mirrors need.
        let possible = incoming.single_from_ms.map(|_| RESTORED_WITHOUT_REACTIONS);
        let replica = &mut self.replica;
        let released = parts.is_empty();
        let held_before = replica.reducer.held_until_ms();
        let before = cx.committer.tree_before(&cx.state.head, possible);
        let next = cx.state.head.next_revision();
        let (now_ms, drafts) = (reduced_at(now), replica.drafts.len());
        let mut runs = incoming.runs.iter();
        self.has_withdrawn |= runs.any(|new| replica.begins_with_copy(new));
        let (list, lost) = replica.take_in(incoming, now_ms, &mut cx.state.head.bag, next);
        self.has_withdrawn |= replica.drafts.len() > drafts;
        let kind = replica.last_step.as_ref().and_then(|step| step.kind);
        let is_history = has_history && kind != Some(StepKind::Single);
        let reason = possible.filter(|_| kind == Some(StepKind::Restore));
        parts.extend(reason.map(|_| Merged::Restore));
        // Events that were delayed for having a future timestamp may be applied without a visible change. Log that step
        // too, or a replay would delay the events again.
        if released && list.is_empty() && replica.reducer.held_until_ms() == held_before {
            return;
        }
        let revision = match list.is_empty() {
            true => cx.state.head.revision,
            false => next,
        };
        cx.state.head.revision = revision;
        if cx.readers.may_be_read && is_history && replica.is_catching_up() {
            cx.readers.catch_up.revision = revision;
        }
        cx.state.log(&Record::Merged {
            revision,
            now_ms,
            unused_ms: 0,
            parts,
        });
        self.note_merged(&list);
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
}

impl Replica {
    /// Whether `feed` is our current feed, or a former feed of ours with stored event batches from sequence number
    /// `seq` onwards.
    pub(crate) fn has_own_above(&self, feed: &FeedId, seq: u64) -> bool {
        let runs = self.runs.get(feed);
        let has_more = || runs.is_some_and(|runs| runs.range(seq..).next().is_some());
        self.written_to(feed).is_some() || feed.author == self.key() && has_more()
    }
}
