//! The interfaces. Each translates a call into its own requests.

use std::io::Cursor;
use std::time::Duration;

use dhlrs::Position;
use dhlrs_process_testkit::PATIENCE;
use serde_json::{Value as Json, json};

use super::model::View;
use super::rust_document::{RustDocument, tag};
use super::scripts::{self, Script};
use crate::Result;
use crate::client::{Client, Doors, Outcome};
use crate::store::Site;

row!(Interface {
    /// Over a link.
    Rust,
    CommandLine,
    /// `dhlrs transaction`.
    Transaction,
    /// `dhlrs export` and `dhlrs import --replace`.
    Import,
    Http,
    Python,
    JavaScript,
});

/// A step in the words of `conformance/README.md`.
#[derive(Debug)]
pub(super) struct Call {
    pub(super) op: &'static str,
    pub(super) path: String,
    pub(super) value: Json,
    /// The document of which `value` is an edited copy. Null: `value` is new.
    pub(super) base: Json,
    /// The index for `insert` and `move`.
    pub(super) at: usize,
}

impl Call {
    pub(super) fn new(op: &'static str, path: String, value: Json) -> Self {
        Self {
            op,
            path,
            value,
            base: Json::Null,
            at: 0,
        }
    }

    pub(super) fn at(self, at: usize) -> Self {
        Self { at, ..self }
    }

    /// The path of the index `at` in the list of the moved item.
    fn destination(&self) -> String {
        format!("{}.#{}", self.path.rsplit_once('.').unwrap().0, self.at)
    }
}

impl Interface {
    pub(super) fn view(self) -> View {
        match self {
            Self::Rust => View::Rust,
            Self::CommandLine | Self::Transaction | Self::Import => View::Text,
            Self::Http | Self::Python | Self::JavaScript => View::Tagged,
        }
    }

    pub(super) fn has(self, call: &Call) -> bool {
        let value = call.value.to_string();
        match (self, call.op) {
            (Self::Rust, _) if value.contains("$file") => false,
            (Self::Rust | Self::CommandLine, op) => op != "patch",
            (Self::Transaction, op) => ["set", "remove", "insert", "move"].contains(&op),
            (Self::Import, op) => op == "update",
            (Self::Http | Self::Python | Self::JavaScript, _) => true,
        }
    }
}

pub(super) struct Interfaces {
    /// Those that run on this machine.
    pub(super) present: Vec<Interface>,
    pub(super) doors: Doors,
    pub(super) client: Client,
    pub(super) python: Option<Script>,
    pub(super) javascript: Option<Script>,
}

impl Interfaces {
    pub(super) async fn start(site: &Site) -> Result<Self> {
        let doors = site.doors();
        let mut python = None;
        if let Some(interpreter) = scripts::python() {
            python = Script::start(&[&interpreter, "-B"], "client.py", &doors)?;
        }
        let javascript = Script::start(&["node"], "client.mjs", &doors)?;
        let mut present = Interface::ALL.to_vec();
        present.retain(|own| match own {
            Interface::Python => python.is_some(),
            Interface::JavaScript => javascript.is_some(),
            _ => true,
        });
        Ok(Self {
            present,
            doors,
            client: site.client().await?,
            python,
            javascript,
        })
    }

    pub(super) async fn get(&mut self, interface: Interface, path: String) -> Result<Json> {
        Box::pin(self.call(interface, &Call::new("get", path, Json::Null))).await
    }

    /// Returns the document for `get`, and anything for a write.
    pub(super) async fn call(&mut self, interface: Interface, call: &Call) -> Result<Json> {
        match interface {
            Interface::Rust => Box::pin(self.rust(call)).await,
            Interface::Http => Box::pin(self.http(call)).await,
            Interface::Python => self.python.as_mut().unwrap().call(call).await,
            Interface::JavaScript => self.javascript.as_mut().unwrap().call(call).await,
            _ => Box::pin(self.program(interface, call)).await,
        }
    }

    async fn rust(&self, call: &Call) -> Result<Json> {
        let (store, path) = (&self.client.remote, call.path.as_str());
        let value = &RustDocument(call.value.clone());
        match call.op {
            "get" => {
                let found = store
                    .get_into::<RustDocument>(path)
                    .timeout(PATIENCE)
                    .await?;
                return Ok(found.unwrap_or_default().0);
            }
            "set" => _ = store.set_from(path, value).timeout(PATIENCE).await?,
            "save" => {
                _ = store
                    .set_from(path, value)
                    .base(&RustDocument(call.base.clone()))
                    .timeout(PATIENCE)
                    .await?
            }
            "update" => {
                _ = store
                    .update(path, |_| RustDocument(call.value.clone()))
                    .timeout(PATIENCE)
                    .await?
            }
            "remove" => _ = store.remove(path).timeout(PATIENCE).await?,
            "append" => _ = store.append_from(path, value).timeout(PATIENCE).await?,
            "insert" => {
                let position = Position::At(call.at.try_into()?);
                store
                    .append_from(path, value)
                    .position(position)
                    .timeout(PATIENCE)
                    .await?;
            }
            "move" => {
                _ = store
                    .move_to(path, call.destination())
                    .timeout(PATIENCE)
                    .await?
            }
            "attach" => {
                let content = Cursor::new(call.value.as_str().unwrap());
                store.attach(path, content).timeout(PATIENCE).await?;
            }
            _ => {
                let ttl = Duration::from_millis(call.value.as_u64().unwrap());
                store.expire(path, ttl).timeout(PATIENCE).await?;
            }
        }
        Ok(Json::Null)
    }

    async fn program(&self, interface: Interface, call: &Call) -> Result<Json> {
        let store = self.client.remote.address().to_string();
        let at = &*format!("{store}/{}", call.path);
        let (base, to) = (
            call.base.to_string(),
            format!("{store}/{}", call.destination()),
        );
        let (position, ttl) = (format!("at:{}", call.at), format!("{}ms", call.value));
        let file = self.client.file("input").display().to_string();
        let mut input = call.value.to_string();
        let words = match (interface, call.op) {
            (Interface::CommandLine, "get") => vec!["get", at, "--json"],
            (_, "get") => vec!["export", at],
            (Interface::Import, _) => vec!["import", at, "-", "--format=json", "--replace"],
            (Interface::Transaction, op) => {
                let mut step = json!({"op": op, "path": call.path});
                if matches!(op, "set" | "insert") {
                    step["value"] = call.value.clone();
                }
                if matches!(op, "insert" | "move") {
                    step["at"] = call.at.into();
                }
                input = step.to_string();
                vec!["transaction", &store]
            }
            (_, "set") => vec!["set", at, "-", "--type=json"],
            (_, "update") => vec!["set", at, "-", "--type=json", "--update"],
            (_, "save") => vec!["set", at, "-", "--type=json", "--base", &base],
            (_, "remove") => vec!["rm", at],
            (_, "append") => vec!["append", at, "-", "--type=json"],
            (_, "insert") => vec!["append", at, "-", "--type=json", "--position", &position],
            (_, "move") => vec!["mv", at, &to],
            (_, "attach") => {
                input = call.value.as_str().unwrap().to_owned();
                vec!["attach", at, &file]
            }
            _ => vec!["expire", at, &ttl],
        };
        let printed = applied(self.client.output(&self.doors, &words, &input).await?)?;
        Ok(match words[0] {
            // `--json` tags a value that is not inside a bag.
            "get" => without_tags(&serde_json::from_str::<Json>(&printed)?["value"]),
            "export" => serde_json::from_str(&printed)?,
            _ => Json::Null,
        })
    }

    async fn http(&self, call: &Call) -> Result<Json> {
        let value = call.value.to_string();
        let (method, query, body) = match call.op {
            "get" => ("GET", String::new(), String::new()),
            "set" => ("PUT", String::new(), value),
            "update" => ("PUT", "?update".to_owned(), value),
            "save" => (
                "PUT",
                "?base".to_owned(),
                json!({"base": call.base, "value": call.value}).to_string(),
            ),
            "patch" => ("PATCH", String::new(), value),
            "remove" => ("DELETE", String::new(), String::new()),
            "append" => ("POST", String::new(), value),
            "insert" => ("POST", format!("?at={}", call.at), value),
            "move" => ("POST", format!("?move&at={}", call.at), String::new()),
            "attach" => (
                "PUT",
                "?attachment".to_owned(),
                call.value.as_str().unwrap().to_owned(),
            ),
            _ => ("POST", format!("?expire={value}ms"), String::new()),
        };
        let url = format!("/v2/stores/main/{}{query}", call.path.replace('#', "%23"));
        let mut key = String::new();
        if method != "GET" {
            key = format!("Idempotency-Key: {}\r\n", self.client.number());
        }
        let answer = self.doors.answer(method, &url, &key, &body).await?;
        Ok(serde_json::from_str(&applied(answer)?)?)
    }
}

fn applied((outcome, text): (Outcome, String)) -> Result<String> {
    match outcome {
        Outcome::Applied => Ok(text),
        Outcome::Refused(why) => Err(format!("refused: {why}").into()),
    }
}

fn without_tags(json: &Json) -> Json {
    match json {
        Json::Array(items) => items.iter().map(without_tags).collect(),
        _ => tag(json).map_or_else(|| json.clone(), |(_, text)| text.into()),
    }
}
