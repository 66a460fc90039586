//! The bridge on the radio in memory, with a peer that is played by hand. Tests of `dhlrs-cli` use a stock meshlogd.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod exchange;
mod file;
mod fuzzed;
mod peer;
mod tree;
