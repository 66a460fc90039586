//! TCP listeners with connection limits, and outgoing connections, for transports that run over TCP.

mod connect;
mod greetings;
mod limits;
mod listener;
mod owner;

pub use connect::connect;
pub use limits::PortLimits;
pub use listener::{Arrival, listen};
pub use owner::{Ends, is_forwarding_header, medium};
