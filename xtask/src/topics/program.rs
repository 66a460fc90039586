//! Programs that know nothing of dhlrs: Python with the stock client of each broker.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use serde_json::Value;

use crate::{Workspace, XtaskError, install, workspace::output};

const REQUIREMENTS: [&str; 3] = ["nats-py==2.11.0", "redis==6.4.0", "confluent-kafka==2.12.0"];

/// A Python that has the clients, and the directory of the scripts.
#[derive(Debug)]
pub(crate) struct Python {
    path: PathBuf,
    scripts: PathBuf,
}

/// The state that a program has read from a topic.
#[derive(Debug)]
pub(super) struct Folded {
    /// The newest value of each key.
    pub(super) values: serde_json::Map<String, Value>,
    /// Key and body of each record, in order.
    pub(super) records: Vec<(String, Value)>,
    /// Ids that came more than once.
    pub(super) twice: u64,
}

impl Python {
    /// Makes the environment, or takes the one that was made before.
    pub(crate) fn make(workspace: &Workspace) -> Result<Self, XtaskError> {
        Ok(Self {
            path: install::python(workspace, "brokers", &REQUIREMENTS)?,
            scripts: workspace.root().join("xtask/topics"),
        })
    }

    /// Reads a topic from its beginning.
    pub(super) fn fold(&self, url: &str, topic: &str) -> Result<Folded, XtaskError> {
        let script = self.scripts.join("fold.py");
        let output = output(Command::new(&self.path).arg(script).args([url, topic]))?;
        let wrong = || XtaskError::new(format!("fold.py printed `{output}`"));
        let folded: Value = serde_json::from_str(&output).map_err(|_| wrong())?;
        let parsed = |body: &Value| {
            let text = body.as_str().unwrap_or("null");
            serde_json::from_str(text).unwrap_or(Value::String(format!("no JSON: {text}")))
        };
        let values = folded["values"].as_object().ok_or_else(wrong)?;
        let records = folded["records"].as_array().ok_or_else(wrong)?;
        Ok(Folded {
            values: (values.iter())
                .map(|(key, body)| (key.clone(), parsed(body)))
                .collect(),
            records: (records.iter())
                .map(|record| {
                    (
                        record[0].as_str().unwrap_or_default().to_owned(),
                        parsed(&record[1]),
                    )
                })
                .collect(),
            twice: folded["twice"].as_u64().ok_or_else(wrong)?,
        })
    }

    /// The bytes of a topic in which replicas meet, and those of its newest checkpoint.
    pub(super) fn size(&self, url: &str, topic: &str) -> Result<(u64, u64), XtaskError> {
        self.two_numbers("size.py", &[url, topic])
    }

    /// Checks that a topic has numbered readings in their order. Returns the last number, and the count of duplicates.
    pub(crate) fn order(
        &self,
        url: &str,
        topic: &str,
        paths: u64,
    ) -> Result<(u64, u64), XtaskError> {
        self.two_numbers("order.py", &[url, topic, &paths.to_string()])
    }

    fn two_numbers(&self, script: &str, arguments: &[&str]) -> Result<(u64, u64), XtaskError> {
        let output = output(
            Command::new(&self.path)
                .arg(self.scripts.join(script))
                .args(arguments),
        )?;
        let mut numbers = output.split_whitespace().map(str::parse);
        match (numbers.next(), numbers.next()) {
            (Some(Ok(first)), Some(Ok(second))) => Ok((first, second)),
            _ => Err(XtaskError::new(format!("{script} printed `{output}`"))),
        }
    }

    /// The programs in the manual that import this module, with this broker and this word in place of `shop`.
    pub(super) fn of_manual(
        &self,
        module: &str,
        url: &str,
        topic: &str,
    ) -> Result<Vec<String>, XtaskError> {
        let manual = self.scripts.join("../../docs/guides/brokers.md");
        let text = fs::read_to_string(&manual)
            .map_err(|error| XtaskError::io("cannot read", &manual, error))?;
        let address = url.split("//").last().unwrap_or(url);
        let blocks = text.split("```python\n").skip(1);
        let blocks = blocks.filter_map(|block| block.split("```").next());
        let has_module = |block: &&str| {
            let first = block.lines().next().unwrap_or_default();
            first.ends_with(module)
        };
        let here = |block: &str| block.replace("localhost", address).replace("shop", topic);
        Ok(blocks.filter(has_module).map(here).collect())
    }

    /// Runs a program, and returns what it prints.
    pub(super) fn run(&self, program: &str) -> Result<String, XtaskError> {
        output(Command::new(&self.path).args(["-c", program]))
    }

    /// Sends so many commands, the first one with this number.
    pub(super) fn send(
        &self,
        url: &str,
        topic: &str,
        first: u32,
        count: u32,
    ) -> Result<(), XtaskError> {
        let script = self.scripts.join("send.py");
        let numbers = [first.to_string(), count.to_string()];
        output(
            Command::new(&self.path)
                .arg(script)
                .args([url, topic])
                .args(numbers),
        )
        .map(drop)
    }
}
