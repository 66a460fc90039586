//! Converts the JSON of an export to the other formats of documents. Nothing is written unless the format holds the data.

use std::io::{BufRead, BufReader, Write};

use dhlrs_bag::Value;
use dhlrs_bag::document::Document;
use dhlrs_bag::formats::{FormatErrorKind, read_text, value_to_json};

use super::format::OutputFormat;
use super::{settings, yaml};
use crate::error::FileError;
use crate::import::document::DOCUMENT_BYTES_MAX;
use crate::spool::Spool;

/// Returns the number of values that lose their type.
pub(super) fn write(
    format: OutputFormat,
    json: Spool,
    out: &mut impl Write,
) -> Result<u64, FileError> {
    if format == OutputFormat::Jsonl {
        return lines(json, out).map(|()| 0);
    }
    let too_large = || {
        FileError::unwritable(format!(
            "YAML, TOML, .env and .properties files are limited to {DOCUMENT_BYTES_MAX} bytes"
        ))
    };
    let json = read_text(json, None, DOCUMENT_BYTES_MAX).map_err(|cause| match cause.kind() {
        FormatErrorKind::TooLarge => too_large(),
        _ => cause.into(),
    })?;
    let document = Document::parse(&json)?;
    let (text, is_lost): (_, fn(&Value) -> bool) = match format {
        OutputFormat::Yaml => (yaml::text(&document), |value| {
            matches!(value, Value::Decimal(_))
        }),
        #[cfg(feature = "toml")]
        OutputFormat::Toml => (super::toml::text(&document), |value| {
            matches!(value, Value::Decimal(_) | Value::Bytes(_))
        }),
        #[cfg(not(feature = "toml"))]
        OutputFormat::Toml => return Err(FileError::unwritable("TOML needs the feature `toml`")),
        _ => (settings::text(&document, format), |value| {
            value.as_text().is_none()
        }),
    };
    let text = text.map_err(FileError::unwritable)?;
    if text.len() > DOCUMENT_BYTES_MAX {
        return Err(too_large());
    }
    out.write_all(text.as_bytes())?;
    Ok(count(&document, is_lost))
}

/// The JSON of a bag has each child on a line of its own.
fn lines(json: Spool, out: &mut impl Write) -> Result<(), FileError> {
    let mut lines = BufReader::new(json).lines();
    let first = lines.next().transpose()?.unwrap_or_default();
    if first == "[" {
        for line in lines {
            let line = line?;
            if line != "]" {
                writeln!(out, "{}", line.trim_end_matches(','))?;
            }
        }
        return Ok(());
    }
    let list = Document::parse(&first).ok().and_then(Document::into_value);
    let Some(items) = list.as_ref().and_then(Value::as_list) else {
        let message =
            "JSON Lines holds only a list; to write the records of an object, add `Export::key`";
        return Err(FileError::unwritable(message));
    };
    Ok(items
        .iter()
        .try_for_each(|item| writeln!(out, "{}", value_to_json(item)))?)
}

fn count(document: &Document, test: fn(&Value) -> bool) -> u64 {
    match document {
        Document::Scalar(value) => test(value).into(),
        Document::List(items) => items.iter().map(|item| count(item, test)).sum(),
        Document::Object(members) => members.iter().map(|(_, member)| count(member, test)).sum(),
    }
}
