//! The commands that change a running node.

pub(crate) mod access;
mod access_check;
mod access_removal;
pub(crate) mod forward;
pub(crate) mod invite;
pub(crate) mod store;
