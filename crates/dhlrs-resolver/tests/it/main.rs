//! Integration tests of resolvers: reads, calls and caching.

#![expect(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a failed set-up fails the test"
)]

mod binding;
mod cache;
mod error;
mod flight;
mod limits;
mod missing;
mod model;
mod parameters;
mod property;
mod registry;
mod retry;
mod template;
mod world;
