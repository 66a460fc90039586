//! Listeners, dialers and open connections.

pub(crate) mod airtime;
pub(crate) mod connection;
pub(crate) mod dialer;
pub(crate) mod known_keys;
pub(crate) mod linker;
pub(crate) mod listener;
pub(crate) mod mesh;
mod pauses;
pub(crate) mod transports;
