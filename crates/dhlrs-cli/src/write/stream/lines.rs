//! The lines of standard input.

use dhlrs_bag::VALUE_BYTES_MAX;
use dhlrs_path::PATH_BYTES_MAX;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader, Stdin};

use crate::error::{Failure, FailureKind};
use crate::values::target::PathTarget;

/// The maximum line length: an address, plus the largest value in its most verbose encoding.
const LINE_BYTES_MAX: usize = 8 * VALUE_BYTES_MAX + 2 * PATH_BYTES_MAX;

/// The size of the read buffer. It is large because each read is handed to another thread.
const BLOCK_BYTES_MAX: usize = 256 << 10;

/// Some editors write this marker at the start of a file.
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

/// The next line, or `None` at the end of the input. An inner `Err` means that one line is not valid text. An outer
/// `Err` ends the input.
pub(super) type NextLine = Result<Option<Result<String, Failure>>, Failure>;

pub(super) struct Lines {
    input: BufReader<Stdin>,
    line: Vec<u8>,
    /// The number of the last line that was read.
    pub(super) number: u64,
}

impl Lines {
    pub(super) fn new() -> Self {
        Self {
            input: BufReader::with_capacity(BLOCK_BYTES_MAX, tokio::io::stdin()),
            line: Vec::new(),
            number: 0,
        }
    }

    /// Reads the next line. This method is cancel-safe: a partly read line stays in the buffer.
    pub(super) async fn next(&mut self) -> NextLine {
        let room = (LINE_BYTES_MAX + 1).saturating_sub(self.line.len());
        (&mut self.input)
            .take(room as u64)
            .read_until(b'\n', &mut self.line)
            .await
            .map_err(|cause| {
                Failure::new(
                    FailureKind::File,
                    format!("standard input cannot be read: {cause}"),
                )
                .hint("resend the lines that follow the last acknowledged line")
                .caused_by(cause)
            })?;
        if self.line.is_empty() {
            return Ok(None);
        }
        self.number += 1;
        let mut line = std::mem::take(&mut self.line);
        if line.last() == Some(&b'\n') {
            line.pop();
            line.pop_if(|last| *last == b'\r');
        } else if line.len() > LINE_BYTES_MAX {
            return Err(Failure::new(
                FailureKind::BadInput,
                format!(
                    "line {} is over {LINE_BYTES_MAX} bytes; the lines from there on were not sent",
                    self.number
                ),
            )
            .hint("put a large document below a bag with `dhlrs import ADDRESS FILE`"));
        }
        if self.number == 1 && line.starts_with(BYTE_ORDER_MARK) {
            line.drain(..BYTE_ORDER_MARK.len());
        }
        Ok(Some(String::from_utf8(line).map_err(|cause| {
            Failure::new(
                FailureKind::BadInput,
                format!("line {} is not UTF-8", self.number),
            )
            .hint("write bytes as base64, with --type bytes")
            .caused_by(cause)
        })))
    }
}

/// Splits a line into its address and its unparsed value.
pub(super) fn split(text: &str) -> Result<(PathTarget, &str), Failure> {
    let (address, value) = text.split_once('\t').ok_or_else(|| {
        Failure::new(
            FailureKind::BadInput,
            "expected a tab between address and value",
        )
        .hint("write ADDRESS, a tab, VALUE: printf '%s\\t%s\\n' ADDRESS VALUE")
    })?;
    Ok((address.parse()?, value))
}
