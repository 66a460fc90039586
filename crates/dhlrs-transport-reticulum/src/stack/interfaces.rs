//! The interface of a stack: a TCP connection to `rnsd`, or an antenna of the simulated radio.

use std::future::pending;
use std::io;
use std::time::Duration;

use dhlrs_transport::{TransportError, TransportErrorKind};
use personal_rns::interfaces::tcp::{self, TcpWireFraming};
use personal_rns::interfaces::{
    ConnectionState, InterfaceDescriptor, InterfaceId, ReportsStatus, udp,
};
use personal_rns::manifold::interface_seam::{Interface, InterfaceSeam};
use personal_rns::prelude::*;
use personal_rns::tcp::{ReconnectLimit, TcpConnectionSettings};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::keepalives::Keepalives;
use super::metered::Metered;
use crate::mesh::{Access, Mesh};
use crate::meter::Meter;
use crate::radio::Antenna;

/// The timeout for connecting to `rnsd` over TCP, in ms.
const CONNECT_MS_MAX: u64 = 5_000;

/// The interval in ms for polling the state of a pending connection. The stack offers no notification.
const CONNECTING_POLL_MS: u64 = 5;

/// The interval in ms for polling the state of an established connection.
const CONNECTED_POLL_MS: u64 = 200;

/// The rate in bit/s that a radio without delay declares. The stack derives its timeouts from it.
const UNLIMITED_BIT_PER_S: u64 = 1_000_000;

/// Attaches the interface to the stack, and waits until the interface can send. The returned future completes when the
/// connection ends.
pub(super) async fn attach(
    handle: &PrnsNodeHandle,
    mesh: &Mesh,
    keepalives: Keepalives,
) -> Result<impl Future<Output = ()> + use<>, TransportError> {
    let status = match &mesh.access {
        Access::Radio(station) => {
            handle.add_interface(Metered(station.antenna(), mesh.meter.clone(), keepalives));
            None
        }
        Access::Rnsd(server) => {
            Some(connect(handle, server, mesh.meter.clone(), keepalives).await?)
        }
    };
    Ok(async move {
        let Some(status) = status else {
            return pending().await;
        };
        while status.connection() == ConnectionState::Connected {
            sleep(Duration::from_millis(CONNECTED_POLL_MS)).await;
        }
    })
}

async fn connect(
    handle: &PrnsNodeHandle,
    server: &str,
    meter: Meter,
    keepalives: Keepalives,
) -> Result<impl InterfaceStatus + use<>, TransportError> {
    let limit = Duration::from_millis(CONNECT_MS_MAX);
    let interface = TcpClientInterface::with_policy_and_connection_settings(
        server.to_owned(),
        tcp::policy_for_bitrate(tcp::TCP_BITRATE_ESTIMATE),
        TcpWireFraming::Hdlc,
        TcpConnectionSettings {
            connect_timeout: limit,
            // Do not reconnect: a restarted `rnsd` knows none of our links, so the links must end with the connection.
            reconnect_limit: ReconnectLimit::Attempts(0),
            ..TcpConnectionSettings::STOCK
        },
    );
    let status = interface.status();
    handle.add_interface(Metered(interface, meter, keepalives));
    let attempt = async {
        while status.connection() == ConnectionState::Initializing {
            sleep(Duration::from_millis(CONNECTING_POLL_MS)).await;
        }
        if status.connection() == ConnectionState::Connected {
            return Ok(());
        }
        // The stack discards the cause of the failure. Connect again to obtain the error.
        TcpStream::connect(server).await?;
        Err(io::ErrorKind::ConnectionAborted.into())
    };
    let timed_out = |_| Err(io::Error::from(io::ErrorKind::TimedOut));
    match timeout(limit, attempt).await.unwrap_or_else(timed_out) {
        Ok(()) => Ok(status),
        Err(cause) => {
            let detail = format!(
                "rns://{server}: no rnsd answers: {cause}. Start rnsd with a TCPServerInterface at this address"
            );
            let kind = TransportErrorKind::Unavailable;
            Err(TransportError::caused_by(kind, detail, cause))
        }
    }
}

impl ReportsStatus for Antenna {}

impl Interface for Antenna {
    const HW_MTU: usize = 500;
    const KIND: InterfaceKind = InterfaceKind::Udp;

    fn channel_tag(&self) -> &[u8] {
        b"radio"
    }

    fn descriptor(&self) -> InterfaceDescriptor {
        let id = InterfaceId::from_channel_tag(Self::KIND, self.channel_tag());
        let rate = BitrateBps::guess(self.bit_per_s().unwrap_or(UNLIMITED_BIT_PER_S));
        let mut descriptor = udp::descriptor(id, udp::policy_for_bitrate(rate));
        descriptor.hardware_mtu = Some(Self::HW_MTU);
        descriptor
    }

    async fn run<S: InterfaceSeam>(mut self, mut seam: S) {
        loop {
            tokio::select! {
                packet = seam.next_outbound() => self.transmit(packet),
                Some(packet) = self.hear() => seam.next_inbound(&packet).await,
            }
        }
    }
}
