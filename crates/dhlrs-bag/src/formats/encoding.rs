//! Decodes text in any supported encoding to UTF-8.

use std::io::{self, BufRead, Read};

use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8};

use super::{FormatError, FormatErrorKind as Kind, ReadSetting};

/// The maximum length of the text that [`Utf8Reader::beginning`] returns.
pub const BEGINNING_BYTES_MAX: usize = 16 * 1024;

/// The number of input bytes that are decoded at once.
const BLOCK_BYTES: usize = 16 * 1024;

/// The first bytes of files that people mistake for text, with the reason for refusing them.
const NO_TEXT: [(&[u8], &str); 7] = [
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

/// An encoding of the [Encoding Standard](https://encoding.spec.whatwg.org): UTF-8, UTF-16LE,
/// windows-1252, Shift_JIS, ….
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TextEncoding(&'static Encoding);

impl TextEncoding {
    /// UTF-8.
    pub const UTF_8: Self = Self(&encoding_rs::UTF_8_INIT);

    /// Looks up an encoding by name, ignoring case; `latin1` and `iso-8859-1` are windows-1252. Some Windows and Python
    /// aliases are also accepted: `cp932`, `latin-1`, `utf-8-sig`.
    pub fn named(name: &str) -> Option<Self> {
        let name = name.trim().to_ascii_lowercase();
        let label = match name.as_str() {
            // The standard reads ASCII as windows-1252, which would misread UTF-8.
            "ascii" | "us-ascii" | "utf-8-sig" | "cp65001" => "utf-8",
            "utf16" => "utf-16",
            "latin-1" | "latin_1" => "windows-1252",
            "cp932" => "shift_jis",
            "cp936" => "gbk",
            "cp949" => "euc-kr",
            "cp950" => "big5",
            name => name,
        };
        Encoding::for_label_no_replacement(label.as_bytes()).map(Self)
    }

    /// Returns the encoding's name in the Encoding Standard.
    pub fn name(self) -> &'static str {
        self.0.name()
    }

    /// Returns the encoding that the `charset` of an HTTP content type names. `None`: it names no supported encoding.
    pub fn of_content_type(content_type: &str) -> Option<Self> {
        let mut parameters = content_type
            .split(';')
            .filter_map(|part| part.split_once('='));
        let (_, name) = parameters.find(|(key, _)| key.trim().eq_ignore_ascii_case("charset"))?;
        Self::named(name.trim().trim_matches('"'))
    }
}

/// Reads a whole text, as [`Utf8Reader`] decodes it.
///
/// # Errors
/// Fails if the input cannot be read, is invalid in its encoding, or has more than `bytes_max` bytes as UTF-8.
pub fn read_text(
    input: impl Read,
    encoding: Option<TextEncoding>,
    bytes_max: usize,
) -> Result<String, FormatError> {
    let mut reader = Utf8Reader::new(input, encoding);
    reader
        .fill(bytes_max.saturating_add(1))
        .map_err(FormatError::io)?;
    if reader.text.len() > bytes_max {
        let detail = format!("too large: it exceeds the limit of {bytes_max} bytes");
        return Err(FormatError::new(Kind::TooLarge, detail));
    }
    Ok(reader.text)
}

/// Like [`read_text`], for a file that consists of lines. Each line ends with `\n`, whichever system has saved it.
///
/// # Errors
/// Those of [`read_text`].
#[doc(hidden)]
pub fn read_lines(
    input: impl Read,
    encoding: Option<TextEncoding>,
    bytes_max: usize,
) -> Result<String, FormatError> {
    let text = read_text(input, encoding, bytes_max)?;
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}

/// Converts text to UTF-8 as a stream, and leaves out its byte order mark.
///
/// The encoding comes from the first of these that applies:
///
/// - the byte order mark
/// - the encoding that the caller specified
/// - the XML declaration
/// - UTF-8
///
/// If the input is invalid in its encoding, the [`io::Error`] wraps a [`FormatError`] with the line number. Use
/// [`FormatError::io`] to extract the wrapped error.
#[derive(Debug)]
pub struct Utf8Reader<R> {
    input: R,
    given: Option<TextEncoding>,
    // `None` until the first bytes have been read.
    decoder: Option<Decoder>,
    text: String,
    // The number of bytes at the start of `text` that the caller has read.
    consumed: usize,
    // The line of the next byte to decode, counted from 1.
    line: u64,
    has_ended: bool,
    is_malformed: bool,
}

impl<R: Read> Utf8Reader<R> {
    /// Reads `input`. A byte order mark takes precedence over `encoding`.
    pub fn new(input: R, encoding: Option<TextEncoding>) -> Self {
        Self {
            input,
            given: encoding,
            decoder: None,
            text: String::new(),
            consumed: 0,
            line: 1,
            has_ended: false,
            is_malformed: false,
        }
    }

    /// Peeks at up to [`BEGINNING_BYTES_MAX`] bytes of the text without consuming them.
    ///
    /// # Errors
    /// Fails if the input cannot be read, or is invalid in its encoding.
    pub fn beginning(&mut self) -> io::Result<&[u8]> {
        let rest = self.fill(BEGINNING_BYTES_MAX)?;
        Ok(&rest[..rest.len().min(BEGINNING_BYTES_MAX)])
    }

    // Returns the unread text, which has at least `bytes` bytes unless the input ends.
    fn fill(&mut self, bytes: usize) -> io::Result<&[u8]> {
        while self.text.len() - self.consumed < bytes && !self.has_ended {
            let read = self.text.floor_char_boundary(self.consumed);
            self.text.drain(..read);
            self.consumed -= read;
            self.decode()?;
        }
        Ok(&self.text.as_bytes()[self.consumed..])
    }

    fn decode(&mut self) -> io::Result<()> {
        let mut raw = Vec::new();
        let is_last = (&mut self.input)
            .take(BLOCK_BYTES as u64)
            .read_to_end(&mut raw)?
            < BLOCK_BYTES;
        let decoder = match &mut self.decoder {
            Some(decoder) => decoder,
            none => none.insert(
                encoding_of(&raw, self.given)
                    .map_err(invalid)?
                    .new_decoder(),
            ),
        };
        if !self.is_malformed {
            let room = decoder.max_utf8_buffer_length_without_replacement(raw.len());
            let mut text = String::with_capacity(room.unwrap_or_default());
            let (result, _) =
                decoder.decode_to_string_without_replacement(&raw, &mut text, is_last);
            self.line += text.matches('\n').count() as u64;
            self.is_malformed = result != DecoderResult::InputEmpty;
            if !self.is_malformed {
                self.text.push_str(&text);
            }
        }
        if self.is_malformed {
            let detail = format!("not {}", decoder.encoding().name());
            let error = FormatError::new(Kind::Syntax, detail).on_line(self.line);
            return Err(invalid(error.settled_by(ReadSetting::Encoding)));
        }
        self.has_ended = is_last;
        Ok(())
    }
}

impl<R: Read> BufRead for Utf8Reader<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        self.fill(1)
    }

    fn consume(&mut self, bytes: usize) {
        self.consumed = self.text.len().min(self.consumed + bytes);
    }
}

impl<R: Read> Read for Utf8Reader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.fill_buf()?.read(buffer)?;
        self.consume(read);
        Ok(read)
    }
}

fn encoding_of(raw: &[u8], given: Option<TextEncoding>) -> Result<&'static Encoding, FormatError> {
    if let Some((_, what)) = NO_TEXT.iter().find(|(first, _)| raw.starts_with(first)) {
        return Err(FormatError::new(Kind::Syntax, *what).on_line(1));
    }
    let marked = Encoding::for_bom(raw).map(|(encoding, _)| encoding);
    if let Some(encoding) = marked.or(given.map(|given| given.0)) {
        return Ok(encoding);
    }
    let refused = |detail: String| {
        let error = FormatError::new(Kind::Refused, detail).on_line(1);
        error.settled_by(ReadSetting::Encoding)
    };
    // Such bytes are valid UTF-8 too, but would give other text.
    if matches!(raw, [0, ..] | [_, 0, ..]) {
        let detail = "not UTF-8: it has zero bytes, as UTF-16 without a byte order mark does";
        return Err(refused(detail.to_owned()));
    }
    let Some(name) = declared(raw) else {
        return Ok(UTF_8);
    };
    let encoding = TextEncoding::named(name)
        .ok_or_else(|| refused(format!("the encoding `{name}` is not supported")))?;
    // A declaration that is readable as ASCII rules out UTF-16.
    Ok(encoding.0.output_encoding())
}

// Returns the name of the encoding in an XML declaration.
fn declared(raw: &[u8]) -> Option<&str> {
    let text = raw.strip_prefix(b"<?xml")?.utf8_chunks().next()?.valid();
    let (_, value) = text.split_once("?>")?.0.split_once("encoding")?;
    value.split(['"', '\'']).nth(1)
}

fn invalid(error: FormatError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}
