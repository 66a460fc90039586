//! The settings that a node starts with.

#[expect(clippy::missing_errors_doc, reason = "internal to the node")]
pub(crate) mod first_key;
pub(crate) mod identity;
pub(crate) mod memory;
pub(crate) mod outlets;
pub(crate) mod store_kind;
pub(crate) mod store_options;
pub(crate) mod template;
