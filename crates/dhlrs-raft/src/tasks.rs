//! The work that a member does beside openraft.

pub(crate) mod confirming;
pub(crate) mod leading;
pub(crate) mod leaving;
pub(crate) mod serving;
pub(crate) mod upkeep;
