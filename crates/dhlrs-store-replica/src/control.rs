//! Replica logic for stores with a root key. The replica requests a feed from the root-key node, acknowledges
//! compaction points, and writes the control log if it holds the root key.

pub(crate) mod callers;
pub(crate) mod compaction;
pub(crate) mod joining;
pub(crate) mod membership;
pub(crate) mod next_record;
pub(crate) mod topic_checkpoint;

use dhlrs_bag::Meta;
use dhlrs_clock::Time;
use dhlrs_feed::{ControlRecord, FeedLinkId, Payload};
use dhlrs_store_core::durable::record::Merged;
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_wire::DraftCause;

use crate::control::membership::Standing;
use crate::merging::Incoming;
use crate::replica::Feeds;
use crate::replicated::{ReplicaContext, Replicated};

/// The time to wait for a proof that another feed was forked, in ms. With the proof, our feed can continue although it
/// depends on the fork's losing branch.
const PROOF_MS: u64 = 10_000;
/// The maximum number of control records that the root-key node writes per input. Remaining records are written after
/// the next input.
const RECORDS_AT_ONCE: usize = 64;

impl Replicated {
    /// Performs all actions that the control log currently requires of this replica.
    pub(crate) fn follow_control(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        out: &mut Outputs,
    ) {
        if !cx.state.is_open() || !self.replica.is_rooted() {
            return;
        }
        let keeper = self.replica.replication.keeper.as_ref();
        if keeper.is_some_and(|keeper| keeper.adopts_by_itself)
            && let Some(log) = self.replica.feeds.set().control()
            && !log.may_append()
        {
            let (number, id) = log.head();
            // A failure is reported below, as the wait for an admin.
            let _ = self.adopt(cx, now, number, id, out);
        }
        let awaits_adoption = self.replica.awaits_adoption();
        if !std::mem::replace(&mut self.awaits_adoption, awaits_adoption) && awaits_adoption {
            out.extend(
                self.replica
                    .control_problem()
                    .map(|problem| Output::Warning(problem.message)),
            );
        }
        let records = match self.listens_first(cx, now) {
            true => 0,
            false => RECORDS_AT_ONCE,
        };
        for _ in 0..records {
            let Some(record) = self.replica.owed_record(now) else {
                break;
            };
            if !self.write_record(cx, now, record, out) {
                break;
            }
        }
        self.leave_ended_feed(cx, now);
        self.leave_lost_branch(cx, now);
        self.ask_for_feed(cx, now, out);
        self.say_seen(cx, now);
    }

    /// Whether the root-key node must first listen for an existing control log. It listens if it knows no record and no
    /// neighbour has answered yet, because the key may have been moved to this node without its log.
    fn listens_first(&self, cx: &ReplicaContext<'_>, now: Time) -> bool {
        let replica = &self.replica;
        let (Some(keeper), Feeds::Gossiping(machine)) =
            (&replica.replication.keeper, &replica.feeds)
        else {
            return false;
        };
        let until_ms = self.listens_since_ms.saturating_add(keeper.listen_first_ms);
        let mut links = cx.neighbours.keys();
        let is_heard = |link: &FeedLinkId| machine.lag_of(*link).is_some_and(|lag| lag.is_known);
        (replica.feeds.set().control()).is_some_and(|log| log.number() == 0)
            && now.monotonic_ms < until_ms
            && !links.any(is_heard)
    }

    /// Writes a control record with the root key. Returns whether this worked.
    pub(crate) fn write_record(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        record: ControlRecord,
        out: &mut Outputs,
    ) -> bool {
        let Some(keeper) = self.replica.replication.keeper.clone() else {
            return false;
        };
        let written = self.drive(cx, now, out, |machine, outputs| {
            machine
                .write_record(now, record, &*keeper.signer, outputs)
                .map(|_| ())
        });
        if let Err(error) = &written {
            out.push(Output::Warning(format!(
                "cannot write a control record: {error}"
            )));
        }
        written.is_ok()
    }

    /// Abandons our feed if the root-key node has closed it, or if it was forked. The feed's unsigned events are never
    /// signed.
    fn leave_ended_feed(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        let replica = &self.replica;
        let Some(own) = &replica.own else { return };
        let feed = *own.writer.feed();
        if !replica.feeds.set().may_write(&feed) {
            let why = replica.why_ended(&feed);
            let from = own.signed.0.seq + 1;
            self.leave_from(cx, now, feed, why, from);
        }
    }

    /// Abandons our feed if its events depend on withdrawn events. This happens when a clone of another machine wrote
    /// those events, and a compaction point listed the original machine's events instead. Our dependent events, and all
    /// later ones, would otherwise wait for ever.
    fn leave_lost_branch(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        let replica = &self.replica;
        let own = replica.own.as_ref();
        let own = own.map(|own| (*own.writer.feed(), own.signed.0.seq + 1));
        let Some((feed, from)) = own.filter(|(feed, _)| replica.reducer.is_on_lost_branch(feed))
        else {
            self.lost_branch_since_ms = None;
            return;
        };
        let since_ms = *self.lost_branch_since_ms.get_or_insert(now.monotonic_ms);
        // Signed events may remain valid if other replicas have more events than this replica. The root-key node
        // decides how many remain valid.
        if now.monotonic_ms.saturating_sub(since_ms) >= PROOF_MS {
            self.leave_from(cx, now, feed, DraftCause::LostBranch, from);
        }
    }

    fn ask_for_feed(&mut self, cx: &mut ReplicaContext<'_>, now: Time, out: &mut Outputs) {
        let nonce = cx.state.random().max(1);
        if self.replica.standing() != Some(Standing::HasToAsk) {
            return;
        }
        let signer = self.replica.replication.keys.signer.clone();
        let asked = self.drive(cx, now, out, |machine, outputs| {
            machine.ask_root(now, nonce, &*signer, outputs)
        });
        if let Err(error) = asked {
            let message = format!("cannot ask the root-key node for another feed: {error}");
            out.push(Output::Warning(message));
        }
    }

    /// Acknowledges the last compaction point. Compaction waits until every author has done so.
    fn say_seen(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        let replica = &self.replica;
        let owes = match replica.standing() {
            // Do not acknowledge twice. If our first acknowledgement is still waiting for the events that it depends
            // on, a second acknowledgement would wait too.
            Some(Standing::Writes(feed)) => {
                let mark = replica.reducer.awaited_mark();
                // A new grant opens a new feed, in which nothing has been acknowledged yet.
                let named_control = replica.written_to(&feed).map(|_| replica.named_control);
                replica.reducer.owes_seen(&feed) && mark > named_control
            }
            _ => false,
        };
        if owes {
            // Two replicas may have reapplied different drafts of the same counter share. The root-key node writes the
            // greater value again, because compaction would otherwise drop that value.
            let is_root = replica.replication.keeper.is_some();
            let outranked = is_root.then(|| replica.reducer.outranked_tallies());
            for op in outranked.into_iter().flatten() {
                let again = vec![vec![Payload::Tree(op)]];
                _ = self.write_own(cx, now, Meta::default(), again, Vec::new());
            }
            // This fails while the clock is wrong. A later call retries it.
            let seen = vec![vec![Payload::Seen]];
            _ = self.write_own(cx, now, Meta::default(), seen, Vec::new());
        }
    }

    /// Discards this process's grants, which predate a restore or a move. If this process holds the root key, it writes
    /// no control record until an operator confirms which record is the last.
    pub(crate) fn begin_anew(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        let nonce = cx.state.random();
        let Feeds::Reading(set) = &mut self.replica.feeds else {
            return;
        };
        if set.control().is_none() {
            return;
        }
        set.await_adoption();
        self.replica.last_ask = Some(nonce);
        let parts = vec![Merged::AsksAnew(nonce), Merged::Adopted(None)];
        self.merge(cx, now, parts, Incoming::default());
    }
}
