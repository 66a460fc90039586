//! Behaviour of the Kafka transport. The tests need the broker of `cargo xtask brokers up`.
#![expect(
    clippy::panic,
    clippy::unwrap_used,
    reason = "a test that cannot go on fails"
)]

mod exit;
mod hostile;
mod links;
mod mistakes;
mod promises;
mod topics;
