//! A multi-value register, which keeps all concurrent writes.

use core::marker::PhantomData;
use std::collections::BTreeMap;

use dhlrs_clock::{Dot, Stamp, VersionVector};

use crate::{Canonical, Effect, Merge, Meta, Reading};

/// Keeps each write until a causally later write replaces it. Concurrent writes are kept as siblings.
///
/// The multi-value register of Shapiro et al. 2011 (INRIA RR-7506). Writes arrive in causal order, so one entry per
/// writer suffices instead of a version vector per value. State: O(writers of the cell); a write costs O(siblings).
///
/// ```
/// use dhlrs_clock::{Dot, Stamp, VersionVector};
/// use dhlrs_policy::{Merge, Meta, Reading, Siblings};
///
/// let past = VersionVector::new();
/// let by = |author, wall_ms| Meta { dot: Dot::new(author, 1), stamp: Stamp::new(wall_ms, 0).unwrap_or_default(), past: &past };
/// let (siblings, mut state) = (Siblings::new(), Default::default());
/// siblings.apply(&mut state, &"late", &by("bob", 1_001));
/// siblings.apply(&mut state, &"early", &by("ann", 1_000));
/// assert_eq!(siblings.read(&state), Reading::Siblings(vec![&"early", &"late"]));
/// ```
#[derive(Debug)]
pub struct Siblings<V> {
    value: PhantomData<fn() -> V>,
}

/// The live writes, and the last known write of each writer of the cell.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Writes<F: Ord, V> {
    siblings: BTreeMap<Dot<F>, (Stamp, V)>,
    // Invariant: contains the event id of each sibling. Every write to this cell that the vector covers has been
    // applied, because a feed's writes arrive in order.
    taken: VersionVector<F>,
}

impl<V> Siblings<V> {
    /// Creates the policy, which has no settings.
    #[must_use]
    pub const fn new() -> Self {
        Self { value: PhantomData }
    }
}

impl<V> Default for Siblings<V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<F: Ord, V> Default for Writes<F, V> {
    fn default() -> Self {
        Self {
            siblings: BTreeMap::new(),
            taken: VersionVector::new(),
        }
    }
}

impl<F: Ord, V> Writes<F, V> {
    pub(crate) fn in_order(&self) -> Vec<(Stamp, &Dot<F>, &V)> {
        let all = self.siblings.iter();
        let mut all: Vec<_> = all
            .map(|(dot, (stamp, value))| (*stamp, dot, value))
            .collect();
        all.sort_unstable_by(|(stamp, dot, _), (other, other_dot, _)| {
            (stamp, dot).cmp(&(other, other_dot))
        });
        all
    }
}

impl<F, V> Merge<F> for Siblings<V>
where
    F: Ord + Clone + Canonical,
    V: Clone + Canonical,
{
    type State = Writes<F, V>;
    type Op = V;
    type Value = V;

    fn apply(&self, state: &mut Self::State, op: &V, meta: &Meta<'_, F>) -> Effect {
        if state.taken.contains(&meta.dot) {
            return Effect::Unchanged;
        }
        state.siblings.retain(|dot, _| !meta.has_seen(dot));
        state.taken.advance(meta.dot.clone());
        let write = (meta.stamp, op.clone());
        state.siblings.insert(meta.dot.clone(), write);
        Effect::Changed
    }

    fn join(&self, state: &mut Self::State, other: &Self::State) {
        // If only one state contains a write, the other state has either overwritten that write or not received it yet.
        let (taken, theirs) = (&other.taken, &other.siblings);
        (state.siblings).retain(|dot, _| theirs.contains_key(dot) || !taken.contains(dot));
        for (dot, write) in theirs {
            if !state.taken.contains(dot) {
                state.siblings.insert(dot.clone(), write.clone());
            }
        }
        state.taken.join(&other.taken);
    }

    fn read<'s>(&self, state: &'s Self::State) -> Reading<'s, V> {
        let mut values: Vec<&V> = (state.in_order().into_iter())
            .map(|(_, _, value)| value)
            .collect();
        match (values.pop(), values.is_empty()) {
            (None, _) => Reading::Absent,
            (Some(only), true) => Reading::One(only),
            (Some(last), false) => {
                values.push(last);
                Reading::Siblings(values)
            }
        }
    }

    /// Forgets the writers that have no live write. No future input can revive their writes.
    fn compact(&self, state: &mut Self::State, _: &VersionVector<F>) {
        state.taken = state.siblings.keys().cloned().collect();
    }

    fn encode_canonical(&self, state: &Self::State, bytes: &mut Vec<u8>) {
        (state.siblings.len() as u64).encode_canonical(bytes);
        for (stamp, dot, value) in state.in_order() {
            stamp.encode_canonical(bytes);
            dot.encode_canonical(bytes);
            value.encode_canonical(bytes);
        }
    }
}
