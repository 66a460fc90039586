//! Reads and writes with the application's Rust types.

pub(crate) mod structs;
pub(crate) mod update;
pub(crate) mod values;
