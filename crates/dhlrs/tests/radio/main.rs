//! Real nodes on the radio and on thin lines in memory, in tokio's paused time.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod absences;
mod bounds;
mod budget;
mod costs;
mod field;
mod line;
mod mesh;
mod silence;
mod teams;
mod thin;
