//! The clients for Python and JavaScript, each in a process that answers one line for each line.

use std::path::Path;
use std::process::Stdio;

use dhlrs_broker_testkit::{skip, skip_without};
use dhlrs_process_testkit::PATIENCE;
use serde_json::{Value as Json, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};

use super::interfaces::Call;
use crate::Result;
use crate::client::Doors;
use crate::store::TOKEN;

pub(super) struct Script {
    process: Child,
    answers: Lines<BufReader<ChildStdout>>,
}

impl Script {
    /// `None`: the interpreter is not installed.
    pub(super) fn start(interpreter: &[&str], file: &str, doors: &Doors) -> Result<Option<Self>> {
        if skip_without(&interpreter[..1]) {
            return Ok(None);
        }
        let root = Path::new(env!("CARGO_MANIFEST_DIR"));
        let mut process = Command::new(interpreter[0])
            .args(&interpreter[1..])
            .arg(root.join("tests/combinations/law").join(file))
            .args([&format!("http://{}", doors.http), TOKEN])
            .env("PYTHONPATH", root.join("../../clients/python/src"))
            .env("PYTHONUTF8", "1")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()?;
        let answers = BufReader::new(process.stdout.take().unwrap()).lines();
        Ok(Some(Self { process, answers }))
    }

    pub(super) async fn call(&mut self, call: &Call) -> Result<Json> {
        let line = json!({"op": call.op, "path": call.path, "value": call.value, "base": call.base, "at": call.at});
        self.send(&line).await
    }

    pub(super) async fn send(&mut self, line: &Json) -> Result<Json> {
        let input = self.process.stdin.as_mut().unwrap();
        input.write_all(format!("{line}\n").as_bytes()).await?;
        let answer = tokio::time::timeout(PATIENCE, self.answers.next_line()).await??;
        let answer = answer.ok_or("the script has failed")?;
        // The clients spell a time with all its digits.
        Ok(serde_json::from_str(&answer.replace(".000000000Z", "Z"))?)
    }
}

/// Returns an interpreter that has the libraries of the client. A test installs nothing.
pub(super) fn python() -> Option<String> {
    let python = std::env::var("DHLRS_VENVS")
        .ok()
        .map(|folder| format!("{folder}/scripts-venv/bin/python"))
        .filter(|python| Path::new(python).is_file());
    if python.is_none() {
        skip(
            "Python is left out: set DHLRS_VENVS to the target directory after `cargo xtask test --only scripts`",
        );
    }
    python
}
