//! Runs the cases of `conformance/` by Rust, by the command line and by HTTP. Its README describes the steps.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod command_line;
mod http;
mod rust;
mod server;
mod step;
mod suite;
