//! The way to a server: one of the addresses of its name, and what is wrong with its certificate.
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
//! Looks up no names and judges no addresses: who calls this has done both. What is said over the
//! connection is the caller's too.

mod ca_file;
mod certificate;

pub use ca_file::ca_file;
pub use certificate::{defect, distrust, explained};
pub use dhlrs_connect::{ADDRESSES_MAX, NEXT_ADDRESS_MS, Unreached, connect};
