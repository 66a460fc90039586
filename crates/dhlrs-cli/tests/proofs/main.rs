//! Proofs with real processes: the ordinary day of a store, topics of real brokers, and the upgrade from the last release.
//!
//! They use only the command line and HTTP, so they can test any build. `cargo xtask smoke`, `topics` and `upgrade` select them.
#![expect(
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    clippy::unwrap_used,
    reason = "a test that cannot go on fails, and a proof prints its figures"
)]
#![cfg(unix)]

mod line;
mod members;
mod node;
mod program;
mod readings;
mod smoke;
mod topics;
mod upgrade;
