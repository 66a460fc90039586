//! Reads XML as rows.

use std::{
    borrow::Cow,
    io::{BufReader, Read},
};

use dhlrs_path::LABEL_BYTES_MAX;
use quick_xml::{
    XmlVersion,
    events::{BytesStart, Event},
};

use super::{
    checks::{
        SPACE, bad_attribute, check_characters, check_document_type, check_name, is_blank,
        resolved, syntax, without_edges,
    },
    names::{Labels, OTHER_NAME, RUN, is_run},
    pending_items::Waiting,
    typed_text::attribute_value,
};
use crate::{
    ATTRIBUTES_MAX, Attributes, Label, Name, ResolverRef, Row, Value,
    formats::{
        FormatError, FormatErrorKind as Kind, Item, ReadLimits, ReadNotes,
        error::shortened,
        fuse::Fuse,
        read_json_attributes, read_json_resolver,
        type_code::{decoded, stays_text},
    },
};

/// The maximum size in bytes of one tag, with its attributes, or of one run of text.
pub const XML_EVENT_BYTES_MAX: usize = 3 * 1024 * 1024;

// The maximum number of bytes of all the text in one element. A value of 500 KiB fits with every byte escaped.
const TEXT_BYTES_MAX: usize = 3 * 1024 * 1024;

/// The meaning of the root element of a document.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum XmlRoot {
    /// The root element represents the bag itself.
    Bag,
    /// The root element becomes a node in the bag, as in Genro, unless it is named `GenRoBag`. An attribute's type is
    /// inferred from its text, even in an untyped document. Leading and trailing line breaks are trimmed from text.
    Node,
}

/// Reads XML 1.0 in UTF-8 as a stream of rows. [`Utf8Reader`](crate::formats::Utf8Reader) converts other encodings to
/// UTF-8. See [`Bag::from_xml`](crate::Bag::from_xml) for the mapping to bag nodes. An element whose label would have
/// more than 255 bytes is an error that [skips](FormatError::skipped_nodes) the element.
#[derive(Debug)]
pub struct XmlReader<R: Read> {
    reader: quick_xml::Reader<BufReader<Fuse<R>>>,
    buffer: Vec<u8>,
    root: XmlRoot,
    key: Option<String>,
    was_keyed: bool,
    names_repeats: bool,
    limits: ReadLimits,
    nodes: u64,
    is_typed: bool,
    has_begun: bool,
    has_ended: bool,
    open: Vec<Open>,
    items: Waiting,
    skipping: Option<Skipping>,
    notes: ReadNotes,
    root_name: Option<String>,
}

// An element whose label is too long.
#[derive(Debug)]
struct Skipping {
    error: FormatError,
    nodes: u64,
    // The number of open elements, including the skipped element.
    depth: usize,
}

#[derive(Debug)]
struct Open {
    // The element's label; `None` for a root element that represents the bag itself.
    label: Option<Label>,
    attributes: Attributes,
    resolver: Option<ResolverRef>,
    code: Option<String>,
    text: String,
    is_bag: bool,
    // Whether the element has mixed content, in which white space is significant.
    is_mixed: bool,
    // Counts the line-breaking white space sequences between child elements. They are treated as indentation unless
    // text follows later.
    line_ends: u64,
    labels: Labels,
}

impl<R: Read> XmlReader<R> {
    /// Creates a reader for `input`. If `key` is set, an element that has an attribute of that name is labelled with
    /// the attribute's value. If no element has the attribute, reading ends with a `MissingKey` error.
    pub fn new(input: R, root: XmlRoot, key: Option<String>) -> Self {
        Self::with_limits(input, root, key, ReadLimits::STREAM)
    }

    /// Reads `input` within limits.
    pub fn with_limits(input: R, root: XmlRoot, key: Option<String>, limits: ReadLimits) -> Self {
        let fuse = Fuse {
            input,
            left: XML_EVENT_BYTES_MAX,
        };
        let mut reader = quick_xml::Reader::from_reader(BufReader::new(fuse));
        let config = reader.config_mut();
        config.expand_empty_elements = true;
        config.check_end_names = true;
        config.check_comments = true;
        Self {
            reader,
            buffer: Vec::new(),
            root,
            key,
            was_keyed: false,
            names_repeats: false,
            limits,
            nodes: 0,
            is_typed: false,
            has_begun: false,
            has_ended: false,
            open: Vec::new(),
            items: Waiting::default(),
            skipping: None,
            notes: ReadNotes::default(),
            root_name: None,
        }
    }

    /// Gives each repeated element the attribute `_tag`, so that it keeps its name if the first one is removed.
    #[doc(hidden)]
    #[must_use]
    pub const fn naming_repeats(mut self) -> Self {
        self.names_repeats = true;
        self
    }

    /// Returns the name of the root element once it has been read. Returns `None` if the root is `GenRoBag` or does not
    /// represent the bag itself.
    pub fn root_name(&self) -> Option<&str> {
        self.root_name.as_deref()
    }

    /// The differences between the document and the items so far.
    pub const fn notes(&self) -> &ReadNotes {
        &self.notes
    }

    fn next_item(&mut self) -> Result<Option<Item>, FormatError> {
        loop {
            if self.items.is_full() {
                self.notes.spaces += self.items.leave_out_spaces(0);
            }
            if let Some(item) = self.items.pop() {
                return Ok(Some(item));
            }
            if !self.event()? {
                return Ok(None);
            }
        }
    }

    // Processes the next XML event. Returns whether there was an event.
    fn event(&mut self) -> Result<bool, FormatError> {
        let mut buffer = std::mem::take(&mut self.buffer);
        buffer.clear();
        self.reader.get_mut().get_mut().left = XML_EVENT_BYTES_MAX;
        let event = self.reader.read_event_into(&mut buffer);
        let result = match event {
            Ok(event) => self.take(event),
            Err(cause) => Err(syntax(cause)),
        };
        let at = self.reader.buffer_position();
        let result = result
            .and_then(|more| self.limits.check_bytes(at).map(|()| more))
            .map_err(|error| match error.byte() {
                Some(_) => error,
                None => error.at_byte(at),
            });
        self.buffer = buffer;
        result
    }

    fn take(&mut self, event: Event<'_>) -> Result<bool, FormatError> {
        let has_begun = std::mem::replace(&mut self.has_begun, true);
        match event {
            Event::Start(tag) | Event::Empty(tag) => self.start(&tag)?,
            Event::End(_) => self.end()?,
            Event::Text(text) => {
                let text = text.xml10_content();
                if text.contains("]]>") {
                    return Err(FormatError::new(
                        Kind::Syntax,
                        "`]]>` is not allowed in text",
                    ));
                }
                self.text(&text)?;
            }
            Event::CData(text) => self.text(&text.xml10_content())?,
            Event::GeneralRef(reference) => {
                let text = resolved(&reference)?;
                self.text(&text)?;
            }
            Event::DocType(text) if self.open.is_empty() && !self.has_ended => {
                check_document_type(&text.xml10_content())?;
                self.notes.comments += 1;
            }
            Event::DocType(_) => {
                let detail = "a document type must precede the root element";
                return Err(FormatError::new(Kind::Syntax, detail));
            }
            Event::Decl(_) if has_begun => {
                let detail = "the XML declaration must be at the very beginning";
                return Err(FormatError::new(Kind::Syntax, detail));
            }
            Event::Decl(_) => {}
            Event::Comment(_) | Event::PI(_) => self.notes.comments += 1,
            Event::Eof if self.has_ended => {
                if let Some(key) = self.key.take().filter(|_| !self.was_keyed) {
                    let detail = format!(
                        "no element has an attribute `{key}`, so it cannot be used as the key"
                    );
                    return Err(FormatError::new(Kind::MissingKey, detail));
                }
                return Ok(false);
            }
            Event::Eof => return Err(FormatError::new(Kind::Syntax, "unexpected end of input")),
        }
        Ok(true)
    }

    fn start(&mut self, tag: &BytesStart<'_>) -> Result<(), FormatError> {
        if self.has_ended {
            return Err(FormatError::new(
                Kind::Syntax,
                "a second root element is not allowed",
            ));
        }
        let name = tag.name();
        let name: &str = name.as_ref();
        check_name(name)?;
        if let Some(skipping) = &mut self.skipping {
            skipping.nodes += 1;
            skipping.depth += 1;
            let depth = skipping.depth;
            return self.count(self.depth() + depth - 1);
        }
        let is_root = self.open.is_empty();
        if is_root {
            self.is_typed = name == "GenRoBag";
        }
        let is_bag_itself = is_root && (self.is_typed || self.root == XmlRoot::Bag);
        let mut open = Open {
            label: None,
            attributes: Attributes::new(),
            resolver: None,
            code: None,
            text: String::new(),
            is_bag: false,
            is_mixed: false,
            line_ends: 0,
            labels: Labels::default(),
        };
        let mut has_label = false;
        let mut wanted = Cow::Borrowed(name);
        for attribute in tag.attributes() {
            let attribute = attribute.map_err(|cause| syntax(cause.into()))?;
            if attribute.value.contains('<') {
                return Err(FormatError::new(
                    Kind::Syntax,
                    "`<` is not allowed in an attribute",
                ));
            }
            let text = attribute
                .normalized_value(XmlVersion::Explicit1_0)
                .map_err(syntax)?;
            check_characters(&text)?;
            let name: &str = attribute.key.as_ref();
            check_name(name)?;
            match name {
                OTHER_NAME => {
                    wanted = Cow::Owned(text.into_owned());
                    has_label = true;
                }
                "_T" if self.is_typed => open.code = Some(text.into_owned()),
                "_resolver" if self.is_typed => {
                    open.resolver = Some(read_json_resolver(&text)?);
                }
                "_attr" if self.is_typed => {
                    for (name, value) in read_json_attributes(&text)? {
                        open.attributes.insert(name, value);
                    }
                }
                _ => {
                    if self.key.as_deref() == Some(name) && !is_root {
                        wanted = Cow::Owned(text.to_string());
                        self.was_keyed = true;
                    }
                    // Only Genro encodes typed values in attributes. In other documents, `1.10` and `fe80::B` are
                    // strings.
                    let value = if self.is_typed || self.root == XmlRoot::Node {
                        let code = text.rsplit_once("::").map(|(_, code)| code);
                        self.notes.kept_as_text += u64::from(code.is_some_and(stays_text));
                        attribute_value(&text)
                            .map_err(|why| FormatError::new(Kind::BadShape, why))?
                    } else {
                        Value::from(text.as_ref())
                    };
                    let name = Name::new(name).map_err(bad_attribute)?;
                    if !value.is_null() {
                        open.attributes.insert(name, value);
                    }
                }
            }
            if open.attributes.len() > ATTRIBUTES_MAX {
                return Err(FormatError::new(
                    Kind::TooLarge,
                    format!("`{wanted}`: more than {ATTRIBUTES_MAX} attributes"),
                ));
            }
        }
        if is_bag_itself {
            self.root_name = (!self.is_typed).then(|| name.to_owned());
            let own = std::mem::take(&mut open.attributes);
            self.items.push(Item::RootAttributes(own));
        } else {
            self.open_parent(false)?;
            self.count(self.depth())?;
            let label = match self.label(&wanted) {
                Err(error) if wanted.len() > LABEL_BYTES_MAX => {
                    self.skipping = Some(Skipping {
                        error: error.at_byte(self.reader.buffer_position()),
                        nodes: 1,
                        depth: 1,
                    });
                    return Ok(());
                }
                label => label?,
            };
            let said = (self.open.last()).map_or(name, |around| around.labels.element_of(&label));
            let is_repeat = self.names_repeats && label.as_str() != name;
            let says_another = said != name || is_run(&label) || is_repeat;
            if self.keeps_all() && !has_label && says_another {
                let other = Name::new(OTHER_NAME).map_err(bad_attribute)?;
                open.attributes.insert(other, Value::from(name));
            }
            open.label = Some(label);
        }
        self.open.push(open);
        Ok(())
    }

    // Whether this is a plain document that must round-trip unchanged.
    fn keeps_all(&self) -> bool {
        !self.is_typed && self.root == XmlRoot::Bag
    }

    // Returns the depth of a row in the innermost open element.
    fn depth(&self) -> usize {
        let root_is_bag = self.open.first().is_some_and(|root| root.label.is_none());
        self.open.len() - usize::from(root_is_bag)
    }

    fn count(&mut self, depth: usize) -> Result<(), FormatError> {
        self.nodes += 1;
        self.limits.check_depth(depth)?;
        self.limits.check_nodes(self.nodes)
    }

    // Returns a label that is not yet used in the bag.
    fn label(&mut self, text: &str) -> Result<Label, FormatError> {
        match self.open.last_mut() {
            Some(parent) => parent.labels.take(text),
            None => Label::new(text),
        }
        .map_err(|cause| {
            let detail = format!("`{}`: {cause}", shortened(text));
            FormatError::new(Kind::BadLabel, detail)
        })
    }

    // Emits the innermost open element as a bag. Then emits the text that precedes the element's next child or end tag.
    fn open_parent(&mut self, is_end: bool) -> Result<(), FormatError> {
        let (depth, keeps_all, open) = (self.depth(), self.keeps_all(), self.open.len());
        let Some(parent) = self.open.last_mut() else {
            return Ok(());
        };
        let is_first = !std::mem::replace(&mut parent.is_bag, true);
        if let Some(label) = parent.label.as_ref().filter(|_| is_first) {
            self.items.push(Item::Row(Row {
                depth: u16::try_from(depth - 1).unwrap_or(u16::MAX),
                label: label.clone(),
                value: None,
                attributes: std::mem::take(&mut parent.attributes),
                resolver: parent.resolver.take(),
            }));
        }
        let whole = std::mem::take(&mut parent.text);
        let trimmed = whole.trim_matches(SPACE);
        let is_space = trimmed.is_empty() && !(keeps_all && parent.is_mixed);
        if is_space {
            let is_between = keeps_all && !is_first && !is_end && !whole.is_empty();
            if !is_between || whole.contains('\n') {
                parent.line_ends += u64::from(is_between);
                return Ok(());
            }
        }
        let text = if keeps_all { whole.as_str() } else { trimmed };
        if text.is_empty() {
            return Ok(());
        }
        if !is_space {
            parent.is_mixed = true;
            self.notes.spaces += std::mem::take(&mut parent.line_ends);
            self.items.keep_spaces(open);
        }
        self.count(depth)?;
        let label = self.label(RUN)?;
        let depth = u16::try_from(depth).unwrap_or(u16::MAX);
        let row = Row::value(depth, label, text);
        match is_space {
            true => self.items.push_spaces(open, row),
            false => self.items.push(Item::Row(row)),
        }
        Ok(())
    }

    fn end(&mut self) -> Result<(), FormatError> {
        if let Some(skipping) = &mut self.skipping {
            skipping.depth -= 1;
            let ended = (self.skipping).take_if(|skipping| skipping.depth == 0);
            return ended.map_or(Ok(()), |own| Err(own.error.skipping(own.nodes)));
        }
        let is_bag = |open: &Open| {
            let is_empty_bag = match open.code.as_deref() {
                Some("X") => open.text.is_empty(),
                Some(code) => code.eq_ignore_ascii_case("BAG") && is_blank(&open.text),
                None => false,
            };
            open.is_bag || is_empty_bag
        };
        if self.open.last().is_some_and(is_bag) {
            self.open_parent(true)?;
            self.open.pop();
            self.notes.spaces += self.items.leave_out_spaces(self.open.len());
        } else if let Some(open) = self.open.pop() {
            let depth = self.depth();
            let text = match self.root {
                XmlRoot::Bag => open.text.as_str(),
                XmlRoot::Node => without_edges(&open.text),
            };
            let value = match open.code.as_deref() {
                Some(code) => match decoded(text, code) {
                    Some(value) => {
                        self.notes.kept_as_text += u64::from(stays_text(code));
                        value?
                    }
                    None => Value::from(format!("{text}::{code}")),
                },
                // An empty root is an empty bag.
                None if open.label.is_none() && open.text.trim().is_empty() => {
                    self.has_ended = true;
                    return Ok(());
                }
                None => Value::from(text),
            };
            self.items.push(match open.label {
                None => Item::RootValue(value),
                Some(label) => Item::Row(Row {
                    depth: u16::try_from(depth).unwrap_or(u16::MAX),
                    label,
                    value: Some(value),
                    attributes: open.attributes,
                    resolver: open.resolver,
                }),
            });
        }
        self.has_ended = self.open.is_empty();
        Ok(())
    }

    fn text(&mut self, text: &str) -> Result<(), FormatError> {
        check_characters(text)?;
        if self.skipping.is_some() {
            return Ok(());
        }
        let Some(open) = self.open.last_mut() else {
            return match text.trim().is_empty() {
                true => Ok(()),
                false => Err(FormatError::new(
                    Kind::Syntax,
                    "text is not allowed outside the root element",
                )),
            };
        };
        if open.text.len() + text.len() > TEXT_BYTES_MAX {
            return Err(FormatError::new(
                Kind::TooLarge,
                format!("more than {TEXT_BYTES_MAX} bytes of text in one element"),
            ));
        }
        open.text.push_str(text);
        Ok(())
    }
}

impl<R: Read> Iterator for XmlReader<R> {
    type Item = Result<Item, FormatError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_item().transpose()
    }
}
