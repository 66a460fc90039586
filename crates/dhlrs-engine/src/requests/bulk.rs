//! Several writes in one request, at their store. Each gets a request number of its own there, and one reply collects the
//! outcomes.

use dhlrs_clock::Time;
use dhlrs_path::StoreName;
use dhlrs_store::{Caller, Input, RequestId};
use dhlrs_wire::{ExtendedReply, Intent, Refusal, RefusalKind, Reply, Request, Written};

use crate::compat::extended::Outputs;
use crate::engine::Engine;

#[derive(Clone, Debug)]
pub(crate) struct Outcomes {
    /// `None`: the store has not answered this write yet.
    each: Vec<Option<Result<Written, Refusal>>>,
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

impl Engine {
    /// Passes the writes of the newest request to their store, which logs them together.
    pub(crate) fn admit_writes(
        &mut self,
        now: Time,
        (name, id): (&StoreName, RequestId),
        (caller, timeout_ms): (Caller, u64),
        intents: Vec<Intent>,
        out: &mut Outputs,
    ) {
        let writes = intents.len();
        let Some(store) = self.stores.get_mut(name).filter(|_| writes > 0) else {
            let refusal = Refusal::new(RefusalKind::Invalid, "a list of writes without any");
            return self.answered(now, id.0, Err(refusal), out);
        };
        self.pending.split_newest(writes);
        let mut outputs = Vec::new();
        for (place, intent) in (1..).zip(intents) {
            let input = Input::Request {
                id: RequestId(id.0 + place),
                caller: caller.clone(),
                timeout_ms,
                request: Request::Write(Box::new(intent)),
            };
            match self.gathers || place < writes as u64 {
                true => store.gather_extended(now, input.into(), &mut outputs),
                false => store.handle_extended(now, input.into(), &mut outputs),
            }
        }
        let outputs = outputs.into_iter().map(|output| (name.clone(), output));
        self.store_outputs.extend(outputs);
    }

    /// Takes the answer of a store to a request, or to one of its several writes.
    pub(crate) fn store_answered(
        &mut self,
        now: Time,
        id: u64,
        result: Result<Reply, Refusal>,
        out: &mut Outputs,
    ) {
        let Some((own, outcomes)) = self.pending.outcomes_around(id) else {
            return self.answered(now, id, result, out);
        };
        let place = usize::try_from((id - own).wrapping_sub(1)).unwrap_or(usize::MAX);
        // A number beyond them belongs to a request that has ended.
        let Some(outcome @ None) = outcomes.each.get_mut(place) else {
            return;
        };
        *outcome = Some(result.and_then(|reply| match reply {
            Reply::Written(written) => Ok(written),
            _ => Err(Refusal::new(
                RefusalKind::Invalid,
                "the store has kept no answer of a write",
            )),
        }));
        outcomes.missing -= 1;
        if outcomes.missing == 0 {
            let reply = ExtendedReply::Written(outcomes.each.drain(..).flatten().collect());
            self.answered_extended(now, own, &reply, out);
        }
    }
}
