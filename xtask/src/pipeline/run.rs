//! The state that the steps of one run share, and the way they run commands.

use std::{
    env,
    ffi::OsStr,
    io::{self, BufRead, BufReader},
    iter,
    process::{Command, Stdio},
    sync::OnceLock,
    time::{Duration, Instant},
};

use dhlrs_broker_testkit::find_program;

use super::{build::Built, runner::Durations, seconds, tally::Tally};
use crate::{Workspace, XtaskError, report, web::Module};

/// The variable from which property tests draw their cases.
const CASES_SEED: &str = "PROPTEST_RNG_SEED";

/// The time between two lines of progress of a build or of a step's tests.
pub(super) const PROGRESS_INTERVAL: Duration = Duration::from_secs(20);

/// One stage of `cargo xtask test`.
#[derive(Debug)]
pub(super) struct Run<'a> {
    pub(super) workspace: &'a Workspace,
    /// Whether the builds have the client of Kafka, and the step `brokers` starts its server.
    pub(super) has_kafka: bool,
    /// Set by the step `core`.
    pub(super) core: OnceLock<Built>,
    /// Set by the step `program` in the basic suite, and by `build` after it.
    pub(super) built: OnceLock<Built>,
    /// Set by the step `optimised`.
    pub(super) optimised: OnceLock<Built>,
    /// The module for browsers that is built and tested.
    pub(super) module: Module,
    pub(super) durations: Durations,
    /// Replaces the time limit of each test.
    pub(super) time_limit: Option<Duration>,
    pub(super) is_verbose: bool,
}

impl<'a> Run<'a> {
    pub(super) fn new(workspace: &'a Workspace) -> Self {
        Self {
            workspace,
            has_kafka: false,
            core: OnceLock::new(),
            built: OnceLock::new(),
            optimised: OnceLock::new(),
            module: Module::Quick,
            durations: Durations::default(),
            time_limit: None,
            is_verbose: false,
        }
    }

    pub(super) fn verbose(self, is_verbose: bool) -> Self {
        Self { is_verbose, ..self }
    }

    pub(super) fn core(&self) -> Result<&Built, XtaskError> {
        finished(&self.core)
    }

    pub(super) fn built(&self) -> Result<&Built, XtaskError> {
        finished(&self.built)
    }

    pub(super) fn optimised(&self) -> Result<&Built, XtaskError> {
        finished(&self.optimised)
    }

    /// Like [`Run::command`], for one of a step's many commands: it also prints a line with its time.
    pub(super) fn part(&self, name: &str, command: &mut Command) -> Result<Tally, XtaskError> {
        let start = Instant::now();
        let tally = self.command(name, command)?;
        let (verdict, took) = (tally.verdict(), seconds(start.elapsed()));
        report(&format!("      {name} {verdict} {took}"));
        Ok(tally)
    }

    /// Runs a command to its end and counts its tests. Prints its output if it fails.
    pub(super) fn command(&self, name: &str, command: &mut Command) -> Result<Tally, XtaskError> {
        let (has_succeeded, output) = self.output(name, command)?;
        Ok(Tally::of_output(name, has_succeeded, &output))
    }

    /// Whether the command has succeeded, and both its streams as one text.
    pub(super) fn output(
        &self,
        name: &str,
        command: &mut Command,
    ) -> Result<(bool, String), XtaskError> {
        command.envs(fixed_cases());
        let ended = self.watch(name, command);
        let (has_succeeded, output) =
            ended.map_err(|error| XtaskError::new(format!("cannot run {name}: {error}")))?;
        if !has_succeeded && !self.is_verbose {
            let lines: Vec<&str> = output.lines().filter(|line| is_for_people(line)).collect();
            report(lines.join("\n").trim_end());
        }
        Ok((has_succeeded, output))
    }

    fn watch(&self, name: &str, command: &mut Command) -> io::Result<(bool, String)> {
        let (reader, writer) = io::pipe()?;
        command
            .stdin(Stdio::null())
            .stdout(writer.try_clone()?)
            .stderr(writer);
        let mut child = command.spawn()?;
        // The pipe ends only when the command no longer holds its writers.
        command.stdout(Stdio::null()).stderr(Stdio::null());
        let mut output = String::new();
        let mut printed_at = Instant::now();
        for line in BufReader::new(reader).split(b'\n').map_while(Result::ok) {
            let line = String::from_utf8_lossy(&line);
            if self.is_verbose && is_for_people(&line) {
                report(&format!("{name}| {line}"));
            } else if line.contains("Compiling ") && printed_at.elapsed() > PROGRESS_INTERVAL {
                printed_at = Instant::now();
                report(&format!("      {}", line.trim()));
            }
            output.extend([&line, "\n"]);
        }
        Ok((child.wait()?.success(), output))
    }
}

/// The command at a low priority, so that it does not delay tests that depend on real time.
pub(crate) fn in_background(command: &Command) -> Command {
    wrapped(find_program("nice").as_slice(), command)
}

/// The command behind a program with its arguments. An empty prefix gives a copy.
pub(super) fn wrapped(prefix: &[impl AsRef<OsStr>], command: &Command) -> Command {
    let own = iter::once(command.get_program()).chain(command.get_args());
    let mut words = prefix.iter().map(AsRef::as_ref).chain(own);
    let mut wrapped = Command::new(words.next().unwrap_or_default());
    wrapped.args(words);
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => wrapped.env(name, value),
            None => wrapped.env_remove(name),
        };
    }
    if let Some(folder) = command.get_current_dir() {
        wrapped.current_dir(folder);
    }
    wrapped
}

/// The variable that gives property tests the same cases on each run, so that the result depends only on the code.
/// `None`: the caller has set it.
pub(super) fn fixed_cases() -> Option<(&'static str, &'static str)> {
    env::var_os(CASES_SEED)
        .is_none()
        .then_some((CASES_SEED, "1"))
}

fn finished(build: &OnceLock<Built>) -> Result<&Built, XtaskError> {
    build
        .get()
        .ok_or_else(|| XtaskError::new("this step has to come after the step of its build"))
}

/// `false` for a message of Cargo in JSON.
fn is_for_people(line: &str) -> bool {
    !line.starts_with("{\"reason\":")
}
