//! The same work in loro, yrs and automerge, measured by the program `bench/peers` of this repository.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{ChildStdin, ChildStdout, Command, Stdio};

use dhlrs_process_testkit::ChildProcess;

/// The command that builds the comparison program.
const BUILD: &str = "cargo build --release --manifest-path bench/peers/Cargo.toml";

/// The libraries, as the comparison program names them.
pub(crate) const PEERS: [&str; 3] = ["loro", "yrs", "automerge"];

/// The least that each peer took, by measure: nanoseconds or bytes.
pub(crate) type Figures = BTreeMap<(&'static str, String), f64>;

/// The program, and what it has said.
pub(crate) struct Peers {
    _process: ChildProcess,
    questions: ChildStdin,
    answers: BufReader<ChildStdout>,
    figures: Figures,
}

impl Peers {
    /// Builds the program, which takes some minutes the first time, and starts it.
    ///
    /// # Errors
    ///
    /// Why there is nothing to compare with, and what to do about it.
    pub(crate) fn start() -> Result<Self, String> {
        let manifest = Path::new(env!("CARGO_MANIFEST_DIR")).join("peers/Cargo.toml");
        let built = Command::new(env!("CARGO"))
            .args(["build", "--release", "--locked", "--manifest-path"])
            .arg(&manifest)
            .env_remove("CARGO_TARGET_DIR")
            .status();
        if !built.is_ok_and(|status| status.success()) {
            return Err(format!("their program does not build; `{BUILD}` adds it"));
        }
        let program = manifest.with_file_name("target/release/dhlrs-peers");
        let failed =
            |error: std::io::Error| format!("{}: {error}; try `{BUILD}`", program.display());
        let mut child = Command::new(&program)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .map_err(failed)?;
        let pipes = child.stdin.take().zip(child.stdout.take());
        let (questions, answers) = pipes.ok_or("no pipe to their program")?;
        Ok(Self {
            _process: child.into(),
            questions,
            answers: BufReader::new(answers),
            figures: Figures::new(),
        })
    }

    /// Finishes the comparison and returns its figures.
    pub(crate) fn into_figures(self) -> Figures {
        self.figures
    }

    /// Has them do something with these sets, and keeps the least that they took for each measure of the answer.
    ///
    /// # Errors
    ///
    /// When the program has ended.
    pub(crate) fn take(
        &mut self,
        told: &str,
        measures: &[&'static str],
        sets: &[(&str, i64)],
    ) -> Result<(), String> {
        let failed = |error: std::io::Error| format!("their program has ended: {error}");
        let lines = sets.iter().map(|(path, value)| format!("{path} {value}\n"));
        let question = format!("{told}\n{}\n", lines.collect::<String>());
        self.questions
            .write_all(question.as_bytes())
            .and_then(|()| self.questions.flush())
            .map_err(failed)?;
        loop {
            let mut answer = String::new();
            let length = self.answers.read_line(&mut answer).map_err(failed)?;
            let mut words = answer.split_whitespace();
            let Some(peer) = words.next() else {
                return match length {
                    0 => Err("their program has ended".to_owned()),
                    _ => Ok(()),
                };
            };
            for (measure, figure) in measures.iter().zip(words) {
                let figure: f64 = figure
                    .parse()
                    .map_err(|_| format!("{answer}: no figures"))?;
                let least = self.figures.entry((measure, peer.to_owned()));
                let least = least.or_insert(f64::INFINITY);
                *least = least.min(figure);
            }
        }
    }
}
