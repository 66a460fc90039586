//! The parts that serve the tree to readers: reads, watches, resolvers, derived values and the polls of mirrors.

pub mod derivations;
pub mod derived_values;
pub mod locks;
pub mod past_pages;
pub mod questions;
pub mod readers;
pub mod reads;
pub mod records;
pub mod replaced;
pub mod replays;
pub mod resolve;
pub mod watches;
pub mod whole_states;
