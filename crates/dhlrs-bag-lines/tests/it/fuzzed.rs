//! Fuzzing regressions: each saved session, and a thousand mutations of it from a fixed seed, must pass the checks of
//! the fuzz target.

#[path = "../../../../fuzz/checks/bag_lines.rs"]
mod bag_lines;
#[path = "../../../../fuzz/checks/kept.rs"]
mod kept;

#[test]
fn bag_lines_holds() {
    kept::holds("bag_lines", bag_lines::check);
}
