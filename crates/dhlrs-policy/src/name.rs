//! The name of a policy.

use core::fmt;
use core::str::FromStr;

use dhlrs_bag::Text;

use crate::{PolicyError, PolicyErrorKind};

/// The maximum size in bytes of the name of a policy.
pub const POLICY_NAME_BYTES_MAX: usize = 32;

/// The name in the labels of a counter's shares.
pub(crate) const SUM: &str = "sum";

/// The name in the labels of a text's shares. No policy can have it, so they differ from those of a program's own
/// policy `text`.
pub(crate) const TEXT_SHARE: &str = "Text";

/// The name of a policy: 1 to 32 of the characters `a-z 0-9 _ -`, but not `sum`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PolicyName(Text);

impl PolicyName {
    pub(crate) fn of_text_shares() -> Self {
        Self(Text::new(TEXT_SHARE))
    }

    /// The name as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for PolicyName {
    type Err = PolicyError;

    fn from_str(text: &str) -> Result<Self, PolicyError> {
        let is_allowed = |byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-');
        let message = if text == SUM {
            "`sum` is not a policy: a counter needs no policy, just add to its value".to_owned()
        } else if !(1..=POLICY_NAME_BYTES_MAX).contains(&text.len())
            || !text.bytes().all(is_allowed)
        {
            format!(
                "the name of a policy must have 1 to {POLICY_NAME_BYTES_MAX} of the characters a-z, 0-9, _ and -"
            )
        } else {
            return Ok(Self(Text::new(text)));
        };
        Err(PolicyError::new(PolicyErrorKind::BadName, message))
    }
}

impl fmt::Display for PolicyName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}
