//! The part that all simulations share: processes, wires, faults, watches and the passing of time.

pub(crate) mod adds;
mod readers;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;

use dhlrs_bag::{GuardedEdit, Snapshot};
use dhlrs_engine::{CallId, Input, Write};
use dhlrs_path::StoreName;
use dhlrs_storage::{Fault, Vfs};
use dhlrs_wire::{Delivery, Extra, Kinds, Refusal, Reply, RevisionFrom, Selection, Watch};

use crate::network::{Weather, WireId};
use crate::node::{Loss, NodeIndex};
use crate::{Cluster, Dice, Fate, Happening};
use readers::{Readers, Told};

/// An invariant was violated.
#[derive(Clone, Debug)]
pub struct Failure<O> {
    /// The seed that reproduces the failure.
    pub seed: u64,
    /// Which invariant was violated, and how.
    pub what: String,
    /// The options derived from the seed.
    pub options: O,
    /// The trace, with one line per event, if tracing was enabled.
    pub trace: String,
}

impl<O: fmt::Debug> fmt::Display for Failure<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "seed {}: {}\n{:?}", self.seed, self.what, self.options)
    }
}

impl<O: fmt::Debug> std::error::Error for Failure<O> {}

/// The invariants and the state of one kind of simulation.
pub(crate) trait Kind: Sized {
    /// The store that all nodes watch.
    const STORE: &'static str;
    type Options;
    /// Identifies a write for the invariant checks.
    type Write;

    /// Returns the process that hosts the store that `node` writes to and watches.
    fn host(&self, node: NodeIndex) -> NodeIndex;

    /// Checks a tree that has just been published to readers.
    fn published(
        storm: &mut Storm<Self>,
        node: NodeIndex,
        store: &StoreName,
        tree: &Snapshot,
    ) -> Result<(), String>;

    /// Checks the answer to a write.
    fn answered(
        &mut self,
        write: Self::Write,
        answer: &Result<Reply, Refusal>,
    ) -> Result<(), String>;

    /// Called when a process has died. `lost` contains its unanswered writes.
    fn crashed(&mut self, _node: NodeIndex, _lost: Vec<Self::Write>) {}

    /// Called when a process has restarted, before it has any watches.
    fn restarted(storm: &mut Storm<Self>, node: NodeIndex);
}

pub(crate) struct Storm<K: Kind> {
    pub(crate) cluster: Cluster,
    pub(crate) options: K::Options,
    pub(crate) dice: Dice,
    /// The processes that write.
    pub(crate) nodes: Vec<NodeIndex>,
    pub(crate) wires: Vec<WireId>,
    /// The network faults of each new wire.
    pub(crate) weather: Weather,
    /// Whether each process starts as if restored from a backup.
    pub(crate) restored: BTreeMap<NodeIndex, Rc<Cell<bool>>>,
    /// Writes without an answer.
    pub(crate) writes: BTreeMap<CallId, K::Write>,
    pub(crate) readers: Readers,
    pub(crate) faults: u64,
    pub(crate) own: K,
}

impl<K: Kind> Storm<K> {
    /// Creates a simulation without network faults or processes.
    pub(crate) fn new(
        seed: u64,
        dice: Dice,
        keep_trace: bool,
        options: K::Options,
        own: K,
    ) -> Self {
        let mut cluster = Cluster::new(seed);
        if keep_trace {
            cluster.keep_trace();
        }
        Self {
            cluster,
            options,
            dice,
            nodes: Vec::new(),
            wires: Vec::new(),
            weather: Weather::default(),
            restored: BTreeMap::new(),
            writes: BTreeMap::new(),
            readers: Readers::default(),
            faults: 0,
            own,
        }
    }

    /// Runs the simulation's script.
    pub(crate) fn tell<R>(
        mut self,
        seed: u64,
        story: impl FnOnce(&mut Self) -> Result<R, String>,
    ) -> Result<R, Box<Failure<K::Options>>> {
        story(&mut self).map_err(|what| {
            Box::new(Failure {
                seed,
                what,
                options: self.options,
                trace: self.cluster.trace().to_owned(),
            })
        })
    }

    /// Adds a store to a process. The store can be restored from a backup.
    pub(crate) fn add_store(
        &mut self,
        node: NodeIndex,
        store: &str,
        window_changes_max: usize,
        setup: impl Fn(&mut dhlrs_store::Config) + 'static,
    ) {
        let restored = Rc::new(Cell::new(false));
        self.restored.insert(node, Rc::clone(&restored));
        self.cluster.add_store(node, store, move |config| {
            config.logged = true;
            config.restored = restored.get();
            config.limits.window_changes_max = window_changes_max;
            setup(config);
        });
    }

    /// Connects two processes at most once: two connections would keep displacing each other.
    pub(crate) fn wire(&mut self, from: NodeIndex, to: NodeIndex) {
        let ends = [[from, to], [to, from]];
        if from == to || (self.cluster.wires.iter()).any(|wire| ends.contains(&wire.ends)) {
            return;
        }
        let wire = self.cluster.connect(from, to);
        self.cluster.set_weather(wire, self.weather);
        self.wires.push(wire);
    }

    /// Advances the simulated time, and checks each event as it happens.
    pub(crate) fn go(&mut self, duration_ms: u64) -> Result<(), String> {
        let until_ms = self.cluster.now_ms() + duration_ms;
        loop {
            let more = self.cluster.step(until_ms);
            self.look()?;
            // Flow-control credit for a watch causes more deliveries immediately. Those deliveries have to be checked
            // before a crash ends the watch.
            let is_delivery = |own: &Happening| matches!(own, Happening::Delivered(..));
            if !more && !self.cluster.happenings.iter().any(is_delivery) {
                return Ok(());
            }
        }
    }

    fn look(&mut self) -> Result<(), String> {
        for happening in self.cluster.take_happenings() {
            match happening {
                Happening::Broken(node, what) => {
                    return Err(format!("{}: {what}", self.cluster.name(node)));
                }
                Happening::Warning(..) => {}
                Happening::Published {
                    node,
                    store,
                    tree,
                    revision,
                } => {
                    self.readers.published(node, &tree, revision)?;
                    K::published(self, node, &store, &tree)?;
                }
                Happening::Answered(call) => self.answered(call)?,
                Happening::Delivered(call, delivery) => self.delivered(call, &delivery)?,
            }
        }
        Ok(())
    }

    fn answered(&mut self, call: CallId) -> Result<(), String> {
        let Some(answer) = self.cluster.answer(call) else {
            return Ok(());
        };
        if let Some(write) = self.writes.remove(&call) {
            return self.own.answered(write, answer);
        }
        // Retry a watch that failed because the store is not reachable yet, or because history was compacted.
        if let Some(node) = self.readers.watch_answered(call, answer)? {
            self.watch(node, None);
        }
        Ok(())
    }

    fn delivered(&mut self, call: CallId, delivery: &Delivery) -> Result<(), String> {
        match self.readers.delivered(call, delivery)? {
            Told::Changes(_, 0) => {}
            Told::Changes(node, changes) => {
                self.cluster.local(node, Input::Credit { call, changes });
            }
            Told::End(node) => self.watch(node, None),
        }
        Ok(())
    }

    pub(crate) fn watch(&mut self, node: NodeIndex, from: Option<u64>) {
        if !self.cluster.is_up(node) {
            return;
        }
        let Ok(pattern) = "**".parse() else { return };
        let watch = Watch {
            selection: Selection::Pattern(pattern),
            from: from.map(RevisionFrom::from),
            kinds: Kinds::default(),
            credit: u32::try_from(self.dice.between(1, 12)).unwrap_or(1),
            node: None,
        };
        let call = self.cluster.watch(node, &self.target(node), watch);
        self.readers.watch(call, node, self.own.host(node));
    }

    /// The number of writes that a process makes at once.
    pub(crate) fn burst(&mut self) -> u64 {
        if self.dice.chance(15) {
            self.dice.between(2, 6)
        } else {
            1
        }
    }

    /// Writes to the store of a process, within its open turn.
    pub(crate) fn submit(
        &mut self,
        node: NodeIndex,
        edits: Vec<GuardedEdit>,
        atomic: bool,
        extras: Vec<Extra>,
        timeout_ms: u64,
    ) -> Option<CallId> {
        let target = self.target(node).parse().ok()?;
        let call = self.cluster.calls.begin(node);
        let write = Write {
            edits,
            atomic,
            incarnation: None,
            reason: None,
            emitted: Vec::new(),
            extras,
        };
        let input = Input::Write {
            call,
            target,
            write,
            cause: Vec::new(),
            timeout_ms,
            principal: None,
        };
        self.cluster.handle(node, input);
        Some(call)
    }

    /// The address of the store that a process writes to and watches.
    pub(crate) fn target(&self, node: NodeIndex) -> String {
        format!("{}/{}", self.cluster.name(self.own.host(node)), K::STORE)
    }

    pub(crate) fn some_node(&mut self) -> NodeIndex {
        self.dice.pick(&self.nodes).copied().unwrap_or(NodeIndex(0))
    }

    /// Injects a fault of one of `kinds`, at a node that `victim` picks or on any wire. If the chosen fault is specific
    /// to one simulation, returns the fault and the node for the caller to handle.
    pub(crate) fn fault(
        &mut self,
        kinds: &[&'static str],
        skew_ms_max: u64,
        victim: impl FnOnce(&mut Self) -> NodeIndex,
    ) -> Option<(&'static str, NodeIndex)> {
        self.faults += 1;
        let kind = self.dice.pick(kinds).copied()?;
        let node = victim(self);
        let wire = self.dice.pick(&self.wires).copied();
        match (kind, wire) {
            ("cut", Some(wire)) => self.cluster.cut(wire),
            ("heal", Some(wire)) => self.cluster.heal(wire),
            ("flap", Some(wire)) => self.cluster.flap(wire),
            ("dead", Some(wire)) => {
                let from = usize::from(self.dice.chance(50));
                self.cluster.go_dead(wire, from);
            }
            ("crash", _) => {
                let losses = [Loss::Process, Loss::Unsynced, Loss::Torn];
                let loss = self.dice.pick(&losses).copied().unwrap_or(Loss::Unsynced);
                self.crash(node, loss);
            }
            ("restart", _) => self.restart(node),
            ("pause", _) => self.cluster.pause(node),
            ("resume", _) => self.cluster.resume(node),
            ("skew", _) => {
                let skew_ms = self.dice.between(0, 2 * skew_ms_max).cast_signed();
                self.cluster.skew(node, skew_ms - skew_ms_max.cast_signed());
            }
            ("disk", _) => {
                let faults = [Fault::Full, Fault::Io, Fault::ShortWrite, Fault::Sync];
                let fault = self.dice.pick(&faults).copied().unwrap_or(Fault::Sync);
                let after = self.dice.between(1, 6);
                if let Some(disk) = self.cluster.disk(node) {
                    disk.fail(disk.counts().operations + after, fault);
                }
            }
            _ => return Some((kind, node)),
        }
        None
    }

    pub(crate) fn crash(&mut self, node: NodeIndex, loss: Loss) {
        self.cluster.crash(node, loss);
        self.readers.crashed(node);
        let cluster = &self.cluster;
        let is_lost = |call: &CallId| {
            let call = cluster.call(*call);
            call.is_none_or(|call| call.fate != Fate::Open)
        };
        let lost = self.writes.extract_if(.., |call, _| is_lost(call));
        self.own
            .crashed(node, lost.map(|(_, write)| write).collect());
    }

    pub(crate) fn restart(&mut self, node: NodeIndex) {
        if !self.cluster.is_up(node) {
            self.cluster.restart(node);
            K::restarted(self, node);
        }
    }

    /// Heals all faults of these processes and of the wires.
    pub(crate) fn mend(&mut self, nodes: &[NodeIndex]) {
        for node in nodes {
            if let Some(disk) = self.cluster.disk(*node) {
                disk.heal();
            }
            self.cluster.resume(*node);
            self.restart(*node);
            self.cluster.skew(*node, 0);
        }
        for wire in &self.wires {
            self.cluster.heal(*wire);
        }
    }
}
