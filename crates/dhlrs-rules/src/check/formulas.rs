//! Checks standalone expressions, as the tests of a pattern over one type.

use std::collections::BTreeSet;

use dhlrs_bag::{Text, Value};

use super::expressions::Names;
use super::{Checked, Checker, Use, unknown_function};
use crate::expression::Expression;
use crate::syntax::Node;
use crate::value::Builtin;
use crate::{FactField, FactType, FieldKind, Functions, Mistake, MistakeKind, Origin};

/// The results of `type`.
const TYPES: [&str; 11] = [
    "null",
    "bool",
    "int",
    "float",
    "decimal",
    "text",
    "bytes",
    "timestamp",
    "list",
    "object",
    "file",
];

/// The index of a field in the result is its position in `fields`.
pub(crate) fn check(
    text: &str,
    nodes: &[Node],
    fields: &BTreeSet<String>,
    are_tests: bool,
    large_regex_bytes: usize,
) -> Checked<Vec<Expression>> {
    let mut checker = Checker::new(text, Use::Alone);
    checker.is_formula = true;
    checker.large_regex_bytes = large_regex_bytes;
    let fields = fields.iter().map(|name| FactField {
        name: Text::new(name),
        kind: FieldKind::Any,
        origin: Origin::Given,
    });
    checker.types.push(FactType {
        name: Text::new("Record"),
        fields: fields.collect(),
        source: None,
        key: Vec::new(),
        fresh_ns: None,
        has_time: false,
    });
    let names = Names {
        places: &[],
        conditions: &[],
        own: Some(0),
        answer: false,
    };
    let checked = nodes.iter().map(|node| match are_tests {
        true => checker.test(node, &names),
        false => Ok(checker.expression(node, &names)?.0),
    });
    let expressions: Vec<_> = checked.collect::<Checked<_>>()?;
    let unknown = checker
        .calls
        .first_key_value()
        .map(|(name, at)| unknown_function(text, *at, name, &Functions::new()));
    unknown
        .or(checker.unknown_zones.pop())
        .or_else(|| expressions.iter().find_map(|own| unknown_type(text, own)))
        .map_or(Ok(expressions), Err)
}

/// Finds a comparison of `type(…)` with a name that it never returns, such as "string".
fn unknown_type(text: &str, expression: &Expression) -> Option<Mistake> {
    let mut names = Vec::new();
    expression.visit(&mut |part| {
        if let Expression::Compare(_, sides) = part
            && let [Expression::Call(Builtin::Type, _), other]
            | [other, Expression::Call(Builtin::Type, _)] = &**sides
        {
            let literals = match other {
                Expression::List(items) => &items[..],
                _ => std::slice::from_ref(other),
            };
            for literal in literals {
                if let Expression::Value(value) = literal {
                    let items = value.as_list().unwrap_or(std::slice::from_ref(value));
                    names.extend(items.iter().filter_map(Value::as_text));
                }
            }
        }
    });
    let name = names.into_iter().find(|name| !TYPES.contains(name))?;
    let at = text.find(&format!("{name:?}")).unwrap_or_default();
    let message = format!(
        "there is no type {name:?}; the types are {}",
        TYPES.join(", ")
    );
    Some(Mistake::new(MistakeKind::Name, text, at, message))
}
