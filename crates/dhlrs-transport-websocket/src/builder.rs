//! The options of the transport.

use std::sync::Arc;
use std::time::Duration;

use dhlrs_net::PortLimits;
use dhlrs_transport::{QueueLimits, TransportError, TransportErrorKind};
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;

use crate::tls::Tls;
use crate::{Pem, WebSocketTransport};

/// The default maximum frame size in bytes.
pub const FRAME_BYTES_MAX: usize = 1 << 20;

/// The default limit of a listener's open connections. Further clients are asked to retry later.
pub const CONNECTIONS_MAX: usize = PortLimits::DEFAULT.connections_max;

/// The default limit on a listener's pending handshakes. At the limit, a peer that has been silent for two seconds is
/// evicted: the oldest from the address with the most handshakes. If no peer can be evicted, the new connection waits
/// until a handshake ends.
pub const HANDSHAKES_MAX: usize = PortLimits::DEFAULT.handshakes_max;

/// The default timeout of a connection attempt in milliseconds, from name resolution until the channel is open.
pub const HANDSHAKE_MS_MAX: u64 = PortLimits::DEFAULT.handshake_max.as_millis() as u64;

const READ_BUFFER_BYTES: usize = 16 << 10;
const WRITE_BUFFER_BYTES: usize = 64 << 10;
// Room for a message header, plus a pong and a close frame that may also be in the buffer.
const OVERHEAD_BYTES_MAX: usize = 1 << 10;

/// A builder for a [`WebSocketTransport`].
#[derive(Clone, Debug, Default)]
pub struct WebSocketBuilder {
    cert: Option<Pem>,
    key: Option<Pem>,
    ca: Option<Pem>,
    limits: Limits,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    pub(crate) frame_bytes_max: usize,
    pub(crate) queue: QueueLimits,
    pub(crate) port: PortLimits,
}

impl WebSocketBuilder {
    /// Sets the certificate that a `wss://` listener presents, followed by any intermediate certificates.
    #[must_use]
    pub fn tls_cert(mut self, cert: Pem) -> Self {
        self.cert = Some(cert);
        self
    }

    /// Sets the private key of the listener's certificate.
    #[must_use]
    pub fn tls_key(mut self, key: Pem) -> Self {
        self.key = Some(key);
        self
    }

    /// Sets the CAs that `wss://` connections trust, instead of the system's CAs.
    #[must_use]
    pub fn tls_ca(mut self, ca: Pem) -> Self {
        self.ca = Some(ca);
        self
    }

    /// Sets the maximum frame size in bytes, for both directions. The default is [`FRAME_BYTES_MAX`].
    #[must_use]
    pub fn frame_bytes_max(mut self, bytes: usize) -> Self {
        self.limits.frame_bytes_max = bytes;
        self
    }

    /// Sets the limits of each channel's send queue. Senders wait while the queue is full.
    #[must_use]
    pub fn queue(mut self, limits: QueueLimits) -> Self {
        self.limits.queue = limits;
        self
    }

    /// Sets the maximum number of open connections per listener. The default is [`CONNECTIONS_MAX`].
    #[must_use]
    pub fn connections_max(mut self, connections: usize) -> Self {
        self.limits.port.connections_max = connections;
        self
    }

    /// Sets the maximum number of concurrent handshakes per listener. The default is [`HANDSHAKES_MAX`].
    #[must_use]
    pub fn handshakes_max(mut self, handshakes: usize) -> Self {
        self.limits.port.handshakes_max = handshakes;
        self
    }

    /// Sets the timeout in ms for both outgoing and incoming connection attempts. The default is [`HANDSHAKE_MS_MAX`].
    #[must_use]
    pub fn handshake_ms_max(mut self, ms: u64) -> Self {
        self.limits.port.handshake_max = Duration::from_millis(ms);
        self
    }

    /// Reads the PEM files, validates the options and builds the transport.
    ///
    /// # Errors
    ///
    /// Returns `BadOptions`, with the name of the invalid option.
    pub fn build(self) -> Result<WebSocketTransport, TransportError> {
        let (frame_bytes_max, port) = (self.limits.frame_bytes_max, self.limits.port);
        if frame_bytes_max == 0 || port.connections_max == 0 || port.handshakes_max == 0 {
            return Err(TransportError::new(
                TransportErrorKind::BadOptions,
                "frame_bytes_max, connections_max and handshakes_max must be at least 1",
            ));
        }
        let tls = Tls::new(self.cert.as_ref(), self.key.as_ref(), self.ca.as_ref())?;
        Ok(WebSocketTransport::from_parts(Arc::new(tls), self.limits))
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            frame_bytes_max: FRAME_BYTES_MAX,
            queue: QueueLimits::default(),
            port: PortLimits::DEFAULT,
        }
    }
}

impl Limits {
    pub(crate) fn config(&self) -> WebSocketConfig {
        let write_max = WRITE_BUFFER_BYTES
            .saturating_add(self.frame_bytes_max)
            .saturating_add(OVERHEAD_BYTES_MAX);
        WebSocketConfig::default()
            .read_buffer_size(READ_BUFFER_BYTES)
            .write_buffer_size(WRITE_BUFFER_BYTES)
            .max_write_buffer_size(write_max)
            .max_message_size(Some(self.frame_bytes_max))
            .max_frame_size(Some(self.frame_bytes_max))
    }
}
