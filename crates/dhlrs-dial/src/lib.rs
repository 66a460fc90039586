//! Internal to dhlrs: this crate promises no stable interface.
//!
//! Helpers for clients: connect to one of a server's addresses, and explain errors in its TLS certificate.
//!
//! ```
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> std::io::Result<()> {
//! let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
//! let stream = dhlrs_dial::connect([listener.local_addr()?]).await?;
//! assert_eq!(stream.peer_addr()?, listener.local_addr()?);
//! # Ok(())
//! # }
//! ```
//!
//! The caller resolves the host name, validates the addresses, and implements the protocol on the connection.

mod ca_file;
mod certificate;
mod provider;

pub use ca_file::ca_file;
pub use certificate::{defect, distrust, explained};
pub use dhlrs_connect::{ADDRESSES_MAX, NEXT_ADDRESS_MS, Unreached, connect};
pub use provider::{ensure_tls_provider, tls_provider};
