//! A history of faults over replicas of one store, made from a seed, and what must hold in it.
//!
//! Some processes with a replica each, connected at random; all write the same paths while wires break,
//! power fails, disks refuse, clocks jump, backups are put back and machines are cloned. Which faults
//! there are is itself left to the seed. Then everything is mended, and all must come to the same tree.

mod edits;
mod full_runs;
mod judge;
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
use judge::{Judge, WriteId};

/// How long all may take to be equal once everything is mended, in milliseconds.
pub const HEAL_MS_MAX: u64 = 120_000;
/// The farthest that a clock is off, in milliseconds.
const SKEW_MS_MAX: u64 = 3_600_000;
/// The farthest that it is off where clocks are near.
const NEAR_MS_MAX: u64 = 25_000;
const WRITE_TIMEOUT_MS: u64 = 20_000;
const STORE: &str = Mesh::STORE;
/// Clones of a storm, at most.
const CLONES_MAX: usize = 2;

/// A rule was broken.
pub type Failure = harness::Failure<Options>;

/// What a mesh storm was made of, and what came of it.
#[derive(Clone, Debug)]
pub struct Report {
    /// Equal for equal histories.
    pub trace_hash: [u8; 32],
    /// How much time passed in it, in milliseconds.
    pub simulated_ms: u64,
    /// Writes that were acknowledged.
    pub acknowledged: u64,
    /// Crashes, cuts and other faults.
    pub faults: u64,
    /// Changes that watches delivered.
    pub delivered: u64,
    /// How long it took until all were equal after everything was mended, in milliseconds.
    pub healed_ms: u64,
    /// The most frames that went over one wire, both ways, in a minute in which nobody wrote.
    pub silent_frames: u64,
    /// What all have in the end.
    pub history: History,
}

/// All events of a store, and what they came to.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// The events of each feed that all have, those that are void among them.
    pub feeds: BTreeMap<FeedId, Vec<(Event, EventId)>>,
    /// Where feeds end for good.
    pub closed: BTreeMap<FeedId, u64>,
    /// The whole control log of a store with a root, if somebody has it.
    pub records: Vec<ControlRecord>,
    /// The state hash.
    pub hash: [u8; 32],
    /// The wall clock at the end, in milliseconds.
    pub now_ms: u64,
}

/// Runs the mesh storm of a seed.
///
/// # Errors
///
/// [`Failure`] says which rule was broken.
pub fn run(seed: u64, keep_trace: bool) -> Result<Report, Box<Failure>> {
    run_with(seed, Options::from_seed(seed), keep_trace)
}

/// Runs the mesh storm of a seed over ten processes whose store has a root.
///
/// # Errors
///
/// [`Failure`] says which rule was broken.
pub fn run_rooted(seed: u64, keep_trace: bool) -> Result<Report, Box<Failure>> {
    run_with(seed, Options::rooted(seed), keep_trace)
}

/// Runs the mesh storm of a seed whose processes also meet in the topic of a broker.
///
/// # Errors
///
/// [`Failure`] says which rule was broken.
pub fn run_in_topic(seed: u64, keep_trace: bool) -> Result<Report, Box<Failure>> {
    run_with(seed, Options::in_topic(seed), keep_trace)
}

/// The same with options of one's own.
///
/// # Errors
///
/// [`Failure`] says which rule was broken.
pub fn run_with(seed: u64, options: Options, keep_trace: bool) -> Result<Report, Box<Failure>> {
    Storm::begin(seed, options, keep_trace).tell(seed, Storm::run)
}

type Storm = harness::Storm<Mesh>;

/// Each process has a replica.
#[derive(Default)]
struct Mesh {
    clones: usize,
    /// A disk as it was, with the writes that had been acknowledged by then.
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
        // Its log was opened, so it has written that it was put back.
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

    /// Gives a node a replica and a wire to one of those before it.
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
        // Whatever happened, all can write again.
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

    /// A process writes alone, stops, starts, writes once more and meets the others: each of them has to get all of it.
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
            // Of a process whose backup was put back, what it had written may not be there yet: then nothing is removed.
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

    /// A guard for a write: the marks of its process are as readers see them now. `None`: the process is down.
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
        // The root key would be used in two places, which ends its control log.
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

    /// A storm whose first process has made 60 writes at once.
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

    /// Without gathering, the first write would always have a ticket of its own.
    #[test]
    fn the_seed_chooses_how_many_writes_share_the_first_ticket() {
        let answers_of_first_ticket = |seed| {
            let (storm, _) = after_a_burst(seed);
            let tickets = storm.cluster.trace().split(" 0 durable ");
            let mut answers = tickets.map(|lines| lines.matches(" 0 answer ").count());
            answers.find(|count| *count > 0).unwrap()
        };
        let counts: BTreeSet<usize> = (0..12).map(answers_of_first_ticket).collect();
        assert!(counts.len() > 2, "{counts:?}");
    }

    /// Judging a delivery gives the watch credit, which delivers more although no time passes.
    #[test]
    fn the_last_deliveries_before_a_crash_are_judged_before_it() {
        let (mut storm, node) = after_a_burst(1);
        storm.watch(node, Some(1));
        storm.go(0).unwrap();
        assert!(storm.readers.delivered >= 60);
        storm.crash(node, Loss::Process);
        storm.go(0).unwrap();
    }
}
