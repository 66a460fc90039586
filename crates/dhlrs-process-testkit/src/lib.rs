//! Internal to dhlrs: this crate promises no stable interface.
//!
//! Fixtures for tests and benchmarks: nodes and other child processes, a TCP relay, waits, and a seeded random generator.
//!
//! ```no_run
//! use std::process::Command;
//!
//! use dhlrs_process_testkit::TestNode;
//!
//! let mut serve = Command::new("dhlrs");
//! serve.args(["serve", "--listen", "ws://127.0.0.1:0"]);
//! let node = TestNode::spawn(&mut serve)?;
//! println!("{}", node.ready()?.url);
//! node.terminate()?;
//! # Ok::<(), std::io::Error>(())
//! ```
//!
//! A test follows these rules:
//!
//! - It waits with [`until`], [`eventually`] or [`poll_async`], never with a sleep. [`PATIENCE`] limits each wait.
//! - It takes its size from [`repetitions()`], and its random numbers from [`Random`].
//! - It listens on port 0. Any process may take a closed port, so a server that restarts reserves its port: with
//!   `free_ports` of `dhlrs-broker-testkit`, or with `ports.js` or `ports.py` of the clients' tests.
//! - It installs nothing. If it cannot run here, it calls `skip` or `skip_without` of `dhlrs-broker-testkit`, and returns.
//!
//! Signals need `sh`, and memory figures need Linux. Servers that outlive a test belong to `dhlrs-broker-testkit`.

mod child;
mod logs;
mod node;
mod poll;
mod random;
mod ready;
mod relay;
mod repetitions;
mod system;
mod transcript;

pub use self::{
    child::{ChildProcess, output_with_input},
    logs::LOGS_VARIABLE,
    node::TestNode,
    poll::{PATIENCE, eventually, poll, poll_async, until, until_async},
    random::Random,
    ready::ReadyLine,
    relay::Relay,
    repetitions::{LONG_VARIABLE, repetitions},
    system::{anonymous_bytes, peak_resident_bytes, resident_bytes, signal},
    transcript::Transcript,
};
