//! The processor time of this thread.

use rustix::time::{ClockId, clock_gettime};

pub(crate) struct Timer {
    begun_ns: i64,
}

impl Timer {
    pub(crate) fn begin() -> Self {
        Self { begun_ns: cpu_ns() }
    }

    pub(crate) fn elapsed_us(&self) -> f64 {
        (cpu_ns() - self.begun_ns) as f64 / 1e3
    }
}

fn cpu_ns() -> i64 {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    time.tv_sec * 1_000_000_000 + time.tv_nsec
}
