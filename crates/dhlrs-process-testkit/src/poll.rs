//! Waits for a condition, with one time limit for all tests.

use std::fmt::Display;
use std::thread;
use std::time::{Duration, Instant};

/// The limit of each wait in a test. It is generous, because a busy machine must not fail a test.
pub const PATIENCE: Duration = Duration::from_secs(180);

const PAUSE_MIN: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_millis(250);

/// Calls `probe` until it returns a value. `None`: the timeout has passed.
pub fn poll<T>(timeout: Duration, mut probe: impl FnMut() -> Option<T>) -> Option<T> {
    let start = Instant::now();
    loop {
        let probed_at = Instant::now();
        let found = probe();
        if found.is_some() || start.elapsed() >= timeout {
            return found;
        }
        thread::sleep(pause(probed_at));
    }
}

/// Like [`poll`], in a task. The timeout is real time, even if tokio's clock is paused.
pub async fn poll_async<T>(
    timeout: Duration,
    mut probe: impl AsyncFnMut() -> Option<T>,
) -> Option<T> {
    let start = Instant::now();
    loop {
        let probed_at = Instant::now();
        let found = probe().await;
        if found.is_some() || start.elapsed() >= timeout {
            return found;
        }
        tokio::time::sleep(pause(probed_at)).await;
    }
}

/// Waits until a condition holds.
///
/// # Panics
///
/// After [`PATIENCE`], with `what` in the message.
#[track_caller]
pub fn until(what: &str, mut holds: impl FnMut() -> bool) {
    eventually(|| if holds() { Ok(()) } else { Err(what) });
}

/// Like [`until`], in a task.
pub async fn until_async(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let held = poll_async(PATIENCE, async || holds().await.then_some(())).await;
    assert!(held.is_some(), "not within {PATIENCE:?}: {what}");
}

/// Retries an attempt until it succeeds.
///
/// # Panics
///
/// After [`PATIENCE`], with the last error in the message.
#[track_caller]
#[expect(clippy::panic, reason = "the calling test fails")]
pub fn eventually<T, E: Display>(mut attempt: impl FnMut() -> Result<T, E>) -> T {
    let mut last_error = String::new();
    let probe = || {
        attempt()
            .map_err(|error| last_error = error.to_string())
            .ok()
    };
    match poll(PATIENCE, probe) {
        Some(value) => value,
        None => panic!("not within {PATIENCE:?}: {last_error}"),
    }
}

/// A slow probe, such as a command, gets a long pause. Otherwise it would take the processor from the awaited work.
fn pause(probed_at: Instant) -> Duration {
    (probed_at.elapsed() * 2).clamp(PAUSE_MIN, PAUSE_MAX)
}
