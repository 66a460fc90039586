//! Programs that know nothing of dhlrs: Python with the stock client of each broker.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Map, Value as Json};

use crate::program::text_of;

const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/proofs/topics/scripts");

/// A Python that has the clients.
#[derive(Debug)]
pub(crate) struct Python(PathBuf);

/// The state that a program has read from a topic.
#[derive(Debug)]
pub(super) struct Folded {
    /// The newest value of each key.
    pub(super) values: Map<String, Json>,
    /// Key and body of each record, in order.
    pub(super) records: Vec<(String, Json)>,
    /// The number of ids that came more than once.
    pub(super) twice: u64,
}

impl Python {
    /// The environment that `cargo xtask topics` has made in the target directory.
    pub(super) fn find(target: &Path) -> Option<Self> {
        let path = target.join("brokers-venv/bin/python");
        path.is_file().then_some(Self(path))
    }

    /// Reads a topic from its beginning. The topic of a broker that has just started may not answer yet.
    pub(super) fn fold(&self, url: &str, topic: &str) -> Result<Folded, String> {
        let folded: Json = self.script("fold.py", &[url, topic])?.parse().unwrap();
        let parsed = |body: &Json| {
            let text = body.as_str().unwrap_or("null");
            text.parse()
                .unwrap_or(Json::String(format!("no JSON: {text}")))
        };
        let values = folded["values"].as_object().unwrap().iter();
        let records = folded["records"].as_array().unwrap().iter();
        let key_of = |record: &Json| record[0].as_str().unwrap_or_default().to_owned();
        Ok(Folded {
            values: values
                .map(|(key, body)| (key.clone(), parsed(body)))
                .collect(),
            records: records
                .map(|record| (key_of(record), parsed(&record[1])))
                .collect(),
            twice: folded["twice"].as_u64().unwrap(),
        })
    }

    /// The bytes of a topic in which replicas meet, and those of its newest checkpoint.
    pub(super) fn size(&self, url: &str, topic: &str) -> (u64, u64) {
        self.two_numbers("size.py", &[url, topic])
    }

    /// Checks that a topic has numbered readings in their order. Returns the last number, and the count of duplicates.
    pub(crate) fn order(&self, url: &str, topic: &str, paths: u64) -> (u64, u64) {
        self.two_numbers("order.py", &[url, topic, &paths.to_string()])
    }

    /// Sends so many commands, the first one with this number.
    pub(super) fn send(&self, url: &str, topic: &str, first: usize, count: usize) {
        let arguments = [url, topic, &first.to_string(), &count.to_string()];
        self.script("send.py", &arguments).unwrap();
    }

    /// Creates a NATS topic with the messages of a file that `messages.py` has saved.
    pub(super) fn publish_saved(&self, url: &str, topic: &str, file: &str) {
        self.script("messages.py", &["publish", url, topic, file])
            .unwrap();
    }

    /// Runs a program. Returns its standard output, or its standard error if it fails.
    pub(super) fn run(&self, program: &str) -> Result<String, String> {
        text_of(self.command().args(["-c", program]).output().unwrap())
    }

    fn two_numbers(&self, script: &str, arguments: &[&str]) -> (u64, u64) {
        let output = self.script(script, arguments).unwrap();
        let (first, second) = output.trim().split_once(' ').unwrap();
        (first.parse().unwrap(), second.parse().unwrap())
    }

    fn script(&self, name: &str, arguments: &[&str]) -> Result<String, String> {
        let mut command = self.command();
        command.arg(Path::new(SCRIPTS).join(name)).args(arguments);
        text_of(command.output().unwrap())
    }

    fn command(&self) -> Command {
        let mut command = Command::new(&self.0);
        // Leaves no `__pycache__` in the checkout.
        command.arg("-B");
        command
    }
}
