//! Converts external bytes into values and branches.

use std::fmt;

use dhlrs_bag::formats::{
    CsvReader, DocumentForm, FormatError, FormatErrorKind, Item, JsonLines, PlainJsonReader,
    ReadLimits, TextEncoding, Utf8Reader, XmlReader, XmlRoot, read_text,
};
use dhlrs_bag::{BRANCH_NODES_MAX, BranchBuilder, Content, NODE_BYTES_MAX, Row, Value};
use tracing::warn;

use crate::error::{IoError, IoErrorKind};

/// The maximum number of cells in a table. Each row counts as one additional cell.
pub const CSV_CELLS_MAX: usize = 1_000_000;

// The parser's limits. No byte limit is needed, because the input is already in memory.
const LIMITS: ReadLimits = ReadLimits {
    nodes_max: BRANCH_NODES_MAX as u64,
    ..ReadLimits::STREAM
};

/// Settings that cannot be detected reliably from the bytes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ReadSettings {
    /// The encoding to use if there is no byte order mark.
    pub(crate) encoding: Option<TextEncoding>,
    /// The column separator of a table.
    pub(crate) separator: Option<u8>,
}

/// The format in which a file or a response is read.
///
/// The encoding of text and documents comes from the byte order mark or XML declaration, or over HTTP from the content
/// type. The default is UTF-8.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Format {
    /// The file extension determines the format: `.json`, `.xml`, `.csv`; anything else is Text. Over HTTP, the content
    /// type decides.
    #[default]
    ByName,
    /// Like [`ByName`](Self::ByName), but also recognises `.tsv` and `.jsonl`. With an unknown extension, XML and JSON
    /// are detected from the first bytes. Anything else is Text.
    ByContent,
    /// Text. A byte order mark is left out.
    Text,
    /// The bytes as they are.
    Bytes,
    /// A table. The column names and the separator are taken from the header, as for [`CsvReader`]. Each row is a bag
    /// of Texts, with the labels `0`, `1`, ….
    Csv,
    /// A table whose columns are separated by tabs.
    Tsv,
    /// Plain JSON, as [`Bag::from_json`](dhlrs_bag::Bag::from_json) reads it. A document that consists of a single
    /// value yields that value.
    Json,
    /// JSON Lines, read as a list with one item per line.
    JsonLines,
    /// XML, as [`Bag::from_xml`](dhlrs_bag::Bag::from_xml) reads it. Document types and entities are refused, and
    /// resolvers specified in a document are dropped.
    Xml,
}

impl Format {
    pub(crate) fn of_name(self, name: &str) -> Self {
        if self == Self::ByContent {
            return DocumentForm::of_name(name).map_or(self, Self::from);
        }
        if self != Self::ByName {
            return self;
        }
        let extension = name.rsplit_once('.').map_or("", |(_, extension)| extension);
        match extension.to_ascii_lowercase().as_str() {
            "csv" => Self::Csv,
            "json" => Self::Json,
            "xml" => Self::Xml,
            _ => Self::Text,
        }
    }

    pub(crate) fn of_content_type(self, content_type: &str) -> Self {
        if !matches!(self, Self::ByName | Self::ByContent) {
            return self;
        }
        let essence = content_type.split(';').next().unwrap_or_default().trim();
        match essence.to_ascii_lowercase().as_str() {
            "text/csv" => Self::Csv,
            "application/json" => Self::Json,
            "application/xml" | "text/xml" => Self::Xml,
            other if other.ends_with("+json") => Self::Json,
            other if other.ends_with("+xml") => Self::Xml,
            "text/tab-separated-values" if self == Self::ByContent => Self::Tsv,
            "application/jsonl" | "application/x-ndjson" if self == Self::ByContent => {
                Self::JsonLines
            }
            _ if self == Self::ByContent => self,
            "application/octet-stream" => Self::Bytes,
            _ => Self::Text,
        }
    }

    /// Parses `bytes`. Invalid nodes are skipped and logged, with `from` as the name of the source.
    pub(crate) fn read(
        self,
        bytes: &[u8],
        from: &str,
        settings: ReadSettings,
    ) -> Result<Content, IoError> {
        let ReadSettings {
            encoding,
            separator,
        } = settings;
        let whole = || read_text(bytes, encoding, usize::MAX);
        let text = || Utf8Reader::new(bytes, encoding);
        match self {
            Self::ByContent => {
                let found = match text().beginning() {
                    Ok(beginning) => DocumentForm::of_beginning(beginning),
                    Err(_) => None,
                };
                // Do not infer CSV from the content: any text can have a comma in its first line.
                let found = found.filter(|form| *form != DocumentForm::Csv);
                (found.map_or(Self::Text, Self::from)).read(bytes, from, settings)
            }
            Self::Bytes => Ok(Content::from(Value::Bytes(dhlrs_bag::Bytes::new(bytes)))),
            Self::ByName | Self::Text => {
                let text = whole().map_err(|error| unreadable("not text", error))?;
                Ok(Content::from(text.as_str()))
            }
            Self::Csv | Self::Tsv => {
                let tab = (self == Self::Tsv).then_some(b'\t');
                let mut reader = CsvReader::of_text(text(), None);
                if let Some(separator) = separator.or(tab) {
                    reader = reader.separated_by(separator);
                }
                // Count rows as well as cells, because a row may have no cells.
                let cells = reader.enumerate().map(|(cells, item)| match cells {
                    CSV_CELLS_MAX => Err(FormatError::new(
                        FormatErrorKind::TooLarge,
                        format!("the table has more than {CSV_CELLS_MAX} cells"),
                    )),
                    _ => item,
                });
                content(cells, "not CSV", from)
            }
            Self::Json | Self::JsonLines => {
                let text = whole().map_err(|error| unreadable("not JSON", error))?;
                let form = DocumentForm::Json.or_lines(text.as_bytes());
                if self == Self::Json && form == DocumentForm::Json {
                    let reader = PlainJsonReader::with_limits(text.as_bytes(), None, LIMITS);
                    return content(reader, "not JSON", from);
                }
                let lines = JsonLines::new(text.as_bytes());
                let reader = PlainJsonReader::with_limits(lines, None, LIMITS);
                content(reader, "not JSON", from)
            }
            Self::Xml => {
                let reader = XmlReader::with_limits(text(), XmlRoot::Bag, None, LIMITS);
                content(reader, "not XML", from)
            }
        }
    }
}

impl From<DocumentForm> for Format {
    fn from(form: DocumentForm) -> Self {
        match form {
            DocumentForm::Json => Self::Json,
            DocumentForm::JsonLines => Self::JsonLines,
            DocumentForm::Csv => Self::Csv,
            DocumentForm::Tsv => Self::Tsv,
            DocumentForm::Xml => Self::Xml,
            _ => Self::Text,
        }
    }
}

fn bad(message: &str) -> IoError {
    IoError::new(IoErrorKind::BadContent, message)
}

fn unreadable(what: &str, error: FormatError) -> IoError {
    let kind = match error.kind() {
        FormatErrorKind::TooLarge | FormatErrorKind::TooManyNodes | FormatErrorKind::TooDeep => {
            IoErrorKind::TooLarge
        }
        _ => IoErrorKind::BadContent,
    };
    IoError::new(kind, what).because(error)
}

/// Returns the content of a document, without its resolvers: a document must not choose the code that this process
/// runs.
fn content(
    items: impl Iterator<Item = Result<Item, FormatError>>,
    what: &str,
    from: &str,
) -> Result<Content, IoError> {
    let mut builder = BranchBuilder::new();
    // The content of a document that is a single value.
    let mut whole = None;
    let mut skipped = 0;
    let mut skip = |nodes: u64, why: &dyn fmt::Display| {
        if skipped == 0 {
            warn!("{from}: a bag node was skipped: {why}");
        }
        skipped += nodes;
    };
    // The depth of the skipped row whose descendants are being skipped.
    let mut leaving_out = None;
    for item in items {
        let row = match item {
            Ok(Item::Row(row)) => row,
            Ok(Item::RootValue(value)) => {
                whole = Some(value);
                continue;
            }
            Ok(_) => continue,
            Err(error) if error.skipped_nodes() > 0 => {
                skip(error.skipped_nodes(), &error);
                continue;
            }
            Err(error) => return Err(unreadable(what, error)),
        };
        let is_inside = leaving_out.is_some_and(|depth| row.depth > depth);
        if is_inside || !row.fits() {
            leaving_out = leaving_out.filter(|_| is_inside).or(Some(row.depth));
            let bytes = row.encoded_bytes();
            skip(
                1,
                &format_args!("`{}`: {bytes} bytes, limit {NODE_BYTES_MAX}", row.label),
            );
            continue;
        }
        leaving_out = None;
        let row = Row {
            resolver: None,
            ..row
        };
        (builder.push(row)).map_err(|error| bad("a document").because(error))?;
    }
    if skipped > 1 {
        warn!("{from}: {skipped} bag nodes were skipped in total");
    }
    Ok(match whole {
        Some(value) => Content::Value(value),
        None => Content::Branch(builder.finish()),
    })
}
