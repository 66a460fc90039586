//! One engine with all facts, worked out without rules.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::Snapshot;

/// The value and the attributes of each bag node, by its path.
pub(super) type Rows = BTreeMap<String, String>;
/// The field `v` for each key.
pub(super) type Numbers = BTreeMap<String, i64>;

#[derive(Clone, Copy, Debug)]
pub(super) enum Join {
    Sum,
    Without,
    NotAbove,
}

#[derive(Clone, Debug)]
pub(super) enum Source {
    /// The facts of this node.
    Facts(usize),
    /// A join of two sources by key, for the values of the first one that reach a number.
    Rule(Join, i64, Box<[Source; 2]>),
}

impl Source {
    pub(super) const fn bag(&self) -> &'static str {
        match self {
            Self::Facts(_) => "in",
            Self::Rule(..) => "Out",
        }
    }
}

/// The facts of each node, with the times in ms from which they have held.
#[derive(Default)]
pub(super) struct History(BTreeMap<usize, Vec<(u64, Numbers)>>);

impl History {
    pub(super) fn note(&mut self, node: usize, now_ms: u64, facts: Numbers) {
        self.0.entry(node).or_default().push((now_ms, facts));
    }

    pub(super) fn forget_before(&mut self, now_ms: u64) {
        for states in self.0.values_mut() {
            states.drain(..holding_at(states, now_ms));
        }
    }

    /// The values that a key can have if each fact is one that has held at some time since `since_ms`.
    pub(super) fn possible(
        &self,
        source: &Source,
        key: &str,
        since_ms: u64,
    ) -> BTreeSet<Option<i64>> {
        let (join, least, [left, right]) = match source {
            Source::Rule(join, least, sides) => (join, least, &**sides),
            Source::Facts(node) => {
                let states = &self.0[node];
                let held = states[holding_at(states, since_ms)..].iter();
                return held.map(|(_, facts)| facts.get(key).copied()).collect();
            }
        };
        let right = self.possible(right, key, since_ms);
        let mut values = BTreeSet::new();
        for a in self.possible(left, key, since_ms) {
            let a = a.filter(|a| a >= least);
            values.extend(right.iter().map(|b| match join {
                Join::Sum => Some(a? + (*b)?),
                Join::Without => a.filter(|_| b.is_none()),
                Join::NotAbove => a.filter(|_| *b <= a),
            }));
        }
        values
    }

    pub(super) fn present(&self, source: &Source) -> Numbers {
        let keys = (0..super::KEYS).map(|key| format!("k{key}"));
        keys.filter_map(|key| {
            Some((
                key.clone(),
                self.possible(source, &key, u64::MAX).pop_first()??,
            ))
        })
        .collect()
    }
}

fn holding_at(states: &[(u64, Numbers)], at_ms: u64) -> usize {
    states
        .iter()
        .rposition(|(from_ms, _)| *from_ms <= at_ms)
        .unwrap_or(0)
}

pub(super) fn numbers(tree: &Snapshot, bag: &str) -> Numbers {
    let children = tree
        .root()
        .child(bag)
        .into_iter()
        .flat_map(|bag| bag.children());
    let numbers = children
        .filter_map(|own| Some((own.label().to_string(), own.child("v")?.value()?.as_int()?)));
    numbers.collect()
}

pub(super) fn rows(tree: &Snapshot) -> Rows {
    let rows = tree.root().stored_walk().map(|visited| {
        let attributes: BTreeMap<_, _> = visited
            .node
            .attributes()
            .iter()
            .map(|(name, value)| (name.to_string(), value))
            .collect();
        (
            visited.node.path().to_string(),
            format!("{:?} {attributes:?}", visited.node.stored_value()),
        )
    });
    rows.collect()
}
