//! Simulation options, derived from a seed.

use dhlrs_path::Pattern;

use crate::dice::Dice;

/// The workload and faults of a simulation, all derived from the seed.
#[derive(Clone, Debug)]
pub struct Options {
    /// The number of processes in the chain. The last process hosts the store.
    pub nodes: u64,
    /// Whether the last process is also connected to the first process.
    pub is_ring: bool,
    /// The pattern that is forwarded to one more process. `None`: there is no forward.
    pub forward: Option<Pattern>,
    /// The percentage of writes that also edit below `hot`, the branch that narrow forwards cover.
    pub hot_percent: u64,
    /// Whether some writes are imports, not transactions.
    pub imports: bool,
    /// The number of watches.
    pub watches: u64,
    /// The number of steps, each of which makes writes or injects a fault.
    pub steps: u64,
    /// The percentage of steps that are faults.
    pub fault_percent: u64,
    /// The maximum number of in-flight writes per process.
    pub open_writes: usize,
    /// The number of changes that the store retains for watches, which is also its checkpoint
    /// interval.
    pub window_changes: usize,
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
    /// Wall clocks jump.
    pub skews: bool,
    /// Disks fail.
    pub disk_faults: bool,
    /// The store, or the target of its forward, is restarted from a backup.
    pub restores: bool,
}

impl Options {
    /// Derives the options from a seed.
    #[must_use]
    pub fn from_seed(seed: u64) -> Self {
        let mut dice = Dice::new(seed ^ 0x0b71_0115);
        Self {
            nodes: dice.between(2, 4),
            is_ring: dice.chance(30),
            forward: ["**", "hot.**", "hot.*.count"]
                .get(usize::try_from(dice.roll(6)).unwrap_or(0))
                .and_then(|text| text.parse().ok()),
            hot_percent: [3, 10, 30, 60]
                .get(usize::try_from(dice.roll(4)).unwrap_or(0))
                .copied()
                .unwrap_or(30),
            imports: dice.chance(40),
            watches: dice.between(0, 3),
            steps: dice.between(10, 70),
            fault_percent: dice.between(5, 45),
            open_writes: usize::try_from(dice.between(1, 12)).unwrap_or(1),
            window_changes: [6, 24, 100_000, 100_000]
                .get(usize::try_from(dice.roll(4)).unwrap_or(0))
                .copied()
                .unwrap_or(24),
            rough_weather: dice.chance(25),
            cuts: dice.chance(60),
            flaps: dice.chance(60),
            dead_wires: dice.chance(15),
            crashes: dice.chance(70),
            pauses: dice.chance(25),
            skews: dice.chance(25),
            disk_faults: dice.chance(45),
            restores: dice.chance(15),
        }
    }

    pub(crate) fn faults(&self) -> Vec<&'static str> {
        let kinds = [
            (self.cuts, ["cut", "heal"]),
            (self.flaps, ["flap", "flap"]),
            (self.dead_wires, ["dead", "heal"]),
            (self.crashes, ["crash", "restart"]),
            (self.pauses, ["pause", "resume"]),
            (self.skews, ["skew", "skew"]),
            (self.disk_faults, ["disk", "disk"]),
            (self.restores, ["restore", "restart"]),
        ];
        kinds
            .into_iter()
            .filter(|(is_on, _)| *is_on)
            .flat_map(|(_, names)| names)
            .collect()
    }
}
