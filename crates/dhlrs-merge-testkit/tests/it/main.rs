//! The kit finds the faults of a data model, and accepts a sound one.

#![expect(
    clippy::unwrap_used,
    clippy::expect_used,
    reason = "a test fails by panicking"
)]

mod models;
mod ordinary_types;
mod replacements;
