//! Comparison by exact value, whatever the types of two numbers are.

use std::{
    cmp::Ordering,
    hash::{Hash, Hasher},
};

use dhlrs_bag::Value;

/// Whether two values are equal. Null equals nothing, not even Null.
pub(crate) fn equal(a: &Value, b: &Value) -> bool {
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

/// The order of two values of one kind; `None` for Null, for lists, and for values of two kinds.
///
/// A NaN equals a NaN and is greater than every other number, as when a bag is sorted.
pub(crate) fn order(a: &Value, b: &Value) -> Option<Ordering> {
    match (a, b) {
        (Value::Int(a), Value::Int(b)) => Some(a.cmp(b)),
        (Value::Text(a), Value::Text(b)) => Some(a.cmp(b)),
        (Value::Timestamp(a), Value::Timestamp(b)) => Some(a.cmp(b)),
        (Value::Bool(a), Value::Bool(b)) => Some(a.cmp(b)),
        (Value::Bytes(a), Value::Bytes(b)) => Some(a.cmp(b)),
        _ => Some(Number::of(a)?.order(Number::of(b)?)),
    }
}

/// Hashes a value so that equal values have equal hashes.
pub(crate) fn hash_value(value: &Value, state: &mut impl Hasher) {
    match value {
        Value::Text(text) => text.hash(state),
        Value::List(list) => list.items().iter().for_each(|item| hash_value(item, state)),
        _ => match Number::of(value) {
            Some(number) => number.hash(state),
            None => value.hash(state),
        },
    }
}

// Magnitude and sign. Whole part and fraction of a float are exact.
#[derive(Clone, Copy)]
struct Number {
    is_nan: bool,
    is_negative: bool,
    // Of a float of 2^128 or more the greatest number, which no Int or Decimal reaches.
    whole: u128,
    fraction: Fraction,
}

#[derive(Clone, Copy)]
enum Fraction {
    // At least 0 and below 1.
    Binary(f64),
    // `part` of `one`, below it.
    Decimal { part: u128, one: u128 },
}

impl Number {
    fn of(value: &Value) -> Option<Self> {
        let whole = |is_negative, whole| Self {
            is_nan: false,
            is_negative,
            whole,
            fraction: Fraction::Binary(0.0),
        };
        match value {
            Value::Int(number) => Some(whole(*number < 0, u128::from(number.unsigned_abs()))),
            Value::Float(number) => Some(Self {
                is_nan: number.is_nan(),
                fraction: Fraction::Binary(match number.is_finite() {
                    true => number.abs().fract(),
                    false => 0.0,
                }),
                ..whole(*number < 0.0, number.abs() as u128)
            }),
            Value::Decimal(number) => {
                let digits = number.mantissa().unsigned_abs();
                let one = 10_u128.pow(u32::from(number.scale()));
                let part = digits % one;
                Some(Self {
                    fraction: Fraction::Decimal { part, one },
                    ..whole(number.mantissa() < 0, digits / one)
                })
            }
            _ => None,
        }
    }

    fn order(self, other: Self) -> Ordering {
        let by_size = || {
            let whole = self.whole.cmp(&other.whole);
            whole.then_with(|| self.fraction.order(other.fraction))
        };
        let by_nan = self.is_nan.cmp(&other.is_nan);
        if by_nan.is_ne() || self.is_nan {
            return by_nan;
        }
        match (self.is_negative, other.is_negative) {
            (false, false) => by_size(),
            (true, true) => by_size().reverse(),
            (a, b) => b.cmp(&a),
        }
    }

    fn hash(self, state: &mut impl Hasher) {
        // The first bits tell fractions apart well enough.
        const BITS: usize = 32;
        let mut fraction = self.fraction;
        let mut bits = 0_u32;
        if !fraction.is_zero() {
            for _ in 0..BITS {
                bits = bits << 1 | u32::from(fraction.next_bit());
            }
        }
        let sign = if self.is_negative { u64::MAX } else { 0 };
        state.write_u64(self.whole as u64 ^ sign);
        // Most numbers are whole.
        if bits > 0 || self.is_nan {
            (self.is_nan, bits).hash(state);
        }
    }
}

impl Fraction {
    fn is_zero(self) -> bool {
        match self {
            Self::Binary(part) => part == 0.0,
            Self::Decimal { part, .. } => part == 0,
        }
    }

    // Doubles the fraction and takes away its whole part. Exact for both forms.
    fn next_bit(&mut self) -> bool {
        match self {
            Self::Binary(part) => {
                *part *= 2.0;
                let bit = *part >= 1.0;
                if bit {
                    *part -= 1.0;
                }
                bit
            }
            Self::Decimal { part, one } => {
                *part *= 2;
                let bit = *part >= *one;
                if bit {
                    *part -= *one;
                }
                bit
            }
        }
    }

    fn order(self, other: Self) -> Ordering {
        match (self, other) {
            (Self::Binary(a), Self::Binary(b)) => a.total_cmp(&b),
            (Self::Decimal { part: a, one: of_a }, Self::Decimal { part: b, one: of_b }) => {
                // Both denominators are powers of ten, so the products stay below the greater one.
                let one = of_a.max(of_b);
                (a * (one / of_a)).cmp(&(b * (one / of_b)))
            }
            _ => self.order_by_bits(other),
        }
    }

    // One of the two must be binary: it is 0 after at most 1,074 bits. The bits of a decimal fraction may never end.
    fn order_by_bits(mut self, mut other: Self) -> Ordering {
        loop {
            if self.is_zero() || other.is_zero() {
                return other.is_zero().cmp(&self.is_zero());
            }
            let bits = self.next_bit().cmp(&other.next_bit());
            if bits.is_ne() {
                return bits;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cmp::Ordering::{self, Equal, Greater, Less};

    use dhlrs_bag::{Decimal, Value};

    use super::{equal, order};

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
        orders(Value::Float(f64::NAN), Value::Float(f64::INFINITY), Greater);
        orders(Value::Float(f64::NAN), Value::Float(-f64::NAN), Equal);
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
