//! The two released input/output interfaces (ports) of a store, implemented as conversions to and from its internal
//! port. The released ports get no new variants.

pub(crate) mod extended;
pub(crate) mod plain;

use dhlrs_clock::Time;
use dhlrs_wire::{Reply, Request, convert};

use crate::compat::extended::{ExtendedInput, ExtendedOutput};
use crate::compat::plain::{Input, Output};
use crate::machine::Store;
use crate::port::provenance::Provenance;
use crate::port::{Input as PortInput, Output as PortOutput, Outputs, Turn};

impl Store {
    /// Handles one input, and appends the resulting actions to `out` in execution order.
    pub fn handle(&mut self, now: Time, input: Input, out: &mut Vec<Output>) {
        self.step_plain(now, input, Turn::Ends, out);
    }

    /// Like [`handle`](Self::handle), but a write is not logged and published yet, because further inputs follow at
    /// once. After the last input, [`next_wake_ms`](Self::next_wake_ms) says whether an [`Input::Tick`] is due.
    pub fn gather(&mut self, now: Time, input: Input, out: &mut Vec<Output>) {
        self.step_plain(now, input, Turn::Continues, out);
    }

    /// Like [`handle`](Self::handle), for the extended port. A driver that uses the extended port must use it for all
    /// inputs.
    pub fn handle_extended(
        &mut self,
        now: Time,
        input: ExtendedInput,
        out: &mut Vec<ExtendedOutput>,
    ) {
        self.step_extended(now, input, Turn::Ends, out);
    }

    /// Like [`gather`](Self::gather), for the extended port.
    pub fn gather_extended(
        &mut self,
        now: Time,
        input: ExtendedInput,
        out: &mut Vec<ExtendedOutput>,
    ) {
        self.step_extended(now, input, Turn::Continues, out);
    }

    fn step_plain(&mut self, now: Time, input: Input, turn: Turn, out: &mut Vec<Output>) {
        let mut outputs = Outputs {
            list: Vec::new(),
            has_plain_driver: true,
        };
        self.step_into(now, from_plain(input), turn, &mut outputs);
        for output in outputs.list {
            // Only stores that need the extended port produce outputs other than `Plain`.
            if let Some(ExtendedOutput::Plain(output)) = released(output) {
                out.push(output);
            }
        }
    }

    fn step_extended(
        &mut self,
        now: Time,
        input: ExtendedInput,
        turn: Turn,
        out: &mut Vec<ExtendedOutput>,
    ) {
        let mut outputs = Vec::new();
        self.step(now, from_extended(input), turn, &mut outputs);
        out.extend(outputs.into_iter().filter_map(released));
    }
}

fn from_plain(input: Input) -> PortInput {
    convert! { input, Input => PortInput,
        [
            Recovered { chunk, last }, Cancel(id), Credit { id, changes }, Durable { ticket }, PersistFailed { message },
            Checkpointed { is_written }, Resolved { flight, result }, Gossip(gossip), Called { errand, outcome }, Tick {},
        ]
        Input::Request { id, caller, timeout_ms, request } => {
            PortInput::Request { id, caller, principal: None, timeout_ms, request: request.into() }
        }
        Input::ErrandDone { errand, result } => PortInput::ErrandDone { errand, result: result.map(Into::into) },
        Input::Source(source) => PortInput::Source(Box::new(source), Provenance::default()),
    }
}

fn from_extended(input: ExtendedInput) -> PortInput {
    convert! { input, ExtendedInput => PortInput,
        [SlowLink(link), Worked(worked), Strong(input)]
        ExtendedInput::Plain(input) => from_plain(input),
        ExtendedInput::Request { id, caller, timeout_ms, request } => {
            PortInput::Request { id, caller, principal: None, timeout_ms, request: request.into() }
        }
        ExtendedInput::ErrandReply { errand, reply } => PortInput::ErrandDone { errand, result: Ok(reply.into()) },
        ExtendedInput::AgedSource(source, up_to_date) => PortInput::Source(source, Provenance::aged(up_to_date)),
    }
}

/// Converts an output to its released type. Returns `None` if no released type can represent its request or reply.
fn released(output: PortOutput) -> Option<ExtendedOutput> {
    Some(convert! { output, PortOutput => Output,
        ExtendedOutput::Plain [
            Checkpoint { ticket, image }, Prune {}, Published { tree, revision },
            Deliver { id, delivery }, Resolve { flight, call }, CancelResolve(flight), Emit { target, edit, reason, cause },
            Gossip { link, bytes }, Warning(text), Reads(stores), React(reacting), Log(line),
        ]
        PortOutput::Persist { ticket, records, .. } => Output::Persist { ticket, records }.into(),
        PortOutput::Answer { id, result } => match result.map(Reply::try_from) {
            Ok(Ok(reply)) => Output::Answer { id, result: Ok(reply) }.into(),
            Ok(Err(reply)) => ExtendedOutput::Reply { id, reply: reply.try_into().ok()? },
            Err(refusal) => Output::Answer { id, result: Err(refusal) }.into(),
        },
        PortOutput::Errand { errand, target, request, timeout_ms } => match Request::try_from(request) {
            Ok(request) => Output::Errand { errand, target, request, timeout_ms }.into(),
            Err(request) => ExtendedOutput::Errand { errand, target, request: request.try_into().ok()?, timeout_ms },
        },
        PortOutput::Shown(source, provenance) => match provenance.up_to_date {
            None => Output::Shown(source).into(),
            Some(up_to_date) => ExtendedOutput::AgedSource(source, up_to_date),
        },
        PortOutput::Prolonged(_) => return None,
        PortOutput::Work(work) => ExtendedOutput::Work(work),
        PortOutput::Records { errand, store, edits, fence } => ExtendedOutput::Records { errand, store, edits, fence },
        PortOutput::Strong(output) => ExtendedOutput::Strong(output),
    })
}
