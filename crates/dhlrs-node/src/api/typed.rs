//! Reads and writes with the types of a program.

pub(crate) mod structs;
pub(crate) mod update;
pub(crate) mod values;
