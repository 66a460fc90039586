//! Passes the outputs of stores to the driver, or to the part of the engine that executes them.

use dhlrs_path::{StoreAddress, StoreName};
use dhlrs_store::Output as StoreOutput;
use dhlrs_store::{OutgoingId, StrongOutput};
use dhlrs_wire::Request;

use crate::client::reactions::{REACTION_TIMEOUT_MS, react};
use crate::client::remote_reads::REMOTE_RESOLVER;
use crate::engine::step::Step;
use crate::port::member::MemberOutput;
use crate::port::{Output, ToTopic, Write};
use crate::requests::origin::Origin;

impl Step<'_> {
    pub(super) fn store_output(&mut self, store: StoreName, output: StoreOutput) {
        let (now, router) = (self.router.now, &mut self.router);
        match output {
            StoreOutput::Persist {
                commit_group,
                records,
                syncs,
                attributions,
            } => router.out.push(Output::Persist {
                store,
                commit_group,
                records,
                syncs,
                attributions,
            }),
            StoreOutput::Checkpoint {
                commit_group,
                image,
            } => router.out.push(Output::Checkpoint {
                store,
                commit_group,
                image,
            }),
            StoreOutput::Published { tree, revision } => router.out.push(Output::Published {
                store,
                tree,
                revision,
            }),
            StoreOutput::Prune => router.out.push(Output::Prune { store }),
            StoreOutput::Prolonged(id) => router.prolong(id),
            StoreOutput::Work(work) => router.out.push(Output::Work { store, work }),
            StoreOutput::Log(line) => router.out.push(Output::Log { store, line }),
            StoreOutput::Warning(text) => router.warn(format!("store {store}: {text}")),
            StoreOutput::Strong(output) => {
                if let StrongOutput::Rights(view) = &output {
                    router.peers.set_rights(now, view, router.out);
                }
                let output = MemberOutput::Store(output);
                router.out.push(Output::Member { store, output });
            }
            StoreOutput::Answer { id, result } => router.store_answered(id.0, result),
            StoreOutput::Deliver { id, delivery } => router.deliver(id.0, delivery),
            StoreOutput::Resolve { flight, call } if call.resolver == REMOTE_RESOLVER => {
                self.remote_reads.begin(router, store, flight, call)
            }
            StoreOutput::Resolve { flight, call } => router.out.push(Output::Resolve {
                store,
                flight,
                call,
            }),
            StoreOutput::CancelResolve(flight) => {
                if !self.remote_reads.cancel(&store, flight) {
                    router.out.push(Output::CancelResolve { store, flight });
                }
            }
            StoreOutput::OutgoingRequest {
                outgoing,
                target,
                request,
                timeout_ms,
            } => self.store_request(store, outgoing, &target, request, timeout_ms),
            StoreOutput::Gossip { link, bytes } => {
                self.replication.send(router, &store, link, bytes)
            }
            StoreOutput::Reads(sources) => router.stores.rules_read(now, store, sources),
            StoreOutput::Shown(source) => router.stores.pass_to_readers(now, &source),
            StoreOutput::React(reacting) => react(self.writer, router, store, *reacting),
            StoreOutput::Emit {
                target,
                edit,
                reason,
                cause,
            } => {
                let write = Write::atomic(vec![edit], reason);
                let write = self.writer.stamped(now, write, cause);
                self.writer.write(
                    router,
                    Origin::Trigger(store),
                    &target,
                    write,
                    REACTION_TIMEOUT_MS,
                );
            }
            StoreOutput::Records {
                outgoing,
                store: strong,
                edits,
                fence,
            } => {
                let write = Write {
                    atomic: false,
                    extras: Vec::from_iter(fence),
                    ..Write::atomic(edits, Some(format!("records of {store}")))
                };
                let write = self.writer.stamped(now, write, Vec::new());
                let target = StoreAddress::new(router.node().clone(), strong);
                let origin = Origin::Rule { store, outgoing };
                self.writer
                    .write(router, origin, &target, write, REACTION_TIMEOUT_MS);
            }
        }
    }

    /// Starts a store's outgoing request. A broker's topic answers requests for the checkpoint of a compaction point.
    fn store_request(
        &mut self,
        store: StoreName,
        outgoing: OutgoingId,
        target: &StoreAddress,
        request: Request,
        timeout_ms: u64,
    ) {
        let topic = self.replication.topics.named(&store, target.node());
        let origin = Origin::Store { store, outgoing };
        let (Some(link), &Request::CompactionCheckpoint { mark, piece }) = (topic, &request) else {
            return self.router.request(origin, target, request, timeout_ms);
        };
        let id = self.router.await_topic(origin, timeout_ms);
        let message = ToTopic::Asks { id, mark, piece };
        self.router.out.push(Output::Topic { link, message });
    }
}
