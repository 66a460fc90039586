//! Groups the tests of a condition by the inputs that they need.

use dhlrs_expr::{Comparison, Expression, Field};

use super::node::JoinKey;
use crate::check::has_now;
use crate::rules::{Action, Actions, Call, Row};

/// The tests of a condition, grouped by the inputs that they need.
pub(super) struct Split {
    /// Tests that involve only the fact.
    pub(super) own: Vec<Expression>,
    pub(super) own_timed: Vec<Expression>,
    /// The join keys: pairs of a match value and a fact value that must be equal.
    pub(super) keys: Vec<(JoinKey, JoinKey)>,
    pub(super) both: Vec<Expression>,
    pub(super) timed: Vec<Expression>,
}

impl Split {
    pub(super) fn new(tests: Vec<Expression>, own: u32, tables: &[u32]) -> Self {
        let mut split = Self {
            own: Vec::new(),
            own_timed: Vec::new(),
            keys: Vec::new(),
            both: Vec::new(),
            timed: Vec::new(),
        };
        let reads = |part: &Expression| {
            let is_own =
                |part: &Expression| matches!(part, Expression::Field(field) if field.place == own);
            let is_other =
                |part: &Expression| matches!(part, Expression::Field(field) if field.place != own);
            (part.any(&is_own), part.any(&is_other))
        };
        for test in tests {
            let is_own = !reads(&test).1;
            match (is_own, has_now(&test)) {
                (true, false) => split.own.push(placed(&test, tables, Some(own))),
                (true, true) => split.own_timed.push(placed(&test, tables, Some(own))),
                (false, true) => split.timed.push(placed(&test, tables, None)),
                (false, false) => {
                    let key = match &test {
                        Expression::Compare(Comparison::Equal, sides) => {
                            let [a, b] = &**sides;
                            match (reads(a), reads(b)) {
                                ((false, true), (true, false)) => Some((a, b)),
                                ((true, false), (false, true)) => Some((b, a)),
                                _ => None,
                            }
                        }
                        _ => None,
                    };
                    match key {
                        Some((other, fact)) => {
                            split.keys.push((
                                JoinKey::Value(placed(other, tables, None)),
                                JoinKey::Value(placed(fact, tables, Some(own))),
                            ));
                        }
                        None => split.both.push(placed(&test, tables, None)),
                    }
                }
            }
        }
        split
    }
}

/// Fills in the table of every field reference. If `own` is set, the expression reads only the fact at that position,
/// which is remapped to position 0.
pub(crate) fn placed(expression: &Expression, tables: &[u32], own: Option<u32>) -> Expression {
    expression.map(&|part| match part {
        Expression::Field(field) => Some(Expression::Field(Field {
            place: match own {
                Some(_) => 0,
                None => field.place,
            },
            table: tables[field.place as usize],
            index: field.index,
        })),
        _ => None,
    })
}

/// The actions of a rule, bound to the tables of its facts.
pub(crate) fn placed_actions(actions: &Actions, tables: &[u32]) -> Actions {
    let placed = |value: &Expression| placed(value, tables, None);
    let placed_row = |row: &Row| Row {
        fact: row.fact,
        values: row
            .values
            .iter()
            .map(|value| value.as_ref().map(placed))
            .collect(),
    };
    let writes = actions.writes.iter().map(|write| match write {
        Action::Put(row) => Action::Put(placed_row(row)),
        Action::Set {
            place,
            field,
            value,
        } => Action::Set {
            place: *place,
            field: *field,
            value: placed(value),
        },
        Action::Remove { place } => Action::Remove { place: *place },
    });
    let call = actions.call.as_ref().map(|call| Call {
        function: call.function.clone(),
        arguments: call
            .arguments
            .iter()
            .map(|(name, value)| (name.clone(), placed(value)))
            .collect(),
        into: None,
    });
    Actions {
        writes: writes.collect(),
        call,
        logs: actions.logs.iter().map(placed).collect(),
    }
}
