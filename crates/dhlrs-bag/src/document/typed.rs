//! Converts values of serde types to documents.

use std::collections::BTreeSet;
use std::iter::Peekable;

use serde::Serialize;

use super::{Document, Form, Items, Members};
use crate::marks::{self, Shape};
use crate::typed::Typings;
use crate::{Content, Row, Text, TypedError};

impl Document {
    /// Converts a value of a serde type.
    ///
    /// # Errors
    ///
    /// Fails like [`Content::from_type`], except that any string can be a key.
    pub fn from_type<T: Serialize + ?Sized>(value: &T) -> Result<Self, TypedError> {
        let (rows, mut typings) = Content::marked_rows(value)?;
        let mut rows = rows.into_iter().enumerate().peekable();
        let top = rows.next();
        top.map_or(Ok(Self::Object(Members::default())), |top| {
            Self::of_rows(top, &mut rows, &mut typings)
        })
    }

    fn of_rows(
        (index, top): (usize, Row),
        rows: &mut Peekable<impl Iterator<Item = (usize, Row)>>,
        typings: &mut Typings,
    ) -> Result<Self, TypedError> {
        let typing = typings.remove(&index);
        let is_tuple = (typing.as_ref()).is_some_and(|typing| typing.form == Form::Tuple);
        let list = |mut items: Items| {
            items.is_tuple = is_tuple;
            Self::List(items)
        };
        if let Some(value) = &top.value {
            return Ok(match Self::of_value(value) {
                Self::List(items) => list(items),
                scalar => scalar,
            });
        }
        let mut members = Members::default();
        members.typing = typing;
        while let Some((index, row)) = rows.next_if(|(_, row)| row.depth > top.depth) {
            let key = Text::new(marks::key_of(&row.label, &row.attributes));
            members.push((key, Self::of_rows((index, row), rows, typings)?));
        }
        if Shape::of(&top.attributes) == Some(Shape::List) {
            return Ok(list(members.into_iter().map(|(_, item)| item).collect()));
        }
        if BTreeSet::from_iter(members.iter().map(|(key, _)| key)).len() < members.len() {
            return Err(serde::ser::Error::custom("a key appears twice"));
        }
        Ok(Self::Object(members))
    }
}
