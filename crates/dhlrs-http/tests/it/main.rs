//! A node behind a listener, called over TCP.

mod access;
mod batches;
mod documents;
mod evaluation;
mod fan_out;
mod files;
mod items;
mod keys;
mod limits;
mod monitoring;
mod patches;
mod positions;
mod requests;
mod shortcuts;
mod sockets;
mod streams;
mod tables;
mod unversioned;
mod world;
