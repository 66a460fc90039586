//! Comparison by exact value, whatever the types of two numbers are.

use std::{
    cmp::Ordering,
    hash::{Hash, Hasher},
};

use dhlrs_bag::{List, Value};

use super::{
    arithmetic::trimmed,
    exact::{equal_int, fraction, wide},
};
use crate::FieldKind;

/// Every Int up to this magnitude is exactly representable as a float.
const EXACT_INT_MAX: u64 = 1 << f64::MANTISSA_DIGITS;

/// Whether two values are equal. Null and NaN equal nothing, not even themselves.
#[inline]
pub fn equal(a: &Value, b: &Value) -> bool {
    match (a, b) {
        (Value::Text(a), Value::Text(b)) => a == b,
        (Value::Int(a), Value::Int(b)) => a == b,
        (Value::List(a), Value::List(b)) => {
            let same = |(a, b): (&Value, &Value)| a.is_null() && b.is_null() || equal(a, b);
            a.items().len() == b.items().len() && a.items().iter().zip(b.items()).all(same)
        }
        _ => order(a, b) == Some(Ordering::Equal),
    }
}

/// Compares two values of the same kind. Returns `None` for Null, NaN, lists, and values of different kinds.
#[inline]
pub fn order(a: &Value, b: &Value) -> Option<Ordering> {
    let is_small = |number: &i64| number.unsigned_abs() <= EXACT_INT_MAX;
    match (a, b) {
        (Value::Int(a), Value::Int(b)) => Some(a.cmp(b)),
        (Value::Float(a), Value::Float(b)) => a.partial_cmp(b),
        (Value::Float(a), Value::Int(b)) if is_small(b) => a.partial_cmp(&(*b as f64)),
        (Value::Int(a), Value::Float(b)) if is_small(a) => (*a as f64).partial_cmp(b),
        (Value::Text(a), Value::Text(b)) => Some(a.cmp(b)),
        (Value::Timestamp(a), Value::Timestamp(b)) => Some(a.cmp(b)),
        (Value::Bool(a), Value::Bool(b)) => Some(a.cmp(b)),
        (Value::Bytes(a), Value::Bytes(b)) => Some(a.cmp(b)),
        (Value::Float(a), Value::Int(_) | Value::Decimal(_)) => float_order(*a, b),
        (Value::Int(_) | Value::Decimal(_), Value::Float(b)) => {
            float_order(*b, a).map(Ordering::reverse)
        }
        _ => Some(wide(a)?.cmp(&wide(b)?)),
    }
}

// The order of a float and an Int or a Decimal.
fn float_order(float: f64, other: &Value) -> Option<Ordering> {
    match fraction(&Value::Float(float)) {
        Some(float) => Some(float.cmp(&fraction(other)?)),
        None => float.partial_cmp(&0.0),
    }
}

/// A total order of rows that agrees with [`order`]. Only identical rows compare equal.
///
/// The types and scales of numbers only break ties between rows whose values are all equal.
#[inline]
pub fn row_order(a: &[Value], b: &[Value]) -> Ordering {
    ranks_order(a, b).then_with(|| pairwise(a, b, spelling_order))
}

/// [`row_order`] for single values.
#[inline]
pub fn total_order(a: &Value, b: &Value) -> Ordering {
    rank_order(a, b).then_with(|| spelling_order(a, b))
}

/// Whether two rows belong to the same group. Like [`equal`], except that Null equals Null and NaN equals NaN.
#[inline]
pub fn alike(a: &[Value], b: &[Value]) -> bool {
    a == b || ranks_order(a, b).is_eq()
}

/// Whether the value is the float NaN.
#[inline]
pub const fn is_nan(value: &Value) -> bool {
    matches!(value, Value::Float(number) if number.is_nan())
}

/// Compares rows by value only, so that 1 equals 1.0.
pub(crate) fn ranks_order(a: &[Value], b: &[Value]) -> Ordering {
    pairwise(a, b, rank_order)
}

fn pairwise(a: &[Value], b: &[Value], order: impl Fn(&Value, &Value) -> Ordering) -> Ordering {
    let mut orders = a.iter().zip(b).map(|(a, b)| order(a, b));
    let first = orders.find(|order| order.is_ne());
    first.unwrap_or_else(|| a.len().cmp(&b.len()))
}

// Compares by value only. NaN sorts before all numbers, so that it is never the maximum. Lists cannot be nested.
fn rank_order(a: &Value, b: &Value) -> Ordering {
    order(a, b).unwrap_or_else(|| match (a, b) {
        (Value::List(a), Value::List(b)) => pairwise(a.items(), b.items(), rank_order),
        _ if FieldKind::Number.has(a) && FieldKind::Number.has(b) => is_nan(b).cmp(&is_nan(a)),
        _ => a.sort_cmp(b),
    })
}

// Breaks ties between numerically equal values, in this order: -0.0, Int, Decimals by scale, Float.
fn spelling_order(a: &Value, b: &Value) -> Ordering {
    let place = |value: &Value| match value {
        Value::Float(number) if *number == 0.0 && number.is_sign_negative() => 0,
        Value::Int(_) => 1,
        Value::Decimal(number) => 2 + number.scale(),
        _ => u8::MAX,
    };
    match (a, b) {
        (Value::List(a), Value::List(b)) => pairwise(a.items(), b.items(), spelling_order),
        _ => place(a).cmp(&place(b)),
    }
}

/// Hashes a value so that equal values have equal hashes.
pub fn hash_value(value: &Value, state: &mut impl Hasher) {
    match value {
        Value::Text(text) => text.hash(state),
        Value::Int(number) => state.write_i64(*number),
        Value::List(list) => list.items().iter().for_each(|item| hash_value(item, state)),
        _ => match canonical(value) {
            Value::Int(number) => state.write_i64(number),
            other => other.hash(state),
        },
    }
}

/// Returns the canonical representative of all values that are [`alike`]: an Int if possible, else a Float.
pub fn canonical(value: &Value) -> Value {
    if let Some(number) = equal_int(value) {
        return Value::Int(number);
    }
    match value {
        Value::Decimal(number) => {
            // A float has no factor 5 in its denominator, and at most 53 significant bits.
            let number = trimmed(*number);
            let fives = 5_i128.pow(u32::from(number.scale()));
            let digits = number.mantissa() / fives;
            match (digits as f64) as i128 * fives == number.mantissa() {
                true => Value::Float(digits as f64 / f64::from(1_u32 << number.scale())),
                false => Value::Decimal(number),
            }
        }
        Value::List(list) => {
            let items = list.items().iter().map(canonical).collect();
            List::new(items).map_or(Value::Null, Value::List)
        }
        _ => value.clone(),
    }
}

#[cfg(test)]
mod tests {
    use std::cmp::Ordering::{self, Equal, Greater, Less};

    use dhlrs_bag::{Decimal, Value};

    use super::{alike, canonical, equal, order, total_order};

    fn decimal(text: &str) -> Value {
        Value::Decimal(text.parse::<Decimal>().unwrap())
    }

    #[track_caller]
    fn orders(a: Value, b: Value, expected: Ordering) {
        assert_eq!(order(&a, &b), Some(expected), "{a} {b}");
        assert_eq!(order(&b, &a), Some(expected.reverse()), "{b} {a}");
        let hash = |value: &Value| {
            use std::hash::{BuildHasher, Hasher};
            let mut state = foldhash::quality::FixedState::default().build_hasher();
            super::hash_value(value, &mut state);
            state.finish()
        };
        assert_eq!(expected.is_eq(), canonical(&a) == canonical(&b), "{a} {b}");
        assert!(expected.is_ne() || hash(&a) == hash(&b), "{a} {b}");
    }

    #[test]
    fn numbers_compare_by_exact_value() {
        orders(Value::Int(1), Value::Float(1.0), Equal);
        orders(Value::Int(1), decimal("1.00"), Equal);
        orders(
            Value::Float(0.5),
            decimal("0.5000000000000000000000000000"),
            Equal,
        );
        orders(Value::Float(0.1), decimal("0.1"), Greater);
        orders(Value::Float(-0.1), decimal("-0.1"), Less);
        orders(
            Value::Float(9_007_199_254_740_992.0),
            Value::Int(9_007_199_254_740_993),
            Less,
        );
        orders(Value::Float(i64::MAX as f64), Value::Int(i64::MAX), Greater);
        orders(
            Value::Float(f64::INFINITY),
            decimal("79228162514264337593543950335"),
            Greater,
        );
        orders(
            Value::Float(5e-324),
            decimal("0.0000000000000000000000000001"),
            Less,
        );
        orders(Value::Float(-0.0), Value::Int(0), Equal);
        orders(Value::Float(7e50), Value::Float(8e50), Less);
        orders(Value::Float(f64::MAX), Value::Float(f64::INFINITY), Less);
        orders(Value::Float(-0.375), decimal("-0.37500"), Equal);
        orders(
            Value::Float(1e20),
            decimal("100000000000000000000.0"),
            Equal,
        );
        orders(Value::Float(i64::MIN as f64), Value::Int(i64::MIN), Equal);
    }

    #[test]
    fn nan_has_no_order_but_a_group() {
        let nan = [Value::Float(f64::NAN)];
        for other in [3.into(), i64::MAX.into(), 0.5.into(), decimal("0.5")] {
            assert_eq!(
                (order(&nan[0], &other), order(&other, &nan[0])),
                (None, None)
            );
            assert_eq!(total_order(&nan[0], &other), Less);
        }
        assert!(!equal(&nan[0], &nan[0]));
        assert!(alike(&nan, &[Value::Float(-f64::NAN)]));
    }

    #[test]
    fn decimals_compare_although_their_bits_never_end() {
        orders(decimal("19.95"), decimal("19.95"), Equal);
        orders(decimal("-0.3"), decimal("-0.3000"), Equal);
        orders(decimal("7.1"), decimal("7.09"), Greater);
        orders(
            decimal("0.9999999999999999999999999998"),
            decimal("0.9999999999999999999999999999"),
            Less,
        );
        orders(
            decimal("0.1"),
            decimal("0.1000000000000000000000000001"),
            Less,
        );
    }

    #[test]
    fn null_and_other_kinds_equal_nothing() {
        assert!(!equal(&Value::Null, &Value::Null));
        assert!(!equal(&Value::Int(1), &Value::from("1")));
        assert!(!equal(&Value::Int(1), &Value::Bool(true)));
    }
}
