//! The Reticulum transport, on the radio in memory. Tests of `dhlrs-cli` use a stock `rnsd`.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod adversity;
mod suite;
