//! Reads and new watches of a strong store. Each waits for a confirmation that was asked for after it arrived.

use std::collections::BTreeMap;

use dhlrs_wire::AnyRequest;

use crate::port::Outputs;
use crate::port::strong::StrongOutput;
use crate::request::{Caller, RequestId};
use crate::serving::questions::Question;

/// The requests that wait. The engine bounds their number, and cancels each at its timeout.
#[derive(Debug, Default)]
pub(crate) struct Confirming {
    /// The number of the last question.
    number: u64,
    /// The requests that arrived before the question in flight. `None`: no question is in flight.
    asked: Option<BTreeMap<RequestId, Held>>,
    /// The requests that arrived after it.
    next: BTreeMap<RequestId, Held>,
}

#[derive(Debug)]
pub(crate) enum Held {
    Request {
        caller: Caller,
        /// Monotonic time in ms at which the caller stops waiting.
        deadline_ms: u64,
        request: AnyRequest,
    },
    /// The question of a mirror, and the time in ms for which it has waited for a change.
    Question(Question, u64),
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

    /// Returns the requests that may use the local copy now, and asks for the next ones.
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
