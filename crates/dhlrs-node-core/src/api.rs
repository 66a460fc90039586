//! Handles, and the builders of their requests.

// The documentation lists the calls of a store in the order of these modules, so the main calls come first.
pub(crate) mod store_handle;
mod templates;
pub(crate) mod typed;

pub(crate) mod any_member;
pub(crate) mod attachments;
pub(crate) mod backlogs;
pub(crate) mod change_log;
pub(crate) mod checkpoint;
pub(crate) mod conversions;
pub(crate) mod expiry;
pub(crate) mod lock;
pub(crate) mod mirror;
pub(crate) mod node_handle;
pub(crate) mod policies;
mod principals;
pub(crate) mod read;
#[cfg(feature = "replicated")]
pub(crate) mod replica;
pub(crate) mod request;
pub(crate) mod search;
pub(crate) mod store_group;
pub(crate) mod store_move;
#[cfg(feature = "rules")]
mod work;
pub(crate) mod write;
