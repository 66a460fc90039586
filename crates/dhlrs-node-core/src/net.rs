//! Listeners, dialers and open connections.

mod airtime;
pub(crate) mod connection;
mod dialer;
pub(crate) mod known_keys;
pub(crate) mod linker;
mod listener;
mod mesh;
mod pauses;
pub(crate) mod startup;
pub(crate) mod transports;
