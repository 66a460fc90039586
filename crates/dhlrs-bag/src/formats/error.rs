//! Why a document could not be read or written.

use std::{borrow::Cow, error::Error, fmt, io};

// The maximum length of a quotation in a message. A key can be megabytes long.
const SHOWN_CHARS_MAX: usize = 120;

/// An invalid document, with the cause and its position.
#[derive(Debug)]
pub struct FormatError {
    kind: FormatErrorKind,
    line: Option<u64>,
    byte: Option<u64>,
    pointer: Option<Box<str>>,
    detail: Cow<'static, str>,
    source: Option<io::Error>,
    skipped_nodes: u64,
    setting: Option<ReadSetting>,
}

/// The kinds of [`FormatError`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum FormatErrorKind {
    /// The input could not be read.
    Io,
    /// The input has a syntax error or is truncated.
    Syntax,
    /// Valid syntax for a feature that this crate never reads, such as an XML document type.
    Refused,
    /// A string, a number, a list, a node or the whole document is over its limit.
    TooLarge,
    /// The document has more nodes than the read limit allows.
    TooManyNodes,
    /// The document exceeds the maximum nesting depth.
    TooDeep,
    /// A number fits neither a 64-bit integer nor a 64-bit float.
    BadNumber,
    /// A string is invalid for its declared type, such as a number, a time or base64.
    BadValue,
    /// A value of an unsupported type: a calendar date, a map, or a nested list.
    NoType,
    /// A string is not a valid label or attribute name.
    BadLabel,
    /// Two children of one bag have the same label.
    DuplicateLabel,
    /// A record lacks the field that should be its label.
    MissingKey,
    /// Two records have the same value in the key field, which supplies their labels.
    DuplicateKey,
    /// The syntax is valid, but does not describe a tree.
    BadShape,
    /// Expected a bag, but the document is a single value.
    NotABag,
    /// The document was written in a newer version of this format.
    UnknownVersion,
}

/// A reader setting that resolves an ambiguity in a document.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ReadSetting {
    /// The encoding of the text.
    Encoding,
    /// The separator of the columns of a table.
    Separator,
    /// The line with the names of the columns.
    HeaderLine,
}

impl FormatError {
    /// Creates an error without a position, for readers of additional formats that also produce `Item`s.
    pub fn new(kind: FormatErrorKind, detail: impl Into<Cow<'static, str>>) -> Self {
        Self {
            kind,
            line: None,
            byte: None,
            pointer: None,
            detail: detail.into(),
            source: None,
            skipped_nodes: 0,
            setting: None,
        }
    }

    /// Creates an error for input that could not be read. If `source` holds a `FormatError`, returns that error.
    pub fn io(source: io::Error) -> Self {
        match source.downcast::<Self>() {
            Ok(own) => own,
            Err(source) => {
                let error = Self::new(FormatErrorKind::Io, format!("cannot be read: {source}"));
                let source = Some(source);
                Self { source, ..error }
            }
        }
    }

    /// Adds the line number, counted from 1, to the error.
    #[must_use]
    pub fn on_line(self, line: u64) -> Self {
        Self {
            line: Some(line),
            ..self
        }
    }

    /// Adds the byte offset, counted from 0, to the error.
    #[must_use]
    pub fn at_byte(self, byte: u64) -> Self {
        Self {
            byte: Some(byte),
            ..self
        }
    }

    /// Adds the JSON pointer (RFC 6901) of the invalid value to the error.
    #[must_use]
    pub fn at_pointer(self, pointer: &str) -> Self {
        Self {
            pointer: Some(pointer.into()),
            ..self
        }
    }

    /// Marks the error as recoverable: the reader skips this many nodes (one node and its descendants) and continues.
    #[must_use]
    pub fn skipping(self, nodes: u64) -> Self {
        Self {
            skipped_nodes: nodes,
            ..self
        }
    }

    /// Returns the number of nodes that the reader skips at this error before it continues. 0 means that the error ends
    /// the document.
    pub const fn skipped_nodes(&self) -> u64 {
        self.skipped_nodes
    }

    /// Records that changing this reader setting may resolve the error.
    #[must_use]
    pub fn settled_by(self, setting: ReadSetting) -> Self {
        Self {
            setting: Some(setting),
            ..self
        }
    }

    /// Returns the setting of the reader that may resolve the error. `None` if the document is invalid with every
    /// setting.
    pub const fn setting(&self) -> Option<ReadSetting> {
        self.setting
    }

    /// The kind of the error.
    pub const fn kind(&self) -> FormatErrorKind {
        self.kind
    }

    /// Returns the line number of the error, counted from 1, if the format has lines.
    pub const fn line(&self) -> Option<u64> {
        self.line
    }

    /// The approximate byte offset of the error, counted from 0.
    pub const fn byte(&self) -> Option<u64> {
        self.byte
    }

    /// The JSON pointer (RFC 6901) of the value.
    pub fn pointer(&self) -> Option<&str> {
        self.pointer.as_deref()
    }
}

impl fmt::Display for FormatError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.line, self.byte) {
            (Some(line), _) => write!(f, "line {line}: ")?,
            (None, Some(byte)) => write!(f, "byte {byte}: ")?,
            (None, None) => {}
        }
        match self.pointer.as_deref() {
            None => {}
            Some("") => f.write_str("the document: ")?,
            Some(pointer) => write!(f, "{}: ", shortened(pointer))?,
        }
        f.write_str(&self.detail)
    }
}

impl Error for FormatError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.source.as_ref().map(|source| source as _)
    }
}

/// Shortens a string for use in a message.
pub(super) fn shortened(text: &str) -> Cow<'_, str> {
    match text.char_indices().nth(SHOWN_CHARS_MAX) {
        Some((end, _)) => Cow::Owned(format!("{}…", text.get(..end).unwrap_or_default())),
        None => Cow::Borrowed(text),
    }
}
