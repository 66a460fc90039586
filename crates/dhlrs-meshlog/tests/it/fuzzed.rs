//! What fuzzing found stays found: each kept input, and a thousand mutations of it from a fixed seed, hold what the
//! fuzz target promises.

#[path = "../../../../fuzz/checks/kept.rs"]
mod kept;
#[path = "../../../../fuzz/checks/meshlog.rs"]
mod meshlog;

use kept::holds;

#[test]
fn meshlog_holds() {
    holds("meshlog", meshlog::check);
}
