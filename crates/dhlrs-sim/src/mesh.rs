//! A seeded fault schedule for the replicas of one store, and its invariants.
//!
//! Several randomly connected processes each have a replica. They write to the same paths while wires break, power
//! fails, disks fail, clocks jump, backups are restored and machines are cloned. The seed also selects the kinds of
//! fault. Finally all faults are healed, and the replicas must converge.

mod edits;
mod full_runs;
mod invariants;
mod options;
mod orphans;
mod root;
mod whole;

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{GuardedEdit, Snapshot};
use dhlrs_engine::CallId;
use dhlrs_feed::{ControlRecord, Event, EventId, FeedId};
use dhlrs_path::StoreName;
use dhlrs_storage::{MemoryVfs, Survival};
use dhlrs_store::Authority;
use dhlrs_wire::{Extra, Refusal, Reply};

pub use full_runs::full_run_bytes;
pub use options::{Clocks, Governing, Options};
pub use orphans::orphans;

use crate::Dice;
use crate::harness::{self, Kind};
use crate::network::Weather;
use crate::node::{Loss, NodeIndex};
use invariants::{Judge, WriteId};

/// The time limit for convergence after all faults are healed, in milliseconds.
pub const HEAL_MS_MAX: u64 = 120_000;
/// The maximum clock skew, in milliseconds.
const SKEW_MS_MAX: u64 = 3_600_000;
/// The maximum clock skew with `Clocks::Near`, in milliseconds.
const NEAR_MS_MAX: u64 = 25_000;
const WRITE_TIMEOUT_MS: u64 = 20_000;
const STORE: &str = Mesh::STORE;
/// The maximum number of clones in a simulation.
const CLONES_MAX: usize = 2;

/// An invariant was violated.
pub type Failure = harness::Failure<Options>;

/// The options and results of a mesh simulation.
#[derive(Clone, Debug)]
pub struct Report {
    /// The hash of the trace. Equal histories have equal hashes.
    pub trace_hash: [u8; 32],
    /// The simulated time that passed, in milliseconds.
    pub simulated_ms: u64,
    /// The number of writes that were acknowledged.
    pub acknowledged: u64,
    /// The number of crashes, cuts and other faults.
    pub faults: u64,
    /// The number of changes that watches delivered.
    pub delivered: u64,
    /// The time to convergence after all faults were healed, in milliseconds.
    pub healed_ms: u64,
    /// The highest number of frames on one wire, in both directions, during a minute without writes.
    pub silent_frames: u64,
    /// The final history, which all replicas share.
    pub history: History,
}

/// All events of a store, and the resulting state.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// The events of each feed that all replicas hold, including invalid events.
    pub feeds: BTreeMap<FeedId, Vec<(Event, EventId)>>,
    /// The final position of each of the permanently closed feeds.
    pub closed: BTreeMap<FeedId, u64>,
    /// The complete control log of a store with a root key, if any replica has it.
    pub records: Vec<ControlRecord>,
    /// The state hash.
    pub hash: [u8; 32],
    /// The wall clock at the end, in milliseconds.
    pub now_ms: u64,
}

/// Runs the mesh simulation of a seed.
///
/// # Errors
///
/// [`Failure`] identifies the violated invariant.
pub fn run(seed: u64, keep_trace: bool) -> Result<Report, Box<Failure>> {
    run_with(seed, Options::from_seed(seed), keep_trace)
}

/// Runs the mesh simulation of a seed over ten processes whose store has a root key.
///
/// # Errors
///
/// [`Failure`] identifies the violated invariant.
pub fn run_rooted(seed: u64, keep_trace: bool) -> Result<Report, Box<Failure>> {
    run_with(seed, Options::rooted(seed), keep_trace)
}

/// Runs the mesh simulation of a seed whose processes also synchronise through a broker topic.
///
/// # Errors
///
/// [`Failure`] identifies the violated invariant.
pub fn run_in_topic(seed: u64, keep_trace: bool) -> Result<Report, Box<Failure>> {
    run_with(seed, Options::in_topic(seed), keep_trace)
}

/// Runs a mesh simulation with explicit options.
///
/// # Errors
///
/// [`Failure`] identifies the violated invariant.
pub fn run_with(seed: u64, options: Options, keep_trace: bool) -> Result<Report, Box<Failure>> {
    Storm::begin(seed, options, keep_trace).tell(seed, Storm::run)
}

type Storm = harness::Storm<Mesh>;

/// A simulation in which each process has a replica.
#[derive(Default)]
struct Mesh {
    clones: usize,
    /// A backup of each node's disk, with the writes that had been acknowledged by then.
    backups: BTreeMap<NodeIndex, (MemoryVfs, BTreeSet<u64>)>,
    numbers: BTreeMap<NodeIndex, u64>,
    judge: Judge,
}

impl Kind for Mesh {
    const STORE: &'static str = "field";
    type Options = Options;
    type Write = WriteId;

    fn host(&self, node: NodeIndex) -> NodeIndex {
        node
    }

    fn published(
        storm: &mut Storm,
        node: NodeIndex,
        _: &StoreName,
        tree: &Snapshot,
    ) -> Result<(), String> {
        // The log was opened, so the restore has been recorded.
        if let Some(restored) = storm.restored.get(&node) {
            restored.set(false);
        }
        storm.own.judge.published(node, tree)
    }

    fn answered(&mut self, write: WriteId, answer: &Result<Reply, Refusal>) -> Result<(), String> {
        self.judge.answered(write, answer)
    }

    fn restarted(storm: &mut Storm, node: NodeIndex) {
        storm.watch(node, None);
    }
}

impl Storm {
    fn begin(seed: u64, options: Options, keep_trace: bool) -> Self {
        let (voids, nodes, more_wires) = (options.voids(), options.nodes, options.more_wires);
        let dice = Dice::new(seed ^ 0x1337_0a11);
        let mut storm = Self::new(seed, dice, keep_trace, options, Mesh::default());
        storm.own.judge.voids = voids;
        storm.readers.may_forget = voids;
        storm.readers.tiny_window = storm.options.window_changes < 1_000;
        if storm.options.rough_weather {
            storm.weather = Weather::rough();
        }
        for number in 0..nodes {
            let node = storm.cluster.add_node(&format!("n{number}/p"));
            storm.join(node);
        }
        for _ in 0..more_wires {
            let (from, to) = (storm.some_node(), storm.some_node());
            storm.wire(from, to);
        }
        storm
    }

    /// Gives a node a replica, and connects the node to one of the previously added nodes.
    fn join(&mut self, node: NodeIndex) {
        let others = self.nodes.clone();
        self.nodes.push(node);
        let interval_ms = self.options.gossip_interval_ms;
        let root = self.options.root.clone();
        self.add_store(node, STORE, self.options.window_changes, move |config| {
            config.authority = Some(Authority::Replicated);
            if let Some(replication) = &mut config.replication {
                replication.gossip_interval_ms = interval_ms;
                if let Some(governing) = &root {
                    root::set_up(node, replication, governing);
                }
            }
        });
        if self.options.topic {
            self.cluster.meet_in_topic(node, STORE);
        }
        if let Some(other) = self.dice.pick(&others).copied() {
            self.wire(node, other);
        }
    }

    fn run(&mut self) -> Result<Report, String> {
        self.go(500)?;
        self.grant_all()?;
        for node in self.nodes.clone() {
            self.watch(node, Some(0));
        }
        if self.options.root.is_some() && self.options.silent_restores {
            self.restore_old_backups()?;
        }
        if self.options.writes_alone > 0 {
            self.ordinary_day()?;
        }
        for step in 0..self.options.steps {
            match self.dice.chance(self.options.fault_percent) {
                true => self.any_fault(),
                false => {
                    let node = self.some_node();
                    (0..self.burst()).for_each(|_| self.write(node));
                }
            }
            let pause_ms = match self.dice.roll(20) {
                0 => self.dice.between(600, 5_000),
                1..=4 => self.dice.between(50, 600),
                _ => self.dice.between(0, 15),
            };
            self.go(pause_ms)?;
            if step % 8 == 0 {
                self.equal_frontiers_are_equal_states()?;
            }
        }
        self.end_clones();
        self.mend(&self.nodes.clone());
        let mended_ms = self.cluster.now_ms();
        self.wait_until_whole()?;
        let healed_ms = self.cluster.now_ms() - mended_ms;
        // After any faults, every node must be able to write again.
        for node in self.nodes.clone() {
            self.write_last(node)?;
        }
        self.wait_until_whole()?;
        self.wait_for_last_mark()?;
        let silent_frames = self.listen_to_silence()?;
        let history = self.conclude()?;
        Ok(Report {
            trace_hash: self.cluster.trace_hash(),
            simulated_ms: self.cluster.now_ms(),
            acknowledged: self.own.judge.acknowledged(),
            faults: self.faults,
            delivered: self.readers.delivered,
            healed_ms,
            silent_frames,
            history,
        })
    }

    /// A process writes offline, restarts, writes again and then connects. Every peer must receive all its writes.
    fn ordinary_day(&mut self) -> Result<(), String> {
        let node = self.some_node();
        let wires = self.wires.clone();
        wires.iter().for_each(|wire| self.cluster.cut(*wire));
        for _ in 0..self.options.writes_alone {
            self.write(node);
            let pause_ms = self.dice.between(0, 20);
            self.go(pause_ms)?;
        }
        self.go(1_000)?;
        self.crash(node, Loss::Process);
        self.restart(node);
        self.go(500)?;
        self.write(node);
        wires.iter().for_each(|wire| self.cluster.heal(*wire));
        self.go(1_000)
    }

    fn write(&mut self, node: NodeIndex) {
        let number = self.next_number(node);
        let mut edits: Vec<GuardedEdit> = edits::set_mark(node.0, number).into_iter().collect();
        if number > 3 && self.dice.chance(15) {
            let gone = self.dice.between(1, number - 1);
            edits.extend(edits::remove_mark(node.0, gone));
            // After a restore, the process's earlier writes may not have been replicated back to it yet. Then nothing
            // is removed.
            let path = edits::mark_path(node.0, gone);
            let tree = self.cluster.published(node, STORE);
            let is_there = tree.is_some_and(|tree| tree.get(&path).is_some());
            self.own.judge.removes((node, gone), number, is_there);
        }
        if self.dice.chance(self.options.shared_percent) {
            for _ in 0..self.dice.between(1, 4) {
                let mark = edits::mark(node.0, number);
                edits.extend(edits::shared(&mut self.dice, &mark));
            }
        }
        let atomic = self.dice.chance(self.options.transaction_percent);
        let mut extras = Vec::from_iter(self.dice.chance(20).then_some(Extra::Confirm));
        if atomic && self.dice.chance(20) {
            extras.extend(self.guard((node, number)));
        }
        if atomic && self.dice.chance(30) {
            extras.extend(self.own.judge.adds.issue((node, number)));
        }
        self.send(node, number, edits, atomic, extras);
    }

    /// Returns a precondition for a write: the marker nodes of the writing process must still be as readers see them
    /// now. `None`: the process is down.
    fn guard(&mut self, write @ (node, _): WriteId) -> Option<Extra> {
        let revision = self.cluster.status(node, STORE)?.revision;
        self.own.judge.guards.insert(write, revision.number);
        let (path, revision) = (edits::marks_path(node.0).parse().ok()?, revision.into());
        Some(Extra::Unchanged { path, revision })
    }

    fn next_number(&mut self, node: NodeIndex) -> u64 {
        let number = self.own.numbers.entry(node).or_default();
        *number += 1;
        *number
    }

    fn send(
        &mut self,
        node: NodeIndex,
        number: u64,
        edits: Vec<GuardedEdit>,
        atomic: bool,
        extras: Vec<Extra>,
    ) -> Option<CallId> {
        if !self.cluster.is_up(node) {
            return None;
        }
        let call = self.submit(node, edits, atomic, extras, WRITE_TIMEOUT_MS)?;
        self.writes.insert(call, (node, number));
        Some(call)
    }

    fn any_fault(&mut self) {
        let kinds = self.options.faults();
        let skew_ms_max = match self.options.clocks {
            Clocks::Far => SKEW_MS_MAX,
            Clocks::Near | Clocks::Right => NEAR_MS_MAX,
        };
        let Some((kind, node)) = self.fault(&kinds, skew_ms_max, Self::some_node) else {
            return;
        };
        match kind {
            "backup" => self.back_up(node),
            "roll back" => {
                let records = self.dice.roll(40);
                self.cluster.roll_back_topic(records);
            }
            "restore" => self.put_back(node, true),
            "put back" => self.put_back(node, false),
            "evict" | "grant" | "revoke" => self.govern(kind, node),
            "clone" if self.own.clones < CLONES_MAX && !self.is_root(node) => {
                self.own.clones += 1;
                let name = format!("clone{}/p", self.own.clones);
                let clone = self.cluster.clone_node(node, &name);
                self.join(clone);
                self.watch(clone, None);
            }
            _ => {}
        }
    }

    fn back_up(&mut self, node: NodeIndex) {
        if let Some(disk) = self.cluster.disk(node) {
            let backup = disk.duplicate();
            backup.power_loss(Survival::SyncedOnly);
            let known = self.own.judge.acknowledged_by(node);
            self.own.backups.insert(node, (backup, known));
        }
    }

    fn put_back(&mut self, node: NodeIndex, is_told: bool) {
        // The root key would be used by two processes, which would stop the control log.
        if !is_told && self.is_root(node) {
            return;
        }
        let Some((disk, known)) = self.own.backups.get(&node).cloned() else {
            return;
        };
        self.crash(node, Loss::Unsynced);
        self.cluster.replace_disk(node, &disk);
        self.own.judge.put_back(node, &known);
        self.readers.goes_back(node, is_told);
        if let Some(restored) = self.restored.get(&node) {
            restored.set(is_told);
        }
        self.restart(node);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A simulation whose first process has made 60 writes at once.
    fn after_a_burst(seed: u64) -> (Storm, NodeIndex) {
        let options = Options {
            window_changes: 100_000,
            ..Options::from_seed(seed)
        };
        let (mut storm, node) = (Storm::begin(seed, options, true), NodeIndex(0));
        storm.go(500).unwrap();
        for number in 1..=60 {
            let edits = Vec::from_iter(edits::set_mark(node.0, number));
            storm.send(node, number, edits, true, Vec::new());
        }
        storm.go(1_000).unwrap();
        assert_eq!(storm.own.judge.acknowledged(), 60);
        (storm, node)
    }

    /// Without batching of inputs, the first write would always have a commit group of its own.
    #[test]
    fn the_seed_chooses_how_many_writes_share_the_first_group() {
        let answers_of_first_group = |seed| {
            let (storm, _) = after_a_burst(seed);
            let commit_groups = storm.cluster.trace().split(" 0 durable ");
            let mut answers = commit_groups.map(|lines| lines.matches(" 0 answer ").count());
            answers.find(|count| *count > 0).unwrap()
        };
        let counts: BTreeSet<usize> = (0..12).map(answers_of_first_group).collect();
        assert!(counts.len() > 2, "{counts:?}");
    }

    /// Checking a delivery gives the watch credit, which triggers more deliveries although no time passes.
    #[test]
    fn the_last_deliveries_before_a_crash_are_validated_before_it() {
        let (mut storm, node) = after_a_burst(1);
        storm.watch(node, Some(1));
        storm.go(0).unwrap();
        assert!(storm.readers.delivered >= 60);
        storm.crash(node, Loss::Process);
        storm.go(0).unwrap();
    }
}
