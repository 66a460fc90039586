//! Adds whose sum shows how often each of them has counted: every add has a digit of its own in a counter.

use dhlrs_bag::{Snapshot, Value};
use dhlrs_wire::Extra;

/// Bits of a digit. An add may count three times before it disturbs the next one.
const DIGIT_BITS: usize = 2;
/// Digits of a counter. They fit an `i64`.
const DIGITS: usize = 30;

/// The writes that add, in the order of their digits.
#[derive(Debug)]
pub(crate) struct Adds<W>(Vec<W>);

impl<W> Default for Adds<W> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<W> Adds<W> {
    /// The add of a write.
    pub(crate) fn issue(&mut self, write: W) -> Option<Extra> {
        let (path, shift) = digit(self.0.len());
        let (path, amount) = (path.parse().ok()?, Value::Int(1 << shift));
        self.0.push(write);
        Some(Extra::Add { path, amount })
    }

    /// Each write, and how often its add counts in a tree.
    pub(crate) fn counted(&self, tree: &Snapshot) -> impl Iterator<Item = (&W, i64)> {
        self.0.iter().enumerate().map(|(index, write)| {
            let (path, shift) = digit(index);
            match tree.get(&path) {
                Some(Value::Int(sum)) => (write, (sum >> shift) % (1 << DIGIT_BITS)),
                _ => (write, 0),
            }
        })
    }
}

/// The counter of an add, and the lowest bit of its digit. Every grant of a storm covers `m`.
fn digit(index: usize) -> (String, usize) {
    (
        format!("m.sum{}", index / DIGITS),
        index % DIGITS * DIGIT_BITS,
    )
}
