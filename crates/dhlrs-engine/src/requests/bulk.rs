//! Executes a batch of writes at its target store. Each write gets its own request number, and one reply collects the
//! outcomes.

use std::sync::Arc;

use dhlrs_path::StoreName;
use dhlrs_store::Input;
use dhlrs_store::{Caller, RequestId};
use dhlrs_wire::access::Principal;
use dhlrs_wire::{Answer, Intent, Refusal, RefusalKind, Reply, Request, WriteOutcome};

use crate::requests::Router;

#[derive(Clone, Debug)]
pub(crate) struct Outcomes {
    /// The outcome of each write. `None`: the store has not answered this write yet.
    each: Vec<Option<Result<WriteOutcome, Refusal>>>,
    missing: usize,
}

impl Outcomes {
    pub(crate) fn new(writes: usize) -> Self {
        Self {
            each: vec![None; writes],
            missing: writes,
        }
    }
}

impl Router<'_> {
    /// Passes the writes of the newest request to their store, which logs them together.
    pub(super) fn split_writes(
        &mut self,
        id: u64,
        store: &StoreName,
        caller: &Caller,
        principal: Option<&Arc<Principal>>,
        timeout_ms: u64,
        intents: Vec<Intent>,
    ) {
        if intents.is_empty() {
            let refusal = Refusal::new(RefusalKind::Invalid, "the list of writes is empty");
            return self.complete(id, Err(refusal));
        }
        self.requests.pending.split_newest(intents.len());
        let writes = intents.into_iter().enumerate();
        let inputs = writes.map(|(place, intent)| Input::Request {
            id: RequestId(id + 1 + place as u64),
            caller: caller.clone(),
            principal: principal.cloned(),
            timeout_ms,
            request: Request::write(intent),
        });
        self.stores.inputs(self.now, store, inputs);
    }

    /// Handles a store's answer to a request, or to one write of a batch.
    pub(crate) fn store_answered(&mut self, id: u64, result: Answer) {
        let Some((list_id, outcomes)) = self.requests.pending.outcomes_around(id) else {
            return self.complete(id, result);
        };
        let place = usize::try_from((id - list_id).wrapping_sub(1)).unwrap_or(usize::MAX);
        // A request id beyond the ids of the batch's writes belongs to a request that has already ended.
        let Some(outcome @ None) = outcomes.each.get_mut(place) else {
            return;
        };
        *outcome = Some(result.and_then(|reply| match reply {
            Reply::Written(written) => Ok(written),
            _ => Err(Refusal::new(
                RefusalKind::Invalid,
                "the store no longer has the result of a write",
            )),
        }));
        outcomes.missing -= 1;
        if outcomes.missing == 0 {
            let reply = Reply::Outcomes(outcomes.each.drain(..).flatten().collect());
            self.complete(list_id, Ok(reply));
        }
    }
}
