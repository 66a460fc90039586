//! Fuzzing regressions: each saved input, and a thousand mutations of it from a fixed seed, must pass the checks of the
//! fuzz target.

#[path = "../../../../fuzz/checks/kept.rs"]
mod kept;
#[path = "../../../../fuzz/checks/rules.rs"]
mod rules;

#[test]
fn rules_hold() {
    kept::holds("rules", rules::check);
}
