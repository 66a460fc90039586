//! A reference agenda that scans all matches to choose each reaction. `run` must react in the same order.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use dhlrs_bag::{Text, Timestamp, Value};
use dhlrs_expr::Expression;

use super::{Facts, Match, Naive};
use crate::{
    Functions, Reasoner, Rules,
    label::label,
    rules::{Action, Actions, Holds, Rule, Test, Then},
};

const NOW: Timestamp = Timestamp::from_ns(0);

#[derive(Default)]
struct World {
    facts: Facts,
    /// When each fact or conclusion changed.
    stamps: BTreeMap<(usize, Text), u64>,
    stamp: u64,
    conclusions: BTreeMap<(usize, Text), Vec<Value>>,
    inserted: u64,
}

impl World {
    fn put(&mut self, rules: &Rules, fact: usize, fields: Vec<(usize, Value)>) {
        let known = &rules.types[fact];
        let mut values = vec![Value::Null; known.fields.len()];
        fields
            .iter()
            .for_each(|(field, value)| values[*field] = value.clone());
        let id = match known.key.is_empty() {
            true => {
                self.inserted += 1;
                Text::from(self.inserted.to_string())
            }
            false => label(known, &values),
        };
        self.set(fact, id, Some(fields), &values);
    }

    fn set(&mut self, fact: usize, id: Text, fields: Option<Vec<(usize, Value)>>, empty: &[Value]) {
        let Some(fields) = fields else {
            self.facts.remove(&(fact, id));
            return;
        };
        self.stamp += 1;
        let before = self.facts.get(&(fact, id.clone())).cloned();
        let mut values = before
            .clone()
            .unwrap_or_else(|| vec![Value::Null; empty.len()]);
        fields
            .into_iter()
            .for_each(|(field, value)| values[field] = value);
        if before.as_ref() != Some(&values) {
            self.stamps.insert((fact, id.clone()), self.stamp);
            self.facts.insert((fact, id), values);
        }
    }

    fn see_conclusions(&mut self, naive: &Naive<'_>, made: &BTreeSet<usize>) {
        let rows = made.iter().flat_map(|fact| {
            let facts = naive.facts[*fact].iter();
            facts.map(move |row| ((*fact, row.id.clone()), row.values.clone()))
        });
        let now: BTreeMap<_, _> = rows.collect();
        let mut changed: Vec<_> = now
            .iter()
            .filter(|(id, row)| self.conclusions.get(*id) != Some(*row))
            .collect();
        changed.sort_by_key(|((fact, id), _)| (naive.rules.types[*fact].name.clone(), id.clone()));
        for (id, _) in changed {
            self.stamp += 1;
            self.stamps.insert(id.clone(), self.stamp);
        }
        self.conclusions = now;
    }
}

fn used(rule: &Rule, actions: &Actions, found: &Match) -> Vec<Value> {
    let mut fields = BTreeSet::new();
    let mut visit = |value: &Expression| {
        value.visit(&mut |part| {
            if let Expression::Field(field) = part {
                fields.insert((field.place, field.index));
            }
        });
    };
    actions.logs.iter().for_each(&mut visit);
    for write in &actions.writes {
        match write {
            Action::Put(row) => row.values.iter().flatten().for_each(&mut visit),
            Action::Set { value, .. } => visit(value),
            Action::Remove { .. } => {}
        }
    }
    assert!(rule.per.is_none());
    fields
        .into_iter()
        .map(|(place, index)| found[place as usize].values[index as usize].clone())
        .collect()
}

/// The identity of a match: its facts, and the values that its reaction uses.
pub(super) fn key(rule: &Rule, actions: &Actions, found: &Match) -> String {
    let ids = rule
        .places
        .iter()
        .zip(found)
        .map(|(place, fact)| match place.holds {
            Holds::Group(condition) => match &rule.conditions[condition].what {
                Test::From { by, .. } => format!("{:?}", &fact.values[..by.len()]),
                _ => String::new(),
            },
            _ => fact.id.to_string(),
        });
    let ids: Vec<String> = ids.collect();
    format!("{} {ids:?} {:?}", rule.name, used(rule, actions, found))
}

/// Fields that a write sets.
type Written = Vec<(usize, Value)>;

/// The priority of a match: salience, then the facts' change times (newest first), then source order, then fact
/// identities. The greatest rank reacts first.
type Rank = (i64, Vec<u64>, Reverse<usize>, Vec<(usize, Text)>);

/// Runs all reactions, and returns the lines that `log` wrote, in order.
fn react(rules: &Rules, functions: &Functions, given: &[(&str, Vec<Value>)]) -> Vec<String> {
    let mut world = World::default();
    for (fact, values) in given {
        let fact = rules
            .types
            .iter()
            .position(|known| known.name == *fact)
            .unwrap();
        world.put(rules, fact, values.iter().cloned().enumerate().collect());
    }
    let made = rules
        .rules
        .iter()
        .flat_map(super::rows)
        .map(|row| row.fact)
        .collect();
    let mut fired = BTreeSet::new();
    let mut lines = Vec::new();
    loop {
        let facts = world.facts.clone();
        let naive = Naive::new(rules, functions, NOW, &facts);
        world.see_conclusions(&naive, &made);
        let mut keys = BTreeSet::new();
        let mut first: Option<(Rank, String, Match, &Rule)> = None;
        for (order, rule) in rules.rules.iter().enumerate() {
            let Then::React(actions) = &rule.then else {
                continue;
            };
            for found in naive.matches(rule) {
                let key = key(rule, actions, &found);
                let places = rule.places.iter().zip(&found);
                let ids: Vec<(usize, Text)> = places
                    .filter_map(|(place, fact)| match place.holds {
                        Holds::Fact(index) => Some((index, fact.id.clone())),
                        _ => None,
                    })
                    .collect();
                keys.insert(key.clone());
                if fired.contains(&key) {
                    continue;
                }
                let mut stamps: Vec<u64> = ids.iter().map(|id| world.stamps[id]).collect();
                stamps.sort_by_key(|stamp| Reverse(*stamp));
                let rank = (rule.salience, stamps, Reverse(order), ids.clone());
                if first.as_ref().is_none_or(|(best, ..)| rank > *best) {
                    first = Some((rank, key, found, rule));
                }
            }
        }
        fired.retain(|key| keys.contains(key));
        let Some((_, key, found, rule)) = first else {
            return lines;
        };
        fired.insert(key);
        let Then::React(actions) = &rule.then else {
            return lines;
        };
        let scope = naive.scope(&found);
        let mut writes: Vec<(usize, Option<u32>, Option<Written>)> = Vec::new();
        for write in &actions.writes {
            writes.push(match write {
                Action::Put(row) => {
                    let values = row.values.iter().enumerate();
                    let values = values
                        .filter_map(|(field, value)| Some((field, value.as_ref()?.value(&scope))));
                    (row.fact, None, Some(values.collect()))
                }
                Action::Set {
                    place,
                    field,
                    value,
                } => (0, Some(*place), Some(vec![(*field, value.value(&scope))])),
                Action::Remove { place } => (0, Some(*place), None),
            });
        }
        lines.extend(
            actions
                .logs
                .iter()
                .map(|line| line.value(&scope).to_string()),
        );
        for (fact, place, fields) in writes {
            match place {
                None => world.put(rules, fact, fields.unwrap()),
                Some(place) => {
                    let Holds::Fact(fact) = rule.places[place as usize].holds else {
                        panic!("no fact");
                    };
                    let id = found[place as usize].id.clone();
                    world.set(fact, id, fields, &[]);
                }
            }
        }
    }
}

/// Cubes side by side, each with nine lines.
fn cubes(count: i64) -> Vec<(&'static str, Vec<Value>)> {
    let corners = [
        (10, 0),
        (18, 5),
        (18, 15),
        (10, 20),
        (2, 15),
        (2, 5),
        (10, 10),
    ];
    let lines = [
        (0, 1),
        (1, 2),
        (2, 3),
        (3, 4),
        (4, 5),
        (5, 0),
        (6, 1),
        (6, 3),
        (6, 5),
    ];
    let mut facts = Vec::new();
    for (kind, n, labels) in [
        ("L", 1, ["in", "out", ""]),
        ("L", 2, ["out", "in", ""]),
        ("L", 3, ["+", "out", ""]),
        ("L", 4, ["in", "+", ""]),
        ("L", 5, ["-", "in", ""]),
        ("L", 6, ["out", "-", ""]),
        ("fork", 1, ["+", "+", "+"]),
        ("fork", 2, ["-", "-", "-"]),
        ("fork", 3, ["in", "out", "-"]),
        ("fork", 4, ["-", "in", "out"]),
        ("fork", 5, ["out", "-", "in"]),
        ("arrow", 1, ["in", "+", "out"]),
        ("arrow", 2, ["-", "+", "-"]),
        ("arrow", 3, ["+", "-", "+"]),
    ] {
        let labels = labels.map(|label| match label {
            "" => Value::Null,
            label => label.into(),
        });
        facts.push((
            "Allowed",
            [kind.into(), n.into()].into_iter().chain(labels).collect(),
        ));
    }
    for (label, other) in [("+", "+"), ("-", "-"), ("in", "out"), ("out", "in")] {
        facts.push(("Fits", vec![label.into(), other.into()]));
    }
    for cube in 0..count {
        for (a, b) in lines {
            let point = |corner: usize| {
                let (x, y) = corners[corner];
                (cube * 7 + corner as i64, x + cube * 20, y)
            };
            let ((a, ax, ay), (b, bx, by)) = (point(a), point(b));
            facts.push((
                "Line",
                [a, b, ax, ay, bx, by].into_iter().map(Value::Int).collect(),
            ));
        }
    }
    facts
}

#[test]
fn waltz_reacts_like_a_plain_agenda() {
    let text = include_str!("../../tests/programs/waltz.rules");
    let rules = Rules::parse_alone("waltz.rules", text).unwrap();
    let functions = Functions::new().pure("angle", |arguments| match arguments {
        [Value::Int(x), Value::Int(y)] => {
            let degrees = libm::atan2(*y as f64, *x as f64).to_degrees().round() as i64;
            Value::Int(degrees.rem_euclid(360))
        }
        _ => Value::Null,
    });
    for count in [1, 2] {
        let facts = cubes(count);
        let expected = react(&rules, &functions, &facts);
        let mut reasoner = Reasoner::new(rules.clone(), functions.clone()).unwrap();
        for (fact, values) in facts {
            let names = rules
                .fact_type(fact)
                .unwrap()
                .fields()
                .iter()
                .map(|field| field.name());
            reasoner.insert(fact, names.zip(values)).unwrap();
        }
        let run = reasoner.run(NOW, 100_000);
        let lines: Vec<String> = run.logs.iter().map(ToString::to_string).collect();
        assert_eq!(lines, expected);
        assert_eq!(run.reactions, lines.len() as u64);
        assert!(
            lines.iter().any(|line| line.starts_with("refute")),
            "{lines:?}"
        );
        // Each corner keeps a label.
        let corners: BTreeSet<String> = reasoner
            .facts("Labels")
            .iter()
            .map(|row| row[0].1.to_string())
            .collect();
        assert_eq!(corners.len(), 7 * count as usize, "{corners:?}");
    }
}
