//! The labels of the items of a list that is written new: `0-`, the index, and a hash of the content.
//!
//! They sort in list order, and before the UUIDs of later items, so the items need no stored rank. Replicas must agree on
//! them, so neither the form nor the hash may change.

use crate::{Label, Value};

const PREFIX: &str = "0-";
const RADIX: u32 = 32;
const DIGITS: usize = 13;
pub(super) const HASH_BITS: u32 = 40;

/// Returns the label with this index, and the low 40 bits of the hash.
pub fn short_label(index: u64, hash: u64) -> Label {
    let bits = u128::from(index) << HASH_BITS | u128::from(hash % (1 << HASH_BITS));
    let digit = |at| char::from_digit((bits >> (5 * at)) as u32 % RADIX, RADIX);
    let digits = (0..DIGITS).rev().filter_map(digit);
    Label::unchecked(PREFIX.chars().chain(digits).collect())
}

/// Returns the label that an item of a list of scalars gets when the list becomes a bag.
pub fn scalar_label(index: usize, item: &Value) -> Label {
    // FNV-1a.
    let step = |hash: u64, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    let text = format!("{}:{item}", item.type_name());
    let hash = text.bytes().fold(0xcbf2_9ce4_8422_2325, step);
    short_label(index as u64, hash ^ hash >> 32)
}

/// Whether the label has the form of [`short_label`].
pub fn is_first_label(label: &str) -> bool {
    first_label_bits(label).is_some()
}

pub(crate) fn first_label_bits(label: &str) -> Option<u128> {
    let digits = label
        .strip_prefix(PREFIX)
        .filter(|own| own.len() == DIGITS)?;
    let is_digit = |byte| matches!(byte, b'0'..=b'9' | b'a'..=b'v');
    digits
        .bytes()
        .all(is_digit)
        .then(|| u128::from_str_radix(digits, RADIX).ok())?
}
