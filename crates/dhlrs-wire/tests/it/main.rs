//! Tests of the wire protocol, one module per behaviour.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod facts;
mod hostile;
mod limits;
mod problems;
mod refusals;
mod replicas;

mod revisions;
mod round_trips;
mod samples;
mod undecodable;
