//! `cargo +nightly fuzz run meshlog`
#![no_main]

#[path = "../checks/meshlog.rs"]
mod checks;

libfuzzer_sys::fuzz_target!(|data: &[u8]| checks::check(data));
