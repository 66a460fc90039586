//! The parts of a request: its target, parameters, ranges and body.

pub(crate) mod body;
pub(crate) mod parameters;
pub(crate) mod ranges;
pub(crate) mod target;
