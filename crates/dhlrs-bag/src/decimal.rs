//! Decimals that preserve their scale and have one canonical string form.

use std::{fmt, hash, str::FromStr};

use crate::{ValueError, ValueErrorKind};

// The maximum number of digits in a 96-bit mantissa.
const DIGITS_MAX: usize = 29;

/// A decimal number with a 96-bit mantissa and a scale of 0 to 28. The scale is preserved, so 1.5 and 1.50 differ.
#[derive(Clone, Copy, Debug)]
pub struct Decimal(
    // Invariant: zero has no sign, so that each number has one string form.
    rust_decimal::Decimal,
);

impl Decimal {
    /// Creates a decimal from `mantissa`, whose last `scale` digits follow the decimal point.
    ///
    /// # Errors
    /// Fails if the mantissa needs more than 96 bits or the scale is above 28.
    pub fn new(mantissa: i128, scale: u8) -> Result<Self, ValueError> {
        rust_decimal::Decimal::try_from_i128_with_scale(mantissa, u32::from(scale))
            .map(Self)
            .map_err(|_| ValueError::new(ValueErrorKind::BadDecimal))
    }

    /// Parses a decimal, and also accepts the notations that other programs use: `1E-7`, `1e2` (which is 100), `.5`,
    /// `-5.`. [`FromStr`] accepts only the form that `Display` prints.
    ///
    /// # Errors
    /// Fails if the string is not a number, or [`Decimal::new`] refuses it.
    pub fn from_scientific(text: &str) -> Result<Self, ValueError> {
        if let Ok(number) = text.parse() {
            return Ok(number);
        }
        let bad = || ValueError::new(ValueErrorKind::BadDecimal);
        let (number, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        let exponent: i64 = exponent.parse().map_err(|_| bad())?;
        let digits = whole.trim_start_matches(['-', '+']).len() + fraction.len();
        let is_plain = fraction.bytes().all(|byte| byte.is_ascii_digit());
        if digits == 0 || !is_plain {
            return Err(bad());
        }
        let scale = i64::try_from(fraction.len()).map_err(|_| bad())?;
        let scale = scale.checked_sub(exponent).ok_or_else(bad)?;
        // Avoid writing out more zeros than a mantissa has digits.
        let zeros = usize::try_from(scale.saturating_neg()).unwrap_or_default();
        if zeros > DIGITS_MAX {
            return Err(bad());
        }
        let mantissa = format!("{whole}{fraction}{}", "0".repeat(zeros));
        let mantissa = mantissa.parse().map_err(|_| bad())?;
        let scale = u8::try_from(scale.max(0)).map_err(|_| bad())?;
        Self::new(mantissa, scale)
    }

    /// Returns all digits as one integer.
    pub const fn mantissa(&self) -> i128 {
        self.0.mantissa()
    }

    /// The number of digits after the decimal point.
    pub const fn scale(&self) -> u8 {
        self.0.scale() as u8
    }

    // This is not a `From` impl, because a second integer `From` would make `Decimal::from(1)` fail to compile.
    pub(crate) fn of_u64(number: u64) -> Self {
        Self(rust_decimal::Decimal::from(number))
    }

    pub(crate) fn number_cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.0
            .cmp(&other.0)
            .then_with(|| self.scale().cmp(&other.scale()))
    }

    pub(crate) fn checked_add(self, other: Self) -> Option<Self> {
        let mut sum = self.0.checked_add(other.0)?;
        if sum.is_zero() {
            sum.set_sign_positive(true);
        }
        Some(Self(sum))
    }

    pub(crate) fn to_f64(self) -> f64 {
        self.mantissa() as f64 / 10_f64.powi(i32::from(self.scale()))
    }
}

impl From<i64> for Decimal {
    fn from(number: i64) -> Self {
        Self(rust_decimal::Decimal::from(number))
    }
}

impl FromStr for Decimal {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let digits = text.strip_prefix('-').unwrap_or(text);
        let (whole, fraction) = digits.split_once('.').unwrap_or((digits, "0"));
        // `rust_decimal` also accepts "+1", "1_000" and ".5", but a decimal must have exactly one string form.
        let plain =
            |digits: &str| !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
        if !plain(whole) || !plain(fraction) {
            return Err(ValueError::new(ValueErrorKind::BadDecimal));
        }
        let mut number = rust_decimal::Decimal::from_str_exact(text)
            .map_err(|_| ValueError::new(ValueErrorKind::BadDecimal))?;
        if number.is_zero() {
            number.set_sign_positive(true);
        }
        Ok(Self(number))
    }
}

impl fmt::Display for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

impl PartialEq for Decimal {
    fn eq(&self, other: &Self) -> bool {
        (self.mantissa(), self.scale()) == (other.mantissa(), other.scale())
    }
}

impl Eq for Decimal {}

impl hash::Hash for Decimal {
    fn hash<H: hash::Hasher>(&self, state: &mut H) {
        (self.mantissa(), self.scale()).hash(state);
    }
}
