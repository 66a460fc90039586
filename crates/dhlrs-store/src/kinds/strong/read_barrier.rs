//! Linearizable reads and new watches of a strong store. Each request waits for a confirmation that was requested after
//! the request arrived.

use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_store_core::port::Outputs;
use dhlrs_store_core::port::strong::StrongOutput;
use dhlrs_store_core::request::{Caller, RequestId};
use dhlrs_store_core::serving::questions::Question;
use dhlrs_wire::Request;
use dhlrs_wire::access::Principal;

/// The requests that wait. The engine bounds their number, and cancels each at its timeout.
#[derive(Debug, Default)]
pub(crate) struct Confirming {
    /// The sequence number of the last confirmation request.
    number: u64,
    /// The requests that arrived before the confirmation in flight was requested. `None`: no confirmation is in flight.
    asked: Option<BTreeMap<RequestId, Held>>,
    /// The requests that arrived after the confirmation in flight was requested.
    next: BTreeMap<RequestId, Held>,
}

#[derive(Debug)]
pub(crate) enum Held {
    Request {
        caller: Caller,
        principal: Option<Arc<Principal>>,
        /// Monotonic time in ms at which the caller stops waiting.
        deadline_ms: u64,
        request: Request,
    },
    /// A mirror's poll, and the time in ms for which it has waited for a change.
    Question(Question, u64),
    /// The member's own check that it has the newest rights of its cluster.
    Rights,
}

impl Confirming {
    pub(crate) fn hold(&mut self, id: RequestId, held: Held, out: &mut Outputs) {
        self.next.insert(id, held);
        self.ask(out);
    }

    pub(crate) fn cancel(&mut self, id: RequestId) {
        self.next.remove(&id);
        if let Some(asked) = &mut self.asked {
            asked.remove(&id);
        }
    }

    /// Returns the requests that may use the local replica now, and requests a confirmation for the remaining requests.
    pub(crate) fn confirmed(
        &mut self,
        number: u64,
        out: &mut Outputs,
    ) -> BTreeMap<RequestId, Held> {
        let confirmed = self.asked.take_if(|_| number == self.number);
        self.ask(out);
        confirmed.unwrap_or_default()
    }

    fn ask(&mut self, out: &mut Outputs) {
        if self.asked.is_some() || self.next.is_empty() {
            return;
        }
        self.asked = Some(std::mem::take(&mut self.next));
        self.number += 1;
        let number = self.number;
        out.push(StrongOutput::Confirm { number });
    }
}
