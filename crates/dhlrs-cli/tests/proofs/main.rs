//! Proofs with real processes: the ordinary day of a store, topics of real brokers, and nodes of earlier releases.
//!
//! They use only the command line, so they can test any build. `cargo xtask smoke`, `topics` and `compat` select them.
#![expect(
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    clippy::unwrap_used,
    reason = "a test that cannot go on fails, and a proof prints its figures"
)]
#![cfg(unix)]

mod compat;
mod line;
mod members;
mod node;
mod program;
mod readings;
mod smoke;
mod topics;
