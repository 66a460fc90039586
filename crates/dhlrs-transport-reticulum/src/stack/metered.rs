//! An interface that books the stack's own packets, and drops those over the budget. Channels book theirs before they send.

use std::time::Duration;

use personal_rns::interfaces::{
    ConnectionView, FrameSink, InterfaceDescriptor, InterfaceKind, ReportsStatus, StatusView,
};
use personal_rns::manifold::interface_seam::{Interface, InterfaceSeam};
use tokio::time::{Instant, sleep_until};

use crate::ledger::{Ledger, Purpose};
use crate::meter::Meter;

/// Reticulum derives the interval of keepalives from the round trip of a link's first packets: 5 s on a fast mesh, and 6
/// minutes from this round trip on. Under a budget these packets are delayed, so that an idle link has a known, low cost.
const ROUND_TRIP_MIN: Duration = Duration::from_millis(1_750);

/// The bytes that `rnsd` adds to a packet that it passes on.
const TRANSPORT_ID_BYTES: u64 = 16;
/// The bytes of the request for a path that `rnsd` sends if a link is not established.
const PATH_REQUEST_BYTES: u64 = 67;

// Reticulum's packet types, destination types and contexts.
const DATA: u8 = 0;
const ANNOUNCE: u8 = 1;
const LINK_REQUEST: u8 = 2;
const LINK: u8 = 3;
const NO_CONTEXT: u8 = 0;
const KEEPALIVE: u8 = 0xFA;
const CLOSE: u8 = 0xFC;
const LINK_PROOF: u8 = 0xFF;

pub(super) struct Metered<I>(pub(super) I, pub(super) Meter);

struct MeteredSeam<S> {
    seam: S,
    meter: Meter,
    packet: Vec<u8>,
    /// The time at which `packet` leaves. `None`: it has left.
    due: Option<Instant>,
}

impl<I: ReportsStatus> ReportsStatus for Metered<I> {
    fn status_view(&self) -> Option<StatusView> {
        self.0.status_view()
    }

    fn connection_view(&self) -> Option<ConnectionView> {
        self.0.connection_view()
    }
}

impl<I: Interface> Interface for Metered<I> {
    const HW_MTU: usize = I::HW_MTU;
    const KIND: InterfaceKind = I::KIND;

    fn channel_tag(&self) -> &[u8] {
        self.0.channel_tag()
    }

    fn descriptor(&self) -> InterfaceDescriptor {
        self.0.descriptor()
    }

    async fn run<S: InterfaceSeam>(self, seam: S) {
        let Self(interface, meter) = self;
        interface
            .run(MeteredSeam {
                seam,
                meter,
                packet: Vec::new(),
                due: None,
            })
            .await;
    }
}

impl<S: InterfaceSeam> InterfaceSeam for MeteredSeam<S> {
    fn fill_entropy(&mut self, bytes: &mut [u8]) {
        self.seam.fill_entropy(bytes);
    }

    async fn inbound_sink(&mut self) -> &mut dyn FrameSink {
        self.seam.inbound_sink().await
    }

    async fn commit_inbound(&mut self) {
        self.seam.commit_inbound().await;
    }

    /// Interfaces drop this future whenever a packet arrives, so its state is in `self`.
    async fn next_outbound(&mut self) -> &[u8] {
        while self.due.is_none() {
            self.seam.next_outbound().await.clone_into(&mut self.packet);
            let delay = self
                .meter
                .with(|ledger, now_ms| book(ledger, now_ms, &self.packet));
            self.due = delay.map(|delay| Instant::now() + delay);
        }
        if let Some(due) = self.due.filter(|due| *due > Instant::now()) {
            sleep_until(due).await;
        }
        self.due = None;
        &self.packet
    }
}

/// Returns the delay of a packet. `None`: it is dropped.
fn book(ledger: &mut Ledger, now_ms: u64, packet: &[u8]) -> Option<Duration> {
    let (flags, bytes) = (*packet.first()?, packet.len() as u64);
    let has_transport_id = flags & 0x40 != 0;
    let context = *packet.get(if has_transport_id { 34 } else { 18 })?;
    let (purpose, air_bytes, opens_link) = match (flags & 3, (flags >> 2) & 3, context) {
        (DATA, LINK, NO_CONTEXT) => return Some(Duration::ZERO),
        (DATA, LINK, KEEPALIVE | CLOSE) => (Purpose::Upkeep, bytes, false),
        (ANNOUNCE, _, NO_CONTEXT) => (Purpose::Upkeep, 2 * (bytes + TRANSPORT_ID_BYTES), false),
        (LINK_REQUEST, ..) => (Purpose::Control, bytes + PATH_REQUEST_BYTES, true),
        (.., LINK_PROOF) if !ledger.begins_handshake(now_ms) => return None,
        (_, LINK, _) => (Purpose::Control, bytes, context == LINK_PROOF),
        _ => (Purpose::Control, bytes + TRANSPORT_ID_BYTES, false),
    };
    let delay = if opens_link && ledger.has_budget() {
        ROUND_TRIP_MIN
    } else {
        Duration::ZERO
    };
    ledger.spend(now_ms, purpose, air_bytes).then_some(delay)
}
