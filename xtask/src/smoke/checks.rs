//! The result of each check, printed as it is known.

use std::fmt;

use super::node::Node;
use crate::{XtaskError, report};

/// Prints and counts checks.
#[derive(Debug, Default)]
pub(super) struct Checks {
    part: String,
    passed: u32,
    failed: u32,
}

impl Checks {
    /// Begins a part of the day. Its name stands before each of its checks.
    pub(super) fn begin(&mut self, part: &str) {
        part.clone_into(&mut self.part);
    }

    /// Passes if both values print alike.
    pub(super) fn equal(
        &mut self,
        about: &str,
        found: impl fmt::Display,
        expected: impl fmt::Display,
        nodes: &[&Node],
    ) {
        let (found, expected) = (found.to_string(), expected.to_string());
        self.judge(found == expected, about, &found, &expected, nodes);
    }

    /// Prints the check. If it failed, the last error output of the nodes follows.
    pub(super) fn judge(
        &mut self,
        passed: bool,
        about: &str,
        found: &str,
        expected: &str,
        nodes: &[&Node],
    ) {
        if passed {
            self.passed += 1;
            report(&format!("ok   {}: {about}", self.part));
            return;
        }
        self.failed += 1;
        let errors: String = nodes.iter().map(|node| node.last_errors()).collect();
        report(&format!(
            "FAIL {}: {about}: found {found}, expected {expected}{errors}",
            self.part
        ));
    }

    /// Counts the error that ended this part of the day early as a failed check.
    pub(super) fn broken_off(&mut self, error: &XtaskError) {
        self.failed += 1;
        report(&format!("FAIL {}: {error}", self.part));
    }

    /// Whether there were checks and none failed.
    pub(super) fn all_passed(&self) -> bool {
        self.passed > 0 && self.failed == 0
    }
}

impl fmt::Display for Checks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.failed {
            0 => write!(f, "{} checks ok", self.passed),
            failed => write!(f, "FAILED: {failed} of {} checks", failed + self.passed),
        }
    }
}
