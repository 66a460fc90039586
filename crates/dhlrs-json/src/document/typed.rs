//! Converts values of serde types to documents.

use std::collections::BTreeMap;
use std::iter::Peekable;

use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{BagNode, Content, Row, Text, TypedError};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{Document, Old};

impl Document {
    /// # Errors
    ///
    /// Fails like [`Content::from_type`], except that any string can be a key.
    pub fn from_type<T: Serialize + ?Sized>(value: &T) -> Result<Self, TypedError> {
        let mut rows = Content::marked_rows(value)?.into_iter().peekable();
        let top = rows.next();
        top.map_or(Ok(Self::Object(Vec::new())), |top| {
            Self::of_rows(top, &mut rows)
        })
    }

    fn of_rows(
        top: Row,
        rows: &mut Peekable<impl Iterator<Item = Row>>,
    ) -> Result<Self, TypedError> {
        if let Some(value) = &top.value {
            return Ok(Self::of_value(value));
        }
        let mut members = Vec::new();
        while let Some(row) = rows.next_if(|row| row.depth > top.depth) {
            let key = Text::new(marks::key_of(&row.label, &row.attributes));
            members.push((key, Self::of_rows(row, rows)?));
        }
        if Shape::of(&top.attributes) == Some(Shape::List) {
            return Ok(Self::List(
                members.into_iter().map(|(_, item)| item).collect(),
            ));
        }
        match by_key(&members).len() == members.len() {
            true => Ok(Self::Object(members)),
            false => Err(serde::ser::Error::custom("a key appears twice")),
        }
    }
}

/// The content from which the update of a typed value began.
#[derive(Debug)]
pub struct Basis {
    pub(super) old: Old,
    /// The old content as the type sees it.
    pub seen: Document,
    pub(super) see: See,
}

/// Returns stored content as a Rust type sees it. `None`: the content does not have that type.
pub(super) type See = fn(BagNode<'_>) -> Option<Document>;

pub(super) fn see_as<T: Serialize + DeserializeOwned>(node: BagNode<'_>) -> Option<Document> {
    Document::from_type(&node.to_type::<T>().ok()?).ok()
}

impl Basis {
    /// Creates the basis of an update. `value` must have been read from `old`.
    ///
    /// # Errors
    ///
    /// Fails like [`Document::from_type`].
    pub fn new<T: Serialize + DeserializeOwned>(old: Old, value: &T) -> Result<Self, TypedError> {
        Ok(Self {
            old,
            seen: Document::from_type(value)?,
            see: see_as::<T>,
        })
    }

    /// Returns whether deserialising `new` yields `wanted`. This is false if a changed field is stored under a serde
    /// alias: the field would appear twice, or survive its removal.
    pub(super) fn reads(&self, new: BagNode<'_>, wanted: &Document, with_items: bool) -> bool {
        (self.see)(new).is_some_and(|read| !has_more(&read, wanted, with_items))
    }
}

fn has_more(read: &Document, wanted: &Document, with_items: bool) -> bool {
    match (read, wanted) {
        (Document::Object(read), Document::Object(wanted)) => {
            let wanted = by_key(wanted);
            read.iter().any(|(key, read)| {
                wanted
                    .get(key)
                    .is_none_or(|wanted| has_more(read, wanted, with_items))
            })
        }
        (Document::List(read), Document::List(wanted)) if with_items => read
            .iter()
            .zip(wanted)
            .any(|(read, wanted)| has_more(read, wanted, true)),
        _ => false,
    }
}

pub(super) fn by_key(members: &[(Text, Document)]) -> BTreeMap<&Text, &Document> {
    members.iter().map(|(key, member)| (key, member)).collect()
}
