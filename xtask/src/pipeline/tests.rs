//! The compiled test binaries, and their tests.

use std::{
    fmt,
    path::{Path, PathBuf},
    process::Command,
};

use cargo_metadata::Target;
use dhlrs_process_testkit::LONG_VARIABLE;

use super::{Run, build::core_packages, group::Group, pool, run::in_background, tally::Tally};
use crate::{XtaskError, workspace::output};

/// The tests of `dhlrs-cli` that open the data of releases.
pub(super) const RELEASED_DATA: &str = "released::";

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
    pub(super) name: String,
    package: String,
    folder: PathBuf,
    executable: PathBuf,
}

/// One test of a binary.
#[derive(Debug)]
pub(super) struct Test<'a> {
    pub(super) binary: &'a Binary,
    name: String,
    group: Group,
    /// Whether it runs in its long form. A test with `#[ignore]` has no other.
    is_long: bool,
}

/// Runs the tests of one group.
pub(super) fn of_group(run: &Run<'_>, group: Group) -> Result<Tally, XtaskError> {
    let built = if group == Group::Logic {
        run.core()?
    } else {
        run.built()?
    };
    let tests = select(run, &built.tests, |test| {
        test.group == group && !test.is_long
    })?;
    // Tests of the edge wait for much of their time. More at once would cause timeouts in the other lanes.
    let per_core = if group == Group::Edge { 2 } else { 1 };
    Ok(pool::run(run, &tests, per_core))
}

/// Runs the tests that are marked `#[ignore]` for their length: those with real time, or those without. The tests of the
/// core crates run again, with all their seeds.
pub(super) fn long_forms(run: &Run<'_>, has_real_time: bool) -> Result<Tally, XtaskError> {
    let mut tests = select(run, &run.optimised()?.tests, |test| {
        (test.is_long || test.group == Group::Logic)
            && test.group != Group::Elsewhere
            && test.group.has_real_time() == has_real_time
    })?;
    for test in &mut tests {
        test.is_long = true;
    }
    Ok(pool::run(run, &tests, 1))
}

/// Fails if no test is chosen, as after the renaming of a test.
fn select<'a>(
    run: &Run<'_>,
    binaries: &'a [Binary],
    is_chosen: impl Fn(&Test<'_>) -> bool,
) -> Result<Vec<Test<'a>>, XtaskError> {
    let mut tests = Vec::new();
    for binary in binaries {
        let is_core = core_packages(run.workspace).any(|package| package == binary.package);
        let ignored = binary.list(&["--ignored"])?;
        tests.extend(binary.list(&[])?.into_iter().map(|name| Test {
            binary,
            group: Group::of(&binary.name, &name, is_core),
            is_long: ignored.contains(&name),
            name,
        }));
    }
    tests.retain(is_chosen);
    if tests.is_empty() {
        return Err(XtaskError::new("no test belongs to this step"));
    }
    Ok(tests)
}

/// The tests of [`FEATURE_TESTS`] that were not compiled.
pub(super) fn absent(binaries: &[Binary]) -> Result<Vec<String>, XtaskError> {
    let mut absent = Vec::new();
    for (binary, test) in FEATURE_TESTS {
        if !named(binaries, binary)?
            .list(&[])?
            .iter()
            .any(|name| name == test)
        {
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

    /// The binary in the directory of its package, and with the variables of Cargo that tests read.
    pub(super) fn command(&self) -> Command {
        let mut command = Command::new(&self.executable);
        command
            .current_dir(&self.folder)
            .env("CARGO_MANIFEST_DIR", &self.folder)
            .env("CARGO_PKG_NAME", &self.package);
        command
    }

    /// The names of the tests that these arguments select.
    fn list(&self, arguments: &[&str]) -> Result<Vec<String>, XtaskError> {
        let list = output(self.command().arg("--list").args(arguments))?;
        let names = list.lines().filter_map(|line| line.strip_suffix(": test"));
        Ok(names.map(str::to_owned).collect())
    }
}

impl Test<'_> {
    /// The command that runs only this test.
    pub(super) fn command(&self) -> Command {
        let mut command = self.binary.command();
        command.args(["--include-ignored", "--exact", &self.name]);
        command.envs(self.is_long.then_some((LONG_VARIABLE, "1")));
        // The basic suite keeps its priority. Otherwise it would take hours beside the busy programs of a desktop.
        if self.group.has_real_time() || (self.group == Group::Logic && !self.is_long) {
            command
        } else {
            in_background(&command)
        }
    }
}

impl fmt::Display for Test<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.binary.name, self.name)
    }
}
