//! Reads CSV. The header supplies the column names, and each row becomes a bag of Text values.

use std::{
    borrow::Cow,
    collections::BTreeSet,
    io::{self, BufRead, Read},
};

use ::csv::{ErrorKind, Reader, ReaderBuilder, StringRecord};

use super::{
    BEGINNING_BYTES_MAX, FormatError, FormatErrorKind as Kind, Item, ReadSetting, Utf8Reader,
    form::no_table,
};
use crate::{Label, Row};

mod quoted;
mod separator;

use quoted::Quoted;

/// The maximum size of a CSV row in bytes. Without this limit, an unclosed quote would load the whole file into memory.
pub const CSV_ROW_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Reads CSV (RFC 4180) with a header as rows.
///
/// - Rows are labelled `0`, `1` …. If a key column is specified, each row is instead labelled with its cell in that
///   column. The key cell is also kept as a field.
/// - The column separator is detected from the header: a comma, a semicolon, a tab or `|`. A first line such as `sep=;`
///   also specifies it. An ambiguous separator is an error.
/// - If the header has spaces beside a separator, all cells lose the spaces around them, except within quotes.
/// - Empty rows are skipped, as are repetitions of a multi-column header, which occur in concatenated files. Missing
///   trailing cells become empty Texts. A cell without a column is an error, unless it is empty.
/// - An unclosed quote, text outside the quotes of a cell, and a row that is quoted as a whole are errors. A row that
///   repeats most column names but differs from the header is an error too, because it looks like the header of a
///   concatenated file. A row whose key cannot be a label is an error that [skips](FormatError::skipped_nodes) the row.
///
/// With a key, the labels of all rows are kept until the end, to detect duplicates. Without a key, at most one row is
/// kept.
#[derive(Debug)]
pub struct CsvReader<R> {
    // The input before parsing starts. `None` once the header has been read.
    begin: Option<Begin<R>>,
    // The CSV parser. `None` until the header has been read.
    rows: Option<Reader<Quoted<Utf8Reader<R>>>>,
    key: Option<String>,
    // The label of each column; `None` for a column without a name.
    columns: Vec<Option<Label>>,
    header_line: u64,
    key_column: Option<usize>,
    labels: BTreeSet<Label>,
    record: StringRecord,
    // The line number of the current record.
    line: u64,
    next_label: u64,
    state: State,
}

#[derive(Debug)]
struct Begin<R> {
    text: Utf8Reader<R>,
    separator: Option<u8>,
    // The line number of the header; 0 if unspecified.
    header_line: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Record,
    // The next cell of the current record.
    Cell(usize),
    End,
}

impl<R: Read> CsvReader<R> {
    /// Creates a reader for `input`, which is decoded as UTF-8 unless a byte order mark indicates another encoding.
    /// `key` is the column that supplies the row labels.
    pub fn new(input: R, key: Option<String>) -> Self {
        Self::of_text(Utf8Reader::new(input, None), key)
    }

    /// Reads the rest of `text`.
    pub fn of_text(text: Utf8Reader<R>, key: Option<String>) -> Self {
        Self {
            begin: Some(Begin {
                text,
                separator: None,
                header_line: 0,
            }),
            rows: None,
            key,
            columns: Vec::new(),
            header_line: 0,
            key_column: None,
            labels: BTreeSet::new(),
            record: StringRecord::new(),
            line: 1,
            next_label: 0,
            state: State::Record,
        }
    }

    /// Uses this ASCII character as the column separator, instead of detecting the separator from the header. Has no
    /// effect once an item has been read.
    #[must_use]
    pub fn separated_by(mut self, separator: u8) -> Self {
        if let Some(begin) = &mut self.begin {
            begin.separator = Some(separator);
        }
        self
    }

    /// Uses this line, counted from 1, as the header, and skips the lines before it. Has no effect once an item has
    /// been read.
    #[must_use]
    pub fn header_on_line(mut self, line: u64) -> Self {
        if let Some(begin) = &mut self.begin {
            begin.header_line = line;
        }
        self
    }

    /// Returns the column names, in cell order. The iterator is empty until an item has been read.
    pub fn columns(&self) -> impl Iterator<Item = &Label> {
        self.columns.iter().flatten()
    }

    /// Returns the column separator. `None`: no item has been read yet.
    pub fn separator(&self) -> Option<u8> {
        Some(self.rows.as_ref()?.get_ref().separator())
    }

    /// Returns the line on which the last row that was read begins, counted from 1.
    pub const fn line(&self) -> u64 {
        self.line
    }

    fn next_item(&mut self) -> Result<Option<Item>, FormatError> {
        if let Some(begin) = self.begin.take() {
            self.begin(begin)?;
            self.header()?;
        }
        loop {
            match self.state {
                State::Record => {
                    if !self.read()? {
                        self.state = State::End;
                        continue;
                    }
                    self.check_quotes()?;
                    self.check_names()?;
                    self.check_width()?;
                    let label = self.row_label()?;
                    self.state = State::Cell(0);
                    return Ok(Some(Item::Row(Row::bag(0, label))));
                }
                State::Cell(at) => match self.columns.get(at) {
                    Some(column) => {
                        self.state = State::Cell(at + 1);
                        if let Some(column) = column {
                            let cell = self.record.get(at).unwrap_or_default();
                            return Ok(Some(Item::Row(Row::value(1, column.clone(), cell))));
                        }
                    }
                    None => self.state = State::Record,
                },
                State::End => return Ok(None),
            }
        }
    }

    fn begin(&mut self, begin: Begin<R>) -> Result<(), FormatError> {
        let mut text = begin.text;
        self.line = 1;
        let beginning = text.beginning().map_err(FormatError::io)?;
        if let Some(what) = no_table(beginning) {
            return Err(self.error(Kind::Syntax, what));
        }
        let named = separator::named(beginning);
        if let Some((_, bytes)) = named {
            text.consume(bytes);
            self.line += 1;
        }
        while self.line < begin.header_line && skip_line(&mut text).map_err(FormatError::io)? {
            self.line += 1;
        }
        let separator = match (begin.separator, named) {
            (Some(separator), _) | (None, Some((separator, _))) => separator,
            (None, None) => {
                let beginning = text.beginning().map_err(FormatError::io)?;
                let is_whole = beginning.len() < BEGINNING_BYTES_MAX;
                separator::found(beginning, is_whole).map_err(|(setting, detail)| {
                    self.error(Kind::Syntax, detail).settled_by(setting)
                })?
            }
        };
        self.rows = Some(
            ReaderBuilder::new()
                .has_headers(false)
                .flexible(true)
                .delimiter(separator)
                .from_reader(Quoted::new(text, separator, self.line)),
        );
        Ok(())
    }

    fn header(&mut self) -> Result<(), FormatError> {
        if !self.read()? {
            return Err(self.error(Kind::Syntax, "has no header line"));
        }
        self.header_line = self.line;
        let mut seen = BTreeSet::new();
        for (at, name) in self.record.iter().enumerate() {
            if name.is_empty() {
                self.columns.push(None);
                continue;
            }
            let label = label(name)
                .map_err(|why| self.error(Kind::BadLabel, format!("column {}: {why}", at + 1)))?;
            if !seen.insert(label.clone()) {
                return Err(self.error(
                    Kind::DuplicateLabel,
                    format!("two columns are called `{label}`"),
                ));
            }
            self.columns.push(Some(label));
        }
        if let Some(key) = &self.key {
            let names = || {
                self.columns
                    .iter()
                    .map(|name| name.as_ref().map(Label::as_str))
            };
            self.key_column = names().position(|name| name == Some(key));
            if self.key_column.is_none() {
                let names: Vec<&str> = names().flatten().collect();
                let names_text = names.join(", ");
                let message = format!("no column is called `{key}`; the columns are {names_text}");
                let error = self.error(Kind::MissingKey, message);
                // A line that fills only one or a few cells is probably a title rather than the header.
                return Err(match names.len() == 1 || names.len() < self.columns.len() {
                    true => error.settled_by(ReadSetting::HeaderLine),
                    false => error,
                });
            }
        }
        Ok(())
    }

    // Rejects a line that is quoted as a whole. Some programs write such lines, which would parse as a single cell.
    fn check_quotes(&self) -> Result<(), FormatError> {
        let separator = self.separator().map(char::from);
        let is_quoted = |cell: &str| separator.is_some_and(|separator| cell.contains(separator));
        let is_header_too = match self.columns.as_slice() {
            [Some(only)] => is_quoted(only),
            _ => true,
        };
        match (self.record.len(), self.record.get(0)) {
            (1, Some(cell)) if is_header_too && is_quoted(cell) => {
                let detail = format!(
                    "`{}` is the only cell of its row, and is quoted. If it is meant to be several cells, remove \
                     the outer quotes, and replace each `\"\"` in it with `\"`. If it really is one cell, write a separator \
                     after it",
                    shortened(cell)
                );
                Err(self.error(Kind::Syntax, detail))
            }
            _ => Ok(()),
        }
    }

    // Rejects a row that looks like the header of another file: the rows after it would end up in the wrong columns.
    fn check_names(&self) -> Result<(), FormatError> {
        let column = |cell: &str| {
            let mut columns = self.columns.iter();
            columns.position(|name| {
                let name = name.as_ref().map(|name| name.trim());
                name.is_some_and(|name| name.eq_ignore_ascii_case(cell.trim()))
            })
        };
        let mut cells = self.record.iter().filter(|cell| !cell.is_empty());
        // Ordinary rows rarely start with a column name, so usually only the first cell of a wide table is checked.
        let Some(first) = cells.next().and_then(column) else {
            return Ok(());
        };
        let others = cells.clone().filter_map(column);
        let named: BTreeSet<usize> = others.chain([first]).collect();
        if named.len() < 2 || named.len() * 2 <= cells.count() + 1 {
            return Ok(());
        }
        let detail = format!(
            "looks like a second header, which differs from line {}; if two files were joined here, import each separately",
            self.header_line
        );
        Err(self.error(Kind::Syntax, detail))
    }

    // Checks that every non-empty cell belongs to a column.
    fn check_width(&self) -> Result<(), FormatError> {
        if self.record.len() == self.columns.len() && self.columns.iter().all(Option::is_some) {
            return Ok(());
        }
        let mut cells = self.record.iter().enumerate();
        let Some((at, cell)) = cells.find(|(at, cell)| {
            !cell.trim().is_empty() && !matches!(self.columns.get(*at), Some(Some(_)))
        }) else {
            return Ok(());
        };
        let detail = format!(
            "`{}` is in column {}, which has no name in the header on line {}",
            shortened(cell),
            at + 1,
            self.header_line
        );
        Err(self
            .error(Kind::Syntax, detail)
            .settled_by(ReadSetting::HeaderLine))
    }

    fn row_label(&mut self) -> Result<Label, FormatError> {
        let text = match self.key_column {
            Some(column) => self.record.get(column).unwrap_or_default().to_owned(),
            None => self.next_label.to_string(),
        };
        self.next_label += 1;
        let label = label(&text).map_err(|why| {
            let cells = self.columns.iter().flatten().count();
            self.error(Kind::BadLabel, format!("the key: {why}"))
                .skipping(1 + cells as u64)
        })?;
        if self.key_column.is_none() || self.labels.insert(label.clone()) {
            Ok(label)
        } else {
            Err(self.error(
                Kind::DuplicateKey,
                format!("another row has the key `{label}` too"),
            ))
        }
    }

    // Reads the next non-empty row. Returns `false` at the end of the input.
    fn read(&mut self) -> Result<bool, FormatError> {
        let Some(rows) = &mut self.rows else {
            return Ok(false);
        };
        loop {
            rows.get_mut().renew();
            let read = rows.read_record(&mut self.record);
            if let (Err(_), Some((line, what))) = (&read, rows.get_ref().mistake()) {
                return Err(FormatError::new(Kind::Syntax, what).on_line(line));
            }
            self.line = rows.get_mut().next_row();
            match read {
                Ok(false) => return Ok(false),
                Ok(true) if self.record.iter().all(is_blank) => {}
                Ok(true) if repeats(&self.columns, &self.record) => {}
                Ok(true) => return Ok(true),
                Err(cause) => return Err(self.unreadable(cause.into_kind())),
            }
        }
    }

    fn unreadable(&self, cause: ErrorKind) -> FormatError {
        let error = match cause {
            ErrorKind::Io(cause) if cause.kind() == io::ErrorKind::FileTooLarge => {
                FormatError::new(
                    Kind::TooLarge,
                    format!(
                        "the row has more than {CSV_ROW_BYTES_MAX} bytes; is a closing quote missing?"
                    ),
                )
            }
            ErrorKind::Io(cause) => FormatError::io(cause),
            _ => FormatError::new(Kind::Syntax, "cannot be read as CSV"),
        };
        match error.line() {
            Some(_) => error,
            None => error.on_line(self.line),
        }
    }

    fn error(&self, kind: Kind, detail: impl Into<Cow<'static, str>>) -> FormatError {
        FormatError::new(kind, detail).on_line(self.line)
    }
}

impl<R: Read> Iterator for CsvReader<R> {
    type Item = Result<Item, FormatError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_item().transpose()
    }
}

// `copy a.csv+b.csv` on Windows ends its result with the control character 0x1A.
fn is_blank(cell: &str) -> bool {
    cell.chars().all(|c| c.is_whitespace() || c.is_control())
}

// Returns whether a row repeats the header. In a single-column table, such a row may be ordinary data.
fn repeats(columns: &[Option<Label>], row: &StringRecord) -> bool {
    let names = columns
        .iter()
        .map(|name| name.as_deref().unwrap_or_default());
    // A file that was appended has kept its byte order mark, which also hides the quotes of its first cell.
    let cells = row.iter().map(|cell| match cell.strip_prefix('\u{feff}') {
        Some(name) => name.trim_matches('"'),
        None => cell,
    });
    columns.len() > 1 && names.eq(cells)
}

// Skips a line ending in `\r\n`, `\n` or `\r`. Returns whether there was a line.
fn skip_line(text: &mut impl BufRead) -> io::Result<bool> {
    loop {
        let rest = text.fill_buf()?;
        if rest.is_empty() {
            return Ok(false);
        }
        let Some(end) = rest.iter().position(|byte| matches!(byte, b'\r' | b'\n')) else {
            let bytes = rest.len();
            text.consume(bytes);
            continue;
        };
        let is_return = rest.get(end) == Some(&b'\r');
        text.consume(end + 1);
        if is_return && text.fill_buf()?.first() == Some(&b'\n') {
            text.consume(1);
        }
        return Ok(true);
    }
}

fn label(text: &str) -> Result<Label, String> {
    Label::new(text).map_err(|cause| match text {
        "" => "it is empty; a label must have at least one byte".to_owned(),
        _ => format!("`{}` cannot be a label: {cause}", shortened(text)),
    })
}

// Shortens a cell for use in a message.
fn shortened(text: &str) -> Cow<'_, str> {
    const SHOWN_CHARS_MAX: usize = 60;
    match text.char_indices().nth(SHOWN_CHARS_MAX) {
        Some((end, _)) => Cow::Owned(format!("{}…", &text[..end])),
        None => Cow::Borrowed(text),
    }
}
