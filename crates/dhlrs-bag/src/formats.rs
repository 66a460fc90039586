//! Interchange: trees as documents, and documents as trees.
//!
//! | format | feature | keeps |
//! |---|---|---|
//! | plain JSON | `json` | labels, order, the types of JSON; the rest is listed in `Losses` |
//! | typed JSON | `json` | everything |
//! | plain XML | `xml` | labels, order, values and attributes as text; the rest is listed |
//! | typed XML | `xml` | everything, but for characters that XML has not in labels: those are listed |
//! | CSV, to read | `csv` | a table: each row is a bag of Texts, labelled by the header |
//! | JSON Lines, to read | `json` | as plain JSON: `JsonLines` makes one list of them |
//! | MessagePack | `messagepack` | everything |
//! | TYTX | `tytx` | everything; Genro's typed texts, for trees that go there and come from there |
//! | postcard | `postcard` | everything, in the least time; the native form |
//!
//! *Everything* is labels, order, values with their types, attributes (of the root too), and
//! resolvers by name and parameters. Ids, revisions and overlays are part of no format.
//!
//! Readers take UTF-8. `Utf8Reader`, of the feature `encodings`, converts other encodings to it, and `DocumentForm`
//! recognises the format of a file. The features `csv` and `xml` include both.
//!
//! Readers never recurse, and take trees of the full depth. They refuse input beyond their [`ReadLimits`] or beyond the
//! limits of a bag node, with a [`FormatError`] that gives the position. `Item`s are for documents too large for memory:
//! rows to merge as they come. To detect duplicates, such a reader keeps the labels of the open bags: some 50 bytes for each
//! child that an open bag has had, less than half of the child's memory in a tree.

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
pub use encoding::{BEGINNING_BYTES_MAX, TextEncoding, Utf8Reader};
pub use error::{FormatError, FormatErrorKind, ReadSetting};
#[cfg(feature = "encodings")]
pub use form::DocumentForm;
#[cfg(feature = "json")]
pub use item::{Item, PENDING_ROWS_MAX};
#[cfg(feature = "json")]
pub use json::{
    JSON_DEPTH_MAX, JSON_STRING_BYTES_MAX, JsonDocumentWriter, JsonLines, JsonToken, JsonTokens,
    PlainJsonReader, PlainJsonWriter, TypedJsonReader, TypedJsonWriter, attributes_to_json,
    file_to_json, number_from_json, text_to_json, value_to_json,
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
