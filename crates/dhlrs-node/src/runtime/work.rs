//! Connects the desks of workers to the rule stores.

use dhlrs_engine::Input;
use dhlrs_rules::FunctionOptions;
use dhlrs_store::Store;
use dhlrs_wire::{Refusal, RefusalKind};

use crate::mailbox::work::{DeskName, WorkRequest};
use crate::runtime::desk::Desk;
use crate::runtime::driver::Driver;

/// How often the desks look for workers that are gone, in ms.
pub(super) const SWEEP_MS: u64 = 250;

impl Driver {
    pub(super) fn desk(&mut self, name: DeskName) -> &mut Desk {
        self.desks.entry(name).or_default()
    }

    pub(super) fn serve_worker(&mut self, now_ms: u64, name: DeskName, request: WorkRequest) {
        match request {
            WorkRequest::Poll(poll, reply) => match self.check_desk(&name) {
                Ok(()) => self.desk(name).poll(now_ms, poll, reply),
                Err(refusal) => _ = reply.send(Err(refusal)),
            },
            WorkRequest::Settle(attempt, outcome, reply) => {
                let _ = reply.send(self.desk(name).settle(now_ms, &attempt, outcome));
            }
        }
        self.report_desks();
    }

    pub(super) fn sweep_desks(&mut self) {
        let now_ms = self.clock.now().monotonic_ms;
        for ((_, function), desk) in &mut self.desks {
            let options = self.worker_functions.get(function);
            desk.sweep(now_ms, options.and_then(FunctionOptions::own_timeout_ms));
        }
        self.report_desks();
    }

    fn check_desk(&self, (store, function): &DeskName) -> Result<(), Refusal> {
        if !self.engine.store(store).is_some_and(Store::has_rules) {
            let message = format!("this node has no rule store {store}");
            return Err(Refusal::new(RefusalKind::NoStore, message));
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
            let called = |(errand, outcome)| Input::Called {
                store: name.clone(),
                errand,
                outcome,
            };
            inputs.extend(desk.outcomes.drain(..).map(called));
            !desk.is_empty()
        });
        inputs.into_iter().for_each(|input| self.handle(input));
    }
}
