//! The demo and all tests share one build.

use super::{Problem, graph::tree};
use crate::{
    Workspace, XtaskError, bench,
    pipeline::build::{FEATURES, KAFKA_FEATURES},
};

/// The crates whose features select brokers. They and the crates above them are compiled twice.
const WITH_BROKERS: [&str; 3] = ["dhlrs", "dhlrs-cli", "dhlrs-node"];

/// Each package of `cargo demo` has the same features in the largest build of the tests.
pub(super) fn features_agree(workspace: &Workspace) -> Result<Vec<Problem>, XtaskError> {
    const FORMAT: &str = "--format={p}: {f}";
    let demo = tree(workspace, &[FORMAT, "--edges=no-dev", "--features=shared"])?;
    let features = format!("--features={FEATURES},{KAFKA_FEATURES}");
    let benches = format!("--exclude={}", bench::PACKAGE);
    let tests = tree(workspace, &[FORMAT, "--workspace", &benches, &features])?;
    let mut problems = Vec::new();
    for line in demo.difference(&tests) {
        let name = line.split(' ').next().unwrap_or_default();
        if WITH_BROKERS.contains(&name) {
            continue;
        }
        let prefix = format!("{name} ");
        let wanted: Vec<&String> = tests
            .difference(&demo)
            .filter(|other| other.starts_with(&prefix))
            .collect();
        let message = format!(
            "the demo builds {line:?}, and the tests {wanted:?}; add the difference to `shared`"
        );
        problems.push(Problem::new("xtask/features/Cargo.toml", message));
    }
    Ok(problems)
}
