//! Tests that cannot run on this machine.

use std::io::{self, Write};
use std::thread;

use crate::find_program;

/// The beginning of the line that [`skip`] prints.
pub const SKIPPED: &str = "skipped: ";

/// Prints that the calling test is skipped, and why. `cargo xtask test` counts and lists these tests.
///
/// Call it on the test's own thread, which has the test's name.
pub fn skip(why: &str) {
    let test = thread::current();
    // The test harness may be in the middle of a line.
    let line = format!("\n{SKIPPED}{}: {why}\n", test.name().unwrap_or("a test"));
    // The test harness hides the output of `eprintln!` if the test passes.
    let _ = io::stderr().write_all(line.as_bytes());
}

/// Calls [`skip`] and returns `true` if one of these programs is not installed.
#[must_use]
pub fn skip_without(programs: &[&str]) -> bool {
    let missing = programs.iter().find(|name| find_program(name).is_none());
    if let Some(name) = missing {
        skip(&format!("{name} is not installed"));
    }
    missing.is_some()
}
