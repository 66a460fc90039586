//! Fuzzing regressions: each saved input, and a thousand mutations of it from a fixed seed, must pass the checks of the
//! fuzz target.

#[path = "../../../../fuzz/checks/kept.rs"]
mod kept;
#[path = "../../../../fuzz/checks/meshlog.rs"]
mod meshlog;

use kept::holds;

#[test]
fn meshlog_holds() {
    holds("meshlog", meshlog::check);
}
