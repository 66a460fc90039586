//! Exports a branch at one revision, page by page.

pub(crate) mod attachments;
mod conversion;
pub(crate) mod format;
mod notes;
pub(crate) mod record;
mod settings;
pub(crate) mod table;
mod tags;
#[cfg(feature = "toml")]
mod toml;
mod yaml;

use std::io::{Seek, Write};
use std::path::PathBuf;
use std::time::Duration;

use dhlrs_bag::formats::{
    JsonDocumentWriter, LossKind, Losses, PlainJsonWriter, TypedJsonWriter, XmlForm, XmlWriter,
};
use dhlrs_bag::{Attributes, Row, Value, marks};
use dhlrs_node_core::{
    DEFAULT_TIMEOUT_MS, GetBuilder, IntoPath, ReadBuilder, RowStream, StoreHandle,
};
use dhlrs_path::{Address, DEPTH_MAX, ParsePathError, Path, Step};
use dhlrs_reducer::FieldRecords;
use dhlrs_wire::{Note, PastPoint, ReadRow, RefusalKind, Revision, View};

use self::attachments::Attachments;
use self::format::OutputFormat;
use self::table::{Style, TableChanges, TableWriter};
use self::tags::TagEscaper;
use crate::error::{FileError, FileErrorKind};
use crate::expiry::ExpiryWriter;
use crate::progress::Progress;
use crate::spool::Spool;
use crate::stored::branch_row;

const DEFAULT_TIMEOUT: Duration = Duration::from_millis(DEFAULT_TIMEOUT_MS);

/// Writes a branch of a store as a document, all at one revision. Resolvers are not run.
#[derive(Debug)]
#[must_use = "nothing is exported without `write`"]
pub struct Export {
    store: StoreHandle,
    path: Result<Path<'static>, ParsePathError>,
    options: ExportOptions,
    progress: Progress,
}

/// The setters of [`Export`] describe these options.
#[derive(Debug, Default)]
struct ExportOptions {
    format: OutputFormat,
    key: Option<String>,
    delimiter: Option<u8>,
    decimal_comma: bool,
    attachments: Option<PathBuf>,
    at: Option<PastPoint>,
    /// `None`: the default timeout.
    timeout: Option<Duration>,
}

/// The result of an export: the differences between the document and the store.
#[derive(Debug)]
#[non_exhaustive]
pub struct ExportReport {
    /// The exported revision.
    pub revision: Revision,
    /// The parts that JSON or XML omits or represents differently.
    pub losses: Losses,
    /// The parts that a table omits or represents differently.
    pub table: TableChanges,
    /// The number of bag nodes with an attachment. Only [`Export::attachments`] writes the attached files.
    pub attachments: u64,
    /// The bag nodes whose files [`Export::attachments`] could not write: no reachable node has the files, or the files
    /// were replaced after the exported revision.
    pub attachments_missing: Vec<Path<'static>>,
    /// The number of field records omitted from the export of a whole replicated store. Field records are stored
    /// outside the tree. `Err`: the request for this number failed.
    pub records_left_out: Result<u64, dhlrs_node_core::Error>,
    /// Notes on derived values and conflicts that the export does not show.
    pub notes: Vec<Note>,
}

/// An export whose branch has been found. Write the export soon: the store keeps the revision for a limited time.
#[derive(Debug)]
#[must_use = "nothing is exported without `write`"]
pub struct OpenExport {
    store: StoreHandle,
    is_whole_store: bool,
    is_of_past: bool,
    /// `None`: the default timeout.
    timeout: Option<Duration>,
    top: ReadRow,
    rows: ExportedRows,
    form: Form,
}

impl Export {
    /// Describes an export of the bag node at `path`, with all its descendants.
    pub fn new(store: &StoreHandle, path: impl IntoPath) -> Self {
        Self {
            store: store.clone(),
            path: path.into_path(),
            options: ExportOptions::default(),
            progress: Progress::default(),
        }
    }

    /// Sets the format. The default is JSON.
    pub fn format(mut self, format: OutputFormat) -> Self {
        self.options.format = format;
        self
    }

    /// In plain JSON, JSON Lines, YAML and TOML, writes records as a list if this field contains their labels. In a
    /// table, sets the name of the label column.
    pub fn key(mut self, field: impl Into<String>) -> Self {
        self.options.key = Some(field.into());
        self
    }

    /// Sets the column separator of a table. The default is a comma, or a semicolon if decimal
    /// commas are used.
    pub fn delimiter(mut self, separator: u8) -> Self {
        self.options.delimiter = Some(separator);
        self
    }

    /// Writes 1250.5 as `1250,5` in a table.
    pub fn decimal_comma(mut self) -> Self {
        self.options.decimal_comma = true;
        self
    }

    /// Writes the files that are attached below the branch into this directory, which is created if it is missing. In a
    /// table, the cells contain the file names. Check
    /// [`ExportReport::attachments_missing`]: a missing file is not an error.
    pub fn attachments(mut self, dir: impl Into<PathBuf>) -> Self {
        self.options.attachments = Some(dir.into());
        self
    }

    /// Exports the branch as it was at a time or a revision.
    pub fn at(mut self, point: impl Into<PastPoint>) -> Self {
        self.options.at = Some(point.into());
        self
    }

    /// How long to wait for each answer of the store. The default is 5 s, and more for a long read of a local replica.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.options.timeout = Some(timeout);
        self
    }

    /// Sets a callback that receives the number of bag nodes exported so far. The total is unknown.
    pub fn progress(mut self, callback: impl FnMut(u64, Option<u64>) + Send + 'static) -> Self {
        self.progress = Progress::new(callback);
        self
    }

    /// Writes the document, and flushes `out`. The writes are small and blocking, so wrap a file in a `BufWriter`.
    ///
    /// # Errors
    ///
    /// The errors of [`open`](Self::open) and of [`OpenExport::write`].
    pub async fn write(self, out: impl Write + Send) -> Result<ExportReport, FileError> {
        self.open().await?.write(out).await
    }

    /// Finds the branch without writing it, so that the caller can create the output file only if there is something to
    /// export.
    ///
    /// # Errors
    ///
    /// `Missing`, `NotATable`, or `Request` if the store fails or refuses.
    pub async fn open(self) -> Result<OpenExport, FileError> {
        let Self {
            store,
            path,
            options,
            progress,
        } = self;
        let address = store.address().clone().at(path?);
        let is_typed = matches!(
            options.format,
            OutputFormat::TypedJson | OutputFormat::TypedXml
        );
        let has_expiry = is_typed && options.at.is_none();
        let timeout = options.timeout.unwrap_or(DEFAULT_TIMEOUT);
        // Deadlines belong to no revision. An entry may begin or end while the read starts, so they are listed twice.
        let mut expiry = ExpiryWriter::default();
        if has_expiry {
            expiry.list(&store, address.path().clone(), timeout).await?;
        }
        let read = store
            .read(address.path().clone())
            .depth(u16::try_from(DEPTH_MAX).unwrap_or(u16::MAX))
            .view(View::Stored);
        let read = options.timeout.into_iter().fold(read, ReadBuilder::timeout);
        let mut rows = options.at.into_iter().fold(read, ReadBuilder::at).await?;
        let mut top = rows.next().await?.ok_or_else(|| {
            FileError::new(
                FileErrorKind::Missing,
                format!("{address}: there is nothing"),
            )
        })?;
        if has_expiry {
            expiry.list(&store, top.name.parse()?, timeout).await?;
            expiry.top(top.name.parse()?, &mut top.attributes);
        }
        let rows = ExportedRows {
            expiry,
            progress,
            attachments: top.attributes.get("blob").is_some().into(),
            files: options.attachments.clone().map(Attachments::new),
            rows,
        };
        let form = match options.format {
            OutputFormat::Csv | OutputFormat::Tsv if top.value.is_some() => {
                let message = format!(
                    "{address} is one value, but only a bag of records can be exported as a table"
                );
                return Err(FileError::new(FileErrorKind::NotATable, message));
            }
            OutputFormat::Csv | OutputFormat::Tsv => Form::Table(Style::of(&options)),
            OutputFormat::TypedJson => Form::TypedJson,
            OutputFormat::Xml | OutputFormat::TypedXml => Form::Xml {
                form: if options.format == OutputFormat::TypedXml {
                    XmlForm::Typed
                } else {
                    XmlForm::Plain
                },
                root: match top.attributes.get(ROOT_NAME).and_then(Value::as_text) {
                    Some(name) => name.to_owned(),
                    None => root_name(&address),
                },
            },
            format => Form::Document {
                format,
                key: options.key.clone(),
            },
        };
        Ok(OpenExport {
            store,
            is_whole_store: address.path().is_root(),
            is_of_past: options.at.is_some(),
            timeout: options.timeout,
            top,
            rows,
            form,
        })
    }
}

impl OpenExport {
    /// Writes the document, and flushes `out`.
    ///
    /// # Errors
    ///
    /// `Io`, `TableTooLarge`, `Unwritable` if the format cannot hold the data, or `Request` if the store fails. The
    /// document is then incomplete.
    pub async fn write(mut self, mut out: impl Write + Send) -> Result<ExportReport, FileError> {
        let (losses, table) = document(&self.top, &mut self.rows, &self.form, &mut out).await?;
        if losses.characters > 0 {
            let first = losses
                .first
                .iter()
                .find(|loss| loss.kind == LossKind::Characters);
            let place = first.map_or_else(String::new, |loss| format!(" in `{}`", loss.path));
            return Err(FileError::unwritable(format!(
                "XML cannot hold the control characters{place}"
            )));
        }
        let records_left_out = match self.is_whole_store {
            true => count_field_records(&self.store, self.timeout).await,
            false => Ok(0),
        };
        let mut notes = self.rows.rows.notes().to_vec();
        let top = self.top.name.parse()?;
        let timeout = self.timeout.unwrap_or(DEFAULT_TIMEOUT);
        if !self.is_of_past {
            notes.extend(notes::conflicts(&self.store, &top, timeout).await);
        }
        let attachments_missing = match self.rows.files {
            Some(files) => files.write(&self.store, &top, timeout).await?,
            None => Vec::new(),
        };
        Ok(ExportReport {
            revision: self.rows.rows.revision(),
            losses,
            table,
            attachments: self.rows.attachments,
            attachments_missing,
            records_left_out,
            notes,
        })
    }
}

/// Returns the number of reports that `dhlrs record` has written to a store.
///
/// # Errors
///
/// The errors of a read.
#[doc(hidden)]
pub async fn count_field_records(
    store: &StoreHandle,
    timeout: Option<Duration>,
) -> Result<u64, dhlrs_node_core::Error> {
    let records = store.get(Path::ROOT).reduced_by(FieldRecords::VIEW);
    match timeout.into_iter().fold(records, GetBuilder::timeout).await {
        // Only a replicated store has field records.
        Err(cause) if cause.refusal() == Some(RefusalKind::Unsupported) => Ok(0),
        top => Ok(top?.map_or(0, |top| top.row.children)),
    }
}

/// The attribute in which an import keeps the name of the root element, if that name differs from [`root_name`].
pub(crate) const ROOT_NAME: &str = "_tag";

/// The default name of the root element: the label of the exported node.
pub(crate) fn root_name(address: &Address) -> String {
    match address.path().steps().next_back() {
        Some(Step::Label(label)) => label.into_owned(),
        _ => address.store().store().to_string(),
    }
}

/// The output format.
#[derive(Debug)]
enum Form {
    /// Plain JSON, or a format that is converted from it.
    Document {
        format: OutputFormat,
        key: Option<String>,
    },
    TypedJson,
    Xml {
        form: XmlForm,
        root: String,
    },
    Table(Style),
}

#[derive(Debug)]
struct ExportedRows {
    expiry: ExpiryWriter,
    progress: Progress,
    rows: RowStream,
    /// The number of rows so far that refer to an attachment.
    attachments: u64,
    /// `None`: the attached files are not exported.
    files: Option<Attachments>,
}

/// Returns the differences between the output and the tree.
async fn document<W: Write + Send>(
    top: &ReadRow,
    rows: &mut ExportedRows,
    form: &Form,
    mut out: W,
) -> Result<(Losses, TableChanges), FileError> {
    let mut attributes = top.attributes.clone();
    if matches!(form, Form::Document { .. }) && top.value.is_some() {
        for name in [marks::SHAPE, marks::POSITION, marks::NUMBERS] {
            attributes.remove(name);
        }
    }
    let (attributes, mut changes) = (&attributes, TableChanges::default());
    let losses = match (&top.value, form) {
        (_, Form::Table(style)) => {
            let mut table = TableWriter::new(style.clone(), attributes);
            while let Some(row) = next(rows).await? {
                table.row(row)?;
            }
            changes = table.finish(&mut out)?;
            Losses::default()
        }
        (Some(value), Form::TypedJson) => {
            TypedJsonWriter::value(&mut out, value, attributes)?;
            Losses::default()
        }
        (
            _,
            Form::Document {
                format: OutputFormat::Json,
                key,
            },
        ) => json(top, attributes, rows, key, false, &mut out).await?,
        (_, Form::Document { format, key }) => {
            let (mut spool, is_typed) = (Spool::new(), *format != OutputFormat::Jsonl);
            let mut losses = json(top, attributes, rows, key, is_typed, &mut spool).await?;
            spool.rewind()?;
            losses.values += conversion::write(*format, spool, &mut out)?;
            losses
        }
        (Some(value), Form::Xml { form, root }) => {
            XmlWriter::value(&mut out, *form, root, value, attributes)?
        }
        (None, Form::TypedJson) => {
            let mut bag = TypedJsonWriter::begin(&mut out)?;
            while let Some(row) = next(rows).await? {
                bag.row(&row)?;
            }
            bag.finish(attributes)?;
            Losses::default()
        }
        (None, Form::Xml { form, root }) => {
            let mut bag = XmlWriter::begin(&mut out, *form, root, attributes)?;
            while let Some(row) = next(rows).await? {
                bag.row(&row)?;
            }
            bag.finish()?.1
        }
    };
    out.flush()?;
    Ok((losses, changes))
}

/// With `is_typed`, the values below a bag have type tags.
async fn json(
    top: &ReadRow,
    attributes: &Attributes,
    rows: &mut ExportedRows,
    key: &Option<String>,
    is_typed: bool,
    out: &mut (dyn Write + Send),
) -> Result<Losses, FileError> {
    if let Some(value) = &top.value {
        return Ok(PlainJsonWriter::value(out, value, attributes)?);
    }
    let mut bag = JsonDocumentWriter::new(out, Spool::new(), key.clone()).of(attributes);
    if is_typed {
        bag = bag.with_types();
    }
    let mut tags = TagEscaper::default();
    while let Some(row) = next(rows).await? {
        tags.row(row, |row| bag.row(row))?;
    }
    tags.finish(|row| bag.row(row))?;
    Ok(bag.finish(attributes)?.1)
}

async fn next(rows: &mut ExportedRows) -> Result<Option<Row>, FileError> {
    let Some(row) = rows.rows.next().await? else {
        return Ok(None);
    };
    rows.attachments += u64::from(row.attributes.get("blob").is_some());
    rows.progress.advance(1);
    let mut row = branch_row(row)?;
    rows.expiry.row(&mut row)?;
    if let Some(files) = &mut rows.files {
        files.row(&row);
    }
    Ok(Some(row))
}
