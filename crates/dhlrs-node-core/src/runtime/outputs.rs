//! Passes each output of the engine to the task or thread that executes it, without waiting.

use std::sync::Arc;

use bytes::Bytes;
use dhlrs_bag::Snapshot;
use dhlrs_engine::CallId;
use dhlrs_engine::{Engine, Input, Output};
use dhlrs_link::{Ending, EndingKind, LinkId, LinkInput, Peer};
use dhlrs_path::StoreName;
use dhlrs_wire::{Answer, Delivery, ProblemKind, Refusal, RefusalKind, Reply, Revision};

use crate::disk::blobs::BlobJob;
use crate::disk::{Disk, Job};
use crate::mailbox::command::{AdminCall, Dial, DialEnd, Waiter};
use crate::mailbox::neighbours::Neighbours;
use crate::runtime::driver::{Connection, NodeDriver};
use crate::runtime::function_tasks::FunctionCall;
use crate::runtime::replay_lease::ReplayLease;

impl Connection {
    /// Passes the unsent frames to the connection's task. Returns `false` if the queue is full.
    fn queue_unsent(&mut self) -> bool {
        let mut frames = self.unsent.drain(..);
        // A task that has stopped reports this itself, after the frames that it received.
        let outbox = self.outbox.as_ref();
        outbox.is_none_or(|outbox| frames.all(|frame| outbox.takes(frame)))
    }
}

impl NodeDriver {
    pub(super) fn execute_outputs(&mut self) {
        let mut outputs = std::mem::take(&mut self.state.outputs);
        for output in outputs.drain(..) {
            self.execute(output);
        }
        // The next step reuses the buffer.
        self.state.outputs = outputs;
    }

    fn execute(&mut self, output: Output) {
        match output {
            Output::Send { link, frame } => self.send(link, frame),
            Output::Close { link } => {
                if let Some(connection) = self.state.connections.get_mut(&link) {
                    connection.queue_unsent();
                    connection.outbox = None;
                }
            }
            Output::LinkUp { link, peer } => self.link_up(link, &peer),
            Output::Announced { peer } => {
                self.neighbours
                    .send_modify(|state| state.announced(&peer.name));
            }
            Output::LinkDown { link, peer, ending } => {
                let Some(connection) = self.state.connections.remove(&link) else {
                    return;
                };

                self.link_down(connection, peer, ending);
            }
            Output::Persist {
                store,
                commit_group,
                records,
                syncs,
                attributions,
            } => {
                let recoveries = self.disks.get(&store).map_or(0, Disk::recoveries);
                let job = Job::Persist {
                    recoveries,
                    commit_group,
                    records,
                    syncs,
                    attributions,
                };
                self.job(store, job);
            }
            Output::Checkpoint {
                store,
                commit_group,
                image,
            } => {
                self.job(
                    store,
                    Job::Checkpoint {
                        commit_group,
                        image,
                    },
                );
            }
            Output::Blob {
                store,
                job,
                request,
            } => {
                let todo = BlobJob::Request {
                    store,
                    job,
                    request,
                };
                if !self.blobs.take(todo) {
                    let result = Err(blobs_overloaded());
                    self.state.results.push_back(Input::Blob { job, result });
                }
            }
            Output::PruneBlobs {
                store,
                job,
                named,
                dry_run,
            } => {
                if !self.blobs.take(BlobJob::Prune {
                    store,
                    job,
                    named,
                    dry_run,
                }) {
                    let result = Err(blobs_overloaded());
                    self.state
                        .results
                        .push_back(Input::PrunedBlobs { job, result });
                }
            }
            Output::Roster(rows) => {
                if !self.blobs.take(BlobJob::SaveRoster(rows)) {
                    self.state
                        .log
                        .warn("the roster could not be saved: the disk is busy");
                }
            }
            Output::Names(names) => {
                if !self.blobs.take(BlobJob::SaveNames(names)) {
                    let warning = "the names of neighbours could not be saved: the disk is busy";
                    self.state.log.warn(warning);
                }
            }
            Output::Admin {
                id,
                caller,
                request,
            } => {
                // Any listed key can request a welcome. Such requests must not crowd out an admin
                // who wants to remove the key.
                let has_room = request.needs_admin()
                    || self.admin_calls.capacity() > self.admin_calls.max_capacity() / 2;
                if !has_room
                    || self
                        .admin_calls
                        .try_send(AdminCall {
                            id,
                            caller,
                            request,
                        })
                        .is_err()
                {
                    let result = Err(Refusal::new(
                        RefusalKind::Overloaded,
                        "too many access control requests are waiting: try again",
                    ));
                    self.state
                        .results
                        .push_back(Input::Administered { id, result });
                }
            }
            // Skip reads during shutdown: a shutdown waits for all work, and each finished read would start another
            // read.
            Output::Work { work, .. } if work.is_read() && self.commands.is_closed() => {}
            Output::Work { store, work } if work.is_replay() => {
                let lease = ReplayLease::new(
                    tokio::time::Instant::now(),
                    self.engine.spare_memory_bytes(),
                );
                self.state.replay_lease.get_or_insert(lease);
                let cache = if work.is_scoped_replay() {
                    self.state.scoped_replays.clone()
                } else {
                    self.state.replays.clone()
                };
                let running = self.watchdog.reads.clone();
                self.state.work.spawn(async move {
                    let _running = running;
                    let mut cache = cache.lock_owned().await;
                    let run = tokio::task::spawn_blocking(move || work.run_with(&mut cache));
                    let worked = crate::supervisor::joined(run.await).flatten();
                    worked.map(|worked| Input::Worked { store, worked })
                });
            }
            Output::Work { store, work } => {
                let running = work.is_read().then(|| self.watchdog.reads.clone());
                let run = move || {
                    let _running = running;
                    work.run().map(|worked| Input::Worked { store, worked })
                };
                self.state.work.spawn_blocking(run);
            }
            Output::CreateStore(store) => self.create_store(store),
            Output::Member { store, output } => self.strong.send(&store, output),
            Output::Prune { store } => {
                let own = self.engine.store(&store);
                let keeps_recent = own.is_some_and(dhlrs_store::Store::keeps_recent_history);
                self.job(store, Job::Prune { keeps_recent });
            }
            Output::Published {
                store,
                tree,
                revision,
            } => self.publish(&store, tree, revision),
            Output::Resolve {
                store,
                flight,
                call,
            } => {
                let running = self.watchdog.reads.clone();
                let refused = self
                    .resolvers
                    .start(&self.clock, store, flight, call, running);
                self.state.results.extend(refused);
            }
            Output::CancelResolve { store, flight } => self.resolvers.cancel(store, flight),
            Output::Answer { call, result } => self.answer(call, result),
            Output::Deliver { call, delivery } => self.deliver(call, delivery),
            // The result might not be logged any more, and the next start would repeat the call.
            Output::Call { .. } if self.commands.is_closed() => {}
            Output::Call {
                store,
                outgoing,
                function,
                key,
                arguments,
            } => {
                let call = FunctionCall::new(key, arguments);
                if self.functions.has(&function) {
                    self.functions.start((store, outgoing), function, call);
                } else {
                    #[cfg(feature = "rules")]
                    self.offer_call((store, function), outgoing, &call);
                }
            }
            Output::Log { store, line } => self.state.log.line(store.as_str(), &line),
            Output::Decided { store, line } => {
                tracing::info!(target: "dhlrs::access", "store {store}: {line}");
            }
            Output::Warning(text) => self.state.log.warn(&text),
            Output::Topic { link, message } => {
                // If the queue is full, the replica resends the message.
                let topic = self.state.topics.get(&link);
                let _ = topic.map(|messages| messages.try_send(message));
            }
        }
    }

    /// Publishes the store again, so that its collector starts without waiting for a change.
    pub(super) fn share_principals(&mut self, name: &StoreName) {
        if let Some(store) = self.engine.store_mut(name) {
            store.share_attributions(true, None);
            let (tree, revision) = (store.published().clone(), store.revision());
            self.publish(name, tree, revision);
        }
    }

    fn publish(&self, name: &StoreName, mut tree: Snapshot, revision: Revision) {
        let Some((published, store)) = self.published.get(name).zip(self.engine.store(name)) else {
            return;
        };
        #[cfg(feature = "replicated")]
        let (collects, files) = (
            store.replica().collects_attributions(),
            store.replica().own_files_version(),
        );
        #[cfg(not(feature = "replicated"))]
        let (collects, files) = (false, 0);
        let (mut collected, mut has_attached) = (collects, false);
        published.send_modify(|published| {
            collected = std::mem::replace(&mut published.collects_attributions, collects);
            has_attached = std::mem::replace(&mut published.own_files_version, files) != files;
            // The old tree is freed after the lock is released.
            std::mem::swap(&mut published.tree, &mut tree);
            published.revision = revision;
            // The readers of a strong store wait for their leader instead.
            published.overdue = store.overdue_refusal().filter(|_| store.role().is_none());
            published.answers_reads =
                store.role().is_none() && !store.is_mirror() && !store.has_overdue();
        });
        // Sending fails if no live query listens.
        let _ = self.publications.send(name.clone());
        if collects && !collected || has_attached {
            self.opener.readers.notify();
        }
    }

    fn send(&mut self, link: LinkId, frame: Bytes) {
        let Some(connection) = self.state.connections.get_mut(&link) else {
            return;
        };
        if connection.unsent.is_empty() {
            self.state.unsent.push(link);
        }
        connection.unsent.push(frame);
    }

    /// Sends the frames of this turn. A single connection is written directly, which is faster than
    /// waking its task. Several connections are written concurrently by their tasks.
    pub(crate) fn send_all(&mut self) {
        while !self.state.unsent.is_empty() {
            let links = std::mem::take(&mut self.state.unsent);
            let is_alone = links.len() == 1;
            for link in links {
                let Some(connection) = self.state.connections.get_mut(&link) else {
                    continue;
                };
                let outbox = connection.outbox.as_ref().filter(|_| is_alone);
                if outbox.is_some_and(|outbox| outbox.writes(&connection.unsent)) {
                    let frames = connection.unsent.len();
                    connection.unsent.clear();
                    self.handle(Input::Link(LinkInput::Sent { link, frames }));
                } else if !connection.queue_unsent() {
                    // The link never produces more frames than the queue can hold, so a full queue is a bug.
                    connection.outbox = None;
                    self.handle(Input::Link(LinkInput::Closed { link }));
                }
            }
        }
    }

    fn link_up(&mut self, link: LinkId, peer: &Arc<Peer>) {
        let Some(connection) = self.state.connections.get_mut(&link) else {
            return;
        };
        connection.is_up = true;
        if self.patience.is_some()
            && let Some(heart) = connection.outbox.as_ref().and_then(|outbox| outbox.heart())
        {
            heart(true);
        }
        let (address, is_sealed) = (&connection.address, self.engine.is_sealed(link));
        let sealed = if is_sealed == Some(true) {
            ", sealed"
        } else {
            ""
        };
        let news = format!("connected with {peer} at {address}{sealed}");
        if let Some(dial) = &mut connection.dial {
            note_answer(&mut self.engine, &self.neighbours.borrow(), dial, peer);
            for kind in [ProblemKind::LinkDown, ProblemKind::KeyChanged] {
                self.engine.report_problem(kind, dial.url.clone(), None);
            }
        }

        self.neighbours.send_modify(|state| {
            state.up(&peer.name, &connection.scheme);
            if let Some(dial) = &connection.dial {
                state.dialed(&dial.url, peer);
            }
        });
        self.state.log.info(&news);
    }

    fn link_down(&mut self, connection: Connection, peer: Option<Arc<Peer>>, ending: Ending) {
        let Connection {
            dial,
            is_up,
            is_explained,
            address,
            ..
        } = connection;
        // Nodes that connect to each other keep one of the two connections.
        // The dialer reports a node that has reached itself.
        let is_spare = ending.kind == EndingKind::Duplicate
            || ending.kind == EndingKind::Myself && !ending.is_twin();
        if !is_up && !is_explained && dial.is_none() && !is_spare {
            let who = peer
                .as_ref()
                .map_or_else(|| address.clone(), |peer| format!("{peer} at {address}"));
            self.state
                .log
                .warn(&format!("refused a connection from {who}: {ending}"));
        }
        if let Some(peer) = peer.as_ref().filter(|_| is_up) {
            let news = format!("disconnected from {peer}: {ending}");
            self.state.log.info(&news);
            self.neighbours.send_modify(|state| state.down(&peer.name));
        }
        if let Some(mut dial) = dial {
            if let Some(peer) = peer
                .as_ref()
                .filter(|_| ending.kind == EndingKind::Duplicate)
            {
                note_answer(&mut self.engine, &self.neighbours.borrow(), &mut dial, peer);
            }
            let _ = dial.ended.send(DialEnd {
                ending,
                peer,
                was_up: is_up,
            });
        }
    }

    fn job(&mut self, store: StoreName, job: Job) {
        let refused = match self.disks.get(&store) {
            Some(disk) => disk.take(job),
            None => Err(job),
        };
        match refused {
            Ok(()) => {}
            Err(Job::Persist { .. }) => {
                let message = "the thread that writes the log has stopped".to_owned();
                self.state
                    .results
                    .push_back(Input::PersistFailed { store, message });
            }
            Err(Job::Checkpoint { .. }) => {
                let is_written = false;
                self.state
                    .results
                    .push_back(Input::Checkpointed { store, is_written });
            }
            Err(Job::Prune { .. } | Job::Remove { .. }) => {}
        }
    }

    fn answer(&mut self, call: CallId, result: Answer) {
        let began = matches!(result, Ok(Reply::Watching { .. }));
        if let Some(Waiter::Watch { began: waiter, .. }) = self.state.waiters.get_mut(&call)
            && began
        {
            let is_notified = waiter
                .take()
                .is_some_and(|waiter| waiter.send(result).is_ok());
            if !is_notified {
                self.give_up(call);
            }
            return;
        }
        match self.state.waiters.remove(&call) {
            Some(Waiter::Read(sender) | Waiter::Write(sender)) => {
                let _ = sender.send(result);
            }
            Some(Waiter::Watch {
                began: Some(sender),
                ..
            }) => {
                let _ = sender.send(result);
            }
            Some(Waiter::Watch { began: None, .. }) | None => {}
        }
    }

    fn deliver(&mut self, call: CallId, delivery: Delivery) {
        let Some(Waiter::Watch { pieces, .. }) = self.state.waiters.get(&call) else {
            return;
        };
        let is_last = matches!(delivery, Delivery::Ended(_));
        let full = pieces.try_send(delivery).is_err();
        if full {
            // The reader is gone, or its credit was far exceeded. End the stream with an error.
            self.give_up(call);
        } else if is_last {
            self.state.waiters.remove(&call);
        }
    }

    fn give_up(&mut self, call: CallId) {
        self.state.waiters.remove(&call);
        self.state.results.push_back(Input::Cancel { call });
    }
}

fn note_answer(engine: &mut Engine, neighbours: &Neighbours, dial: &mut Dial, peer: &Peer) {
    dial.note_answer(engine, peer);
    if neighbours.answers.contains_key(&dial.url) {
        engine.note_dialled(&dial.url, &peer.name);
    }
}

fn blobs_overloaded() -> Refusal {
    let message = "too many blob requests are waiting for the disk: wait for answers";
    Refusal::new(RefusalKind::Overloaded, message)
}
