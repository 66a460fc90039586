//! Internal to dhlrs: this crate promises no stable interface.
//!
//! A TCP connection to the first of several addresses that answers.
//!
//! ```
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> std::io::Result<()> {
//! let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
//! let stream = dhlrs_connect::connect([listener.local_addr()?]).await?;
//! assert_eq!(stream.peer_addr()?, listener.local_addr()?);
//! # Ok(())
//! # }
//! ```
//!
//! The caller looks up the name and validates its addresses. No TLS: `dhlrs-dial` has the helpers for that.

mod tcp;

pub use tcp::{ADDRESSES_MAX, NEXT_ADDRESS_MS, Unreached, connect};
