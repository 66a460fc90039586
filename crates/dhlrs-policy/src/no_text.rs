//! Stands for the module `text` in a build without its feature. Such a build neither reads nor overwrites a merged text.

use dhlrs_bag::Value;

#[cfg(feature = "merge")]
use crate::{PolicyError, PolicyErrorKind, ShareLabel, ShareWrite, ShareWriter, Sibling};

#[cfg(feature = "merge")]
pub(crate) struct TextShares;

#[cfg(feature = "merge")]
impl TextShares {
    pub(crate) const fn of(_: &[(Option<ShareLabel>, Sibling)]) -> Self {
        Self
    }

    pub(crate) const fn read(&self) -> (Vec<Sibling>, Option<Sibling>) {
        (Vec::new(), None)
    }

    pub(crate) fn set(
        &self,
        _: &str,
        _: &str,
        _: bool,
        _: &mut ShareWriter,
    ) -> Result<ShareWrite, PolicyError> {
        let message =
            "this program cannot edit a merged text: build it with the feature `text` of dhlrs";
        Err(PolicyError::new(PolicyErrorKind::WrongType, message))
    }
}

/// Returns `saved`, which the store then refuses.
#[must_use]
pub fn rebase_text(_: &str, saved: &str, _: &str) -> String {
    saved.to_owned()
}

/// Returns `None`.
#[must_use]
pub const fn inserted_text(_: &Value) -> Option<String> {
    None
}
