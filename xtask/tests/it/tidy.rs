//! Runs the checks of `cargo xtask tidy` as an ordinary test.

use xtask::{Workspace, tidy};

#[test]
fn the_house_is_tidy() {
    let workspace = Workspace::open().unwrap();
    let problems = tidy::check(&workspace).unwrap();
    let lines: Vec<String> = problems.iter().map(ToString::to_string).collect();
    assert!(lines.is_empty(), "\n{}", lines.join("\n"));
}
