//! Checks the types in a formula, whose fields may hold any value.

use std::collections::BTreeSet;

use dhlrs_bag::Value;

use crate::{
    Builtin, Checked, Expression, ExpressionChecker, Field, FieldKind, Functions, Mistake,
    MistakeKind, Namespace, SyntaxNode, Typed, Word, unknown_function,
};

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
pub(super) fn type_check(
    text: &str,
    nodes: &[SyntaxNode],
    fields: &BTreeSet<String>,
    are_tests: bool,
    large_regex_bytes: usize,
) -> Checked<Vec<Expression>> {
    let mut checker = ExpressionChecker::new(text);
    checker.is_formula = true;
    checker.large_regex_bytes = large_regex_bytes;
    let names = RecordFields { text, fields };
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

/// The fields that the parser has collected. It reads `a.b` as one field, so a formula has no variables.
struct RecordFields<'a> {
    text: &'a str,
    fields: &'a BTreeSet<String>,
}

impl Namespace for RecordFields<'_> {
    fn field(&self, name: &str, at: usize) -> Checked<Typed> {
        let Some(index) = self.fields.iter().position(|field| field == name) else {
            let message = format_args!("there is no field \"{name}\"");
            return Err(Mistake::new(MistakeKind::Name, self.text, at, message));
        };
        let field = Field {
            place: 0,
            table: 0,
            index: index as u32,
        };
        Ok((Expression::Field(field), FieldKind::Any))
    }

    fn member(&self, variable: &Word, field: &Word) -> Checked<Typed> {
        self.field(&format!("{}.{}", variable.text, field.text), variable.at)
    }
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
