//! Simulation options, derived from a seed.

use crate::dice::Dice;

/// The amount of skew of the wall clocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Clocks {
    /// No skew.
    Right,
    /// A skew of some seconds in either direction.
    Near,
    /// A skew of up to an hour in either direction.
    Far,
}

/// The workload and faults of a mesh simulation, all derived from the seed.
#[derive(Clone, Debug)]
pub struct Options {
    /// The number of processes. Each has a replica, and they are connected as a tree.
    pub nodes: u64,
    /// The number of wires in addition to the wires of the tree.
    pub more_wires: u64,
    /// The number of steps, each of which makes writes or injects a fault.
    pub steps: u64,
    /// The percentage of steps that are faults.
    pub fault_percent: u64,
    /// The percentage of writes that edit the paths that all processes share.
    pub shared_percent: u64,
    /// The percentage of writes that are transactions. The other writes skip refused edits.
    pub transaction_percent: u64,
    /// The number of changes that a store retains for watches, which is also its checkpoint interval.
    pub window_changes: usize,
    /// The interval at which a replica announces its progress, in milliseconds.
    pub gossip_interval_ms: u64,
    /// Whether frames are lost, duplicated and reordered.
    pub rough_weather: bool,
    /// Wires are cut and healed.
    pub cuts: bool,
    /// Connections drop and reconnect immediately.
    pub flaps: bool,
    /// Wires silently drop all frames in one direction.
    pub dead_wires: bool,
    /// Processes die, with and without power loss.
    pub crashes: bool,
    /// Processes are paused.
    pub pauses: bool,
    /// How far clocks jump.
    pub clocks: Clocks,
    /// Disks fail.
    pub disk_faults: bool,
    /// Backups are restored, and the process is notified.
    pub restores: bool,
    /// Backups are restored without notifying the process.
    pub silent_restores: bool,
    /// Machines are cloned, including their keys.
    pub clones: bool,
    /// Replicas also sync through a broker topic, which sometimes loses records.
    pub topic: bool,
    /// If set, the first process holds the store's root key and uses these settings.
    pub root: Option<Governing>,
    /// The simulation begins without faults: one process writes this many times while it is offline, restarts, and then
    /// connects to the other processes.
    pub writes_alone: u64,
}

/// The actions of the root-key node during a simulation.
#[derive(Clone, Debug)]
pub struct Governing {
    /// The number of events after which the root-key node compacts history.
    pub mark_events: u64,
    /// The interval after which history is compacted even with fewer events, in milliseconds.
    pub mark_interval_ms: u64,
    /// How long the root-key node waits for unreachable members, in milliseconds.
    pub evict_after_ms: Option<u64>,
    /// The root-key node closes feeds, but lets their authors continue.
    pub evictions: bool,
    /// The root-key node changes grants.
    pub grants: bool,
    /// The root-key node revokes authors permanently.
    pub revocations: bool,
}

impl Options {
    /// Derives the options from a seed.
    #[must_use]
    pub fn from_seed(seed: u64) -> Self {
        let mut dice = Dice::new(seed ^ 0x6d65_7368);
        Self {
            nodes: dice.between(3, 6),
            more_wires: dice.between(0, 3),
            steps: dice.between(20, 160),
            fault_percent: dice.between(5, 45),
            shared_percent: dice.between(30, 95),
            transaction_percent: dice.between(10, 90),
            window_changes: [12, 60, 100_000, 100_000]
                .get(usize::try_from(dice.roll(4)).unwrap_or(0))
                .copied()
                .unwrap_or(60),
            gossip_interval_ms: dice.between(500, 10_000),
            rough_weather: dice.chance(25),
            cuts: dice.chance(70),
            flaps: dice.chance(50),
            dead_wires: dice.chance(20),
            crashes: dice.chance(60),
            pauses: dice.chance(25),
            clocks: match dice.roll(5) {
                0 => Clocks::Far,
                1 | 2 => Clocks::Near,
                _ => Clocks::Right,
            },
            disk_faults: dice.chance(40),
            restores: dice.chance(20),
            silent_restores: dice.chance(15),
            clones: dice.chance(20),
            root: None,
            writes_alone: match dice.chance(50) {
                true => dice.between(20, 150),
                false => 0,
            },
            topic: false,
        }
    }

    /// Derives the options for ten processes that share a store with a root key.
    #[must_use]
    pub fn rooted(seed: u64) -> Self {
        let mut dice = Dice::new(seed ^ 0x726f_6f74);
        let root = Governing {
            mark_events: dice.between(3, 120),
            mark_interval_ms: dice.between(2_000, 60_000),
            evict_after_ms: dice.chance(40).then(|| dice.between(5_000, 60_000)),
            evictions: dice.chance(50),
            grants: dice.chance(40),
            revocations: dice.chance(30),
        };
        let mut options = Self::from_seed(seed);
        options.nodes = 10;
        options.steps = dice.between(40, 240);
        options.root = Some(root);
        options
    }

    /// Derives the options for replicas that also share a broker topic. Every third store has a root key.
    #[must_use]
    pub fn in_topic(seed: u64) -> Self {
        let mut options = match seed % 3 {
            0 => Self::rooted(seed),
            _ => Self::from_seed(seed),
        };
        options.topic = true;
        options
    }

    pub(crate) fn faults(&self) -> Vec<&'static str> {
        let kinds = [
            (self.cuts, ["cut", "cut", "heal"]),
            (self.flaps, ["flap", "flap", "flap"]),
            (self.dead_wires, ["dead", "heal", "heal"]),
            (self.crashes, ["crash", "restart", "restart"]),
            (self.pauses, ["pause", "resume", "resume"]),
            (self.clocks != Clocks::Right, ["skew", "skew", "skew"]),
            (self.disk_faults, ["disk", "disk", "disk"]),
            (self.restores, ["backup", "restore", "restart"]),
            (self.silent_restores, ["backup", "put back", "restart"]),
            (self.topic, ["roll back"; 3]),
            (self.clones, ["clone", "heal", "restart"]),
            (self.governs(|root| root.evictions), ["evict"; 3]),
            (self.governs(|root| root.grants), ["grant"; 3]),
            (self.governs(|root| root.revocations), ["revoke"; 3]),
        ];
        kinds
            .into_iter()
            .filter(|(is_on, _)| *is_on)
            .flat_map(|(_, names)| names)
            .collect()
    }

    fn governs(&self, what: impl Fn(&Governing) -> bool) -> bool {
        self.root.as_ref().is_some_and(what)
    }

    /// Whether acknowledged writes may end up invalid, and so become drafts.
    pub(crate) fn voids(&self) -> bool {
        let by_root = |root: &Governing| {
            root.evictions || root.grants || root.revocations || root.evict_after_ms.is_some()
        };
        self.root.is_some() && self.loses_disks() || self.governs(by_root)
    }

    /// Whether a disk may be replaced by an older copy, or be lost permanently when a cloned machine is stopped.
    pub(crate) fn loses_disks(&self) -> bool {
        self.restores || self.silent_restores || self.clones
    }
}
