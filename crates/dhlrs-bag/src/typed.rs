//! Typed access: values of any serde type, read from a tree and written to it.

use dhlrs_path::{Path, Query};
use serde::{Serialize, de::DeserializeOwned};

use crate::document::{Action, Document, Placement};
use crate::{Bag, BagNode, Content, Edit, Tree, Value};

mod error;
mod keys;
mod reader;
mod refused;
mod scalars;
mod server_time;
mod writer;

pub use error::{TypedError, TypedErrorKind};
pub use server_time::ServerTime;

impl Tree {
    /// Deserializes the content at a path into a serde type. Returns `None` if nothing exists at the path.
    ///
    /// A bag can be read as a struct, as a map, or as a sequence, which ignores the labels. A List is read as a
    /// sequence, and Null as `None` or a unit. An enum is read from a Text with the variant's name, or from a bag whose
    /// only child has that name as its label and holds the variant's content. [`Value`](crate::Value),
    /// [`Timestamp`](crate::Timestamp) and [`Decimal`](crate::Decimal) are read unchanged. Other target types receive a
    /// Timestamp or a Decimal as a string. For flattened fields, untagged enums and internally tagged enums, serde
    /// reads the data before it knows the target type. In these three cases, a bag whose children are labelled `0`, `1`
    /// … is read as a sequence, and fields of type `Value` are not supported. `path?a` reads the attribute `a`;
    /// otherwise attributes are ignored.
    ///
    /// # Errors
    ///
    /// Fails if the content does not match `T`. The error reports the path and the expected type.
    pub fn get_as<T: DeserializeOwned>(&self, path: &str) -> Result<Option<T>, TypedError> {
        let parsed = Path::parse(path).map_err(TypedError::of_path)?;
        let Some(node) = self.node(&parsed) else {
            return Ok(None);
        };
        match parsed.query() {
            None => node.to_type().map(Some),
            Some(Query::Names(mut names)) => {
                let (Some(name), None) = (names.next(), names.next()) else {
                    return Err(TypedError::many_attributes(&parsed));
                };
                let value = node.attribute(&name).cloned();
                value
                    .map(|value| value.to_type::<T>())
                    .transpose()
                    .map_err(|error| error.at(&parsed))
            }
            Some(Query::All) => Err(TypedError::many_attributes(&parsed)),
        }
    }
}

impl BagNode<'_> {
    /// Returns the node's visible content, as a value of a serde type; see [`Tree::get_as`].
    ///
    /// # Errors
    /// As [`Tree::get_as`].
    pub fn to_type<T: DeserializeOwned>(&self) -> Result<T, TypedError> {
        T::deserialize(reader::NodeReader::new(*self)).map_err(|error| error.at(&self.path()))
    }
}

impl Value {
    /// Deserializes the scalar or list into a serde type.
    ///
    /// # Errors
    /// Fails if the value does not match `T`. The error's path is the root.
    pub fn to_type<T: DeserializeOwned>(&self) -> Result<T, TypedError> {
        T::deserialize(reader::ValueReader::new(self))
    }
}

/// The typing of each struct and variant, by the index of its row.
pub(crate) type Typings = std::collections::BTreeMap<usize, Box<crate::document::Typing>>;

impl Content {
    /// Serializes a value into content that [`Tree::get_as`] can read back.
    ///
    /// A sequence of at most [`LIST_ITEMS_MAX`](crate::LIST_ITEMS_MAX) scalars becomes a List. Any other sequence
    /// becomes a bag with the labels `0`, `1` …. Maps keep the order in which they are iterated. An integer above
    /// `i64::MAX` becomes a Decimal, and is read back as an integer.
    ///
    /// # Errors
    ///
    /// Fails if an integer exceeds 64 bits, if a key is not a valid label, or if the value exceeds the depth or size
    /// limit of a branch.
    pub fn from_type<T: Serialize + ?Sized>(value: &T) -> Result<Self, TypedError> {
        writer::content(value)
    }

    /// Converts a value to rows: one for the value itself, then one for each descendant. Reserved attributes mark the
    /// lists, and store keys that are not valid labels. Labels may repeat.
    pub(crate) fn marked_rows<T: Serialize + ?Sized>(
        value: &T,
    ) -> Result<(Vec<crate::Row>, Typings), TypedError> {
        writer::rows(value, true)
    }
}

impl Edit {
    /// Like [`Edit::set`], for a value of a serde type. The store keeps the files, attributes and TTLs of the fields and
    /// items that stay.
    ///
    /// # Errors
    /// The errors of [`Content::from_type`], with the path of the part that cannot be written. Any string can be a key.
    pub fn set_from<T: Serialize + ?Sized>(
        path: Path<'static>,
        value: &T,
    ) -> Result<Self, TypedError> {
        let document = Document::from_type(value).map_err(|error| error.below(&path))?;
        let placement = Placement {
            is_typed: true,
            ..Placement::default()
        };
        Ok(Self::document(path, Action::Set(document, placement)))
    }
}

impl Bag {
    /// Writes a value of a serde type to a path: a struct or a map as a branch, which replaces the earlier content. See
    /// [`Content::from_type`].
    ///
    /// # Errors
    /// The errors of [`Content::from_type`], with the path of the part that cannot be written, and the errors of
    /// [`Bag::set`].
    pub fn set_from<T: Serialize + ?Sized>(
        &mut self,
        path: &str,
        value: &T,
    ) -> Result<(), TypedError> {
        let parsed = Path::parse(path).map_err(TypedError::of_path)?;
        let content = Content::from_type(value).map_err(|error| error.below(&parsed))?;
        self.set(path, content)
            .map_err(|cause| TypedError::refused(cause).at(&parsed))
    }
}
