//! Turns the edits of a local write into the tree ops of its events.

pub(crate) mod attempt;
pub(crate) mod callers;
pub(crate) mod confirmations;
pub(crate) mod contents;
pub(crate) mod dependencies;
mod new_bags;
pub(crate) mod op_bytes;
pub(crate) mod positions;
pub(crate) mod replacements;
pub(crate) mod values;
mod whole_values;
