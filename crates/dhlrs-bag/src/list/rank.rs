//! The sort keys of list items.

use std::cmp::Ordering;

use super::labels::first_label_bits;
use crate::marks::{self, POSITION};
use crate::{Attributes, Value, longest_rising};

/// The first digit of the rank of a numeric label.
const NUMBER: u32 = 1 << 30;
/// The first digit of the rank of a label of a first list.
const FIRST: u32 = 3 << 29;
/// The first digit of the rank of a UUID.
const UUID: u32 = 1 << 31;
/// The number of digits in a rank that is derived from a label.
const LABEL_DIGITS: usize = 5;
/// The rank distance between a new item and its neighbour, if the rank has no bound on the other side. With this
/// distance, a one-digit rank suffices for 32,768 consecutive insertions.
const STEP: u64 = 1 << 16;
const BASE: u64 = 1 << 32;

/// A fraction with digits of 32 bits. Items sort by rank, and then by label.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rank(Vec<u32>);

impl Rank {
    /// Returns the rank stored in the attribute [`POSITION`], if that rank was written for this label. Otherwise
    /// derives the rank from the label.
    pub fn of(label: &str, attributes: &Attributes) -> Self {
        Self::written(label, attributes).unwrap_or_else(|| Self::of_label(label))
    }

    fn of_label(label: &str) -> Self {
        let (class, bits) = match first_label_bits(label) {
            Some(bits) => (FIRST, Ok(bits)),
            None if marks::is_number(label) => (NUMBER, label.parse()),
            None => (UUID, u128::from_str_radix(&label.replace('-', ""), 16)),
        };
        let bits = bits.unwrap_or(u128::MAX);
        let digits = [96, 64, 32, 0].map(|shift| (bits >> shift) as u32);
        Self([class].into_iter().chain(digits).collect())
    }

    /// Returns a rank for the item `label` between its neighbours. At the end of a list, the rank stays below the ranks
    /// of items appended later.
    pub(crate) fn between(low: Option<&Self>, high: Option<&Self>, label: &str) -> Self {
        let natural = Self::of_label(label);
        if natural.is_between(low, high) {
            return natural;
        }
        let mut high = high.filter(|high| low < Some(high)).map(|high| &high.0[..]);
        let low = low.map_or(&[][..], |low| &low.0);
        let mut digits = Vec::new();
        if high.is_none() {
            digits.extend(low.iter().chain(std::iter::repeat(&0)).take(LABEL_DIGITS));
        }
        loop {
            let digit = |rank: &[u32]| rank.get(digits.len()).copied().map(u64::from);
            let below = digit(low);
            let above = high.and_then(digit);
            let from = below.unwrap_or(0);
            let gap = above.unwrap_or(BASE).saturating_sub(from);
            if gap > 1 {
                let offset = match (below, above) {
                    (Some(_), None) => STEP.min(gap / 2),
                    (None, Some(_)) => gap - STEP.min(gap / 2),
                    _ => gap / 2,
                };
                // The last digit separates items that two replicas insert at the same position.
                let own = natural.0.iter().fold(0, |all, digit| all ^ digit);
                digits.extend([(from + offset) as u32, own.max(1)]);
                return Self(digits);
            }
            high = high.filter(|_| gap == 0);
            digits.push(from as u32);
        }
    }

    /// Returns ascending ranks for the items with these labels. As many items as possible keep their `present` rank.
    pub fn ascending(labels: &[&str], present: Vec<Option<Self>>) -> Vec<Self> {
        let ranked = present
            .into_iter()
            .enumerate()
            .filter_map(|(at, rank)| Some((at, rank?)));
        let (places, present): (Vec<_>, Vec<_>) = ranked.unzip();
        let kept = longest_rising(&present).into_iter();
        let mut kept = kept.map(|at| (places[at], &present[at])).peekable();
        let mut ranks: Vec<Self> = Vec::with_capacity(labels.len());
        for (at, label) in labels.iter().enumerate() {
            ranks.push(match kept.next_if(|(place, _)| *place == at) {
                Some((_, rank)) => rank.clone(),
                None => Self::between(ranks.last(), kept.peek().map(|(_, rank)| *rank), label),
            });
        }
        ranks
    }

    pub(crate) fn is_between(&self, low: Option<&Self>, high: Option<&Self>) -> bool {
        low < Some(self) && high.is_none_or(|high| self < high)
    }

    /// Returns the value of [`POSITION`] that gives an item this rank. Null if the label already implies the rank.
    pub fn to_value(&self, label: &str) -> Value {
        if *self == Self::of_label(label) {
            return Value::Null;
        }
        let digits = Vec::from_iter(self.0.iter().map(|digit| format!("{digit:x}")));
        format!("{label} {}", digits.join(".")).into()
    }

    /// Compares two items, each given by its label and its attributes.
    pub fn compare(a: (&str, &Attributes), b: (&str, &Attributes)) -> Ordering {
        let ranks = match a.1.get(POSITION).or(b.1.get(POSITION)) {
            Some(_) => Self::of(a.0, a.1).cmp(&Self::of(b.0, b.1)),
            None => Ordering::Equal,
        };
        ranks.then_with(|| marks::label_order(a.0, b.0))
    }

    /// Returns a key whose byte order equals the order of [`compare`](Self::compare).
    pub fn sort_key(label: &str, attributes: &Attributes) -> String {
        let mut key = String::new();
        for digit in Self::of(label, attributes).0 {
            let hex = format!("{digit:x}");
            key += &format!("{}{hex}", hex.len());
        }
        match marks::is_number(label) {
            true => format!("{key}-{:03x}{label}", label.len()),
            false => format!("{key}.{label}"),
        }
    }

    /// Returns the rank stored in the attributes, if it was written for this label. The label must be checked, because
    /// release 47a1107 moves an item by copying it, with its attributes, to a new label.
    fn written(label: &str, attributes: &Attributes) -> Option<Self> {
        let text = attributes.get(POSITION)?.as_text()?;
        let digits = text.strip_prefix(label)?.strip_prefix(' ')?.split('.');
        let digits = digits.map(|digit| u32::from_str_radix(digit, 16).ok());
        digits.collect::<Option<_>>().map(Self)
    }
}
