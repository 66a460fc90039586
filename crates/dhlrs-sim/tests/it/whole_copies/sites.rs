//! A source with a forward to each of its targets, and the faults that they meet.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use dhlrs_clock::Time;
use dhlrs_sim::{Cluster, Dice, Happening, Loss, NodeIndex, WireId};
use dhlrs_storage::MemoryVfs;
use dhlrs_store::{BACKLOG_BYTES_MAX, Check, Forward, ForwardMode, OutletOptions, Spool, Store};
use dhlrs_wire::{BacklogAction, ProblemKind, Request};

use crate::whole_copies::documents::content;

pub(super) const STORE: &str = "s";
const FORWARDS: [(&str, ForwardMode); 3] = [
    ("orders.*", ForwardMode::Plain),
    ("orders.**", ForwardMode::Plain),
    ("orders.**", ForwardMode::Exact),
];

/// The index of a forward and of its target.
#[derive(Clone, Copy, Debug)]
pub(super) struct TargetIndex(usize);

pub(super) struct Sites {
    pub(super) cluster: Cluster,
    pub(super) source: NodeIndex,
    spool: Arc<MemorySpool>,
    /// The targets, in the order in which their forwards begin.
    targets: Vec<Target>,
    begun_forwards: usize,
}

struct Target {
    node: NodeIndex,
    wire: WireId,
    pattern: &'static str,
    mode: ForwardMode,
    refuses_large_orders: bool,
    was_replaced: bool,
}

impl Sites {
    pub(super) fn new(seed: u64) -> Self {
        let mut cluster = Cluster::new(seed);
        let source = cluster.add_node("shop/p");
        let mut forwards = FORWARDS;
        forwards.rotate_left(usize::try_from(seed % 3).unwrap());
        let add = |(at, (pattern, mode))| {
            let node = cluster.add_node(&format!("t{at}/p"));
            cluster.add_store(node, STORE, |config| config.logged = true);
            Target {
                node,
                wire: cluster.connect(source, node),
                pattern,
                mode,
                refuses_large_orders: (seed >> 2 >> at) & 1 == 1,
                was_replaced: false,
            }
        };
        let targets = forwards.into_iter().enumerate().map(add).collect();
        let mut sites = Self {
            cluster,
            source,
            spool: Arc::default(),
            targets,
            begun_forwards: 0,
        };
        sites.restart_source(Loss::Process);
        for target in sites.targets() {
            sites.restart_target(target, Loss::Process);
        }
        sites.cluster.run_for(500);
        sites
    }

    pub(super) fn targets(&self) -> impl Iterator<Item = TargetIndex> + use<> {
        (0..self.targets.len()).map(TargetIndex)
    }

    pub(super) fn disturb(&mut self, dice: &mut Dice) {
        let index = *dice.pick(&Vec::from_iter(self.targets())).unwrap();
        let loss = *dice
            .pick(&[Loss::Process, Loss::Unsynced, Loss::Torn])
            .unwrap();
        let target = &mut self.targets[index.0];
        match dice.roll(12) {
            0..3 => {
                self.begun_forwards = FORWARDS.len().min(self.begun_forwards + 1);
                self.restart_source(loss);
            }
            3 => self.restart_source(loss),
            4 | 5 => self.restart_target(index, loss),
            6 | 7 => {
                target.refuses_large_orders ^= true;
                self.restart_target(index, loss);
            }
            8 => {
                target.was_replaced = true;
                self.cluster.crash(target.node, loss);
                self.cluster.replace_disk(target.node, &MemoryVfs::new());
                self.restart_target(index, loss);
            }
            9 => self.cluster.cut(target.wire),
            _ => self.cluster.heal(target.wire),
        }
    }

    pub(super) fn begin_all_forwards(&mut self) {
        if self.begun_forwards < FORWARDS.len() {
            self.begun_forwards = FORWARDS.len();
            self.restart_source(Loss::Process);
        }
    }

    pub(super) fn heal(&mut self) {
        for target in &self.targets {
            self.cluster.heal(target.wire);
        }
    }

    pub(super) fn accept_all_records(&mut self) {
        for index in self.targets() {
            let target = &mut self.targets[index.0];
            if std::mem::take(&mut target.refuses_large_orders) {
                self.restart_target(index, Loss::Process);
            }
        }
    }

    /// Only an exact forward refills a replaced target by itself.
    pub(super) fn may_need_repair(&self, index: TargetIndex) -> bool {
        let target = &self.targets[index.0];
        target.was_replaced && target.mode != ForwardMode::Exact
    }

    pub(super) fn repair(&mut self, index: TargetIndex) {
        let request = Request::Backlogs {
            action: BacklogAction::Repair,
            target: Some(self.address(index)),
        };
        let name = self.cluster.name(self.source);
        self.cluster
            .request(self.source, &name, Some(STORE), request, 5_000);
    }

    /// Returns the gap that the source lists, and the gap that the target lists.
    pub(super) fn gaps(&mut self, index: TargetIndex) -> [Option<String>; 2] {
        let address = self.address(index);
        [self.source, self.targets[index.0].node].map(|node| {
            let problems = self.store(node).problems(Time::default()).into_iter();
            let gaps = problems.filter(|problem| problem.kind == ProblemKind::ForwardGap);
            gaps.map(|gap| gap.message)
                .find(|message| message.contains(&address))
        })
    }

    #[track_caller]
    pub(super) fn assert_equal(&mut self, index: TargetIndex, seed: u64) {
        let Target {
            node,
            pattern,
            mode,
            ..
        } = self.targets[index.0];
        let sent = content(&self.cluster, self.source, "orders");
        let received = content(&self.cluster, node, "in");
        let mut received = received.lines();
        for line in sent.lines().map(Some).chain([None]) {
            let case = format_args!("seed {seed}, {mode:?} {pattern} to {index:?}");
            assert_eq!(line, received.next(), "{case}");
        }
        for happening in self.cluster.take_happenings() {
            assert!(!matches!(happening, Happening::Broken(..)), "{happening:?}");
        }
    }

    fn address(&self, index: TargetIndex) -> String {
        let node = self.cluster.name(self.targets[index.0].node);
        format!("{node}/{STORE}/in")
    }

    fn restart_source(&mut self, loss: Loss) {
        let begun = self.targets().take(self.begun_forwards);
        let forwards = Vec::from_iter(begun.map(|index| Forward {
            pattern: self.targets[index.0].pattern.parse().unwrap(),
            to: self.address(index).parse().unwrap(),
        }));
        self.cluster.crash(self.source, loss);
        self.cluster.add_store(self.source, STORE, move |config| {
            config.logged = true;
            config.limits.window_changes_max = 12;
            config.forwards.clone_from(&forwards);
        });
        self.cluster.restart(self.source);
        let begun = &self.targets[..self.begun_forwards];
        let options = OutletOptions {
            modes: begun.iter().map(|target| target.mode).collect(),
            records: vec![None; begun.len()],
            spool: Some(self.spool.clone()),
            spooled: self.spool.0.lock().unwrap().keys().cloned().collect(),
            ..no_outlets()
        };
        self.store(self.source).configure_outlets(options);
    }

    fn restart_target(&mut self, index: TargetIndex, loss: Loss) {
        let target = &self.targets[index.0];
        let node = target.node;
        let check = Check::parse("in.*", "total < 70").unwrap();
        let checks = Vec::from_iter(target.refuses_large_orders.then_some(check));
        self.cluster.crash(node, loss);
        self.cluster.restart(node);
        self.store(node).set_checks(checks).unwrap();
        self.store(node).configure_outlets(no_outlets());
    }

    fn store(&mut self, node: NodeIndex) -> &mut Store {
        let engine = self.cluster.engine_mut(node).unwrap();
        engine.store_mut(&STORE.parse().unwrap()).unwrap()
    }
}

fn no_outlets() -> OutletOptions {
    OutletOptions {
        backlog_bytes_max: BACKLOG_BYTES_MAX,
        modes: Vec::new(),
        records: Vec::new(),
        starting_now: Vec::new(),
        paused: 0,
        spares_unknown: false,
        topics: Vec::new(),
        spool: None,
        spooled: Vec::new(),
        room_bytes: None,
    }
}

/// The spool of the source. Its files survive each crash.
#[derive(Debug, Default)]
struct MemorySpool(Mutex<BTreeMap<String, Vec<u8>>>);

impl Spool for MemorySpool {
    fn write(&self, name: &str, bytes: &[u8]) -> Result<(), String> {
        self.0.lock().unwrap().insert(name.into(), bytes.into());
        Ok(())
    }

    fn read(&self, name: &str) -> Result<Option<Vec<u8>>, String> {
        Ok(self.0.lock().unwrap().get(name).cloned())
    }

    fn remove(&self, names: &[String]) -> Result<(), String> {
        let mut files = self.0.lock().unwrap();
        files.retain(|name, _| !names.contains(name));
        Ok(())
    }

    fn room_bytes(&self) -> Option<i64> {
        None
    }
}
