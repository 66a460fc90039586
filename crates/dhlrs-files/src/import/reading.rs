//! Reads a file in its format, on a thread of its own.
//!
//! A file is read twice. The first reading validates it and finds the types of its columns. The second sends its rows.

use std::fs::File;
use std::io::{self, Read, Seek};

use dhlrs_bag::document::{ColumnRule, ImportForm};
use dhlrs_bag::formats::{
    CsvReader, FormatError, FormatErrorKind, Item, JsonLines, PlainJsonReader, ReadNotes,
    TextEncoding, TypedJsonReader, Utf8Reader, XmlReader, XmlRoot, read_lines,
};
use dhlrs_bag::{Attributes, Text, Value, marks};
use dhlrs_json::document::RULES;
use tokio::sync::mpsc;

use super::ImportOptions;
use super::batch::Batch;
use super::document::DOCUMENT_BYTES_MAX;
use super::form::{self, InputFormat};
use super::outline::Outline;
use super::report::SkippedNodes;
use super::splitter::Cutter;
use super::table::Table;
use super::{dotenv, properties, titles};
use crate::export::ROOT_NAME;
use crate::note::ambiguities::{DoubtKind, Doubts};
use crate::progress::Progress;
use crate::spool::Spool;

/// The bytes to import.
pub(super) enum Input {
    File(File),
    Stream(Box<dyn Read + Send>),
}

/// A message from the reader to the writer.
pub(super) enum Piece {
    Batch(Batch),
    Value(Value),
    Attributes(Attributes),
    /// Records whose keys cannot be labels.
    Skipped(SkippedNodes),
    /// Other ways in which the imported data differs from the file.
    Notes(ReadNotes),
    /// The kind of a plain file, and the rules of its columns. Precedes the file's content.
    Plain(ImportForm, Vec<(Text, ColumnRule)>),
    /// Precedes the content of a file that has its own labels and attributes.
    Labelled {
        outline: Outline,
        is_plain_xml: bool,
    },
    /// The top level of a plain file is a list.
    List,
    /// Ambiguous parts of the file.
    Doubts(Doubts),
}

type Items<'a> = &'a mut dyn Iterator<Item = Result<Item, FormatError>>;

/// The parts of an XML file that are not among its items.
#[derive(Default)]
struct XmlFacts {
    /// `None`: the file is not plain XML.
    root_name: Option<String>,
    notes: ReadNotes,
}

/// Reads a file to its end, or until the writer task accepts no more batches.
pub(super) struct FileReader<'a> {
    pub(super) options: &'a ImportOptions,
    pub(super) to_writer: &'a mpsc::Sender<Piece>,
    /// The name that an export would give to the root element.
    pub(super) root_name: &'a str,
    pub(super) doubts: &'a mut Doubts,
}

impl FileReader<'_> {
    pub(super) fn read(self, input: Input, progress: Progress) -> Result<(), FormatError> {
        match input {
            Input::File(file) => self.read_twice(file, progress),
            Input::Stream(mut stream) => {
                let mut spool = Spool::new();
                io::copy(&mut stream, &mut spool).map_err(FormatError::io)?;
                self.read_twice(spool, progress)
            }
        }
    }

    fn read_twice(
        self,
        mut input: impl Read + Seek,
        mut progress: Progress,
    ) -> Result<(), FormatError> {
        let options = self.options;
        let bytes = input.seek(io::SeekFrom::End(0)).map_err(FormatError::io)?;
        progress.total = Some(bytes);
        let mut text = from_start(&mut input, bytes, options, None)?;
        let beginning = text.beginning().map_err(FormatError::io)?;
        let form = form::form(options, beginning)?;
        // Refuse to replace from an empty file, so that a failed download cannot empty the bag. A merging import treats
        // an empty log file as an empty list.
        if options.replace && beginning.trim_ascii().is_empty() {
            return Err(FormatError::new(
                FormatErrorKind::Refused,
                "the file is empty",
            ));
        }
        if matches!(form, InputFormat::Csv | InputFormat::Tsv) {
            let separator = options
                .delimiter
                .or((form == InputFormat::Tsv).then_some(b'\t'));
            let header_line = options.header_line.or_else(|| {
                let line = titles::header_line(beginning, separator, options.key.as_deref())?;
                self.doubts.add(DoubtKind::TitleLines, || {
                    format!("line {line} is read as the header, and the title above it is left out")
                });
                Some(line)
            });
            let (reader, known) = (
                table_reader(text, options, separator, header_line),
                self.doubts.0.len(),
            );
            let mut table = Table::survey(reader, options, options.decimal_comma, self.doubts)?;
            if table.needs_commas() {
                self.doubts.0.truncate(known);
                let text = from_start(&mut input, bytes, options, None)?;
                let reader = table_reader(text, options, separator, header_line);
                table = Table::survey(reader, options, true, self.doubts)?;
            }
            table.refusal.take().map_or(Ok(()), Err)?;
            let has_decimal_comma = table.numbers.has_decimal_comma;
            let piece = Piece::Plain(ImportForm::Table { has_decimal_comma }, table.rules());
            let text = from_start(&mut input, bytes, options, Some(progress))?;
            let items = table.items(
                table_reader(text, options, separator, header_line),
                self.doubts,
            );
            return Cutter::new(self.to_writer, piece)
                .keeping_records()
                .cut(items);
        }
        if options.has_types() {
            let detail =
                "`Import::column_type` applies only to tables, and this file is not a table";
            return Err(FormatError::new(FormatErrorKind::Syntax, detail));
        }
        let mut outline = Outline::default();
        let xml = with_items(form, options, text, self.doubts, &mut |items| {
            outline.check(items)
        })?;
        let is_plain_xml = xml.root_name.is_some();
        let piece = match form {
            _ if options.typed || form == InputFormat::Xml => Piece::Labelled {
                outline,
                is_plain_xml,
            },
            InputFormat::Jsonl => Piece::Plain(ImportForm::Lines, Vec::new()),
            InputFormat::Env | InputFormat::Properties => {
                Piece::Plain(ImportForm::Settings, Vec::new())
            }
            _ => Piece::Plain(ImportForm::Document, Vec::new()),
        };
        let mut cutter = Cutter::new(self.to_writer, piece);
        let text = from_start(&mut input, bytes, options, Some(progress))?;
        with_items(form, options, text, &mut Doubts::default(), &mut |items| {
            cutter.cut(items)
        })?;
        let name = xml.root_name.filter(|name| name != self.root_name);
        let named = name.map(|name| Piece::Attributes(marks::attribute(ROOT_NAME, name)));
        for piece in named.into_iter().chain([Piece::Notes(xml.notes)]) {
            // Ignore a failed send: a writer task that has stopped receiving already has an error to report.
            let _ = self.to_writer.blocking_send(piece);
        }
        Ok(())
    }
}

/// Reads only the first `bytes`, so that both readings of a growing file see the same rows.
fn from_start<'a>(
    input: &'a mut (impl Read + Seek),
    bytes: u64,
    options: &ImportOptions,
    progress: Option<Progress>,
) -> Result<Utf8Reader<CountingReader<'a>>, FormatError> {
    input.rewind().map_err(FormatError::io)?;
    let input = (input as &mut dyn Read).take(bytes);
    let progress = progress.unwrap_or_default();
    Ok(Utf8Reader::new(
        CountingReader { input, progress },
        options.encoding,
    ))
}

fn table_reader<R: Read>(
    text: Utf8Reader<R>,
    options: &ImportOptions,
    separator: Option<u8>,
    header_line: Option<u64>,
) -> CsvReader<R> {
    let reader = CsvReader::of_text(text, options.key.clone());
    let reader = separator.into_iter().fold(reader, CsvReader::separated_by);
    header_line
        .into_iter()
        .fold(reader, CsvReader::header_on_line)
}

/// Passes the items of a file that is not a table to `take`.
fn with_items(
    form: InputFormat,
    options: &ImportOptions,
    text: Utf8Reader<CountingReader<'_>>,
    doubts: &mut Doubts,
    take: &mut dyn FnMut(Items<'_>) -> Result<(), FormatError>,
) -> Result<XmlFacts, FormatError> {
    let key = options.key.clone();
    let whole = |text| read_lines(text, Some(TextEncoding::UTF_8), DOCUMENT_BYTES_MAX);
    let (document, top) = match form {
        InputFormat::Xml => {
            let mut reader = XmlReader::new(text, XmlRoot::Bag, key).naming_repeats();
            // An element that cannot have a label may be the field of a record, so it is not skipped.
            take(
                &mut reader
                    .by_ref()
                    .map(|item| item.map_err(|cause| cause.skipping(0))),
            )?;
            let (root_name, notes) = (reader.root_name().map(str::to_owned), *reader.notes());
            return Ok(XmlFacts { root_name, notes });
        }
        _ if options.typed => {
            return take(&mut TypedJsonReader::new(text)).map(|()| XmlFacts::default());
        }
        InputFormat::Json | InputFormat::Jsonl | InputFormat::Csv | InputFormat::Tsv => {
            let text: Box<dyn Read + '_> = match form {
                InputFormat::Jsonl => Box::new(JsonLines::new(text)),
                _ => Box::new(text),
            };
            take(
                &mut PlainJsonReader::new(text, key)
                    .marking_lists()
                    .with_rules(RULES),
            )?;
            return Ok(XmlFacts::default());
        }
        #[cfg(not(feature = "yaml"))]
        InputFormat::Yaml => {
            return Err(FormatError::new(
                FormatErrorKind::Refused,
                "YAML needs the feature `yaml`",
            ));
        }
        #[cfg(feature = "yaml")]
        InputFormat::Yaml => {
            super::yaml::read(&whole(text)?, key.as_deref(), options.keep_tags, doubts)?
        }
        #[cfg(not(feature = "toml"))]
        InputFormat::Toml => {
            return Err(FormatError::new(
                FormatErrorKind::Refused,
                "TOML needs the feature `toml`",
            ));
        }
        #[cfg(feature = "toml")]
        InputFormat::Toml => {
            let text = whole(text)?;
            super::toml::read(&text, doubts)
                .map_err(|cause| form::of_other_assignments(options, &text, cause))?
        }
        InputFormat::Env => dotenv::read(&whole(text)?, doubts)?,
        InputFormat::Properties => properties::read(&whole(text)?, doubts)?,
    };
    take(&mut document.items(top, key)?)?;
    Ok(XmlFacts::default())
}

struct CountingReader<'a> {
    input: io::Take<&'a mut dyn Read>,
    progress: Progress,
}

impl Read for CountingReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let bytes = self.input.read(buffer)?;
        self.progress.advance(bytes as u64);
        Ok(bytes)
    }
}
