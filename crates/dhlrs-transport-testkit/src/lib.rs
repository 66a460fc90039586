//! The suite that every transport passes, one line for each.
//!
//! ```
//! use std::sync::Arc;
//!
//! use dhlrs_transport::MemoryBus;
//! use dhlrs_transport_testkit::{Pair, conformance};
//!
//! fn pair() -> Pair {
//!     let bus = MemoryBus::new();
//!     let (near, far) = (bus.endpoint("near").unwrap(), bus.endpoint("far").unwrap());
//!     Pair { near: Arc::new(near), far: Arc::new(far), url: "memory://far".parse().unwrap() }
//! }
//!
//! // In a test file: makes one `#[test]` for each case.
//! conformance!(pair);
//! ```
//!
//! [`conformance!`] holds for every point-to-point transport, [`conformance_tcp!`] for one that
//! listens at a TCP port, [`conformance_tls!`] for one that does so over TLS.
//!
//! [`conformance_topic!`] holds for the topics of every broker. Its cases also stop, kill and roll
//! back the broker where a [`TopicSite`] has [`BrokerFaults`]; a [`ServerProcess`] has them.
//!
//! A case that asks for something the channel's capability does not declare does not apply, and
//! says so. A transport that promises nothing would therefore pass: pin the capability in a test
//! beside this one.
//!
//! No case asserts on how long anything takes; one that hangs fails after [`HANG_MS`].
#![expect(
    clippy::expect_used,
    clippy::panic,
    clippy::print_stderr,
    clippy::unwrap_used,
    reason = "this is test code, and a case that does not apply must be seen"
)]

pub mod brokers;
#[doc(hidden)]
pub mod cases;
mod frames;
mod macros;
mod pair;
mod rights;
mod run;
#[cfg(unix)]
mod server;
mod site;
mod tls;
#[doc(hidden)]
pub mod topic_cases;

#[doc(hidden)]
pub use dhlrs_broker_testkit::skip;
pub use pair::Pair;
#[doc(hidden)]
pub use pair::realm;
pub use rights::{links_both_ways, uses_all_rights};
pub use run::{HANG_MS, MESSAGES_VARIABLE, RECORDS_VARIABLE};
#[doc(hidden)]
pub use run::{run, run_if_present, run_tls, run_topic};
#[cfg(unix)]
pub use server::ServerProcess;
pub use site::{BrokerFaults, TopicSite};
pub use tls::TlsMaterial;
