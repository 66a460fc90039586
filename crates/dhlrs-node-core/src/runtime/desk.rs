//! Pairs the calls of one function with its workers.
//!
//! The rule store starts only as many calls as the workers have room for. So a call that waits for a worker stays in the
//! store, which can still cancel it, let it expire, or leave it to the next leader.
//!
//! A queue here would hand out calls that were cancelled. Workers poll, because an event stream would end when its JWT
//! expires, and so fail a long job.

use std::collections::{BTreeMap, VecDeque};

use dhlrs_expr::Outcome;
use dhlrs_store::{OutgoingId, Workers};

use crate::mailbox::work::{PollReply, WorkerAttempt, WorkerPoll};

/// The time in ms after which a poll is answered without calls.
const POLL_MS: u64 = 2_000;
/// The time in ms after its last poll at which a worker counts as gone.
const WORKER_SILENCE_MS_MAX: u64 = 30_000;
/// The time in ms after which a call that no worker has fetched goes back to its store.
const OFFER_MS_MAX: u64 = 1_000;
/// The size of calls in bytes from which the answer to a poll takes no further call.
const POLL_BYTES_MAX: usize = 64 << 10;

#[derive(Default)]
pub(crate) struct Desk {
    workers: BTreeMap<String, Worker>,
    /// The calls that the store has started, and no worker has fetched yet.
    offers: VecDeque<Offer>,
    /// The outcomes that the store has not received yet.
    pub(super) outcomes: Vec<(OutgoingId, Outcome)>,
    /// The workers as the store knows them.
    pub(super) reported: Workers,
}

struct Offer {
    outgoing: OutgoingId,
    attempt: WorkerAttempt,
    /// The monotonic time in ms at which the store has started the call.
    at_ms: u64,
}

#[derive(Default)]
struct Worker {
    at_once: usize,
    attempts: BTreeMap<String, Attempt>,
    /// `None`: the worker is between two polls.
    poll: Option<PollReply>,
    /// The monotonic time in ms at which the poll is answered, or without a poll, at which the worker is gone.
    until_ms: u64,
}

struct Attempt {
    /// `None`: the attempt has timed out, but still occupies its worker.
    outgoing: Option<OutgoingId>,
    /// The monotonic time in ms at which the worker has fetched it.
    began_ms: u64,
}

impl Desk {
    pub(super) fn offer(&mut self, at_ms: u64, outgoing: OutgoingId, attempt: WorkerAttempt) {
        self.offers.push_back(Offer {
            outgoing,
            attempt,
            at_ms,
        });
        self.deal(at_ms);
    }

    /// Gives the running attempt of a call, if any, to a store that has reopened and starts the call again. Withdraws an
    /// earlier offer of the call. Returns whether an attempt runs.
    pub(super) fn adopt(&mut self, trace_id: &str, outgoing: OutgoingId) -> bool {
        self.offers
            .retain(|offer| !offer.attempt.id.starts_with(trace_id));
        let attempts = self
            .workers
            .values_mut()
            .flat_map(|worker| &mut worker.attempts);
        let running = attempts
            .filter(|(id, _)| id.starts_with(trace_id))
            .find_map(|(_, attempt)| attempt.outgoing.as_mut());
        running.map(|earlier| *earlier = outgoing).is_some()
    }

    pub(super) fn poll(&mut self, now_ms: u64, poll: WorkerPoll, reply: PollReply) {
        let worker = self.workers.entry(poll.worker.clone()).or_default();
        worker.answer(now_ms, Vec::new());
        (worker.at_once, worker.poll, worker.until_ms) =
            (poll.at_once, Some(reply), now_ms + POLL_MS);
        let lost = worker
            .attempts
            .extract_if(.., |id, _| !poll.running.contains(id));
        let why = "the call or its outcome was lost between the node and a worker";
        self.outcomes
            .extend(lost.filter_map(|(_, mut attempt)| attempt.fail(why)));
        if poll.at_once == 0 && poll.running.is_empty() {
            worker.answer(now_ms, Vec::new());
            self.workers.remove(&poll.worker);
        }
        self.deal(now_ms);
    }

    /// Returns whether the attempt was still running.
    pub(super) fn settle(&mut self, now_ms: u64, id: &str, outcome: Outcome) -> bool {
        let attempt = self
            .workers
            .values_mut()
            .find_map(|worker| worker.attempts.remove(id));
        let outgoing = attempt.and_then(|attempt| attempt.outgoing);
        self.outcomes
            .extend(outgoing.map(|outgoing| (outgoing, outcome)));
        self.deal(now_ms);
        outgoing.is_some()
    }

    /// Ends the polls, workers, attempts and offers whose time is over. `timeout_ms` limits each attempt.
    pub(super) fn sweep(&mut self, now_ms: u64, timeout_ms: Option<u64>) {
        let is_gone = |_: &String, worker: &mut Worker| match &worker.poll {
            Some(poll) => poll.is_closed(),
            None => worker.until_ms <= now_ms,
        };
        let gone = self.workers.extract_if(.., is_gone);
        let attempts = gone.flat_map(|(_, worker)| worker.attempts.into_values());
        self.outcomes
            .extend(attempts.filter_map(|mut attempt| attempt.fail("the worker is gone")));
        for worker in self.workers.values_mut() {
            if worker.until_ms <= now_ms {
                worker.answer(now_ms, Vec::new());
            }
            for attempt in worker.attempts.values_mut() {
                if let Some(timeout_ms) = timeout_ms.filter(|ms| now_ms - attempt.began_ms >= *ms) {
                    let why = format!("the worker did not answer within {timeout_ms} ms");
                    self.outcomes.extend(attempt.fail(&why));
                }
            }
        }
        while let Some(offer) = self
            .offers
            .pop_front_if(|offer| now_ms - offer.at_ms >= OFFER_MS_MAX)
        {
            self.outcomes.push((offer.outgoing, Outcome::Unavailable));
        }
    }

    pub(super) fn workers(&self) -> Workers {
        let calls_max = |worker: &Worker| {
            let timed_out = worker
                .attempts
                .values()
                .filter(|attempt| attempt.outgoing.is_none());
            worker.at_once.max(worker.attempts.len()) - timed_out.count()
        };
        Workers {
            count: self.workers.len(),
            calls_max: self.workers.values().map(calls_max).sum(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.workers.is_empty() && self.offers.is_empty()
    }

    /// Hands the offered calls to the polling workers, the least busy first.
    fn deal(&mut self, now_ms: u64) {
        while !self.offers.is_empty() {
            let free = self.workers.values_mut().filter(|worker| {
                worker.attempts.len() < worker.at_once
                    && worker.poll.as_ref().is_some_and(|poll| !poll.is_closed())
            });
            let Some(worker) = free.min_by_key(|worker| worker.attempts.len()) else {
                return;
            };
            let (mut attempts, mut bytes) = (Vec::new(), 0);
            while worker.attempts.len() < worker.at_once
                && bytes < POLL_BYTES_MAX
                && let Some(offer) = self.offers.pop_front()
            {
                bytes += offer.attempt.call.len();
                let (outgoing, began_ms) = (Some(offer.outgoing), now_ms);
                worker
                    .attempts
                    .insert(offer.attempt.id.clone(), Attempt { outgoing, began_ms });
                attempts.push(offer.attempt);
            }
            worker.answer(now_ms, attempts);
        }
    }
}

impl Worker {
    /// Ends the poll, if there is one.
    fn answer(&mut self, now_ms: u64, attempts: Vec<WorkerAttempt>) {
        if let Some(poll) = self.poll.take() {
            let is_there = poll.send(Ok(attempts)).is_ok();
            self.until_ms = now_ms + if is_there { WORKER_SILENCE_MS_MAX } else { 0 };
        }
    }
}

impl Attempt {
    fn fail(&mut self, why: &str) -> Option<(OutgoingId, Outcome)> {
        Some((self.outgoing.take()?, Outcome::NoAnswer { why: why.into() }))
    }
}
