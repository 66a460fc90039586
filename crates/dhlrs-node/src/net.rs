//! Listeners, dialers and open connections.

pub(crate) mod connection;
pub(crate) mod dialer;
pub(crate) mod linker;
pub(crate) mod listener;
pub(crate) mod transports;
