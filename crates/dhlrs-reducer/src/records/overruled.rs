//! A removed record with its overruled edits.

use dhlrs_bag::{Attributes, Bag, Content, Edit, TypedError, Value, marks};
use dhlrs_feed::HomePath;
use dhlrs_path::Path;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Serialize};

use crate::log::rank::Rank;
use crate::records::markers::Editors;

/// A record that one replica has removed while another edited it, as it would be without the removal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RemovedRecord {
    /// The content, with the edits.
    pub content: Content,
    /// The attributes of the record's own bag node.
    pub attributes: Attributes,
    /// Whether the record was in a list or in another record, which a restore must not create in part.
    #[doc(hidden)]
    pub is_inner: bool,
    /// Whether two edits have given one field different values, of which the content has the later.
    #[doc(hidden)]
    pub has_losers: bool,
    /// The files that have lost to another editor's file.
    pub(super) losing_files: Vec<Attributes>,
}

impl RemovedRecord {
    /// Reads the record as a value of a serde type.
    ///
    /// # Errors
    ///
    /// The content is not a `T`.
    pub fn to_type<T: DeserializeOwned>(&self) -> Result<T, TypedError> {
        if let Content::Value(value) = &self.content {
            return value.to_type();
        }
        let mut bag = Bag::new();
        bag.edit(self.to_edit(Path::ROOT))
            .map_err(TypedError::custom)?;
        bag.root().to_type()
    }

    /// Returns the path and the attributes of each attached file, for a record at `path`. A file that has lost to
    /// another editor's file has the path of the record.
    #[must_use]
    pub fn files(&self, path: &Path<'static>) -> Vec<(Path<'static>, Attributes)> {
        let mut files = vec![(path.clone(), self.attributes.clone())];
        if let Content::Branch(branch) = &self.content {
            let mut way = vec![path.clone()];
            for row in branch.rows() {
                way.truncate(usize::from(row.depth) + 1);
                let own = way.last().and_then(|bag| bag.child(&row.label).ok());
                let own = own.unwrap_or_else(|| path.clone());
                files.push((own.clone(), row.attributes.clone()));
                way.push(own);
            }
        }
        files.extend(
            self.losing_files
                .iter()
                .map(|file| (path.clone(), file.clone())),
        );
        files.retain(|(_, attributes)| attributes.get(marks::BLOB).is_some());
        files
    }

    /// Returns the edit that writes the record to any path, with its attributes and files.
    #[must_use]
    pub fn to_edit(&self, path: Path<'static>) -> Edit {
        Edit::Set {
            path,
            content: Some(self.content.clone()),
            attributes: Some(self.attributes.clone()),
            position: None,
            overwrite: false,
        }
    }
}

/// One conflict. This encoding is part of images.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Overruled {
    pub(super) home: HomePath,
    pub(super) editors: Editors,
    /// A null for the removal, the latest value of each editor, and the values that have lost to another editor. Sorted.
    pub(super) values: Vec<(Rank, Value)>,
    pub(super) record: RemovedRecord,
}
