//! A process of `dhlrs serve`.

use std::fs::{self, File};
use std::io;
use std::ops::{Deref, DerefMut};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

use crate::{ChildProcess, PATIENCE, ReadyLine, Transcript, logs, poll};

/// Lines of the log that an error quotes.
const QUOTED_LINES_MAX: usize = 20;

/// A running node whose output is recorded. Dropping it sends SIGKILL, and waits for the exit.
///
/// The caller's command sets the program, its arguments and its standard input. Each wait fails after [`PATIENCE`], and its
/// error quotes the end of the log.
#[derive(Debug)]
pub struct TestNode {
    process: ChildProcess,
    output: Transcript,
    errors: Transcript,
    /// The file that receives standard error. `None`: `errors` records it.
    log_file: Option<PathBuf>,
}

#[expect(clippy::missing_errors_doc, reason = "the type describes the errors")]
impl TestNode {
    /// Starts a node, and keeps its log in memory. It does not wait for the node.
    pub fn spawn(command: &mut Command) -> io::Result<Self> {
        Self::launch(command, None, ChildProcess::spawn)
    }

    /// Like [`spawn`](Self::spawn), in a new process group that receives all signals. Appends the log to a file.
    #[cfg(unix)]
    pub fn spawn_group(command: &mut Command, log_file: &Path) -> io::Result<Self> {
        Self::launch(command, Some(log_file), ChildProcess::spawn_group)
    }

    /// Waits until the node announces its first listener.
    pub fn ready(&self) -> io::Result<ReadyLine> {
        self.listener(0)
    }

    /// Waits for the line of standard output with this index, which must announce a listener.
    pub fn listener(&self, index: usize) -> io::Result<ReadyLine> {
        let line = self.output.line(index, PATIENCE);
        line.and_then(|line| line.parse()).map_err(|error| {
            // A node that is exiting has its reason still in the pipe.
            self.errors.await_end(Duration::from_secs(1));
            self.error(&format!("is not ready: {error}"))
        })
    }

    /// Standard output so far.
    #[must_use]
    pub fn output(&self) -> String {
        self.output.text()
    }

    /// Standard error so far. It is complete after [`stop`](Self::stop).
    #[must_use]
    pub fn log(&self) -> String {
        match self.log_file.as_ref().map(fs::read) {
            Some(Ok(bytes)) => String::from_utf8_lossy(&bytes).into_owned(),
            Some(Err(error)) => format!("cannot read the log: {error}"),
            None => self.errors.text(),
        }
    }

    /// Sends a signal such as `-INT`, and waits for the exit.
    pub fn stop(&mut self, signal: &str) -> io::Result<ExitStatus> {
        self.process.signal(signal)?;
        let status = poll(PATIENCE, || self.process.try_wait().transpose());
        let status = status.ok_or_else(|| self.error(&format!("still runs after {signal}")))?;
        self.errors.await_end(PATIENCE);
        status
    }

    /// Sends SIGTERM, and fails unless the node exits with success.
    pub fn terminate(mut self) -> io::Result<()> {
        let status = self.stop("-TERM")?;
        match status.success() {
            true => Ok(()),
            false => Err(self.error(&format!("ended after SIGTERM with {status}"))),
        }
    }

    fn launch(
        command: &mut Command,
        log_file: Option<&Path>,
        spawn: fn(&mut Command) -> io::Result<ChildProcess>,
    ) -> io::Result<Self> {
        let log = match log_file {
            Some(path) => File::options().create(true).append(true).open(path)?.into(),
            None => Stdio::piped(),
        };
        let mut process = spawn(command.stdout(Stdio::piped()).stderr(log))?;
        if let Some(file) = log_file {
            logs::share(process.id(), file);
        }
        Ok(Self {
            output: process.record_output(),
            errors: process.record_errors(),
            log_file: log_file.map(Path::to_owned),
            process,
        })
    }

    fn error(&self, problem: &str) -> io::Error {
        let log = self.log();
        let lines: Vec<&str> = log.lines().collect();
        let end = lines[lines.len().saturating_sub(QUOTED_LINES_MAX)..].join("\n");
        io::Error::other(format!("the node {problem}\n{end}"))
    }
}

impl Deref for TestNode {
    type Target = ChildProcess;

    fn deref(&self) -> &ChildProcess {
        &self.process
    }
}

impl DerefMut for TestNode {
    fn deref_mut(&mut self) -> &mut ChildProcess {
        &mut self.process
    }
}
