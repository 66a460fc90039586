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
//! The crate is internal, and promises no stable interface. Signals need `sh`, and memory figures need Linux.
//! Servers that outlive a test belong to `dhlrs-broker-testkit`.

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
