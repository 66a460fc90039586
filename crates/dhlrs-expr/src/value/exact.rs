//! Numbers as exact fractions, for calculations for which no built-in numeric type is precise enough.

use dhlrs_bag::{Decimal, Value};
use num_bigint::BigInt;
use num_rational::BigRational;
use num_traits::ToPrimitive;
use rust_decimal::Decimal as Wide;

/// The exact value of a finite number; `None` for anything else.
pub(super) fn fraction(value: &Value) -> Option<BigRational> {
    match value {
        Value::Int(number) => Some(scaled(i128::from(*number), 0)),
        Value::Float(number) => BigRational::from_float(*number),
        Value::Decimal(number) => Some(scaled(number.mantissa(), number.scale())),
        _ => None,
    }
}

/// `mantissa` with its last `scale` digits after the decimal point.
pub fn scaled(mantissa: i128, scale: u8) -> BigRational {
    BigRational::new_raw(mantissa.into(), power_of_ten(scale))
}

/// Rounds to the nearest Decimal, keeping as many fractional digits as fit, up to `scale`. Ties round to even. Returns
/// `None` if the integer part does not fit.
pub fn nearest_decimal(number: &BigRational, scale: u8) -> Option<Decimal> {
    (0..=scale).rev().find_map(|scale| {
        let digits = number * power_of_ten(scale);
        let mut mantissa = digits.round().to_integer().to_i128()?;
        // `round` rounds ties away from zero.
        if *digits.denom() == BigInt::from(2) {
            mantissa -= mantissa % 2;
        }
        Decimal::new(mantissa, scale).ok()
    })
}

/// Converts an Int or a Decimal to the type used for decimal arithmetic. Returns `None` for any other value.
pub(super) fn wide(value: &Value) -> Option<Wide> {
    match value {
        Value::Int(number) => Some(Wide::from(*number)),
        Value::Decimal(number) => {
            Wide::try_from_i128_with_scale(number.mantissa(), u32::from(number.scale())).ok()
        }
        _ => None,
    }
}

/// The Int that equals a number; `None` if there is none.
pub(super) fn equal_int(value: &Value) -> Option<i64> {
    const END: f64 = -(i64::MIN as f64);
    match value {
        Value::Int(number) => Some(*number),
        Value::Float(number) => {
            let whole = *number as i64;
            (whole as f64 == *number && *number < END).then_some(whole)
        }
        Value::Decimal(number) => {
            let one = 10_i128.pow(u32::from(number.scale()));
            let whole = (number.mantissa() % one == 0).then(|| number.mantissa() / one)?;
            i64::try_from(whole).ok()
        }
        _ => None,
    }
}

fn power_of_ten(exponent: u8) -> BigInt {
    10_i128.pow(u32::from(exponent)).into()
}
