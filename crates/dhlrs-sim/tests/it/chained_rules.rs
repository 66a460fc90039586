//! Rules that are split over several stores make the calls of one store.

mod program;

use std::collections::BTreeMap;
use std::ops::Range;

use dhlrs_bag::Edit;
use dhlrs_process_testkit::repetitions;
use dhlrs_sim::{Cluster, Happening, Loss, NodeIndex};
use dhlrs_store::{Mirroring, RuleConfig};

use crate::world::set;
use program::{Calls, Program, Row, STORED, TYPES};

struct Run {
    cluster: Cluster,
    node: NodeIndex,
    program: Program,
    /// The store of each stored type.
    homes: [&'static str; STORED],
    /// The transactions of each store, and the number of those that it has published.
    written: BTreeMap<&'static str, (Vec<Vec<Row>>, usize)>,
}

impl Run {
    fn new(seed: u64, homes: [&'static str; STORED]) -> Self {
        let mut cluster = Cluster::new(seed);
        let node = cluster.add_node("a/p");
        let program = Program::new(|below| cluster.dice().roll(below as u64) as usize);
        let written = BTreeMap::from(homes.map(|store| (store, (Vec::new(), 0))));
        for store in written.keys() {
            cluster.add_store(node, store, |config| config.logged = true);
        }
        Self {
            cluster,
            node,
            program,
            homes,
            written,
        }
    }

    fn add_rules(&mut self, node: NodeIndex, store: &str, text: String, is_logged: bool) {
        let rule_config = RuleConfig {
            text: Some(text),
            ..RuleConfig::default()
        };
        self.cluster
            .add_rules(node, store, rule_config, move |config| {
                config.logged = is_logged
            });
        self.pass(200);
    }

    fn text(&self, made: Range<usize>, function: &str) -> String {
        self.program.text(made, function, |fact| {
            self.program
                .maker(fact)
                .unwrap_or_else(|| self.homes[fact].to_owned())
        })
    }

    fn add_parts(&mut self, logged_percent: u64) {
        for (number, part) in self.program.parts.clone().into_iter().enumerate() {
            let is_logged = self.cluster.dice().chance(logged_percent);
            self.add_rules(
                self.node,
                &format!("r{number}"),
                self.text(part, "split"),
                is_logged,
            );
        }
    }

    /// Most transactions come before the rules have published the one before.
    fn write(&mut self, transactions: usize) {
        for _ in 0..transactions {
            let dice = self.cluster.dice();
            let mut row = || {
                (
                    dice.roll(STORED as u64) as usize,
                    format!("k{}", dice.roll(2)),
                    dice.roll(6) as i64 - 2,
                )
            };
            let mut rows = vec![row(), row()];
            let store = self.homes[rows[0].0];
            rows.retain(|row| self.homes[row.0] == store);
            let edits = rows.iter().map(|(fact, key, value)| match value {
                0.. => set(&format!("T{fact}.{key}.v"), *value),
                _ => Edit::Remove {
                    path: format!("T{fact}.{key}").parse().unwrap(),
                }
                .into(),
            });
            let (sent, _) = self.written.get_mut(store).unwrap();
            let edits = edits.chain([set("count", sent.len() as i64 + 1)]).collect();
            sent.push(rows);
            let pause_ms = *dice.pick(&[0, 0, 1, 3, 40]).unwrap();
            self.cluster
                .write(self.node, &format!("a/p/{store}"), edits, 5_000);
            self.pass(pause_ms);
        }
    }

    /// Lets time pass. The model takes the transactions in the order in which they are published.
    fn pass(&mut self, duration_ms: u64) {
        self.cluster.run_for(duration_ms);
        for happening in self.cluster.take_happenings() {
            match happening {
                Happening::Published { store, tree, .. }
                    if let Some((sent, known)) = self.written.get_mut(store.as_str()) =>
                {
                    let count = tree
                        .get("count")
                        .map_or(0, |count| count.as_int().unwrap() as usize);
                    sent[std::mem::replace(known, count)..count]
                        .iter()
                        .for_each(|rows| self.program.apply(rows));
                }
                Happening::Broken(_, what) => panic!("{what}"),
                _ => {}
            }
        }
    }

    fn calls(&mut self, function: &str) -> Calls {
        self.pass(70_000);
        let mut calls = Calls::new();
        for call in self
            .cluster
            .rule_calls()
            .iter()
            .filter(|call| call.function == function)
        {
            let [fact, key, value] = [0, 1, 2].map(|place| &call.arguments[place].1);
            let row = (
                fact.as_int().unwrap() as usize,
                key.to_string(),
                value.as_int().unwrap(),
            );
            calls.entry(row).or_default().insert(call.key.clone());
        }
        calls
    }

    /// Checks that only ended matches lack a call. Returns the numbers of calls and of matches.
    fn check_no_false_call(&mut self, seed: u64) -> (usize, usize) {
        let calls = self.calls("split");
        assert_eq!(
            (
                self.program.additional(&calls),
                self.program.missing(&calls)
            ),
            (None, None),
            "seed {seed}"
        );
        (
            calls.values().map(|keys| keys.len()).sum(),
            self.program.beginnings.values().sum(),
        )
    }
}

fn is_like_one_store(seed: u64) -> bool {
    let mut run = Run::new(seed, ["x", "x", "y"]);
    run.add_parts(75);
    run.add_rules(run.node, "all", run.text(STORED..TYPES, "one"), true);
    run.write(30);
    let [one, split] = ["one", "split"].map(|function| run.calls(function));
    assert!(
        run.written
            .values()
            .all(|(sent, known)| sent.len() == *known)
    );
    assert!(run.program.has_exactly(&one), "seed {seed}");
    run.program.has_exactly(&split)
}

fn through_crashes(seed: u64) -> (usize, usize) {
    let mut run = Run::new(seed, ["x"; STORED]);
    run.add_parts(100);
    for loss in [Loss::Process, Loss::Unsynced, Loss::Torn] {
        run.write(10);
        run.cluster.crash(run.node, loss);
        run.cluster.restart(run.node);
        run.pass(500);
        run.written
            .values_mut()
            .for_each(|(sent, known)| sent.truncate(*known));
    }
    run.check_no_false_call(seed)
}

/// The first rule store emits the facts beside its conclusions, and one mirror brings both to the other stores.
fn across_nodes(seed: u64) -> (usize, usize) {
    let mut run = Run::new(seed, ["x", "x", "y"]);
    let parts = run.program.parts.clone();
    let mut first = run.text(parts[0].clone(), "split");
    for (fact, home) in run.homes.iter().enumerate() {
        first += &format!(
            r#"fact In{fact}(v) at "{home}/T{fact}.{{k}}"
               fact Fact{fact}(k, v) key k
               rule "fact {fact}" when i: In{fact}() then emit Fact{fact}(k: i.k, v: i.v)
            "#
        );
    }
    run.add_rules(run.node, "r0", first, true);
    let far = run.cluster.add_node("b/p");
    let wire = run.cluster.connect(far, run.node);
    run.cluster.add_mirror(
        far,
        "r0",
        Mirroring::of(&"a/p/r0".parse().unwrap()),
        |config| config.logged = true,
    );
    for (number, part) in parts.into_iter().enumerate().skip(1) {
        let text = run
            .text(part, "split")
            .replace("x/T", "r0/Fact")
            .replace("y/T", "r0/Fact");
        run.add_rules(far, &format!("r{number}"), text, true);
    }
    run.write(20);
    run.cluster.cut(wire);
    run.write(5);
    run.cluster.heal(wire);
    run.pass(1_000);
    run.write(10);
    run.check_no_false_call(seed)
}

fn laws_hold(seeds: Range<u64>) {
    assert_eq!(seeds.clone().find(|seed| !is_like_one_store(*seed)), None);
    for (law, least_percent) in [(through_crashes as fn(_) -> _, 95), (across_nodes, 40)] {
        let (calls, matches) = seeds
            .clone()
            .map(law)
            .fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1));
        assert!(
            100 * calls > least_percent * matches,
            "{calls} calls for {matches} matches"
        );
    }
}

#[test]
fn split_rules_make_the_calls_of_one_store() {
    laws_hold(0..repetitions(4, 8));
}

/// With this seed, a store reads two rule stores but not their source, and opens last after a crash.
#[test]
fn an_indirect_source_aligns_two_rule_stores_from_the_start() {
    through_crashes(43);
}

#[test]
#[ignore = "takes minutes"]
fn split_rules_make_the_calls_of_one_store_for_500_seeds() {
    laws_hold(0..500);
}

#[cfg(feature = "_planted-faults")]
#[test]
fn rules_that_do_not_wait_for_each_other_are_found() {
    dhlrs_store::MirrorFault::RulesOutOfStep.plant();
    assert!(!(0..8).all(is_like_one_store));
}
