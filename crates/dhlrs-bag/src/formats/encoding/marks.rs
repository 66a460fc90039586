//! Detects the encoding of a document from its first bytes.

use std::ops::Range;

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};

use super::TextEncoding;

/// Recognises common unsupported file types by their first bytes, and returns the reason for rejecting them.
pub(super) fn no_text(raw: &[u8]) -> Option<&'static str> {
    let kinds: [(&[u8], &str); 7] = [
        (
            b"PK\x03\x04",
            "a workbook (.xlsx, .ods) or another ZIP archive, not text; save it as CSV",
        ),
        (
            b"\xd0\xcf\x11\xe0",
            "an Excel workbook (.xls), not text; save it as CSV",
        ),
        (
            b"bplist00",
            "a binary property list, not text; `plutil -convert xml1` converts it to XML",
        ),
        (b"\x1f\x8b", "compressed by gzip, not text; unpack it first"),
        (b"%PDF-", "a PDF, not text"),
        (b"\xff\xfe\0\0", "text in UTF-32; save it in UTF-8"),
        (b"\0\0\xfe\xff", "text in UTF-32; save it in UTF-8"),
    ];
    let found = kinds.iter().find(|(first, _)| raw.starts_with(first));
    found.map(|(_, what)| *what)
}

/// Returns the encoding of a document without a byte order mark. `Err` has the declared encoding if it is unsupported.
pub(super) fn unmarked(raw: &[u8]) -> Result<&'static Encoding, String> {
    if let [first, second, third, fourth, ..] = raw {
        match [first, second, third, fourth].map(|byte| *byte == 0) {
            [true, false, true, false] => return Ok(UTF_16BE),
            [false, true, false, true] => return Ok(UTF_16LE),
            _ => {}
        }
    }
    let Some(name) = declared(raw).and_then(|(_, name)| raw.get(name)) else {
        return Ok(UTF_8);
    };
    let name = String::from_utf8_lossy(name);
    match TextEncoding::named(&name) {
        // A declaration that is readable as ASCII rules out UTF-16: the file was re-encoded.
        Some(encoding) => Ok(encoding.0.output_encoding()),
        None => Err(format!(
            "the encoding `{name}` is not supported; save it in UTF-8"
        )),
    }
}

/// Overwrites the `encoding` attribute of an XML declaration at the beginning of `text` with spaces.
pub(super) fn leave_out_encoding(text: &mut [u8]) {
    if let Some(found) = declared(text).and_then(|(whole, _)| text.get_mut(whole)) {
        found.fill(b' ');
    }
}

/// Removes byte order marks at the start of lines, and returns the remaining length. `is_line` is true if `text` begins
/// at the start of a line.
pub(super) fn leave_out_joints(text: &mut [u8], is_line: bool) -> usize {
    const MARK: &[u8] = "\u{feff}".as_bytes();
    if !text.contains(&MARK[0]) {
        return text.len();
    }
    let (mut kept, mut read) = (0, 0);
    while read < text.len() {
        let rest = &text[read..];
        let next = rest.windows(MARK.len()).position(|bytes| bytes == MARK);
        let next = next.map_or(text.len(), |at| read + at);
        text.copy_within(read..next, kept);
        kept += next - read;
        read = (next + MARK.len()).min(text.len());
        let is_joint = match text[..kept].last() {
            Some(before) => matches!(before, b'\r' | b'\n'),
            None => is_line,
        };
        if !is_joint {
            text.copy_within(next..read, kept);
            kept += read - next;
        }
    }
    kept
}

// Returns the range of `encoding="…"` in an XML declaration, and the range of the encoding name.
fn declared(text: &[u8]) -> Option<(Range<usize>, Range<usize>)> {
    let text = text.get(..text.len().min(super::MARK_BYTES_MAX))?;
    let end = text.windows(2).position(|two| two == b"?>")?;
    let declaration = std::str::from_utf8(text.get(..end)?).ok()?;
    let begin = declaration.starts_with("<?xml").then_some("encoding")?;
    let begin = declaration.find(begin)?;
    let quote = begin + declaration.get(begin..)?.find(['"', '\''])?;
    let mark = declaration.get(quote..=quote)?;
    let name = quote + 1..quote + 1 + declaration.get(quote + 1..)?.find(mark)?;
    Some((begin..name.end + 1, name))
}
