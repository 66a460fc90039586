//! The demo and all tests share one build.

use std::collections::BTreeSet;

use super::{Problem, graph::tree};
use crate::{
    Workspace, XtaskError, bench,
    pipeline::build::{FEATURES, KAFKA_FEATURES, KAFKA_PACKAGE, WITH_MAIN_DOCTESTS},
};

const FORMAT: &str = "--format={p}: {f}";
/// The crates whose features select brokers. The demo has no brokers, so these and the crates above them are compiled again.
const WITH_BROKERS: [&str; 3] = ["dhlrs", "dhlrs-cli", "dhlrs-transport-builtin"];

/// Each package has the same features in all builds of CI. The demo differs from the largest build only by its brokers.
pub(super) fn features_agree(workspace: &Workspace) -> Result<Vec<Problem>, XtaskError> {
    let packages = |options: &[&str]| tree(workspace, &[&[FORMAT], options].concat());
    let features = format!("--features={FEATURES}");
    let all = ["--workspace", "--exclude", bench::PACKAGE, &features];
    let of_ci = packages(&[&all[..], &["--exclude", KAFKA_PACKAGE]].concat())?;
    let with_kafka = packages(&[&all[..], &["--features", KAFKA_FEATURES]].concat())?;

    let mut demo = packages(&["--edges=no-dev", "--features=shared"])?;
    demo.retain(|line| !WITH_BROKERS.contains(&name(line)));
    let program = packages(&[&features])?;
    let mut selection = vec![features.as_str()];
    selection.extend(WITH_MAIN_DOCTESTS.iter().flat_map(|one| ["--package", one]));
    let doctests = packages(&selection)?;

    let mut problems = differences("the demo", &demo, &with_kafka, "shared");
    problems.extend(differences(
        "the step `program`",
        &program,
        &of_ci,
        "brokers",
    ));
    problems.extend(differences(
        "the step `doctests`",
        &doctests,
        &of_ci,
        "brokers",
    ));
    Ok(problems)
}

/// A problem for each package of a build that has other features in the build of all tests.
fn differences(
    build: &str,
    packages: &BTreeSet<String>,
    of_tests: &BTreeSet<String>,
    feature: &str,
) -> Vec<Problem> {
    let problem = |line: &String| {
        let others = of_tests.difference(packages);
        let wanted = Vec::from_iter(others.filter(|other| name(other) == name(line)));
        let message = format!(
            "{build} builds {line:?}, and the tests {wanted:?}; add the difference to `{feature}`"
        );
        Problem::new("xtask/features/Cargo.toml", message)
    };
    let differing = packages.difference(of_tests);
    // That package has no code.
    let differing = differing.filter(|line| name(line) != "test-features");
    differing.map(problem).collect()
}

/// The name of the package in a line of `cargo tree`.
fn name(line: &str) -> &str {
    line.split(' ').next().unwrap_or_default()
}
