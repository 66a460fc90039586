//! The TCP transport, on loopback.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod greeting;
mod suite;
