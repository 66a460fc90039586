//! Type mismatches in operations. Null is accepted everywhere.

use std::fmt;
use std::mem::discriminant;

use dhlrs_bag::{BagNode, Value, marks};

use crate::FieldKind;
use crate::expression::{Expression, Operand, Operation};
use crate::syntax::Comparison;
use crate::value::{Builtin, Fallback};

const CONVERSIONS: &str = "convert with `float(…)`, `time(…)` or `text(…)`";

/// A type mismatch. It prints its cause and a remedy.
#[derive(Clone, Copy)]
pub(super) struct Mismatch<'a> {
    /// The expression whose value has the wrong type.
    pub(super) source: &'a Expression,
    /// The actual type of the value.
    found: &'static str,
    cause: Cause,
}

#[derive(Clone, Copy)]
enum Cause {
    Test,
    /// The function or operator with this name does not accept the value's type.
    Operand(&'static str),
    Conversion(FieldKind),
    /// The value is compared with another value of this type.
    Comparison(&'static str),
    ContainsOfList,
    InText,
    InKeys,
    InNested,
}

impl<'a> Mismatch<'a> {
    pub(super) fn of(operation: Operation<'a>) -> Option<Self> {
        match operation {
            Operation::Test(test) => Self::unless(FieldKind::Bool, test, Cause::Test),
            Operation::Call(function, arguments, values, result) => {
                // Only `choose` has a result despite a mismatch.
                if !result.is_null() && function != Builtin::Choose {
                    return None;
                }
                let kinds = function.signature()?.arguments;
                let mut operands = arguments.iter().zip(values).zip(kinds);
                operands.find_map(|(operand, kind)| Self::of_argument(function, *kind, operand))
            }
            Operation::Pure(name, arguments, values, result) if result.is_null() => {
                let mut operands = arguments
                    .iter()
                    .zip(values)
                    .filter(|(_, value)| !value.is_null());
                let first = operands.next()?;
                match Fallback::find(name)? {
                    Fallback::Minute => {
                        Self::unless(FieldKind::Timestamp, first, Cause::Operand("minute"))
                    }
                    _ => operands.find_map(|other| Self::between(first, other)),
                }
            }
            Operation::Pure(..) => None,
            Operation::Match(text) => {
                Self::unless(FieldKind::Text, text, Cause::Operand("matches"))
            }
            Operation::Negation(number) => {
                Self::unless(FieldKind::Number, number, Cause::Operand("-"))
            }
            Operation::Undefined(operator, mut operands) => {
                let cause = Cause::Operand(operator.spelling());
                let has_null = operands.iter().any(|(_, value)| value.is_null());
                // Some arithmetic accepts timestamps, so blame the other operand first.
                let is_time = |(_, value): &Operand<'_>| FieldKind::Timestamp.has(value);
                operands.sort_by_key(is_time);
                operands
                    .into_iter()
                    .filter(|operand| !(has_null && is_time(operand)))
                    .find_map(|operand| Self::unless(FieldKind::Number, operand, cause))
            }
            Operation::Comparison(comparison, [a, b]) => match (a.1, b.1) {
                (Value::List(_), Value::List(_))
                    if !matches!(comparison, Comparison::Equal | Comparison::Unequal) =>
                {
                    Self::new(a, Cause::Operand(comparison.spelling()))
                }
                _ => Self::between(a, b),
            },
            Operation::Absence(wanted, (source, list)) => match list {
                Value::List(list) => list
                    .items()
                    .iter()
                    .find_map(|item| Self::between(wanted, (source, item))),
                Value::Text(_) => Self::new((source, list), Cause::InText),
                _ => Self::new((source, list), Cause::Operand("in")),
            },
        }
    }

    /// Whether `in` has got a text for a list.
    pub(super) const fn is_in_text(&self) -> bool {
        matches!(self.cause, Cause::InText)
    }

    /// Returns the index of the first field that the mismatched value depends on.
    pub(super) fn first_field(&self) -> Option<usize> {
        let mut first = None;
        self.source.visit(&mut |part| {
            if let Expression::Field(field) = part {
                first.get_or_insert(field.index as usize);
            }
        });
        first
    }

    /// Returns the type mismatch between two compared values. The mismatch is reported for an operand that refers to a
    /// field.
    pub(super) fn between(
        a: (&'a Expression, &Value),
        b: (&'a Expression, &Value),
    ) -> Option<Self> {
        // Lists cannot be nested, which bounds the recursion.
        if let (Value::List(left), Value::List(right)) = (a.1, b.1) {
            let mut pairs = left.items().iter().zip(right.items());
            return pairs.find_map(|(left, right)| Self::between((a.0, left), (b.0, right)));
        }
        if are_comparable(a.1, b.1) {
            return None;
        }
        let has_field = a.0.any(&|part| matches!(part, Expression::Field(_)));
        let (named, (_, other)) = if has_field { (a, b) } else { (b, a) };
        Self::new(named, Cause::Comparison(other.type_name()))
    }

    /// Explains why `in` cannot find `wanted` in a bag. `in` searches only the bag's scalar values.
    pub(super) fn in_bag(wanted: &Value, source: &'a Expression, bag: BagNode<'_>) -> Option<Self> {
        if wanted.is_null() {
            return None;
        }
        let is_key = |child: BagNode<'_>| {
            wanted.as_text() == Some(marks::key_of(child.label().as_str(), child.attributes()))
        };
        let is_nested =
            |child: BagNode<'_>| child.value().is_none_or(|value| value.as_list().is_some());
        let cause = if marks::children(bag).any(is_key) && marks::items(bag).is_none() {
            Cause::InKeys
        } else {
            marks::children(bag)
                .any(is_nested)
                .then_some(Cause::InNested)?
        };
        Some(Self {
            source,
            found: "bag",
            cause,
        })
    }

    /// The mismatch of an argument, in a call that has no result.
    fn of_argument(function: Builtin, kind: FieldKind, operand: Operand<'a>) -> Option<Self> {
        match (function, operand.1) {
            (Builtin::Convert(kind), _) => Self::new(operand, Cause::Conversion(kind)),
            (Builtin::Contains, Value::List(_)) => Self::new(operand, Cause::ContainsOfList),
            (Builtin::Len, _) => Self::new(operand, Cause::Operand(function.name())),
            _ => Self::unless(kind, operand, Cause::Operand(function.name())),
        }
    }

    fn unless(kind: FieldKind, operand: Operand<'a>, cause: Cause) -> Option<Self> {
        Self::new(operand, cause).filter(|_| !kind.has(operand.1))
    }

    fn new((source, value): (&'a Expression, &Value), cause: Cause) -> Option<Self> {
        (!value.is_null()).then(|| Self {
            source,
            found: value.type_name(),
            cause,
        })
    }
}

pub(super) fn are_comparable(a: &Value, b: &Value) -> bool {
    discriminant(a) == discriminant(b)
        || a.is_null()
        || b.is_null()
        || FieldKind::Number.has(a) && FieldKind::Number.has(b)
}

impl fmt::Display for Mismatch<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let found = self.found;
        match self.cause {
            Cause::Test => write!(
                f,
                "a test must be true or false, not {found}; compare it, as in `… != null`"
            ),
            Cause::Operand(name) => {
                write!(f, "`{name}` does not accept {found} here; {CONVERSIONS}")
            }
            Cause::Conversion(kind) => write!(
                f,
                "this {found} cannot be converted to {}, and counts as null",
                kind.name()
            ),
            Cause::Comparison(other) => write!(
                f,
                "{found} is compared with {other}; use values of one type: {CONVERSIONS}"
            ),
            Cause::ContainsOfList => {
                f.write_str("`contains` requires strings; for a list, write `ITEM in LIST`")
            }
            Cause::InText => {
                f.write_str("`in` requires a list; for a string, write `contains(TEXT, PART)`")
            }
            Cause::InKeys => f.write_str(
                "`in` searches the values of an object; for a key, write `OBJECT.KEY != null`",
            ),
            Cause::InNested => f.write_str(
                "`in` does not look into nested objects and lists; name their fields by a path",
            ),
        }
    }
}
