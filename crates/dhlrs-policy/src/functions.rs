//! The built-in and user-defined functions that merge concurrent values.

use core::fmt;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use dhlrs_bag::{VALUE_BYTES_MAX, Value};
use dhlrs_clock::Stamp;
use dhlrs_identity::PublicKey;

use crate::{PolicyError, PolicyErrorKind, PolicyName};

type Function = dyn Fn(&[Sibling]) -> Option<Value> + Send + Sync;

/// One of several concurrent values.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Sibling {
    /// The value.
    pub value: Value,
    /// The timestamp of the write.
    pub stamp: Stamp,
    /// The key of the node that wrote the value.
    pub author: PublicKey,
}

impl Sibling {
    /// Creates a sibling from a value, and the timestamp and the author of its write.
    #[must_use]
    pub const fn new(value: Value, stamp: Stamp, author: PublicKey) -> Self {
        Self {
            value,
            stamp,
            author,
        }
    }
}

/// The policy `last`: the latest value wins (last-writer-wins).
#[must_use]
pub fn last(values: &[Sibling]) -> Option<Value> {
    values.last().map(|own| own.value.clone())
}

/// The policy `first`: the earliest value wins.
#[must_use]
pub fn first(values: &[Sibling]) -> Option<Value> {
    values.first().map(|own| own.value.clone())
}

/// The policy `max`: the greatest value wins, by [`Value::sort_cmp`].
#[must_use]
pub fn max(values: &[Sibling]) -> Option<Value> {
    let values = values.iter().map(|own| &own.value);
    values.max_by(|a, b| a.sort_cmp(b)).cloned()
}

/// The policy `min`: the least value wins, by [`Value::sort_cmp`].
#[must_use]
pub fn min(values: &[Sibling]) -> Option<Value> {
    let values = values.iter().map(|own| &own.value);
    values.min_by(|a, b| a.sort_cmp(b)).cloned()
}

/// The policy `all`: all values are kept as a conflict.
#[must_use]
pub const fn all(_: &[Sibling]) -> Option<Value> {
    None
}

/// A registry of built-in and user-defined merge policies, keyed by name. Cheap to clone.
#[derive(Default)]
pub struct Policies {
    // The user-defined functions. They are unwind-safe because they must be pure, so a panic cannot leave invalid state
    // behind.
    own: AssertUnwindSafe<Arc<BTreeMap<PolicyName, Arc<Function>>>>,
}

impl Policies {
    /// Registers a merge function. The function must not block, and must return equal results for equal arguments.
    ///
    /// # Errors
    ///
    /// [`BadName`](PolicyErrorKind::BadName) if the name is invalid, built in, or was added before.
    pub fn insert(
        &mut self,
        name: &str,
        function: impl Fn(&[Sibling]) -> Option<Value> + Send + Sync + 'static,
    ) -> Result<(), PolicyError> {
        let name: PolicyName = name.parse()?;
        if self.function(&name).is_some() {
            let message = format!("the policy `{name}` already exists");
            return Err(PolicyError::new(PolicyErrorKind::BadName, message));
        }
        Arc::make_mut(&mut self.own.0).insert(name, Arc::new(function));
        Ok(())
    }

    /// Whether there is a function of this name.
    #[must_use]
    pub fn knows(&self, name: &PolicyName) -> bool {
        self.function(name).is_some() || cfg!(feature = "text") && self.merges_text(name)
    }

    /// Whether this is the built-in policy `text`. A program's own function of that name takes its place.
    #[doc(hidden)]
    #[must_use]
    pub fn merges_text(&self, name: &PolicyName) -> bool {
        name.as_str() == "text" && !self.own.contains_key(name)
    }

    /// The names of the functions that were added, sorted.
    pub fn own_names(&self) -> impl Iterator<Item = &PolicyName> {
        self.own.keys()
    }

    pub(crate) fn function(&self, name: &PolicyName) -> Option<&Function> {
        Some(match name.as_str() {
            "last" => &last,
            "first" => &first,
            "max" => &max,
            "min" => &min,
            "all" => &all,
            _ => &**self.own.get(name)?,
        })
    }
}

impl Clone for Policies {
    fn clone(&self) -> Self {
        let own = AssertUnwindSafe(Arc::clone(&self.own));
        Self { own }
    }
}

impl fmt::Debug for Policies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.own_names()).finish()
    }
}

/// The maximum size in bytes of a merged value, unless one of its inputs is larger. It must never change: signed state
/// hashes cover the trees that stored events have produced under this limit.
pub(crate) const MERGED_BYTES_MAX: usize = 256 * 1024;

/// Calls a merge function. Returns `None` if the function returned no result, panicked, or returned a value above the
/// size limit.
pub(crate) fn call(
    function: impl FnOnce(&[Sibling]) -> Option<Value>,
    values: &[Sibling],
) -> Option<Value> {
    let result = catch_unwind(AssertUnwindSafe(|| function(values))).ok()??;
    (size_of_value(&result) <= merged_bytes_max(values)).then_some(result)
}

/// Returns the maximum size in bytes of the result of merging these values.
pub(crate) fn merged_bytes_max(values: &[Sibling]) -> usize {
    let has_large = values
        .iter()
        .any(|own| size_of_value(&own.value) > MERGED_BYTES_MAX);
    if has_large {
        VALUE_BYTES_MAX
    } else {
        MERGED_BYTES_MAX
    }
}

fn size_of_value(value: &Value) -> usize {
    match value {
        Value::Text(text) => text.len(),
        Value::Bytes(bytes) => bytes.as_slice().len(),
        other => other.encoded_bytes(),
    }
}

/// Drops each value that equals an earlier one. Costs O(n log n).
pub(crate) fn distinct(values: Vec<Sibling>) -> Vec<Sibling> {
    if values.len() < 2 {
        return values;
    }
    let mut values: Vec<(usize, Sibling)> = values.into_iter().enumerate().collect();
    values.sort_by(|(_, a), (_, b)| a.value.sort_cmp(&b.value));
    values.dedup_by(|(_, later), (_, earlier)| later.value == earlier.value);
    values.sort_unstable_by_key(|(at, _)| *at);
    values.into_iter().map(|(_, own)| own).collect()
}
