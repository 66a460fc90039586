//! Replica logic for stores with a root key. The replica requests a feed from the root-key node, acknowledges
//! compaction points, and writes the control log if it holds the root key.

pub(crate) mod compaction;
pub(crate) mod joining;
pub(crate) mod topic_checkpoint;

use dhlrs_feed::{ControlRecord, FeedLinkId, Payload};
use dhlrs_store_core::port::Output;
use dhlrs_wire::DraftCause;

use crate::exchange::Exchange;
use crate::feed_closures::abandon_feed;
use crate::membership::Standing;
use crate::parts::feeds::Feeds;
use crate::recorder::Recorder;

/// The time to wait for a proof that another feed was forked, in ms. With the proof, our feed can continue although it
/// depends on the fork's losing branch.
const PROOF_MS: u64 = 10_000;
/// The maximum number of control records that the root-key node writes per input. Remaining records are written after
/// the next input.
const RECORDS_AT_ONCE: usize = 64;

/// The run-time state with which a replica follows the control log.
#[derive(Debug, Default)]
pub(crate) struct ControlFollower {
    /// Monotonic time in ms since which our next event has depended on withdrawn events. `None`: there is no such
    /// dependency.
    lost_branch_since_ms: Option<u64>,
    /// Whether the root-key node was waiting for `control adopt` at the last input.
    awaits_adoption: bool,
}

impl ControlFollower {
    /// Performs all actions that the control log currently requires of this replica.
    pub(crate) fn follow(&mut self, exchange: &mut Exchange<'_, '_>) {
        let replica = &*exchange.recorder.replica;
        if !exchange.recorder.cx.state.is_open() || !replica.is_rooted() {
            return;
        }
        let keeper = replica.replication.keeper.as_ref();
        if keeper.is_some_and(|keeper| keeper.adopts_by_itself)
            && let Some(log) = replica.feeds.control()
            && !log.may_append()
        {
            let (number, id) = log.head();
            // A failure is reported below, as the wait for an admin.
            let _ = exchange.adopt(number, id);
        }
        let membership = exchange.recorder.replica.membership();
        let awaits_adoption = membership.awaits_adoption();
        if !std::mem::replace(&mut self.awaits_adoption, awaits_adoption) && awaits_adoption {
            let problem = membership.control_problem();
            let warning = problem.map(|problem| Output::Warning(problem.message));
            exchange.out.extend(warning);
        }
        let listens = awaits_control_log(&exchange.recorder);
        let records = if listens { 0 } else { RECORDS_AT_ONCE };
        for _ in 0..records {
            let ledger = exchange.recorder.replica.ledger();
            let Some(record) = ledger.due_record(exchange.recorder.now) else {
                break;
            };
            if exchange.write_record(record).is_err() {
                break;
            }
        }
        leave_ended_feed(&mut exchange.recorder);
        self.leave_lost_branch(&mut exchange.recorder);
        ask_for_feed(exchange);
        acknowledge_compaction(&mut exchange.recorder);
    }

    fn write_and_follow(&mut self, exchange: &mut Exchange<'_, '_>, record: ControlRecord) {
        if exchange.write_record(record).is_ok() {
            self.follow(exchange);
        }
    }

    /// Abandons our feed if its events depend on withdrawn events. This happens when a clone of another machine wrote
    /// those events, and a compaction point listed the original machine's events instead. Our dependent events, and all
    /// later ones, would otherwise wait for ever.
    fn leave_lost_branch(&mut self, recorder: &mut Recorder<'_, '_>) {
        let (replica, now_ms) = (&*recorder.replica, recorder.now.monotonic_ms);
        let own = replica.own.signed_end();
        let Some((feed, end)) =
            own.filter(|(feed, _)| replica.reducer.history().is_on_lost_branch(feed))
        else {
            self.lost_branch_since_ms = None;
            return;
        };
        let since_ms = *self.lost_branch_since_ms.get_or_insert(now_ms);
        // Signed events may remain valid if other replicas have more events than this replica. The root-key node
        // decides how many remain valid.
        if now_ms.saturating_sub(since_ms) >= PROOF_MS {
            abandon_feed(recorder, feed, DraftCause::LostBranch, end.seq + 1);
        }
    }
}

/// Whether the root-key node must first listen for an existing control log. It listens if it knows no record and no
/// neighbour has answered yet, because the key may have been moved to this node without its log.
fn awaits_control_log(recorder: &Recorder<'_, '_>) -> bool {
    let replica = &*recorder.replica;
    let (Some(keeper), Feeds::Gossiping(anti_entropy)) =
        (&replica.replication.keeper, &replica.feeds)
    else {
        return false;
    };
    let since_ms = recorder.merges.catch_up.listens_since_ms;
    let until_ms = since_ms.saturating_add(keeper.listen_first_ms);
    let mut links = recorder.cx.neighbours.keys();
    let is_heard = |link: &FeedLinkId| anti_entropy.lag_of(*link).is_some_and(|lag| lag.is_known);
    (replica.feeds.control()).is_some_and(|log| log.number() == 0)
        && recorder.now.monotonic_ms < until_ms
        && !links.any(is_heard)
}

/// Abandons our feed if the root-key node has closed it, or if it was forked. The feed's unsigned events are never
/// signed.
fn leave_ended_feed(recorder: &mut Recorder<'_, '_>) {
    let replica = &*recorder.replica;
    if let Some((feed, end)) = replica.own.signed_end()
        && !replica.feeds.set().may_write(&feed)
    {
        let why = replica.membership().why_ended(&feed);
        abandon_feed(recorder, feed, why, end.seq + 1);
    }
}

fn ask_for_feed(exchange: &mut Exchange<'_, '_>) {
    let (replica, now) = (&*exchange.recorder.replica, exchange.recorder.now);
    let nonce = exchange.recorder.cx.state.random().max(1);
    if replica.membership().standing() != Some(Standing::HasToAsk) {
        return;
    }
    let signer = replica.replication.keys.signer.clone();
    let asked = exchange
        .drive(|anti_entropy, outputs| anti_entropy.ask_root(now, nonce, &*signer, outputs));
    if let Err(error) = asked {
        let message = format!("cannot ask the root-key node for another feed: {error}");
        exchange.out.push(Output::Warning(message));
    }
}

/// Acknowledges the last compaction point. Compaction waits until every author has done so.
fn acknowledge_compaction(recorder: &mut Recorder<'_, '_>) {
    let replica = &*recorder.replica;
    let is_due = match replica.membership().standing() {
        // Do not acknowledge twice. If our first acknowledgement is still waiting for the events that it depends
        // on, a second acknowledgement would wait too.
        Some(Standing::Writes(feed)) => {
            let mark = replica.reducer.compaction().awaited_mark();
            // A new grant opens a new feed, in which nothing has been acknowledged yet.
            let own = &replica.own;
            let referenced = own.written_to(&feed).map(|_| own.referenced_control);
            replica.reducer.compaction().owes_seen(&feed) && mark > referenced
        }
        _ => false,
    };
    if is_due {
        // Two replicas may have reapplied different drafts of the same counter share. The root-key node writes the
        // greater value again, because compaction would otherwise drop that value.
        let is_root = replica.replication.keeper.is_some();
        let outranked = is_root.then(|| replica.reducer.view().outranked_tallies());
        for op in outranked.into_iter().flatten() {
            let again = vec![vec![Payload::Tree(op)]];
            _ = recorder.write_plain(again);
        }
        // This fails while the clock is wrong. A later call retries it.
        let seen = vec![vec![Payload::Seen]];
        _ = recorder.write_plain(seen);
    }
}
