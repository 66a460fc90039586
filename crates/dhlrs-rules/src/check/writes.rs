//! Checks the rules that write to a source store. Such a write runs after the revisions that are queued, so it cannot
//! accumulate a value over them.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Timestamp, Value};
use dhlrs_expr::{
    Comparison::{AtLeast, AtMost, Equal, Greater, Less, Unequal},
    Expression, Field, Scope,
};

use super::Checker;
use crate::{
    FactType, Functions, MistakeKind, Origin,
    rules::{Action, Drops, Rule, Select, Test, Then},
};

/// Sets the [`Drops`] of each rule, and refuses a new rule whose write depends on what it writes.
pub(super) fn check(checker: &mut Checker<'_>, rules: &mut [Rule]) {
    let mut emitters = BTreeMap::<usize, Vec<usize>>::new();
    for (index, rule) in rules.iter().enumerate() {
        if let Then::Emit(rows) = &rule.then {
            for row in rows {
                emitters.entry(row.fact).or_default().push(index);
            }
        }
    }
    for index in 0..rules.len() {
        let (rule, types) = (&rules[index], checker.types.as_slice());
        if !rule.written().any(|fact| types[fact].source.is_some()) {
            continue;
        }
        let writes = Writes::of(types, rule);
        let inputs = writes.inputs(rules, &emitters);
        let fed_back = inputs.into_iter().find(|field| writes.computes(*field));
        rules[index].drops = match fed_back {
            Some(field) if !writes.consume_match() => {
                let fact = &types[field.table as usize];
                let message = format!(
                    "rule {} writes {}.{} to a source store, and this write depends on that field, so a burst or a crash \
                     would change the result; keep the value in own facts: a type with a `key` and no `at`; or end the match \
                     in the same rule, as `set o.state = \"sent\"` does for `Order(state == \"paid\")`",
                    rule.name, fact.name, fact.fields[field.index as usize].name
                );
                checker.refuse_if_new(MistakeKind::Place, rule.at, message);
                Drops::Lost
            }
            None if writes.cover_conditions() => Drops::Harmless,
            _ => Drops::Replaceable(writes.labels.into_iter().cloned().collect()),
        };
    }
}

/// The writes of one rule.
struct Writes<'a> {
    types: &'a [FactType],
    rule: &'a Rule,
    /// The written values, by the [`address`] of their field.
    values: BTreeMap<String, &'a Expression>,
    /// The steps of the paths to which the rule puts facts.
    labels: Vec<&'a Expression>,
    put: BTreeSet<usize>,
    removed: BTreeSet<usize>,
}

impl<'a> Writes<'a> {
    fn of(types: &'a [FactType], rule: &'a Rule) -> Self {
        let (mut values, mut labels) = (BTreeMap::new(), Vec::new());
        let (mut put, mut removed) = (BTreeSet::new(), BTreeSet::new());
        let mut note = |fact, index, value| match address(types, fact, index) {
            Some(address) => _ = values.insert(address, value),
            None => labels.push(value),
        };
        let actions = match &rule.then {
            Then::React(actions) => actions.writes.as_slice(),
            Then::Emit(_) => &[],
        };
        for (action, fact) in actions.iter().zip(rule.written()) {
            match action {
                Action::Put(row) => {
                    put.insert(fact);
                    for (index, value) in row.values.iter().enumerate() {
                        value.iter().for_each(|value| note(fact, index, value));
                    }
                }
                Action::Set { field, value, .. } => note(fact, *field, value),
                Action::Remove { .. } => _ = removed.insert(fact),
            }
        }
        Self {
            types,
            rule,
            values,
            labels,
            put,
            removed,
        }
    }

    fn value(&self, field: Field) -> Option<&Expression> {
        let address = address(self.types, field.table as usize, field.index as usize)?;
        self.values.get(&address).copied()
    }

    /// Whether the rule writes a field with a value that depends on facts.
    fn computes(&self, field: Field) -> bool {
        self.value(field)
            .is_some_and(|value| !fields(value).is_empty())
    }

    /// Returns the fields that the written values use, or that compete in a comparison, also by way of conclusions.
    fn inputs(&self, rules: &[Rule], emitters: &BTreeMap<usize, Vec<usize>>) -> Vec<Field> {
        let values = self.values.values().filter(|value| !self.is_repair(value));
        let mut inputs = Vec::from_iter(values.flat_map(|value| fields(value)));
        let (mut open, mut known) = (vec![self.rule], BTreeSet::new());
        while let Some(rule) = open.pop() {
            if let Then::Emit(rows) = &rule.then {
                let values = rows.iter().flat_map(|row| row.values.iter().flatten());
                inputs.extend(values.flat_map(fields));
            }
            for condition in &rule.conditions {
                inputs.extend(tests(&condition.what).iter().flat_map(competing));
                if let Test::From { takes, .. } = &condition.what {
                    inputs.extend(takes.iter().flat_map(|take| &take.of).flat_map(fields));
                }
                let emitters = select(&condition.what).and_then(|own| emitters.get(&own.fact));
                let new = emitters
                    .into_iter()
                    .flatten()
                    .filter(|at| known.insert(**at));
                open.extend(new.map(|at| &rules[*at]));
            }
        }
        inputs
    }

    /// Whether the transaction marks its work as done. The work then waits in the store, and a retry finds no match.
    fn consume_match(&self) -> bool {
        let mut conditions = self.rule.conditions.iter();
        !self.removed.is_empty()
            || conditions.any(|condition| match &condition.what {
                Test::Lone { select, exists } => {
                    !exists
                        && self.put.contains(&select.fact)
                        && select.tests.iter().all(|test| competing(test).is_empty())
                }
                Test::From { .. } => false,
                other => tests(other).iter().any(|test| self.falsify(test)),
            })
    }

    /// Whether a test is false for the written constants, or requires a constant in a field that the rule computes.
    fn falsify(&self, test: &Expression) -> bool {
        let after = test.map(&|part| match part {
            Expression::Field(field) => self.value(*field).filter(|new| is_constant(new)).cloned(),
            _ => None,
        });
        match (test, fields(&after).as_slice()) {
            (Expression::All(tests), _) => tests.iter().any(|test| self.falsify(test)),
            (Expression::Compare(Equal, _), [field]) => self.value(*field).is_some(),
            _ => is_constant(&after) && !after.is_true(&NoFacts(Functions::new())),
        }
    }

    /// Whether a written value repairs its own fact, as in `User(email != lower(email))`.
    fn is_repair(&self, value: &Expression) -> bool {
        let mut tests = self.rule.conditions.iter().flat_map(|own| tests(&own.what));
        tests.any(|test| match test {
            Expression::Compare(Unequal, sides)
                if let [Expression::Field(field), new] = &**sides =>
            {
                new == value
                    && self.value(*field) == Some(value)
                    && fields(value).iter().all(|read| read.place == field.place)
            }
            _ => false,
        })
    }

    /// Whether another writer can end a match only by overwriting or removing the rule's target.
    fn cover_conditions(&self) -> bool {
        let is_written = |fact| self.rule.written().any(|written| written == fact);
        let is_covered = |field: &Field| {
            self.value(*field).is_some()
                || self.removed.contains(&(field.table as usize))
                || address(self.types, field.table as usize, field.index as usize).is_none()
        };
        self.put.is_empty()
            && self.rule.conditions.iter().all(|condition| {
                select(&condition.what).is_none_or(|select| is_written(select.fact))
                    && tests(&condition.what)
                        .iter()
                        .all(|test| fields(test).iter().all(is_covered))
            })
    }
}

/// Returns the place of a field in its store, which two types can share. `None`: the field is a step of a path, or is
/// not in a source store.
fn address(types: &[FactType], fact: usize, index: usize) -> Option<String> {
    let fact = types.get(fact)?;
    let (source, Origin::Path(path)) = (fact.source()?, &fact.fields.get(index)?.origin) else {
        return None;
    };
    Some(format!("{}/{} {path}", source.store, source.pattern))
}

fn is_constant(expression: &Expression) -> bool {
    !expression.any(&|part| {
        matches!(
            part,
            Expression::Field(_) | Expression::Now | Expression::Pure(..)
        )
    })
}

/// The scope of a constant expression.
struct NoFacts(Functions);

impl Scope for NoFacts {
    fn field(&self, _: Field) -> &Value {
        &Value::Null
    }

    fn now(&self) -> Timestamp {
        Timestamp::MIN
    }

    fn functions(&self) -> &Functions {
        &self.0
    }

    fn fault(&self) {}
}

pub(super) fn fields(expression: &Expression) -> Vec<Field> {
    let mut fields = Vec::new();
    expression.visit(&mut |part| {
        if let Expression::Field(field) = part {
            fields.push(*field);
        }
    });
    fields
}

/// Returns the fields that a test compares with each other by size, as a maximum does.
fn competing(test: &Expression) -> Vec<Field> {
    let mut found = Vec::new();
    test.visit(&mut |part| {
        if let Expression::Compare(Less | AtMost | Greater | AtLeast, _) = part {
            found.extend(
                Some(fields(part))
                    .filter(|all| all.len() > 1)
                    .into_iter()
                    .flatten(),
            );
        }
    });
    found
}

const fn select(test: &Test) -> Option<&Select> {
    match test {
        Test::Some(select) | Test::Lone { select, .. } | Test::From { select, .. } => Some(select),
        Test::If(_) => None,
    }
}

pub(super) fn tests(test: &Test) -> &[Expression] {
    match test {
        Test::If(tests) => tests,
        other => select(other).map_or(&[], |select| &select.tests),
    }
}
