//! Finds the missing fields that decide a result. SQL would call such a result unknown.

use dhlrs_bag::{BagNode, Value};

use super::{Formula, InRecord, Named};
use crate::expression::{Expression, Scope};
use crate::syntax::Comparison;
use crate::value::Builtin;

impl Formula {
    /// Returns a field that is missing or null in the record, and without which some expression has no definite result.
    /// A field is exempt if the formula compares it with null, or gives it a default with `or_else`.
    pub fn deciding_null(&mut self, record: BagNode<'_>) -> Option<&str> {
        let scope = self.enter(record);
        let mut parts = scope.formula.expressions.iter();
        let field = parts.find_map(|part| scope.truth(part).err())?;
        Some(self.fields[field].spelling())
    }
}

impl InRecord<'_> {
    /// Evaluates a test in three-valued logic. The error is the index of a field that leaves the result unknown.
    fn truth(&self, test: &Expression) -> Result<bool, usize> {
        match test {
            Expression::Not(inner) => self.truth(inner).map(|is_true| !is_true),
            Expression::All(parts) | Expression::Any(parts) => {
                let decisive = matches!(test, Expression::Any(_));
                let mut result = Ok(!decisive);
                for part in parts {
                    match self.truth(part) {
                        Ok(own) if own == decisive => return Ok(own),
                        own => result = result.and(own),
                    }
                }
                result
            }
            _ => {
                let mut unknown = None;
                test.visit(&mut |part| {
                    if let Expression::Field(field) = part
                        && !self.formula.fields[field.index as usize].expects_null
                        && self.field(*field).is_null()
                    {
                        unknown.get_or_insert(field.index as usize);
                    }
                });
                unknown.map_or_else(|| Ok(test.value(self) == Value::Bool(true)), Err)
            }
        }
    }
}

/// Marks the fields that the expressions compare with null, or give a default.
pub(super) fn mark_null_tests(expressions: &[Expression], fields: &mut [Named]) {
    let is_null = |side: &Expression| match side {
        Expression::Value(value) => value
            .as_list()
            .unwrap_or(std::slice::from_ref(value))
            .contains(&Value::Null),
        Expression::List(items) => items.contains(&Expression::Value(Value::Null)),
        _ => false,
    };
    let mut mark = |part: &Expression| {
        if let Expression::Field(field) = part {
            fields[field.index as usize].expects_null = true;
        }
    };
    for expression in expressions {
        expression.visit(&mut |part| match part {
            Expression::Compare(
                Comparison::Equal | Comparison::Unequal | Comparison::In,
                sides,
            ) if sides.iter().any(is_null) => {
                part.visit(&mut mark);
            }
            Expression::Call(Builtin::OrElse, arguments) if let Some(first) = arguments.first() => {
                first.visit(&mut mark)
            }
            _ => {}
        });
    }
}
