//! The airtime ledger of one transport, shared by the transport's stacks and channels.

use std::sync::{Arc, Mutex, PoisonError};

use tokio::time::Instant;

use crate::ledger::{Ledger, Purpose};
use crate::packets::Allowance;

/// The number of packets at the start of a stream that carry the handshake of a node.
const HANDSHAKE_PACKETS: u64 = 3;

/// A shared airtime ledger. The ledger's clock starts at first use.
#[derive(Clone, Debug, Default)]
pub(crate) struct Meter(Arc<Mutex<(Ledger, Option<Instant>)>>);

/// One link's handle to the shared ledger.
pub(crate) struct LinkMeter {
    meter: Meter,
    link: u64,
}

impl Meter {
    /// Runs `call` with the ledger and the ledger's current time in ms.
    pub(crate) fn with<T>(&self, call: impl FnOnce(&mut Ledger, u64) -> T) -> T {
        let (ledger, start) = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let elapsed = start.get_or_insert_with(Instant::now).elapsed();
        call(
            ledger,
            u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX),
        )
    }

    pub(crate) fn open_link(&self) -> LinkMeter {
        LinkMeter {
            meter: self.clone(),
            link: self.with(|ledger, _| ledger.open_link()),
        }
    }
}

impl Allowance for LinkMeter {
    fn spend(&mut self, place: Option<u64>, bytes: usize) -> bool {
        let purpose = match place {
            Some(HANDSHAKE_PACKETS..) => Purpose::Data(self.link),
            _ => Purpose::Control,
        };
        // Reticulum adds a header, an IV and a MAC, and pads to the next block.
        let air_bytes = 19 + 16 + 32 + (bytes as u64 / 16 + 1) * 16;
        self.meter
            .with(|ledger, now_ms| ledger.spend(now_ms, purpose, air_bytes))
    }

    fn pause_ms(&mut self) -> u64 {
        self.meter.with(Ledger::pause_ms)
    }
}

impl Drop for LinkMeter {
    fn drop(&mut self) {
        self.meter.with(|ledger, _| ledger.close_link());
    }
}
