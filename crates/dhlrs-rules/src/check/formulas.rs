//! Checks standalone expressions, as the tests of a pattern over one type.

use std::collections::BTreeSet;

use dhlrs_bag::Text;

use super::expressions::Names;
use super::{Checked, Checker, Use, unknown_function};
use crate::expression::Expression;
use crate::syntax::Node;
use crate::{FactField, FactType, FieldKind, Functions, Origin};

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
    let expressions = checked.collect::<Checked<_>>()?;
    let unknown = checker
        .calls
        .first_key_value()
        .map(|(name, at)| unknown_function(text, *at, name, &Functions::new()));
    unknown
        .or(checker.unknown_zones.pop())
        .map_or(Ok(expressions), Err)
}
