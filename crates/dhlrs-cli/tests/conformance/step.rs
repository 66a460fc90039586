//! A step of a case, and its outcome.

use serde::Deserialize;
use serde_json::{Value as Json, json};

pub(crate) type Outcome = Result<Json, Failure>;

#[derive(Debug, Deserialize)]
pub(crate) struct Failure {
    pub(crate) kind: String,
    pub(crate) message: String,
}

impl Failure {
    /// Parses an error of HTTP or of the command line.
    pub(crate) fn parse(text: &str) -> Self {
        let answer: Json = serde_json::from_str(text).unwrap_or_default();
        Self::deserialize(&answer["error"]).unwrap_or_else(|_| Self {
            kind: "bad_answer".to_owned(),
            message: text.to_owned(),
        })
    }

    /// The result of a read that has failed.
    pub(crate) fn null_if_missing(self) -> Outcome {
        (self.kind == "missing").then_some(Json::Null).ok_or(self)
    }
}

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Op {
    Get,
    GetAt,
    SetRevision,
    Set,
    Update,
    Patch,
    Append,
    Insert,
    Move,
    Remove,
    Transaction,
    Query,
    Labels,
    More,
    RemoveWhere,
    Attach,
    Fetch,
    Describe,
    Resave,
    Expire,
    HasDeadline,
    Lock,
    HoursLeft,
    SetDecimal,
    SetTime,
    SetValue,
    Import,
    Export,
    Sync,
    Part,
    Meet,
    Save,
    Restore,
    Dismiss,
    Removed,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Step {
    pub(crate) op: Op,
    #[serde(default)]
    pub(crate) path: String,
    #[serde(default)]
    pub(crate) value: Json,
    #[serde(flatten)]
    pub(crate) options: Json,
}

impl Step {
    pub(crate) fn option(&self, name: &str) -> Option<String> {
        self.options.get(name).map(text)
    }

    /// The names and values of those options that the step has.
    pub(crate) fn given(&self, names: &[&'static str]) -> Vec<(&'static str, String)> {
        names
            .iter()
            .filter_map(|name| Some((*name, self.option(name)?)))
            .collect()
    }

    /// The result of a step with `gives`. `None`: the step has its usual result.
    pub(crate) fn fact(
        &self,
        changed: impl Into<Json>,
        kinds: impl IntoIterator<Item = impl Into<Json>>,
    ) -> Option<Json> {
        Some(match self.option("gives")?.as_str() {
            "changed" => changed.into(),
            _ => Json::from_iter(kinds),
        })
    }

    /// The value of `set_decimal` as a document.
    pub(crate) fn decimal(&self) -> String {
        json!({"$dec": self.value}).to_string()
    }

    /// The value of `set_time` as a document.
    pub(crate) fn timed(&self) -> String {
        let mut document = self.value.clone();
        document["at"] = json!({"$dt": "now"});
        document.to_string()
    }

    /// The argument of `expire` as a word.
    pub(crate) fn ttl(&self) -> String {
        self.value
            .as_u64()
            .map_or_else(|| "never".to_owned(), |ms| format!("{ms}ms"))
    }

    /// The list to which an item moves.
    pub(crate) fn destination(&self) -> String {
        self.option("to")
            .unwrap_or_else(|| self.path.rsplit_once('.').unwrap().0.to_owned())
    }

    /// The steps of a transaction, or those that do the work of a patch.
    pub(crate) fn edits(&self) -> Vec<Json> {
        match self.op {
            Op::Patch => patch_steps(&self.path, &self.value),
            _ => self.value.as_array().unwrap().clone(),
        }
    }

    /// The result of `query` or `labels`, from rows with `label` and `value`.
    pub(crate) fn column(&self, rows: &[Json]) -> Json {
        let field = if self.op == Op::Labels {
            "label"
        } else {
            "value"
        };
        rows.iter().map(|row| row[field].clone()).collect()
    }
}

/// A string without its quotes, or other JSON as it is.
pub(crate) fn text(value: &Json) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}

/// The result of `hours_left`.
pub(crate) fn hours(ms: Option<u64>) -> Json {
    ms.map(|ms| ms.div_ceil(3_600_000)).into()
}

pub(crate) fn last_label(path: &str) -> &str {
    path.rsplit('.').next().unwrap()
}

fn patch_steps(path: &str, patch: &Json) -> Vec<Json> {
    match patch {
        Json::Null => vec![json!({"op": "remove", "path": path})],
        Json::Object(fields) => fields
            .iter()
            .flat_map(|(key, field)| patch_steps(&format!("{path}.{key}"), field))
            .collect(),
        value => vec![json!({"op": "set", "path": path, "value": value})],
    }
}
