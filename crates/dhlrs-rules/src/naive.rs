//! A naive reference implementation, with nested loops over all facts. Tests compare the network with it.

mod agenda;
mod cases;
mod compare;

use std::{cell::Cell, collections::BTreeMap, rc::Rc};

use dhlrs_bag::{List, Text, Timestamp, Value};
use dhlrs_expr::{Expression, Field, Scope, alike, convert, is_nan, row_order, total_order};

use crate::{
    Functions, Rules,
    check::strong_parts,
    exact_sum::ExactSum,
    label::{label, path},
    rules::{Condition, Holds, Reducer, Row, Rule, Select, Take, Test, Then},
};

/// Facts by type and id.
pub(crate) type Facts = BTreeMap<(usize, Text), Vec<Value>>;

#[derive(Clone, Debug)]
pub(crate) struct Fact {
    pub(crate) id: Text,
    pub(crate) values: Vec<Value>,
}

/// One fact for each position.
pub(crate) type Match = Vec<Rc<Fact>>;

pub(crate) struct Naive<'a> {
    rules: &'a Rules,
    functions: &'a Functions,
    now: Timestamp,
    /// The facts, indexed by type.
    facts: Vec<Vec<Rc<Fact>>>,
}

struct Bound<'a> {
    facts: &'a [Rc<Fact>],
    now: Timestamp,
    functions: &'a Functions,
    faults: Cell<u64>,
}

impl Scope for Bound<'_> {
    fn field(&self, field: Field) -> &Value {
        &self.facts[field.place as usize].values[field.index as usize]
    }

    fn now(&self) -> Timestamp {
        self.now
    }

    fn functions(&self) -> &Functions {
        self.functions
    }

    fn reads_numeric_texts(&self) -> bool {
        true
    }

    fn fault(&self) {
        self.faults.set(self.faults.get() + 1);
    }
}

impl<'a> Naive<'a> {
    /// Derives all conclusions from facts.
    pub(crate) fn new(
        rules: &'a Rules,
        functions: &'a Functions,
        now: Timestamp,
        given: &Facts,
    ) -> Self {
        let mut facts = vec![Vec::new(); rules.types.len()];
        for ((fact, id), values) in given {
            let (id, values) = (id.clone(), values.clone());
            facts[*fact].push(Rc::new(Fact { id, values }));
        }
        let mut naive = Self {
            rules,
            functions,
            now,
            facts,
        };
        let mut links = std::collections::BTreeSet::new();
        for (rule, row) in rules
            .rules
            .iter()
            .flat_map(|rule| rows(rule).iter().map(move |row| (rule, row)))
        {
            let read = rule.conditions.iter().filter_map(selected);
            links.extend(read.map(|select| (select.fact, row.fact)));
        }
        let parts = strong_parts(rules.types.len(), links);
        for part in 0..=parts.iter().copied().max().unwrap_or(0) {
            while naive.derive(|fact| parts[fact] == part) {}
        }
        naive
    }

    // Derives the conclusions of the selected types. Returns whether any were new.
    fn derive(&mut self, is_meant: impl Fn(usize) -> bool) -> bool {
        let mut made: BTreeMap<usize, Vec<Vec<Value>>> = BTreeMap::new();
        for rule in &self.rules.rules {
            for row in rows(rule).iter().filter(|row| is_meant(row.fact)) {
                let rows = self
                    .matches(rule)
                    .into_iter()
                    .map(|found| self.row(row, &found));
                made.entry(row.fact).or_default().extend(rows);
            }
        }
        let mut is_new = false;
        for (index, mut rows) in made {
            let fact = &self.rules.types[index];
            rows.sort_by(|a, b| row_order(a, b));
            if !fact.key.is_empty() {
                let key = |row: &[Value]| -> Vec<Value> {
                    fact.key.iter().map(|field| row[*field].clone()).collect()
                };
                let all = rows.clone();
                rows.retain(|row| {
                    all.iter().rfind(|other| alike(&key(other), &key(row))) == Some(row)
                });
            }
            // The greatest row of each label comes last.
            let by_label: BTreeMap<Text, Vec<Value>> = rows
                .into_iter()
                .map(|row| (label(fact, &row), row))
                .collect();
            is_new |= by_label.len() != self.facts[index].len();
            let facts = by_label
                .into_iter()
                .map(|(id, values)| Rc::new(Fact { id, values }));
            self.facts[index] = facts.collect();
        }
        is_new
    }

    fn row(&self, row: &Row, found: &Match) -> Vec<Value> {
        let scope = self.scope(found);
        let fields = &self.rules.types[row.fact].fields;
        let values = row.values.iter().zip(fields).map(|(value, field)| {
            let value = value
                .as_ref()
                .map_or(Value::Null, |value| value.value(&scope));
            convert(value, field.kind).unwrap_or_default()
        });
        values.collect()
    }

    pub(crate) fn scope<'b>(&'b self, facts: &'b [Rc<Fact>]) -> impl Scope + 'b {
        Bound {
            facts,
            now: self.now,
            functions: self.functions,
            faults: Cell::new(0),
        }
    }

    /// Returns all conclusions, keyed by path.
    pub(crate) fn conclusions(&self) -> BTreeMap<Text, Vec<Value>> {
        let made = self.rules.rules.iter().flat_map(rows).map(|row| row.fact);
        let made: std::collections::BTreeSet<usize> = made.collect();
        let facts = made.into_iter().flat_map(|fact| {
            self.facts[fact]
                .iter()
                .map(move |row| (path(&self.rules.types[fact], &row.id), row.values.clone()))
        });
        facts.collect()
    }

    /// All matches of a rule.
    pub(crate) fn matches(&self, rule: &Rule) -> Vec<Match> {
        let has_start = rule
            .places
            .first()
            .is_some_and(|place| place.holds == Holds::Start);
        let start = Rc::new(Fact {
            id: Text::default(),
            values: Vec::new(),
        });
        let mut matches = vec![if has_start { vec![start] } else { Vec::new() }];
        for condition in &rule.conditions {
            matches = matches
                .into_iter()
                .flat_map(|found| self.extended(condition, found))
                .collect();
        }
        matches
    }

    // Extends a partial match with each fact that satisfies the condition. Returns no matches if the condition fails.
    fn extended(&self, condition: &Condition, found: Match) -> Vec<Match> {
        match &condition.what {
            Test::Some(select) => self.fitting(select, &found),
            Test::Lone { select, exists } => {
                let holds = self.fitting(select, &found).is_empty() != *exists;
                holds.then_some(found).into_iter().collect()
            }
            Test::If(tests) => {
                let holds = tests.iter().all(|test| test.is_true(&self.scope(&found)));
                holds.then_some(found).into_iter().collect()
            }
            Test::From {
                select, by, takes, ..
            } => {
                let mut groups: Vec<(Vec<Value>, Vec<Match>)> = Vec::new();
                if by.is_empty() {
                    groups.push((Vec::new(), Vec::new()));
                }
                for fitting in self.fitting(select, &found) {
                    let fact = &fitting[found.len()];
                    let key: Vec<Value> =
                        by.iter().map(|field| fact.values[*field].clone()).collect();
                    match groups.iter_mut().find(|(known, _)| alike(known, &key)) {
                        Some((known, facts)) => {
                            if row_order(&key, known).is_lt() {
                                *known = key;
                            }
                            facts.push(fitting);
                        }
                        None => groups.push((key, vec![fitting])),
                    }
                }
                let rows = groups.into_iter().map(|(mut values, facts)| {
                    values.extend(takes.iter().map(|take| self.taken(take, &facts)));
                    let id = Text::default();
                    let row = Rc::new(Fact { id, values });
                    found.iter().cloned().chain([row]).collect()
                });
                rows.collect()
            }
        }
    }

    fn fitting(&self, select: &Select, found: &Match) -> Vec<Match> {
        let facts = self.facts[select.fact].iter();
        let matches = facts.map(|fact| -> Match { found.iter().chain([fact]).cloned().collect() });
        let passes = |found: &Match| {
            select
                .tests
                .iter()
                .all(|test| test.is_true(&self.scope(found)))
        };
        matches.filter(passes).collect()
    }

    fn taken(&self, take: &Take, facts: &[Match]) -> Value {
        let value = |of: &Expression| -> Vec<Value> {
            let values = facts.iter().map(|found| of.value(&self.scope(found)));
            values.filter(|value| !value.is_null()).collect()
        };
        let mut values = match &take.of {
            Some(of) => value(of),
            None => vec![Value::Bool(true); facts.len()],
        };
        values.sort_by(total_order);
        let number = |value: &Value| convert(value.clone(), crate::FieldKind::Number);
        let numbers = values.iter().filter_map(number);
        let mut sum = ExactSum::default();
        numbers.clone().for_each(|number| sum.add(&number, true));
        let mut ranked = Vec::from_iter(values.iter().filter(|value| !is_nan(value)).cloned());
        if ranked
            .first()
            .is_some_and(|least| crate::FieldKind::Number.has(least))
        {
            let texts = ranked.extract_if(.., |value| total_order(value, &"".into()).is_ge());
            let texts = Vec::from_iter(texts.filter(|value| value.as_text().is_some()));
            ranked.extend(texts.iter().filter_map(number));
            ranked.sort_by(total_order);
        }
        let result = match take.reducer {
            Reducer::Count => Some(Value::Int(values.len() as i64)),
            Reducer::Sum => sum.value(),
            Reducer::Avg => sum.average(numbers.count() as u64),
            Reducer::Min => ranked.first().cloned(),
            Reducer::Max => ranked.pop(),
            Reducer::List if values.is_empty() => None,
            Reducer::List => List::new(values).ok().map(Value::List),
        };
        result.unwrap_or_default()
    }
}

fn rows(rule: &Rule) -> &[Row] {
    match &rule.then {
        Then::Emit(rows) => rows,
        Then::React(_) => &[],
    }
}

fn selected(condition: &Condition) -> Option<&Select> {
    match &condition.what {
        Test::Some(select) | Test::Lone { select, .. } | Test::From { select, .. } => Some(select),
        Test::If(_) => None,
    }
}
