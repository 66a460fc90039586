//! The commands that change a running node.

pub(crate) mod access;
pub(crate) mod forward;
pub(crate) mod invite;
pub(crate) mod store;
