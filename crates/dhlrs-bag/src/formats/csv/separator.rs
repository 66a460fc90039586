//! The column separator of a table.

use ::csv::{ByteRecord, ReaderBuilder};

use crate::formats::ReadSetting;

// The candidate separators. A single-column table uses the first.
const SEPARATORS: [u8; 4] = *b",;\t|";

/// Parses a first line such as `sep=;`, which spreadsheets use. Returns the separator and the length of the line.
pub(super) fn named(text: &[u8]) -> Option<(u8, usize)> {
    let line = text.split(|byte| matches!(byte, b'\r' | b'\n')).next()?;
    let [b's' | b'S', b'e' | b'E', b'p' | b'P', b'=', separator] = line else {
        return None;
    };
    let end = match text.get(line.len()..)? {
        [b'\r', b'\n', ..] => 2,
        [_, ..] => 1,
        [] => 0,
    };
    Some((*separator, line.len() + end))
}

/// Detects the column separator from the header. `text` is the beginning of the table. If the header contains several
/// possible separators, exactly one separator must split all rows into the same number of cells.
///
/// `is_whole` is true if `text` is the entire table.
pub(super) fn found(text: &[u8], is_whole: bool) -> Result<u8, (ReadSetting, String)> {
    let tables = SEPARATORS.map(|separator| (separator, widths(text, separator, is_whole)));
    let header = |widths: &[usize]| widths.first().copied().unwrap_or(1);
    let splits = tables.iter().filter(|(_, widths)| header(widths) > 1);
    let splits: Vec<_> = splits.collect();
    let (separator, widths) = match splits.as_slice() {
        // Rows that are quoted as a whole are reported later.
        [] => {
            let line = text.split(|byte| matches!(byte, b'\r' | b'\n'));
            let line = line.map(<[u8]>::trim_ascii).find(|line| !line.is_empty());
            let is_in = |separator| line.is_some_and(|line| line.contains(separator));
            let quoted = tables.iter().find(|(separator, _)| is_in(separator));
            quoted.unwrap_or(&tables[0])
        }
        [only] => *only,
        // Without rows there is nothing to misread.
        [first, ..] if first.1.len() == 1 => *first,
        several => {
            let mut fitting = several.iter().filter(|(_, widths)| {
                widths.len() > 1 && widths.iter().all(|width| *width == header(widths))
            });
            match (fitting.next(), fitting.next()) {
                (Some(only), None) => only,
                _ => {
                    let shown: Vec<_> = several.iter().map(|(own, _)| shown(*own)).collect();
                    let detail = format!(
                        "ambiguous separator: the header has {}, and each could separate its columns",
                        shown.join(" and ")
                    );
                    return Err((ReadSetting::Separator, detail));
                }
            }
        }
    };
    // Check for a title above the header. A title has no separators, or different separators from the table.
    let below = widths.get(1..).unwrap_or_default();
    let is_column = header(widths) == 1;
    // A row may omit its trailing cells. A surplus cell is reported later, with its line.
    let fits = !is_column && below.iter().all(|own| *own > 1);
    if !fits && below.len() > usize::from(is_column) {
        let is_table = |(other, widths): &&(u8, Vec<usize>)| match widths.as_slice() {
            [_, first, rest @ ..] => {
                (is_column || other != separator)
                    && *first > 1
                    && rest.iter().all(|own| own == first)
            }
            _ => false,
        };
        if let Some((other, _)) = tables.iter().find(is_table) {
            let detail = format!(
                "the rows below are separated by {}, but the header is not; is the first line a title?",
                shown(*other)
            );
            return Err((ReadSetting::HeaderLine, detail));
        }
    }
    Ok(*separator)
}

fn shown(separator: u8) -> String {
    match separator {
        b'\t' => "tabs".to_owned(),
        other => format!("`{}`", char::from(other)),
    }
}

// Returns the number of cells in each non-empty row.
fn widths(text: &[u8], separator: u8, is_whole: bool) -> Vec<usize> {
    let mut reader = ReaderBuilder::new()
        .has_headers(false)
        .flexible(true)
        .delimiter(separator)
        .from_reader(text);
    let mut widths = Vec::new();
    let mut record = ByteRecord::new();
    while let Ok(true) = reader.read_byte_record(&mut record) {
        if record.iter().any(|cell| !cell.trim_ascii().is_empty()) {
            widths.push(record.len());
        }
    }
    // The last row may continue beyond `text`.
    if !is_whole && widths.len() > 1 {
        widths.pop();
    }
    widths
}
