//! Fuzzing regressions: each saved input, and a thousand mutations of it from a fixed seed, must pass the checks of the
//! fuzz target.

#[path = "../../../../fuzz/checks/kept.rs"]
mod kept;
#[path = "../../../../fuzz/checks/text_shares.rs"]
mod text_shares;

use kept::holds;

#[test]
fn text_shares_hold() {
    holds("text_shares", text_shares::check);
}
