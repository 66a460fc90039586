//! Exact sums of ints and decimals.
//!
//! This module does not use `rust_decimal` addition, which rounds silently and depends on the order of the terms.

use dhlrs_bag::{Decimal, Value};

use crate::{PolicyError, PolicyErrorKind};

/// The greatest mantissa of a decimal.
const MANTISSA_MAX: i128 = (1 << 96) - 1;

/// Returns the current value plus `amount`. `None` and null count as 0. The sum is a decimal if either operand is a
/// decimal.
///
/// # Errors
///
/// [`NotNumber`](PolicyErrorKind::NotNumber) if an operand is neither an int nor a decimal, and
/// [`Overflow`](PolicyErrorKind::Overflow) if the sum does not fit its type.
pub fn added(present: Option<&Value>, amount: &Value) -> Result<Value, PolicyError> {
    let number = |value: &Value, what: &str| {
        Number::of(value).ok_or_else(|| {
            let found = value.type_name();
            let message =
                format!("{what} has the type {found}, and an add needs an int or a decimal");
            PolicyError::not_number(value, message)
        })
    };
    let terms = [
        number(amount, "the amount")?,
        match present {
            None | Some(Value::Null) => Number::ZERO,
            Some(present) => number(present, "the value")?,
        },
    ];
    exact_sum(&terms).ok_or_else(|| {
        let message =
            "the sum overflows: an int is limited to 64 bits, and a decimal to 28 digits in total";
        PolicyError::new(PolicyErrorKind::Overflow, message)
    })
}

/// Returns a float plus an int or a decimal, as a float.
///
/// # Errors
///
/// [`NotNumber`](PolicyErrorKind::NotNumber) if the amount has another type, and [`Overflow`](PolicyErrorKind::Overflow)
/// if the sum is not finite.
#[doc(hidden)]
pub fn added_to_float(present: f64, amount: &Value) -> Result<Value, PolicyError> {
    let amount = match added(None, amount)? {
        Value::Int(amount) => Some(amount as f64),
        // Parsing gives the nearest float, which a division by a power of ten can miss.
        Value::Decimal(amount) => amount.to_string().parse().ok(),
        _ => None,
    };
    let sum = amount
        .map(|amount| present + amount)
        .filter(|sum| sum.is_finite());
    sum.map(Value::Float).ok_or_else(|| {
        PolicyError::new(PolicyErrorKind::Overflow, "the sum is not a finite number")
    })
}

/// An int or a decimal.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Number {
    mantissa: i128,
    /// The number of fractional digits. `None` for an integer.
    pub(crate) scale: Option<u8>,
}

impl Number {
    pub(crate) const ZERO: Self = Self {
        mantissa: 0,
        scale: None,
    };

    pub(crate) fn of(value: &Value) -> Option<Self> {
        let (mantissa, scale) = match value {
            Value::Int(number) => (i128::from(*number), None),
            Value::Decimal(number) => (number.mantissa(), Some(number.scale())),
            _ => return None,
        };
        Some(Self { mantissa, scale })
    }

    pub(crate) const fn negated(mut self) -> Self {
        self.mantissa = -self.mantissa;
        self
    }

    /// The mantissa at another scale, rounded toward 0.
    fn at(self, scale: u8) -> Option<i128> {
        let own = self.scale.unwrap_or(0);
        let factor = 10_i128.checked_pow(u32::from(own.abs_diff(scale)))?;
        match own <= scale {
            true => self.mantissa.checked_mul(factor),
            false => Some(self.mantissa / factor),
        }
    }
}

/// Returns the exact sum, or `None` if it does not fit its type.
pub(crate) fn exact_sum(terms: &[Number]) -> Option<Value> {
    match scale_of(terms) {
        None => i64::try_from(sum_at(terms, 0)?).ok().map(Value::Int),
        Some(scale) => decimal(sum_at(terms, scale)?, scale),
    }
}

/// Returns the sum. If it does not fit, a decimal first loses fractional digits, and then the sum saturates at the
/// limit of its type.
pub(crate) fn bounded_sum(terms: &[Number]) -> Value {
    // Without fractional digits, 2^31 terms of 96 bits fit in an `i128`.
    let whole = |limit: i128| sum_at(terms, 0).unwrap_or(limit);
    let Some(scale) = scale_of(terms) else {
        let sum = whole(i64::MAX.into());
        return Value::Int(i64::try_from(sum).unwrap_or(if sum < 0 { i64::MIN } else { i64::MAX }));
    };
    let mut scales = (1..=scale).rev();
    let fitting = scales.find_map(|scale| decimal(sum_at(terms, scale)?, scale));
    let limited = || decimal(whole(MANTISSA_MAX).clamp(-MANTISSA_MAX, MANTISSA_MAX), 0);
    fitting.or_else(limited).unwrap_or_default()
}

fn scale_of(terms: &[Number]) -> Option<u8> {
    terms.iter().filter_map(|term| term.scale).max()
}

fn sum_at(terms: &[Number], scale: u8) -> Option<i128> {
    (terms.iter()).try_fold(0_i128, |sum, term| sum.checked_add(term.at(scale)?))
}

fn decimal(mantissa: i128, scale: u8) -> Option<Value> {
    Decimal::new(mantissa, scale).ok().map(Value::Decimal)
}
