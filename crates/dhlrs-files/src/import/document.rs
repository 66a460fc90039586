//! A YAML or TOML document in memory.
//!
//! The document is converted to JSON, so that lists, keys and labels follow the same rules in JSON, YAML and TOML. Each
//! element keeps its line number, so that errors report the correct line of the file.

use std::io::{Cursor, Read};

use dhlrs_bag::formats::{
    FormatError, FormatErrorKind, Item, PlainJsonReader, bytes_of_base64, text_to_json,
    value_to_json,
};
use dhlrs_bag::{List, Value};
use dhlrs_path::DEPTH_MAX;

/// The maximum size of a YAML or TOML file.
pub(super) const DOCUMENT_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The prefix of a JSON string that encodes a value whose type JSON lacks. The next character identifies the type.
const TYPE_MARK: char = '\0';

pub(super) const NO_BREAK_SPACE: char = '\u{a0}';

/// The index of an element in its document.
pub(super) type Id = usize;

/// A scalar, a list or a mapping.
#[derive(Debug)]
pub(super) enum Element {
    Scalar(Value),
    List(Vec<Entry>),
    Mapping(Vec<Entry>),
}

/// A child of a list or of a mapping.
#[derive(Debug, Clone)]
pub(super) struct Entry {
    /// The key in a mapping. Empty for a list item.
    pub(super) key: String,
    /// The line number, counted from 1.
    pub(super) line: usize,
    pub(super) element: Id,
}

/// The elements of a file. Several entries can refer to the same element.
#[derive(Debug, Default)]
pub(super) struct Document {
    pub(super) elements: Vec<Element>,
}

/// Reads the whole input as a string.
pub(super) fn whole_text(text: impl Read) -> Result<String, FormatError> {
    let mut bytes = Vec::new();
    let read = text
        .take(DOCUMENT_BYTES_MAX as u64 + 1)
        .read_to_end(&mut bytes);
    if read.map_err(FormatError::io)? > DOCUMENT_BYTES_MAX {
        let detail = format!(
            "YAML and TOML files are limited to {DOCUMENT_BYTES_MAX} bytes; JSON and tables have no such limit"
        );
        return Err(FormatError::new(FormatErrorKind::TooLarge, detail));
    }
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// Builds a parser error for a line counted from 1. The message mentions any nearby no-break space, which is easily
/// mistaken for a space.
pub(super) fn syntax_error(text: &str, line: usize, mut detail: String) -> FormatError {
    let mut nearby = (1..)
        .zip(text.lines())
        .take(line)
        .skip(line.saturating_sub(2));
    if let Some((number, _)) = nearby.find(|(_, line)| line.contains(NO_BREAK_SPACE)) {
        detail += &format!(
            "; line {number} has a no-break space, which is common in text copied from web pages"
        );
    }
    FormatError::new(FormatErrorKind::Syntax, detail).on_line(line as u64)
}

pub(super) fn too_deep(line: usize) -> FormatError {
    let detail = format!("nested deeper than a tree may be, limit {DEPTH_MAX}");
    FormatError::new(FormatErrorKind::TooDeep, detail).on_line(line as u64)
}

impl Document {
    pub(super) fn push(&mut self, element: Element) -> Id {
        self.elements.push(element);
        self.elements.len() - 1
    }

    /// Whether an element is a mapping with a scalar in this field, or at this dotted path.
    #[cfg(feature = "yaml")]
    pub(super) fn has(&self, top: Id, field: &str) -> bool {
        let child = |id: Id, key: &str| match self.elements.get(id)? {
            Element::Mapping(entries) => entries
                .iter()
                .find(|entry| entry.key == key)
                .map(|entry| entry.element),
            _ => None,
        };
        let found = child(top, field).or_else(|| field.split('.').try_fold(top, child));
        matches!(
            found.and_then(|id| self.elements.get(id)),
            Some(Element::Scalar(_))
        )
    }

    /// Returns the rows of an element; `key` labels the records of lists.
    pub(super) fn items(
        self,
        top: Id,
        key: Option<String>,
    ) -> Result<impl Iterator<Item = Result<Item, FormatError>>, FormatError> {
        let reader = PlainJsonReader::new(Cursor::new(self.json(top)?), key).marking_lists();
        Ok(reader.map(|item| {
            item.map(|item| match item {
                Item::Row(mut row) => {
                    row.value = row.value.map(unmarked);
                    Item::Row(row)
                }
                Item::RootValue(value) => Item::RootValue(unmarked(value)),
                other => other,
            })
        }))
    }

    fn json(&self, top: Id) -> Result<String, FormatError> {
        let (mut json, mut line) = (String::new(), 1);
        // For each open list or mapping: its closing bracket, and its remaining entries.
        let mut open = Vec::new();
        let mut next = Some(top);
        loop {
            match next.take().and_then(|id| self.elements.get(id)) {
                Some(Element::Scalar(value)) => json.push_str(&marked(value)),
                Some(Element::List(entries)) => {
                    json.push('[');
                    open.push((']', entries.iter().enumerate()));
                }
                Some(Element::Mapping(entries)) => {
                    json.push('{');
                    open.push(('}', entries.iter().enumerate()));
                }
                None => {}
            }
            if open.len() > DEPTH_MAX + 1 {
                return Err(too_deep(line));
            }
            let Some((end, entries)) = open.last_mut() else {
                return Ok(json);
            };
            let Some((index, entry)) = entries.next() else {
                json.push(*end);
                open.pop();
                continue;
            };
            json.extend((index > 0).then_some(','));
            json.extend((line..entry.line).map(|_| '\n'));
            line = line.max(entry.line);
            if *end == '}' {
                json.push_str(&text_to_json(&entry.key));
                json.push(':');
            }
            next = Some(entry.element);
        }
    }
}

fn marked(value: &Value) -> String {
    let letter = match value {
        Value::Timestamp(_) => 't',
        Value::Bytes(_) => 'b',
        Value::Float(number) if !number.is_finite() => 'f',
        Value::Text(text) if text.starts_with(TYPE_MARK) => 's',
        _ => return value_to_json(value),
    };
    text_to_json(&format!("{TYPE_MARK}{letter}{value}"))
}

fn unmarked(value: Value) -> Value {
    let scalar = |value: &Value| {
        let (letter, text) = value
            .as_text()?
            .strip_prefix(TYPE_MARK)?
            .split_at_checked(1)?;
        match letter {
            "t" => text.parse().ok().map(Value::Timestamp),
            "b" => bytes_of_base64(text).ok().map(Value::Bytes),
            "f" => text.parse().ok().map(Value::Float),
            _ => Some(text.into()),
        }
    };
    let list = |items: &[Value]| {
        let items = items
            .iter()
            .map(|item| scalar(item).unwrap_or_else(|| item.clone()));
        List::new(items.collect::<Vec<_>>()).ok().map(Value::List)
    };
    let plain = value.as_list().map_or_else(|| scalar(&value), list);
    plain.unwrap_or(value)
}
