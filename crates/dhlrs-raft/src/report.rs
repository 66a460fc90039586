//! The state of a group, as one member sees it.

pub(crate) mod roster;
pub(crate) mod status;
