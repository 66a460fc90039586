//! Exact sums that support removing a term, and do not depend on the order of additions.

use dhlrs_bag::{Decimal, Value};
use dhlrs_expr::{Operator, calculate, nearest_decimal, scaled};
use num_rational::BigRational;
use num_traits::ToPrimitive;

/// Adds Ints and Decimals exactly, and Floats in a fixed-point number wide enough for any float.
#[derive(Clone, Debug, Default)]
pub(crate) struct ExactSum {
    ints: i128,
    // One partial sum of Decimals per scale, sorted by scale. Scales without terms are omitted.
    decimals: Vec<Scale>,
    floats: Option<Box<Floats>>,
}

#[derive(Clone, Copy, Debug)]
struct Scale {
    scale: u8,
    count: u64,
    // The sum of the mantissas. It has room for 2^31 terms of 96 bits.
    sum: i128,
}

impl ExactSum {
    /// Adds a number, or removes a number that was added. Other values are ignored.
    pub(crate) fn add(&mut self, value: &Value, is_added: bool) {
        match value {
            Value::Int(number) if is_added => self.ints += i128::from(*number),
            Value::Int(number) => self.ints -= i128::from(*number),
            Value::Decimal(number) => self.add_decimal(*number, is_added),
            Value::Float(number) => {
                let floats = self.floats.get_or_insert_default();
                floats.add(*number, is_added);
                if floats.count == 0 {
                    self.floats = None;
                }
            }
            _ => {}
        }
    }

    fn add_decimal(&mut self, number: Decimal, is_added: bool) {
        let scale = number.scale();
        let place = self.decimals.binary_search_by_key(&scale, |sum| sum.scale);
        let index = place.unwrap_or_else(|index| {
            let (count, sum) = (0, 0);
            self.decimals.insert(index, Scale { scale, count, sum });
            index
        });
        let sum = &mut self.decimals[index];
        if is_added {
            sum.count += 1;
            sum.sum = sum.sum.wrapping_add(number.mantissa());
        } else {
            sum.count = sum.count.saturating_sub(1);
            sum.sum = sum.sum.wrapping_sub(number.mantissa());
        }
        if sum.count == 0 {
            self.decimals.remove(index);
        }
    }

    /// Returns the sum, or `None` on overflow. The result is a Float if any term is a Float, otherwise a Decimal if any
    /// term is a Decimal, otherwise an Int.
    pub(crate) fn value(&self) -> Option<Value> {
        if let Some(floats) = &self.floats {
            let mut all = floats.clone();
            all.add_int(self.ints);
            if !self.decimals.is_empty() {
                all.add(self.fraction(0).to_f64()?, true);
            }
            let sum = all.rounded();
            return sum.is_finite().then_some(Value::Float(sum));
        }
        if self.decimals.is_empty() {
            return i64::try_from(self.ints).ok().map(Value::Int);
        }
        self.decimal().map(Value::Decimal)
    }

    /// The sum divided by `count`, rounded once more.
    pub(crate) fn average(&self, count: u64) -> Option<Value> {
        let count = Value::Int(i64::try_from(count).ok().filter(|count| *count > 0)?);
        let sum = match self.value() {
            Some(sum) => sum,
            None if self.floats.is_none() && self.decimals.is_empty() => {
                Value::Float(self.ints as f64)
            }
            None => return None,
        };
        calculate(Operator::Divide, &sum, &count).ok()
    }

    // Returns the sum at the greatest scale of any term. If that many digits do not fit, rounds once, as `+` does.
    fn decimal(&self) -> Option<Decimal> {
        let scale = self.decimals.last()?.scale;
        let mantissa = self.parts(self.ints).try_fold(0_i128, |sum, (part, of)| {
            sum.checked_add(part.checked_mul(10_i128.pow(u32::from(scale - of)))?)
        });
        let fitting = mantissa.and_then(|mantissa| Decimal::new(mantissa, scale).ok());
        fitting.or_else(|| nearest_decimal(&self.fraction(self.ints), scale))
    }

    // The sum of the Decimals and `ints`.
    fn fraction(&self, ints: i128) -> BigRational {
        self.parts(ints).map(|(part, of)| scaled(part, of)).sum()
    }

    // Mantissas with their scales.
    fn parts(&self, ints: i128) -> impl Iterator<Item = (i128, u8)> {
        let parts = self.decimals.iter().map(|sum| (sum.sum, sum.scale));
        parts.chain([(ints, 0)])
    }
}

const LIMBS: usize = 36;
// The lowest bit of the lowest limb is worth 2^-1074, the smallest positive float.
const LOWEST: i32 = -1074;

/// A two's complement number of 2,304 bits, and the non-finite values.
#[derive(Clone, Debug)]
struct Floats {
    count: u64,
    infinities: [u64; 2],
    nans: u64,
    limbs: [u64; LIMBS],
}

impl Default for Floats {
    fn default() -> Self {
        Self {
            count: 0,
            infinities: [0; 2],
            nans: 0,
            limbs: [0; LIMBS],
        }
    }
}

impl Floats {
    fn add(&mut self, number: f64, is_added: bool) {
        let step = |count: &mut u64| match is_added {
            true => *count += 1,
            false => *count = count.saturating_sub(1),
        };
        step(&mut self.count);
        if number.is_nan() {
            return step(&mut self.nans);
        }
        if number.is_infinite() {
            return step(&mut self.infinities[usize::from(number < 0.0)]);
        }
        let bits = number.to_bits();
        let exponent = (bits >> 52 & 0x7ff) as usize;
        let fraction = bits & ((1 << 52) - 1);
        let (mantissa, shift) = match exponent {
            0 => (fraction, 0),
            _ => (fraction | 1 << 52, exponent - 1),
        };
        self.add_shifted(u128::from(mantissa), shift, (number < 0.0) != is_added);
    }

    fn add_int(&mut self, number: i128) {
        // Handle bits 0 to 63 separately from the higher bits, because a shift within a limb needs up to 63 extra bits.
        let size = number.unsigned_abs();
        let shift = usize::try_from(-LOWEST).unwrap_or_default();
        for (part, shift) in [(size as u64, shift), ((size >> 64) as u64, shift + 64)] {
            self.add_shifted(u128::from(part), shift, number >= 0);
        }
    }

    fn add_shifted(&mut self, number: u128, shift: usize, is_added: bool) {
        let shifted = number << (shift % 64);
        let parts = [shifted as u64, (shifted >> 64) as u64];
        let mut carry = false;
        for (index, limb) in self.limbs[shift / 64..].iter_mut().enumerate() {
            let part = parts.get(index).copied().unwrap_or(0);
            if part == 0 && !carry && index >= parts.len() {
                return;
            }
            let (sum, first, second);
            if is_added {
                (sum, first) = limb.overflowing_add(part);
                (*limb, second) = sum.overflowing_add(u64::from(carry));
            } else {
                (sum, first) = limb.overflowing_sub(part);
                (*limb, second) = sum.overflowing_sub(u64::from(carry));
            }
            carry = first || second;
        }
    }

    // Rounds to the nearest float, with ties to even.
    fn rounded(&self) -> f64 {
        match (self.nans, self.infinities) {
            (0, [0, 0]) => {}
            (0, [_, 0]) => return f64::INFINITY,
            (0, [0, _]) => return f64::NEG_INFINITY,
            _ => return f64::NAN,
        }
        let mut limbs = self.limbs;
        let is_negative = limbs[LIMBS - 1] >> 63 == 1;
        if is_negative {
            let mut carry = true;
            for limb in &mut limbs {
                (*limb, carry) = (!*limb).overflowing_add(u64::from(carry));
            }
        }
        let Some(top) = limbs.iter().rposition(|limb| *limb != 0) else {
            return 0.0;
        };
        let bits = top * 64 + 64 - limbs[top].leading_zeros() as usize;
        let bit = |at: usize| limbs[at / 64] >> (at % 64) & 1;
        // Up to 53 bits are the mantissa; subnormal floats have fewer.
        let low = bits.saturating_sub(53);
        let mut mantissa = (low..bits).rev().fold(0, |all, at| all << 1 | bit(at));
        if low > 0 && bit(low - 1) == 1 {
            let rest = (0..low - 1).any(|at| bit(at) == 1);
            mantissa += u64::from(rest || mantissa & 1 == 1);
        }
        // Scale in two steps, because a single factor could underflow. Both products are exact.
        let power = i32::try_from(low).unwrap_or(i32::MAX) + LOWEST;
        let half = power / 2;
        let size = mantissa as f64 * 2_f64.powi(half) * 2_f64.powi(power - half);
        if is_negative { -size } else { size }
    }
}

#[cfg(test)]
mod tests {
    use dhlrs_bag::Value;
    use proptest::prelude::*;

    use super::ExactSum;

    fn sum(values: &[Value]) -> Option<Value> {
        let mut sum = ExactSum::default();
        values.iter().for_each(|value| sum.add(value, true));
        sum.value()
    }

    fn decimal(text: &str) -> Value {
        Value::Decimal(text.parse().unwrap())
    }

    #[test]
    fn sums_are_exact() {
        let floats = [1e300, 1.0, -1e300, 5e-324].map(Value::Float);
        assert_eq!(sum(&floats), Some(Value::Float(1.0)));
        assert_eq!(
            sum(&[0.1, 0.2, 0.3].map(Value::Float)),
            Some(Value::Float(0.6))
        );
        assert_eq!(
            sum(&[5e-324, 5e-324].map(Value::Float)),
            Some(Value::Float(1e-323))
        );
        assert_eq!(sum(&[f64::MAX, f64::MAX].map(Value::Float)), None);
        assert_eq!(
            sum(&[decimal("1.10"), Value::Int(2)]),
            Some(decimal("3.10"))
        );
        assert_eq!(sum(&[Value::Int(i64::MAX), Value::Int(1)]), None);
        assert_eq!(
            sum(&[Value::Int(i64::MAX), Value::Int(1), Value::Int(-2)]),
            Some(Value::Int(i64::MAX - 1))
        );
        assert_eq!(sum(&[]), Some(Value::Int(0)));
    }

    #[test]
    fn decimals_that_do_not_fit_together_are_rounded_once() {
        let small = decimal("0.0000000000000000000000000025");
        assert_eq!(
            sum(&[small.clone(), decimal("40")]),
            Some(decimal("40.000000000000000000000000002"))
        );
        assert_eq!(
            sum(&[small, decimal("40"), Value::Float(0.25)]),
            Some(Value::Float(40.25))
        );
        let greatest = decimal("79228162514264337593543950335");
        assert_eq!(sum(&[greatest, decimal("0.5")]), None);
    }

    fn number() -> impl Strategy<Value = Value> {
        prop_oneof![
            any::<i64>().prop_map(Value::Int),
            any::<f64>().prop_map(Value::Float),
            (-1e6..1e6).prop_map(Value::Float),
            (any::<i64>(), 0..20_u8).prop_map(|(mantissa, scale)| {
                Value::Decimal(dhlrs_bag::Decimal::new(i128::from(mantissa), scale).unwrap())
            }),
        ]
    }

    proptest! {
        #[test]
        fn one_float_is_its_own_sum(number in any::<f64>()) {
            let expected = (number.is_finite()).then_some(number + 0.0);
            prop_assert_eq!(sum(&[Value::Float(number)]), expected.map(Value::Float));
        }

        #[test]
        fn a_sum_ignores_order_and_removed_values(
            kept in prop::collection::vec(number(), 0..8),
            gone in prop::collection::vec(number(), 0..8),
        ) {
            let mut all = ExactSum::default();
            gone.iter().for_each(|value| all.add(value, true));
            kept.iter().rev().for_each(|value| all.add(value, true));
            gone.iter().rev().for_each(|value| all.add(value, false));
            prop_assert_eq!(all.value(), sum(&kept));
        }
    }
}
