//! The principal and the reason of a write. Only the node that accepted the write knows them.

use serde::{Deserialize, Serialize};

use crate::access::Principal;

/// The maximum length in bytes of a principal's name in an attribution. A longer name is truncated, and ends with `…`.
const NAME_BYTES_MAX: usize = 320;

/// The writer of an event, and the reason for it. Both strings may contain arbitrary characters.
#[doc(hidden)]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attribution {
    /// The principal, as `KIND:NAME`. `None`: the principal is unknown, or the node itself made the write.
    pub principal: Option<String>,
    /// The reason given for the write. `None`: the reason is unknown, or none was given.
    pub reason: Option<String>,
}

impl Attribution {
    /// Creates an attribution. The name is prefixed with the principal's kind, so that a JWT subject cannot impersonate
    /// a key.
    #[must_use]
    pub fn new(principal: Option<&Principal>, reason: Option<&str>) -> Self {
        let text = |principal: &Principal| {
            let name = principal.name();
            let kept = &name[..name.floor_char_boundary(NAME_BYTES_MAX)];
            let end = if kept.len() < name.len() { "…" } else { "" };
            [principal.kind().as_str(), ":", kept, end].concat()
        };
        Self {
            principal: principal.map(text),
            reason: reason.filter(|text| !text.is_empty()).map(str::to_owned),
        }
    }
}
