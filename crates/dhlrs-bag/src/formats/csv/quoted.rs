//! Validates CSV quoting, removes the spaces that pad cells, and tracks the line on which each row begins.

use std::{
    collections::VecDeque,
    io::{self, Read},
};

use super::CSV_ROW_BYTES_MAX;
use crate::formats::fuse::Fuse;

/// Tracks the quotes and rows of the input before the CSV parser reads it. The parser itself accepts input that RFC
/// 4180 forbids, and does not count skipped lines.
#[derive(Debug)]
pub(super) struct Quoted<R> {
    input: Fuse<R>,
    separator: u8,
    /// The bytes that have been scanned, but not passed on yet.
    scanned: VecDeque<u8>,
    at: At,
    /// Whether the header has ended.
    is_below_header: bool,
    /// Whether a row has had content.
    has_content: bool,
    /// Whether the header has spaces beside a separator.
    is_padded: bool,
    /// The number of spaces that are held back, until the next byte shows whether they are inside a cell.
    spaces: usize,
    line: u64,
    is_behind_return: bool,
    is_behind_backslash: bool,
    /// The line on which a quoted cell of the current row contains `\"`. In CSV this quote closes the cell, but the
    /// file may have meant it as an escaped quote.
    backslash_on: Option<u64>,
    /// The line of the last quote that opened a cell.
    opened_on: u64,
    /// The starting lines of the scanned rows that `next_row` has not returned yet.
    rows: VecDeque<u64>,
    /// The line and description of the first error. No input after it is passed on.
    mistake: Option<(u64, &'static str)>,
}

const BACKSLASH: &str = "a backslash does not escape a quote, so the cell ends here; write each \
                         `\\\"` as `\"\"`";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum At {
    RowBegin,
    CellBegin,
    // After spaces at the beginning of a cell.
    Spaces,
    Bare,
    InQuotes,
    // The next byte determines whether the quote closed the cell or escapes another quote.
    BehindQuote,
}

impl<R> Quoted<R> {
    /// Wraps `input`. `line` is the number of its first line.
    pub(super) fn new(input: R, separator: u8, line: u64) -> Self {
        Self {
            input: Fuse {
                input,
                left: CSV_ROW_BYTES_MAX,
            },
            separator,
            scanned: VecDeque::new(),
            at: At::RowBegin,
            is_below_header: false,
            has_content: false,
            is_padded: false,
            spaces: 0,
            line,
            is_behind_return: false,
            is_behind_backslash: false,
            backslash_on: None,
            opened_on: line,
            rows: VecDeque::new(),
            mistake: None,
        }
    }

    pub(super) fn separator(&self) -> u8 {
        self.separator
    }

    /// Resets the byte limit for the next row.
    pub(super) fn renew(&mut self) {
        self.input.left = CSV_ROW_BYTES_MAX;
    }

    /// Returns the line on which the next row begins, or the last line if there is none.
    pub(super) fn next_row(&mut self) -> u64 {
        self.rows.pop_front().unwrap_or(self.line)
    }

    pub(super) fn mistake(&self) -> Option<(u64, &'static str)> {
        self.mistake
    }

    /// Passes a byte on, unless it is padding.
    fn scan(&mut self, byte: u8) -> Result<(), (u64, &'static str)> {
        if self.is_padded || !self.is_below_header {
            if byte == b' ' && byte != self.separator && self.at != At::InQuotes {
                self.spaces += 1;
                return Ok(());
            }
            let spaces = std::mem::take(&mut self.spaces);
            let is_end = matches!(byte, b'\r' | b'\n');
            let is_content = !is_end && byte != self.separator;
            if is_content && matches!(self.at, At::Bare | At::BehindQuote) {
                (0..spaces).try_for_each(|_| self.pass(b' '))?;
                self.scanned.extend(std::iter::repeat_n(b' ', spaces));
            } else {
                self.is_padded |= spaces > 0 && self.has_content && !is_end;
            }
            self.has_content |= is_content;
            self.is_below_header |= self.has_content && is_end && self.at != At::InQuotes;
        }
        self.pass(byte)?;
        self.scanned.push_back(byte);
        Ok(())
    }

    #[inline]
    fn pass(&mut self, byte: u8) -> Result<(), (u64, &'static str)> {
        let is_end = matches!(byte, b'\r' | b'\n');
        // Fast path: most bytes are ordinary bytes of an unquoted cell.
        if self.at == At::Bare && !is_end && byte != self.separator {
            return match self.backslash_on {
                Some(line) if byte == b'"' => Err((line, BACKSLASH)),
                _ => Ok(()),
            };
        }
        if self.at == At::RowBegin && !is_end {
            self.rows.push_back(self.line);
        }
        let is_behind_backslash = std::mem::replace(&mut self.is_behind_backslash, byte == b'\\');
        self.at = match (self.at, byte) {
            (At::InQuotes, b'"') => {
                if is_behind_backslash {
                    self.backslash_on.get_or_insert(self.line);
                }
                At::BehindQuote
            }
            (At::InQuotes, _) => At::InQuotes,
            (At::BehindQuote, b'"') => At::InQuotes,
            _ if is_end => {
                self.backslash_on = None;
                At::RowBegin
            }
            _ if byte == self.separator => At::CellBegin,
            (At::RowBegin | At::CellBegin, b'"') => {
                self.opened_on = self.line;
                At::InQuotes
            }
            (At::RowBegin | At::CellBegin | At::Spaces, b' ') => At::Spaces,
            (At::Spaces, b'"') => {
                let what = "there are spaces before a quoted cell; remove them";
                return Err((self.line, what));
            }
            (At::BehindQuote, _) => {
                if let Some(line) = self.backslash_on {
                    return Err((line, BACKSLASH));
                }
                let what = "only a separator or the end of the line may follow a closing quote; a \
                            quote within quotes must be written twice";
                return Err((self.line, what));
            }
            _ => At::Bare,
        };
        if is_end {
            // A line ends with `\r\n`, `\n` or `\r`.
            self.line += u64::from(byte == b'\r' || !self.is_behind_return);
        }
        self.is_behind_return = byte == b'\r';
        Ok(())
    }
}

impl<R: Read> Read for Quoted<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        // The bytes before an error are passed on, so that the earlier rows can still be read.
        while self.scanned.is_empty() && !buffer.is_empty() {
            if self.mistake.is_some() {
                return Err(io::ErrorKind::InvalidData.into());
            }
            let read = self.input.read(buffer)?;
            if read > 0 {
                self.mistake = buffer[..read]
                    .iter()
                    .find_map(|byte| self.scan(*byte).err());
            } else if self.at == At::InQuotes {
                self.mistake = Some((self.opened_on, "a quote that opens here is not closed"));
            } else {
                break;
            }
        }
        self.scanned.read(buffer)
    }
}
