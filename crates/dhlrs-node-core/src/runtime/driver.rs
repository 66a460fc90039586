//! The one task that owns the engine. The task feeds the engine its inputs one at a time, and executes the outputs.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use dhlrs_clock::Time;
use dhlrs_engine::{CallId, Engine, MemberInput};
use dhlrs_engine::{Input, Output, Turn};
use dhlrs_expr::{FunctionOptions, Outcome};
use dhlrs_link::{LinkId, LinkInput, Side};
use dhlrs_path::StoreName;
use dhlrs_store::Recovered;
use dhlrs_transport::Channel;
use dhlrs_wire::{Refusal, RefusalKind, Request};
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio::task::{JoinError, JoinSet};
use tokio::time::{Duration, Instant, MissedTickBehavior, interval, sleep, sleep_until, timeout};
use tracing::{debug, warn};

use crate::clock::Clock;
use crate::disk::Disk;
use crate::disk::blobs::BlobDisk;
use crate::error::{NodeError, NodeErrorKind};
use crate::mailbox::command::{AdminCall, Command, Dial, Waiter};
use crate::mailbox::neighbours::Neighbours;
use crate::mailbox::shared::Published;
use crate::mailbox::signals::{Raised, Signals};
use crate::mailbox::strong_port::StrongPorts;
#[cfg(feature = "rules")]
use crate::mailbox::work::DeskName;
use crate::net::connection::{
    DRAIN_MS_MAX, HEARTBEAT, INBOUND_BYTES_MAX, Outbox, outbox, run_connection,
};
#[cfg(feature = "rules")]
use crate::runtime::desk::Desk;
use crate::runtime::function_tasks::FunctionTasks;
use crate::runtime::log_limit::LimitedLog;
use crate::runtime::opening::Opener;
use crate::runtime::replay_lease::ReplayLease;
use crate::runtime::resolver_tasks::ResolverTasks;
use crate::runtime::watchdog::Watchdog;
use crate::supervisor::{Supervisor, joined};

/// The maximum number of pending local calls, including watches. `dhlrs serve` raises this limit by its maximum number
/// of event streams.
pub const CALLS_MAX: usize = 65_536;
/// How often the node checks that the files of logs still exist, in ms. Each write checks too.
const CHECK_INTERVAL_MS: u64 = 1_000;
/// The time in ms after which a stop begins no further checkpoint.
const STOP_CHECKPOINTS_MS_MAX: u64 = 30_000;
/// The number of logs in one such check. Further logs take turns.
const CHECKED_LOGS_MAX: usize = 32;
/// How often the desks look for workers that are gone, in ms.
const SWEEP_MS: u64 = 250;
/// The maximum number of commands per turn. Their frames are sent before the next batch is handled,
/// to keep the peer busy.
const BATCH_MAX: usize = 31;
/// The number of writes to local stores that a turn takes beyond [`BATCH_MAX`], so that a burst shares one commit group.
const LOCAL_WRITES_MAX: usize = 64;

/// Owns the engine, and executes its outputs.
pub struct NodeDriver {
    pub(crate) engine: Engine,
    pub(crate) clock: Clock,
    pub(crate) commands: mpsc::Receiver<Command>,
    /// The command sender that is cloned for each connection.
    pub(crate) to_commands: mpsc::Sender<Command>,
    pub(crate) from_disks: mpsc::Receiver<Input>,
    pub(crate) strong: StrongPorts,
    pub(crate) signals: Arc<Signals>,
    pub(crate) calls: Arc<AtomicU64>,
    pub(crate) disks: BTreeMap<StoreName, Disk>,
    pub(crate) blobs: BlobDisk,
    pub(crate) opener: Opener,
    pub(crate) admin_calls: mpsc::Sender<AdminCall>,
    /// Receives the result once the store's log has been read.
    pub(crate) opening: BTreeMap<StoreName, oneshot::Sender<Result<(), NodeError>>>,
    pub(crate) published: BTreeMap<StoreName, watch::Sender<Published>>,
    pub(crate) publications: tokio::sync::broadcast::Sender<StoreName>,
    pub(crate) neighbours: Arc<watch::Sender<Neighbours>>,
    pub(crate) resolvers: ResolverTasks,
    pub(crate) functions: FunctionTasks,
    #[cfg(feature = "rules")]
    pub(crate) desks: BTreeMap<DeskName, Desk>,
    /// The desk, the id and the outcome of attempts that succeeded after they had ended, the newest first.
    #[cfg(feature = "rules")]
    pub(crate) late_successes: VecDeque<(DeskName, String, Outcome)>,
    /// The options of functions whose calls workers fetch.
    pub(crate) worker_functions: BTreeMap<String, FunctionOptions>,
    pub(crate) state: State,
    pub(crate) watchdog: Watchdog,
    /// `None`: this node asks for no heartbeats.
    pub(crate) patience: Option<Patience>,
    pub(crate) supervisor: Supervisor,
    /// Notifies waiting callers when the driver is dropped.
    pub(crate) _here: watch::Sender<()>,
}

/// How a client waits for a node that sends heartbeats.
#[derive(Clone, Copy, Debug)]
pub struct Patience {
    /// The time in ms after a heartbeat at which the calls in flight time out.
    pub silence_ms: u64,
    /// Called for each heartbeat that keeps a call waiting.
    pub on_wait: fn(),
}

/// The state that the driver builds up while it runs.
pub(crate) struct State {
    pub(crate) waiters: BTreeMap<CallId, Waiter>,
    pub(crate) connections: BTreeMap<LinkId, Connection>,
    /// Connections with unsent frames.
    pub(crate) unsent: Vec<LinkId>,
    pub(crate) connection_tasks: JoinSet<()>,
    /// Long-running computations of stores, and their spool operations.
    pub(crate) work: JoinSet<Option<Input>>,
    /// Each replay of a log holds this lock, so that only one at a time uses memory.
    pub(crate) replays: Arc<tokio::sync::Mutex<dhlrs_store::ReplayCache>>,
    /// Like `replays`, for callers with a scope, so that nobody else waits for them.
    pub(crate) scoped_replays: Arc<tokio::sync::Mutex<dhlrs_store::ReplayCache>>,
    /// `None`: no replay has begun since both caches were emptied.
    pub(crate) replay_lease: Option<ReplayLease>,
    pub(crate) inbound: Arc<Semaphore>,
    pub(crate) last_link: u64,
    pub(crate) outputs: Vec<Output>,
    /// The immediate results of outputs, which the engine has not received yet.
    pub(crate) results: VecDeque<Input>,
    pub(crate) log: LimitedLog,
    /// Whether a store was opening when this turn began.
    was_opening: bool,
    /// The stores that have read their logs, and are removing the bag nodes that expired before the start.
    sweeping: BTreeMap<StoreName, oneshot::Sender<Result<(), NodeError>>>,
    /// The number of logs that were checked in this round.
    checked_logs: usize,
    /// The queues from replicas to the tasks of topics, keyed by link.
    pub(crate) topics: BTreeMap<dhlrs_feed::FeedLinkId, mpsc::Sender<dhlrs_engine::ToTopic>>,
}

pub(crate) struct Connection {
    /// `None` once the link has asked to close the connection. The queue then drains.
    pub(crate) outbox: Option<Outbox>,
    /// The frames produced in this turn and not sent yet.
    pub(crate) unsent: Vec<Bytes>,
    pub(crate) dial: Option<Dial>,
    pub(crate) is_up: bool,
    /// Whether the reason for closing has been logged.
    pub(crate) is_explained: bool,
    pub(crate) address: String,
    /// The scheme of the connection's transport.
    pub(crate) scheme: String,
}

impl State {
    pub(crate) fn new() -> Self {
        Self {
            waiters: BTreeMap::new(),
            connections: BTreeMap::new(),
            unsent: Vec::new(),
            connection_tasks: JoinSet::new(),
            work: JoinSet::new(),
            replays: Arc::default(),
            scoped_replays: Arc::default(),
            replay_lease: None,
            inbound: Arc::new(Semaphore::new(INBOUND_BYTES_MAX)),
            last_link: 0,
            outputs: Vec::new(),
            results: VecDeque::new(),
            log: LimitedLog::new(),
            was_opening: true,
            sweeping: BTreeMap::new(),
            checked_logs: 0,
            topics: BTreeMap::new(),
        }
    }
}

impl NodeDriver {
    /// Runs until the node is shut down, or has failed. Dropping the future ends everything that it owns.
    pub(crate) async fn run(mut self) {
        let supervisor = self.supervisor.clone();
        // The driver outlives its panic, so that callers find the reason when their channels close.
        if let Some(stopped) = supervisor.task("the driver", self.serve()).await {
            supervisor.task("the shutdown", self.shut_down()).await;
            let _ = stopped.send(());
        }
    }

    /// Returns the answer to the command to shut down.
    async fn serve(&mut self) -> oneshot::Sender<()> {
        let mut look = interval(Duration::from_millis(CHECK_INTERVAL_MS));
        look.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut leases = interval(Duration::from_millis(CHECK_INTERVAL_MS));
        leases.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut sweep = interval(Duration::from_millis(SWEEP_MS));
        sweep.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            // Handle due timers first, so that rules without a log start before the first request.
            let due = self.engine.next_wake_ms();
            if due.is_some_and(|at| at <= self.clock.now().monotonic_ms) {
                self.handle(Input::Tick);
            }
            self.send_all();
            self.end_turn();
            let wake_ms = self.engine.next_wake_ms();
            let wake = sleep_until(self.clock.look_at(wake_ms.unwrap_or(u64::MAX)));
            #[cfg(feature = "rules")]
            let has_calls = !self.desks.is_empty() || !self.functions.is_empty();
            #[cfg(not(feature = "rules"))]
            let has_calls = false;
            tokio::select! {
                Some(input) = self.from_disks.recv() => self.disk_input(input),
                Some(command) = self.commands.recv() => {
                    // tokio runs a woken task next. Without yielding here, each call would get its own turn and its own
                    // packet to the leader.
                    if !self.strong.is_empty() && matches!(command, Command::Call { .. }) {
                        tokio::task::yield_now().await;
                    }
                    if let Some(stopped) = self.take_commands(command) {
                        break stopped;
                    }
                }
                Some(first) = self.strong.inputs.recv(), if !self.strong.is_empty() => {
                    self.take_member_inputs(first);
                }
                raised = self.signals.raised() => self.raised(raised),
                Some(input) = self.resolvers.next(), if !self.resolvers.is_empty() => {
                    self.handle(input);
                }
                Some(input) = self.functions.next(), if !self.functions.is_empty() => {
                    self.handle(input);
                }
                Some(done) = self.state.work.join_next(), if !self.state.work.is_empty() => self.worked(done),
                Some(_) = self.state.connection_tasks.join_next() => {}
                () = wake, if wake_ms.is_some() => {}
                _ = leases.tick(), if self.state.replay_lease.is_some() => self.check_replay_lease(),
                _ = look.tick(), if !self.disks.is_empty() => self.check_logs(),
                _ = sweep.tick(), if has_calls => {
                    #[cfg(feature = "rules")]
                    self.sweep_calls();
                }
            }
        }
    }

    fn check_replay_lease(&mut self) {
        let spare_bytes = self.engine.spare_memory_bytes();
        let has_ended = |lease: &mut ReplayLease| lease.has_ended(Instant::now(), spare_bytes);
        if self.state.replay_lease.take_if(has_ended).is_none() {
            return;
        }
        for cache in [&self.state.replays, &self.state.scoped_replays].map(Arc::clone) {
            self.state.work.spawn(async move {
                let mut cache = cache.lock_owned().await;
                // Freeing a large tree takes too long for the driver's thread.
                let free = move || *cache = dhlrs_store::ReplayCache::default();
                joined(tokio::task::spawn_blocking(free).await);
                None
            });
        }
    }

    fn check_logs(&mut self) {
        let checked = &mut self.state.checked_logs;
        if *checked >= self.disks.len() {
            *checked = 0;
        }
        Disk::check_files(self.disks.values().skip(*checked).take(CHECKED_LOGS_MAX));
        *checked += CHECKED_LOGS_MAX;
    }

    /// Handles queued commands, stopping at the batch limit or at a shutdown command.
    fn take_commands(&mut self, first: Command) -> Option<oneshot::Sender<()>> {
        let now = self.clock.now();
        self.watchdog.works_on_commands();
        let mut command = first;
        let mut taken = 0;
        let mut local_writes = 0;
        loop {
            if let Command::Shutdown(stopped) = command {
                return Some(stopped);
            }
            taken += 1;
            local_writes += usize::from(self.is_local_write(&command));
            self.command(now, command);
            if taken > BATCH_MAX + local_writes.min(LOCAL_WRITES_MAX) {
                return None;
            }
            command = self.commands.try_recv().ok()?;
        }
    }

    fn is_local_write(&self, command: &Command) -> bool {
        let Command::Call { input, .. } = command else {
            return false;
        };
        matches!(&**input, Input::Write { target, .. } if target.node() == self.engine.node())
    }

    /// Handles queued messages from Raft groups, up to a limit.
    fn take_member_inputs(&mut self, (store, input): (StoreName, MemberInput)) {
        self.handle(Input::Member { store, input });
        for _ in 1..BATCH_MAX {
            let Ok((store, input)) = self.strong.inputs.try_recv() else {
                return;
            };
            self.handle(Input::Member { store, input });
        }
    }

    fn command(&mut self, now: Time, command: Command) {
        match command {
            Command::Call {
                call,
                input,
                waiter,
            } => {
                if waiter.is_moot() {
                    return;
                }
                let calls_max = CALLS_MAX.saturating_add(self.engine.extra_watches());
                if self.state.waiters.len() >= calls_max {
                    let message =
                        format!("{calls_max} calls are already in flight: wait for some to finish");
                    return waiter.refuse(Refusal::new(RefusalKind::Overloaded, message));
                }
                self.state.waiters.insert(call, waiter);
                self.step(now, *input, Turn::Continues);
            }
            Command::With(run) => {
                run(&mut self.engine);
                // The call may have left work for the engine.
                self.handle(Input::Tick);
            }
            Command::Opened {
                channel,
                scheme,
                side,
                dial,
            } => _ = self.opened((channel, scheme), side, dial),
            Command::Upgraded(channel) => {
                let link = self.opened(
                    (channel, "http".to_owned()),
                    Side::Accepted { open: false },
                    None,
                );
                self.engine.require_listing(link);
            }
            Command::Frames {
                link,
                frames,
                permit,
            } => {
                for bytes in frames {
                    if bytes == HEARTBEAT {
                        self.heartbeat(now, link);
                        continue;
                    }
                    self.step(
                        now,
                        Input::Link(LinkInput::Frame { link, bytes }),
                        Turn::Continues,
                    );
                }
                drop(permit);
            }
            Command::Inputs(inputs) => inputs.into_iter().for_each(|input| self.handle(input)),
            Command::AddStore(options, answer) => {
                let is_open = options
                    .name
                    .as_ref()
                    .is_ok_and(|name| self.engine.store(name).is_some());
                let _ = answer.send(if is_open {
                    Ok(None)
                } else {
                    self.open_store(*options)
                });
                self.handle(Input::Tick);
            }
            Command::CloseStore(store, answer) => drop(answer.send(self.close_store(&store))),
            Command::SharePrincipals(store) => self.share_principals(&store),
            Command::Advanced { link } => self.handle(Input::Advanced { link }),
            Command::Sent { link, frames } => {
                self.handle(Input::Link(LinkInput::Sent { link, frames }));
            }
            Command::Gone { link, fault } => {
                if let Some(fault) = fault {
                    // The link may have released the connection already.
                    self.engine.count_refused();
                    let warning = format!("closed a connection: {fault}");
                    self.state.log.warn(&warning);
                    if let Some(connection) = self.state.connections.get_mut(&link) {
                        connection.is_explained = true;
                    }
                }
                self.handle(Input::Link(LinkInput::Closed { link }));
            }
            Command::TurnedAway(error) => {
                self.engine.count_refused();
                let warning = format!("rejected a connection: {error}");
                self.state.log.warn(&warning);
            }
            Command::Topic {
                store,
                node,
                key,
                messages,
                opened,
            } => {
                let link = self.engine.open_topic(&store, node, key);
                // Drop the entries that have finished.
                self.state
                    .topics
                    .retain(|_, messages| !messages.is_closed());
                self.state.topics.insert(link, messages);
                let _ = opened.send(link);
                self.handle(Input::Tick);
            }
            #[cfg(feature = "rules")]
            Command::Work(work) => self.serve_worker(self.clock.now().monotonic_ms, work.0, work.1),
            Command::Shutdown(_) => {}
        }
    }

    fn heartbeat(&mut self, now: Time, link: LinkId) {
        let connection = self.state.connections.get(&link);
        if let Some(Patience {
            silence_ms,
            on_wait,
        }) = self.patience
        {
            if self
                .engine
                .prolong_calls(now.monotonic_ms.saturating_add(silence_ms))
            {
                on_wait();
            }
            self.handle(Input::Advanced { link });
        } else if let Some(heart) = connection.and_then(|own| own.outbox.as_ref()?.heart()) {
            self.watchdog.add_heart(link, heart);
        }
    }

    fn worked(&mut self, done: Result<Option<Input>, JoinError>) {
        let Some(input) = joined(done).flatten() else {
            return;
        };
        if let Input::StoreCreated {
            store,
            result: Err(_),
        } = &input
        {
            // The next use tries again.
            drop(self.close_store(store));
        }
        self.handle(input);
    }

    fn raised(&mut self, raised: Raised) {
        for (store, read) in raised.ended_reads {
            // The answer is ignored.
            let call = CallId(self.calls.fetch_add(1, Ordering::Relaxed) + 1);
            let node = store.node().clone();
            let store = Some(store.store().clone());
            let request = Request::EndRead { read };
            let timeout_ms = DRAIN_MS_MAX;
            self.handle(Input::Request {
                call,
                node,
                store,
                request,
                timeout_ms,
                is_default_timeout: false,
                principal: None,
            });
        }
        for (call, changes) in raised.credit {
            self.handle(Input::Credit { call, changes });
        }
        for call in raised.cancelled {
            if self.state.waiters.remove(&call).is_some() {
                self.handle(Input::Cancel { call });
            }
        }
    }

    fn disk_input(&mut self, input: Input) {
        let opened = match &input {
            Input::Recovered {
                store,
                chunk: Recovered::Records(_),
                last: true,
            } => Some(store.clone()),
            _ => None,
        };
        if let Some(disk) = opened.as_ref().and_then(|store| self.disks.get_mut(store)) {
            disk.recovered();
        }
        self.handle(input);
        if let Some(store) = opened
            && let Some(opening) = self.opening.remove(&store)
        {
            let result = match self.engine.store(&store) {
                Some(open) if open.is_open() => {
                    self.state.sweeping.insert(store, opening);
                    return;
                }
                Some(fenced) => {
                    let kind = match fenced.is_as_asked() {
                        true => NodeErrorKind::Corrupt,
                        false => NodeErrorKind::Config,
                    };
                    let state = fenced.status().state;
                    Err((kind, format!("store {store} cannot be opened: {state}")))
                }
                None => Err((NodeErrorKind::Closed, format!("there is no store {store}"))),
            };
            let result = result.map_err(|(kind, message)| NodeError::new(kind, message));
            let _ = opening.send(result);
        }
    }

    fn opened(
        &mut self,
        (channel, scheme): (Box<dyn Channel>, String),
        side: Side,
        dial: Option<Dial>,
    ) -> LinkId {
        self.state.last_link += 1;
        let link = LinkId::new(self.state.last_link);
        let channel: Arc<dyn Channel> = channel.into();
        let (outbox, outgoing) = outbox(&channel);
        let (capability, medium) = (channel.capability().clone(), channel.medium());
        let needs_admission = dial.as_ref().is_some_and(|dial| dial.needs_admission);
        let connection = Connection {
            outbox: Some(outbox),
            unsent: Vec::new(),
            dial,
            is_up: false,
            is_explained: false,
            address: channel.peer().to_owned(),
            scheme,
        };
        debug!(%link, peer = %connection.address, "connection opened");

        self.state.connections.insert(link, connection);
        let (commands, inbound) = (self.to_commands.clone(), self.state.inbound.clone());
        self.state
            .connection_tasks
            .spawn(run_connection(channel, link, outgoing, commands, inbound));
        self.handle(Input::Link(LinkInput::Opened {
            link,
            capability,
            side,
            medium,
        }));
        if needs_admission {
            self.engine.require_admission(link);
        }

        link
    }

    pub fn handle(&mut self, input: Input) {
        self.watchdog.works_on(&input);
        self.step(self.clock.now(), input, Turn::Ends);
    }

    /// Passes an input to the engine, executes its outputs, and passes their immediate results back.
    fn step(&mut self, now: Time, input: Input, turn: Turn) {
        self.engine.step(now, input, turn, &mut self.state.outputs);
        self.execute_outputs();
        while let Some(result) = self.state.results.pop_front() {
            self.engine
                .step(now, result, Turn::Ends, &mut self.state.outputs);
            self.execute_outputs();
        }
        self.watchdog.ends_step(self.engine.last_request_mut());
    }

    fn end_turn(&mut self) {
        self.engine.last_request_mut().clear();
        let is_opening = !self.opening.is_empty() || !self.state.sweeping.is_empty();
        // A store that cannot write must not delay the start. It refuses reads until it can.
        let is_over = |name: &StoreName, _: &mut _| {
            let store = self.engine.store(name);
            !store.is_some_and(|store| store.is_open() && store.has_overdue())
        };
        for (_, opening) in self.state.sweeping.extract_if(.., is_over) {
            let _ = opening.send(Ok(()));
        }
        let was_opening = std::mem::replace(&mut self.state.was_opening, is_opening);
        if let Some(warning) = self.watchdog.ends_turn(was_opening) {
            self.state.log.warn(&warning);
        }
    }

    /// Closes the links, flushes frames and log batches, and waits for all tasks and threads.
    async fn shut_down(mut self) {
        self.commands.close();
        // The writes of the last turn have not been logged yet.
        self.handle(Input::Tick);
        // A short-lived process would otherwise never compact its history.
        while !self.state.work.is_empty() {
            tokio::select! {
                Some(done) = self.state.work.join_next() => self.worked(done),
                // The work may be the wait for a new store.
                Some(input) = self.from_disks.recv(), if !self.opening.is_empty() => self.disk_input(input),
            }
            self.end_turn();
        }
        self.handle(Input::Close);
        self.handle(Input::ShutDown);
        self.send_all();
        self.end_turn();
        self.state.connections.clear();
        let mut tasks = std::mem::take(&mut self.state.connection_tasks);
        let drained = async { while tasks.join_next().await.is_some() {} };
        if timeout(Duration::from_millis(DRAIN_MS_MAX), drained)
            .await
            .is_err()
        {
            warn!("some connections were closed with unsent messages");
            tasks.shutdown().await;
        }
        let limit = Duration::from_millis(STOP_CHECKPOINTS_MS_MAX);
        if timeout(limit, self.write_last_checkpoints()).await.is_err() {
            warn!(
                "the node stops without a checkpoint of each store, so the next start replays more of the log"
            );
        }
        // Wait for spool operations, because they hold the lock of the data directory.
        while self.state.work.join_next().await.is_some() {}
        // Drain the disks' last results, so that no thread blocks on a full queue.
        let disks = std::mem::take(&mut self.disks);
        let blobs = self.blobs;
        let close = async {
            for disk in disks.into_values() {
                disk.close().await;
            }
            blobs.close().await;
        };
        let from_disks = &mut self.from_disks;
        let take = async { while from_disks.recv().await.is_some() {} };
        tokio::join!(close, take);
    }

    /// Writes the checkpoints that shorten the next start.
    async fn write_last_checkpoints(&mut self) {
        while self.engine.prepare_stop() {
            self.handle(Input::Tick);
            self.end_turn();
            tokio::select! {
                Some(input) = self.from_disks.recv() => self.disk_input(input),
                Some(done) = self.state.work.join_next() => self.worked(done),
                Some(input) = self.functions.next(), if !self.functions.is_empty() => self.handle(input),
                // The tick itself may have ended the wait.
                () = sleep(Duration::from_millis(CHECK_INTERVAL_MS)) => {}
            }
        }
    }
}
