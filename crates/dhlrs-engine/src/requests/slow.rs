//! The rules for slow links. With the usual timers and sizes, repetitions would fill a radio.

use dhlrs_feed::LinkOptions;
use dhlrs_link::{Medium, Peer};

use crate::engine::Engine;
use crate::requests::pending::Origin;

/// Timeout in ms of a request that this process repeats by itself, if its first hop is slow.
pub(crate) const SLOW_TIMEOUT_MS: u64 = 3_600_000;

/// Maximum size in bytes of a replica's message on a slow link, and of all its runs in flight.
const SLOW_MESSAGE_BYTES_MAX: usize = 2 << 10;

impl Engine {
    pub(crate) fn is_slow(&self, peer: &Peer) -> bool {
        self.links.medium(peer) == Some(Medium::Slow)
    }

    /// The timeout of a request whose first hop is slow. A caller that waits has chosen its own.
    pub(crate) fn slow_timeout_ms(&mut self, origin: &Origin, timeout_ms: u64) -> u64 {
        let is_repeated = match origin {
            Origin::Errand { .. } | Origin::Reaction { .. } | Origin::Root(_) => true,
            Origin::Watch(call) => self.watching.has_begun(*call),
            Origin::Outbox(attempt) => {
                self.outbox.set_slow(attempt);
                !attempt.has_caller
            }
            _ => false,
        };
        match is_repeated {
            true => timeout_ms.max(SLOW_TIMEOUT_MS),
            false => timeout_ms,
        }
    }
}

pub(crate) fn feed_options() -> LinkOptions {
    LinkOptions {
        message_bytes_max: SLOW_MESSAGE_BYTES_MAX,
        window_bytes_max: SLOW_MESSAGE_BYTES_MAX,
        ..LinkOptions::default()
    }
}
