//! What a seed switches on.

use crate::dice::Dice;

/// How far wall clocks are off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Clocks {
    /// Not at all.
    Right,
    /// Some seconds either way.
    Near,
    /// An hour either way.
    Far,
}

/// What a mesh storm is made of. All of it follows from the seed.
#[derive(Clone, Debug)]
pub struct Options {
    /// Processes with a replica each, connected as a tree.
    pub nodes: u64,
    /// Wires beyond those of the tree.
    pub more_wires: u64,
    /// Writes and faults.
    pub steps: u64,
    /// How many of 100 steps are faults.
    pub fault_percent: u64,
    /// How many of 100 writes do something in the paths that all share.
    pub shared_percent: u64,
    /// How many of 100 writes are transactions; the others leave out what is refused.
    pub transaction_percent: u64,
    /// Changes that a store keeps for its watches, and takes checkpoints after.
    pub window_changes: usize,
    /// How often a replica says how far it is, in milliseconds.
    pub gossip_interval_ms: u64,
    /// Whether frames are lost, doubled and reordered.
    pub rough_weather: bool,
    /// Wires are cut and healed.
    pub cuts: bool,
    /// Connections break and come back at once.
    pub flaps: bool,
    /// Wires go dead one way, unnoticed.
    pub dead_wires: bool,
    /// Processes die, with and without power loss.
    pub crashes: bool,
    /// Processes are paused.
    pub pauses: bool,
    /// How far clocks jump.
    pub clocks: Clocks,
    /// Disks fail.
    pub disk_faults: bool,
    /// Backups are put back, and the process is told so.
    pub restores: bool,
    /// Backups are put back, and nobody tells the process.
    pub silent_restores: bool,
    /// Machines are cloned, their keys with them.
    pub clones: bool,
    /// All meet in the topic of a broker, too, which sometimes forgets.
    pub topic: bool,
    /// The first process has the key of the store's root, and this happens there.
    pub root: Option<Governing>,
    /// The storm begins with an ordinary day: one process writes this often while it is alone, stops and starts, and then meets
    /// the others.
    pub writes_alone: u64,
}

/// What the root of a store decides in a storm.
#[derive(Clone, Debug)]
pub struct Governing {
    /// Events after which it compacts history.
    pub mark_events: u64,
    /// How long a lesser number waits for that, in milliseconds.
    pub mark_interval_ms: u64,
    /// How long it waits for those who are away, in milliseconds.
    pub evict_after_ms: Option<u64>,
    /// It ends feeds whose authors may go on.
    pub evictions: bool,
    /// It grants something else than before.
    pub grants: bool,
    /// It shuts authors out for good.
    pub revocations: bool,
}

impl Options {
    /// What this seed switches on.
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

    /// What this seed switches on in a store of ten processes that has a root.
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

    /// What this seed switches on where all meet in a topic, too. Every third store has a root.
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

    /// Whether what was acknowledged may be void in the end, and then a draft.
    pub(crate) fn voids(&self) -> bool {
        let by_root = |root: &Governing| {
            root.evictions || root.grants || root.revocations || root.evict_after_ms.is_some()
        };
        self.root.is_some() && self.loses_disks() || self.governs(by_root)
    }

    /// Whether a disk may be replaced by an older one, or go for good with its clone.
    pub(crate) fn loses_disks(&self) -> bool {
        self.restores || self.silent_restores || self.clones
    }
}
