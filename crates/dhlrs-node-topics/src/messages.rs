//! Devices at a broker like MQTT: their messages become writes, calls of rules become commands, and a branch becomes
//! retained messages. All of them share one [session](session::Session) for each broker.

pub(crate) mod commands;
mod consumer;
mod desired;
mod edits;
mod filters;
mod former_sessions;
mod inbox;
pub(crate) mod levels;
mod payload;
pub(crate) mod port;
mod replaying;
mod row;
pub(crate) mod saved;
mod session;
pub(crate) mod sessions;
mod storing;
mod subscribing;

/// Derives a client id from names. Every broker accepts 23 letters and digits.
pub(crate) fn client_id(names: &[&str]) -> String {
    format!("dhlrs{:.18}", hash(names.join("\n").as_bytes()))
}

fn hash(bytes: &[u8]) -> String {
    blake3::hash(bytes).to_string()
}
