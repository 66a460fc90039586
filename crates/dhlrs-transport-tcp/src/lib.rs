//! The TCP transport: `tcp://HOST:PORT`. It is also the smallest example of a transport.
//!
//! ```
//! use bytes::Bytes;
//! use dhlrs_transport::{Received, Transport, TransportError};
//! use dhlrs_transport_tcp::TcpTransport;
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), TransportError> {
//! let transport = TcpTransport::new();
//! let listener = transport.listen(&"tcp://127.0.0.1:0".parse()?).await?;
//! let (near, far) = tokio::try_join!(transport.connect(listener.url()), listener.accept())?;
//!
//! near.send(Bytes::from_static(b"hello")).await?.await?;
//! assert_eq!(far.recv().await?, Received::Frame(Bytes::from_static(b"hello")));
//! # Ok(())
//! # }
//! ```
//!
//! Each side sends the 8 bytes `dhlrstcp`. The frames of a [`StreamChannel`](dhlrs_transport::StreamChannel) follow.
//!
//! The transport has no TLS. Between machines, link encryption protects the frames.

mod transport;

pub use transport::TcpTransport;
