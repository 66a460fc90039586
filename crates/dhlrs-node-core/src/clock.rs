//! The monotonic clock and the wall clock of the process.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use dhlrs_bag::Timestamp;
use dhlrs_clock::Time;
use tokio::time::Instant;

/// The clock of this process. Clones share their state.
///
/// The monotonic clock keeps running while the machine is suspended, so that caches and readings of other clocks age by the
/// time that has passed. The runtime's own clock and timers stop during a suspension on some systems.
#[derive(Clone, Debug)]
pub struct Clock {
    start: Instant,
    suspended: Arc<Suspended>,
}

/// How long the machine was suspended while this process ran.
#[derive(Debug)]
struct Suspended {
    /// Reads the total time suspended, in ms, since an arbitrary earlier moment.
    read_ms: fn() -> u64,
    before_start_ms: u64,
    /// The last accepted reading. It never decreases.
    known_ms: AtomicU64,
}

/// The smallest change that is treated as a suspension. The reading is the difference of two clocks
/// read in sequence, so it jitters. No real suspension is this short.
const SUSPENDED_MS_MIN: u64 = 100;

/// The maximum delay before a suspension is noticed.
const LOOK_MS_MAX: u64 = 10_000;

/// A hundred years.
const FAR_MS: u64 = 100 * 366 * 24 * 60 * 60 * 1_000;

impl Clock {
    /// Starts a clock whose monotonic time counts from this call.
    #[expect(clippy::new_without_default, reason = "no two are equal")]
    pub fn new() -> Self {
        Self::with(suspended_ms)
    }

    fn with(read_ms: fn() -> u64) -> Self {
        // A preempted reading is too low.
        let before_start_ms = read_ms().max(read_ms());
        Self {
            start: Instant::now(),
            suspended: Arc::new(Suspended {
                read_ms,
                before_start_ms,
                known_ms: AtomicU64::new(before_start_ms),
            }),
        }
    }

    /// Reads the monotonic time and the wall time.
    pub fn now(&self) -> Time {
        Time {
            wall_ms: ms(wall_time()),
            monotonic_ms: self.monotonic_ms(),
        }
    }

    /// Converts a monotonic time to an instant of the runtime, assuming no suspension before then.
    pub(crate) fn at(&self, monotonic_ms: u64) -> Instant {
        let wait_ms = monotonic_ms.saturating_sub(self.monotonic_ms());
        // Clamp the deadline, so that it cannot overflow the clock.
        Instant::now() + Duration::from_millis(wait_ms.min(FAR_MS))
    }

    /// Returns when to wake up for this deadline. The wake-up may be early, in case the machine is suspended meanwhile.
    pub fn look_at(&self, monotonic_ms: u64) -> Instant {
        self.at(monotonic_ms.min(self.monotonic_ms() + LOOK_MS_MAX))
    }

    fn monotonic_ms(&self) -> u64 {
        ms(self.start.elapsed()) + self.suspended.ms()
    }
}

impl Suspended {
    fn ms(&self) -> u64 {
        let read = (self.read_ms)();
        let known = self.known_ms.load(Relaxed);
        if read >= known + SUSPENDED_MS_MIN {
            self.known_ms.fetch_max(read, Relaxed);
        }
        self.known_ms.load(Relaxed) - self.before_start_ms
    }
}

/// The time that the machine has spent suspended, plus a constant. It is the difference between a clock that runs during
/// suspension and `Instant`, which does not.
#[cfg(any(target_os = "linux", target_os = "android", target_vendor = "apple"))]
fn suspended_ms() -> u64 {
    use std::sync::LazyLock;

    use rustix::time::{ClockId, clock_gettime};

    #[cfg(not(target_vendor = "apple"))]
    const GOES_ON: ClockId = ClockId::Boottime;
    // On these systems, `Instant` uses a different clock.
    #[cfg(target_vendor = "apple")]
    const GOES_ON: ClockId = ClockId::Monotonic;
    static FIRST: LazyLock<std::time::Instant> = LazyLock::new(std::time::Instant::now);

    // In this order, a preemption between the two readings lowers the result, so it cannot look like a suspension.
    let read = clock_gettime(GOES_ON);
    let awake_ms = ms(FIRST.elapsed());
    let read_ms = u64::try_from(read.tv_sec * 1_000 + read.tv_nsec / 1_000_000).unwrap_or(0);
    read_ms.saturating_sub(awake_ms)
}

/// Other systems either do not report suspension, or keep the runtime's clock running.
#[cfg(not(any(target_os = "linux", target_os = "android", target_vendor = "apple")))]
fn suspended_ms() -> u64 {
    0
}

/// Returns the time since 1970. In a test that has paused the clock of tokio, the time advances with tokio's clock.
#[doc(hidden)]
#[must_use]
pub fn wall_time() -> Duration {
    // A paused clock may be ahead of the real one, or behind it. Otherwise the result is the time of the first reading.
    let own = Instant::now().into_std();
    let real = std::time::Instant::now();
    let wall = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default();
    (wall + own.saturating_duration_since(real)).saturating_sub(real.saturating_duration_since(own))
}

/// Returns the wall time, in whole ms.
#[must_use]
pub fn wall_timestamp() -> Timestamp {
    Timestamp::from_ms(Clock::new().now().wall_ms)
}

/// Converts a duration to ms, and saturates.
pub fn ms(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use tokio::time::advance;

    use super::*;

    thread_local! {
        static SUSPENDED_MS: Cell<u64> = const { Cell::new(5_000) };
    }

    fn clock() -> Clock {
        Clock::with(|| SUSPENDED_MS.get())
    }

    const HOUR_MS: u64 = 3_600_000;

    #[tokio::test(start_paused = true)]
    async fn a_suspended_machine_ages() {
        let clock = clock();
        assert_eq!(
            clock.now().monotonic_ms,
            0,
            "what was before does not count"
        );
        advance(Duration::from_millis(20)).await;
        SUSPENDED_MS.set(5_000 + HOUR_MS);
        assert_eq!(clock.now().monotonic_ms, HOUR_MS + 20);
        assert_eq!(clock.clone().now().monotonic_ms, HOUR_MS + 20);
    }

    #[tokio::test(start_paused = true)]
    async fn noise_between_two_clocks_is_no_suspension() {
        let clock = clock();
        for reading in [5_001, 4_999, 5_060, 5_000] {
            SUSPENDED_MS.set(reading);
            assert_eq!(clock.now().monotonic_ms, 0, "{reading}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_timer_that_was_suspended_is_noticed_soon() {
        let clock = clock();
        let due_ms = HOUR_MS;
        assert_eq!(
            clock.at(due_ms),
            Instant::now() + Duration::from_millis(due_ms)
        );
        let look = clock.look_at(due_ms);
        assert!(look <= Instant::now() + Duration::from_millis(LOOK_MS_MAX));
        SUSPENDED_MS.set(5_000 + HOUR_MS);
        assert_eq!(clock.look_at(due_ms), Instant::now());
        assert!(clock.now().monotonic_ms >= due_ms);
        clock.at(u64::MAX);
    }

    #[test]
    fn the_real_clock_runs_forwards() {
        let clock = Clock::new();
        let mut last = 0;
        for _ in 0..10_000 {
            let now = clock.now().monotonic_ms;
            assert!(now >= last && now < 60_000, "{last}, {now}");
            last = now;
        }
    }

    #[test]
    fn a_low_reading_is_no_suspension() {
        static CALLS: AtomicU64 = AtomicU64::new(0);
        let clock = Clock::with(|| 5_000 + CALLS.fetch_add(1, Relaxed) % 2 * 2_000);
        assert_eq!([(); 3].map(|()| clock.suspended.ms()), [0; 3]);
    }
}
