//! The signal by which a channel shows that a long frame is moving.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::sleep;

/// The time for which a frame must stay incomplete to be reported, and so the least time between two reports.
const REPORT_AFTER: Duration = Duration::from_secs(1);

/// The state behind [`Channel::advanced`](crate::Channel::advanced). An idle channel has no timer for it.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct Advance {
    /// Whether bytes have moved since the last whole frame and the last report.
    is_unreported: AtomicBool,
    moved: Notify,
}

impl Advance {
    pub fn note_bytes(&self) {
        self.is_unreported.store(true, Ordering::Release);
        self.moved.notify_one();
    }

    pub fn note_frame(&self) {
        self.is_unreported.store(false, Ordering::Release);
    }

    /// Waits until bytes have moved that have not completed a frame.
    pub async fn wait(&self) {
        loop {
            self.moved.notified().await;
            sleep(REPORT_AFTER).await;
            if self.is_unreported.swap(false, Ordering::AcqRel) {
                return;
            }
        }
    }
}
