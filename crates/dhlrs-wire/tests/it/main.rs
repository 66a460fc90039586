//! Tests of the wire protocol, one module per behaviour.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod any;
mod details;
mod extended;
mod hostile;
mod limits;
mod opaque;
mod refusals;
mod replicas;
mod reports;
mod revisions;
mod round_trips;
mod samples;
