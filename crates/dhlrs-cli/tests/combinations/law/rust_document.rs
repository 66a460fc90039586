//! A Rust type for any document. `serde_json::Value` alone has no bytes, decimals or times.

use std::fmt;

use dhlrs_bag::{Decimal, Timestamp};
use serde::de::{MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Value as Json, json};

use super::changes::BYTES;

/// Writes each tagged value as the Rust type of its tag. Of these types, serde reads only bytes as such.
#[derive(Clone, Default)]
pub(super) struct RustDocument(pub(super) Json);

/// The type tag of an object, and its text.
pub(super) fn tag(json: &Json) -> Option<(&'static str, &str)> {
    ["$dec", "$dt", "$b64"]
        .into_iter()
        .find_map(|tag| Some((tag, json.get(tag)?.as_str()?)))
}

impl Serialize for RustDocument {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match (tag(&self.0), &self.0) {
            (Some(("$dec", text)), _) => text.parse::<Decimal>().unwrap().serialize(to),
            (Some(("$dt", text)), _) => text.parse::<Timestamp>().unwrap().serialize(to),
            (Some((_, text)), _) => {
                to.serialize_bytes(BYTES.iter().find(|own| own.1 == text).unwrap().0)
            }
            (_, Json::Array(items)) => to.collect_seq(items.iter().cloned().map(Self)),
            (_, Json::Object(fields)) => {
                to.collect_map(fields.iter().map(|(key, field)| (key, Self(field.clone()))))
            }
            (_, scalar) => scalar.serialize(to),
        }
    }
}

impl<'de> Deserialize<'de> for RustDocument {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(AnyPart).map(Self)
    }
}

struct AnyPart;

impl<'de> Visitor<'de> for AnyPart {
    type Value = Json;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a part of a document")
    }

    fn visit_unit<E>(self) -> Result<Json, E> {
        Ok(Json::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Json, E> {
        Ok(value.into())
    }

    fn visit_i64<E>(self, value: i64) -> Result<Json, E> {
        Ok(value.into())
    }

    fn visit_f64<E>(self, value: f64) -> Result<Json, E> {
        Ok(value.into())
    }

    fn visit_str<E>(self, value: &str) -> Result<Json, E> {
        Ok(value.into())
    }

    fn visit_bytes<E>(self, value: &[u8]) -> Result<Json, E> {
        Ok(json!({"$b64": BYTES.iter().find(|own| own.0 == value).unwrap().1}))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Json, A::Error> {
        let items = std::iter::from_fn(|| items.next_element().transpose());
        items
            .map(|item| item.map(|RustDocument(item)| item))
            .collect()
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Json, A::Error> {
        let fields = std::iter::from_fn(|| fields.next_entry::<String, _>().transpose());
        fields
            .map(|field| field.map(|(key, RustDocument(field))| (key, field)))
            .collect()
    }
}
