//! The transport and its greeting.

use async_trait::async_trait;
use dhlrs_net::{Arrival, PortLimits};
use dhlrs_transport::{
    Channel, Listener, StreamChannel, Transport, TransportError, TransportErrorKind, TransportUrl,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use TransportErrorKind::{BadUrl, Unavailable, WrongProtocol};

const GREETING: &[u8; 8] = b"dhlrstcp";

/// The first byte of a TLS alert, which a TLS server sends in response to non-TLS input.
const TLS_ALERT: u8 = 0x15;
/// The first byte that a TLS client sends.
const TLS_HANDSHAKE: u8 = 0x16;

/// Connects to and listens at `tcp://HOST:PORT`. Listening on port 0 picks a free port, which the listener reports.
#[derive(Clone, Debug, Default)]
pub struct TcpTransport {
    limits: PortLimits,
}

impl TcpTransport {
    /// Creates a transport with a limit of 1,024 connections per listener, and a connection timeout of 10 s.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sizes each listener's limits for this many links. `None` keeps the current limits.
    #[doc(hidden)]
    #[must_use]
    pub fn for_links(mut self, links: Option<usize>) -> Self {
        self.limits.fit(links);
        self
    }
}

#[async_trait]
impl Transport for TcpTransport {
    async fn connect(&self, url: &TransportUrl) -> Result<Box<dyn Channel>, TransportError> {
        let handshake = async |stream| {
            let peer = url.clone().without_key().to_string();
            Ok(Box::new(greet(stream, peer).await?) as Box<dyn Channel>)
        };
        dhlrs_net::connect(url, port(url)?, self.limits, handshake).await
    }

    async fn listen(&self, url: &TransportUrl) -> Result<Box<dyn Listener>, TransportError> {
        dhlrs_net::listen(url, port(url)?, self.limits, accept).await
    }
}

async fn accept(arrival: Arrival) -> Result<Box<dyn Channel>, TransportError> {
    let peer = arrival.peer.to_string();
    let Some(permit) = arrival.permit else {
        let detail = format!("{peer}: too many connections are open");
        return Err(TransportError::new(Unavailable, detail));
    };
    Ok(Box::new(greet(arrival.stream, peer).await?.holding(permit)))
}

async fn greet(mut stream: TcpStream, peer: String) -> Result<StreamChannel, TransportError> {
    let mut theirs = Vec::new();
    let exchanged = async {
        stream.write_all(GREETING).await?;
        let mut first = (&mut stream).take(GREETING.len() as u64);
        first.read_to_end(&mut theirs).await
    };
    // The bytes received are more informative than the error that follows them.
    let _ = exchanged.await;
    let (kind, why) = match theirs.as_slice() {
        all if all == GREETING => {
            let medium = dhlrs_net::medium(&stream);
            return Ok(StreamChannel::new(stream, peer, medium));
        }
        part if GREETING.starts_with(part) => (
            Unavailable,
            "the peer hung up during the greeting; it may have too many connections",
        ),
        [b'H', b'T', b'T', b'P', ..] => (
            WrongProtocol,
            "the server answers with HTTP, as a WebSocket port does: write ws:// in place of tcp://",
        ),
        [b'G', b'E', b'T', b' ', ..] => (
            WrongProtocol,
            "the client sent an HTTP request; it should connect to tcp://",
        ),
        [TLS_HANDSHAKE, ..] => (
            WrongProtocol,
            "the client uses TLS; it should connect to tcp://",
        ),
        [TLS_ALERT, ..] => (
            WrongProtocol,
            "the server answers with TLS, as a secure WebSocket port does: write wss:// in place of tcp://",
        ),
        _ => (
            WrongProtocol,
            "the peer does not speak the tcp:// protocol: is the port right?",
        ),
    };
    Err(TransportError::new(kind, format!("{peer}: {why}")))
}

fn port(url: &TransportUrl) -> Result<u16, TransportError> {
    match (url.scheme(), url.port(), url.path()) {
        ("tcp", Some(port), "" | "/") => Ok(port),
        _ => {
            let detail = format!("{url}: write tcp://HOST:PORT, as in tcp://127.0.0.1:7412");
            Err(TransportError::new(BadUrl, detail))
        }
    }
}
