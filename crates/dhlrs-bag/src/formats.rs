//! Converts trees to and from document formats.
//!
//! | format | feature | keeps |
//! |---|---|---|
//! | plain JSON | `json` | labels, order, the types of JSON; the rest is listed in `Losses` |
//! | typed JSON | `json` | everything |
//! | plain XML | `xml` | labels, order, values and attributes as text; the rest is listed |
//! | typed XML | `xml` | everything except label characters that XML forbids, which are listed in `Losses` |
//! | CSV, to read | `csv` | a table: each row is a bag of Texts, labelled by the header |
//! | JSON Lines, to read | `json` | as plain JSON: `JsonLines` turns the lines into one list |
//! | MessagePack | `messagepack` | everything |
//! | TYTX | `tytx` | everything; Genro's typed format, for exchanging trees with Genro |
//! | postcard | `postcard` | everything; the native and fastest format |
//!
//! In the table, *everything* means labels, order, values with their types, attributes (of the root too), and resolvers
//! by name and parameters. No format includes ids, revisions or overlays.
//!
//! Readers expect UTF-8. With the feature `encodings`, `Utf8Reader` converts other encodings to UTF-8, and
//! `DocumentForm` detects the format of a file. The features `csv` and `xml` also enable these two types.
//!
//! Readers never recurse, and accept trees of the maximum depth. Input that exceeds the [`ReadLimits`] or the limits of
//! a bag node is rejected with a [`FormatError`] that reports the position. For a document too large for memory, a
//! streaming reader yields `Item`s, which can be merged as they arrive. To detect duplicates, a streaming reader keeps
//! the child labels of each open bag. That costs about 50 bytes per child, less than half of the child's memory in a
//! tree.

mod assemble;
#[cfg(feature = "json")]
mod base64;
#[cfg(feature = "csv")]
mod csv;
#[cfg(feature = "encodings")]
mod encoding;
mod error;
#[cfg(feature = "encodings")]
mod form;
#[cfg(any(feature = "csv", feature = "xml"))]
mod fuse;
#[cfg(feature = "json")]
mod item;
#[cfg(feature = "json")]
mod json;
mod limits;
#[cfg(feature = "json")]
mod losses;
#[cfg(feature = "messagepack")]
mod messagepack;
#[cfg(any(feature = "xml", feature = "tytx"))]
mod notes;
#[cfg(feature = "postcard")]
mod postcard;
#[cfg(any(feature = "xml", feature = "tytx"))]
mod type_code;
#[cfg(feature = "tytx")]
mod tytx;
#[cfg(feature = "xml")]
mod xml;

#[cfg(feature = "csv")]
pub use csv::{CSV_ROW_BYTES_MAX, CsvReader};
#[cfg(feature = "encodings")]
pub use encoding::{BEGINNING_BYTES_MAX, TextEncoding, Utf8Reader, read_lines, read_text};
pub use error::{FormatError, FormatErrorKind, ReadSetting};
#[cfg(feature = "encodings")]
pub use form::DocumentForm;
#[cfg(feature = "json")]
pub use item::{Item, PENDING_ROWS_MAX};
#[cfg(feature = "json")]
pub use json::{
    DocumentRules, JSON_DEPTH_MAX, JSON_STRING_BYTES_MAX, JsonDocumentWriter, JsonLines, JsonToken,
    JsonTokens, PlainJsonReader, PlainJsonWriter, TypedJsonReader, TypedJsonWriter,
    append_document, append_text, attributes_to_json, content_from_json, file_to_json,
    is_escaped_tag, number_from_json, text_to_json, typed_value, value_to_json,
};
pub use limits::ReadLimits;
#[cfg(feature = "json")]
pub use losses::{LOSSES_LISTED_MAX, Loss, LossKind, Losses};
#[cfg(feature = "messagepack")]
pub use messagepack::MESSAGEPACK_VERSION;
#[cfg(any(feature = "xml", feature = "tytx"))]
pub use notes::ReadNotes;
#[cfg(feature = "postcard")]
pub use postcard::POSTCARD_VERSION;
#[cfg(feature = "xml")]
pub use xml::{XML_EVENT_BYTES_MAX, XmlForm, XmlReader, XmlRoot, XmlWriter};

#[cfg(feature = "xml")]
pub(crate) use json::{read_json_attributes, read_json_resolver};
#[cfg(feature = "tytx")]
pub(crate) use json::{read_json_held, text_of, want, write_text, write_value};
#[cfg(any(feature = "xml", feature = "tytx"))]
pub(crate) use json::{read_json_value, resolver_to_json};

#[cfg(feature = "json")]
pub use base64::bytes_of_base64;
