//! Topics on a real nats-server.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on fails")]
#![cfg(unix)]

mod links;
mod mailbox;
mod mistakes;
mod server;
mod settings;
mod signed_users;
mod suite;
