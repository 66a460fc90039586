//! Four replicas write to one bag node under random partitions, restarts, backups, Marks and evictions.

use dhlrs_bag::Value;
use dhlrs_policy::Sibling;
use dhlrs_wire::{ControlRequest, DraftsRequest, Extra, Request};

use crate::bench::{Bench, intent, local, path, resolvers, set};
use crate::mesh::{Mesh, key};
use crate::policy_oracle::{Known, Oracle, Shown, User};
use crate::rooted::let_the_root_mark;

const REPLICAS: usize = 4;
const ALL: [usize; REPLICAS] = [0, 1, 2, 3];
const STEPS: usize = 60;
const POLICIES: [&str; 5] = ["max", "min", "first", "all", "own"];

type Backup = (Vec<Vec<u8>>, Option<(Vec<Vec<u8>>, usize)>, Known);

struct History {
    mesh: Mesh,
    random: blake3::OutputReader,
    is_rooted: bool,
    oracle: Oracle,
    users: [User; REPLICAS],
    backups: [Option<Backup>; REPLICAS],
    story: Vec<String>,
}

/// It depends on the order of the values, and may decline.
fn first_odd(values: &[Sibling]) -> Option<Value> {
    let mut numbers = values.iter().filter_map(|own| own.value.as_int());
    numbers.find(|number| number % 2 != 0).map(Value::Int)
}

fn shown(node: &Bench) -> Shown {
    let Some(node) = node.store.published().node(&path("a.x")) else {
        return Shown::Missing;
    };
    match (node.stored_value(), node.attributes().get("conflict")) {
        (Some(Value::Null), None) => Shown::Null,
        (Some(Value::Int(number)), None) => Shown::Number(*number),
        (Some(Value::List(list)), Some(Value::Int(count)))
            if *count == list.items().len() as i64 =>
        {
            Shown::Conflict(list.items().iter().filter_map(Value::as_int).collect())
        }
        other => panic!("{other:?}"),
    }
}

impl History {
    fn new(seed: u64, is_rooted: bool) -> Self {
        let window = (seed.is_multiple_of(3)).then_some(6);
        let mut history = Self {
            mesh: match is_rooted {
                true => Mesh::with_root(4, window),
                false => Mesh::with_window(4, window),
            },
            random: blake3::Hasher::new()
                .update(&seed.to_le_bytes())
                .finalize_xof(),
            is_rooted,
            oracle: Oracle::default(),
            users: Default::default(),
            backups: Default::default(),
            story: Vec::new(),
        };
        for at in ALL {
            history.restart(at);
        }
        history.meet(&ALL);
        history
    }

    fn below(&mut self, end: usize) -> usize {
        let mut bytes = [0; 2];
        self.random.fill(&mut bytes);
        usize::from(u16::from_le_bytes(bytes)) % end
    }

    fn choose(&mut self, weights: &[(&'static str, usize)]) -> &'static str {
        let all = weights
            .iter()
            .flat_map(|(name, weight)| vec![*name; *weight]);
        let all: Vec<&str> = all.collect();
        all[self.below(all.len())]
    }

    /// The last replica gets and loses its function from start to start.
    fn restart(&mut self, at: usize) {
        let mut config = self.mesh.config(at as u8 + 1);
        self.random.fill(&mut config.entropy);
        self.users[at].own_adds.clear();
        self.users[at].lacks_own = at == 3 && self.below(2) == 0;
        let node = &mut self.mesh.nodes[at];
        node.policies = Default::default();
        if !self.users[at].lacks_own {
            node.policies.insert("own", first_odd).unwrap();
        }
        node.restart_as(config, resolvers());
    }

    fn meet(&mut self, line: &[usize]) {
        self.mesh.meet(line);
        let known: Known = line
            .iter()
            .flat_map(|at| self.users[*at].known.clone())
            .collect();
        line.iter()
            .for_each(|at| self.users[*at].known.clone_from(&known));
    }

    fn step(&mut self, action: &str, at: usize) -> Result<(), String> {
        let (number, other) = (
            self.below(40) as i64 - 9,
            (at + 1 + self.below(3)) % REPLICAS,
        );
        let number = if number == 0 { 31 } else { number };
        let policy = POLICIES.get(self.below(7)).copied();
        self.story
            .push(format!("{at} {action} {number} {other} {policy:?}"));
        // All clocks agree, so that a later edit has a greater stamp.
        self.mesh.nodes.iter_mut().for_each(|node| node.pass_ms(10));
        let (node, user) = (&mut self.mesh.nodes[at], &mut self.users[at]);
        match action {
            "add" => {
                let added = node.add("a.x", number);
                if added.is_ok() != self.oracle.add(user, number) {
                    return Err(format!("the add ended with {added:?}"));
                }
            }
            "set" | "null" => {
                let value = (action == "set").then_some(number);
                // The oracle has the rules of writes whose sender gets no answer.
                let edits = vec![set("a.x", value.map_or(Value::Null, Value::Int))];
                let id =
                    node.write_with(local(), intent([0; 16], 0, edits), vec![Extra::FromTopic]);
                node.answer(id).unwrap().unwrap();
                self.oracle.set(user, value);
            }
            // After a compaction, the next value would return to the first incarnation. A concurrent write would then make a
            // conflict of labels, which the oracle does not know.
            "remove" if self.is_rooted && self.oracle.was_counter(user) => {}
            "remove" => {
                node.remove(if number % 2 == 0 { "a.x" } else { "a" });
                self.oracle.remove(user);
            }
            "bind" => {
                node.bind("*.x", policy.map_or(Value::Null, Value::from));
                self.oracle.bind(user, policy);
            }
            "hear" => self.meet(&[at, other]),
            "restart" => self.restart(at),
            "backup" => {
                self.backups[at] =
                    Some((node.disk.clone(), node.image.clone(), user.known.clone()));
            }
            "restore" => {
                if let Some(backup) = self.backups[at].clone() {
                    (node.disk, node.image, user.known) = backup;
                    self.restart(at);
                }
            }
            "mark" => {
                (1..REPLICAS).for_each(|at| self.mesh.link(0, at));
                let_the_root_mark(&mut self.mesh);
                (1..REPLICAS).for_each(|at| self.mesh.cut(0, at));
                self.meet(&ALL);
            }
            _ => unreachable!(),
        }
        Ok(())
    }

    fn check(&self) -> Result<(), String> {
        for (at, (node, user)) in self.mesh.nodes.iter().zip(&self.users).enumerate() {
            let (found, expected) = (shown(node), self.oracle.shown(user));
            if found != expected {
                return Err(format!("{at} shows {found:?}, expected {expected:?}"));
            }
        }
        Ok(())
    }

    /// After each step, each replica shows the value of the oracle.
    fn follow_oracle(&mut self, edits: &[(&'static str, usize)]) -> Result<(), String> {
        let faults: &[_] = match self.is_rooted {
            true => &[("hear", 20), ("restart", 5), ("mark", 2)],
            false => &[("hear", 20), ("restart", 5), ("backup", 4), ("restore", 3)],
        };
        for _ in 0..STEPS {
            let (action, at) = (self.choose(&[edits, faults].concat()), self.below(REPLICAS));
            self.step(action, at)?;
            self.check()?;
        }
        self.meet(&ALL);
        self.check()
    }

    /// Evictions withdraw adds. Some stay drafts, because their transactions also set a value that others set. After all
    /// drafts were applied, each add counts once. With `resets`, users also set the counter to 0.
    ///
    /// Each add has a bit of its own, so a replica may never show another bit.
    fn withdraw_adds(&mut self, resets: bool) -> Result<(), String> {
        let mut sum = 0;
        for step in 0..STEPS {
            let actions = [
                ("add", 20),
                ("both", 12),
                ("hear", 14),
                ("evict", 6),
                ("restart", 2),
                ("apply", 2),
                ("reset", 6 * usize::from(resets)),
            ];
            let (action, at) = (self.choose(&actions), self.below(REPLICAS));
            let (node, amount) = (&mut self.mesh.nodes[at], 1 << step);
            match action {
                "add" | "both" => {
                    let contested = (action == "both").then(|| set("contested", amount));
                    let added = node
                        .write_and_add(contested.into_iter().collect(), &[("a.x", amount.into())]);
                    sum += added.map_or(0, |_| amount);
                }
                "evict" => {
                    _ = self.mesh.decide(ControlRequest::Evict {
                        author: key(at as u8 + 1),
                    })
                }
                "apply" if at == 0 => {}
                "apply" => self.apply_own_drafts(at),
                "reset" => _ = node.write(vec![set("a.x", 0)]),
                _ => self.step(action, at)?,
            }
            let mut found = self.mesh.nodes.iter().map(shown);
            if let Some(found) =
                found.find(|found| matches!(found, Shown::Number(bits) if bits & !sum != 0))
            {
                return Err(format!("{found:x?} is no part of {sum:x}"));
            }
        }
        if resets {
            return Ok(());
        }
        for at in ALL {
            self.mesh.meet(&ALL);
            self.apply_own_drafts(at);
        }
        self.mesh.meet(&ALL);
        let mut found = self.mesh.nodes.iter().map(shown);
        match found.find(|found| *found != Shown::Number(sum)) {
            Some(found) => Err(format!("{found:x?} shows at rest, expected {sum:x}")),
            None => Ok(()),
        }
    }

    fn apply_own_drafts(&mut self, at: usize) {
        let request = Request::Drafts(DraftsRequest::Apply { newer: false });
        self.story.push(format!("{at} applies its drafts"));
        _ = self.mesh.nodes[at].ask(local(), request);
    }
}

fn run(seed: u64) -> Result<(), String> {
    let mut history = History::new(seed, seed % 5 == 4 || seed.is_multiple_of(2));
    let ran = match seed % 5 {
        0 => history.follow_oracle(&[("add", 30), ("set", 8), ("remove", 3)]),
        1 => history.follow_oracle(&[("add", 30)]),
        2 => {
            let policy = POLICIES[history.below(5)];
            history.mesh.nodes[0].bind("*.x", policy);
            history.oracle.bind(&mut history.users[0], Some(policy));
            history.follow_oracle(&[("set", 30), ("remove", 3), ("null", 1)])
        }
        3 => history.follow_oracle(&[
            ("add", 12),
            ("set", 18),
            ("remove", 3),
            ("null", 1),
            ("bind", 4),
        ]),
        _ => history.withdraw_adds(seed % 10 == 9),
    };
    ran.map_err(|why| format!("seed {seed}: {why}, after {:#?}", history.story))
}

fn run_all(seeds: impl Iterator<Item = u64>) {
    for seed in seeds {
        run(seed).unwrap_or_else(|why| panic!("{why}"));
    }
}

#[test]
fn histories_agree_with_the_oracle() {
    // Only the last seeds show some of the planted faults.
    run_all((0..20).chain([44, 69, 1_104]));
}

#[test]
fn two_replicas_that_apply_drafts_of_one_share_lose_no_add() {
    run_all(1_434..1_435);
}

#[test]
#[ignore = "the long form"]
fn two_thousand_histories_agree_with_the_oracle() {
    std::thread::scope(|scope| {
        scope.spawn(|| run_all(0..1_000));
        run_all(1_000..2_000);
    });
}

#[cfg(feature = "_planted-faults")]
#[test]
fn each_planted_fault_is_found() {
    use dhlrs_policy::ShareFault;
    // Each with a seed from which the search is short.
    for (fault, first) in [
        (ShareFault::ShareOfKey, 1),
        (ShareFault::IdReused, 0),
        (ShareFault::SetClears, 10),
        (ShareFault::SetAddsDifference, 0),
        (ShareFault::AddsIgnored, 69),
        (ShareFault::TagKept, 44),
        (ShareFault::DraftLowers, 1_104),
    ] {
        fault.plant();
        assert!(
            (first..first + 3_000).any(|seed| run(seed).is_err()),
            "{fault:?}"
        );
    }
}
