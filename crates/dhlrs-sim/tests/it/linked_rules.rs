//! Random rules on several nodes, linked by mirrors, conclude what one engine with all facts would.

mod oracle;

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Edit, Snapshot};
use dhlrs_engine::CallId;
use dhlrs_process_testkit::repetitions;
use dhlrs_sim::{Cluster, Fate, Happening, Loss, NodeIndex, Weather, WireId};
use dhlrs_store::{Mirroring, RuleConfig};

use oracle::{History, Join, Rows, Source, numbers, rows};

/// The seeds of the short run. They must find each planted fault; if a change of timing ends that, choose others.
const SEEDS: [u64; 8] = [3, 2, 10, 17, 0, 1, 4, 5];
const KEYS: u64 = 5;
/// The limit of the rules. At rest, each of up to four mirrors on the way adds 2 s.
const FRESH_MS: u64 = 12_000;
/// The time from a step of the rules to its publication, and from a question to its answer.
const SLACK_MS: u64 = 500;

/// A store of a node.
type NodeStore = (usize, String);

struct Run {
    cluster: Cluster,
    nodes: Vec<NodeIndex>,
    wires: Vec<WireId>,
    /// The source of the bag `Out` or `in` in each store.
    sources: BTreeMap<NodeStore, Source>,
    /// The original and the path of each mirror.
    mirrors: BTreeMap<NodeStore, (NodeStore, &'static str)>,
    published: BTreeMap<NodeStore, Vec<Rows>>,
    history: History,
    /// The calls that readers have seen.
    logged: BTreeSet<String>,
    /// For each node, when its last stop began and ended. It may publish at the end what it has done at the beginning.
    stops_ms: Vec<(u64, u64)>,
    /// The last write of each node.
    writes: BTreeMap<usize, CallId>,
}

impl Run {
    fn new(seed: u64) -> Self {
        let mut cluster = Cluster::new(seed);
        let count = cluster.dice().between(2, 5) as usize;
        let nodes: Vec<_> = (0..count)
            .map(|n| cluster.add_node(&format!("n{n}/p")))
            .collect();
        let mut wires = Vec::new();
        for at in 1..count {
            let other = cluster.dice().roll(at as u64) as usize;
            wires.push(cluster.connect(nodes[at], nodes[other]));
        }
        Self {
            cluster,
            nodes,
            wires,
            sources: BTreeMap::new(),
            mirrors: BTreeMap::new(),
            published: BTreeMap::new(),
            history: History::default(),
            logged: BTreeSet::new(),
            writes: BTreeMap::new(),
            stops_ms: vec![(0, 0); count],
        }
    }

    fn roll(&mut self, below: usize) -> usize {
        self.cluster.dice().roll(below as u64) as usize
    }

    fn add_facts(&mut self) -> Result<(), String> {
        for at in 0..self.nodes.len() {
            let window = *self.cluster.dice().pick(&[3, 1_000]).unwrap();
            self.cluster
                .add_store(self.nodes[at], "facts", move |config| {
                    config.logged = true;
                    config.limits.window_changes_max = window;
                });
            self.sources
                .insert((at, "facts".to_owned()), Source::Facts(at));
            self.pass(100)?;
            (0..8).try_for_each(|_| self.write(at))?;
        }
        self.pass(500)?;
        self.history.forget_before(self.cluster.now_ms());
        Ok(())
    }

    /// Gives a node rules over two stores: its own facts, or mirrors of any stores of earlier nodes.
    fn add_rules(&mut self, at: usize) {
        let [(a, left), (b, right)] = ["a", "b"].map(|name| {
            if self.roll(4) == 0 {
                return ("facts".to_owned(), Source::Facts(at));
            }
            let earlier = self.sources.keys().filter(|(node, _)| *node < at);
            let earlier: Vec<NodeStore> = earlier.cloned().collect();
            // Often the last one, which makes long chains.
            let place = (self.roll(2 * earlier.len())).min(earlier.len() - 1);
            let original = earlier[place].clone();
            let source = self.sources[&original].clone();
            let path = ["", source.bag()][self.roll(2)];
            let address = format!("n{}/p/{}/{path}", original.0, original.1);
            let mirroring =
                Mirroring::of(&address.parse().unwrap()).every_ms([0, 0, 300][self.roll(3)]);
            let is_logged = self.roll(4) > 0;
            (self.cluster).add_mirror(self.nodes[at], name, mirroring, move |own| {
                own.logged = is_logged
            });
            self.mirrors.insert((at, name.to_owned()), (original, path));
            self.sources.insert((at, name.to_owned()), source.clone());
            (name.to_owned(), source)
        });
        let (join, least) = (
            [Join::Sum, Join::Without, Join::NotAbove][self.roll(3)],
            self.roll(5) as i64,
        );
        let (condition, value) = match join {
            Join::Sum => ("b: B(k == a.k, v >= 0)", "a.v + b.v"),
            Join::Without => ("not B(k == a.k, v >= 0)", "a.v"),
            Join::NotAbove => ("not B(k == a.k, v > a.v)", "a.v"),
        };
        let text = format!(
            r#"fact A(v: int) at "{a}/{}.{{k}}" fresh {FRESH_MS}ms
               fact B(v: int) at "{b}/{}.{{k}}" fresh {FRESH_MS}ms
               fact Out(k, v) key k
               rule "join" when a: A(v >= {least}) {condition} then emit Out(k: a.k, v: {value})
               rule "tell" per o, o.v when o: Out() then call tell(k: o.k, v: o.v)"#,
            left.bag(),
            right.bag()
        );
        let rule_config = RuleConfig {
            text: Some(text),
            ..RuleConfig::default()
        };
        (self.cluster).add_rules(self.nodes[at], "out", rule_config, |config| {
            config.logged = true
        });
        let source = Source::Rule(join, least, Box::new([left, right]));
        self.sources.insert((at, "out".to_owned()), source);
    }

    /// A node has one write at a time, so that each of its revisions is published.
    fn write(&mut self, at: usize) -> Result<(), String> {
        let last = self
            .writes
            .get(&at)
            .and_then(|call| self.cluster.call(*call));
        if last.is_some_and(|call| call.fate == Fate::Open) {
            return Ok(());
        }
        let dice = self.cluster.dice();
        let [key, other] = [(); 2].map(|()| format!("k{}", dice.roll(KEYS)));
        let [bag, other_bag] = [(); 2].map(|()| *dice.pick(&["in", "in", "in", "aside"]).unwrap());
        let (path, value) = (
            format!("{bag}.{key}").parse().unwrap(),
            dice.roll(20) as i64,
        );
        let edit = match dice.roll(20) {
            0..=3 => Edit::Remove { path },
            4 => Edit::Rename {
                path,
                label: other.parse().unwrap(),
            },
            5 => Edit::Move {
                path,
                to: format!("{other_bag}.{other}").parse().unwrap(),
                position: None,
            },
            6 => Edit::SetAttributes {
                path,
                attributes: [(other.parse().unwrap(), value.into())]
                    .into_iter()
                    .collect(),
            },
            7 if value < 5 => Edit::Remove {
                path: bag.parse().unwrap(),
            },
            _ => Edit::set(format!("{bag}.{key}.v").parse().unwrap(), value),
        };
        let call = (self.cluster).write(
            self.nodes[at],
            &format!("n{at}/p/facts"),
            vec![edit.into()],
            5_000,
        );
        self.writes.insert(at, call);
        self.pass(3)
    }

    fn write_for(&mut self, duration_ms: u64) -> Result<(), String> {
        for _ in 0..6 {
            for _ in 0..self.roll(5) {
                let at = self.roll(self.nodes.len());
                self.write(at)?;
            }
            self.pass(duration_ms / 6)?;
        }
        Ok(())
    }

    /// One fault, with writes during it and after it.
    fn storm(&mut self) -> Result<(), String> {
        let (at, wire) = (self.roll(self.nodes.len()), self.roll(self.wires.len()));
        let (node, wire, began_ms) = (self.nodes[at], self.wires[wire], self.cluster.now_ms());
        let fault = self.roll(7);
        match fault {
            0 => {
                let loss = [Loss::Process, Loss::Unsynced, Loss::Torn][self.roll(3)];
                self.cluster.crash(node, loss);
            }
            1 => self.cluster.pause(node),
            2 | 3 => self.cluster.cut(wire),
            4 => self.cluster.go_dead(wire, at % 2),
            5 => self.cluster.set_weather(wire, Weather::rough()),
            _ => self.cluster.skew(node, [-90_000, 90_000][at % 2]),
        }
        let duration_ms = [60, 3_000, 40_000][self.roll(3)];
        self.write_for(duration_ms)?;
        if fault < 2 {
            let (earlier_ms, ended_ms) = self.stops_ms[at];
            let began_ms = if began_ms < ended_ms + SLACK_MS {
                earlier_ms
            } else {
                began_ms
            };
            self.stops_ms[at] = (began_ms, self.cluster.now_ms());
        }
        self.cluster.restart(node);
        self.cluster.resume(node);
        self.cluster.heal(wire);
        self.cluster.set_weather(wire, Weather::default());
        let duration_ms = [12, 600, 9_000][self.roll(3)];
        self.write_for(duration_ms)
    }

    /// Lets time pass, and judges each tree that is published.
    fn pass(&mut self, duration_ms: u64) -> Result<(), String> {
        let until_ms = self.cluster.now_ms() + duration_ms;
        loop {
            for happening in self.cluster.take_happenings() {
                match happening {
                    Happening::Published {
                        node, store, tree, ..
                    } => self.judge((node.0, store.to_string()), &tree)?,
                    Happening::Broken(_, what) => return Err(what),
                    _ => {}
                }
            }
            if !self.cluster.step(until_ms) {
                return Ok(());
            }
        }
    }

    fn judge(&mut self, place: NodeStore, tree: &Snapshot) -> Result<(), String> {
        let (now_ms, shown) = (self.cluster.now_ms(), rows(tree));
        if let Some((original, path)) = self.mirrors.get(&place) {
            // The snapshot of a mirror without a copy is empty, and it refuses reads.
            let status = self.cluster.status(self.nodes[place.0], &place.1);
            if shown.is_empty() && status.is_some_and(|own| own.state.starts_with("incomplete")) {
                return Ok(());
            }
            let part = |all: &Rows| all.iter().filter(|row| row.0.starts_with(path)).eq(&shown);
            if !self
                .published
                .get(original)
                .is_some_and(|all| all.iter().rev().any(part))
            {
                return Err(format!(
                    "{place:?} shows a state that {original:?} has never published: {shown:?}"
                ));
            }
        } else if place.1 == "facts" {
            self.history.note(place.0, now_ms, numbers(tree, "in"));
        } else {
            self.judge_rules(&place, tree)?;
        }
        self.published.entry(place).or_default().push(shown);
        Ok(())
    }

    fn judge_rules(&mut self, place: &NodeStore, tree: &Snapshot) -> Result<(), String> {
        let source = &self.sources[place];
        for (key, value) in numbers(tree, "Out") {
            if !self
                .history
                .possible(source, &key, 0)
                .contains(&Some(value))
            {
                return Err(format!(
                    "{place:?} concludes {key} = {value} from facts that have never been"
                ));
            }
        }
        let (now_ms, (began_ms, ended_ms)) = (self.cluster.now_ms(), self.stops_ms[place.0]);
        let logged_ms = if now_ms < ended_ms + SLACK_MS {
            began_ms
        } else {
            now_ms
        };
        let pending = tree.node(&"pending.tell".parse().unwrap());
        for call in pending.iter().flat_map(|bag| bag.children()) {
            if self.logged.insert(call.label().to_string()) {
                let argument = |name| call.child(name).and_then(|own| own.value()).unwrap();
                let (key, value) = (argument("k").to_string(), argument("v").as_int());
                let since_ms = logged_ms.saturating_sub(FRESH_MS + SLACK_MS);
                if !self
                    .history
                    .possible(source, &key, since_ms)
                    .contains(&value)
                {
                    return Err(format!(
                        "{place:?} reacts to {key} = {value:?} on facts that are too old"
                    ));
                }
            }
        }
        Ok(())
    }

    fn judge_at_rest(&self) -> Result<(), String> {
        for (place, source) in &self.sources {
            let tree = self
                .cluster
                .published(self.nodes[place.0], &place.1)
                .unwrap();
            let (shown, expected) = (numbers(tree, source.bag()), self.history.present(source));
            if shown != expected {
                return Err(format!(
                    "{place:?} ends with {shown:?}, and one engine with {expected:?}"
                ));
            }
            if place.1 != "out" {
                continue;
            }
            let count = |bag: &str| {
                tree.node(&bag.parse().unwrap())
                    .map_or(0, |own| own.children().count())
            };
            // Rules that read no mirror have started over existing facts, and hold those matches.
            let has_mirror = self.mirrors.keys().any(|(node, _)| *node == place.0);
            let held = if has_mirror { 0 } else { count("old.tell") };
            if count("fired.tell") + count("pending.tell") + held < expected.len() {
                return Err(format!("{place:?} has not reacted to all of {expected:?}"));
            }
        }
        Ok(())
    }
}

/// Returns the number of calls, or the first fault that the oracle finds.
fn run(seed: u64) -> Result<usize, String> {
    let mut run = Run::new(seed);
    run.add_facts()?;
    (1..run.nodes.len()).for_each(|at| run.add_rules(at));
    for _ in 0..8 {
        run.storm()?;
    }
    // A question that was lost fails after 30 s.
    run.pass(60_000)?;
    run.judge_at_rest()?;
    Ok(run.logged.len())
}

fn engines_equal_one(seeds: impl Iterator<Item = u64> + Clone) {
    let least = 5 * seeds.clone().count();
    let calls = seeds.map(|seed| run(seed).unwrap_or_else(|fault| panic!("seed {seed}: {fault}")));
    assert!(calls.sum::<usize>() > least);
}

#[test]
fn several_engines_equal_one() {
    engines_equal_one(SEEDS.into_iter().take(repetitions(3, SEEDS.len())));
}

#[test]
#[ignore = "takes minutes"]
fn several_engines_equal_one_for_2000_seeds() {
    engines_equal_one(0..2_000);
}

#[cfg(feature = "_planted-faults")]
#[test]
fn planted_faults_are_found() {
    use dhlrs_store::MirrorFault;

    for (fault, finding) in [
        (MirrorFault::IncompleteIsEmpty, "facts that have never been"),
        (MirrorFault::SinceTooHigh, "has never published"),
        (MirrorFault::OldPathKept, "has never published"),
        (MirrorFault::SourceAgeIgnored, "too old"),
        (MirrorFault::AgeTooEarly, "too old"),
    ] {
        fault.plant();
        let seed = SEEDS
            .into_iter()
            .position(|seed| run(seed).is_err_and(|found| found.contains(finding)));

        assert!(seed.is_some(), "{fault:?}");
    }
}
