//! The `Merge` trait that policies implement, with its input and output types.

use dhlrs_clock::{Dot, Stamp, VersionVector};

/// Decides the content of one cell of a replicated store after writes that may be concurrent.
///
/// Each replica keeps a `State` for each cell, starting from the default. The replica applies each write at least once,
/// after all writes in its causal history. The state must depend only on the set of applied writes;
/// [`merge_laws!`](crate::merge_laws) tests this property.
pub trait Merge<F: Ord> {
    /// The state that a replica keeps of a cell. The default is a cell that was never written.
    type State: Clone + Default;
    /// The content of a write.
    type Op;
    /// The value that a reader sees.
    type Value;

    /// Applies a write. Applying it again has no effect.
    fn apply(&self, state: &mut Self::State, op: &Self::Op, meta: &Meta<'_, F>) -> Effect;

    /// Merges in all writes that the other state has applied.
    fn join(&self, state: &mut Self::State, other: &Self::State);

    /// Reads the cell.
    fn read<'s>(&self, state: &'s Self::State) -> Reading<'s, Self::Value>;

    /// Drops the parts of the state that can no longer affect a reading. The state must contain exactly the writes in
    /// `stable`. Every write or state merged in later must causally follow all of these writes. Such states must also
    /// have been compacted at `stable`.
    fn compact(&self, state: &mut Self::State, stable: &VersionVector<F>);

    /// Appends a canonical encoding. States that applied the same writes produce the same bytes, whether compacted or
    /// not.
    fn encode_canonical(&self, state: &Self::State, bytes: &mut Vec<u8>);
}

/// The identity and the causal context of a write.
#[derive(Clone, Copy, Debug)]
pub struct Meta<'a, F> {
    /// The write's feed and sequence number.
    pub dot: Dot<F>,
    /// The timestamp of the write, greater than all timestamps in its causal history.
    pub stamp: Stamp,
    /// The events that the write's author had seen. Earlier events of its own feed are implied, even if they are not
    /// listed.
    pub past: &'a VersionVector<F>,
}

impl<F: Ord> Meta<'_, F> {
    /// Whether the author of this write had seen the write with the event id `dot`.
    pub(crate) fn has_seen(&self, dot: &Dot<F>) -> bool {
        self.past.contains(dot) || (dot.feed == self.dot.feed && dot.seq < self.dot.seq)
    }
}

/// The effect of a write on a state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The value of the cell may have changed.
    Changed,
    /// The value of the cell is unchanged.
    Unchanged,
}

/// The content of a cell.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reading<'s, V> {
    /// The cell was never written.
    Absent,
    /// One value.
    One(&'s V),
    /// The values of two or more concurrent writes, ordered by timestamp and then by event id.
    Siblings(Vec<&'s V>),
}

/// A type with a canonical, prefix-free byte encoding: equal values produce equal bytes.
pub trait Canonical {
    /// Appends the canonical encoding to `bytes`.
    fn encode_canonical(&self, bytes: &mut Vec<u8>);
}

impl Canonical for u64 {
    fn encode_canonical(&self, bytes: &mut Vec<u8>) {
        bytes.extend_from_slice(&self.to_le_bytes());
    }
}

impl Canonical for i64 {
    fn encode_canonical(&self, bytes: &mut Vec<u8>) {
        bytes.extend_from_slice(&self.to_le_bytes());
    }
}

impl Canonical for [u8] {
    fn encode_canonical(&self, bytes: &mut Vec<u8>) {
        (self.len() as u64).encode_canonical(bytes);
        bytes.extend_from_slice(self);
    }
}

impl Canonical for str {
    fn encode_canonical(&self, bytes: &mut Vec<u8>) {
        self.as_bytes().encode_canonical(bytes);
    }
}

impl Canonical for String {
    fn encode_canonical(&self, bytes: &mut Vec<u8>) {
        self.as_str().encode_canonical(bytes);
    }
}

impl<C: Canonical + ?Sized> Canonical for &C {
    fn encode_canonical(&self, bytes: &mut Vec<u8>) {
        C::encode_canonical(self, bytes);
    }
}

impl<F: Canonical> Canonical for Dot<F> {
    fn encode_canonical(&self, bytes: &mut Vec<u8>) {
        self.feed.encode_canonical(bytes);
        self.seq.encode_canonical(bytes);
    }
}

impl Canonical for Stamp {
    fn encode_canonical(&self, bytes: &mut Vec<u8>) {
        self.wall_ms().encode_canonical(bytes);
        u64::from(self.counter()).encode_canonical(bytes);
    }
}
