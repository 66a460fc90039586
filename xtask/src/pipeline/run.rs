//! The state that the steps of one run share, and the way they run commands.

use std::{
    io::{self, BufRead, BufReader},
    process::{Command, Stdio},
    sync::OnceLock,
    time::{Duration, Instant},
};

use dhlrs_broker_testkit::find_program;

use super::{build::Built, seconds, setup::KAFKA_TOOLS, tally::Tally};
use crate::{Workspace, XtaskError, report};

/// The variable from which property tests draw their cases.
const CASES_SEED: &str = "PROPTEST_RNG_SEED";

/// The time between two lines of progress of a build or of a step's tests.
pub(super) const PROGRESS_INTERVAL: Duration = Duration::from_secs(20);

/// One stage of `cargo xtask test`.
#[derive(Debug)]
pub(super) struct Run<'a> {
    pub(super) workspace: &'a Workspace,
    /// Whether this machine can compile the client of Kafka.
    pub(super) has_kafka: bool,
    /// Set by the step `core`.
    pub(super) core: OnceLock<Built>,
    /// Set by the step `program` in the basic suite, and by `build` after it.
    pub(super) built: OnceLock<Built>,
    /// Set by the step `optimised`.
    pub(super) optimised: OnceLock<Built>,
    is_verbose: bool,
}

impl<'a> Run<'a> {
    pub(super) fn new(workspace: &'a Workspace, is_verbose: bool) -> Self {
        Self {
            workspace,
            has_kafka: (KAFKA_TOOLS.is_there)(),
            core: OnceLock::new(),
            built: OnceLock::new(),
            optimised: OnceLock::new(),
            is_verbose,
        }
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
        // Use the same cases on each run, so that the result depends only on the code. `cargo test` generates new cases.
        if std::env::var_os(CASES_SEED).is_none() {
            command.env(CASES_SEED, "1");
        }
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
    let mut background = match find_program("nice") {
        Some(nice) => {
            let mut nice = Command::new(nice);
            nice.arg(command.get_program());
            nice
        }
        None => Command::new(command.get_program()),
    };
    background.args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => background.env(name, value),
            None => background.env_remove(name),
        };
    }
    if let Some(folder) = command.get_current_dir() {
        background.current_dir(folder);
    }
    background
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
