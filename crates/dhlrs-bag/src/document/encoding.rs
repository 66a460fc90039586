//! Encodes a document as a flat sequence of its parts in pre-order, so that the decoder can bound the depth.

use std::fmt;

use dhlrs_path::DEPTH_MAX;
use serde::de::{Error, SeqAccess, Visitor};
use serde::ser::SerializeSeq;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Document, Items, Members, Typing};
use crate::{Text, Value};

/// A list or an object states the number of its children. Each member of an object follows its key.
#[derive(Serialize, Deserialize)]
enum Part<V, K, T> {
    Scalar(V),
    /// The flag is [`Items::is_tuple`].
    List(usize, bool),
    Object(usize, Option<T>),
    Key(K),
}

impl Serialize for Document {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut parts = serializer.serialize_seq(Some(count(self)))?;
        write(self, &mut parts)?;
        parts.end()
    }
}

fn count(document: &Document) -> usize {
    1 + match document {
        Document::Scalar(_) => 0,
        Document::List(items) => items.iter().map(count).sum(),
        Document::Object(members) => members.iter().map(|(_, own)| 1 + count(own)).sum(),
    }
}

fn write<S: SerializeSeq>(document: &Document, parts: &mut S) -> Result<(), S::Error> {
    let push = |parts: &mut S, part: Part<&Value, &Text, &Typing>| parts.serialize_element(&part);
    match document {
        Document::Scalar(value) => push(parts, Part::Scalar(value)),
        Document::List(items) => {
            push(parts, Part::List(items.len(), items.is_tuple))?;
            items.iter().try_for_each(|item| write(item, parts))
        }
        Document::Object(members) => {
            push(
                parts,
                Part::Object(members.len(), members.typing.as_deref()),
            )?;
            members.iter().try_for_each(|(key, member)| {
                push(parts, Part::Key(key))?;
                write(member, parts)
            })
        }
    }
}

impl<'de> Deserialize<'de> for Document {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(Parts)
    }
}

struct Parts;

impl<'de> Visitor<'de> for Parts {
    type Value = Document;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the parts of a document")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut parts: A) -> Result<Document, A::Error> {
        let document = read(&mut parts, 0)?;
        match parts.next_element::<Part<Value, Text, Box<Typing>>>()? {
            None => Ok(document),
            Some(_) => Err(Error::custom("a part follows the document")),
        }
    }
}

fn read<'de, A: SeqAccess<'de>>(parts: &mut A, depth: usize) -> Result<Document, A::Error> {
    if depth > DEPTH_MAX + 1 {
        return Err(Error::custom("the document is nested too deeply"));
    }
    match parts.next_element::<Part<Value, Text, Box<Typing>>>()? {
        Some(Part::Scalar(value)) => Ok(Document::of_value(&value)),
        Some(Part::List(len, is_tuple)) => {
            let items = (0..len).map(|_| read(parts, depth + 1));
            let mut items: Items = items.collect::<Result<_, _>>()?;
            items.is_tuple = is_tuple;
            Ok(Document::List(items))
        }
        Some(Part::Object(len, typing)) => {
            let members =
                (0..len).map(
                    |_| match parts.next_element::<Part<Value, Text, Box<Typing>>>()? {
                        Some(Part::Key(key)) => Ok((key, read(parts, depth + 1)?)),
                        _ => Err(Error::custom("a key is missing")),
                    },
                );
            let mut members: Members = members.collect::<Result<_, _>>()?;
            members.typing = typing;
            Ok(Document::Object(members))
        }
        _ => Err(Error::custom("a value is missing")),
    }
}
