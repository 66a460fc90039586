//! Warns about an `after` delay that may never expire. Without `per`, each change of a value used in the reaction
//! creates a new match, which restarts the delay.

use dhlrs_bag::Text;

use super::Checker;
use crate::{
    MISTAKES_MAX, MistakeKind, Origin,
    expression::{Expression, Field},
    rules::{Holds, Rule, Test, Then},
};

/// Returns the text of the warning, or `None` if the rule needs no warning.
pub(super) fn warn(checker: &mut Checker<'_>, rule: &Rule) -> Option<Text> {
    let Then::React(actions) = &rule.then else {
        return None;
    };
    if rule.after_ns == 0 || rule.per.is_some() {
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
    let field = fields
        .into_iter()
        .find_map(|field| changing_field(checker, rule, field))?;
    let variables = Vec::from_iter(rule.places.iter().filter_map(|place| place.name.as_deref()));
    let message = format!(
        "rule {} may never react: its `after` starts again whenever {field} changes, because the reaction uses that value; \
         add `per {}` before `after`",
        rule.name,
        variables.join(", ")
    );
    if checker.warnings.len() < MISTAKES_MAX {
        let warning = checker.mistake(MistakeKind::Warning, rule.at, &message);
        checker.warnings.push(warning);
    }
    Some(Text::from(message))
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
