//! Internal to dhlrs: this crate promises no stable interface.
//!
//! TCP and TLS for transports and resolvers. Without features, it connects to the first of several addresses that answers.
//!
//! ```
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> std::io::Result<()> {
//! let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
//! let stream = dhlrs_net::connect_to_any([listener.local_addr()?]).await?;
//! assert_eq!(stream.peer_addr()?, listener.local_addr()?);
//! # Ok(())
//! # }
//! ```
//!
//! | feature | adds |
//! |---|---|
//! | `transport` | `listen` within limits, `connect` by URL, and the `medium` of a connection |
//! | `tls` | the cryptography of rustls, files with CAs, and the errors of certificates in plain words |
//!
//! The crate sends no data itself. The caller defines the protocol. With `listen`, the connecting side must send first.

#[cfg(feature = "transport")]
mod port;
mod tcp;
#[cfg(feature = "tls")]
mod tls;

#[cfg(feature = "transport")]
pub use port::{Arrival, Ends, PortLimits, connect, is_forwarding_header, listen, medium};
pub use tcp::{ADDRESSES_MAX, NEXT_ADDRESS_MS, Unreached, connect_to_any};
#[cfg(feature = "tls")]
pub use tls::{ca_file, defect, distrust, ensure_tls_provider, explained, tls_provider};
