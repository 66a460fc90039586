//! A YAML, TOML, `.env` or `.properties` file in memory.
//!
//! The document is converted to JSON, so that lists, keys and labels follow the same rules in all these formats. Each
//! element keeps its line number, so that errors report the correct line of the file.

use std::io::Cursor;

use dhlrs_bag::formats::{
    FormatError, FormatErrorKind, Item, PlainJsonReader, bytes_of_base64, text_to_json,
    value_to_json,
};
use dhlrs_bag::{List, Value};
use dhlrs_document::RULES;
use dhlrs_path::DEPTH_MAX;

/// The maximum size of a file that is read as a whole. It keeps all offsets and line numbers within 32 bits.
pub(crate) const DOCUMENT_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The prefix of a JSON string that encodes a value whose type JSON lacks. The next character identifies the type.
const TYPE_MARK: char = '\0';

pub(super) const NO_BREAK_SPACE: char = '\u{a0}';

/// A range of bytes in the text of a [`Document`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Span {
    start: u32,
    end: u32,
}

/// A reference to a part of a [`Document`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Element {
    /// The JSON of a value.
    Scalar(Span),
    /// The index of a list's entries.
    #[cfg_attr(
        not(any(feature = "yaml", feature = "toml")),
        expect(dead_code, reason = "settings have no lists")
    )]
    List(u32),
    /// The index of a mapping's entries.
    Mapping(u32),
}

/// A child of a list or of a mapping. It is kept small, because two bytes of YAML can be two entries.
#[derive(Clone, Copy, Debug)]
pub(super) struct Entry {
    /// The key in a mapping. Empty for a list item.
    pub(super) key: Span,
    /// The line number, counted from 1.
    pub(super) line: u32,
    pub(super) element: Element,
}

/// The elements of a file. Several entries can refer to the same element.
#[derive(Debug, Default)]
pub(super) struct Document {
    /// All keys and scalars, one after the other.
    text: String,
    /// The entries of each list and mapping.
    collections: Vec<Box<[Entry]>>,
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
    let detail = format!("nested deeper than the maximum depth of a tree, limit {DEPTH_MAX}");
    FormatError::new(FormatErrorKind::TooDeep, detail).on_line(line as u64)
}

/// Refuses a file without settings, so that a failed download cannot empty the bag.
pub(super) fn empty_file() -> FormatError {
    FormatError::new(
        FormatErrorKind::Refused,
        "the file is empty, or has only comments",
    )
}

impl Document {
    pub(super) fn add_scalar(&mut self, value: &Value) -> Element {
        Element::Scalar(self.add_text(&marked(value)))
    }

    #[cfg(any(feature = "yaml", feature = "toml"))]
    pub(super) fn add_list(&mut self, entries: Vec<Entry>) -> Element {
        Element::List(self.add_collection(entries))
    }

    pub(super) fn add_mapping(&mut self, entries: Vec<Entry>) -> Element {
        Element::Mapping(self.add_collection(entries))
    }

    /// Returns an entry for a list or a mapping that is added later.
    pub(super) fn entry(&mut self, key: &str, line: usize, element: Element) -> Entry {
        Entry {
            key: self.add_text(key),
            line: narrow(line),
            element,
        }
    }

    pub(super) fn text(&self, span: Span) -> &str {
        &self.text[span.start as usize..span.end as usize]
    }

    /// The entries of a list or a mapping. A scalar has none.
    pub(super) fn entries(&self, element: Element) -> &[Entry] {
        match element {
            Element::Scalar(_) => &[],
            Element::List(index) | Element::Mapping(index) => &self.collections[index as usize],
        }
    }

    /// Formats a scalar without quotes.
    #[cfg(feature = "yaml")]
    pub(super) fn spelling(&self, scalar: Span) -> String {
        let json = self.text(scalar);
        serde_json::from_str::<String>(json).map_or_else(
            |_| json.to_owned(),
            |text| unmarked(text.into()).to_string(),
        )
    }

    /// Whether an element is a mapping with a scalar in this field, or at this dotted path.
    #[cfg(feature = "yaml")]
    pub(super) fn has(&self, top: Element, field: &str) -> bool {
        let child = |parent: Element, key: &str| {
            let entry = self
                .entries(parent)
                .iter()
                .find(|entry| self.text(entry.key) == key)?;
            matches!(parent, Element::Mapping(_)).then_some(entry.element)
        };
        let found = child(top, field).or_else(|| field.split('.').try_fold(top, child));
        matches!(found, Some(Element::Scalar(_)))
    }

    /// Returns the rows of an element; `key` labels the records of lists.
    pub(super) fn items(
        self,
        top: Element,
        key: Option<String>,
    ) -> Result<impl Iterator<Item = Result<Item, FormatError>>, FormatError> {
        let reader = PlainJsonReader::new(Cursor::new(self.json(top)?), key)
            .marking_lists()
            .with_rules(RULES);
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

    fn json(&self, top: Element) -> Result<String, FormatError> {
        let (mut json, mut line) = (String::new(), 1);
        // For each open list or mapping: its closing bracket, and its remaining entries.
        let mut open = Vec::new();
        let mut next = Some(top);
        loop {
            match next.take() {
                Some(Element::Scalar(span)) => json.push_str(self.text(span)),
                Some(list @ Element::List(_)) => {
                    json.push('[');
                    open.push((']', self.entries(list).iter().enumerate()));
                }
                Some(mapping @ Element::Mapping(_)) => {
                    json.push('{');
                    open.push(('}', self.entries(mapping).iter().enumerate()));
                }
                None => {}
            }
            if open.len() > DEPTH_MAX + 1 {
                return Err(too_deep(line as usize));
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
                json.push_str(&text_to_json(self.text(entry.key)));
                json.push(':');
            }
            next = Some(entry.element);
        }
    }

    fn add_text(&mut self, text: &str) -> Span {
        let start = narrow(self.text.len());
        self.text.push_str(text);
        Span {
            start,
            end: narrow(self.text.len()),
        }
    }

    fn add_collection(&mut self, entries: Vec<Entry>) -> u32 {
        self.collections.push(entries.into());
        narrow(self.collections.len() - 1)
    }
}

fn narrow(number: usize) -> u32 {
    debug_assert!(u32::try_from(number).is_ok());
    u32::try_from(number).unwrap_or(u32::MAX)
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
