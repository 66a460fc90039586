//! Adapts a merge function to the [`Merge`] trait, so that the function can be tested against the merge laws.

use dhlrs_bag::Value;
use dhlrs_clock::VersionVector;
use dhlrs_identity::PublicKey;

use crate::functions::{call, distinct};
use crate::{Canonical, Effect, Merge, Meta, Reading, Sibling, Siblings, Writes};

/// [`Siblings`], merged by a function as a replicated store would merge them.
///
/// A write's author key is derived from the canonical encoding of its feed, truncated or padded to 32 bytes.
#[derive(Clone, Copy, Debug)]
pub struct WithPolicy<F> {
    function: F,
}

/// The state of one cell under [`WithPolicy`].
#[derive(Clone, Debug)]
pub struct PolicyState<Feed: Ord> {
    writes: Writes<Feed, Value>,
    /// The merged value, or all conflicting values. Empty before the first write.
    shown: Vec<Value>,
}

impl<Feed: Ord> Default for PolicyState<Feed> {
    fn default() -> Self {
        Self {
            writes: Writes::default(),
            shown: Vec::new(),
        }
    }
}

impl<F: Fn(&[Sibling]) -> Option<Value>> WithPolicy<F> {
    /// Creates a policy from a merge function.
    pub const fn new(function: F) -> Self {
        Self { function }
    }

    fn show<Feed: Ord + Canonical>(&self, state: &mut PolicyState<Feed>) {
        let writes = state.writes.in_order().into_iter();
        let values =
            writes.map(|(stamp, dot, value)| Sibling::new(value.clone(), stamp, author(&dot.feed)));
        let values = distinct(values.collect());
        let merged = (values.len() > 1).then(|| call(&self.function, &values));
        state.shown = match merged.flatten() {
            Some(merged) => vec![merged],
            None => values.into_iter().map(|own| own.value).collect(),
        };
    }
}

fn author(feed: &impl Canonical) -> PublicKey {
    let mut bytes = Vec::new();
    feed.encode_canonical(&mut bytes);
    let mut key = [0; 32];
    key.iter_mut().zip(bytes).for_each(|(to, byte)| *to = byte);
    PublicKey::from_bytes(key)
}

impl<F, Feed> Merge<Feed> for WithPolicy<F>
where
    F: Fn(&[Sibling]) -> Option<Value>,
    Feed: Ord + Clone + Canonical,
{
    type State = PolicyState<Feed>;
    type Op = Value;
    type Value = Value;

    fn apply(&self, state: &mut Self::State, op: &Value, meta: &Meta<'_, Feed>) -> Effect {
        let effect = Siblings::new().apply(&mut state.writes, op, meta);
        if effect == Effect::Changed {
            self.show(state);
        }
        effect
    }

    fn join(&self, state: &mut Self::State, other: &Self::State) {
        Siblings::new().join(&mut state.writes, &other.writes);
        self.show(state);
    }

    fn read<'s>(&self, state: &'s Self::State) -> Reading<'s, Value> {
        match state.shown.as_slice() {
            [] => Reading::Absent,
            [only] => Reading::One(only),
            several => Reading::Siblings(several.iter().collect()),
        }
    }

    fn compact(&self, state: &mut Self::State, stable: &VersionVector<Feed>) {
        Siblings::new().compact(&mut state.writes, stable);
    }

    fn encode_canonical(&self, state: &Self::State, bytes: &mut Vec<u8>) {
        Siblings::new().encode_canonical(&state.writes, bytes);
    }
}

impl Canonical for Value {
    fn encode_canonical(&self, bytes: &mut Vec<u8>) {
        // Encoding cannot fail, because no size limit applies.
        bytes.extend(dhlrs_codec::encode(self, usize::MAX).unwrap_or_default());
    }
}
