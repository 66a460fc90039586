//! Stores that acknowledge before the sync: a power cut takes no more than promised, and their readers stay right.

use std::collections::BTreeSet;

use dhlrs_process_testkit::repetitions;
use dhlrs_sim::{Cluster, Loss, NodeIndex};
use dhlrs_storage::{Fault, Vfs};
use dhlrs_store::{Forward, Mirroring, RuleConfig};
use dhlrs_wire::{Delivery, RefusalKind, Revision};

use crate::world::{World, set, watch};

const SYNC_MS: u64 = 5_000;
const SENSOR: NodeIndex = NodeIndex(0);
const GATEWAY: NodeIndex = NodeIndex(1);
const CENTRE: NodeIndex = NodeIndex(2);
const PLANT: &str = "gateway/p/plant";
const HOT: i64 = 90;
const RULES: &str = r#"
fact Reading(degrees: int) at "plant/readings.{name}"
fact Hot(name) key name

rule "hot"
when r: Reading(degrees >= 90)
then emit Hot(name: r.name)

rule "page"
when h: Hot()
then call page(name: h.name)
"#;

/// A sensor writes to a gateway with rules. A centre gets a forward from there, and has a mirror.
struct Plant {
    world: World,
    readings: u64,
}

impl Plant {
    fn new(seed: u64, window_changes: usize) -> Self {
        let mut cluster = Cluster::new(seed);
        let nodes = ["sensor/p", "gateway/p", "centre/p"]
            .map(|name| cluster.add_node(name))
            .to_vec();
        let wires = vec![
            cluster.connect(SENSOR, GATEWAY),
            cluster.connect(GATEWAY, CENTRE),
        ];
        for node in [GATEWAY, CENTRE] {
            cluster.defer_syncs(node, "plant", SYNC_MS);
            cluster.add_store(node, "plant", move |config| {
                config.logged = true;
                config.limits.window_changes_max = window_changes;
                config.forwards.extend((node == GATEWAY).then(|| Forward {
                    pattern: "**".parse().unwrap(),
                    to: "centre/p/plant".parse().unwrap(),
                }));
            });
        }
        let rule_config = RuleConfig {
            text: Some(RULES.to_owned()),
            ..RuleConfig::default()
        };
        cluster.add_rules(GATEWAY, "alarms", rule_config, |config| {
            config.logged = true
        });
        let mirroring = Mirroring::of(&PLANT.parse().unwrap());
        cluster.add_mirror(CENTRE, "copy", mirroring, |config| config.logged = true);
        cluster.run_for(1_000);
        Self {
            world: World {
                cluster,
                nodes,
                wires,
            },
            readings: 0,
        }
    }

    /// Writes a new reading, and returns its name once it is acknowledged.
    fn measure(&mut self, degrees: i64) -> String {
        self.readings += 1;
        let name = format!("r{}", self.readings);
        let edit = set(&format!("readings.{name}.degrees"), degrees);
        let call = self.world.cluster.write(SENSOR, PLANT, vec![edit], 30_000);
        self.world.written(call);
        name
    }

    fn restart(&mut self, node: NodeIndex, loss: Loss) {
        self.world.cluster.crash(node, loss);
        self.world.cluster.restart(node);
        self.world.cluster.run_for(3_000);
    }

    fn names(&self, node: NodeIndex, store: &str, path: &str) -> Vec<String> {
        let tree = self.world.cluster.published(node, store).unwrap();
        let bag = tree.node(&path.parse().unwrap());
        bag.iter()
            .flat_map(|bag| bag.children())
            .map(|child| child.label().to_string())
            .collect()
    }

    fn revision(&self, node: NodeIndex) -> Revision {
        self.world.cluster.status(node, "plant").unwrap().revision
    }
}

#[test]
fn power_cuts_at_both_ends_of_a_forward_take_no_more_than_promised() {
    let lost: usize = (0..repetitions(6, 500)).map(readings_lost_in_crashes).sum();
    assert!(lost > 0, "no power cut has met an unsynced reading");
}

fn readings_lost_in_crashes(seed: u64) -> usize {
    let mut plant = Plant::new(seed, [30, 10_000][seed as usize % 2]);
    let mut kept: Vec<(String, u64)> = Vec::new();
    let mut hot = BTreeSet::new();
    for _ in 0..6 {
        for _ in 0..plant.world.cluster.dice().roll(30) {
            let degrees = plant.world.cluster.dice().roll(100) as i64;
            let name = plant.measure(degrees);
            hot.extend((degrees >= HOT).then(|| name.clone()));
            kept.push((name, plant.world.cluster.now_ms()));
            let pause_ms = plant.world.cluster.dice().roll(700);
            plant.world.cluster.run_for(pause_ms);
        }
        let (cluster, before) = (&mut plant.world.cluster, kept.len());
        let victim = [GATEWAY, CENTRE][cluster.dice().bits() as usize % 2];
        let loss = [Loss::Process, Loss::Unsynced, Loss::Torn][cluster.dice().bits() as usize % 3];
        if cluster.dice().chance(50) {
            // The crash meets messages of the forward in flight.
            let arrived = |cluster: &Cluster| cluster.published(CENTRE, "plant").unwrap().len();
            let known = arrived(cluster);
            cluster.run_until(SYNC_MS, |cluster| arrived(cluster) > known);
        }
        let crash_ms = cluster.now_ms();
        let revision = plant.revision(GATEWAY);
        plant.restart(victim, loss);

        let may_lose = victim == GATEWAY && loss != Loss::Process;
        for (name, at_ms) in kept.split_off(plant.names(GATEWAY, "plant", "readings").len()) {
            assert!(
                may_lose && crash_ms - at_ms <= SYNC_MS,
                "seed {seed}: {name} is lost"
            );
            hot.remove(&name);
        }
        let next = plant.revision(GATEWAY);
        assert!(
            next.incarnation.continues(revision.incarnation),
            "seed {seed}"
        );
        assert!(next.number >= revision.number || may_lose, "seed {seed}");
        assert!(next != revision || kept.len() == before, "seed {seed}");
    }
    plant.world.cluster.run_for(90_000);

    let kept: Vec<String> = kept.into_iter().map(|(name, _)| name).collect();
    for (node, store) in [(GATEWAY, "plant"), (CENTRE, "plant"), (CENTRE, "copy")] {
        assert_eq!(
            plant.names(node, store, "readings"),
            kept,
            "seed {seed}: {store} of {node:?}"
        );
    }
    assert_eq!(
        plant.revision(CENTRE).number,
        kept.len() as u64,
        "seed {seed}"
    );
    assert_eq!(
        BTreeSet::from_iter(plant.names(GATEWAY, "alarms", "Hot")),
        hot,
        "seed {seed}"
    );
    let calls = format!("{:?}", plant.world.cluster.rule_calls());
    assert!(
        hot.iter().all(|name| calls.contains(&format!("{name:?}"))),
        "seed {seed}"
    );
    plant.world.nothing_is_broken();
    plant.readings as usize - kept.len()
}

#[test]
fn a_watch_does_not_resume_across_lost_revisions() {
    let mut plant = Plant::new(1, 10_000);
    let call = plant.world.cluster.watch(CENTRE, PLANT, watch(None, 100));
    plant.measure(1);
    plant.world.cluster.run_for(3 * SYNC_MS);
    plant.measure(2);
    plant.world.cluster.run_for(100);
    plant.restart(GATEWAY, Loss::Unsynced);
    plant.measure(3);
    plant.world.cluster.run_for(20_000);
    let last = plant.world.cluster.call(call).unwrap().deliveries.last();
    assert!(
        matches!(last, Some(Delivery::Ended(why)) if matches!(why.kind(), RefusalKind::Compacted { .. })),
        "{last:?}"
    );
}

#[test]
fn cursors_and_the_progress_of_rules_force_no_sync() {
    let mut plant = Plant::new(2, 10_000);
    plant.measure(1);
    plant.world.cluster.run_for(3 * SYNC_MS);
    let disk = plant.world.cluster.disk(GATEWAY).unwrap().clone();
    let before = disk.counts().syncs;
    for _ in 0..40 {
        plant.measure(1);
        plant.world.cluster.run_for(SYNC_MS / 10);
    }
    let syncs = disk.counts().syncs - before;
    assert!((4..=5).contains(&syncs), "{syncs}");
}

#[test]
fn a_failing_disk_takes_no_acknowledged_reading() {
    for fault in [Fault::Full, Fault::Io, Fault::ShortWrite, Fault::Sync] {
        for operation in 1..=10 {
            let mut plant = Plant::new(operation, 10_000);
            let mut names = vec![plant.measure(1), plant.measure(2)];
            let disk = plant.world.cluster.disk(GATEWAY).unwrap();
            disk.fail(disk.counts().operations + operation, fault);
            names.push(plant.measure(3));
            plant.world.cluster.run_for(3 * SYNC_MS);
            plant.restart(GATEWAY, Loss::Unsynced);
            assert_eq!(
                plant.names(GATEWAY, "plant", "readings"),
                names,
                "{fault:?} at {operation}"
            );
        }
    }
}
