//! The request for a lock. A lock is a bag of claims, and the first claim holds it.

use dhlrs_path::Path;
use serde::{Deserialize, Serialize};

use crate::extra::Ttl;
use crate::refusal::{Refusal, RefusalKind};
use crate::text;

/// Acquires a lock, or joins the queue of waiters. No session is needed, because a retry just keeps the queue position
/// or renews the lock.
///
/// The reply is `Written`, with the fencing token as its revision. After `PreconditionFailed`, a waiter retries
/// immediately.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockRequest {
    #[serde(with = "text::marked")]
    pub path: Path<'static>,
    /// The label of the claim: [`LABEL_PREFIX`](Self::LABEL_PREFIX) followed by a
    /// random string.
    pub label: String,
    /// A human-readable name for the holder, stored as the value of the claim.
    pub name: String,
    pub ttl_ms: u64,
    /// The time in ms for which the caller keeps retrying. With 0, the caller does not join the queue.
    pub wait_ms: u64,
}

impl LockRequest {
    pub const LABEL_PREFIX: &str = "holder-";
    /// Maximum time for which a store delays its answer to one request, so that each side notices if the other stops
    /// responding.
    pub const HOLD_MS_MAX: u64 = 1_000;
    /// The minimum TTL of a lock, in ms. A shorter TTL would leave too little time for the writes that acquire and
    /// renew the lock.
    const TTL_MS_MIN: u64 = 1_000;
    /// The maximum combined length of the holder's label and name, in bytes.
    const HOLDER_BYTES_MAX: usize = 1_024;

    /// Validates the request, and returns the path of the claim.
    pub fn holder(&self) -> Result<Path<'static>, Refusal> {
        let path = &self.path;
        let why = if path.is_root() || !path.labels_only() || path.query().is_some() {
            "a lock needs a path of labels, such as `locks.report`"
        } else if !(Self::TTL_MS_MIN..=Ttl::MS_MAX).contains(&self.ttl_ms) {
            "the TTL of a lock must be at least 1s, and at most 100y"
        } else if !self.label.starts_with(Self::LABEL_PREFIX) {
            "the label of a holder must be `holder-` and a random string"
        } else if self.label.len() + self.name.len() > Self::HOLDER_BYTES_MAX {
            "the label and the name of a holder must have at most 1 KiB"
        } else {
            let holder = path.child(&self.label);
            return holder.map_err(|error| Refusal::new(RefusalKind::Invalid, error));
        };
        Err(Refusal::new(RefusalKind::Invalid, why))
    }

    #[must_use]
    pub const fn ttl(&self) -> Ttl {
        Ttl {
            ms: self.ttl_ms,
            is_held: true,
        }
    }

    /// Returns the refusal for a caller that must keep waiting for the lock.
    #[must_use]
    pub fn busy(&self) -> Refusal {
        let message = format!("another holder has the lock {}", self.path);
        Refusal::new(RefusalKind::PreconditionFailed, message)
    }

    /// Returns the refusal for a path that is occupied by other data.
    #[must_use]
    pub fn occupied(&self) -> Refusal {
        let message = format!("{} holds data: a lock needs a path of its own", self.path);
        Refusal::new(RefusalKind::Exists, message)
    }
}
