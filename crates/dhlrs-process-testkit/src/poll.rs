//! Waits with a time limit.

use std::thread;
use std::time::{Duration, Instant};

const INTERVAL: Duration = Duration::from_millis(10);

/// Calls `probe` every 10 ms until it returns a value. `None`: the timeout has passed.
pub fn poll<T>(timeout: Duration, mut probe: impl FnMut() -> Option<T>) -> Option<T> {
    let start = Instant::now();
    loop {
        let found = probe();
        if found.is_some() || start.elapsed() >= timeout {
            return found;
        }
        thread::sleep(INTERVAL);
    }
}
