//! Parsers for argument values: addresses, durations, sizes, literals and bindings.

pub(crate) mod binding;
pub(crate) mod check;
pub mod column_types;
pub(crate) mod duration;
pub(crate) mod function_settings;
pub(crate) mod index;
pub mod literal;
pub(crate) mod moment;
pub(crate) mod position;
pub(crate) mod size;
pub(crate) mod target;
pub(crate) mod template;
