//! One step of the engine: handles an input and all its consequences.

use dhlrs_link::{LinkInput, Peer};
use dhlrs_path::{NodeName, StoreName};
use dhlrs_store::Input as StoreInput;
use dhlrs_store::StrongInput;
use dhlrs_wire::access::Principal;
use dhlrs_wire::{Refusal, RefusalKind, Reply, Request};

use crate::blobs::Blobs;
use crate::client::remote_reads::RemoteReads;
use crate::client::watches::Watches;
use crate::client::writer::Writer;
use crate::engine::status::DriverReports;
use crate::port::member::MemberInput;
use crate::port::{Input, Output, Turn};
use crate::replication::Replication;
use crate::requests::origin::{Origin, Requester};
use crate::requests::{Event, Router};

/// The parts of the engine, borrowed while one input is handled.
pub(super) struct Step<'a> {
    pub(super) router: Router<'a>,
    pub(super) writer: &'a mut Writer,
    pub(super) watches: &'a mut Watches,
    pub(super) remote_reads: &'a mut RemoteReads,
    pub(super) blobs: &'a mut Blobs,
    pub(super) replication: &'a mut Replication,
    pub(super) reports: &'a DriverReports,
}

impl Step<'_> {
    pub(super) fn run(&mut self, input: Input, turn: Turn) {
        self.router.stores.begin_step(turn);
        self.replication.catch_up(&mut self.router);
        // The writes of this process are sent before its later requests.
        if turn == Turn::Ends || !matches!(input, Input::Write { .. }) {
            self.writer.send_gathered(&mut self.router);
        }
        self.drain_links();
        self.take(input);
        self.drain_all();
        while self.replication.send_packs(&mut self.router) {
            self.drain_all();
        }
        if let Some(problem) = self.router.stores.end_step() {
            self.router
                .warn(format!("{}: {}", problem.message, problem.remedy));
        }
    }

    fn take(&mut self, input: Input) {
        let (now, router) = (self.router.now, &mut self.router);
        match input {
            Input::Access(list) => router.peers.set_access(now, list, router.out),
            Input::Lend {
                peer,
                principal,
                for_ms,
            } => router.peers.lend(now, peer, principal, for_ms, router.out),
            Input::EndLoan(key) => {
                let is_meant = |peer: &Peer, _: &Principal| key.is_none_or(|key| key == peer.key);
                router.peers.end_loans(now, is_meant, router.out);
            }
            Input::UseStore {
                call,
                store,
                timeout_ms,
            } => router.use_store(call, store, timeout_ms),
            Input::StoreCreated { store, result } => router.store_created(&store, &result),
            Input::CloseStore(store) => self.close_store(&store),
            Input::Administered { id, result } => {
                router.complete(id, result.map(|reply| Reply::Admin(Box::new(reply))));
                router.peers.end_admin_call(now, id, router.out);
            }
            Input::Link(input) => self.link_input(input),
            Input::Advanced { link } => router.peers.with_links(router.out, |links, outputs| {
                links.advanced(now, link, outputs)
            }),
            Input::ShutDown => router
                .peers
                .with_links(router.out, |links, outputs| links.shut_down(now, outputs)),
            Input::Request {
                call,
                node,
                store,
                request,
                timeout_ms,
                is_default_timeout,
                principal,
            } => {
                router.request_at(
                    principal,
                    Origin::Call(call),
                    node,
                    store,
                    request,
                    timeout_ms,
                );
                if is_default_timeout {
                    router.allow_prolonging(call);
                }
            }
            Input::Write {
                call,
                target,
                write,
                cause,
                timeout_ms,
                principal,
            } => {
                let mut write = self.writer.stamped(now, write, cause);
                write.principal = principal;
                self.writer
                    .write(router, Origin::Call(call), &target, write, timeout_ms);
            }
            Input::Watch {
                call,
                target,
                watch,
                ends_if_away,
                timeout_ms,
                principal,
            } => self.watches.begin(
                router,
                call,
                target,
                (watch, ends_if_away, principal),
                timeout_ms,
            ),
            Input::WatchSearch {
                call,
                target,
                live,
                ends_if_away,
                timeout_ms,
            } => self
                .watches
                .begin_search(router, call, target, (live, ends_if_away), timeout_ms),
            Input::Credit { call, changes } => self.watches.credit(router, call, changes),
            Input::Cancel { call } => {
                self.writer.abandon(call);
                self.watches.end(call);
                if let Some(id) = router.requests.pending().of_call(call) {
                    router.cancel(id);
                }
            }
            Input::Close => {
                #[cfg(feature = "replicated")]
                self.replication.save_roster(router, u64::MAX);
                self.writer.close_idle_sessions(router);
            }
            Input::Recovered { store, chunk, last } => {
                router.stores.recover(now, store, chunk, last)
            }
            Input::Durable {
                store,
                commit_group,
            } => router.store_input(&store, StoreInput::Durable { commit_group }),
            Input::PersistFailed { store, message } => {
                router.store_input(&store, StoreInput::PersistFailed { message })
            }
            Input::Checkpointed { store, is_written } => {
                router.store_input(&store, StoreInput::Checkpointed { is_written })
            }
            Input::Resolved {
                store,
                flight,
                result,
            } => router.store_input(&store, StoreInput::Resolved { flight, result }),
            Input::Called {
                store,
                outgoing,
                outcome,
            } => router.store_input(&store, StoreInput::Called { outgoing, outcome }),
            Input::Worked { store, worked } => {
                router.store_input(&store, StoreInput::Worked(worked))
            }
            Input::Blob { job, result } => self.blobs.job_done(router, job, result),
            Input::PrunedBlobs { job, result } => self.blobs.pruned(router, job, result),
            Input::Member { store, input } => match input {
                MemberInput::Store(input) => self.strong_input(&store, input),
                MemberInput::Send(message) => {
                    router
                        .cluster
                        .send(now, router.peers, store, &message, router.out)
                }
            },
            Input::Tick => self.tick(),
        }
    }

    /// Passes the router's events to the parts that use the router.
    pub(super) fn drain_router(&mut self) {
        while let Some(event) = self.router.requests.next_event() {
            let router = &mut self.router;
            match event {
                Event::Request {
                    id,
                    source,
                    store,
                    request,
                } => self.serve(id, &source, store, request),
                Event::BlobRequestEnded(id) => self.blobs.forget(router, id),
                Event::Delivery(call, delivery) => self.watches.delivered(router, call, delivery),
                Event::Answer(requester, answer) => match requester {
                    Requester::Watch { call, .. } => self.watches.answered(router, call, answer),
                    Requester::Outbox(attempt) => self.writer.answered(router, &attempt, answer),
                    Requester::Resolver { store, flight } => {
                        self.remote_reads.answered(router, &store, flight, answer)
                    }
                    Requester::Download(query) => self.blobs.answered(router, *query, answer),
                    #[cfg(feature = "replicated")]
                    Requester::Root(theirs) => {
                        self.replication.root_answered(router, &theirs, answer)
                    }
                },
            }
        }
    }

    /// Handles the link events. All router events are handled before each link event.
    fn drain_links(&mut self) {
        self.drain_router();
        while let Some(event) = self.router.peers.next_event() {
            self.link_event(event);
            self.drain_router();
        }
    }

    /// Executes the store outputs. All link events are handled before each output.
    fn drain_all(&mut self) {
        self.drain_links();
        while let Some((store, output)) = self.router.stores.next_output() {
            self.store_output(store, output);
            self.drain_links();
        }
        self.router.stores.note_open_stores();
    }

    /// Executes a request that no store answers.
    fn serve(&mut self, id: u64, source: &NodeName, store: Option<StoreName>, request: Request) {
        let answer = match request {
            Request::Status { is_detailed } => {
                Ok(Reply::Status(Box::new(self.status(id, is_detailed))))
            }
            Request::Names { keys } => Ok(Reply::Names(self.replication.names.of_keys(keys))),
            #[cfg(feature = "replicated")]
            Request::Roster(store) => Ok(Reply::Roster(
                self.replication.known_replicas(&self.router, &store),
            )),
            #[cfg(not(feature = "replicated"))]
            Request::Roster(_) => Ok(Reply::Roster(Vec::new())),
            Request::Stores(wanted) => {
                let matching = self.router.stores.iter().filter(|(name, _)| {
                    wanted.prefix.matches(name.as_str()) && Some(*name) > wanted.after.as_ref()
                });
                let page = matching.take(dhlrs_wire::STORES_PAGE_MAX);
                Ok(Reply::Stores(Vec::from_iter(page.map(|(name, store)| {
                    dhlrs_wire::StoreRevision {
                        store: name.clone(),
                        revision: store.revision(),
                    }
                }))))
            }
            Request::Admin(request) => {
                let caller = match self
                    .router
                    .requests
                    .pending()
                    .get(id)
                    .map(|pending| &pending.origin)
                {
                    Some(Origin::Link { peer, .. }) => {
                        let peer = peer.clone();
                        self.router.peers.note_admin_call(id, peer.clone());
                        peer.key
                    }
                    _ => self.router.peers.key(),
                };
                return self.router.out.push(Output::Admin {
                    id,
                    caller,
                    request,
                });
            }
            Request::Blob(request) if let Some(store) = &store => {
                return self.blobs.request(
                    &mut self.router,
                    id,
                    source,
                    (store.clone(), None),
                    *request,
                );
            }
            Request::File { path, request } if let Some(store) = &store => {
                let place = (store.clone(), Some(path));
                return self
                    .blobs
                    .request(&mut self.router, id, source, place, *request);
            }
            Request::PruneBlobs { dry_run } if let Some(store) = &store => {
                return self
                    .blobs
                    .prune(&mut self.router, id, store.clone(), dry_run);
            }
            Request::Blob(_)
            | Request::File { .. }
            | Request::PruneBlobs { .. }
            | Request::OpenSession
            | Request::CloseSession { .. }
            | Request::Write(_)
            | Request::Writes(_)
            | Request::Lock(_)
            | Request::Read(_)
            | Request::NextPage(_)
            | Request::EndRead { .. }
            | Request::Refresh { .. }
            | Request::Watch(_)
            | Request::Changes { .. }
            | Request::NextChanges(_)
            | Request::Feeds { .. }
            | Request::Drafts(_)
            | Request::History(_)
            | Request::Attributions(_)
            | Request::Checkpoint
            | Request::IsReplica
            | Request::Gap(_)
            | Request::Probe(_)
            | Request::AcceptSource
            | Request::Rights(_)
            | Request::ChangeLog(_)
            | Request::SignedAttributions(_)
            | Request::IsResolved { .. }
            | Request::Search(_)
            | Request::WatchSearch(_)
            | Request::SearchAgain(_)
            | Request::TimeToLive { .. }
            | Request::ExpiringPaths { .. }
            | Request::Drain { .. }
            | Request::Backlogs { .. }
            | Request::Control(_)
            | Request::CompactionCheckpoint { .. } => Err(Refusal::new(
                RefusalKind::Invalid,
                "the request does not specify a store",
            )),
        };
        self.router.complete(id, answer);
    }

    fn close_store(&mut self, name: &StoreName) {
        let router = &mut self.router;
        router.end_requests_of(name);
        // The replicas sign in again, and learn that the store is gone.
        let has_store = |_: &Peer, user: &Principal| {
            user.permits()
                .iter()
                .any(|permit| permit.names(name.as_str()))
        };
        router.peers.end_loans(router.now, has_store, router.out);
        self.drain_all();
        self.replication.remove_store(self.router.now, name);
        self.router.stores.remove(name);
    }

    fn link_input(&mut self, input: LinkInput) {
        let Router {
            now, peers, out, ..
        } = &mut self.router;
        peers.with_links(out, |links, outputs| links.handle(*now, input, outputs));
    }

    fn strong_input(&mut self, store: &StoreName, input: StrongInput) {
        let role_before = self.router.stores.role(store).cloned();
        self.router.store_input(store, StoreInput::Strong(input));
        if self.router.stores.role(store) == role_before.as_ref() {
            return;
        }
        self.router.stores.note_role(self.router.now, store);
        // The answers of commit groups that were rolled back come first, so that the outbox retries those writes too.
        self.drain_all();
        self.router.leader_changed(store);
        self.router.note_leaders();
        self.retry_now();
    }

    /// Retries the failed writes and watches now, including any that have failed in this step.
    pub(super) fn retry_now(&mut self) {
        self.drain_router();
        self.writer.retry_now(&mut self.router);
        self.watches.retry_now(&mut self.router);
    }

    fn tick(&mut self) {
        self.link_input(LinkInput::Tick);
        self.router
            .peers
            .expire_loans(self.router.now, self.router.out);
        self.router
            .peers
            .announce_if_due(self.router.now, self.router.out);
        self.drain_links();
        if self.router.probe_members() {
            self.routes_changed();
        }
        self.replication.look_at_slow_links(&mut self.router);
        let now_ms = self.router.now.monotonic_ms;
        #[cfg(feature = "replicated")]
        self.replication.save_roster(&mut self.router, now_ms);
        // Tick the stores before expiring requests, because a request's answer may be ready.
        self.router.stores.tick(self.router.now);
        self.drain_all();
        while self.router.expire_next() {
            self.drain_router();
        }
        self.writer.tick(&mut self.router);
        self.router.note_leaders();
        self.watches.tick(&mut self.router);
    }
}
