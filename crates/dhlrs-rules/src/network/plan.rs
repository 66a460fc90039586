//! Compiles rules into network nodes. Identical parts of rules share a node, even across rule texts.

use std::collections::BTreeSet;

use dhlrs_bag::{Text, Value};
use dhlrs_expr::{Expression, Field, MismatchKind, Scope, convert};
use triomphe::Arc;

use super::{
    KeyParts, Network, Tuple,
    key_parts::key_parts,
    node::{Grouping, JoinKey, NodeId, Op, Pair},
    split::{Split, placed},
    times::{latest, time_columns, timed_types},
};
use crate::{
    FactField, FactType, FieldKind, HaltReason, Origin, Rules,
    check::has_now,
    rules::{Call, Condition, Holds, Row, Rule, Select, Test, Then},
};

/// The nodes of a rule set.
#[derive(Debug, Default)]
pub(crate) struct Planned {
    /// The node of each fact type, indexed by type.
    pub(crate) types: Vec<NodeId>,
    /// The nodes of each rule, indexed by rule.
    pub(crate) rules: Vec<PlannedRule>,
}

#[derive(Debug)]
pub(crate) struct PlannedRule {
    /// For each condition, the network node that outputs the tuples satisfying the condition.
    pub(crate) conditions: Vec<NodeId>,
    /// The terminal nodes that consume the matches.
    pub(crate) ends: Vec<NodeId>,
    /// The table of the fact at each position of a match.
    pub(crate) tables: Vec<u32>,
    /// The time columns of the facts of a match.
    pub(crate) times: Vec<Expression>,
    pub(crate) key: Option<Arc<KeyParts>>,
    /// The network node that holds the results of the rule's function calls. `None`: the rule derives no conclusions
    /// from the results.
    pub(crate) answers: Option<NodeId>,
    /// The resource limit that stopped the rule's evaluation, if any.
    pub(crate) stopped: Option<HaltReason>,
}

/// The context shared by all rules of a rule set.
pub(super) struct Context<'a> {
    pub(super) rules: &'a Rules,
    pub(super) types: &'a [NodeId],
    /// The types that rules derive.
    pub(super) made: BTreeSet<usize>,
    /// The types whose rows have a time.
    pub(super) timed: BTreeSet<usize>,
    pub(super) store: [u8; 16],
}

/// Builds the conclusion row for a match, converting the values to the fields' types. Further values are time columns.
pub(crate) fn row(fact: &FactType, values: &[Expression], tuple: &Tuple<'_>) -> Vec<Value> {
    let mut row: Vec<Value> = Vec::with_capacity(values.len());
    for (value, field) in values.iter().zip(&fact.fields) {
        row.push(convert(value.value(tuple), field.kind).unwrap_or_else(|| {
            tuple.type_mismatch(
                value,
                &value.value(tuple),
                MismatchKind::Conversion(field.kind),
            );
            Value::Null
        }));
    }
    if fact.has_time {
        let time = latest(&values[fact.fields.len()..], tuple);
        row.push(time.map_or(Value::Null, Value::Timestamp));
    }
    if row.is_empty() {
        row.push(Value::Null);
    }
    row
}

impl Network {
    /// Loads a rule set. Nodes shared with the previous rule set keep their state. The other nodes are filled by the
    /// next [`run`](Network::run), after [`prune`](Network::prune).
    pub(crate) fn plan(&mut self, rules: &Rules, store: [u8; 16]) -> Planned {
        // Stopped nodes start afresh. A removed node may have a successor with the same operation.
        for (id, node) in (0..).zip(&self.nodes) {
            let is_stopped = node.is_stopped || node.is_frozen();
            if is_stopped && self.by_op.get(&node.op) == Some(&id) {
                self.by_op.remove(&node.op);
            }
        }
        let made = made_types(rules);
        let timed = timed_types(rules);
        let mut types = Vec::new();
        for (index, fact) in rules.types.iter().enumerate() {
            let mut fact = fact.clone();
            // The freshness limit of a source does not affect the network.
            fact.fresh_ns = None;
            fact.has_time = timed.contains(&index);
            let op = match made.contains(&index) {
                true => Op::Rows(fact),
                false => Op::Facts(fact),
            };
            types.push(self.node(op));
        }
        let context = Context {
            rules,
            types: &types,
            made,
            timed,
            store,
        };
        let planned = rules.rules.iter().map(|rule| self.rule(&context, rule));
        let rules = planned.collect();
        Planned { types, rules }
    }

    fn rule(&mut self, context: &Context<'_>, rule: &Rule) -> PlannedRule {
        let types = context.types;
        let mut tables = Vec::new();
        let mut current = None;
        if rule
            .places
            .first()
            .is_some_and(|place| place.holds == Holds::Start)
        {
            let start = self.node(Op::Start);
            tables.push(self.table_of(start));
            current = Some(start);
        }
        let mut conditions = Vec::new();
        for (index, condition) in rule.conditions.iter().enumerate() {
            // Tests that follow a pattern are merged into the pattern's join, so that the join can use the tests to
            // look up facts.
            let is_joined = index > 0
                && matches!(condition.what, Test::If(_))
                && !matches!(rule.conditions[index - 1].what, Test::Lone { .. });
            if !is_joined {
                let rest = &rule.conditions[index + 1..];
                current = Some(self.condition(condition, rest, current, &mut tables, types));
            }
            conditions.extend(current);
        }
        let input = current.unwrap_or_default();
        let mut planned = PlannedRule {
            conditions,
            ends: Vec::new(),
            times: time_columns(context.rules, &context.timed, rule, &tables),
            tables,
            key: None,
            answers: None,
            stopped: None,
        };
        match &rule.then {
            Then::Emit(rows) => {
                for row in rows {
                    let end = self.conclude(row, input, &planned, types, None);
                    planned.ends.push(end);
                }
            }
            Then::React(actions) => {
                let key = Arc::new(key_parts(context, rule, actions, &planned.tables));
                planned.key = Some(key.clone());
                let op = Op::React {
                    input,
                    key: key.clone(),
                };
                planned.ends.push(self.node(op));
                if let Some(Call {
                    into: Some(row), ..
                }) = &actions.call
                {
                    let answer = answer_type(&rule.name, row);
                    let answers = self.node(Op::Facts(answer.clone()));
                    let table = self.table_of(answers);
                    let own = Expression::Field(Field {
                        place: 0,
                        table,
                        index: 0,
                    });
                    let keys = vec![(JoinKey::Match(key), JoinKey::Value(own))];
                    let right = self.index(answers, &keys);
                    let joined = self.node(Op::Join(Pair {
                        left: Some(input),
                        right,
                        keys,
                        tests: Vec::new(),
                    }));
                    planned.answers = Some(answers);
                    let answer = Some((&answer, table));
                    let end = self.conclude(row, joined, &planned, types, answer);
                    planned.ends.push(end);
                }
            }
        }
        planned
    }

    fn condition(
        &mut self,
        condition: &Condition,
        rest: &[Condition],
        current: Option<NodeId>,
        tables: &mut Vec<u32>,
        types: &[NodeId],
    ) -> NodeId {
        let own = tables.len() as u32;
        let following = || {
            let tests = rest.iter().map_while(|next| match &next.what {
                Test::If(tests) => Some(tests),
                _ => None,
            });
            tests.flatten().cloned()
        };
        match &condition.what {
            Test::Some(select) => {
                let source = types[select.fact];
                tables.push(self.table_of(source));
                let tests = select.tests.iter().cloned().chain(following()).collect();
                self.joined(current, source, tests, tables)
            }
            Test::If(tests) => {
                let tests: Vec<Expression> = tests.iter().cloned().chain(following()).collect();
                self.tested(current.unwrap_or_default(), tests, tables)
            }
            Test::Lone { select, exists } => {
                let mut pair = self.pair(current, select, tables, types);
                pair.right = self.index(pair.right, &pair.keys);
                let exists = *exists;
                self.node(Op::Lone { pair, exists })
            }
            Test::From {
                select, by, takes, ..
            } => {
                let mut pair = self.pair(current, select, tables, types);
                // Groups that do not depend on the match are computed only once.
                let is_alone = pair.keys.is_empty() && pair.tests.is_empty();
                if is_alone {
                    pair.left = None;
                }
                let mut with_own = tables.clone();
                with_own.push(self.table_of(types[select.fact]));
                let takes = takes.iter().cloned().map(|mut take| {
                    take.of = take.of.map(|of| placed(&of, &with_own, Some(own)));
                    take
                });
                let group = Op::Group {
                    pair,
                    grouping: Grouping {
                        by: by.iter().map(|field| *field as u32).collect(),
                        takes: takes.collect(),
                    },
                };
                let group = self.node(group);
                tables.push(self.table_of(group));
                let tests = following().collect();
                match is_alone {
                    true => self.joined(current, group, tests, tables),
                    false => self.tested(group, tests, tables),
                }
            }
        }
    }

    // Joins tuples with each matching fact of a source. The fact's table is the last one.
    fn joined(
        &mut self,
        current: Option<NodeId>,
        source: NodeId,
        tests: Vec<Expression>,
        tables: &[u32],
    ) -> NodeId {
        let own = tables.len() as u32 - 1;
        let split = Split::new(tests, own, tables);
        let right = self.tested_alone(source, split.own, split.own_timed);
        let Some(left) = current else {
            return right;
        };
        let right = self.index(right, &split.keys);
        let joined = self.node(Op::Join(Pair {
            left: Some(left),
            right,
            keys: split.keys,
            tests: split.both,
        }));
        self.tested_alone(joined, Vec::new(), split.timed)
    }

    fn index(&mut self, input: NodeId, keys: &[(JoinKey, JoinKey)]) -> NodeId {
        let keys = keys.iter().map(|(_, own)| own.clone()).collect();
        self.node(Op::Index { input, keys })
    }

    fn pair(
        &mut self,
        current: Option<NodeId>,
        select: &Select,
        tables: &[u32],
        types: &[NodeId],
    ) -> Pair {
        let source = types[select.fact];
        let mut with_own = tables.to_vec();
        with_own.push(self.table_of(source));
        let split = Split::new(select.tests.clone(), tables.len() as u32, &with_own);
        Pair {
            left: current,
            right: self.tested_alone(source, split.own, split.own_timed),
            keys: split.keys,
            tests: split.both,
        }
    }

    fn tested(&mut self, input: NodeId, tests: Vec<Expression>, tables: &[u32]) -> NodeId {
        let tests = tests.iter().map(|test| placed(test, tables, None));
        let (timed, tests) = tests.partition(has_now);
        self.tested_alone(input, tests, timed)
    }

    fn tested_alone(
        &mut self,
        mut input: NodeId,
        tests: Vec<Expression>,
        timed: Vec<Expression>,
    ) -> NodeId {
        if !tests.is_empty() {
            input = self.node(Op::Filter { input, tests });
        }
        if !timed.is_empty() {
            let tests = timed;
            input = self.node(Op::Timed { input, tests });
        }
        input
    }

    fn conclude(
        &mut self,
        row: &Row,
        input: NodeId,
        planned: &PlannedRule,
        types: &[NodeId],
        answer: Option<(&FactType, u32)>,
    ) -> NodeId {
        let tables = &planned.tables;
        let place = tables.len() as u32;
        let answer_field = |part: &Expression| {
            let (Expression::Answer(name), Some((fact, table))) = (part, answer) else {
                return None;
            };
            let index = fact.field(name)? as u32;
            Some(Expression::Field(Field {
                place,
                table,
                index,
            }))
        };
        let values = row.values.iter().map(|value| match value {
            Some(value) => placed(value, tables, None).map(&answer_field),
            None => Expression::Value(Value::Null),
        });
        self.node(Op::Conclude {
            input,
            rows: types[row.fact],
            values: values.chain(planned.times.iter().cloned()).collect(),
        })
    }
}

fn made_types(rules: &Rules) -> BTreeSet<usize> {
    let rows = rules.rules.iter().flat_map(|rule| match &rule.then {
        Then::Emit(rows) => rows.as_slice(),
        Then::React(actions) => {
            let into = actions.call.as_ref().and_then(|call| call.into.as_ref());
            into.map_or(&[][..], std::slice::from_ref)
        }
    });
    rows.map(|row| row.fact).collect()
}

// The fact type for a call's answers: the key of the match, and the fields that the rule reads.
fn answer_type(rule: &Text, row: &Row) -> FactType {
    let mut names = BTreeSet::new();
    for value in row.values.iter().flatten() {
        value.visit(&mut |part| {
            if let Expression::Answer(name) = part {
                names.insert(name.clone());
            }
        });
    }
    // This name cannot clash with a field, because names in rule source cannot contain a space.
    let key = Text::new("the key");
    let fields = [key].into_iter().chain(names).map(|name| FactField {
        name,
        kind: FieldKind::Any,
        origin: Origin::Given,
    });
    FactType {
        name: Text::from(format!("answers of {rule}")),
        fields: fields.collect(),
        source: None,
        key: Vec::new(),
        fresh_ns: None,
        has_time: false,
    }
}
