//! `cargo +nightly fuzz run text_shares`
#![no_main]

#[path = "../checks/text_shares.rs"]
mod checks;

libfuzzer_sys::fuzz_target!(|data: &[u8]| checks::check(data));
