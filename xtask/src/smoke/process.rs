//! Child processes with their output in files, and waits with a limit.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    process::{Command, ExitStatus, Stdio},
    time::Duration,
};

use dhlrs_process_testkit::{ChildProcess, TestNode, poll};

use crate::XtaskError;

/// Limit of each wait. The longest one, for the 5,000 writes to the owned store, takes about 1 s on an idle machine.
pub(crate) const WAIT_SECONDS_MAX: u64 = 60;
/// Lines of error output that a message quotes.
const QUOTED_LINES_MAX: usize = 5;

/// A child process. Dropping it kills it with SIGKILL and waits for its end.
#[derive(Debug)]
pub(crate) struct Process {
    child: ChildProcess,
    about: String,
    files: Files,
}

/// The files with the output of one process.
#[derive(Debug, Clone)]
pub(crate) struct Files {
    out: PathBuf,
    err: PathBuf,
}

impl Process {
    /// Starts a command. `about` names it in messages.
    pub(crate) fn start(
        command: &mut Command,
        about: impl Into<String>,
        files: &Files,
    ) -> Result<Self, XtaskError> {
        let about = about.into();
        let child = command
            .stdout(create(&files.out)?)
            .stderr(create(&files.err)?)
            .spawn()
            .map(ChildProcess::from)
            .map_err(|error| XtaskError::new(format!("cannot start {about}: {error}")))?;
        Ok(Self {
            child,
            about,
            files: files.clone(),
        })
    }

    /// Waits for the end of the process.
    pub(crate) fn wait(&mut self) -> Result<ExitStatus, XtaskError> {
        let status = until(|| self.status())?;
        status.ok_or_else(|| self.error(&format!("did not end within {WAIT_SECONDS_MAX} s")))
    }

    /// An error about this process, with its last error output.
    pub(crate) fn error(&self, what: &str) -> XtaskError {
        let errors = self.files.last_errors();
        XtaskError::new(format!("{} {what}{errors}", self.about))
    }

    fn status(&mut self) -> Result<Option<ExitStatus>, XtaskError> {
        self.child
            .try_wait()
            .map_err(|error| XtaskError::new(format!("cannot wait for {}: {error}", self.about)))
    }
}

impl Files {
    /// `NAME.out` and `NAME.err` in this directory.
    pub(crate) fn new(folder: &Path, name: &str) -> Self {
        Self {
            out: folder.join(format!("{name}.out")),
            err: folder.join(format!("{name}.err")),
        }
    }

    /// Starts a node that logs to `NAME.err`, which is emptied first.
    pub(super) fn start_node(&self, command: &mut Command) -> io::Result<TestNode> {
        File::create(&self.err)?;
        TestNode::spawn_logged(command, &self.err)
    }

    /// Standard output so far.
    pub(crate) fn out(&self) -> Result<String, XtaskError> {
        read(&self.out)
    }

    /// Error output so far.
    pub(crate) fn err(&self) -> Result<String, XtaskError> {
        read(&self.err)
    }

    /// The last lines of error output, each on an indented line of its own after a line break.
    pub(crate) fn last_errors(&self) -> String {
        let text = self.err().unwrap_or_else(|error| error.to_string());
        let lines: Vec<&str> = text.lines().collect();
        let name = self.err.file_name().unwrap_or_default().display();
        lines[lines.len().saturating_sub(QUOTED_LINES_MAX)..]
            .iter()
            .map(|line| format!("\n     {name}: {line}"))
            .collect()
    }
}

/// Adds the name of a node to an error about it.
pub(super) fn of_node(name: &str) -> impl Fn(io::Error) -> XtaskError {
    move |error| XtaskError::new(format!("{name}: {error}"))
}

/// Calls `probe` until it returns a value. `None` after `WAIT_SECONDS_MAX`.
pub(crate) fn until<T>(
    probe: impl FnMut() -> Result<Option<T>, XtaskError>,
) -> Result<Option<T>, XtaskError> {
    within(WAIT_SECONDS_MAX, probe)
}

/// Calls `probe` until it returns a value. `None` after so many seconds.
pub(crate) fn within<T>(
    seconds_max: u64,
    mut probe: impl FnMut() -> Result<Option<T>, XtaskError>,
) -> Result<Option<T>, XtaskError> {
    poll(Duration::from_secs(seconds_max), || probe().transpose()).transpose()
}

fn create(path: &Path) -> Result<Stdio, XtaskError> {
    let file = File::create(path).map_err(|error| XtaskError::io("cannot create", path, error))?;
    Ok(file.into())
}

fn read(path: &Path) -> Result<String, XtaskError> {
    let bytes = fs::read(path).map_err(|error| XtaskError::io("cannot read", path, error))?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
