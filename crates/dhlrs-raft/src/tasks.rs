//! The background tasks that a member runs in addition to openraft.

pub(crate) mod confirming;
pub(crate) mod leading;
pub(crate) mod leaving;
pub(crate) mod serving;
pub(crate) mod upkeep;
