//! Formats in-memory documents as JSON.

use std::io::{self, Cursor};

use dhlrs_bag::formats::{JsonDocumentWriter, file_to_json, text_to_json, value_to_json};
use dhlrs_bag::marks::Rank;
use dhlrs_bag::{Attributes, Content, Value};
use dhlrs_path::Path;
use dhlrs_wire::ReadRow;

/// Returns the content of a bag node with these attributes, as one line of JSON.
#[must_use]
pub fn content_json(content: &Content, attributes: &Attributes) -> String {
    let branch = match content {
        Content::Value(value) => return value_json(value, attributes),
        Content::Branch(branch) => branch,
    };
    let write = || -> io::Result<Vec<u8>> {
        let mut writer = JsonDocumentWriter::new(Vec::new(), Cursor::new(Vec::new()), None)
            .with_types()
            .of(attributes);
        branch.rows().iter().try_for_each(|row| writer.row(row))?;
        Ok(writer.finish(attributes)?.0)
    };
    // Writing to memory cannot fail.
    String::from_utf8_lossy(&write().unwrap_or_default()).replace('\n', "")
}

/// Like [`content_json`], for a bag node that is not a bag.
#[must_use]
pub fn value_json(value: &Value, attributes: &Attributes) -> String {
    file_to_json(value, attributes).unwrap_or_else(|| value_to_json(value))
}

/// Returns the members `"path","label","rank"` of an item's row. If `attributes` is `None`, the item was removed, and
/// `"removed"` replaces `"rank"`.
#[must_use]
pub fn item_members(path: &Path<'_>, attributes: Option<&Attributes>) -> String {
    let label = last_label(path);
    let place = match attributes {
        Some(attributes) => format!(
            r#""rank":{}"#,
            text_to_json(&Rank::sort_key(&label, attributes))
        ),
        None => r#""removed":true"#.to_owned(),
    };
    format!(
        r#""path":{},"label":{},{place}"#,
        text_to_json(path.as_str()),
        text_to_json(&label)
    )
}

/// Expands a list that is stored as one value into rows. The rows equal the children that the first insertion or move
/// will create.
#[must_use]
pub fn flat_items(list: &ReadRow) -> Vec<ReadRow> {
    let Some(items) = list.value.as_ref().and_then(Value::as_list) else {
        return Vec::new();
    };
    let rows = items.iter().enumerate().map(|(index, value)| ReadRow {
        depth: 1,
        name: dhlrs_bag::marks::scalar_label(index, value).to_string(),
        value: Some(value.clone()),
        attributes: Attributes::new(),
        resolver: None,
        revision: list.revision,
        children: 0,
    });
    rows.collect()
}

/// Returns the row `{"path","label","value"}` of a query.
#[must_use]
pub fn record_json(path: &Path<'_>, value: &str) -> String {
    format!(
        r#"{{"path":{},"label":{},"value":{value}}}"#,
        text_to_json(path.as_str()),
        text_to_json(&last_label(path))
    )
}

/// Returns the last step of a path, without escapes.
#[must_use]
pub fn last_label(path: &Path<'_>) -> String {
    path.last()
        .map(|step| step.label().map_or_else(|| step.to_string(), str::to_owned))
        .unwrap_or_default()
}
