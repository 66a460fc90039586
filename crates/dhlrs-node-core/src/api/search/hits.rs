//! The result of a search.

use dhlrs_bag::formats::text_to_json;
use dhlrs_bag::{Attributes, BranchBuilder, Content};
use dhlrs_json::document::{content_json, last_label, record_json};
use dhlrs_path::{Path, StoreName};
use dhlrs_wire::{Note, ReadRow, Refusal, RefusalKind, Revision};
use serde::de::DeserializeOwned;

use crate::api::read::rows::RowStream;
use crate::api::typed::structs::to_type;
use crate::error::Error;

/// The records that a search has found.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Hits {
    /// The records, in order.
    pub records: Vec<Hit>,
    /// Whether further records match. With a limit of 0: whether any record matches.
    pub more: bool,
    /// The number of all matches. `None`: the search was not [`counted`](super::SearchBuilder::counted).
    pub count: Option<u64>,
    /// The cursor for [`after`](super::SearchBuilder::after). `None`: no further record matches.
    pub after: Option<String>,
    /// Likely mistakes: a field that no record has, or a type mismatch.
    pub note_details: Vec<Note>,
    /// The revision that was searched. For a [group of stores](crate::StoreGroup), it is all zeros.
    pub revision: Revision,
    /// See [`SearchBuilder::preferring_json`](super::SearchBuilder::preferring_json).
    #[doc(hidden)]
    pub json_rows: Vec<u8>,
    /// The limit that the caller has set.
    pub(super) limit: Option<usize>,
    /// Whether the pattern has any match, regardless of the filter.
    pub(super) has_records: bool,
}

/// One record.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Hit {
    /// The record's store, in the result of a [group of stores](crate::StoreGroup). `None`: the search was in one store.
    pub store: Option<StoreName>,
    /// The record's path in the store.
    pub path: Path<'static>,
    /// The record's value or fields.
    pub content: Content,
    /// The record's bag node, with the attributes.
    pub row: ReadRow,
}

impl Hits {
    /// Deserialises the records into values of a serde type.
    ///
    /// # Errors
    ///
    /// `WrongType`, with the path of the first field that does not fit. `TooLarge` if the result has
    /// reached 16 MiB before its [`limit`](super::SearchBuilder::limit).
    pub fn to_types<T: DeserializeOwned>(&self) -> Result<Vec<T>, Error> {
        if self.more && Some(self.records.len()) < self.limit {
            let message = format!(
                "the query ends after {} records, but more records match: read them with `all`, or choose fewer `fields`",
                self.records.len()
            );
            return Err(Refusal::new(RefusalKind::TooLarge, message).into());
        }
        self.records.iter().map(Hit::to_type).collect()
    }

    /// Whether a reader of both results would see a difference.
    pub(super) fn differs_from(&self, other: &Self) -> bool {
        fn shown(hit: &Hit) -> (Option<&StoreName>, &Path<'static>, &Content, &Attributes) {
            (
                hit.store.as_ref(),
                &hit.path,
                &hit.content,
                &hit.row.attributes,
            )
        }
        self.count != other.count
            || self.more != other.more
            || self.note_details != other.note_details
            || self
                .records
                .iter()
                .map(shown)
                .ne(other.records.iter().map(shown))
    }
}

impl Hit {
    /// Deserialises the record into a value of a serde type.
    ///
    /// # Errors
    ///
    /// `WrongType`, with the path of the field that does not fit.
    pub fn to_type<T: DeserializeOwned>(&self) -> Result<T, Error> {
        to_type(&self.path, &self.content, &self.row.attributes)
    }

    /// Formats the record as one line of JSON.
    #[must_use]
    pub fn to_json(&self) -> String {
        content_json(&self.content, &self.row.attributes)
    }

    /// The label of the record.
    #[must_use]
    pub fn label(&self) -> String {
        last_label(&self.path)
    }

    /// Formats the record as the row `{"path","label","value"}` of the command line. The row of a group begins with `store`.
    #[doc(hidden)]
    #[must_use]
    pub fn row_json(&self) -> String {
        let mut row = record_json(&self.path, &self.to_json());
        if let Some(store) = &self.store {
            row.insert_str(1, &format!(r#""store":{},"#, text_to_json(store.as_str())));
        }
        row
    }

    pub(super) async fn all(mut rows: RowStream) -> Result<Vec<Self>, Error> {
        let (mut hits, mut next) = (Vec::new(), rows.next().await?);
        while let Some(row) = next {
            let mut branch = BranchBuilder::new();
            next = rows.next().await?;
            while let Some(inner) = next.take_if(|next| next.depth > 0) {
                branch
                    .push(inner.into_branch_row()?)
                    .map_err(|_| Error::unexpected())?;
                next = rows.next().await?;
            }
            let content = row
                .value
                .clone()
                .map_or_else(|| branch.finish().into(), Content::Value);
            hits.push(Self {
                store: None,
                path: row.name.parse()?,
                content,
                row,
            });
        }
        Ok(hits)
    }
}
