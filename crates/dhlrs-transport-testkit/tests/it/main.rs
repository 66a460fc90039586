//! The suite judges the transports in memory, and catches one that breaks its promises.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod broken;
mod brokers;
mod lossy;
mod memory;
mod memory_pubsub;
mod memory_topic;
mod unix_sockets;
