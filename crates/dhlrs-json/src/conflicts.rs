//! The conflicts of a replicated store.

use dhlrs_bag::formats::{text_to_json, value_to_json};
use dhlrs_bag::{Attributes, Name, marks};
use dhlrs_clock::Stamp;
use dhlrs_identity::PublicKey;
use dhlrs_path::Path;
use dhlrs_policy::Sibling;
use dhlrs_reducer::ConflictKind;
use dhlrs_wire::{ReadRow, views};

use crate::{Names, time_text};

/// One conflict of a bag node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FoundConflict {
    /// The bag node.
    pub path: Path<'static>,
    /// The attribute that has the values. `None`: they are those of the bag node itself.
    pub attribute: Option<Name>,
    /// The kind.
    pub kind: ConflictKind,
    /// The values, the oldest first. For a label, these are the claims of this child and of the one that keeps it. For a
    /// removed bag, they are a null for the removal, and the latest value in the bag.
    pub values: Vec<Sibling>,
}

impl FoundConflict {
    /// The arguments of a read of the view `conflicts`, which ask for all kinds.
    #[doc(hidden)]
    #[must_use]
    pub fn arguments() -> Attributes {
        marks::attribute(views::REMOVED_ARGUMENT, true)
    }

    /// Reads the rows of the view `conflicts`. `None`: they are malformed.
    #[doc(hidden)]
    #[must_use]
    pub fn of_rows(rows: &[ReadRow]) -> Option<Vec<Self>> {
        let of_one = |a: &ReadRow, b: &ReadRow| {
            let names = [views::PATH, views::KIND, views::ATTRIBUTE];
            names.iter().all(|name| text(a, name) == text(b, name))
        };
        let conflicts = rows.chunk_by(of_one).map(|rows| {
            let first = rows.first()?;
            Some(Self {
                path: text(first, views::PATH)?.parse().ok()?,
                attribute: text(first, views::ATTRIBUTE)
                    .map(Name::new)
                    .transpose()
                    .ok()?,
                kind: ConflictKind::named(text(first, views::KIND)?)?,
                values: rows.iter().map(sibling).collect::<Option<_>>()?,
            })
        });
        conflicts.collect::<Option<_>>()
    }

    /// One conflict as a JSON object. `attr` and `node` are null where there is none, or the name is not known.
    #[must_use]
    #[doc(hidden)]
    pub fn to_json(&self, names: &Names) -> String {
        let or_null = |text: Option<&str>| text.map_or_else(|| "null".to_owned(), text_to_json);
        let values = self.values.iter().map(|sibling| {
            format!(
                r#"{{"value":{},"stamp":"{}","time":"{}","author":"{}","node":{}}}"#,
                value_to_json(&sibling.value),
                sibling.stamp,
                time_text(sibling.stamp.wall_ms()),
                sibling.author,
                or_null(names.of(&sibling.author).map(|name| name.as_str())),
            )
        });
        format!(
            r#"{{"path":{},"attr":{},"kind":"{}","values":[{}]}}"#,
            text_to_json(self.path.as_str()),
            or_null(self.attribute.as_ref().map(|name| name.as_str())),
            self.kind.name(),
            values.collect::<Vec<_>>().join(","),
        )
    }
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
