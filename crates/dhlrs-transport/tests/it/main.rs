//! Behaviour of the transport's own parts.
#![expect(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test that cannot go on fails"
)]

mod backoff;
mod credentials;
mod memory;
mod memory_topic;
mod position;
mod pubsub;
mod queue;
mod record;
mod registry;
mod stream;
mod url;
