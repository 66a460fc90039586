//! Process-level tests: resource use, crashes and hostile peers.
#![expect(
    clippy::expect_used,
    clippy::panic,
    clippy::unwrap_used,
    reason = "a test that cannot go on fails"
)]
#![cfg(target_os = "linux")]

mod compaction;
mod hostile;
mod mesh;
mod served;
mod syncs;

/// The size of a test: the value of the environment variable `name`, or else `usual`.
fn asked(name: &str, usual: usize) -> usize {
    std::env::var(name).map_or(usual, |text| text.parse().unwrap())
}
