//! Finds the header of a table below title lines.

use dhlrs_bag::Value;
use dhlrs_bag::formats::{BEGINNING_BYTES_MAX, CsvReader, Item};

/// The maximum number of title lines above an automatically detected header.
const TITLE_LINES_MAX: usize = 20;
/// The number of records that are sampled to detect a header.
const SAMPLE_RECORDS_MAX: usize = TITLE_LINES_MAX + 10;

/// Returns the line of the header, counted from 1. `None`: the first line can be the header, or there is no unique
/// other candidate.
pub(super) fn header_line(
    beginning: &[u8],
    separator: Option<u8>,
    key: Option<&str>,
) -> Option<u64> {
    let mut text = String::from_utf8_lossy(beginning)
        .replace("\r\n", "\n")
        .replace('\r', "\n");
    if beginning.len() >= BEGINNING_BYTES_MAX {
        text.truncate(text.rfind('\n')?);
    }
    let sample = |line| Sample::read(&text, line, separator, key);
    if sample(1).is_some() {
        return None;
    }
    let lines = Vec::from_iter(text.lines().take(TITLE_LINES_MAX + 1));
    let mut headers = (1..lines.len()).filter(|at| {
        let usual = [',', ';', '\t', '|']
            .into_iter()
            .max_by_key(|own| filled_cells(lines[*at], *own));
        sample(*at as u64 + 1)
            .zip(separator.map(char::from).or(usual))
            .is_some_and(|(sample, separator)| {
                filled_cells(lines[*at], separator) == sample.names.len()
                    && sample.is_below(&lines[..*at], separator, key.is_some())
            })
    });
    let only = headers.next()?;
    headers.next().is_none().then_some(only as u64 + 1)
}

/// A sample from the beginning of a table. It records which cells begin like a number or a date.
struct Sample {
    names: Vec<bool>,
    records: Vec<Vec<bool>>,
}

impl Sample {
    /// Reads a sample with the header on this line. Returns `None` if that gives an invalid table.
    fn read(text: &str, line: u64, separator: Option<u8>, key: Option<&str>) -> Option<Self> {
        let reader = CsvReader::new(text.as_bytes(), key.map(str::to_owned)).header_on_line(line);
        let mut reader = separator.into_iter().fold(reader, CsvReader::separated_by);
        let mut records: Vec<Vec<bool>> = Vec::new();
        for item in reader.by_ref() {
            match item {
                Ok(Item::Row(row)) => match row.value.as_ref().and_then(Value::as_text) {
                    Some(cell) => records.last_mut()?.push(is_numeral(cell)),
                    None if records.len() == SAMPLE_RECORDS_MAX => break,
                    None => records.push(Vec::new()),
                },
                Err(cause) if cause.skipped_nodes() == 0 => return None,
                _ => {}
            }
        }
        let names = reader.columns().map(|name| is_numeral(name)).collect();
        Some(Self { names, records })
    }

    /// Whether these lines are definitely titles. With `has_key`, the user has named one of the columns.
    fn is_below(&self, titles: &[&str], separator: char, has_key: bool) -> bool {
        let widest = titles
            .iter()
            .map(|line| filled_cells(line, separator))
            .max()
            .unwrap_or(0);
        if widest >= self.names.len() || self.records.is_empty() {
            return false;
        }
        if has_key || self.names.contains(&true) {
            return has_key;
        }
        match self
            .records
            .iter()
            .position(|record| record.contains(&true))
        {
            // A first record without numbers could be the header too.
            Some(first) => first == 0,
            // Two columns of strings could be one column of names such as `Doe, Jo`.
            None => {
                let is_set_off = |line: &&str| line.trim().is_empty() || line.ends_with(separator);
                widest == 1 && (self.names.len() > 2 || titles.last().is_some_and(is_set_off))
            }
        }
    }
}

fn filled_cells(line: &str, separator: char) -> usize {
    let mut is_quoted = false;
    let cells = line.split(|c| {
        is_quoted ^= c == '"';
        c == separator && !is_quoted
    });
    cells
        .filter(|cell| !cell.trim_matches([' ', '"']).is_empty())
        .count()
}

fn is_numeral(cell: &str) -> bool {
    cell.trim_start_matches([' ', '-', '+'])
        .starts_with(|c: char| c.is_ascii_digit())
}
