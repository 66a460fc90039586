//! Warns about conditions without a join, which produce a cross product of facts and matches.

use dhlrs_expr::Expression;

use super::Checker;
use crate::{
    MISTAKES_MAX, MistakeKind,
    rules::{Condition, Holds, Rule, Test},
};

pub(super) fn warn(checker: &mut Checker<'_>, rule: &Rule) {
    // Positions that appear together in some test get the same component number.
    let mut parts: Vec<usize> = (0..=rule.places.len()).collect();
    for condition in &rule.conditions {
        let tests = match &condition.what {
            Test::Some(select) | Test::From { select, .. } => &select.tests,
            Test::If(tests) => tests,
            Test::Lone { .. } => continue,
        };
        tests.iter().for_each(|test| join(test, &mut parts));
    }
    let gives_a_fact =
        |condition: &&Condition| matches!(condition.what, Test::Some(_) | Test::From { .. });
    let places = rule.places.iter().zip(&parts);
    let places = places.filter(|(place, _)| place.holds != Holds::Start);
    // A group without `by` and the clock each have only one row.
    let clock = checker.clock.map(Holds::Fact);
    let mut many = places
        .zip(rule.conditions.iter().filter(gives_a_fact))
        .filter(|((place, _), _)| Some(place.holds) != clock)
        .filter(
            |(_, condition)| !matches!(&condition.what, Test::From { by, .. } if by.is_empty()),
        );
    let Some(((_, joined), _)) = many.next() else {
        return;
    };
    let Some(((place, _), condition)) = many.find(|((_, part), _)| *part != joined) else {
        return;
    };
    if checker.expressions.warnings.len() >= MISTAKES_MAX {
        return;
    }
    let name = place.name.as_deref().unwrap_or("this fact");
    let message = format!(
        "nothing joins `{name}` to the conditions before it, so each of its facts is combined with every match of \
         those conditions; compare one of its fields with a field of an earlier fact"
    );
    let warning = checker.mistake(MistakeKind::Warning, condition.at, message);
    checker.expressions.warnings.push(warning);
}

fn join(test: &Expression, parts: &mut [usize]) {
    let mut first = None;
    test.visit(&mut |part| {
        if let Expression::Field(field) = part {
            let place = field.place as usize;
            let (from, to) = (parts[place], parts[*first.get_or_insert(place)]);
            for part in parts.iter_mut().filter(|part| **part == from) {
                *part = to;
            }
        }
    });
}
