//! Reads JSON Lines as one JSON list.

use std::io::{self, BufRead, Read};

/// Converts a stream of JSON Lines into one JSON list, so that a JSON reader sees each line as a record. Blank lines
/// are skipped.
///
/// ```
/// use dhlrs_bag::formats::{JsonLines, PlainJsonReader};
///
/// let log = "{\"id\":\"a\",\"n\":1}\n{\"id\":\"b\",\"n\":2}\n";
/// let records = PlainJsonReader::new(JsonLines::new(log.as_bytes()), Some("id".to_owned()));
/// assert_eq!(records.count(), 6);
/// ```
#[derive(Debug)]
pub struct JsonLines<R> {
    input: R,
    has_begun: bool,
    has_ended: bool,
    has_records: bool,
    // Whether a comma is due before the next record.
    is_next: bool,
}

impl<R: BufRead> JsonLines<R> {
    /// Reads `input`, which is UTF-8.
    pub fn new(input: R) -> Self {
        Self {
            input,
            has_begun: false,
            has_ended: false,
            has_records: false,
            is_next: false,
        }
    }
}

impl<R: BufRead> Read for JsonLines<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(first) = buffer.first_mut() else {
            return Ok(0);
        };
        if !self.has_begun {
            self.has_begun = true;
            *first = b'[';
            return Ok(1);
        }
        let rest = self.input.fill_buf()?;
        if rest.is_empty() {
            *first = b']';
            let is_last = !std::mem::replace(&mut self.has_ended, true);
            return Ok(is_last.into());
        }
        let (mut read, mut written) = (0, 0);
        for place in buffer {
            let Some(byte) = rest.get(read) else {
                break;
            };
            written += 1;
            if matches!(byte, b'\r' | b'\n') {
                self.is_next = self.has_records;
            } else if !byte.is_ascii_whitespace() {
                self.has_records = true;
                if std::mem::take(&mut self.is_next) {
                    *place = b',';
                    continue;
                }
            }
            *place = *byte;
            read += 1;
        }
        self.input.consume(read);
        Ok(written)
    }
}
