//! Runs the test binaries without Cargo, which would run them one after the other.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use cargo_metadata::Target;

use super::{Run, genro, run::in_background, tally::Tally};
use crate::{XtaskError, tidy::EDGE_LAYER, workspace::output};

/// The ignored tests that the step `random` runs.
pub(super) const MANY_HISTORIES: &str = "random_histories::many_of_stores";
/// The ignored tests that `cargo xtask compat` runs.
pub(super) const WITH_A_RELEASE: &str = "earlier::";
/// The tests of `dhlrs-cli` that open the data of releases.
pub(super) const RELEASED_DATA: [&str; 2] = ["released::", "cluster::the_members_of_a_release"];

/// For each feature of the tests, a binary and one of its tests that exists only with this feature.
const FEATURE_TESTS: &[(&str, &str)] = &[
    ("dhlrs-cli/it", "mistakes::topics::one_topic_for_two_uses"),
    (
        "dhlrs-cli/it",
        "demo::misses_what_a_process_that_skips_its_log_has_lost",
    ),
    (
        "dhlrs-cli/it",
        "radio::bridge::meshlogd_0_5_0_exchanges_200_events",
    ),
    (
        "dhlrs-cli/combinations",
        "planted_faults::a_cleared_record_is_found",
    ),
    ("dhlrs-feed/it", "planted_faults::open_without_nonce"),
    ("dhlrs-raft/it", "planted_faults::a_member_id_used_twice"),
    ("dhlrs-reducer/it", "planted_faults::remove_dropped_early"),
    ("dhlrs-sim/it", "linked_rules::planted_faults_are_found"),
];

/// A compiled test target.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Binary {
    /// `PACKAGE/TARGET`, such as `dhlrs-cli/it` or `dhlrs-cli/lib`.
    name: String,
    package: String,
    folder: PathBuf,
    executable: PathBuf,
}

/// The kinds of tests. Each kind is a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// Tests without real time. They cannot fail by being slow, so they run at a low priority.
    Logic,
    /// Tests of the transports and their test kit.
    Transports,
    /// All other tests.
    Edge,
}

/// Runs the tests of one kind.
pub(super) fn of_kind(run: &Run<'_>, kind: Kind) -> Result<Tally, XtaskError> {
    commands(run, kind)?
        .map(|(name, mut command)| run.part(name, &mut command))
        .sum()
}

/// Runs the tests of these kinds that are marked `#[ignore]` for their length, except for those that other steps run.
pub(super) fn ignored(run: &Run<'_>, kinds: &[Kind]) -> Result<Tally, XtaskError> {
    let mut tally = Tally::default();
    for kind in kinds {
        for (name, mut command) in commands(run, *kind)? {
            command.args([
                "--ignored",
                "--skip",
                MANY_HISTORIES,
                "--skip",
                WITH_A_RELEASE,
            ]);
            tally += run.command(name, &mut command)?;
        }
    }
    Ok(tally)
}

/// The name of each binary of a kind, and its command at the priority of this kind.
fn commands<'a>(
    run: &'a Run<'_>,
    kind: Kind,
) -> Result<impl Iterator<Item = (&'a str, Command)>, XtaskError> {
    let binaries = run.built()?.tests.iter();
    let chosen =
        binaries.filter(move |binary| binary.name != genro::BINARY && binary.kind(run) == kind);
    Ok(chosen.map(move |binary| match kind {
        Kind::Logic => (binary.name.as_str(), in_background(&binary.command())),
        _ => (binary.name.as_str(), binary.command()),
    }))
}

/// The tests of [`FEATURE_TESTS`] that were not compiled.
pub(super) fn absent(binaries: &[Binary]) -> Result<Vec<String>, XtaskError> {
    let mut absent = Vec::new();
    for (binary, test) in FEATURE_TESTS {
        let list = output(named(binaries, binary)?.command().arg("--list"))?;
        if !list.contains(&format!("{test}: test")) {
            absent.push(format!("{binary} {test}"));
        }
    }
    Ok(absent)
}

pub(super) fn named<'a>(binaries: &'a [Binary], name: &str) -> Result<&'a Binary, XtaskError> {
    let found = binaries.iter().find(|binary| binary.name == name);
    found.ok_or_else(|| XtaskError::new(format!("there is no test binary {name}")))
}

impl Binary {
    /// `folder` is that of the package, and has the package's name.
    pub(super) fn new(folder: &Path, target: &Target, executable: PathBuf) -> Self {
        let package = folder.file_name().unwrap_or_default().display().to_string();
        let target = match (target.is_test(), target.is_bin()) {
            (true, _) => &target.name,
            (_, true) => "bin",
            _ => "lib",
        };
        Self {
            name: format!("{package}/{target}"),
            package,
            folder: folder.to_owned(),
            executable,
        }
    }

    /// The binary in the folder of its package, and with the variables of Cargo that tests read.
    pub(super) fn command(&self) -> Command {
        let mut command = Command::new(&self.executable);
        command
            .current_dir(&self.folder)
            .env("CARGO_MANIFEST_DIR", &self.folder)
            .env("CARGO_PKG_NAME", &self.package);
        command
    }

    fn kind(&self, run: &Run<'_>) -> Kind {
        let mut members = run.workspace.members();
        let member = members.find(|member| member.package.name.as_str() == self.package);
        let is_core = member
            .and_then(|member| member.layer)
            .is_some_and(|layer| layer < EDGE_LAYER);
        if is_core || ["dhlrs-sim", "xtask"].contains(&self.package.as_str()) {
            Kind::Logic
        } else if self.package.starts_with("dhlrs-transport") {
            Kind::Transports
        } else {
            Kind::Edge
        }
    }
}
