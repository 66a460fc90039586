//! Order keys: the position of a child among its siblings, which replicas choose without coordination.

use core::cmp::Ordering;
use core::fmt;
use core::hash::{Hash, Hasher};
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smallvec::SmallVec;

use crate::OrderKeyError;

/// The maximum size in bytes of an [`OrderKey`].
pub const ORDER_KEY_BYTES_MAX: usize = 255;
/// Keys for appended children consist of leading 255s and a counter. This is the counter's maximum number of digits,
/// enough for 4 billion children.
const COUNTING_DIGITS_MAX: usize = 4;

/// A fractional index: between any two keys there is another one.
///
/// The bytes are the digits of a fraction in base 256. The empty key is 0, the position of children that were never
/// assigned a key.
#[derive(Clone, PartialEq, Eq)]
pub struct OrderKey(Digits);

/// The maximum number of digits stored inline, without allocation. Chosen so that a key occupies 16 bytes.
const SHORT_DIGITS_MAX: usize = 14;

// Invariant: there are at most `ORDER_KEY_BYTES_MAX` digits, and the last digit is not 0. A trailing 0 would allow two
// encodings of one fraction, and no key would fit between them.
#[derive(Clone, PartialEq, Eq)]
enum Digits {
    /// The number of digits, and the digits followed by zeros.
    Short(u8, [u8; SHORT_DIGITS_MAX]),
    Long(Arc<Vec<u8>>),
}

impl OrderKey {
    /// Returns a key strictly between `below` and `above`. `None` leaves that side unbounded.
    ///
    /// Appended keys stay short: after a million appends, a key has at most 7 bytes. Prepended keys grow by one byte
    /// per 255 children. Keys between two children grow by one bit per insertion into the same gap.
    ///
    /// # Errors
    ///
    /// When `below` is not less than `above`, or every key between them has more than [`ORDER_KEY_BYTES_MAX`] bytes. In
    /// either case, give the siblings new keys.
    pub fn between(below: Option<&Self>, above: Option<&Self>) -> Result<Self, OrderKeyError> {
        let low = below.map_or(&[][..], Self::as_bytes);
        let Some(above) = above else {
            return below
                .and_then(Self::counted_on)
                .map_or_else(|| Self::following(low), Ok);
        };
        if *low >= *above.as_bytes() {
            return Err(OrderKeyError::NotBetween);
        }
        let mut key = Vec::new();
        // Once the key has gone below a digit of `above`, nothing bounds the digits that follow.
        let mut high = Some(above.as_bytes());
        for at in 0..ORDER_KEY_BYTES_MAX {
            let from = low.get(at).copied().unwrap_or(0);
            let to = high.map_or(256, |high| u16::from(high.get(at).copied().unwrap_or(0)));
            let gap = to.saturating_sub(u16::from(from));
            if gap > 1 {
                // When prepending, take only a small step, because more children are likely to be prepended.
                let step = match below {
                    None => gap - 1,
                    Some(_) => gap / 2,
                };
                key.push(from.saturating_add(u8::try_from(step).unwrap_or(1)));
                return Ok(Self::of(&key));
            }
            key.push(from);
            if gap == 1 {
                high = None;
            }
        }
        Err(OrderKeyError::TooLong)
    }

    /// Returns the key for an appended child: `low`, read as a number, plus one. If all digits are 255, the key gets
    /// more digits.
    fn following(low: &[u8]) -> Result<Self, OrderKeyError> {
        let full = low.iter().take_while(|digit| **digit == 255).count();
        // The last key may be long, because it was put between two others. Appended keys can still be short.
        let mut key =
            SmallVec::<u8, 16>::from(low.get(..full + COUNTING_DIGITS_MAX).unwrap_or(low));
        if full == low.len() {
            let room = ORDER_KEY_BYTES_MAX - full;
            let more = (full + 1).min(COUNTING_DIGITS_MAX).min(room);
            if more == 0 {
                return Err(OrderKeyError::TooLong);
            }
            key.resize(full + more, 0);
        } else {
            for digit in key.iter_mut().rev() {
                *digit = digit.wrapping_add(1);
                if *digit > 0 {
                    break;
                }
            }
        }
        // A key must not end in 0, so skip such values.
        if let Some(last) = key.last_mut() {
            *last = (*last).max(1);
        }
        Ok(Self::of(&key))
    }

    /// Fast path of `following`, for a short key in which only the last digit changes; `None` for any other key.
    fn counted_on(&self) -> Option<Self> {
        let Digits::Short(count, mut digits) = self.0 else {
            return None;
        };
        let used = digits.get_mut(..usize::from(count))?;
        let is_short = used.len() <= COUNTING_DIGITS_MAX;
        let last = used.last_mut().filter(|_| is_short)?;
        *last = last.checked_add(1)?;
        Some(Self(Digits::Short(count, digits)))
    }

    /// Returns the key of the child with this index, in a bag whose children were all appended. The index must be below
    /// 65,280.
    #[must_use]
    pub fn of_position(position: u16) -> Self {
        match position.checked_sub(255) {
            None => Self::of(&[position as u8 + 1]),
            Some(rest) => Self::of(&[255, (rest / 255) as u8, (rest % 255) as u8 + 1]),
        }
    }

    /// The inverse of [`OrderKey::of_position`].
    #[must_use]
    pub fn position(&self) -> Option<u16> {
        match *self.as_bytes() {
            [only] => Some(u16::from(only) - 1),
            [255, high @ ..=254, low] => Some(254 + u16::from(high) * 255 + u16::from(low)),
            _ => None,
        }
    }

    /// Creates a key from its base-256 digits.
    ///
    /// # Errors
    ///
    /// When there are more than [`ORDER_KEY_BYTES_MAX`] digits, or the last digit is 0.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, OrderKeyError> {
        if bytes.len() > ORDER_KEY_BYTES_MAX {
            return Err(OrderKeyError::TooLong);
        }
        if bytes.last() == Some(&0) {
            return Err(OrderKeyError::LastDigit);
        }
        Ok(Self::of(bytes))
    }

    /// The digits.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        match &self.0 {
            Digits::Short(count, digits) => digits.get(..usize::from(*count)).unwrap_or_default(),
            Digits::Long(digits) => digits,
        }
    }

    fn of(digits: &[u8]) -> Self {
        let mut short = [0; SHORT_DIGITS_MAX];
        let Some(used) = short.get_mut(..digits.len()) else {
            return Self(Digits::Long(Arc::new(digits.to_vec())));
        };
        used.copy_from_slice(digits);
        Self(Digits::Short(digits.len() as u8, short))
    }
}

impl Default for OrderKey {
    fn default() -> Self {
        Self::of(&[])
    }
}

impl Ord for OrderKey {
    fn cmp(&self, other: &Self) -> Ordering {
        self.as_bytes().cmp(other.as_bytes())
    }
}

impl PartialOrd for OrderKey {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Hash for OrderKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.as_bytes().hash(state);
    }
}

impl fmt::Debug for OrderKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("0.")?;
        self.as_bytes()
            .iter()
            .try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl Serialize for OrderKey {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(self.as_bytes())
    }
}

impl<'de> Deserialize<'de> for OrderKey {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let bytes = dhlrs_codec::bounded_bytes::<_, ORDER_KEY_BYTES_MAX>(deserializer)?;
        Self::from_bytes(&bytes).map_err(serde::de::Error::custom)
    }
}
