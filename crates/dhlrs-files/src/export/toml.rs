//! Writes TOML.

use dhlrs_bag::Value;
use dhlrs_bag::document::Document;
use serde::ser::{Error, Serialize, Serializer};
use toml::value::Datetime;

use crate::note::ambiguities::shown;

/// The error says why TOML cannot hold the document.
pub(super) fn text(document: &Document) -> Result<String, String> {
    if !matches!(document, Document::Object(members) if !members.is_empty()) {
        return Err("a TOML file needs an object with at least one value".to_owned());
    }
    toml::to_string(&Member("", document)).map_err(|cause| cause.to_string())
}

/// A part of a document, with the nearest key above it.
struct Member<'a>(&'a str, &'a Document);

impl Serialize for Member<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        match self.1 {
            Document::List(items) => out.collect_seq(items.iter().map(|item| Member(self.0, item))),
            Document::Object(members) => out.collect_map(
                members
                    .iter()
                    .map(|(key, member)| (key.as_str(), Member(key, member))),
            ),
            Document::Scalar(Value::Null) => Err(Error::custom(format!(
                "TOML cannot hold the null in {}",
                shown(self.0)
            ))),
            Document::Scalar(Value::Bool(flag)) => out.serialize_bool(*flag),
            Document::Scalar(Value::Int(number)) => out.serialize_i64(*number),
            Document::Scalar(Value::Float(number)) => out.serialize_f64(*number),
            Document::Scalar(Value::Timestamp(time)) => time
                .to_string()
                .parse::<Datetime>()
                .map_err(S::Error::custom)?
                .serialize(out),
            Document::Scalar(value) => out.serialize_str(&value.to_string()),
        }
    }
}
