//! An interface that charges the stack's own packets to the airtime budget, and drops packets that exceed the budget.
//! Channels charge their packets themselves before sending. The interface also sends the packets of [`Keepalives`].

use std::time::Duration;

use personal_rns::interfaces::{
    ConnectionView, FrameSink, FrameSinkError, InterfaceDescriptor, InterfaceKind, ReportsStatus,
    StatusView,
};
use personal_rns::manifold::interface_seam::{Interface, InterfaceSeam};
use tokio::time::{Instant, sleep_until};

use super::header::{
    ANNOUNCE, CLOSE, DATA, Header, KEEPALIVE, LINK, LINK_PROOF, LINK_REQUEST, NO_CONTEXT,
};
use super::keepalives::Keepalives;
use crate::ledger::{Ledger, Purpose};
use crate::meter::Meter;

/// Reticulum derives the interval of keepalives from the round trip of a link's first packets: 5 s on a fast mesh, and
/// 6 minutes if the round trip is at least this long. Under a budget, the first packets are delayed, so that an idle
/// link has a known, low cost.
const ROUND_TRIP_MIN: Duration = Duration::from_millis(1_750);

/// The bytes that `rnsd` adds to a packet that it passes on.
const TRANSPORT_ID_BYTES: u64 = 16;
/// The bytes of the request for a path that `rnsd` sends if a link is not established.
const PATH_REQUEST_BYTES: u64 = 67;

/// Maximum size in bytes of a received packet: the largest MTU of a Reticulum link over TCP, and its access code.
const INBOUND_BYTES_MAX: usize = (512 << 10) + 64;

pub(super) struct Metered<I>(pub(super) I, pub(super) Meter, pub(super) Keepalives);

struct MeteredSeam<S> {
    seam: S,
    meter: Meter,
    keepalives: Keepalives,
    inbound: Inbound,
    packet: Vec<u8>,
    /// When `packet` is due to be sent; `None` once it has been sent.
    due: Option<Instant>,
}

/// A buffer for the packet being received. It is needed because the stack's own buffer cannot be read.
struct Inbound(Vec<u8>);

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
        let Self(interface, meter, keepalives) = self;
        interface
            .run(MeteredSeam {
                seam,
                meter,
                keepalives,
                inbound: Inbound(Vec::new()),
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
        &mut self.inbound
    }

    async fn commit_inbound(&mut self) {
        let packet = std::mem::take(&mut self.inbound.0);
        self.keepalives.receive(Instant::now(), &packet);
        self.seam.next_inbound(&packet).await;
    }

    /// Interfaces drop this future whenever a packet arrives, so its state is in `self`.
    async fn next_outbound(&mut self) -> &[u8] {
        while self.due.is_none() {
            let wake = self.keepalives.wake();
            let packet = tokio::select! {
                packet = self.seam.next_outbound() => self.keepalives.send(Instant::now(), packet).then(|| packet.to_vec()),
                () = sleep_until(wake.unwrap_or_else(Instant::now)), if wake.is_some() => self.keepalives.poll(Instant::now()),
            };
            let Some(packet) = packet else {
                continue;
            };
            self.packet = packet;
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

impl FrameSink for Inbound {
    fn clear(&mut self) {
        self.0.clear();
    }

    fn frame_len(&self) -> usize {
        self.0.len()
    }

    fn free_capacity(&self) -> usize {
        INBOUND_BYTES_MAX - self.0.len()
    }

    fn push(&mut self, byte: u8) -> Result<(), FrameSinkError> {
        self.extend_from_slice(&[byte])
    }

    fn extend_from_slice(&mut self, run: &[u8]) -> Result<(), FrameSinkError> {
        if run.len() > self.free_capacity() {
            return Err(FrameSinkError::Full);
        }
        self.0.extend_from_slice(run);
        Ok(())
    }
}

/// Charges a packet to the budget, and returns how long to delay the packet. `None` means that the packet is dropped.
fn book(ledger: &mut Ledger, now_ms: u64, packet: &[u8]) -> Option<Duration> {
    let (header, _) = Header::split(packet)?;
    let bytes = packet.len() as u64;
    let (purpose, air_bytes, opens_link) = match header.kind {
        (DATA, LINK, NO_CONTEXT) => return Some(Duration::ZERO),
        (DATA, LINK, KEEPALIVE | CLOSE) => (Purpose::Upkeep, bytes, false),
        (ANNOUNCE, _, NO_CONTEXT) => (Purpose::Upkeep, 2 * (bytes + TRANSPORT_ID_BYTES), false),
        (LINK_REQUEST, ..) => (Purpose::Control, bytes + PATH_REQUEST_BYTES, true),
        (.., LINK_PROOF) if !ledger.begins_handshake(now_ms) => return None,
        (_, LINK, context) => (Purpose::Control, bytes, context == LINK_PROOF),
        _ => (Purpose::Control, bytes + TRANSPORT_ID_BYTES, false),
    };
    let delay = if opens_link && ledger.has_budget() {
        ROUND_TRIP_MIN
    } else {
        Duration::ZERO
    };
    ledger.spend(now_ms, purpose, air_bytes).then_some(delay)
}
