//! Links with a latency and a speed. Each direction carries one message at a time.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use dhlrs_engine::MemberOutput;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

#[derive(Default)]
pub(crate) struct Wires {
    latency_ms: u64,
    bytes_per_ms: u64,
    /// When the last message from one process to another has left.
    free_at: BTreeMap<(usize, usize), Instant>,
    pub(crate) sent_bytes: u64,
    in_flight: JoinSet<()>,
}

impl Wires {
    pub(crate) fn new(latency_ms: u64, bytes_per_ms: u64) -> Self {
        Self {
            latency_ms,
            bytes_per_ms,
            ..Self::default()
        }
    }

    pub(crate) fn send(
        &mut self,
        ends: (usize, usize),
        link: u64,
        bytes: Bytes,
        receiver: mpsc::Sender<MemberOutput>,
    ) {
        let (now, length) = (Instant::now(), bytes.len() as u64);
        let free_at = self.free_at.entry(ends).or_insert(now);
        *free_at = now.max(*free_at) + Duration::from_millis(length.div_ceil(self.bytes_per_ms));
        let arrival = *free_at + Duration::from_millis(self.latency_ms);
        self.sent_bytes += length;
        self.in_flight.spawn(async move {
            sleep_until(arrival).await;
            let _ = receiver.try_send(MemberOutput::Received { link, bytes });
        });
    }
}
