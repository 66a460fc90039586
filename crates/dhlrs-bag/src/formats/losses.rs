//! Data that a format dropped or represented differently, with the paths of the first occurrences.

use std::fmt;

use dhlrs_path::Path;

use crate::{Label, branch::RowRef};

/// The maximum number of losses that [`Losses`] lists with their paths. Further losses are only counted.
pub const LOSSES_LISTED_MAX: usize = 32;

/// The parts of a tree that a written document lacks.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Losses {
    /// The number of omitted attributes.
    pub attributes: u64,
    /// The number of omitted resolvers.
    pub resolvers: u64,
    /// The number of values and attributes written as strings, without their type.
    pub values: u64,
    /// The number of strings in which characters were replaced because the format cannot represent them.
    pub characters: u64,
    /// The first [`LOSSES_LISTED_MAX`] losses. The list also reports changes of representation that lose no data, up to
    /// the same limit for each kind. These changes are not included in the counts.
    pub first: Vec<Loss>,
}

/// Something that a written document omits or represents differently.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Loss {
    /// The node's path, relative to the root of the document.
    pub path: Path<'static>,
    /// The kind of the loss.
    pub kind: LossKind,
}

/// The kinds of [`Loss`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum LossKind {
    /// An attribute is left out.
    Attribute,
    /// The resolver is left out.
    Resolver,
    /// The value or an attribute was written as a string, and lost its type.
    Type,
    /// Characters were replaced by U+FFFD.
    Characters,
    /// A change of representation: the bag was written as an object, although it looks like a keyed list. Each record's
    /// label equals one of the record's fields.
    Keyed,
    /// A change of representation: the element name differs from the label, because no namespace is declared for the
    /// label's prefix.
    Element,
    /// A change of representation: the node will get a different label when the document is read back.
    Label,
    /// White space was added beside text.
    Space,
    /// A change of representation: the record's key field does not equal its label, so the parent bag is written as an
    /// object instead of a list.
    Unkeyed,
}

impl LossKind {
    /// Returns whether this kind only changes the representation, without losing data.
    pub const fn is_change(self) -> bool {
        matches!(
            self,
            Self::Keyed | Self::Element | Self::Label | Self::Space | Self::Unkeyed
        )
    }
}

impl Losses {
    /// Whether the document was written without losses or changes.
    pub fn is_empty(&self) -> bool {
        let counted = self.attributes + self.resolvers + self.values + self.characters;
        counted == 0 && self.first.is_empty()
    }

    /// Records a change of representation.
    #[cold]
    pub(super) fn list(&mut self, kind: LossKind, path: impl FnOnce() -> Path<'static>) {
        let listed = self.first.iter().filter(|loss| loss.kind == kind).count();
        if listed < LOSSES_LISTED_MAX {
            self.first.push(Loss { path: path(), kind });
        }
    }

    #[inline]
    pub(super) fn add(&mut self, kind: LossKind, count: u64, path: impl FnOnce() -> Path<'static>) {
        if count > 0 {
            self.count(kind, count, path);
        }
    }

    #[cold]
    fn count(&mut self, kind: LossKind, count: u64, path: impl FnOnce() -> Path<'static>) {
        let counter = match kind {
            LossKind::Attribute => &mut self.attributes,
            LossKind::Resolver => &mut self.resolvers,
            LossKind::Type => &mut self.values,
            LossKind::Characters => &mut self.characters,
            _ => return self.list(kind, path),
        };
        *counter += count;
        let listed = self.first.iter().filter(|loss| !loss.kind.is_change());
        if listed.count() < LOSSES_LISTED_MAX {
            self.first.push(Loss { path: path(), kind });
        }
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = match self.kind {
            LossKind::Attribute => "attributes are left out",
            LossKind::Resolver => "the resolver is left out",
            LossKind::Type => "the type is lost",
            LossKind::Characters => "characters were replaced",
            LossKind::Keyed => {
                "it is written as an object, with the label of each record in a field"
            }
            LossKind::Element => "its XML element has a name that differs from its label",
            LossKind::Label => "it will get a different label when the file is read back",
            LossKind::Space => "white space was added",
            LossKind::Unkeyed => "the key field is missing or differs from the label",
        };
        match self.path.is_root() {
            true => write!(f, "the top: {what}"),
            false => write!(f, "{}: {what}", self.path),
        }
    }
}

/// The open bags of a writer.
#[derive(Debug, Default)]
pub(super) struct Trail {
    above: Vec<Label>,
}

impl Trail {
    /// Records the next row. A caller that uses only [`Trail::path_of`] may skip rows that are not bags.
    pub(super) fn row(&mut self, row: RowRef<'_>) {
        self.above.truncate(usize::from(row.depth));
        self.above.push(row.label.clone());
    }

    /// Returns the path of the next row.
    pub(super) fn path_of(&self, row: RowRef<'_>) -> Path<'static> {
        let above = self.above.iter().take(usize::from(row.depth));
        Path::from_labels(above.chain([row.label])).unwrap_or_default()
    }

    /// Returns the path of the last row.
    #[cfg(feature = "xml")]
    pub(super) fn path(&self) -> Path<'static> {
        // Within the limits of a tree, these labels form a path. Beyond the limits, no location is reported.
        Path::from_labels(&self.above).unwrap_or_default()
    }
}
