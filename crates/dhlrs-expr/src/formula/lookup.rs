//! The parts of a formula that an ordered index can serve.

use std::cmp::Ordering;
use std::slice;

use dhlrs_bag::{BagNode, Value};

use super::mismatch::are_comparable;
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

/// The conditions that every record satisfies if it satisfies a formula. The parser's nesting limit bounds their depth.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct Conditions {
    pub tests: Vec<FieldTest>,
    /// For each `in`, `or` and `starts_with`: the alternatives, of which a record satisfies at least one.
    pub choices: Vec<Vec<Self>>,
    /// Whether the formula has too many alternatives, so that some choices are left out.
    pub is_truncated: bool,
}

/// A comparison of a field with a constant.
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

    /// Returns the conditions of a filter, with at most `alternatives_max` alternatives in all. `any_node` only provides
    /// a context for evaluating constants, and is never read.
    pub fn conditions(&self, any_node: BagNode<'_>, alternatives_max: usize) -> Conditions {
        let scope = InRecord {
            formula: self,
            record: any_node,
        };
        scope.conditions(&self.expressions, &mut Some(alternatives_max))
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

impl Conditions {
    /// Returns the tests of all alternatives.
    pub fn nested_tests(&self) -> Vec<&FieldTest> {
        let alternatives = self.choices.iter().flatten();
        alternatives
            .flat_map(|own| own.tests.iter().chain(own.nested_tests()))
            .collect()
    }

    fn of_tests(tests: impl IntoIterator<Item = FieldTest>) -> Self {
        Self {
            tests: tests.into_iter().collect(),
            ..Self::default()
        }
    }
}

impl InRecord<'_> {
    /// `room` is the number of alternatives that may still be added. `None`: there were too many.
    fn conditions(&self, expressions: &[Expression], room: &mut Option<usize>) -> Conditions {
        let mut tests = Vec::new();
        let mut choices = Vec::new();
        let mut open = Vec::from_iter(expressions.iter().rev());
        while let Some(expression) = open.pop() {
            match expression {
                Expression::All(parts) => open.extend(parts.iter().rev()),
                Expression::Any(parts) => choices.extend(self.any_of(parts, room)),
                Expression::Compare(Comparison::In, sides) => {
                    choices.extend(self.items_of(sides, room));
                }
                Expression::Call(Builtin::StartsWith, arguments) => {
                    choices.extend(self.prefix_of(arguments, room));
                }
                Expression::Compare(comparison, sides) => {
                    let [left, right] = &**sides;
                    tests.extend(self.field_test(left, *comparison, right));
                    tests.extend(self.field_test(right, mirrored(*comparison), left));
                }
                _ => {
                    let truth = Expression::Value(true.into());
                    tests.extend(self.field_test(expression, Comparison::Equal, &truth));
                }
            }
        }
        Conditions {
            tests,
            choices,
            is_truncated: room.is_none(),
        }
    }

    fn any_of(&self, parts: &[Expression], room: &mut Option<usize>) -> Option<Vec<Conditions>> {
        reserve(room, parts.len())?;
        let alternative = |part| {
            let own = self.conditions(slice::from_ref(part), room);
            (!own.tests.is_empty() || !own.choices.is_empty()).then_some(own)
        };
        parts.iter().map(alternative).collect()
    }

    fn items_of(
        &self,
        [field, list]: &[Expression; 2],
        room: &mut Option<usize>,
    ) -> Option<Vec<Conditions>> {
        self.formula.field_name(field)?;
        let equals = |item: &Expression| {
            let test = self.field_test(field, Comparison::Equal, item)?;
            Some(Conditions::of_tests([test]))
        };
        let constant;
        let (written, values) = match list {
            Expression::List(items) => (&items[..], &[][..]),
            _ => {
                constant = self.constant(list)?;
                (&[][..], constant.as_list()?)
            }
        };
        reserve(room, written.len() + values.len())?;
        let values = values.iter().cloned().map(Expression::Value);
        let mut items = Vec::from_iter(written.iter().cloned().chain(values));
        if items.is_empty() {
            // A choice without alternatives would name no field, and so replace a scan even without an index.
            items.push(Expression::Value(Value::Null));
        }
        items.iter().map(equals).collect()
    }

    fn prefix_of(
        &self,
        arguments: &[Expression],
        room: &mut Option<usize>,
    ) -> Option<Vec<Conditions>> {
        let [field, prefix] = arguments else {
            return None;
        };
        let start = self.field_test(field, Comparison::AtLeast, prefix)?;
        let end = text_after(start.constant[0].as_text()?).and_then(|end| {
            self.field_test(field, Comparison::Less, &Expression::Value(end.into()))
        });
        reserve(room, 1)?;
        Some(vec![Conditions::of_tests([start].into_iter().chain(end))])
    }

    /// Evaluates an expression that reads no field.
    fn constant(&self, expression: &Expression) -> Option<Value> {
        let has_field = expression.any(&|part| matches!(part, Expression::Field(_)));
        (!has_field).then(|| expression.value(self))
    }

    fn field_test(
        &self,
        field: &Expression,
        comparison: Comparison,
        other: &Expression,
    ) -> Option<FieldTest> {
        let field = self.formula.field_name(field)?;
        if comparison == Comparison::Unequal {
            return None;
        }
        let mut constant = [self.constant(other)?, other.exact_value(self)];
        constant.sort_by(value_order);
        Some(FieldTest {
            field: field.to_owned(),
            comparison,
            constant,
        })
    }
}

fn reserve(room: &mut Option<usize>, alternatives: usize) -> Option<()> {
    *room = room.and_then(|room| room.checked_sub(alternatives));
    room.map(drop)
}

/// Returns the least string that follows all strings with this prefix. `None`: no string follows them.
fn text_after(prefix: &str) -> Option<String> {
    let mut text = prefix.trim_end_matches(char::MAX).to_owned();
    let last = text.pop()?;
    text.extend((last..=char::MAX).nth(1));
    Some(text)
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

    /// Whether the test is `$label == CONSTANT`.
    pub fn is_label_lookup(&self) -> bool {
        self.is_equality() && self.field == LABEL
    }

    /// Whether the test has no type mismatch for any value of this value's type.
    pub fn accepts_type_of(&self, value: &Value) -> bool {
        value.as_list().is_none() && are_comparable(value, &self.constant[0])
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

    /// Whether [`value`](Self::value) may return Null in place of a value that a formula cannot use.
    pub fn hides_mismatch(&mut self, record: BagNode<'_>) -> bool {
        self.field.computed.take();
        let node = self.field.path.node(record);
        let is_bag = node.is_some_and(|node| node.is_bag());
        self.field.value(record).is_some_and(|value| {
            if value.is_null() {
                is_bag && self.field.path.attribute.is_none()
            } else {
                self.is_folded && value.as_text().is_none()
            }
        })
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
