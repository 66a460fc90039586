//! A build of `dhlrs`, and the directory in which its processes run.

use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::Arc;
use std::{env, thread};

use dhlrs_process_testkit::{TestNode, output_with_input};
use tempfile::TempDir;

/// The variable that names a program to test instead of the one that Cargo has built.
pub(crate) const TESTED: &str = "DHLRS_TESTED_PROGRAM";
/// The variable that names the program of a release.
const EARLIER: &str = "DHLRS_EARLIER_PROGRAM";
pub(crate) const ROOT_KEY_FILE: &str = "root.key";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Version {
    Earlier,
    Present,
}

/// Its clones share the directory and the user's key.
#[derive(Debug, Clone)]
pub(crate) struct Program {
    path: PathBuf,
    folder: Arc<Folder>,
}

/// A temporary directory that stays if the test fails.
#[derive(Debug)]
struct Folder(TempDir);

impl Program {
    /// The program of this version, in a new directory.
    pub(crate) fn new(version: Version) -> Self {
        Self {
            path: version.path(),
            folder: Arc::new(Folder(TempDir::with_prefix("dhlrs-proof-").unwrap())),
        }
    }

    /// Uses the present version from now on, in the same directory.
    pub(crate) fn upgrade(&mut self) {
        self.path = Version::Present.path();
    }

    pub(crate) fn folder(&self) -> &Path {
        self.folder.0.path()
    }

    /// Runs a command that has to succeed, and returns its standard output.
    #[track_caller]
    pub(crate) fn run(&self, arguments: &[&str]) -> String {
        self.run_on(arguments, "")
    }

    /// Like [`Program::run`], with this standard input.
    #[track_caller]
    pub(crate) fn run_on(&self, arguments: &[&str], input: &str) -> String {
        match self.try_run(arguments, input) {
            Ok(output) => output,
            Err(errors) => panic!("`dhlrs {}` has failed: {errors}", arguments.join(" ")),
        }
    }

    /// The standard output of a command that succeeds, or the standard error of one that fails.
    pub(crate) fn try_run(&self, arguments: &[&str], input: &str) -> Result<String, String> {
        let output = output_with_input(&mut self.command(arguments), input.as_bytes());
        text_of(output.unwrap())
    }

    /// Makes [`ROOT_KEY_FILE`], and returns the kind of store that it governs.
    pub(crate) fn rooted_kind(&self) -> String {
        let key = self.run(&["key", "--identity", ROOT_KEY_FILE]);
        format!("replicated,root={}", key.trim())
    }

    /// Starts `dhlrs serve`, and does not wait for it.
    pub(crate) fn serve(&self, arguments: &[&str]) -> TestNode {
        let mut command = self.command(&["serve"]);
        // The node then ends with this process, however that ends.
        command.args(arguments).arg("--until-stdin-ends");
        TestNode::spawn(&mut command).unwrap()
    }

    /// A command whose three streams are pipes.
    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.path);
        command
            .args(arguments)
            .env("DHLRS_IDENTITY", self.folder().join("client.key"))
            .current_dir(self.folder())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command
    }
}

impl Version {
    fn path(self) -> PathBuf {
        let path = match self {
            Self::Earlier => env::var_os(EARLIER).expect(EARLIER),
            Self::Present => env::var_os(TESTED).unwrap_or(env!("CARGO_BIN_EXE_dhlrs").into()),
        };
        path.into()
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        if thread::panicking() {
            self.0.disable_cleanup(true);
            println!("the data is in {}", self.0.path().display());
        }
    }
}

/// The standard output of a process that has succeeded, or the standard error of one that has failed.
pub(crate) fn text_of(output: Output) -> Result<String, String> {
    if output.status.success() {
        return Ok(String::from_utf8(output.stdout).unwrap());
    }
    Err(String::from_utf8_lossy(&output.stderr).into_owned())
}
