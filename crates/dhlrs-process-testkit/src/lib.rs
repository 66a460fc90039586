//! Child processes of tests and benchmarks: start them, read their output, signal and stop them.
//!
//! ```no_run
//! use std::process::{Command, Stdio};
//!
//! use dhlrs_process_testkit::ChildProcess;
//!
//! let mut serve = Command::new("dhlrs");
//! serve.args(["serve", "--listen", "ws://127.0.0.1:0"]);
//! let mut node = ChildProcess::spawn(serve.stdout(Stdio::piped()))?;
//! println!("{}", node.ready()?.url);
//! node.signal("-TERM")?;
//! assert!(node.wait()?.success());
//! # Ok::<(), std::io::Error>(())
//! ```
//!
//! The crate is internal, and promises no stable interface. Signals need the program `kill`, and memory figures need Linux.
//! Servers that outlive a test belong to `dhlrs-broker-testkit`.

mod child;
mod poll;
mod ready;
mod system;
mod transcript;

#[doc(hidden)]
pub use self::{
    child::{ChildProcess, output_with_input},
    poll::poll,
    ready::ReadyLine,
    system::{anonymous_bytes, resident_bytes, signal},
    transcript::Transcript,
};
