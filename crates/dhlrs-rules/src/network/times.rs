//! The times of facts, which conclusions pass on to the rules that have a delay.
//!
//! A time is a hidden column after the fields of a row, so it travels through the network like any value. One clock of
//! events for all rules would let one device end the delays of another.

use std::collections::BTreeSet;

use dhlrs_bag::{Timestamp, Value};
use dhlrs_expr::{Expression, Field};

use super::view::Tuple;
use crate::{
    Rules,
    check::strong_parts,
    rules::{Holds, Rule, Test, Then},
};

/// Returns the types whose rows have a time: those with the clause `time`, and the conclusions between them and a rule
/// with a delay. A recursive type has no time, because its rows cannot compete.
pub(super) fn timed_types(rules: &Rules) -> BTreeSet<usize> {
    let types = 0..rules.types.len();
    let mut timed: BTreeSet<usize> = types.filter(|fact| rules.types[*fact].has_time).collect();
    if timed.is_empty() {
        return timed;
    }
    let (mut links, mut bindings) = (BTreeSet::new(), Vec::new());
    for rule in &rules.rules {
        let Then::Emit(rows) = &rule.then else {
            continue;
        };
        for row in rows {
            bindings.extend(bound(rule).map(|(_, fact)| (fact, row.fact)));
            links.extend(rule.conditions.iter().filter_map(|own| match &own.what {
                Test::Some(select) | Test::Lone { select, .. } => Some((select.fact, row.fact)),
                _ => None,
            }));
        }
    }
    let parts = strong_parts(rules.types.len(), links.clone());
    links.retain(|(from, to)| parts[*from] == parts[*to]);
    let recursive: BTreeSet<usize> = links.into_iter().map(|(_, to)| to).collect();
    bindings.retain(|(_, to)| !recursive.contains(to));
    bindings.sort_by_key(|(from, _)| parts[*from]);

    let delayed = rules.rules.iter().filter(|rule| rule.waits());
    let mut needed: BTreeSet<usize> = delayed.flat_map(bound).map(|(_, fact)| fact).collect();
    for (from, to) in bindings.iter().rev() {
        if needed.contains(to) {
            needed.insert(*from);
        }
    }
    for (from, to) in bindings {
        if timed.contains(&from) && needed.contains(&to) {
            timed.insert(to);
        }
    }
    timed
}

/// Returns the time columns of the facts in a rule's matches.
pub(super) fn time_columns(
    rules: &Rules,
    timed: &BTreeSet<usize>,
    rule: &Rule,
    tables: &[u32],
) -> Vec<Expression> {
    let facts = bound(rule).filter(|(_, fact)| timed.contains(fact));
    let columns = facts.map(|(place, fact)| Field {
        place,
        table: tables[place as usize],
        index: rules.types[fact].fields.len() as u32,
    });
    columns.map(Expression::Field).collect()
}

/// Returns the time of a match, which is the latest of its time columns.
pub(crate) fn latest(columns: &[Expression], tuple: &Tuple<'_>) -> Option<Timestamp> {
    let times = columns.iter().map(|column| column.value(tuple));
    let times = times.filter_map(|time| match time {
        Value::Timestamp(time) => Some(time),
        _ => None,
    });
    times.max()
}

// Returns the position and the type of each fact in a rule's matches.
fn bound(rule: &Rule) -> impl Iterator<Item = (u32, usize)> {
    let places = (0..).zip(&rule.places);
    places.filter_map(|(place, held)| match held.holds {
        Holds::Fact(fact) => Some((place, fact)),
        _ => None,
    })
}
