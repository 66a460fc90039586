//! Reads a file into a bag.

pub(crate) mod batch;
mod cell;
pub(crate) mod column_type;
mod comparison;
mod displaced;
pub(crate) mod document;
pub(crate) mod dotenv;
pub(crate) mod form;
mod lists;
mod odd_rows;
mod outline;
mod parts;
mod properties;
mod reading;
pub(crate) mod report;
mod settings;
mod splitter;
mod table;
mod titles;
#[cfg(feature = "toml")]
mod toml;
mod writing;
#[cfg(feature = "yaml")]
mod yaml;
#[cfg(feature = "yaml")]
mod yaml_scalar;

use std::io::Read;
use std::path::{Path as FilePath, PathBuf};
use std::time::Duration;

use dhlrs_bag::formats::TextEncoding;
use dhlrs_node_core::{DEFAULT_TIMEOUT_MS, IntoPath, StoreHandle};
use dhlrs_path::{ParsePathError, Path};
use dhlrs_wire::RevisionFrom;

use crate::error::FileError;
use crate::import::column_type::ColumnType;
use crate::import::form::InputFormat;
use crate::import::reading::Input;
use crate::import::report::ImportReport;
use crate::note::{FileNote, Notes};
use crate::progress::Progress;

/// Reads a file into a bag of a local or remote store.
///
/// The whole file is validated first. By default, it is then merged with the bag, batch by batch, so an interrupted
/// import can be repeated. [`replace`](Self::replace), [`if_missing`](Self::if_missing) and
/// [`dry_run`](Self::dry_run) first read the file and the bag into memory, up to 256 MiB each.
/// So does an XML or typed file with lists, if the bag has content.
///
/// Objects are merged, and lists are replaced. An item that stays keeps its label.
#[derive(Debug)]
#[must_use = "nothing is imported without `read` or `read_file`"]
pub struct Import {
    store: StoreHandle,
    path: Result<Path<'static>, ParsePathError>,
    options: ImportOptions,
    progress: Progress,
    notes: Notes,
}

/// The options that the reader and the writer share. The setters of [`Import`] describe them.
#[derive(Debug, Default)]
struct ImportOptions {
    file: Option<PathBuf>,
    format: Option<InputFormat>,
    encoding: Option<TextEncoding>,
    key: Option<String>,
    typed: bool,
    #[cfg(feature = "yaml")]
    keep_tags: bool,
    column_types: Vec<(String, ColumnType)>,
    detects_types: bool,
    decimal_comma: bool,
    delimiter: Option<u8>,
    header_line: Option<u64>,
    replace: bool,
    if_unchanged_since: Option<RevisionFrom>,
    if_missing: bool,
    dry_run: bool,
    reason: Option<String>,
    timeout: Duration,
}

impl Import {
    /// Describes an import into the bag at `path`, which is created if it is missing.
    pub fn new(store: &StoreHandle, path: impl IntoPath) -> Self {
        Self {
            store: store.clone(),
            path: path.into_path(),
            options: ImportOptions {
                timeout: Duration::from_millis(DEFAULT_TIMEOUT_MS),
                ..ImportOptions::default()
            },
            progress: Progress::default(),
            notes: Notes::default(),
        }
    }

    /// Sets the format. By default, the format is detected from the file extension, or else from the first bytes.
    pub fn format(mut self, format: InputFormat) -> Self {
        self.options.format = Some(format);
        self
    }

    /// Sets the file name for the input of [`read`](Self::read). The name is used to detect the format, and in
    /// messages.
    pub fn file_name(mut self, name: impl Into<PathBuf>) -> Self {
        self.options.file = Some(name.into());
        self
    }

    /// Sets the encoding. The default is the encoding that the file declares, or else UTF-8.
    pub fn encoding(mut self, encoding: TextEncoding) -> Self {
        self.options.encoding = Some(encoding);
        self
    }

    /// Labels records by this field, dotted path or column, and XML elements by this attribute. By default, records form a list.
    pub fn key(mut self, field: impl Into<String>) -> Self {
        self.options.key = Some(field.into());
        self
    }

    /// Reads JSON in the [`TypedJson`](crate::OutputFormat::TypedJson) export format.
    pub fn typed(mut self) -> Self {
        self.options.typed = true;
        self
    }

    /// Keeps the YAML tags of other programs, such as `!secret`, in strings and labels. By default, such tags are
    /// refused.
    #[cfg(feature = "yaml")]
    pub fn keep_tags(mut self) -> Self {
        self.options.keep_tags = true;
        self
    }

    /// Sets the type of a column of a table. By default, a stored column keeps its type. A new column becomes an int or
    /// a decimal if all its cells print back unchanged, and otherwise text.
    pub fn column_type(mut self, column: impl Into<String>, wanted: ColumnType) -> Self {
        self.options.column_types.push((column.into(), wanted));
        self
    }

    /// Detects the type of each column that has no explicit type. A column becomes an int, a float, a bool or a
    /// timestamp if all its cells have that type.
    pub fn detect_types(mut self) -> Self {
        self.options.detects_types = true;
        self
    }

    /// Reads `1.250,5` as 1250.5 in columns of numbers. A table with semicolons needs this only if it is ambiguous.
    pub fn decimal_comma(mut self) -> Self {
        self.options.decimal_comma = true;
        self
    }

    /// Sets the column separator of a table. By default, the separator is detected from the header.
    pub fn delimiter(mut self, separator: u8) -> Self {
        self.options.delimiter = Some(separator);
        self
    }

    /// Sets the line number of a table's header, counted from 1. The lines above the header are skipped.
    pub fn header_line(mut self, line: u64) -> Self {
        self.options.header_line = Some(line);
        self
    }

    /// Makes the bag equal to the file. Only the difference is written, in one revision if it fits a transaction. This
    /// option overrides an earlier [`if_missing`](Self::if_missing).
    pub fn replace(mut self) -> Self {
        self.options.replace = true;
        self.options.if_missing = false;
        self
    }

    /// Writes only the bag nodes that are missing. This option overrides an earlier [`replace`](Self::replace).
    pub fn if_missing(mut self) -> Self {
        self.options.if_missing = true;
        self.options.replace = false;
        self
    }

    /// Writes nothing, and lists the changes in [`ImportReport::planned`].
    pub fn dry_run(mut self) -> Self {
        self.options.dry_run = true;
        self
    }

    /// Attaches a reason to the changes. Watches report the reason.
    pub fn reason(mut self, reason: impl Into<String>) -> Self {
        self.options.reason = Some(reason.into());
        self
    }

    /// As [`replace`](Self::replace), but refused as `PreconditionFailed` if the branch has changed since this revision.
    pub fn replace_if_unchanged_since(mut self, revision: impl Into<RevisionFrom>) -> Self {
        self.options.if_unchanged_since = Some(revision.into());
        self.replace()
    }

    /// How long to wait for each answer of the store. The default is 5 s.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.options.timeout = timeout;
        self
    }

    /// Sets a callback that receives the number of bytes read so far, and the size of the file.
    pub fn progress(mut self, callback: impl FnMut(u64, Option<u64>) + Send + 'static) -> Self {
        self.progress = Progress::new(callback);
        self
    }

    /// Sets a callback that receives each note as it arises, even if the call later fails.
    pub fn on_note(mut self, callback: impl FnMut(&FileNote) + Send + 'static) -> Self {
        self.notes = Notes::new(callback);
        self
    }

    /// Imports the file at `path`.
    ///
    /// # Errors
    ///
    /// `Io` if the file cannot be opened, and the errors of [`read`](Self::read).
    pub async fn read_file(
        mut self,
        path: impl AsRef<FilePath>,
    ) -> Result<ImportReport, FileError> {
        let path = path.as_ref();
        let unreadable = |cause| FileError::unreadable(path, cause);
        let file = tokio::fs::File::open(path).await.map_err(unreadable)?;
        let facts = file.metadata().await.map_err(unreadable)?;
        let file = file.into_std().await;
        self = self.file_name(path);
        if !facts.is_file() {
            return self.read(file).await;
        }
        writing::import(self, Input::File(file)).await
    }

    /// Imports all of `input`, which is read on a blocking thread, and beyond 8 MiB into a temporary file. Check
    /// [`ImportReport::skipped`]: a skipped bag node is not an error.
    ///
    /// # Errors
    ///
    /// `Format` for a malformed file, `ImportWrite` or `Request` if the store fails or refuses, and the errors of
    /// comparing the file with the store. A malformed file changes nothing. After other errors, the earlier batches stay
    /// written.
    pub async fn read(self, input: impl Read + Send + 'static) -> Result<ImportReport, FileError> {
        writing::import(self, Input::Stream(Box::new(input))).await
    }
}

impl ImportOptions {
    fn has_types(&self) -> bool {
        self.detects_types || !self.column_types.is_empty()
    }

    /// Whether any table-only option is set.
    fn describes_table(&self) -> bool {
        self.delimiter.is_some() || self.header_line.is_some() || self.has_types()
    }
}
