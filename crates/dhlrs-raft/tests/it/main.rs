//! Raft members with real strong stores, over a network and disks that the test holds in its hands.
#![expect(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test fails by panicking"
)]

mod disks;
mod executions;
mod group;
mod list;
#[cfg(feature = "_planted-faults")]
mod planted_faults;
mod slow_links;
mod wires;
