//! Reads a file in its format, on a thread of its own.

use std::io::Read;

use dhlrs_bag::document::ImportForm;
use dhlrs_bag::formats::{
    CsvReader, FormatError, FormatErrorKind, JsonLines, PlainJsonReader, ReadNotes, TextEncoding,
    TypedJsonReader, Utf8Reader, XmlReader, XmlRoot,
};
use dhlrs_bag::{Attributes, Name, Value};
use dhlrs_json::document::RULES;
use tokio::sync::mpsc;

use super::ImportOptions;
use super::batch::Batch;
use super::document::whole_text;
use super::form::{self, InputFormat};
use super::report::SkippedNodes;
use super::splitter::Cutter;
use super::table::Table;
use super::{dotenv, properties, titles};
use crate::export::ROOT_NAME;
use crate::note::ambiguities::{DoubtKind, Doubts};

/// A message from the reader to the writer.
pub(super) enum Piece {
    Batch(Batch),
    Value(Value),
    Attributes(Attributes),
    /// Rows that no node would accept, with their descendants.
    Skipped(SkippedNodes),
    /// Other ways in which the imported data differs from the file.
    Notes(ReadNotes),
    /// The kind of a plain file, sent before the file's content.
    Form(ImportForm),
    /// The top level of a plain file is a list.
    List,
    /// The text is UTF-8, though it declares this encoding.
    Misdeclared(TextEncoding),
    /// Ambiguous parts of the file.
    Doubts(Doubts),
}

/// Reads a file to its end, or until the writer task accepts no more batches.
pub(super) fn read(
    options: &ImportOptions,
    input: impl Read,
    to_writer: &mpsc::Sender<Piece>,
    root_name: &str,
    doubts: &mut Doubts,
) -> Result<(), FormatError> {
    let key = options.key.clone();
    let mut text = Utf8Reader::new(input, options.encoding);
    let form = form::form(options, text.beginning().map_err(FormatError::io)?)?;
    // Refuse to replace from an empty file, so that a failed download cannot empty the bag. A merging import treats an
    // empty log file as an empty list.
    if options.replace
        && text
            .beginning()
            .map_err(FormatError::io)?
            .trim_ascii()
            .is_empty()
    {
        return Err(FormatError::new(
            FormatErrorKind::Refused,
            "the file is empty",
        ));
    }
    if options.has_types() && !matches!(form, InputFormat::Csv | InputFormat::Tsv) {
        let detail = "`Import::column_type` applies only to tables, and this file is not a table";
        return Err(FormatError::new(FormatErrorKind::Syntax, detail));
    }
    let plain = match form {
        InputFormat::Xml => None,
        InputFormat::Csv | InputFormat::Tsv => Some(ImportForm::Table {
            has_decimal_comma: options.decimal_comma,
        }),
        _ if options.typed => None,
        InputFormat::Jsonl => Some(ImportForm::Lines),
        _ => Some(ImportForm::Document),
    };
    let cutter = Cutter::new(to_writer, plain.is_some());
    if let Some(plain) = plain {
        // Ignore a failed send: a writer task that has stopped receiving already has an error to report.
        let _ = to_writer.blocking_send(Piece::Form(plain));
    }
    match form {
        InputFormat::Xml => {
            let mut reader = XmlReader::new(text, XmlRoot::Bag, key);
            cutter.cut(reader.by_ref())?;
            // An export names the root element after its bag node, unless the bag node specifies
            // another name.
            let name = reader.root_name().filter(|name| *name != root_name);
            let named = name.and_then(|name| Some((Name::new(ROOT_NAME).ok()?, Value::from(name))));
            let named = named.map(|own| Piece::Attributes(Attributes::from_iter([own])));
            let misdeclared = reader.input().overruled().map(Piece::Misdeclared);
            let notes = [Piece::Notes(*reader.notes())];
            for piece in named.into_iter().chain(misdeclared).chain(notes) {
                // Ignore a failed send: a writer task that has stopped receiving already has an error to report.
                let _ = to_writer.blocking_send(piece);
            }
            Ok(())
        }
        InputFormat::Csv | InputFormat::Tsv => {
            let tab = (form == InputFormat::Tsv).then_some(b'\t');
            let separator = options.delimiter.or(tab);
            let beginning = text.beginning().map_err(FormatError::io)?;
            let header_line = options.header_line.or_else(|| {
                let line = titles::header_line(beginning, separator, key.as_deref())?;
                doubts.add(DoubtKind::TitleLines, || {
                    format!("line {line} is read as the header, and the title above it is left out")
                });
                Some(line)
            });
            let mut reader = CsvReader::of_text(text, key);
            if let Some(separator) = separator {
                reader = reader.separated_by(separator);
            }
            if let Some(line) = header_line {
                reader = reader.header_on_line(line);
            }
            cutter
                .keeping_records()
                .cut(Table::new(reader, options, doubts))
        }
        _ if options.typed => cutter.cut(TypedJsonReader::new(text)),
        #[cfg(not(feature = "yaml"))]
        InputFormat::Yaml => Err(FormatError::new(
            FormatErrorKind::Refused,
            "YAML needs the feature `yaml`",
        )),
        #[cfg(feature = "yaml")]
        InputFormat::Yaml => {
            let text = whole_text(text)?;
            let (document, top) =
                super::yaml::read(&text, key.as_deref(), options.keep_tags, doubts)?;
            cutter.cut(document.items(top, key)?)
        }
        #[cfg(not(feature = "toml"))]
        InputFormat::Toml => Err(FormatError::new(
            FormatErrorKind::Refused,
            "TOML needs the feature `toml`",
        )),
        #[cfg(feature = "toml")]
        InputFormat::Toml => {
            let text = whole_text(text)?;
            let (document, top) = super::toml::read(&text, doubts)
                .map_err(|cause| form::of_other_assignments(options, &text, cause))?;
            cutter.cut(document.items(top, key)?)
        }
        InputFormat::Env => {
            let (document, top) = dotenv::read(&whole_text(text)?, doubts)?;
            cutter.cut(document.items(top, None)?)
        }
        InputFormat::Properties => {
            let (document, top) = properties::read(&whole_text(text)?, doubts)?;
            cutter.cut(document.items(top, None)?)
        }
        InputFormat::Jsonl => cut_json(cutter, JsonLines::new(text), key),
        InputFormat::Json => cut_json(cutter, text, key),
    }
}

fn cut_json(cutter: Cutter<'_>, text: impl Read, key: Option<String>) -> Result<(), FormatError> {
    cutter.cut(
        PlainJsonReader::new(text, key)
            .marking_lists()
            .with_rules(RULES),
    )
}
