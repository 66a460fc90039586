//! The stores of this process: their inputs and outputs.

pub(crate) mod sources;

use dhlrs_clock::Time;
use dhlrs_path::StoreName;
use dhlrs_store::{ExtendedInput, ExtendedOutput, Output as StoreOutput};

use crate::cluster::port::MemberOutput;
use crate::compat::extended::Outputs;
use crate::engine::{Engine, NOBODY};
use crate::port::{Output, Write};
use crate::requests::body::OwnWrite;
use crate::requests::pending::Origin;

/// Timeout in ms for the answer to a trigger's write to another store.
const EMIT_TIMEOUT_MS: u64 = 30_000;
/// The registered name of the resolver that reads a node of another process.
pub const REMOTE_RESOLVER: &str = "remote";

impl Engine {
    /// Passes an input to a store. The store's outputs are processed after the current input, so that stores that answer
    /// each other cause no recursion.
    pub(crate) fn store_input(
        &mut self,
        now: Time,
        name: &StoreName,
        input: impl Into<ExtendedInput>,
    ) {
        let Some(store) = self.stores.get_mut(name) else {
            return;
        };
        let mut outputs = Vec::new();
        match self.gathers {
            true => store.gather_extended(now, input.into(), &mut outputs),
            false => store.handle_extended(now, input.into(), &mut outputs),
        }
        self.store_outputs
            .extend(outputs.into_iter().map(|output| (name.clone(), output)));
    }

    pub(crate) fn carry_out_stores(&mut self, now: Time, out: &mut Outputs) {
        while let Some((store, output)) = self.store_outputs.pop_front() {
            match output {
                ExtendedOutput::Plain(output) => self.store_output(now, store, output, out),
                ExtendedOutput::Reply { id, reply } => {
                    self.answered_extended(now, id.0, &reply, out)
                }
                ExtendedOutput::Work(work) if out.is_extended => {
                    out.push(crate::ExtendedOutput::Work { store, work });
                }
                ExtendedOutput::Work(work) => {
                    if let Some(worked) = work.run() {
                        self.store_input(now, &store, ExtendedInput::Worked(worked));
                    }
                }
                ExtendedOutput::Strong(output) => {
                    let output = MemberOutput::Store(output);
                    out.push(crate::ExtendedOutput::Member { store, output });
                }
                ExtendedOutput::Errand {
                    errand,
                    target,
                    request,
                    timeout_ms,
                } => {
                    let ask = self.ask(
                        Origin::Errand { store, errand },
                        &target,
                        request,
                        timeout_ms,
                    );
                    self.start(now, ask, out);
                }
                ExtendedOutput::AgedSource(source, up_to_date) => {
                    self.shown(now, &source, Some(up_to_date))
                }
                ExtendedOutput::Records {
                    errand,
                    store: strong,
                    edits,
                    fence,
                } => {
                    let write = Write {
                        edits,
                        atomic: false,
                        incarnation: None,
                        reason: Some(format!("records of {store}")),
                        emitted: Vec::new(),
                    };
                    let intent = write.into_intent(self.stamp(now), Vec::new());
                    let write = OwnWrite {
                        intent,
                        extras: Vec::from_iter(fence),
                    };
                    self.write_for_rules(now, (store, errand), strong, write, out);
                }
                other => out.push(Output::Warning(format!(
                    "store {store}: this build does not execute {other:?}"
                ))),
            }
        }
        self.note_open_stores();
    }

    fn store_output(
        &mut self,
        now: Time,
        store: StoreName,
        output: StoreOutput,
        out: &mut Outputs,
    ) {
        match output {
            StoreOutput::Persist { ticket, records } => {
                out.push(Output::Persist {
                    store,
                    ticket,
                    records,
                });
            }
            StoreOutput::Checkpoint { ticket, image } => {
                out.push(Output::Checkpoint {
                    store,
                    ticket,
                    image,
                });
            }
            StoreOutput::Prune => out.push(Output::Prune { store }),
            StoreOutput::Published { tree, revision } => {
                out.push(Output::Published {
                    store,
                    tree,
                    revision,
                });
            }
            StoreOutput::Answer { id, result } => self.store_answered(now, id.0, result, out),
            StoreOutput::Deliver { id, delivery } => self.delivered(now, id.0, delivery, out),
            StoreOutput::Resolve { flight, call } => {
                if call.resolver == REMOTE_RESOLVER {
                    self.resolve_remotely(now, store, flight, call, out);
                } else {
                    out.push(Output::Resolve {
                        store,
                        flight,
                        call,
                    });
                }
            }
            StoreOutput::CancelResolve(flight) => {
                if !self.cancel_remote(now, &store, flight, out) {
                    out.push(Output::CancelResolve { store, flight });
                }
            }
            StoreOutput::Errand {
                errand,
                target,
                request,
                timeout_ms,
            } => {
                let asked = (target.node(), &request);
                if self.ask_topic(now, (&store, errand), asked, timeout_ms, out) {
                    return;
                }
                let origin = Origin::Errand { store, errand };
                let ask = self.ask(origin, &target, request, timeout_ms);
                self.start(now, ask, out);
            }
            StoreOutput::Emit {
                target,
                edit,
                reason,
                cause,
            } => {
                let write = Write {
                    edits: vec![edit],
                    atomic: true,
                    incarnation: None,
                    reason,
                    emitted: Vec::new(),
                };
                let intent = write.into_intent(self.stamp(now), cause);
                self.local_write(now, NOBODY, &target, intent.into(), EMIT_TIMEOUT_MS, out);
            }
            StoreOutput::Gossip { link, bytes } => {
                self.gossip_out(now, &store, link, bytes, out);
            }
            StoreOutput::Reads(stores) => self.rules_read(now, store, stores),
            StoreOutput::Shown(source) => self.shown(now, &source, None),
            StoreOutput::React(reacting) => self.react(now, store, *reacting, out),
            StoreOutput::Log(line) => out.push(Output::Log { store, line }),
            StoreOutput::Warning(text) => {
                out.push(Output::Warning(format!("store {store}: {text}")))
            }
        }
    }
}
