//! Warns about a missing `per`. Without it, each change of a value used in the reaction creates a new match, which
//! restarts the `after` delay, or repeats the call.

use dhlrs_bag::Text;

use super::Checker;
use crate::{
    MISTAKES_MAX, MistakeKind, Origin,
    expression::{Expression, Field},
    rules::{Holds, Row, Rule, Select, Test, Then},
    syntax::Comparison::{AtLeast, AtMost, Greater, Less},
};

/// Returns the text of the warning, or `None` if the rule needs no warning.
pub(super) fn warn(checker: &mut Checker<'_>, rule: &Rule) -> Option<Text> {
    let actions = match &rule.then {
        Then::React(actions) => actions,
        Then::Emit(rows) => {
            rows.iter()
                .for_each(|row| note_readings(checker, rule, row));
            return None;
        }
    };
    let notifies = actions
        .call
        .as_ref()
        .is_some_and(|call| call.into.is_none());
    if !(rule.waits() || notifies) || rule.per.is_some() {
        return None;
    }
    let mut fields = Vec::new();
    for value in actions.values() {
        value.visit(&mut |part| {
            if let Expression::Field(field) = part {
                fields.push(*field);
            }
        });
    }
    if !rule.waits() {
        // A call that passes the time of arrival is meant for each reading.
        if fields.iter().any(|field| is_stamp(checker, *field)) {
            return None;
        }
        fields.retain(|field| is_reading(checker, rule, *field));
    }
    let field = fields
        .into_iter()
        .find_map(|field| changing_field(checker, rule, field))?;
    let variables = Vec::from_iter(rule.places.iter().filter_map(|place| place.name.as_deref()));
    let name = &rule.name;
    let variables = variables.join(", ");
    let message = if rule.waits() {
        format!(
            "rule {name} may never react: its `after` delay restarts whenever {field} changes, because the reaction \
             uses that value; add `per {variables}` before `after`"
        )
    } else {
        format!(
            "rule {name} calls again whenever {field} changes, because the call uses that value; to call once, \
             add `per {variables}` after the rule's name"
        )
    };
    if checker.warnings.len() < MISTAKES_MAX {
        let warning = checker.mistake(MistakeKind::Warning, rule.at, &message);
        checker.warnings.push(warning);
    }
    Some(Text::from(message))
}

fn is_stamp(checker: &Checker<'_>, field: Field) -> bool {
    let origin = checker
        .types
        .get(field.table as usize)
        .map(|fact| &fact.fields[field.index as usize].origin);
    matches!(origin, Some(Origin::Path(path)) if path.as_str().ends_with("?at"))
}

/// Whether a field probably changes while its match lasts: it has a threshold, or follows a field that has one.
fn is_reading(checker: &Checker<'_>, rule: &Rule, field: Field) -> bool {
    let is_threshold = |part: &Expression| {
        matches!(
            part,
            Expression::Compare(Less | AtMost | Greater | AtLeast, _)
        ) && !part.any(&|side| *side == Expression::Now)
            && part.any(&|side| *side == Expression::Field(field))
    };
    let mut tests = rule
        .conditions
        .iter()
        .flat_map(|condition| match &condition.what {
            Test::Some(Select { tests, .. }) | Test::If(tests) => tests.as_slice(),
            _ => &[],
        });
    checker
        .readings
        .contains(&(field.table as usize, field.index as usize))
        || tests.any(|test| test.any(&is_threshold))
}

/// Remembers the fields of a conclusion that copy a reading, for the later rules.
fn note_readings(checker: &mut Checker<'_>, rule: &Rule, row: &Row) {
    for (index, value) in row.values.iter().enumerate() {
        if matches!(value, Some(Expression::Field(field)) if is_reading(checker, rule, *field)) {
            checker.readings.insert((row.fact, index));
        }
    }
}

/// The name of a field, such as `t.level`. `None`: the field identifies its fact, so `per` makes no difference.
fn changing_field(checker: &Checker<'_>, rule: &Rule, field: Field) -> Option<String> {
    let place = rule.places.get(field.place as usize)?;
    let index = field.index as usize;
    let name = match place.holds {
        Holds::Fact(number) => {
            let fact = &checker.types[number];
            let field = fact.fields.get(index)?;
            let identifies = matches!(field.origin, Origin::Step(_))
                || fact.key.contains(&index)
                || fact.key.is_empty() && checker.emitted.contains_key(&number);
            (!identifies).then_some(&field.name)?
        }
        Holds::Group(condition) => match &rule.conditions[condition].what {
            Test::From { by, fields, .. } if index >= by.len() => &fields.get(index)?.0,
            _ => return None,
        },
        Holds::Start => return None,
    };
    Some(format!("{}.{name}", place.name.as_ref()?))
}
