//! Documents that are in memory, as JSON.

use std::io::{self, Cursor};

use dhlrs_bag::formats::{JsonDocumentWriter, text_to_json, value_to_json};
use dhlrs_bag::{Attributes, Content};
use dhlrs_path::Path;

/// The content of a bag node with these attributes, as one line.
#[must_use]
pub fn content_json(content: &Content, attributes: &Attributes) -> String {
    let branch = match content {
        Content::Value(value) => return value_to_json(value),
        Content::Branch(branch) => branch,
    };
    let write = || -> io::Result<Vec<u8>> {
        let mut writer = JsonDocumentWriter::new(Vec::new(), Cursor::new(Vec::new()), None)
            .with_types()
            .of(attributes);
        branch.rows().iter().try_for_each(|row| writer.row(row))?;
        Ok(writer.finish(attributes)?.0)
    };
    // Memory takes everything.
    String::from_utf8_lossy(&write().unwrap_or_default()).replace('\n', "")
}

/// The row `{"path","label","value"}` of a query.
#[must_use]
pub fn record_json(path: &Path<'_>, value: &str) -> String {
    format!(
        r#"{{"path":{},"label":{},"value":{value}}}"#,
        text_to_json(path.as_str()),
        text_to_json(&last_label(path))
    )
}

/// The last step of a path, without escapes.
#[must_use]
pub fn last_label(path: &Path<'_>) -> String {
    path.last()
        .map(|step| step.label().map_or_else(|| step.to_string(), str::to_owned))
        .unwrap_or_default()
}
