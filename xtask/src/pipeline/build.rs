//! The builds of the tests, and their executables. They share their crates with `cargo demo`, through `xtask/features`.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use cargo_metadata::{Artifact, Message};

use super::{
    Run,
    run::in_background,
    steps::SERVER,
    tally::Tally,
    tests::{self, Binary},
};
use crate::{Workspace, XtaskError, bench, program::PROGRAM, tidy::EDGE_LAYER};

/// The package whose dev-dependency selects the features that all builds share.
pub(super) const SHARED_FEATURES: &str = "test-features";
/// The features of the tests. The basic suite has them too, so that later steps compile no crate again.
pub(crate) const FEATURES: &str = "test-features/brokers";
/// The features that a run with Kafka adds.
pub(crate) const KAFKA_FEATURES: &str = "dhlrs-cli/kafka-tls";
pub(crate) const KAFKA_PACKAGE: &str = "dhlrs-transport-kafka";
/// The packages whose doctests run in CI. The last one has none, and selects the features.
pub(crate) const WITH_MAIN_DOCTESTS: [&str; 5] = [
    "dhlrs",
    "dhlrs-cluster",
    "dhlrs-node",
    "dhlrs-node-core",
    SHARED_FEATURES,
];
/// The packages whose examples end by themselves.
const WITH_EXAMPLES: [&str; 4] = [
    "dhlrs",
    "dhlrs-merge-testkit",
    "dhlrs-reducer",
    "dhlrs-tree",
];

/// Arguments for a command that selects no tests. Cargo then still adds the features that dev-dependencies ask for, and so
/// does not compile the dependencies again.
pub(super) const AS_WITH_TESTS: [&str; 2] = ["--example", "two_nodes"];

/// The executables of a build.
#[derive(Debug, Default)]
pub(super) struct Built {
    /// `dhlrs`. In a run with Kafka, the step `build` adds that client to it.
    pub(super) program: PathBuf,
    examples: Vec<PathBuf>,
    pub(super) tests: Vec<Binary>,
}

/// A command of Cargo for the workspace without the benchmarks, with the features of the tests.
pub(super) fn cargo(run: &Run<'_>, command: &str) -> Command {
    let mut cargo = run.workspace.cargo();
    cargo.args([command, "--locked", "--workspace", "--features", FEATURES]);
    cargo.args(["--exclude", bench::PACKAGE]);
    if run.has_kafka {
        cargo.args(["--features", KAFKA_FEATURES]);
        // Whatever the profile is, librdkafka compiles with `-g -O2`, which takes three times as long.
        cargo.env("GNUMAKEFLAGS", r"CPPFLAGS=-fPIC\ -I.");
    } else {
        cargo.args(["--exclude", KAFKA_PACKAGE]);
    }
    cargo
}

/// The target directory for builds of the program with default features. In the usual one, such a build would replace the
/// program that other lanes are running.
pub(super) fn plain_target(run: &Run<'_>) -> PathBuf {
    run.workspace.target().join("plain")
}

/// The core crates and the simulator.
pub(super) fn core_packages(workspace: &Workspace) -> impl Iterator<Item = &str> {
    workspace.members().filter_map(|member| {
        let name = member.package.name.as_str();
        (member.layer? < EDGE_LAYER || name == "dhlrs-sim").then_some(name)
    })
}

/// Compiles the tests of the core crates and of the simulator.
pub(super) fn core(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let mut cargo = run.workspace.cargo();
    cargo.args(["build", "--locked", "--tests"]);
    for package in core_packages(run.workspace).chain([SHARED_FEATURES]) {
        cargo.args(["--package", package]);
    }
    let built = compile(run, cargo)?;
    run.core.get_or_init(|| built);
    Ok(Tally::of(true))
}

/// Compiles the program, and the tests of its commands.
pub(super) fn program(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let mut cargo = run.workspace.cargo();
    cargo.args(["build", "--locked", "--features", FEATURES]);
    cargo.args(["--test", "it", "--test", "proofs"]);
    let built = compile(run, cargo)?;
    run.built.get_or_init(|| built);
    Ok(Tally::of(true))
}

/// Compiles all tests and the program.
pub(super) fn all(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let built = compile(run, all_tests(run))?;
    tests::require_features(&built)?;
    run.built.get_or_init(|| built);
    Ok(Tally::of(true))
}

/// Like [`all`], with the profile `optimised`.
pub(super) fn optimised(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let built = compile(
        run,
        in_background(all_tests(run).arg("--profile=optimised")),
    )?;
    run.optimised.get_or_init(|| built);
    Ok(Tally::of(true))
}

/// Compiles the examples, and returns those of [`WITH_EXAMPLES`].
pub(super) fn examples(run: &Run<'_>) -> Result<Vec<PathBuf>, XtaskError> {
    let built = compile(run, in_background(cargo(run, "build").arg("--examples")))?;
    Ok(built.examples)
}

/// The command that builds all tests, and the one example that a test runs.
fn all_tests(run: &Run<'_>) -> Command {
    let mut cargo = cargo(run, "build");
    cargo.args(["--tests", "--example", SERVER]);
    cargo
}

/// Runs a command `cargo build`.
fn compile(run: &Run<'_>, mut cargo: Command) -> Result<Built, XtaskError> {
    cargo.args(["--message-format", "json-render-diagnostics"]);
    let (has_succeeded, output) = run.output("cargo", &mut cargo)?;
    if !has_succeeded {
        return Err(XtaskError::new("the build has failed"));
    }
    let mut built = Built::default();
    for message in Message::parse_stream(output.as_bytes()).flatten() {
        if let Message::CompilerArtifact(artifact) = message {
            built.add(&artifact)?;
        }
    }
    built.examples.sort();
    built.tests.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(built)
}

impl Built {
    /// The test binary with the name `PACKAGE/TARGET`.
    pub(super) fn binary(&self, name: &str) -> Result<&Binary, XtaskError> {
        let found = self.tests.iter().find(|binary| binary.name == name);
        found.ok_or_else(|| XtaskError::new(format!("there is no test binary {name}")))
    }

    fn add(&mut self, artifact: &Artifact) -> Result<(), XtaskError> {
        let (Some(executable), target) = (&artifact.executable, &artifact.target) else {
            return Ok(());
        };
        let executable = PathBuf::from(executable);
        let folder = artifact
            .manifest_path
            .as_std_path()
            .parent()
            .unwrap_or(Path::new(""));
        if artifact.profile.test {
            self.tests.push(Binary::new(folder, target, executable)?);
        } else if target.is_example()
            && WITH_EXAMPLES
                .iter()
                .any(|package| folder.ends_with(package))
        {
            self.examples.push(executable);
        } else if target.is_bin() && target.name == PROGRAM {
            self.program = executable;
        }
        Ok(())
    }
}
