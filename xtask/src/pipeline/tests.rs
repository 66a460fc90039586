//! The compiled test binaries, and their tests.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use cargo_metadata::Target;

use super::{
    Run,
    build::{Built, core_packages},
    group::{Group, needs_kafka},
    runner::{self, Job},
    tally::Tally,
};
use crate::{XtaskError, workspace::output};

/// The tests of `dhlrs-cli` that open the data of releases.
pub(super) const RELEASED_DATA: &str = "released::";

/// For each feature of the tests, a binary and one of its tests that exists only with this feature.
const FEATURE_TESTS: &[(&str, &str)] = &[
    ("dhlrs-cli/it", "mistakes::topics::one_topic_for_two_uses"),
    (
        "dhlrs-cli/it",
        "demo::detects_the_losses_of_a_process_that_skips_its_log",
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
#[derive(Debug)]
pub(super) struct Binary {
    /// `PACKAGE/TARGET`, such as `dhlrs-cli/it` or `dhlrs-cli/lib`.
    pub(super) name: String,
    package: String,
    folder: PathBuf,
    executable: PathBuf,
    tests: Vec<Test>,
}

/// One test of a binary.
#[derive(Debug)]
struct Test {
    name: String,
    /// Whether it is marked `#[ignore]`, and so has no short form.
    is_ignored: bool,
    needs_kafka: bool,
}

/// Runs the short forms of the tests of one group, except those that need Kafka.
pub(super) fn of_group(run: &Run<'_>, group: Group) -> Result<Tally, XtaskError> {
    let built = if group == Group::Logic {
        run.core()?
    } else {
        run.built()?
    };
    let jobs = select(run, built, |test, own| {
        own == group && !test.is_ignored && !test.needs_kafka
    })?;
    Ok(runner::run(run, jobs, group.workers()))
}

/// Runs the short forms of the tests that need Kafka.
pub(super) fn with_kafka(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let jobs = select(run, run.built()?, |test, _| {
        test.needs_kafka && !test.is_ignored
    })?;
    Ok(runner::run(run, jobs, runner::cores()))
}

/// Runs the long forms of the tests with real time, or of those without.
pub(super) fn long_forms(run: &Run<'_>, has_real_time: bool) -> Result<Tally, XtaskError> {
    let jobs = select(run, run.optimised()?, |_, group| {
        !matches!(group, Group::Elsewhere | Group::Topics) && group.has_real_time() == has_real_time
    })?;
    let workers = if has_real_time {
        Group::Edge.workers()
    } else {
        runner::cores()
    };
    Ok(runner::run(run, jobs.into_iter().map(Job::long), workers))
}

/// Fails if no test is chosen, as after the renaming of a test.
fn select(
    run: &Run<'_>,
    built: &Built,
    is_chosen: impl Fn(&Test, Group) -> bool,
) -> Result<Vec<Job>, XtaskError> {
    let mut jobs = Vec::new();
    for binary in &built.tests {
        let is_core = core_packages(run.workspace).any(|package| package == binary.package);
        for test in &binary.tests {
            let group = Group::of(&binary.name, &test.name, is_core);
            if is_chosen(test, group) {
                let job = binary.job(test);
                jobs.push(if is_core {
                    job.without_namespace()
                } else {
                    job
                });
            }
        }
    }
    if jobs.is_empty() {
        return Err(XtaskError::new("no test belongs to this step"));
    }
    Ok(jobs)
}

/// Fails if a test of [`FEATURE_TESTS`] was not compiled.
pub(super) fn require_features(built: &Built) -> Result<(), XtaskError> {
    for (binary, test) in FEATURE_TESTS {
        built.binary(binary)?.jobs(test)?;
    }
    Ok(())
}

impl Binary {
    /// Asks the binary for its tests. `folder` is that of the package, and has the package's name.
    pub(super) fn new(
        folder: &Path,
        target: &Target,
        executable: PathBuf,
    ) -> Result<Self, XtaskError> {
        let package = folder.file_name().unwrap_or_default().display().to_string();
        let target = match (target.is_test(), target.is_bin()) {
            (true, _) => &target.name,
            (_, true) => "bin",
            _ => "lib",
        };
        let binary = format!("{package}/{target}");
        let ignored = list(&executable, &["--ignored"])?;
        let tests = list(&executable, &[])?.into_iter().map(|name| Test {
            is_ignored: ignored.contains(&name),
            needs_kafka: needs_kafka(&binary, &name),
            name,
        });
        let tests = tests.collect();
        Ok(Self {
            name: binary,
            package,
            folder: folder.to_owned(),
            executable,
            tests,
        })
    }

    /// The tests whose names begin with `prefix`, also the ignored ones. Fails if there is none.
    pub(super) fn jobs(&self, prefix: &str) -> Result<Vec<Job>, XtaskError> {
        let tests = self
            .tests
            .iter()
            .filter(|test| test.name.starts_with(prefix));
        let jobs = Vec::from_iter(tests.map(|test| self.job(test)));
        if jobs.is_empty() {
            return Err(XtaskError::new(format!(
                "{} has no test {prefix}",
                self.name
            )));
        }
        Ok(jobs)
    }

    /// The test in the directory of its package, and with the variables of Cargo that tests read.
    fn job(&self, test: &Test) -> Job {
        let mut command = Command::new(&self.executable);
        // Captured output would be lost if the test is killed.
        command
            .args(["--include-ignored", "--nocapture", "--exact", &test.name])
            .current_dir(&self.folder)
            .env("CARGO_MANIFEST_DIR", &self.folder)
            .env("CARGO_PKG_NAME", &self.package);
        Job::new(format!("{} {}", self.name, test.name), command)
    }
}

/// The names of the tests that these arguments select.
fn list(executable: &Path, arguments: &[&str]) -> Result<Vec<String>, XtaskError> {
    let list = output(Command::new(executable).arg("--list").args(arguments))?;
    let names = list.lines().filter_map(|line| line.strip_suffix(": test"));
    Ok(names.map(str::to_owned).collect())
}
