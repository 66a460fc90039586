//! The arithmetic operators `+ - * / %`, and negation.

use dhlrs_bag::{Decimal, Timestamp, Value};
use rust_decimal::Decimal as Wide;

use super::exact::{equal_int, nearest_decimal, scaled, wide};
use crate::syntax::Operator;

const NS_PER_S: i128 = 1_000_000_000;

/// An unrepresentable result, or a division by zero. It evaluates to Null and increments the fault
/// count.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ArithmeticFault;

/// Applies an operator to two values. Returns Null if the operator is not defined for their types.
///
/// # Errors
///
/// The result cannot be represented, or the divisor is zero.
pub fn calculate(operator: Operator, a: &Value, b: &Value) -> Result<Value, ArithmeticFault> {
    let is_sum = operator == Operator::Add;
    match (a, b) {
        (Value::Text(_), _) | (_, Value::Text(_)) if is_sum => Ok(joined(a, b)),
        (Value::Int(a), Value::Int(b)) => of_ints(operator, *a, *b),
        (Value::Timestamp(at), _) if is_sum => shifted(*at, b, 1),
        (_, Value::Timestamp(at)) if is_sum => shifted(*at, a, 1),
        (Value::Timestamp(a), Value::Timestamp(b)) if operator == Operator::Subtract => {
            let ns = i128::from(a.as_ns()) - i128::from(b.as_ns());
            Decimal::new(ns, 9)
                .map(|number| Value::Decimal(trimmed(number)))
                .map_err(|_| ArithmeticFault)
        }
        (Value::Timestamp(at), _) if operator == Operator::Subtract => shifted(*at, b, -1),
        (Value::Float(_), _) | (_, Value::Float(_)) => match (to_f64(a), to_f64(b)) {
            (Some(a), Some(b)) => of_floats(operator, a, b),
            _ => Ok(Value::Null),
        },
        _ => match (wide(a), wide(b)) {
            (Some(a), Some(b)) => of_decimals(operator, a, b),
            _ => Ok(Value::Null),
        },
    }
}

/// Negates a value. Returns Null if it is not a number.
pub(crate) fn negative(value: &Value) -> Result<Value, ArithmeticFault> {
    match value {
        Value::Int(number) => number.checked_neg().map(Value::Int).ok_or(ArithmeticFault),
        Value::Float(number) => Ok(Value::Float(-number)),
        Value::Decimal(number) => Decimal::new(-number.mantissa(), number.scale())
            .map(Value::Decimal)
            .map_err(|_| ArithmeticFault),
        _ => Ok(Value::Null),
    }
}

fn joined(a: &Value, b: &Value) -> Value {
    let text = |value: &Value| match super::flat(value).as_ref().unwrap_or(value) {
        Value::Null => String::new(),
        value => value.to_string(),
    };
    Value::from(text(a) + &text(b))
}

fn of_ints(operator: Operator, a: i64, b: i64) -> Result<Value, ArithmeticFault> {
    let result = match operator {
        Operator::Add => a.checked_add(b),
        Operator::Subtract => a.checked_sub(b),
        Operator::Multiply => a.checked_mul(b),
        // For `i64::MIN` and -1, only the quotient overflows. The remainder is 0.
        Operator::Remainder => (b != 0).then(|| a.wrapping_rem(b)),
        Operator::Divide => return of_floats(operator, a as f64, b as f64),
    };
    result.map(Value::Int).ok_or(ArithmeticFault)
}

fn of_floats(operator: Operator, a: f64, b: f64) -> Result<Value, ArithmeticFault> {
    let result = match operator {
        Operator::Add => a + b,
        Operator::Subtract => a - b,
        Operator::Multiply => a * b,
        Operator::Divide => a / b,
        Operator::Remainder => a % b,
    };
    match result.is_finite() {
        true => Ok(Value::Float(result)),
        false => Err(ArithmeticFault),
    }
}

fn of_decimals(operator: Operator, a: Wide, b: Wide) -> Result<Value, ArithmeticFault> {
    let result = match operator {
        Operator::Add => a.checked_add(b),
        Operator::Subtract => a.checked_sub(b),
        Operator::Multiply => a.checked_mul(b),
        Operator::Divide => a.checked_div(b),
        Operator::Remainder => remainder(a, b),
    };
    let result = result.ok_or(ArithmeticFault)?;
    Decimal::new(
        result.mantissa(),
        u8::try_from(result.scale()).map_err(|_| ArithmeticFault)?,
    )
    .map(Value::Decimal)
    .map_err(|_| ArithmeticFault)
}

// `rust_decimal` miscalculates some remainders of long operands. When its result is correct, that result's scale is
// kept, because keys of stored reactions depend on the scale.
fn remainder(a: Wide, b: Wide) -> Option<Wide> {
    let quick = a.checked_rem(b)?;
    let exact = |number: Wide| scaled(number.mantissa(), number.scale() as u8);
    let rest = exact(a) % exact(b);
    if exact(quick) == rest {
        return Some(quick);
    }
    let scale = a.scale().max(b.scale()) as u8;
    wide(&Value::Decimal(nearest_decimal(&rest, scale)?))
}

fn shifted(at: Timestamp, seconds: &Value, sign: i128) -> Result<Value, ArithmeticFault> {
    let Some(ns) = ns_of_seconds(seconds) else {
        return Ok(Value::Null);
    };
    let ns = i128::from(at.as_ns()) + sign * ns;
    let ns = i64::try_from(ns).map_err(|_| ArithmeticFault)?;
    Ok(Value::Timestamp(Timestamp::from_ns(ns)))
}

/// Converts seconds to the nearest number of nanoseconds. Returns `None` for NaN and for non-numeric values.
///
/// A float is interpreted by its printed digits, so that 1.001 is exactly 1,001 ms. Ties round away from zero.
pub fn ns_of_seconds(seconds: &Value) -> Option<i128> {
    // A cap that exceeds every timestamp, but is small enough that summing all terms of a rule set cannot overflow.
    const NS_MAX: i128 = 1 << 100;
    let of_decimal = |seconds: Decimal| {
        let one = 10_i128.pow(u32::from(seconds.scale()));
        let (whole, part) = (seconds.mantissa() / one, seconds.mantissa() % one);
        whole * NS_PER_S + (part * NS_PER_S + part.signum() * one / 2) / one
    };
    let ns = match (equal_int(seconds), seconds) {
        (Some(seconds), _) => i128::from(seconds) * NS_PER_S,
        (_, Value::Decimal(seconds)) => of_decimal(*seconds),
        (_, Value::Float(seconds)) if !seconds.is_nan() => {
            // A float that does not fit in a Decimal is far below 1 ns, or beyond every timestamp.
            let printed = Decimal::from_scientific(&format!("{seconds:e}"));
            printed.map_or(*seconds as i128, of_decimal)
        }
        _ => return None,
    };
    Some(ns.clamp(-NS_MAX, NS_MAX))
}

/// Removes trailing fractional zeros.
pub(crate) fn trimmed(number: Decimal) -> Decimal {
    let (mut mantissa, mut scale) = (number.mantissa(), number.scale());
    while scale > 0 && mantissa % 10 == 0 {
        mantissa /= 10;
        scale -= 1;
    }
    Decimal::new(mantissa, scale).unwrap_or(number)
}

pub(super) fn to_f64(value: &Value) -> Option<f64> {
    match value {
        Value::Int(number) => Some(*number as f64),
        Value::Float(number) => Some(*number),
        Value::Decimal(number) => Some(decimal_to_f64(*number)),
        _ => None,
    }
}

/// Converts a decimal to the nearest float.
pub(crate) fn decimal_to_f64(number: Decimal) -> f64 {
    // Parsing rounds once; a division of two rounded numbers would round three times.
    number.to_string().parse().unwrap_or(f64::NAN)
}
