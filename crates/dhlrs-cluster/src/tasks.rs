//! The background work of a member.

pub(crate) mod delays;
pub(crate) mod housekeeping;
pub(crate) mod readiness;
pub(crate) mod status;
mod unhosted_actors;
