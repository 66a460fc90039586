//! The pauses between the attempts to reach one peer.

use std::time::Duration;

use dhlrs_transport::{Backoff, TransportErrorKind};

use crate::error::NodeErrorKind;

/// The longest pause in ms while a peer is unreachable, except by radio. A restarted store gives holders 10 s to renew
/// their TTLs. The limit applies to every dialer, because a node also relays the renewals of other processes.
const OUTAGE_PAUSE_MS_MAX: u64 = 4_000;
/// The first and the longest pause in ms for a peer that does not answer by radio. An attempt costs about 200 bytes.
const RADIO_PAUSE_MS: (u64, u64) = (4_000, 600_000);
/// The first and the longest pause in ms after a refusal by radio. An attempt costs about 1,000 bytes.
const RADIO_REFUSED_PAUSE_MS: (u64, u64) = (600_000, 6 * 3_600_000);

#[derive(Debug)]
pub(crate) struct Pauses {
    usual: Backoff,
    /// The backoff after refusals. `None`: a refusal is followed by the longest normal pause.
    refused: Option<Backoff>,
    /// Gives [`OUTAGE_PAUSE_MS_MAX`] with jitter. `None`: the link is a radio link, where attempts cost airtime.
    outage_limit: Option<Backoff>,
}

impl Pauses {
    pub(crate) fn new(is_radio: bool, seed: u64) -> Self {
        let between = |(first_ms, longest_ms)| Backoff::between(first_ms, longest_ms, seed);
        Self {
            usual: if is_radio {
                between(RADIO_PAUSE_MS)
            } else {
                Backoff::new(seed)
            },
            refused: is_radio.then(|| between(RADIO_REFUSED_PAUSE_MS)),
            outage_limit: (!is_radio).then(|| between((OUTAGE_PAUSE_MS_MAX, OUTAGE_PAUSE_MS_MAX))),
        }
    }

    pub(crate) fn after(&mut self, failure: NodeErrorKind) -> Duration {
        match &mut self.refused {
            _ if failure.is_transient() => self.usual.after(TransportErrorKind::Unavailable),
            Some(refused) => refused.after(TransportErrorKind::Unavailable),
            None => self.usual.after(TransportErrorKind::Denied),
        }
    }

    /// As [`after`](Self::after), but a transient failure is retried within [`OUTAGE_PAUSE_MS_MAX`].
    pub(crate) fn during_outage(&mut self, failure: NodeErrorKind) -> Duration {
        let pause = self.after(failure);
        match &mut self.outage_limit {
            Some(limit) if failure.is_transient() => {
                pause.min(limit.after(TransportErrorKind::Unavailable))
            }
            _ => pause,
        }
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.usual.failures() > 0
    }

    /// Resets the backoff to the shortest pause, because the peer is alive. The backoff for refusals is not reset.
    pub(crate) fn reset(&mut self) {
        self.usual.reset();
    }
}
