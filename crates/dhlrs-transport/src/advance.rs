//! The signal with which a channel reports progress on a large frame.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::sleep;

/// How long a frame must stay incomplete before progress is reported. This is also the minimum interval between
/// reports.
const REPORT_AFTER: Duration = Duration::from_secs(1);

/// The state behind [`Channel::advanced`](crate::Channel::advanced). An idle channel runs no progress timer.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct Advance {
    /// Whether bytes have been transferred since the last whole frame and the last report.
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

    /// Waits until part of a frame has been transferred without completing the frame.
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
