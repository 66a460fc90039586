//! Topics on a real redis-server.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on fails")]
#![cfg(unix)]

mod links;
mod mistakes;
mod programs;
mod server;
mod suite;
