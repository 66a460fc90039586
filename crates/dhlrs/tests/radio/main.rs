//! Real nodes on the radio in memory, in tokio's paused time.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod bounds;
mod costs;
mod field;
mod teams;
