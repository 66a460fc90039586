//! Events that librdkafka reports outside the responses to requests.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rdkafka::ClientContext;
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::consumer::ConsumerContext;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use tokio::sync::watch;

use super::{Fault, FaultKind};

/// The number of consecutive disconnects after which the broker is assumed to require TLS or a login. A broker that is
/// shutting down also disconnects, but fewer times.
const HANG_UPS_MIN: u32 = 3;

/// The placeholder id of a topic whose real id the client does not know yet.
const NO_TOPIC_ID: &str = "AAAAAAAAAAAAAAAAAAAAAA";

/// Tracks the events of one client. librdkafka reconnects automatically. This type detects the lost connection, because
/// the broker may have been rolled back in the meantime.
#[derive(Clone)]
pub(super) struct Events(Arc<Shared>);

struct Shared {
    // The reason why connecting failed, and the number of consecutive such failures.
    reason: Mutex<Option<(Fault, u32)>>,
    // The number of events so far.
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

    /// Returns the number of events so far.
    pub(super) fn count(&self) -> u64 {
        self.0.count.load(Ordering::Relaxed)
    }

    /// Returns the reason why no broker is reachable; `None` while connecting may still succeed.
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

    /// Clears the recorded connection failures after a successful connection.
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
        // The topic was recreated. The library would continue reading the new topic at the old offsets.
        if text.contains(" changed id from ") && !text.contains(NO_TOPIC_ID) {
            self.give_up();
        }
        if facility != "FAIL" || (level as i32) > (RDKafkaLogLevel::Info as i32) {
            return;
        }
        // The library does not treat a closed connection as an error, so it reports that event only in the log.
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
