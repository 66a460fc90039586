//! The kinds of type mismatches that an evaluation reports to its scope.

use crate::FieldKind;

/// The reason why a value does not match its type.
#[derive(Clone, Copy, Debug)]
pub enum MismatchKind {
    /// The value cannot be converted to this kind.
    Conversion(FieldKind),
    /// The value is compared with a value of this kind.
    Comparison(FieldKind),
    /// The value is the delay of a rule, and is not a duration.
    Delay,
    /// The value is the time of a fact, and is unreadable, implausible or earlier than the previous one.
    Time,
}

/// Whether one kind is text, and the other a number or a timestamp. Such values look alike but are never equal.
#[inline]
pub fn is_mixed(a: FieldKind, b: FieldKind) -> bool {
    let is_measure = |kind: FieldKind| kind.is_number() || kind == FieldKind::Timestamp;
    a == FieldKind::Text && is_measure(b) || b == FieldKind::Text && is_measure(a)
}
