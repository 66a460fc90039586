//! Functions on edits and changes that writes, forwards, mirrors and rules share.

pub mod cause;
pub mod messages;
pub mod placement;
pub mod regions;
