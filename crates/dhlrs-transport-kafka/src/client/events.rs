//! What librdkafka tells beside the answers to requests.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rdkafka::ClientContext;
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::consumer::ConsumerContext;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use tokio::sync::watch;

use super::{Fault, FaultKind};

/// A broker that is shutting down hangs up like one that expects TLS or a login, but not so often.
const HANG_UPS_MIN: u32 = 3;

/// The id of a topic of which a client has not heard yet.
const NO_TOPIC_ID: &str = "AAAAAAAAAAAAAAAAAAAAAA";

/// The events of one client. librdkafka connects again by itself; this notices when it has to, since
/// the broker may have been rolled back meanwhile.
#[derive(Clone)]
pub(super) struct Events(Arc<Shared>);

struct Shared {
    // Why no connection came about, and how many times in a row.
    reason: Mutex<Option<(Fault, u32)>>,
    // Events so far.
    count: AtomicU64,
    // Whether every known broker is down.
    is_down: watch::Sender<bool>,
    // Whether an open connection has ended.
    is_lost: watch::Sender<bool>,
}

impl Events {
    pub(super) fn new() -> Self {
        Self(Arc::new(Shared {
            reason: Mutex::new(None),
            count: AtomicU64::new(0),
            is_down: watch::Sender::new(false),
            is_lost: watch::Sender::new(false),
        }))
    }

    /// Events so far.
    pub(super) fn count(&self) -> u64 {
        self.0.count.load(Ordering::Relaxed)
    }

    /// Why no broker can be reached. `None` while there is hope.
    pub(super) fn failure(&self) -> Option<Fault> {
        if !*self.0.is_down.borrow() {
            return None;
        }
        match &*self.reason() {
            Some((fault, times)) => {
                let is_sure = !fault.kind.is_hang_up() || *times >= HANG_UPS_MIN;
                is_sure.then(|| fault.clone())
            }
            None => Some(Fault::new(FaultKind::Unreachable, "no broker answers")),
        }
    }

    /// Forgets the failures of the attempts to connect, because one has succeeded.
    pub(super) fn connected(&self) {
        *self.reason() = None;
        self.0.is_down.send_replace(false);
        self.0.is_lost.send_replace(false);
    }

    fn reason(&self) -> MutexGuard<'_, Option<(Fault, u32)>> {
        let reason = self.0.reason.lock();
        reason.unwrap_or_else(PoisonError::into_inner)
    }

    fn note(&self, kind: FaultKind, text: &str) {
        let fault = Fault::of_connection(kind, text);
        let mut reason = self.reason();
        let known = reason.take().filter(|(known, _)| known.kind == fault.kind);
        let times = known.map_or(0, |(_, times)| times);
        *reason = Some((fault, times.saturating_add(1)));
    }

    pub(super) fn is_lost(&self) -> bool {
        *self.0.is_lost.borrow() || *self.0.is_down.borrow()
    }

    pub(super) fn give_up(&self) {
        self.0.is_lost.send_replace(true);
    }

    /// Waits until an open connection has ended, or every broker is down.
    pub(super) async fn lost(&self) {
        let (mut lost, mut down) = (self.0.is_lost.subscribe(), self.0.is_down.subscribe());
        // The senders live in `self`, so neither wait can fail.
        tokio::select! {
            _ = lost.wait_for(|lost| *lost) => {}
            _ = down.wait_for(|down| *down) => {}
        }
    }
}

impl ClientContext for Events {
    fn log(&self, level: RDKafkaLogLevel, facility: &str, text: &str) {
        self.0.count.fetch_add(1, Ordering::Relaxed);
        // The library would read on at its offsets, in another topic.
        if text.contains(" changed id from ") && !text.contains(NO_TOPIC_ID) {
            self.give_up();
        }
        if facility != "FAIL" || (level as i32) > (RDKafkaLogLevel::Info as i32) {
            return;
        }
        // The library calls `error` for errors alone, and a connection that ends is none to it.
        if (level as i32) > (RDKafkaLogLevel::Error as i32) {
            self.note(FaultKind::Unreachable, text);
        }
        if text.contains("in state UP") {
            self.give_up();
        }
    }

    fn error(&self, error: KafkaError, text: &str) {
        self.0.count.fetch_add(1, Ordering::Relaxed);
        if error.rdkafka_error_code() == Some(RDKafkaErrorCode::AllBrokersDown) {
            self.0.is_down.send_replace(true);
            return;
        }
        self.note(Fault::from(error).kind, text);
    }
}

impl ConsumerContext for Events {}
