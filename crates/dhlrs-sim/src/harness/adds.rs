//! Traceable counter increments. Each increment uses its own digit of a counter, so the sum reveals how often each was
//! applied.

use dhlrs_bag::{Snapshot, Value};
use dhlrs_wire::Extra;

/// The number of bits per digit. An add can be applied three times before it overflows into the next digit.
const DIGIT_BITS: usize = 2;
/// The number of digits per counter. All digits together fit in an `i64`.
const DIGITS: usize = 30;

/// The writes that contain an add, in the order of their digits.
#[derive(Debug)]
pub(crate) struct Adds<W>(Vec<W>);

impl<W> Default for Adds<W> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<W> Adds<W> {
    /// Creates the add for a write.
    pub(crate) fn issue(&mut self, write: W) -> Option<Extra> {
        let (path, shift) = digit(self.0.len());
        let (path, amount) = (path.parse().ok()?, Value::Int(1 << shift));
        self.0.push(write);
        Some(Extra::Add { path, amount })
    }

    /// Returns each write, with the number of times that its counter increment was applied in a tree.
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

/// Returns the counter of an add, and the lowest bit of its digit. Every grant of a simulation covers `m`.
fn digit(index: usize) -> (String, usize) {
    (
        format!("m.sum{}", index / DIGITS),
        index % DIGITS * DIGIT_BITS,
    )
}
