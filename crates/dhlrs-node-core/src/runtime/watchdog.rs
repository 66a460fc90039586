//! Times the turns of the driver's event loop, and logs a stuck turn from a separate thread. The node answers no request
//! during a turn, so that thread also sends heartbeats to waiting clients.

use std::collections::BTreeMap;
use std::sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use dhlrs_engine::{Input, PROLONGED_MS_MAX};
use dhlrs_link::LinkId;
use dhlrs_path::StoreName;
use tracing::warn;

use crate::mailbox::turn_times::TurnTimes;
use crate::runtime::stopwatch::Stopwatch;

/// A turn that exceeds this many seconds is logged while it is still running.
const TURN_S_MAX: u64 = 10;

/// Watches the turns of one driver, until the watchdog is dropped.
pub(crate) struct Watchdog {
    turn: Arc<Mutex<Turn>>,
    times: Arc<TurnTimes>,
    hearts: Arc<Mutex<BTreeMap<LinkId, Heart>>>,
    /// Each running resolver, and each running read of a worker thread, holds a clone.
    pub(crate) reads: Arc<()>,
    /// `None`: the driver is idle.
    stopwatch: Option<Stopwatch>,
    thread: Option<(SyncSender<()>, JoinHandle<()>)>,
}

#[derive(Clone, Debug, Default)]
struct Turn {
    number: u64,
    /// The driver's current work. `None`: the driver is idle.
    work: Option<Work>,
}

/// See [`Outbox::heart`](crate::net::connection::Outbox::heart).
type Heart = Box<dyn Fn(bool) -> bool + Send>;

/// A description of the work, and the store that the work concerns.
type Work = (&'static str, Option<StoreName>);

/// Observes the driver once a second. It counts observations instead of measuring time, so that a suspended machine
/// causes no warning.
#[derive(Debug, Default)]
struct Observer {
    /// The number of the turn that was seen last, and for how many seconds. `None`: the driver was waiting.
    seen: Option<(u64, u64)>,
}

impl Watchdog {
    pub(crate) fn start(times: Arc<TurnTimes>) -> std::io::Result<Self> {
        let turn = Arc::new(Mutex::new(Turn::default()));
        let (stop, stopped) = sync_channel(1);
        let watched = turn.clone();
        let ring = times.clone();
        let (hearts, reads) = (
            Arc::<Mutex<BTreeMap<LinkId, Heart>>>::default(),
            Arc::new(()),
        );
        let (beating, running) = (hearts.clone(), Arc::downgrade(&reads));
        let watch = move || {
            let mut observer = Observer::default();
            while stopped.recv_timeout(Duration::from_secs(1)) == Err(RecvTimeoutError::Timeout) {
                ring.begin_second();
                let turn = lock(&watched).clone();
                if let Some(line) = observer.look(&turn) {
                    warn!("{line}");
                }
                let is_working = match observer.seen {
                    Some((_, seconds @ 1..)) => seconds * 1_000 < PROLONGED_MS_MAX,
                    _ => running.strong_count() > 1,
                };
                lock(&beating).retain(|_, heart| heart(is_working));
            }
        };
        let thread = thread::Builder::new().name("dhlrs-watchdog".to_owned());
        Ok(Self {
            turn,
            times,
            hearts,
            reads,
            stopwatch: None,
            thread: Some((stop, thread.spawn(watch)?)),
        })
    }

    /// Sends heartbeats to a client while the node works on something long.
    pub(crate) fn add_heart(&self, link: LinkId, heart: impl Fn(bool) -> bool + Send + 'static) {
        lock(&self.hearts).insert(link, Box::new(heart));
    }

    /// Begins a turn, or records which input the current turn handles next.
    pub(crate) fn works_on(&mut self, input: &Input) {
        let (what, store) = match input {
            Input::Recovered { store, .. } => ("reading the log", Some(store)),
            Input::Durable { store, .. } => {
                ("running triggers and rules after a write", Some(store))
            }
            Input::Resolved { store, .. } => ("processing a resolved value", Some(store)),
            Input::Called { store, .. } => ("processing a function result", Some(store)),
            Input::Link(_) => ("processing a neighbour's message", None),
            Input::PersistFailed { .. } | Input::Checkpointed { .. } | Input::Blob { .. } => {
                ("processing a disk result", None)
            }
            Input::Tick => (
                "running timers, and the triggers and rules that are due",
                None,
            ),
            _ => return self.works_on_commands(),
        };
        self.begin((what, store.cloned()));
    }

    /// Like [`works_on`](Self::works_on), for queued requests and messages.
    pub(crate) fn works_on_commands(&mut self) {
        self.begin(("processing requests and messages", None));
    }

    fn begin(&mut self, work: Work) {
        self.stopwatch
            .get_or_insert_with(|| Stopwatch::new(Instant::now()));
        lock(&self.turn).work = Some(work);
    }

    /// `request` describes the last request of the turn so far. It is empty if there was no request.
    pub(crate) fn ends_step(&mut self, request: &str) {
        let Some(stopwatch) = &mut self.stopwatch else {
            return;
        };
        stopwatch.end_step(Instant::now(), || match &lock(&self.turn).work {
            Some(work) if request.is_empty() => describe(work),
            _ => format!("busy executing {}", request.escape_debug()),
        });
    }

    /// Returns a line for the log if the turn was too long. Long turns are usual while a store opens, so neither the
    /// log nor the metric records those turns.
    pub(crate) fn ends_turn(&mut self, was_opening: bool) -> Option<String> {
        let mut turn = lock(&self.turn);
        (turn.number, turn.work) = (turn.number + 1, None);
        let stopwatch = self.stopwatch.take().filter(|_| !was_opening)?;
        self.times.note(stopwatch.time());
        stopwatch.warning()
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.thread.take() {
            drop(stop);
            let _ = thread.join();
        }
    }
}

impl Observer {
    /// Returns a line for the log when a turn has become too long, and when such a turn has ended.
    fn look(&mut self, turn: &Turn) -> Option<String> {
        if let (Some((number, seconds)), Some(work)) = (&mut self.seen, &turn.work)
            && *number == turn.number
        {
            *seconds += 1;
            return (*seconds == TURN_S_MAX).then(|| {
                format!(
                    "the node has been busy for over {TURN_S_MAX} s, and is unresponsive: {}",
                    describe(work)
                )
            });
        }
        let now = turn.work.as_ref().map(|_| (turn.number, 0));
        let (_, seconds) = std::mem::replace(&mut self.seen, now)?;
        (seconds >= TURN_S_MAX).then(|| {
            format!(
                "the node is responding again, after about {} s",
                seconds + 1
            )
        })
    }
}

fn describe((what, store): &Work) -> String {
    match store {
        Some(store) => format!("busy {what} of store {store}"),
        None => format!("busy {what}"),
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates this many seconds, and returns each log line with the second in which it appeared.
    fn lines(seconds: u64, turn: impl Fn(u64) -> (u64, bool)) -> Vec<(u64, String)> {
        let mut observer = Observer::default();
        let lines = (0..seconds).filter_map(|second| {
            let (number, is_busy) = turn(second);
            let work = is_busy.then(|| ("reading the log", "shop".parse().ok()));
            Some((second, observer.look(&Turn { number, work })?))
        });
        lines.collect()
    }

    #[test]
    fn a_long_turn_is_logged_once_and_so_is_its_end() {
        let busy = "the node has been busy for over 10 s, and is unresponsive: busy reading the log of store shop";
        let over = "the node is responding again, after about 25 s";
        let logged = lines(60, |second| (u64::from(second >= 25), second < 25));
        assert_eq!(logged, [(10, busy.to_owned()), (25, over.to_owned())]);
    }

    #[test]
    fn the_metric_and_the_log_count_the_same_turns() {
        let times = Arc::new(TurnTimes::new());
        let mut watchdog = Watchdog::start(times.clone()).unwrap();
        for was_opening in [true, false] {
            watchdog.stopwatch = Instant::now()
                .checked_sub(Duration::from_secs(2))
                .map(Stopwatch::new);
            watchdog.ends_step("a read");
            assert_eq!(watchdog.ends_turn(was_opening).is_none(), was_opening);
            assert_eq!(times.longest().is_zero(), was_opening);
        }
    }

    #[test]
    fn waiting_and_many_short_turns_are_not_logged() {
        assert_eq!(lines(60, |_| (7, false)), []);
        assert_eq!(lines(60, |second| (second / 9, true)), []);
    }
}
