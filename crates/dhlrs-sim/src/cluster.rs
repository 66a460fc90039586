//! The cluster: nodes, wires and one heap of events.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};

use dhlrs_bag::{GuardedEdit, Snapshot};
use dhlrs_clock::Time;
use dhlrs_engine::{CallId, Engine, Input, Write};
use dhlrs_link::LinkInput;
use dhlrs_path::{NodeName, StoreAddress, StoreName};
use dhlrs_storage::{MemoryVfs, Survival};
use dhlrs_wire::{Delivery, Refusal, Reply, Request, Revision, StoreStatus, Watch};

use crate::calls::{Call, Calls, Fate};
use crate::dice::Dice;
use crate::event::{Due, Event, NodeEvent};
use crate::network::{Connection, Weather, Wire, WireId};
use crate::node::{Loss, Node, NodeIndex};
use crate::rules::RuleCall;
use crate::topic::Topic;
use crate::trace::Trace;

/// The limit on a node's wake-ups within one millisecond. Beyond the limit, the node's engine is considered to be in a
/// busy loop.
const WAKES_PER_MS_MAX: u32 = 1_000;

/// An event of the simulation that a test may want to check.
#[derive(Clone, Debug)]
pub enum Happening {
    /// A store published a revision, which its readers see from now on.
    Published {
        /// The node that published the revision.
        node: NodeIndex,
        /// The store that published the revision.
        store: StoreName,
        /// The tree.
        tree: Snapshot,
        /// The tree's revision.
        revision: Revision,
    },
    /// A call was answered.
    Answered(CallId),
    /// A watch delivered an item.
    Delivered(CallId, Box<Delivery>),
    /// A node logged a warning.
    Warning(NodeIndex, String),
    /// A node violated the contract between engine and driver.
    Broken(NodeIndex, String),
}

/// Simulated nodes, the wires between them, and the simulated time. See the crate documentation.
pub struct Cluster {
    pub(crate) seed: u64,
    pub(crate) dice: Dice,
    /// Chooses the lengths of turns.
    pub(crate) turn_dice: Dice,
    pub(crate) now_ms: u64,
    pub(crate) nodes: Vec<Node>,
    pub(crate) wires: Vec<Wire>,
    pub(crate) connections: BTreeMap<u64, Connection>,
    pub(crate) last_link: u64,
    pub(crate) calls: Calls,
    pub(crate) happenings: Vec<Happening>,
    pub(crate) trace: Trace,
    pub(crate) topic: Topic,
    pub(crate) rule_calls: Vec<RuleCall>,
    /// Frames for scripted peers, keyed by link.
    pub(crate) strangers: BTreeMap<u64, Vec<bytes::Bytes>>,
    heap: BinaryHeap<Reverse<Due>>,
    scheduled: u64,
    wakes: (u64, usize, u32),
}

impl Cluster {
    /// Creates a cluster without nodes. All random choices are derived from `seed`.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self {
            seed,
            dice: Dice::new(seed),
            turn_dice: Dice::new(seed ^ 0x7475_726e),
            now_ms: 0,
            nodes: Vec::new(),
            wires: Vec::new(),
            connections: BTreeMap::new(),
            last_link: 0,
            calls: Calls::default(),
            happenings: Vec::new(),
            trace: Trace::default(),
            topic: Topic::default(),
            rule_calls: Vec::new(),
            strangers: BTreeMap::new(),
            heap: BinaryHeap::new(),
            scheduled: 0,
            wakes: (0, 0, 0),
        }
    }

    /// Keeps the trace as text, for [`trace`](Self::trace).
    pub fn keep_trace(&mut self) {
        self.trace.keep_text();
    }

    /// Adds a node and starts it. An invalid name is replaced by `sim/nodeN`.
    pub fn add_node(&mut self, name: &str) -> NodeIndex {
        let index = self.nodes.len();
        let name = name.parse().unwrap_or_else(|_| numbered_name(index));
        let mut node = Node::new(index, name);
        node.monotonic_ahead_ms = self.dice.roll(1 << 20);
        node.start(self.seed);
        self.nodes.push(node);
        self.note(index, "start", b"");
        NodeIndex(index)
    }

    /// Adds a store to a node and opens it, now and at each restart.
    pub fn add_store(
        &mut self,
        node: NodeIndex,
        store: &str,
        setup: impl Fn(&mut dhlrs_store::Config) + 'static,
    ) {
        let Ok(name) = store.parse::<StoreName>() else {
            return self.broken(node, format!("no store name: {store}"));
        };
        if let Some(own) = self.nodes.get_mut(node.0) {
            own.setups.insert(name.clone(), Box::new(setup));
            self.open_store(node, name);
        }
    }

    fn open_store(&mut self, node: NodeIndex, name: StoreName) {
        let Some(own) = self.nodes.get_mut(node.0) else {
            return;
        };
        match own.open_store(&name) {
            Ok(true) => {
                let at_ms = self.now_ms + self.dice.roll(3);
                self.later(at_ms, node, NodeEvent::OpenLog(name));
            }
            Ok(false) => self.rewake(node),
            Err(error) => self.broken(node, error),
        }
    }

    /// Adds a wire over which `from` connects to `to`, and reconnects whenever the connection is
    /// lost.
    pub fn connect(&mut self, from: NodeIndex, to: NodeIndex) -> WireId {
        let id = WireId(self.wires.len());
        self.wires.push(Wire {
            ends: [from, to],
            weather: Weather::default(),
            cut: false,
            dead_from: [false; 2],
            connection: None,
            last: None,
            is_connecting: false,
            traffic: Default::default(),
        });
        self.connect_soon(id, 0);
        id
    }

    /// Returns the simulated time that has passed, in milliseconds.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        self.now_ms
    }

    /// The current readings of a node's clocks.
    pub(crate) fn time_of(&self, node: NodeIndex) -> Time {
        let own = self.nodes.get(node.0);
        own.map_or_else(Time::default, |own| own.time(self.now_ms))
    }

    /// Returns a hash of all events so far. Equal histories have equal hashes.
    #[must_use]
    pub fn trace_hash(&self) -> [u8; 32] {
        self.trace.hash()
    }

    /// The trace, one line per event, since [`keep_trace`](Self::keep_trace).
    #[must_use]
    pub fn trace(&self) -> &str {
        self.trace.text()
    }

    /// The random generator for the test's own use.
    pub fn dice(&mut self) -> &mut Dice {
        &mut self.dice
    }

    /// Returns the events since the previous call.
    pub fn take_happenings(&mut self) -> Vec<Happening> {
        std::mem::take(&mut self.happenings)
    }

    /// Returns a node's disk, so that a test can schedule faults.
    #[must_use]
    pub fn disk(&self, node: NodeIndex) -> Option<&MemoryVfs> {
        self.nodes.get(node.0).map(|own| &own.vfs)
    }

    /// Returns a node's engine, or `None` if the node is down.
    #[must_use]
    pub fn engine(&self, node: NodeIndex) -> Option<&Engine> {
        self.nodes.get(node.0)?.engine.as_ref()
    }

    /// Returns a node's engine mutably, for example to register subscribers.
    pub fn engine_mut(&mut self, node: NodeIndex) -> Option<&mut Engine> {
        self.nodes.get_mut(node.0)?.engine.as_mut()
    }

    /// A node's name.
    #[must_use]
    pub fn name(&self, node: NodeIndex) -> NodeName {
        let own = self.nodes.get(node.0);
        own.map_or_else(|| numbered_name(node.0), |own| own.name.clone())
    }

    /// The snapshot that readers of a store see; `None` if the node is down.
    #[must_use]
    pub fn published(&self, node: NodeIndex, store: &str) -> Option<&Snapshot> {
        let name = store.parse().ok()?;
        Some(self.engine(node)?.store(&name)?.published())
    }

    /// The status of a store; `None` if the node is down.
    #[must_use]
    pub fn status(&self, node: NodeIndex, store: &str) -> Option<StoreStatus> {
        let name = store.parse().ok()?;
        Some(self.engine(node)?.store(&name)?.status())
    }

    /// Kills a process without a graceful shutdown.
    pub fn crash(&mut self, node: NodeIndex, loss: Loss) {
        let torn = self.dice.bits();
        let Some(own) = self.nodes.get_mut(node.0) else {
            return;
        };
        if own.engine.take().is_none() {
            return;
        }
        own.disks.clear();
        own.backlog.clear();
        own.paused = false;
        match loss {
            Loss::Process => {}
            Loss::Unsynced => own.vfs.power_loss(Survival::SyncedOnly),
            Loss::Torn => own.vfs.power_loss(Survival::Torn { seed: torn }),
        }
        self.calls.lose(node);
        self.note(node.0, "crash", b"");
        self.hang_up(node);
    }

    /// Starts a process that has crashed. Its stores read their logs.
    pub fn restart(&mut self, node: NodeIndex) {
        let seed = self.seed;
        let Some(own) = self.nodes.get_mut(node.0) else {
            return;
        };
        if own.engine.is_some() {
            return;
        }
        own.start(seed);
        let stores: Vec<StoreName> = own.setups.keys().cloned().collect();
        self.note(node.0, "start", b"");
        for store in stores {
            self.open_store(node, store);
        }
        self.look_at_topic_soon(node);
    }

    /// Whether a node is running.
    #[must_use]
    pub fn is_up(&self, node: NodeIndex) -> bool {
        self.engine(node).is_some()
    }

    /// Suspends a process, like SIGSTOP.
    pub fn pause(&mut self, node: NodeIndex) {
        if let Some(own) = self.nodes.get_mut(node.0) {
            own.paused = own.engine.is_some();
        }
    }

    /// Resumes a paused process, which then catches up on its inputs.
    pub fn resume(&mut self, node: NodeIndex) {
        let Some(own) = self.nodes.get_mut(node.0) else {
            return;
        };
        own.paused = false;
        // Any wake-up during the pause was missed.
        own.wake_ms = None;
        let backlog = std::mem::take(&mut own.backlog);
        for input in backlog {
            self.handle(node, input);
        }
        self.rewake(node);
    }

    /// Sets the skew of a node's wall clock.
    pub fn skew(&mut self, node: NodeIndex, skew_ms: i64) {
        if let Some(own) = self.nodes.get_mut(node.0) {
            own.skew_ms = skew_ms;
        }
    }

    /// Submits a local write on a node. Several edits form a transaction.
    pub fn write(
        &mut self,
        node: NodeIndex,
        target: &str,
        edits: Vec<GuardedEdit>,
        timeout_ms: u64,
    ) -> CallId {
        let write = Write {
            edits,
            atomic: true,
            incarnation: None,
            reason: None,
            emitted: Vec::new(),
            extras: Vec::new(),
        };
        self.call_store(node, target, |call, target| Input::Write {
            cause: Vec::new(),
            principal: None,
            call,
            target,
            write,
            timeout_ms,
        })
    }

    /// Starts a watch, as a node's application code would.
    pub fn watch(&mut self, node: NodeIndex, target: &str, watch: Watch) -> CallId {
        self.call_store(node, target, |call, target| Input::Watch {
            principal: None,
            ends_if_away: false,
            call,
            target,
            watch,
            timeout_ms: 5_000,
        })
    }

    fn call_store(
        &mut self,
        node: NodeIndex,
        target: &str,
        local: impl FnOnce(CallId, StoreAddress) -> Input,
    ) -> CallId {
        let call = self.calls.begin(node);
        match target.parse() {
            Ok(target) => self.local(node, local(call, target)),
            Err(_) => self.broken(node, format!("no store address: {target}")),
        }
        call
    }

    /// Sends a request to a process, or to one of its stores if a store is given.
    pub fn request(
        &mut self,
        node: NodeIndex,
        target: &NodeName,
        store: Option<&str>,
        request: Request,
        timeout_ms: u64,
    ) -> CallId {
        let call = self.calls.begin(node);
        let local = Input::Request {
            is_default_timeout: false,
            principal: None,
            call,
            node: target.clone(),
            store: store.and_then(|store| store.parse().ok()),
            request,
            timeout_ms,
        };
        self.local(node, local);
        call
    }

    /// Makes any other call from a node's application code. The call ends the node's turn.
    pub fn local(&mut self, node: NodeIndex, local: Input) {
        self.handle(node, local);
        self.end_turn(node);
    }

    /// Injects an input as a driver would, so that a test can act as a peer or a disk.
    pub fn inject(&mut self, node: NodeIndex, input: LinkInput) {
        self.handle(node, Input::Link(input));
        self.end_turn(node);
    }

    /// Returns the call with this id.
    #[must_use]
    pub fn call(&self, call: CallId) -> Option<&Call> {
        self.calls.get(call)
    }

    /// Returns the answer to a call, or `None` if it has not been answered.
    #[must_use]
    pub fn answer(&self, call: CallId) -> Option<&Result<Reply, Refusal>> {
        match &self.calls.get(call)?.fate {
            Fate::Answered(result) => Some(result),
            Fate::Open | Fate::Lost => None,
        }
    }

    /// Runs the simulation for this much simulated time.
    pub fn run_for(&mut self, duration_ms: u64) {
        let until_ms = self.now_ms + duration_ms;
        while self.step(until_ms) {}
    }

    /// Runs until the condition is true. Returns `false` if `duration_ms` elapses first.
    pub fn run_until(&mut self, duration_ms: u64, mut holds: impl FnMut(&Self) -> bool) -> bool {
        let until_ms = self.now_ms + duration_ms;
        loop {
            if holds(self) {
                return true;
            }
            if !self.step(until_ms) {
                return holds(self);
            }
        }
    }

    /// Processes the next event. If none is due by `until_ms`, advances to that time and returns
    /// `false`.
    pub fn step(&mut self, until_ms: u64) -> bool {
        let Some(Reverse(due)) = self.heap.peek() else {
            self.now_ms = self.now_ms.max(until_ms);
            return false;
        };
        if due.at_ms > until_ms {
            self.now_ms = self.now_ms.max(until_ms);
            return false;
        }
        if let Some(Reverse(due)) = self.heap.pop() {
            self.now_ms = self.now_ms.max(due.at_ms);
            self.happen(due.event);
        }
        true
    }

    fn happen(&mut self, event: Event) {
        match event {
            Event::Connect(wire) => self.try_to_connect(wire),
            Event::Node { node, life, event } if self.lives(node, life) => match event {
                NodeEvent::Input(input) => self.handle(node, *input),
                NodeEvent::Wake => self.wake(node),
                NodeEvent::Disk(store) => self.disk_task(node, &store),
                NodeEvent::OpenLog(store) => self.open_log(node, &store),
                NodeEvent::Topic => self.look_at_topic(node),
            },
            Event::Node { .. } => {}
        }
    }

    fn lives(&self, node: NodeIndex, life: u64) -> bool {
        let own = self.nodes.get(node.0);
        own.is_some_and(|own| own.life == life && own.engine.is_some())
    }

    fn wake(&mut self, node: NodeIndex) {
        let Some(own) = self.nodes.get_mut(node.0) else {
            return;
        };
        let due = own.wake_ms.is_some_and(|wake_ms| wake_ms <= self.now_ms);
        if !due || own.paused {
            return;
        }
        own.wake_ms = None;
        let (at_ms, who, count) = self.wakes;
        self.wakes = if (at_ms, who) == (self.now_ms, node.0) {
            (at_ms, who, count + 1)
        } else {
            (self.now_ms, node.0, 1)
        };
        if self.wakes.2 > WAKES_PER_MS_MAX {
            return self.broken(node, "the engine asks to be woken without end".to_owned());
        }
        self.handle(node, Input::Tick);
    }

    /// Reschedules the node's next wake-up, after anything that may have changed the wake-up time.
    pub(crate) fn rewake(&mut self, node: NodeIndex) {
        let Some(own) = self.nodes.get_mut(node.0) else {
            return;
        };
        let Some(wants_ms) = own.wants_wake_ms() else {
            return;
        };
        let wants_ms = wants_ms.max(self.now_ms);
        if own.wake_ms.is_some_and(|wake_ms| wake_ms <= wants_ms) {
            return;
        }
        own.wake_ms = Some(wants_ms);
        self.later(wants_ms, node, NodeEvent::Wake);
    }

    pub(crate) fn schedule(&mut self, at_ms: u64, event: Event) {
        self.scheduled += 1;
        self.heap.push(Reverse(Due {
            at_ms,
            order: self.scheduled,
            event,
        }));
    }

    /// Schedules an event for a node. The event is discarded if the node restarts first.
    pub(crate) fn later(&mut self, at_ms: u64, node: NodeIndex, event: NodeEvent) {
        if let Some(own) = self.nodes.get(node.0) {
            let life = own.life;
            self.schedule(at_ms, Event::Node { node, life, event });
        }
    }

    pub(crate) fn input_at(&mut self, at_ms: u64, node: NodeIndex, input: Input) {
        self.later(at_ms, node, NodeEvent::Input(Box::new(input)));
    }

    pub(crate) fn note(&mut self, node: usize, what: &str, detail: &[u8]) {
        self.trace.note(self.now_ms, node, what, detail);
    }

    pub(crate) fn broken(&mut self, node: NodeIndex, what: String) {
        self.note(node.0, "BROKEN", what.as_bytes());
        self.happenings.push(Happening::Broken(node, what));
    }
}

/// Builds a name from digits and letters only, so the name is always valid.
#[expect(clippy::expect_used, reason = "a constant form that is a name")]
fn numbered_name(index: usize) -> NodeName {
    format!("sim/node{index}").parse().expect("a node name")
}
