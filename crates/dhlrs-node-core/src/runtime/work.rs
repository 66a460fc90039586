//! Connects the desks of workers to the rule stores.

use std::hash::{BuildHasher, RandomState};

use dhlrs_bag::VALUE_BYTES_MAX;
use dhlrs_engine::Input;
use dhlrs_expr::{FunctionOptions, Outcome};
use dhlrs_store::{OutgoingId, Store};
use dhlrs_wire::{Refusal, RefusalKind};

use crate::mailbox::work::{DeskName, WorkRequest, WorkerAttempt};
use crate::runtime::desk::Desk;
use crate::runtime::driver::NodeDriver;
use crate::runtime::function_tasks::FunctionCall;

/// The number of remembered successes that were reported after their attempts had ended.
const LATE_SUCCESSES_MAX: usize = 256;

impl NodeDriver {
    pub(super) fn offer_call(&mut self, name: DeskName, outgoing: OutgoingId, call: &FunctionCall) {
        let (trace_id, now_ms) = (call.trace_id(), self.clock.now().monotonic_ms);
        let mut successes = self.late_successes.iter();
        if let Some((.., outcome)) =
            successes.find(|(own, attempt, _)| *own == name && attempt.starts_with(&trace_id))
        {
            let (store, outcome) = (name.0, outcome.clone());
            return self.state.results.push_back(Input::Called {
                store,
                outgoing,
                outcome,
            });
        }
        if self.desk(name.clone()).adopt(&trace_id, outgoing) {
            return;
        }
        // The random part keeps the attempts of one call apart, also across a restart.
        let id = format!("{trace_id}{:016x}", RandomState::new().hash_one(outgoing));
        let attempt = WorkerAttempt {
            id,
            call: call.to_json(),
        };
        self.desk(name).offer(now_ms, outgoing, attempt);
    }

    fn desk(&mut self, name: DeskName) -> &mut Desk {
        self.desks.entry(name).or_default()
    }

    pub(super) fn serve_worker(&mut self, now_ms: u64, name: DeskName, request: WorkRequest) {
        match request {
            WorkRequest::Poll(poll, reply) => match self.check_desk(&name) {
                Ok(()) => self.desk(name).poll(now_ms, poll, reply),
                Err(refusal) => _ = reply.send(Err(refusal)),
            },
            WorkRequest::Settle(attempt, outcome, reply) => {
                let _ = reply.send(self.settle_attempt(now_ms, name, attempt, outcome));
            }
        }
        self.report_desks();
    }

    pub(super) fn sweep_calls(&mut self) {
        // The next leader repeats these calls, and continues their sequences.
        self.functions
            .cancel(|name| self.engine.store(name).and_then(Store::takes_workers) == Some(false));
        let now_ms = self.clock.now().monotonic_ms;
        for ((_, function), desk) in &mut self.desks {
            let options = self.worker_functions.get(function);
            desk.sweep(now_ms, options.and_then(FunctionOptions::own_timeout_ms));
        }
        self.report_desks();
    }

    /// A late success ends no newer attempt, but prevents a further one. Otherwise a job that blocks its worker would run
    /// again and again.
    fn settle_attempt(
        &mut self,
        now_ms: u64,
        name: DeskName,
        attempt: String,
        outcome: Outcome,
    ) -> Result<bool, Refusal> {
        if self
            .desk(name.clone())
            .settle(now_ms, &attempt, outcome.clone())
        {
            return Ok(true);
        }
        self.check_desk(&name)?;
        if matches!(&outcome, Outcome::Answered { answer } if answer.len() <= VALUE_BYTES_MAX) {
            self.late_successes.truncate(LATE_SUCCESSES_MAX - 1);
            self.late_successes.push_front((name, attempt, outcome));
        }
        Ok(false)
    }

    fn check_desk(&self, (store, function): &DeskName) -> Result<(), Refusal> {
        let Some(reacts) = self.engine.store(store).and_then(Store::takes_workers) else {
            let message = format!("this node has no rule store {store}");
            return Err(Refusal::new(RefusalKind::NoStore, message));
        };
        if !reacts {
            let message = format!(
                "this node does not run the reactions of {store}: in a cluster, connect to each member"
            );
            return Err(Refusal::new(RefusalKind::Unavailable, message));
        }
        if self.functions.has(function) {
            let message = format!(
                "the node defines the function {function} itself, so workers cannot fetch its calls"
            );
            return Err(Refusal::new(RefusalKind::Invalid, message));
        }
        Ok(())
    }

    /// Tells the stores of changed workers, and of outcomes.
    fn report_desks(&mut self) {
        let mut inputs = Vec::new();
        self.desks.retain(|(name, function), desk| {
            let workers = desk.workers();
            if std::mem::replace(&mut desk.reported, workers) != workers
                && let Some(store) = self.engine.store_mut(name)
            {
                store.set_workers(function, workers);
                inputs.push(Input::Tick);
            }
            let called = |(outgoing, outcome)| Input::Called {
                store: name.clone(),
                outgoing,
                outcome,
            };
            inputs.extend(desk.outcomes.drain(..).map(called));
            !desk.is_empty()
        });
        inputs.into_iter().for_each(|input| self.handle(input));
    }
}
