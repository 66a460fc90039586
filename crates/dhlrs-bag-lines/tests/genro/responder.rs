//! A process that answers line by line: our program, or the reference.

use std::{
    io::{BufRead, BufReader, Write},
    path::{Path, PathBuf},
    process::{Child, ChildStdin, ChildStdout, Command, Stdio},
};

use serde_json::Value;

pub(crate) struct Responder {
    process: Child,
    requests: Option<ChildStdin>,
    replies: BufReader<ChildStdout>,
}

impl Responder {
    /// The Python that has genro-bag, if the test command has made it.
    pub(crate) fn python() -> Option<PathBuf> {
        std::env::var_os("DHLRS_GENRO_PYTHON").map(PathBuf::from)
    }

    /// Starts the reference.
    pub(crate) fn oracle(python: &Path) -> Self {
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/oracle/bag_oracle.py");
        Self::start(Command::new(python).arg(script))
    }

    /// Starts `dhlrs-bag-lines`, which has one empty bag.
    pub(crate) fn ours() -> Self {
        Self::start(&mut Command::new(env!("CARGO_BIN_EXE_dhlrs-bag-lines")))
    }

    pub(crate) fn ask(&mut self, line: &str) -> Value {
        let requests = self.requests.as_mut().expect("it is open");
        writeln!(requests, "{line}").expect("the process reads");
        requests.flush().expect("the process reads");
        let mut reply = String::new();
        self.replies
            .read_line(&mut reply)
            .expect("the process answers");
        serde_json::from_str(&reply).unwrap_or_else(|error| panic!("{line}\n{reply}\n{error}"))
    }

    fn start(command: &mut Command) -> Self {
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.spawn().expect("the process starts");
        let requests = process.stdin.take();
        let replies = BufReader::new(process.stdout.take().expect("it is piped"));
        Self {
            process,
            requests,
            replies,
        }
    }
}

impl Drop for Responder {
    fn drop(&mut self) {
        // Its input ends, and so does it.
        self.requests.take();
        let _ = self.process.wait();
    }
}
