//! The conflicts of a replicated store.

use dhlrs_bag::formats::{text_to_json, value_to_json};
use dhlrs_bag::{Attributes, Name, Value, marks};
use dhlrs_clock::Stamp;
use dhlrs_identity::PublicKey;
use dhlrs_path::{Path, StoreName};
use dhlrs_policy::Sibling;
use dhlrs_reducer::{ConflictKind, NodeConflict, RemovedRecord};
use dhlrs_wire::{ReadRow, views};

use crate::document::content_json;
use crate::{Names, time_text};

/// One conflict of a bag node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FoundConflict {
    /// The store, in a listing of several stores. `None`: the listing is of one store.
    pub store: Option<StoreName>,
    /// The bag node.
    pub path: Path<'static>,
    /// The conflicting attribute. `None`: the conflict concerns the bag node itself.
    pub attribute: Option<Name>,
    /// The kind of conflict.
    pub kind: ConflictKind,
    /// The conflicting values, oldest first. For a label conflict, there is one entry for this child and one for the
    /// child that keeps the label. For a removed bag, there is a null for the removal, and the latest value in the bag.
    pub values: Vec<Sibling>,
    /// The attachment attributes (`blob`, `size`, `mime` and `file`) of each conflicting value. Empty unless the
    /// conflicting attribute is `blob`.
    pub files: Vec<Attributes>,
    /// A record that was removed during a concurrent edit, with that edit. `None`: the bag node exists.
    pub record: Option<RemovedRecord>,
}

impl FoundConflict {
    pub(crate) fn new((path, conflict): (Path<'static>, NodeConflict)) -> Self {
        Self {
            store: None,
            path,
            attribute: conflict.attribute,
            kind: conflict.kind,
            values: conflict.values,
            files: conflict.files,
            record: conflict.record,
        }
    }

    /// Returns the path and the attributes of the conflicting files, and of the files in the removed record.
    #[must_use]
    pub fn attachments(&self) -> Vec<(Path<'static>, Attributes)> {
        let conflicting = self
            .files
            .iter()
            .map(|file| (self.path.clone(), file.clone()));
        conflicting
            .chain(
                self.record
                    .iter()
                    .flat_map(|record| record.files(&self.path)),
            )
            .collect()
    }

    /// Returns the removed record as a document that describes its files.
    #[doc(hidden)]
    #[must_use]
    pub fn record_json(&self) -> Option<String> {
        let record = self.record.as_ref()?;
        Some(content_json(&record.content, &record.attributes))
    }

    /// Reads the rows of the view `conflicts`. `None`: they are malformed.
    #[doc(hidden)]
    #[must_use]
    pub fn of_rows(rows: &[ReadRow]) -> Option<Vec<Self>> {
        let of_one = |a: &ReadRow, b: &ReadRow| {
            let names = [views::PATH, views::KIND, views::ATTRIBUTE, views::ENTRY];
            names
                .iter()
                .all(|name| a.attributes.get(name) == b.attributes.get(name))
        };
        let conflicts = rows.chunk_by(of_one).map(|rows| {
            let first = rows.first()?;
            let (rows, parts) = rows
                .split_at(rows.partition_point(|row| row.attributes.get(views::RECORD).is_none()));
            let encoded = Vec::from_iter(
                parts
                    .iter()
                    .filter_map(|row| row.value.as_ref()?.as_bytes()),
            )
            .concat();
            let record = (!parts.is_empty()).then(|| dhlrs_codec::decode(&encoded, encoded.len()));
            let is_file = text(first, views::ATTRIBUTE) == Some(marks::BLOB);
            Some(Self {
                store: None,
                path: text(first, views::PATH)?.parse().ok()?,
                attribute: text(first, views::ATTRIBUTE)
                    .map(Name::new)
                    .transpose()
                    .ok()?,
                kind: ConflictKind::named(text(first, views::KIND)?)?,
                values: rows.iter().map(sibling).collect::<Option<_>>()?,
                files: rows.iter().filter(|_| is_file).map(file).collect(),
                record: record.transpose().ok()?,
            })
        });
        conflicts.collect::<Option<_>>()
    }

    /// Formats the conflict as a JSON object. `attr` is null unless an attribute conflicts, and `node` is null if the
    /// node's name is unknown.
    #[must_use]
    #[doc(hidden)]
    pub fn to_json(&self, names: &Names) -> String {
        let or_null = |text: Option<&str>| text.map_or_else(|| "null".to_owned(), text_to_json);
        let values = self.values.iter().enumerate().map(|(at, sibling)| {
            format!(
                r#"{{"value":{},"stamp":"{}","time":"{}","author":"{}","node":{}{}}}"#,
                value_to_json(&sibling.value),
                sibling.stamp,
                time_text(sibling.stamp.wall_ms()),
                sibling.author,
                or_null(names.of(&sibling.author).map(|name| name.as_str())),
                self.files.get(at).and_then(file_field).unwrap_or_default(),
            )
        });
        format!(
            r#"{{{}"path":{},"attr":{},"kind":"{}","values":[{}]{}}}"#,
            self.store
                .as_ref()
                .map(|store| format!(r#""store":{},"#, text_to_json(store.as_str())))
                .unwrap_or_default(),
            text_to_json(self.path.as_str()),
            or_null(self.attribute.as_ref().map(|name| name.as_str())),
            self.kind.name(),
            values.collect::<Vec<_>>().join(","),
            self.record_json()
                .map(|record| format!(r#","record":{record}"#))
                .unwrap_or_default(),
        )
    }
}

fn file(row: &ReadRow) -> Attributes {
    let attributes = row.attributes.clone().into_iter();
    attributes
        .filter(|(name, _)| marks::FILE_ATTRIBUTES.contains(&name.as_str()))
        .collect()
}

/// Returns the field `file`, preceded by a comma. `None`: the attributes describe no attachment.
fn file_field(attributes: &Attributes) -> Option<String> {
    let fields = marks::file_fields(Some(&Value::Null), attributes)?;
    let fields = fields.map(|(name, value)| format!(r#""{name}":{}"#, value_to_json(&value)));
    Some(format!(r#","file":{{{}}}"#, fields.join(",")))
}

fn sibling(row: &ReadRow) -> Option<Sibling> {
    let stamp = row.attributes.get(views::STAMP)?.as_int()?;
    let author = row.attributes.get(views::AUTHOR)?.as_bytes()?;
    Some(Sibling::new(
        row.value.clone()?,
        Stamp::from_bits(stamp.cast_unsigned()),
        PublicKey::from_bytes(author.try_into().ok()?),
    ))
}

fn text<'a>(row: &'a ReadRow, attribute: &str) -> Option<&'a str> {
    row.attributes.get(attribute)?.as_text()
}
