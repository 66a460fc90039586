//! Decisions about a group. These functions take facts and the time as values, and do no IO.

pub(crate) mod catch_up;
pub(crate) mod founding;
pub(crate) mod membership;
pub(crate) mod rollbacks;
