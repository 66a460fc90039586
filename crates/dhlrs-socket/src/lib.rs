//! Internal to dhlrs: this crate promises no stable interface.
//!
//! TCP listeners with connection limits, and outgoing connections, for transports that run over TCP.
//!
//! ```
//! use dhlrs_socket::{Arrival, PortLimits};
//! use dhlrs_transport::{Channel, StreamChannel, TransportError};
//!
//! async fn handshake(arrival: Arrival) -> Result<Box<dyn Channel>, TransportError> {
//!     let medium = dhlrs_socket::medium(&arrival.stream);
//!     let channel = StreamChannel::new(arrival.stream, arrival.peer.to_string(), medium);
//!     Ok(Box::new(channel.holding(arrival.permit)))
//! }
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), TransportError> {
//! let url = "mine://127.0.0.1:0".parse()?;
//! let listener = dhlrs_socket::listen(&url, 0, PortLimits::default(), handshake).await?;
//! assert!(listener.is_local());
//! # Ok(())
//! # }
//! ```
//!
//! The crate sends no data itself. The transport defines the protocol, in which the connecting side must send first.

mod connect;
mod greetings;
mod limits;
mod listener;
mod owner;

pub use connect::connect;
pub use limits::PortLimits;
pub use listener::{Arrival, listen};
pub use owner::{Ends, is_forwarding_header, medium};
