//! TCP ports for the transports that run over them: listening within limits, and connecting.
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
//! The crate says nothing on a connection. The protocol is the transport's, and its connecting side must speak first.

mod connect;
mod greetings;
mod limits;
mod listener;

pub use connect::{connect, medium};
pub use limits::PortLimits;
pub use listener::{Arrival, listen};
