//! The released ports.

pub(crate) mod extended;
