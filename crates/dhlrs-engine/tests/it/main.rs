//! Engines that are linked in one thread, without sockets and disks.
#![expect(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test may stop where it stands"
)]

mod blobs;
mod relaying;
mod resuming;
mod rights;
mod wires;
