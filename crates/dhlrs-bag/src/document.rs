//! Documents, and the steps that write them.
//!
//! A step travels as an [`Edit::Document`](crate::Edit::Document). `dhlrs-document` turns it into plain edits.

mod action;
#[cfg(feature = "serde")]
mod encoding;
mod import;
mod items;
#[cfg(feature = "json")]
mod json;
mod members;
#[cfg(feature = "serde")]
mod typed;

use dhlrs_path::DEPTH_MAX;

use crate::fit::check_value;
use crate::{BagNode, EditErrorKind, List, Text, VALUE_BYTES_MAX, Value, marks};
pub use action::{Action, NewItem, Placement};
pub use import::{ColumnRule, ImportForm, ImportMode, ImportPart, ImportRules};
pub use items::Items;
#[cfg(feature = "serde")]
pub(crate) use members::TAGS_MAX;
pub use members::{Form, Members, Typing};

/// A JSON value. It nests at most [`DEPTH_MAX`] deep, which bounds each recursion over it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Document {
    /// A value other than a list.
    Scalar(Value),
    /// The items of a list.
    List(Items),
    /// The members of an object, each with its key.
    Object(Members),
}

impl Document {
    /// The document `null`.
    pub const NULL: Self = Self::Scalar(Value::Null);

    /// Returns the marker that a store replaces with its time. No stored content reads as this marker.
    #[must_use]
    pub fn server_time() -> Self {
        let mut members = Members::default();
        members.typing.get_or_insert_default().form = Form::ServerTime;
        Self::Object(members)
    }

    /// Whether the document is the marker [`server_time`](Self::server_time).
    #[must_use]
    pub fn is_server_time(&self) -> bool {
        let is_marker = |typing: &Typing| typing.form == Form::ServerTime;
        matches!(self, Self::Object(members) if members.typing.as_deref().is_some_and(is_marker))
    }

    /// Returns the document that a reader sees in a bag node.
    #[must_use]
    pub fn of(node: BagNode<'_>) -> Self {
        if let Some(fields) = marks::file_fields(node.value(), node.attributes()) {
            let fields = fields.map(|(name, value)| (name.into(), Self::Scalar(value)));
            return Self::Object(Members::from_iter([(
                marks::FILE.into(),
                Self::Object(Members::from_iter(fields)),
            )]));
        }
        if let Some(value) = node.value() {
            return Self::of_value(value);
        }
        if let Some(items) = marks::items(node) {
            return Self::List(items.into_iter().map(Self::of).collect());
        }
        let members = node.children().map(|child| {
            let key = marks::key_of(child.label(), child.attributes());
            (Text::new(key), Self::of(child))
        });
        Self::Object(members.collect())
    }

    /// Returns the document of a scalar, or of a list of scalars.
    #[must_use]
    pub fn of_value(value: &Value) -> Self {
        match value.as_list() {
            Some(items) => Self::List(items.iter().cloned().map(Self::Scalar).collect()),
            None => Self::Scalar(value.clone()),
        }
    }

    /// Whether the document or one of its parts passes a test.
    pub fn has(&self, test: fn(&Self) -> bool) -> bool {
        test(self)
            || match self {
                Self::Scalar(_) => false,
                Self::List(items) => items.iter().any(|item| item.has(test)),
                Self::Object(members) => members.iter().any(|(_, member)| member.has(test)),
            }
    }

    /// Converts the document to a single value. `None`: the document is neither a scalar nor a flat list.
    #[must_use]
    pub fn into_value(self) -> Option<Value> {
        match self {
            Self::Scalar(value) => Some(value),
            Self::List(items) => {
                let items = Vec::from(items).into_iter().map(Self::into_value);
                List::new(items.collect::<Option<_>>()?)
                    .ok()
                    .map(Value::List)
            }
            Self::Object(_) => None,
        }
    }

    /// Checks the limits that the decoder checks.
    fn check(&self, depth: usize) -> Result<(), EditErrorKind> {
        match self {
            _ if depth > DEPTH_MAX + 1 => Err(EditErrorKind::TooDeep),
            Self::Scalar(value) => check_value(value),
            Self::List(items) => items.iter().try_for_each(|item| item.check(depth + 1)),
            Self::Object(members) => members.iter().try_for_each(|(key, member)| {
                if key.as_str().len() > VALUE_BYTES_MAX {
                    return Err(EditErrorKind::TooLarge);
                }
                member.check(depth + 1)
            }),
        }
    }
}
