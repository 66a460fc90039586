//! Programs that know nothing of dhlrs: Python with the stock client of each broker.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use crate::XtaskError;

const REQUIREMENTS: [&str; 3] = ["nats-py==2.11.0", "redis==6.4.0", "confluent-kafka==2.12.0"];

/// A Python that has the clients, and the folder of the scripts.
#[derive(Debug)]
pub(super) struct Python {
    path: PathBuf,
    scripts: PathBuf,
}

/// What a program has read of a topic.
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
    pub(super) fn make(folder: &Path, scripts: &Path) -> Result<Self, XtaskError> {
        let python = Self {
            path: folder.join("bin/python"),
            scripts: scripts.to_owned(),
        };
        // Written last, so that a folder that is half made is made again.
        let stamp = folder.join(REQUIREMENTS.join("+"));
        if !stamp.is_file() {
            run(Command::new("python3")
                .args(["-m", "venv", "--clear"])
                .arg(folder))?;
            let install = ["-m", "pip", "install", "--quiet"];
            run(Command::new(&python.path).args(install).args(REQUIREMENTS))?;
            fs::write(&stamp, "").map_err(|error| XtaskError::io("cannot write", &stamp, error))?;
        }
        Ok(python)
    }

    /// Reads a topic from its beginning.
    pub(super) fn fold(&self, url: &str, topic: &str) -> Result<Folded, XtaskError> {
        let script = self.scripts.join("fold.py");
        let output = run(Command::new(&self.path).arg(script).args([url, topic]))?;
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
        let script = self.scripts.join("size.py");
        let output = run(Command::new(&self.path).arg(script).args([url, topic]))?;
        let mut numbers = output.split_whitespace().map(str::parse);
        match (numbers.next(), numbers.next()) {
            (Some(Ok(size)), Some(Ok(checkpoint))) => Ok((size, checkpoint)),
            _ => Err(XtaskError::new(format!("size.py printed `{output}`"))),
        }
    }

    /// The programs in the manual that import this module, with this broker and this word in place of `shop`.
    pub(super) fn of_manual(
        &self,
        module: &str,
        url: &str,
        topic: &str,
    ) -> Result<Vec<String>, XtaskError> {
        let manual = self.scripts.join("../../docs/brokers.md");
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
        run(Command::new(&self.path).args(["-c", program]))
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
        run(Command::new(&self.path)
            .arg(script)
            .args([url, topic])
            .args(numbers))
        .map(drop)
    }
}

fn run(command: &mut Command) -> Result<String, XtaskError> {
    let about = format!("{command:?}");
    let output = command
        .output()
        .map_err(|error| XtaskError::new(format!("cannot run {about}: {error}")))?;
    if !output.status.success() {
        let errors = String::from_utf8_lossy(&output.stderr);
        let errors = errors.trim_end();
        // Python names the exception last.
        let (trace, why) = errors.rsplit_once('\n').unwrap_or(("", errors));
        return Err(XtaskError::new(format!("{about} failed: {why}\n{trace}")));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
