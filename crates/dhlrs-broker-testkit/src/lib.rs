//! Internal to dhlrs: this crate promises no stable interface.
//!
//! Starts, stops and finds NATS, Redis and Kafka servers for tests.
//!
//! ```no_run
//! use std::path::Path;
//!
//! use dhlrs_broker_testkit::{Home, Server, Setup};
//!
//! let mut server = Server::create(Setup::Nats, Path::new("/tmp/my-nats"), &Home::at("target/brokers"))?;
//! println!("{}", server.endpoints()[0].url);
//! server.kill()?;
//! # Ok::<(), dhlrs_broker_testkit::BrokerError>(())
//! ```
//!
//! `cargo xtask brokers up` starts one server of each [`Setup`] and records them in a [`State`] file, where tests find
//! them. Each server listens on free ports of the loopback interface only.
//!
//! Tests use `dhlrs_transport_testkit::brokers`, which skips a test whose broker is absent. This crate does not install
//! the brokers; `xtask` does.

mod certificate;
mod cluster;
mod endpoint;
mod error;
mod home;
mod kafka;
mod kind;
mod nats;
mod network;
mod ports;
mod process;
mod program;
mod redis;
mod server;
mod setup;
mod skip;
mod state;

pub use endpoint::Endpoint;
pub use error::BrokerError;
pub use home::{BROKERS_VARIABLE, Home};
pub use kind::{Kind, REQUIRE_VARIABLE};
pub use network::{NEEDS_SHARED_NETWORK, OWN_NETWORK_VARIABLE, require_shared_network};
pub use ports::free_ports;
pub use process::{Process, Signal};
pub use program::find_program;
pub use server::{READY_SECONDS_MAX, Server};
pub use setup::Setup;
pub use skip::{SKIPPED, skip, skip_without};
pub use state::{Entry, Started, State};
