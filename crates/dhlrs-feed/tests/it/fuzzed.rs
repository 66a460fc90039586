//! Fuzzing regressions: each saved input, and a thousand mutations of it from a fixed seed, must pass the checks of the
//! fuzz target.

#[path = "../../../../fuzz/checks/kept.rs"]
mod kept;
#[path = "../../../../fuzz/checks/run.rs"]
mod run;

use kept::holds;

#[test]
fn run_holds() {
    holds("run", run::check);
}
