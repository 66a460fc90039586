//! The one configuration in which the workspace is compiled for tests, and the programs that come of it.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use cargo_metadata::{Artifact, Message};

use super::{
    Run,
    run::in_background,
    setup::KAFKA_TOOLS,
    tally::Tally,
    tests::{self, Binary},
};
use crate::{XtaskError, report, smoke::PROGRAM};

/// The features of every step. A planted fault does nothing until a test asks for it.
const FEATURES: &str = "dhlrs/cluster,dhlrs/resolver-io,dhlrs-cli/nats,dhlrs-cli/redis,dhlrs-cli/meshlog,\
                        dhlrs-cli/_planted-faults,dhlrs-feed/_planted-faults,dhlrs-reducer/_planted-faults,\
                        dhlrs-sim/_planted-faults";
/// The features that are added where the client of Kafka can be compiled.
const KAFKA_FEATURES: &str = "dhlrs-cli/kafka-tls,xtask/brokers";
const KAFKA_PACKAGE: &str = "dhlrs-transport-kafka";
/// The packages whose examples end by themselves.
const WITH_EXAMPLES: [&str; 2] = ["dhlrs", "dhlrs-reducer"];

/// Arguments for a command that selects no tests. Cargo then still adds the features that dev-dependencies ask for, and so
/// does not compile the dependencies again.
pub(super) const AS_WITH_TESTS: [&str; 2] = ["--example", "two_nodes"];

/// The executables of the step `build`.
#[derive(Debug, Default)]
pub(super) struct Built {
    /// `dhlrs`, with the brokers.
    pub(super) program: PathBuf,
    pub(super) examples: Vec<PathBuf>,
    pub(super) tests: Vec<Binary>,
}

/// A command of Cargo for the whole workspace, with the features of the tests.
pub(super) fn cargo(run: &Run<'_>, command: &str) -> Command {
    let mut cargo = without_features(run, command);
    cargo.args(["--features", FEATURES]);
    if run.has_kafka {
        cargo.args(["--features", KAFKA_FEATURES]);
    }
    cargo
}

/// A command of Cargo for the whole workspace, with the default features.
pub(super) fn without_features(run: &Run<'_>, command: &str) -> Command {
    let mut cargo = run.workspace.cargo();
    cargo.args([command, "--locked", "--workspace"]);
    if !run.has_kafka {
        cargo.args(["--exclude", KAFKA_PACKAGE]);
    }
    cargo
}

/// The target directory for builds of the program with default features. In the usual one, such a build would replace the
/// program that other lanes are running.
pub(super) fn plain_target(run: &Run<'_>) -> PathBuf {
    run.workspace.target().join("plain")
}

/// Compiles the tests, the examples and the program.
pub(super) fn all(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let mut cargo = cargo(run, "test");
    cargo.args(["--no-run", "--message-format", "json-render-diagnostics"]);
    let (has_succeeded, output) = run.output("cargo", &mut in_background(&cargo))?;
    if !has_succeeded {
        return Ok(Tally::of(false));
    }
    let mut built = Built::default();
    for message in Message::parse_stream(output.as_bytes()).flatten() {
        if let Message::CompilerArtifact(artifact) = message {
            built.add(&artifact);
        }
    }
    built.examples.sort();
    built.tests.sort();
    let mut tally = Tally::of(true);
    for absent in tests::absent(&built.tests)? {
        report(&format!(
            "error: the features of the tests leave out {absent}"
        ));
        tally = Tally::of(false);
    }
    tally += KAFKA_TOOLS.skip(KAFKA_PACKAGE).unwrap_or_default();
    run.built.get_or_init(|| built);
    Ok(tally)
}

impl Built {
    fn add(&mut self, artifact: &Artifact) {
        let (Some(executable), target) = (&artifact.executable, &artifact.target) else {
            return;
        };
        let executable = PathBuf::from(executable);
        let folder = artifact
            .manifest_path
            .as_std_path()
            .parent()
            .unwrap_or(Path::new(""));
        if artifact.profile.test {
            self.tests.push(Binary::new(folder, target, executable));
        } else if target.is_example()
            && WITH_EXAMPLES
                .iter()
                .any(|package| folder.ends_with(package))
        {
            self.examples.push(executable);
        } else if target.is_bin() && target.name == PROGRAM {
            self.program = executable;
        }
    }
}
