//! The parts of a formula that an ordered index can serve.

use std::cmp::Ordering;
use std::slice;

use dhlrs_bag::{BagNode, Value};

use super::{Formula, InRecord, Named};
use crate::expression::Expression;
use crate::parser::formulas::LABEL;
use crate::syntax::Comparison;
use crate::value::{Builtin, order, ranks_order};

/// The prefix of the name of `fold(FIELD)`. No path within a record begins with it.
pub(super) const FOLDED: &str = "#fold:";

/// Reads one field, or `fold` of it, from records, in the same way as a formula.
#[doc(hidden)]
#[derive(Debug)]
pub struct RecordField {
    field: Named,
    is_folded: bool,
}

/// A comparison of a field with a constant. Every record that satisfies the whole formula also satisfies this
/// comparison.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct FieldTest {
    /// The name for [`RecordField::new`].
    pub field: String,
    comparison: Comparison,
    /// The two possible values of the constant, lower first. They can differ: `0.1` is a float when compared with a
    /// float, and exact when compared with a decimal.
    pub constant: [Value; 2],
}

/// The order of values in an ascending sort.
#[doc(hidden)]
#[must_use]
pub fn value_order(a: &Value, b: &Value) -> Ordering {
    ranks_order(slice::from_ref(a), slice::from_ref(b))
}

impl Formula {
    /// Returns the name for [`RecordField::new`] if the first expression is a field, or `fold` of a field.
    pub fn first_field(&self) -> Option<&str> {
        self.field_name(self.expressions.first()?)
    }

    /// Whether the result can change while the record does not.
    pub fn reads_clock(&self) -> bool {
        let is_now = |part: &Expression| matches!(part, Expression::Now);
        self.expressions.iter().any(|whole| whole.any(&is_now))
    }

    /// Returns the comparisons that every matching record must satisfy. `any_node` only provides a context for
    /// evaluating constants, and is never read.
    pub fn field_tests(&self, any_node: BagNode<'_>) -> Vec<FieldTest> {
        let scope = InRecord {
            formula: self,
            record: any_node,
        };
        let mut tests = Vec::new();
        let mut open = Vec::from_iter(self.expressions.iter().rev());
        while let Some(expression) = open.pop() {
            match expression {
                Expression::All(parts) => open.extend(parts.iter().rev()),
                Expression::Compare(comparison, sides) => {
                    let [left, right] = &**sides;
                    tests.extend(scope.field_test(left, *comparison, right));
                    tests.extend(scope.field_test(right, mirrored(*comparison), left));
                }
                _ => {
                    let truth = Expression::Value(true.into());
                    tests.extend(scope.field_test(expression, Comparison::Equal, &truth));
                }
            }
        }
        tests
    }

    fn field_name(&self, expression: &Expression) -> Option<&str> {
        match expression {
            Expression::Field(field) => Some(&self.fields[field.index as usize].name),
            Expression::Call(Builtin::Fold, arguments)
                if let [Expression::Field(field)] = arguments[..] =>
            {
                Some(&self.fields[field.index as usize].folded_name)
            }
            _ => None,
        }
    }
}

impl InRecord<'_> {
    fn field_test(
        &self,
        field: &Expression,
        comparison: Comparison,
        other: &Expression,
    ) -> Option<FieldTest> {
        let field = self.formula.field_name(field)?;
        if matches!(comparison, Comparison::Unequal | Comparison::In)
            || other.any(&|part| matches!(part, Expression::Field(_)))
        {
            return None;
        }
        let mut constant = [other.value(self), other.exact_value(self)];
        constant.sort_by(value_order);
        Some(FieldTest {
            field: field.to_owned(),
            comparison,
            constant,
        })
    }
}

const fn mirrored(comparison: Comparison) -> Comparison {
    match comparison {
        Comparison::Less => Comparison::Greater,
        Comparison::AtMost => Comparison::AtLeast,
        Comparison::Greater => Comparison::Less,
        Comparison::AtLeast => Comparison::AtMost,
        other => other,
    }
}

impl FieldTest {
    pub fn is_equality(&self) -> bool {
        self.comparison == Comparison::Equal
    }

    /// Returns whether a value sorts before, within or after the range of values that may pass the test, in
    /// [`value_order`].
    pub fn locate(&self, value: &Value) -> Ordering {
        let [least, greatest] = &self.constant;
        let Some((to_least, to_greatest)) = order(value, least).zip(order(value, greatest)) else {
            return value_order(value, least);
        };
        match self.comparison {
            Comparison::Equal | Comparison::AtLeast if to_least.is_lt() => Ordering::Less,
            Comparison::Greater if to_least.is_le() => Ordering::Less,
            Comparison::Equal | Comparison::AtMost if to_greatest.is_gt() => Ordering::Greater,
            Comparison::Less if to_greatest.is_ge() => Ordering::Greater,
            _ => Ordering::Equal,
        }
    }
}

impl RecordField {
    pub fn new(name: &str) -> Self {
        let folded = name.strip_prefix(FOLDED);
        Self {
            field: Named::new(folded.unwrap_or(name).to_owned()),
            is_folded: folded.is_some(),
        }
    }

    /// Returns the field's value, or Null if the record lacks the field.
    pub fn value(&mut self, record: BagNode<'_>) -> Value {
        self.field.computed.take();
        let value = self.field.value(record).cloned().unwrap_or_default();
        if self.is_folded {
            return Builtin::Fold.call(&[value]);
        }
        value
    }

    /// Whether a resolver without a cached value provides the field.
    pub fn is_unresolved(&self, record: BagNode<'_>) -> bool {
        let mut node = record;
        for step in &self.field.path.steps {
            match dhlrs_bag::marks::child(node, step) {
                Some(child) => node = child,
                None => break,
            }
        }
        self.field.path.attribute.is_none()
            && node.resolver().is_some()
            && !node.has_overlay()
            && node.value() == Some(&Value::Null)
    }

    /// Returns the path of the field within a record.
    pub fn path(&self) -> &str {
        &self.field.name
    }

    /// Returns the expression in formula syntax.
    pub fn spelling(&self) -> String {
        let name = self.path();
        let bare = Formula::parse(
            name,
            &Default::default(),
            dhlrs_bag::Timestamp::from_ns(0),
            false,
            false,
        );
        let field = if matches!(name, LABEL | "")
            || bare.is_ok_and(|bare| bare.first_field() == Some(name))
        {
            self.field.spelling().to_owned()
        } else {
            format!("field({name:?})")
        };
        if self.is_folded {
            return format!("fold({field})");
        }
        field
    }
}
