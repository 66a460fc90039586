//! Built-in functions that a program's function of the same name replaces. Programs had these names first.

use std::cmp::Ordering;

use dhlrs_bag::Value;

use super::{Builtin, calendar::CalendarPart, is_nan, order};
use crate::FieldKind;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Fallback {
    Min,
    Max,
    Minute,
    Fold,
    Type,
}

impl Fallback {
    pub(crate) const ALL: [(&str, Self); 5] = [
        ("min", Self::Min),
        ("max", Self::Max),
        ("minute", Self::Minute),
        ("fold", Self::Fold),
        ("type", Self::Type),
    ];

    pub(crate) fn find(name: &str) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find_map(|(known, function)| (known == name).then_some(function))
    }

    /// Describes the expected arguments, unless arguments of these kinds fit.
    pub(crate) fn check(self, kinds: &[FieldKind]) -> Result<(), &'static str> {
        match (self, kinds) {
            (Self::Minute, [at] | [at, FieldKind::Text | FieldKind::Any])
                if at.meets(FieldKind::Timestamp) =>
            {
                Ok(())
            }
            (Self::Minute, _) => Err("a timestamp, and optionally a time zone"),
            (Self::Fold, [text]) if text.meets(FieldKind::Text) => Ok(()),
            (Self::Fold, _) => Err("one text"),
            (Self::Type, [_]) => Ok(()),
            (Self::Type, _) => Err("one value"),
            (_, [first, _, ..]) if kinds.iter().all(|kind| kind.meets(*first)) => Ok(()),
            _ => Err("two or more values of one type; to aggregate facts, write `from … take`"),
        }
    }

    pub(crate) fn call(self, arguments: &[Value]) -> Value {
        match self {
            Self::Min => extreme(arguments, Ordering::Less).unwrap_or_default(),
            Self::Max => extreme(arguments, Ordering::Greater).unwrap_or_default(),
            Self::Minute => Builtin::Part(CalendarPart::Minute).call(arguments),
            Self::Fold => Builtin::Fold.call(arguments),
            Self::Type => Builtin::Type.call(arguments),
        }
    }
}

/// Skips Null and NaN, as the aggregates do. `None`: no value is left, or two values have no order.
fn extreme(values: &[Value], wanted: Ordering) -> Option<Value> {
    let mut values = values
        .iter()
        .filter(|value| !value.is_null() && !is_nan(value));
    let first = values.next()?;
    values
        .try_fold(first, |best, value| {
            Some(if order(value, best)? == wanted {
                value
            } else {
                best
            })
        })
        .cloned()
}
