//! A node behind a listener, called over TCP.

mod access;
mod batches;
mod evaluation;
mod fan_out;
mod items;
mod limits;
mod monitoring;
mod requests;
mod shortcuts;
mod streams;
mod v2;
mod world;
