//! Parses YAML into a document. Supports anchors, merge keys, and several documents in one file.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::Value;
use dhlrs_bag::formats::{FormatError, FormatErrorKind as Kind};
use dhlrs_path::DEPTH_MAX;
use granit_parser::{Event, Parser, ScalarStyle, Tag};

use super::document::{Document, Element, Entry, NO_BREAK_SPACE, syntax_error, too_deep};
use super::yaml_scalar;
use crate::note::ambiguities::{DoubtKind, Doubts, shown};

/// The maximum bytes that all aliases of a file may expand to. The size of an element is the length of its text plus
/// [`ELEMENT_BYTES`].
const ALIASED_BYTES_MAX: usize = 16 * 1024 * 1024;
const ELEMENT_BYTES: usize = 8;
/// The maximum number of entries that all merge keys of a file may copy. Nested merges need no aliases.
const MERGED_ENTRIES_MAX: usize = ALIASED_BYTES_MAX / ELEMENT_BYTES;
/// The prefix of the tags that `!!` abbreviates.
const STANDARD_TAG_PREFIX: &str = "tag:yaml.org,2002:";
const MERGE_KEY: &str = "<<";

/// Returns the document and its top-level element. Several YAML documents become the items of a list. A single document
/// also becomes a list item if it contains the field `key`.
pub(super) fn read(
    text: &str,
    key: Option<&str>,
    keeps_tags: bool,
    doubts: &mut Doubts,
) -> Result<(Document, Element), FormatError> {
    // NUL characters indicate a binary or damaged file.
    if let Some((before, _)) = text.split_once('\0') {
        let line = before.matches('\n').count() + 1;
        return Err(refused(line, "not YAML: a NUL character".to_owned()));
    }
    let mut reader = Reader {
        keeps_tags,
        ..Reader::default()
    };
    // An alias may refer to an anchor of an earlier document, which the parser has forgotten.
    let options =
        granit_parser::options! { emit_anchor_events: true, emit_unresolved_aliases: true };
    for event in Parser::new_from_str_with_options(text, options) {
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
        [only] if key.is_some_and(|key| document.has(only.element, key)) => document.add_list(tops),
        [only] => only.element,
        _ => {
            doubts.add(DoubtKind::YamlDocuments, || {
                format!(
                    "the {} documents of the file are read as a list",
                    tops.len()
                )
            });
            document.add_list(tops)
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
    /// The id of the latest anchor with each name.
    anchor_ids: BTreeMap<Box<str>, usize>,
    aliased_bytes: usize,
    merged_entries: usize,
    keeps_tags: bool,
    /// The elements whose tags are kept.
    tagged: BTreeSet<Element>,
}

/// An element whose end has been read.
#[derive(Clone, Copy)]
struct Complete {
    element: Element,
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
    entries: Vec<Entry>,
    /// The ascending indexes of the entries whose key is `<<`.
    merges: Vec<usize>,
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
            Event::Scalar {
                value: mut text,
                style,
                anchor_id,
                mut tag,
                ..
            } => {
                // The parser spells an omitted key or value as `~`.
                if matches!(style, ScalarStyle::Plain { implicit: true, .. }) {
                    text = "".into();
                }
                let kept = tag.take_if(|tag| self.keeps(tag));
                if let Some(tag) = &kept {
                    let space = if text.is_empty() { "" } else { " " };
                    text = format!("{}{space}{text}", spelled(tag)).into();
                }
                let is_plain = matches!(style, ScalarStyle::Plain { .. }) && kept.is_none();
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
                let element = self.document.add_scalar(&value);
                let complete = self.complete(element, text.len(), anchor_id);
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
            Event::Anchor {
                anchor_id, name, ..
            } => {
                self.anchor_ids.insert(name.into(), anchor_id);
                Ok(())
            }
            Event::UnresolvedAlias { name, .. } => match self.anchor_ids.get(name.as_ref()) {
                Some(anchor_id) => self.alias(*anchor_id, line),
                None => {
                    let detail = format!("not YAML: unknown anchor {}", shown(&name));
                    Err(FormatError::new(Kind::Syntax, detail).on_line(line as u64))
                }
            },
            Event::Alias { anchor_id, .. } => self.alias(anchor_id, line),
            Event::SequenceStart { anchor_id, tag, .. } => {
                self.begin(false, anchor_id, tag.as_deref(), line)
            }
            Event::MappingStart { anchor_id, tag, .. } => {
                self.begin(true, anchor_id, tag.as_deref(), line)
            }
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => self.end(),
            _ => Ok(()),
        }
    }

    fn keeps(&self, tag: &Tag) -> bool {
        self.keeps_tags && !is_standard(tag)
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
        match (self.wants_key(), complete.element) {
            (false, _) => self.place(complete, line),
            (true, Element::Scalar(span)) => self.key(Key {
                text: self.document.spelling(span),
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
        let tag = tag.filter(|tag| !is_standard(tag) || tag.suffix() != own);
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
            merges: Vec::new(),
        });
        Ok(())
    }

    fn end(&mut self) -> Result<(), FormatError> {
        let Some(mut open) = self.open.pop() else {
            return Ok(());
        };
        let entries = self.merged(open.entries, &open.merges, open.keys)?;
        let mut element = if open.is_mapping {
            self.document.add_mapping(entries)
        } else {
            self.document.add_list(entries)
        };
        if let Some(tag) = &open.tag {
            open.bytes += tag.len() + ELEMENT_BYTES;
            let entry = self.document.entry(tag, open.line, element);
            element = self.document.add_mapping(vec![entry]);
        }
        let complete = self.complete(element, open.bytes, open.anchor);
        self.tagged.extend(open.tag.map(|_| complete.element));
        self.place(complete, open.line)
    }

    /// Returns the entries, with each merge key `<<` expanded. Tagged elements such as `!include FILE` cannot be
    /// expanded, and remain in one list under that key.
    fn merged(
        &mut self,
        given: Vec<Entry>,
        merges: &[usize],
        mut keys: BTreeSet<String>,
    ) -> Result<Vec<Entry>, FormatError> {
        if merges.is_empty() {
            return Ok(given);
        }
        let (mut entries, mut kept) = (Vec::new(), Vec::new());
        for (index, entry) in given.iter().enumerate() {
            if merges.binary_search(&index).is_err() {
                entries.push(*entry);
                continue;
            }
            let count_before = entries.len() + kept.len();
            for item in self.items(entry) {
                if self.tagged.contains(&item.element) {
                    kept.push(*item);
                    continue;
                }
                if !matches!(item.element, Element::Mapping(_)) {
                    let detail = "`<<` needs a mapping, or a list of mappings";
                    return Err(refused(entry.line as usize, detail.to_owned()));
                }
                for other in self.document.entries(item.element) {
                    let key = self.document.text(other.key);
                    if self.keeps_tags && key == MERGE_KEY {
                        kept.extend_from_slice(self.items(other));
                    } else if keys.insert(key.to_owned()) {
                        // The mapping's own keys take precedence. Among merged keys, the first one merged wins.
                        entries.push(*other);
                    }
                }
            }
            self.merged_entries += entries.len() + kept.len() - count_before;
            if self.merged_entries > MERGED_ENTRIES_MAX {
                let detail = format!("the merge keys copy more than {MERGED_ENTRIES_MAX} entries");
                return Err(FormatError::new(Kind::TooLarge, detail).on_line(entry.line.into()));
            }
        }
        if let Some(line) = kept.first().map(|first| first.line) {
            let list = self.document.add_list(kept);
            entries.push(self.document.entry(MERGE_KEY, line as usize, list));
        }
        Ok(entries)
    }

    /// Returns the items of a list. Any other element is returned as a single item.
    fn items<'a>(&'a self, entry: &'a Entry) -> &'a [Entry] {
        match entry.element {
            Element::List(_) => self.document.entries(entry.element),
            _ => std::slice::from_ref(entry),
        }
    }

    fn complete(&mut self, element: Element, bytes: usize, anchor: usize) -> Complete {
        let complete = Complete {
            element,
            bytes: bytes + ELEMENT_BYTES,
        };
        if anchor > 0 {
            self.anchors.insert(anchor, complete);
        }
        complete
    }

    /// Adds an element to the innermost list or mapping, or as the top-level element of a document.
    fn place(&mut self, complete: Complete, line: usize) -> Result<(), FormatError> {
        let element = complete.element;
        let Some(open) = self.open.last_mut() else {
            match element {
                Element::Scalar(span) if self.document.text(span) == "null" => {}
                // Nearly any text is a YAML scalar, and a top-level scalar would replace the whole bag.
                Element::Scalar(span) => {
                    let remedy = match self.tagged.contains(&element) {
                        true => "if its tag names a file, import that file",
                        false => "is a space missing after a colon?",
                    };
                    let detail = format!(
                        "{} is one value, not a mapping or a list; {remedy}",
                        shown(&self.document.spelling(span))
                    );
                    return Err(FormatError::new(Kind::Syntax, detail).on_line(line as u64));
                }
                _ => self.tops.push(self.document.entry("", line, element)),
            }
            return Ok(());
        };
        let entry = match open.key.take() {
            Some(key) => {
                open.merges.extend(key.merges.then_some(open.entries.len()));
                self.document.entry(&key.text, key.line, element)
            }
            None => self.document.entry("", line, element),
        };
        open.bytes += complete.bytes;
        open.entries.push(entry);
        Ok(())
    }
}

fn tagged(tag: &Tag, text: &str, line: usize) -> Result<Value, FormatError> {
    if !is_standard(tag) {
        return Err(unread_tag(tag, line));
    }
    yaml_scalar::tagged(tag.suffix(), text).ok_or_else(|| {
        refused(
            line,
            format!("{} cannot be read as !!{}", shown(text), tag.suffix()),
        )
    })
}

fn is_standard(tag: &Tag) -> bool {
    tag.handle() == STANDARD_TAG_PREFIX
}

fn spelled(tag: &Tag) -> String {
    let handle = if is_standard(tag) { "!!" } else { tag.handle() };
    format!("{handle}{}", tag.suffix())
}

fn unread_tag(tag: &Tag, line: usize) -> FormatError {
    let remedy = match is_standard(tag) {
        true => "put the tag and the value in quotes to store them as text",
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
