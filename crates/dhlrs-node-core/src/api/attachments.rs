//! Files that are attached to bag nodes.

pub(crate) mod attach;
#[expect(clippy::missing_errors_doc, reason = "internal to the node")]
pub(crate) mod copy;
pub(crate) mod fetch;
#[cfg(feature = "replicated")]
pub(crate) mod fetcher;
#[cfg(feature = "replicated")]
pub(crate) mod missing;
#[cfg(feature = "replicated")]
pub(crate) mod offers;
pub(crate) mod presence;
pub(crate) mod prune;
