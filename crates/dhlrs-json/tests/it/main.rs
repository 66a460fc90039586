//! The planner of documents and the merges of its writes, beside plain JSON values.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod hidden_parts;
mod histories;
mod lists;
mod merges;
mod plans;
mod store;
