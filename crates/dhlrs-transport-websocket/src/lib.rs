//! The WebSocket transport: `ws://HOST:PORT` and, over TLS, `wss://HOST:PORT`.
//!
//! ```
//! use bytes::Bytes;
//! use dhlrs_transport::{Listener, Received, Transport, TransportError};
//! use dhlrs_transport_websocket::WebSocketTransport;
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), TransportError> {
//! let transport = WebSocketTransport::new();
//! let listener = transport.listen(&"ws://127.0.0.1:0".parse()?).await?;
//! let (near, far) = tokio::join!(transport.connect(listener.url()), listener.accept());
//! let (near, far) = (near?, far?);
//!
//! let receipt = near.send(Bytes::from_static(b"hello")).await?;
//! assert_eq!(far.recv().await?, Received::Frame(Bytes::from_static(b"hello")));
//! receipt.await?;
//! # Ok(())
//! # }
//! ```
//!
//! Each frame is one binary message. TCP provides ordering and back-pressure. A resolved receipt means only that the
//! frame was handed to the operating system. The transport answers pings but never sends them: the link layer detects
//! dead peers and interprets frames.
//!
//! Message size, each channel's queue and write buffer, each listener's handshakes and connections, and the duration of
//! a connection attempt are all limited. Requests with an `Origin` header are rejected, so that a web page cannot reach
//! a node through a visitor's browser.

mod builder;
mod channel;
mod connect;
mod error;
mod listener;
mod observed;
mod pem;
mod socket;
mod tls;
mod transport;
#[doc(hidden)]
pub mod upgraded;

pub use builder::{
    CONNECTIONS_MAX, FRAME_BYTES_MAX, HANDSHAKE_MS_MAX, HANDSHAKES_MAX, WebSocketBuilder,
};
pub use pem::Pem;
pub use transport::WebSocketTransport;
