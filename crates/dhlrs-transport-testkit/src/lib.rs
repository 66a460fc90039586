//! The conformance suite for transports. One macro call runs it against a transport.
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
//! // In a test file, this generates one `#[test]` for each case.
//! conformance!(pair);
//! ```
//!
//! [`conformance!`] applies to every point-to-point transport, [`conformance_tcp!`] to transports that listen on a TCP
//! port, and [`conformance_tls!`] to transports that listen with TLS.
//!
//! [`conformance_topic!`] applies to the topics of every broker. If the [`TopicSite`] provides [`BrokerFaults`], as a
//! [`ServerProcess`] does, the cases also stop, kill and roll back the broker.
//!
//! A case that needs a guarantee which the channel does not declare is skipped with a message. A transport that
//! declares no guarantees would therefore pass, so assert its capability in a separate test.
//!
//! No case asserts on timing. A case that hangs fails after [`HANG_MS`].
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
