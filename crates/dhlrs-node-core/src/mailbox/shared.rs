//! The state that a node shares with its handles, and their calls to the driver.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use dhlrs_bag::Snapshot;
use dhlrs_engine::Input;
use dhlrs_engine::{CallId, Engine, ToTopic};
use dhlrs_feed::FeedLinkId;
use dhlrs_identity::PublicKey;
use dhlrs_path::{NodeName, StoreName};
use dhlrs_resolver::Bindings;
use dhlrs_wire::{Answer, ProblemKind, Refusal, RefusalKind, Reply, Request, Revision};
use futures_util::FutureExt;
use tokio::sync::{RwLock, broadcast, mpsc, oneshot, watch};

use crate::disk::usage::DiskUsage;
use crate::error::{Error, ErrorKind};
use crate::mailbox::command::{COMMANDS_MAX, Command, Waiter};
use crate::mailbox::neighbours::Neighbours;
use crate::mailbox::note_log::NoteLog;
use crate::mailbox::principals::Principals;
use crate::mailbox::signals::Signals;
use crate::mailbox::templates::Templates;
use crate::mailbox::turn_times::TurnTimes;
use crate::mailbox::turns::Turns;
use crate::mailbox::update_queues::UpdateQueues;
use crate::supervisor::Supervisor;

/// The capacity of [`Shared::publications`]. A receiver that falls further behind compares the revisions of all stores.
pub(crate) const PUBLICATIONS_MAX: usize = 1_024;

/// The tree that the readers of a store see.
#[derive(Clone, Debug)]
pub struct Published {
    pub(crate) tree: Snapshot,
    /// The revision of `tree`.
    pub revision: Revision,
    pub(crate) bindings: Arc<Bindings>,
    /// See [`LocalTree::answers_reads`](crate::LocalTree::answers_reads).
    pub(crate) answers_reads: bool,
    /// Why nobody may read the tree yet. `None`: it has no bag nodes that expired before the start.
    pub(crate) overdue: Option<Refusal>,
    /// Whether the store is a replica that collects the principals of other authors.
    pub collects_attributions: bool,
    /// Changes whenever the store is a replica, and attaches a file.
    pub(crate) own_files_version: u64,
}

/// The published tree of each store. The driver adds and removes stores.
#[derive(Clone, Debug, Default)]
pub struct PublishedTrees(watch::Sender<BTreeMap<StoreName, watch::Receiver<Published>>>);

impl PublishedTrees {
    pub(crate) fn insert(&self, store: StoreName, reader: watch::Receiver<Published>) {
        self.0
            .send_modify(|readers| _ = readers.insert(store, reader));
    }

    pub(crate) fn remove(&self, store: &StoreName) {
        self.0.send_modify(|readers| _ = readers.remove(store));
    }

    /// Returns a receiver that wakes when a store is added or removed, begins to collect attributions, or attaches a file.
    pub(crate) fn subscribe(
        &self,
    ) -> watch::Receiver<BTreeMap<StoreName, watch::Receiver<Published>>> {
        self.0.subscribe()
    }

    pub(crate) fn notify(&self) {
        self.0.send_modify(|_| {});
    }

    pub(crate) fn contains_key(&self, store: &StoreName) -> bool {
        self.0.borrow().contains_key(store)
    }

    pub fn get(&self, store: &StoreName) -> Option<watch::Receiver<Published>> {
        self.0.borrow().get(store).cloned()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.borrow().is_empty()
    }
}

/// The state that the driver shares with handles and tasks.
#[derive(Debug)]
pub struct Shared {
    /// The name of the node.
    pub node: NodeName,
    /// The name that addresses any member of this node's cluster. `None`: the node is not a member.
    pub any: Option<NodeName>,
    /// The public key of the node.
    pub key: PublicKey,
    /// Whether the node is a member that has not caught up with the rights of its cluster.
    pub awaits_rights: std::sync::atomic::AtomicBool,
    /// The rights of the cluster. `None`: the node is no member with an access file, or has not caught up.
    pub rights: watch::Receiver<Option<dhlrs_store::RightsView>>,
    /// The URLs of the listeners, with their bound ports.
    pub listen_urls: Vec<String>,
    /// The principals that need no line in the access file.
    pub principals: Arc<Principals>,
    pub(crate) commands: mpsc::Sender<Command>,
    pub(crate) signals: Arc<Signals>,
    pub(crate) turn_times: Arc<TurnTimes>,
    pub(crate) calls: Arc<AtomicU64>,
    /// The published tree of each store.
    pub published: PublishedTrees,
    pub(crate) templates: Arc<Templates>,
    /// The name of each store that publishes a tree.
    pub(crate) publications: broadcast::Sender<StoreName>,
    /// A move holds this lock while its record may be in two stores. A search in several stores shares it.
    pub moving: RwLock<()>,
    /// `None`: the node has no data directory on a disk.
    pub disk_usage: Option<Arc<DiskUsage>>,
    pub(crate) turns: Turns,
    pub(crate) updates: UpdateQueues,
    pub(crate) notes: NoteLog,
    /// Runs the writes that outlive their futures.
    pub(crate) runtime: tokio::runtime::Handle,
    /// Tells the tasks that watch files to reload the files now.
    pub reloads: watch::Sender<()>,
    /// Each release of a dropped lock holds a receiver until it has ended.
    pub releases: watch::Sender<()>,
    /// For each strong store, the newest revision that a write of this process was answered with.
    pub acknowledged: BTreeMap<StoreName, AtomicU64>,
    /// The links, and the last answer at each dialled URL.
    pub neighbours: watch::Receiver<Neighbours>,
    /// Signals that the driver has stopped: the sender is dropped with the driver.
    pub(crate) driver: watch::Receiver<()>,
    /// Stops the node when an essential task fails.
    pub supervisor: Supervisor,
}

impl Shared {
    /// Returns the error of a call to a node that has stopped.
    pub fn closed(&self) -> Error {
        self.failure().unwrap_or_else(Error::closed)
    }

    /// `None`: no essential part of the node has failed.
    pub(crate) fn failure(&self) -> Option<Error> {
        let message = self.supervisor.failure()?;
        Some(Error::new(ErrorKind::Closed, message))
    }

    /// Returns the refusal of a missing store. In its list of stores, a template stands for its own.
    pub fn no_store(&self, name: &StoreName) -> Error {
        let given = &self.templates.given;
        let is_listed = |own: &&StoreName| {
            !given
                .iter()
                .any(|template| template.prefix.matches(own.as_str()))
        };
        let mut known = Vec::from_iter(
            self.published
                .0
                .borrow()
                .keys()
                .filter(is_listed)
                .map(ToString::to_string),
        );
        known.extend(given.iter().map(|template| template.prefix.to_string()));
        if known.is_empty() {
            known.push("none".to_owned());
        }
        let message = format!(
            "{} has no store {name}: it has {}",
            self.node,
            known.join(", ")
        );
        Refusal::new(RefusalKind::NoStore, message).into()
    }

    /// Whether the node has neither stores nor templates, and connects to a URL.
    pub fn only_connects(&self) -> bool {
        self.published.is_empty()
            && self.templates.given.is_empty()
            && !self.neighbours.borrow().answers.is_empty()
    }

    /// Queues inputs that the engine processes back to back. A stopped node drops them.
    pub async fn send_inputs(&self, inputs: Vec<Input>) {
        let _ = self.commands.send(Command::Inputs(inputs)).await;
    }

    /// Makes a topic a neighbour of a replica, under the name `node`. `None`: the node has stopped.
    pub async fn link_topic(
        &self,
        store: StoreName,
        node: NodeName,
        messages: mpsc::Sender<ToTopic>,
    ) -> Option<FeedLinkId> {
        let (opened, link) = oneshot::channel();
        let command = Command::Topic {
            store,
            node,
            key: PublicKey::from_bytes([0; 32]),
            messages,
            opened,
        };
        self.commands.send(command).await.ok()?;
        self.while_driven(link).await?.ok()
    }

    pub(crate) fn next_call(&self) -> CallId {
        CallId(self.calls.fetch_add(1, Ordering::Relaxed) + 1)
    }

    /// Begins a request to a process, or to one of its stores.
    pub async fn request(
        self: &Arc<Self>,
        node: NodeName,
        store: Option<StoreName>,
        request: Request,
        timeout_ms: u64,
    ) -> Result<PendingCall, Error> {
        let is_write = request.facts().is_write();
        self.begin(is_write, |call| Input::Request {
            call,
            node,
            store,
            request,
            timeout_ms,
            is_default_timeout: false,
            principal: None,
        })
        .await
    }

    /// Whether a call that begins now finds room in the driver's queue, even if other threads begin theirs first.
    pub(crate) fn has_room(&self) -> bool {
        self.commands.capacity() > COMMANDS_MAX / 16
    }

    /// Begins a call at the first poll, or else once the driver's queue has room.
    pub(crate) async fn begin(
        self: &Arc<Self>,
        is_write: bool,
        input: impl FnOnce(CallId) -> Input,
    ) -> Result<PendingCall, Error> {
        // If tokio made the task yield here, a later write could overtake this one.
        let permit = tokio::task::coop::unconstrained(self.commands.reserve()).await;
        let permit = permit.map_err(|_| self.closed())?;
        let (call, command) = self.make(is_write, input);
        permit.send(command);
        Ok(call)
    }

    fn make(
        self: &Arc<Self>,
        is_write: bool,
        input: impl FnOnce(CallId) -> Input,
    ) -> (PendingCall, Command) {
        let id = self.next_call();
        let (sender, answer) = oneshot::channel();
        let waiter = if is_write {
            Waiter::Write(sender)
        } else {
            Waiter::Read(sender)
        };
        let command = Command::Call {
            call: id,
            input: Box::new(input(id)),
            waiter,
        };
        let call = PendingCall {
            shared: self.clone(),
            id,
            answer,
            is_write,
            live: true,
        };
        (call, command)
    }

    /// Waits for a result from the driver; `None` once the driver has stopped. Dropping the driver's queue is not enough to
    /// end the wait: a command that is queued at that moment would stay there for ever.
    pub async fn while_driven<T>(&self, future: impl Future<Output = T>) -> Option<T> {
        let mut future = pin!(future);
        let mut driver = self.driver.clone();
        tokio::select! {
            biased;
            value = &mut future => Some(value),
            // Nothing is ever sent on this channel, so this completes only when the driver is dropped.
            _ = driver.changed() => future.now_or_never(),
        }
    }

    /// Runs a closure on the engine, between two inputs.
    pub async fn with_engine<T: Send + 'static>(
        &self,
        run: impl FnOnce(&mut Engine) -> T + Send + 'static,
    ) -> Result<T, Error> {
        let (sender, answer) = oneshot::channel();
        let run = Box::new(move |engine: &mut Engine| {
            // The caller may be gone.
            let _ = sender.send(run(engine));
        });
        self.commands
            .send(Command::With(run))
            .await
            .map_err(|_| self.closed())?;
        let answer = self.while_driven(answer).await;
        answer.and_then(Result::ok).ok_or_else(|| self.closed())
    }

    /// Reports a problem with a URL or a file in the status, and logs it if it is new. `None` clears the problem.
    pub async fn report_problem(
        &self,
        kind: ProblemKind,
        subject: String,
        message: Option<String>,
    ) {
        let warning = message.clone();
        let is_news = self
            .with_engine(move |engine| engine.report_problem(kind, subject, message))
            .await;
        if let (Ok(true), Some(warning)) = (is_news, warning) {
            tracing::warn!("{warning}");
        }
    }
}

/// A call in flight. Dropping it cancels a read, and abandons the answer of a write.
#[derive(Debug)]
pub struct PendingCall {
    shared: Arc<Shared>,
    id: CallId,
    answer: oneshot::Receiver<Answer>,
    is_write: bool,
    live: bool,
}

impl PendingCall {
    /// Waits for the one answer. This method is cancel safe.
    pub async fn answer(&mut self) -> Result<Reply, Error> {
        let answer = self.shared.while_driven(&mut self.answer).await;
        self.live = false;
        match answer.and_then(Result::ok) {
            Some(result) => result.map_err(Error::from),
            None if self.is_write => Err(self.shared.closed().with_unknown_outcome()),
            None => Err(self.shared.closed()),
        }
    }
}

impl Drop for PendingCall {
    fn drop(&mut self) {
        if self.live && !self.shared.commands.is_closed() {
            self.shared.signals.cancel(self.id);
        }
    }
}
