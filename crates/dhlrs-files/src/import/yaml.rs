//! Parses YAML into a document. Supports anchors, merge keys, and several documents in one file.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::Value;
use dhlrs_bag::formats::{FormatError, FormatErrorKind as Kind};
use dhlrs_path::DEPTH_MAX;
use saphyr_parser::{Event, Parser, ScalarStyle, Tag};

use super::document::{Document, Element, Entry, Id, NO_BREAK_SPACE, syntax_error, too_deep};
use super::yaml_scalar;
use crate::note::doubts::{DoubtKind, Doubts, shown};

/// The maximum bytes that all aliases of a file may expand to. The size of an element is the length of its text plus
/// [`ELEMENT_BYTES`].
const ALIASED_BYTES_MAX: usize = 16 * 1024 * 1024;
const ELEMENT_BYTES: usize = 8;
const MERGE_KEY: &str = "<<";

/// Returns the document and its top-level element. Several YAML documents become the items of a list. A single document
/// also becomes a list item if it contains the field `key`.
pub(super) fn read(
    text: &str,
    key: Option<&str>,
    keeps_tags: bool,
    doubts: &mut Doubts,
) -> Result<(Document, Id), FormatError> {
    // The parser treats a NUL character as the end of the file.
    if let Some((before, _)) = text.split_once('\0') {
        let line = before.matches('\n').count() + 1;
        return Err(refused(line, "not YAML: a NUL character".to_owned()));
    }
    let mut reader = Reader {
        keeps_tags,
        ..Reader::default()
    };
    for event in Parser::new_from_str(text) {
        let (event, span) = event.map_err(|cause| {
            syntax_error(
                text,
                cause.marker().line(),
                format!("not YAML: {}", cause.info()),
            )
        })?;
        reader.event(event, span.start.line(), doubts)?;
    }
    let (mut document, tops) = (reader.document, reader.tops);
    let top = match tops.as_slice() {
        [] => {
            return Err(refused(
                1,
                "the file has no YAML document; write an empty document as {}".to_owned(),
            ));
        }
        [only] if key.is_some_and(|key| document.has(only.element, key)) => {
            document.push(Element::List(tops))
        }
        [only] => only.element,
        _ => {
            doubts.add(DoubtKind::YamlDocuments, || {
                format!(
                    "the {} documents of the file are read as a list",
                    tops.len()
                )
            });
            document.push(Element::List(tops))
        }
    };
    Ok((document, top))
}

#[derive(Default)]
struct Reader {
    document: Document,
    open: Vec<Open>,
    /// The top-level element of each document that is not empty.
    tops: Vec<Entry>,
    /// The complete elements that have an anchor.
    anchors: BTreeMap<usize, Complete>,
    aliased_bytes: usize,
    keeps_tags: bool,
    /// The elements whose tags are kept.
    tagged: BTreeSet<Id>,
}

/// An element whose end has been read.
#[derive(Clone, Copy)]
struct Complete {
    element: Id,
    /// The element's size with all aliases expanded.
    bytes: usize,
}

/// A list or a mapping whose end has not been read.
struct Open {
    is_mapping: bool,
    /// A tag that is kept.
    tag: Option<String>,
    /// The id of the element's anchor. 0: the element has no anchor.
    anchor: usize,
    line: usize,
    bytes: usize,
    /// The key whose value comes next.
    key: Option<Key>,
    keys: BTreeSet<String>,
    /// Each entry, and whether its key is `<<`.
    entries: Vec<(Entry, bool)>,
}

struct Key {
    text: String,
    line: usize,
    merges: bool,
}

impl Reader {
    fn event(
        &mut self,
        event: Event<'_>,
        line: usize,
        doubts: &mut Doubts,
    ) -> Result<(), FormatError> {
        match event {
            Event::Scalar(mut text, style, anchor, mut tag) => {
                let kept = tag.take_if(|tag| self.keeps(tag));
                if let Some(tag) = &kept {
                    let space = if text.is_empty() { "" } else { " " };
                    text = format!("{}{space}{text}", spelled(tag)).into();
                }
                let is_plain = style == ScalarStyle::Plain && kept.is_none();
                let is_key = self.wants_key();
                let indents_or_separates = |(before, _): (&str, &str)| {
                    before.is_empty() || before.ends_with(':') || before == "-"
                };
                if is_plain
                    && text
                        .split_once(NO_BREAK_SPACE)
                        .is_some_and(indents_or_separates)
                {
                    let detail = "a no-break space, common in text from web pages, is used instead of a space";
                    return Err(refused(line, detail.to_owned()));
                }
                let value = match tag.as_deref() {
                    Some(tag) => tagged(tag, &text, line)?,
                    // A key is a label, and so keeps its spelling.
                    None if is_plain && !is_key => yaml_scalar::plain(&text, line, doubts),
                    None => text.as_ref().into(),
                };
                let complete = self.complete(Element::Scalar(value), text.len(), anchor);
                self.tagged.extend(kept.map(|_| complete.element));
                match is_key {
                    true => self.key(Key {
                        merges: is_plain && text == MERGE_KEY,
                        text: text.into_owned(),
                        line,
                    }),
                    false => self.place(complete, line),
                }
            }
            Event::Alias(anchor) => self.alias(anchor, line),
            Event::SequenceStart(anchor, tag) => self.begin(false, anchor, tag.as_deref(), line),
            Event::MappingStart(anchor, tag) => self.begin(true, anchor, tag.as_deref(), line),
            Event::SequenceEnd | Event::MappingEnd => self.end(),
            _ => Ok(()),
        }
    }

    fn keeps(&self, tag: &Tag) -> bool {
        self.keeps_tags && !tag.is_yaml_core_schema()
    }

    fn wants_key(&self) -> bool {
        (self.open.last()).is_some_and(|open| open.is_mapping && open.key.is_none())
    }

    fn key(&mut self, key: Key) -> Result<(), FormatError> {
        let Some(open) = self.open.last_mut() else {
            return Ok(());
        };
        if !key.merges && !open.keys.insert(key.text.clone()) {
            let detail = format!("the key {} appears twice in its mapping", shown(&key.text));
            return Err(FormatError::new(Kind::DuplicateLabel, detail).on_line(key.line as u64));
        }
        open.bytes += key.text.len();
        open.key = Some(key);
        Ok(())
    }

    fn alias(&mut self, anchor: usize, line: usize) -> Result<(), FormatError> {
        let Some(complete) = self.anchors.get(&anchor).copied() else {
            return Err(refused(
                line,
                "an alias must not appear within its own anchor, because a tree cannot have cycles"
                    .to_owned(),
            ));
        };
        self.aliased_bytes += complete.bytes;
        if self.aliased_bytes > ALIASED_BYTES_MAX {
            let detail = format!("the aliases expand to more than {ALIASED_BYTES_MAX} bytes");
            return Err(FormatError::new(Kind::TooLarge, detail).on_line(line as u64));
        }
        match (self.wants_key(), &self.document.elements[complete.element]) {
            (false, _) => self.place(complete, line),
            (true, Element::Scalar(value)) => self.key(Key {
                text: value.to_string(),
                line,
                merges: false,
            }),
            (true, _) => Err(complex_key(line)),
        }
    }

    fn begin(
        &mut self,
        is_mapping: bool,
        anchor: usize,
        tag: Option<&Tag>,
        line: usize,
    ) -> Result<(), FormatError> {
        let own = if is_mapping { "map" } else { "seq" };
        let tag = tag.filter(|tag| !tag.is_yaml_core_schema() || tag.suffix != own);
        if let Some(tag) = tag.filter(|tag| !self.keeps(tag)) {
            return Err(unread_tag(tag, line));
        }
        if self.wants_key() {
            return Err(complex_key(line));
        }
        if self.open.len() > DEPTH_MAX {
            return Err(too_deep(line));
        }
        self.open.push(Open {
            is_mapping,
            tag: tag.map(spelled),
            anchor,
            line,
            bytes: 0,
            key: None,
            keys: BTreeSet::new(),
            entries: Vec::new(),
        });
        Ok(())
    }

    fn end(&mut self) -> Result<(), FormatError> {
        let Some(mut open) = self.open.pop() else {
            return Ok(());
        };
        let entries = self.merged(open.entries, open.keys)?;
        let mut element = match open.is_mapping {
            true => Element::Mapping(entries),
            false => Element::List(entries),
        };
        if let Some(key) = open.tag.clone() {
            open.bytes += key.len() + ELEMENT_BYTES;
            element = Element::Mapping(vec![Entry {
                key,
                line: open.line,
                element: self.document.push(element),
            }]);
        }
        let complete = self.complete(element, open.bytes, open.anchor);
        self.tagged.extend(open.tag.map(|_| complete.element));
        self.place(complete, open.line)
    }

    /// Returns the entries, with each merge key `<<` expanded. Tagged elements such as `!include FILE` cannot be
    /// expanded, and remain in one list under that key.
    fn merged(
        &mut self,
        given: Vec<(Entry, bool)>,
        mut keys: BTreeSet<String>,
    ) -> Result<Vec<Entry>, FormatError> {
        let (mut entries, mut kept) = (Vec::new(), Vec::new());
        for (entry, merges) in given {
            if !merges {
                entries.push(entry);
                continue;
            }
            for item in self.items(&entry) {
                match &self.document.elements[item.element] {
                    _ if self.tagged.contains(&item.element) => kept.push(item.clone()),
                    Element::Mapping(others) => {
                        for other in others {
                            if self.keeps_tags && other.key == MERGE_KEY {
                                kept.extend_from_slice(self.items(other));
                            } else if keys.insert(other.key.clone()) {
                                // The mapping's own keys take precedence. Among merged keys, the first one merged wins.
                                entries.push(other.clone());
                            }
                        }
                    }
                    _ => {
                        return Err(refused(
                            entry.line,
                            "`<<` needs a mapping, or a list of mappings".to_owned(),
                        ));
                    }
                }
            }
        }
        if let Some(line) = kept.first().map(|first| first.line) {
            entries.push(Entry {
                key: MERGE_KEY.to_owned(),
                line,
                element: self.document.push(Element::List(kept)),
            });
        }
        Ok(entries)
    }

    /// Returns the items of a list. Any other element is returned as a single item.
    fn items<'a>(&'a self, entry: &'a Entry) -> &'a [Entry] {
        match &self.document.elements[entry.element] {
            Element::List(items) => items,
            _ => std::slice::from_ref(entry),
        }
    }

    fn complete(&mut self, element: Element, bytes: usize, anchor: usize) -> Complete {
        let complete = Complete {
            element: self.document.push(element),
            bytes: bytes + ELEMENT_BYTES,
        };
        if anchor > 0 {
            self.anchors.insert(anchor, complete);
        }
        complete
    }

    /// Adds an element to the innermost list or mapping, or as the top-level element of a document.
    fn place(&mut self, complete: Complete, line: usize) -> Result<(), FormatError> {
        let mut entry = Entry {
            key: String::new(),
            line,
            element: complete.element,
        };
        let Some(open) = self.open.last_mut() else {
            match &self.document.elements[entry.element] {
                Element::Scalar(Value::Null) => {}
                // Nearly any text is a YAML scalar, and a top-level scalar would replace the whole bag.
                Element::Scalar(value) => {
                    let remedy = match self.tagged.contains(&entry.element) {
                        true => "if its tag names a file, import that file",
                        false => "is a space missing after a colon?",
                    };
                    let detail = format!(
                        "{} is one value, not a mapping or a list; {remedy}",
                        shown(&value.to_string())
                    );
                    return Err(FormatError::new(Kind::Syntax, detail).on_line(line as u64));
                }
                _ => self.tops.push(entry),
            }
            return Ok(());
        };
        let mut merges = false;
        if let Some(key) = open.key.take() {
            (entry.key, entry.line, merges) = (key.text, key.line, key.merges);
        }
        open.bytes += complete.bytes;
        open.entries.push((entry, merges));
        Ok(())
    }
}

fn tagged(tag: &Tag, text: &str, line: usize) -> Result<Value, FormatError> {
    if !tag.is_yaml_core_schema() {
        return Err(unread_tag(tag, line));
    }
    yaml_scalar::tagged(&tag.suffix, text).ok_or_else(|| {
        refused(
            line,
            format!("{} cannot be read as !!{}", shown(text), tag.suffix),
        )
    })
}

fn spelled(tag: &Tag) -> String {
    let handle = if tag.is_yaml_core_schema() {
        "!!"
    } else {
        &tag.handle
    };
    format!("{handle}{}", tag.suffix)
}

fn unread_tag(tag: &Tag, line: usize) -> FormatError {
    let remedy = match tag.is_yaml_core_schema() {
        true => "put it in quotes with its tag",
        false => "add `Import::keep_tags`",
    };
    refused(
        line,
        format!(
            "the tag {} is not supported; write the value itself, or {remedy}",
            shown(&spelled(tag))
        ),
    )
}

fn complex_key(line: usize) -> FormatError {
    let detail = "a list or a mapping cannot be a key; a template such as {{ name }} needs quotes";
    refused(line, detail.to_owned())
}

fn refused(line: usize, detail: String) -> FormatError {
    FormatError::new(Kind::Refused, detail).on_line(line as u64)
}
