//! Decodes text in any supported encoding to UTF-8.

use std::io::{self, BufRead, Read};

use encoding_rs::{Decoder, DecoderResult, Encoding};

use super::{FormatError, FormatErrorKind as Kind, ReadSetting};

mod guess;
mod marks;

/// The maximum length of the text that [`Utf8Reader::beginning`] returns.
pub const BEGINNING_BYTES_MAX: usize = 16 * 1024;

const RAW_BYTES: usize = 16 * 1024;
const TEXT_BYTES: usize = 2 * BEGINNING_BYTES_MAX;
// The DOS end-of-file marker.
const END_MARK: u8 = 0x1a;
// The number of bytes examined to detect the encoding. This is enough for an XML declaration.
const MARK_BYTES_MAX: usize = 1024;

/// An encoding of the [Encoding Standard](https://encoding.spec.whatwg.org): UTF-8, UTF-16LE,
/// windows-1252, Shift_JIS, ….
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TextEncoding(&'static Encoding);

impl TextEncoding {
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

    /// Returns whether this encoding represents ASCII characters by their ASCII bytes.
    pub fn is_ascii_compatible(self) -> bool {
        self.0.is_ascii_compatible()
    }
}

/// Converts text in any supported encoding to UTF-8, as a stream.
///
/// The encoding comes from the first of these that applies:
///
/// - the byte order mark
/// - the encoding that the caller specified
/// - the XML declaration
/// - UTF-16 if every other byte at the beginning is zero, and otherwise UTF-8
///
/// The output omits the byte order mark. It also omits the `encoding` of an XML declaration, because the output is
/// always UTF-8. Editors often save a file as UTF-8 without updating the declaration. So a declared single-byte
/// encoding is ignored if the first non-ASCII characters are valid UTF-8.
///
/// The output also omits byte order marks at the start of a line, which occur in concatenated files, and a final 0x1A,
/// the DOS end-of-file character.
///
/// If the input is invalid in its encoding, the [`io::Error`] wraps a [`FormatError`] with the line number. Use
/// [`FormatError::io`] to extract the wrapped error.
#[derive(Debug)]
pub struct Utf8Reader<R> {
    input: R,
    given: Option<TextEncoding>,
    // `None` until the first bytes have been read.
    decoder: Option<Decoder>,
    // Whether the encoding was specified or detected, rather than the default.
    is_told: bool,
    // The encoding in the XML declaration, until non-ASCII characters confirm it.
    unconfirmed: Option<TextEncoding>,
    overruled: Option<TextEncoding>,
    raw: Buffer,
    text: Buffer,
    has_input_ended: bool,
    has_ended: bool,
    // The line of the next byte to decode, counted from 1.
    line: u64,
    // The last byte of the text so far.
    last: u8,
    // Whether an `END_MARK` is being held back. The mark is emitted only if more text follows.
    is_at_end_mark: bool,
    mistake: Option<Mistake>,
}

// A decoding error that ends the text early.
#[derive(Debug)]
struct Mistake {
    kind: Kind,
    // Whether another encoding may help.
    is_encoding: bool,
    line: u64,
    detail: String,
}

#[derive(Debug)]
struct Buffer {
    bytes: Box<[u8]>,
    from: usize,
    to: usize,
}

impl<R: Read> Utf8Reader<R> {
    /// Reads `input`. A byte order mark takes precedence over `encoding`.
    pub fn new(input: R, encoding: Option<TextEncoding>) -> Self {
        Self {
            input,
            given: encoding,
            decoder: None,
            is_told: false,
            unconfirmed: None,
            overruled: None,
            raw: Buffer::new(RAW_BYTES),
            text: Buffer::new(TEXT_BYTES),
            has_input_ended: false,
            has_ended: false,
            line: 1,
            last: b'\n',
            is_at_end_mark: false,
            mistake: None,
        }
    }

    /// Returns the encoding in the XML declaration, if the reader overrode that encoding and decoded the text as UTF-8.
    pub const fn overruled(&self) -> Option<TextEncoding> {
        self.overruled
    }

    /// Peeks at up to [`BEGINNING_BYTES_MAX`] bytes of the text without consuming them.
    ///
    /// # Errors
    /// Fails if the input cannot be read, or starts in an unsupported encoding.
    pub fn beginning(&mut self) -> io::Result<&[u8]> {
        while self.text.rest().len() < BEGINNING_BYTES_MAX && !self.has_ended {
            self.text.make_room();
            match self.decode() {
                // The error is reported when the reader reaches its position.
                Err(_) if self.mistake.is_some() && !self.text.rest().is_empty() => break,
                done => done?,
            }
        }
        let rest = self.text.rest();
        Ok(&rest[..rest.len().min(BEGINNING_BYTES_MAX)])
    }

    fn begin(&mut self) -> io::Result<Decoder> {
        while self.raw.to < MARK_BYTES_MAX && !self.has_input_ended {
            self.has_input_ended = !self.raw.fill(&mut self.input)?;
        }
        let raw = self.raw.rest();
        let found = match (marks::no_text(raw), Encoding::for_bom(raw), self.given) {
            (Some(what), ..) => Err((Kind::Syntax, false, what.to_owned())),
            (None, Some(marked), _) => Ok(marked),
            (None, None, Some(given)) => Ok((given.0, 0)),
            (None, None, None) => marks::unmarked(raw)
                .inspect(|encoding| {
                    let declared = Some(TextEncoding(encoding));
                    self.unconfirmed = declared.filter(|_| encoding.is_single_byte());
                })
                .map(|encoding| (encoding, 0))
                .map_err(|detail| (Kind::Refused, true, detail)),
        };
        match found {
            Ok((encoding, mark_bytes)) => {
                self.is_told =
                    mark_bytes > 0 || self.given.is_some() || encoding != encoding_rs::UTF_8;
                self.raw.from = mark_bytes;
                Ok(encoding.new_decoder_without_bom_handling())
            }
            Err((kind, is_encoding, detail)) => {
                let mistake = Mistake {
                    kind,
                    is_encoding,
                    line: 1,
                    detail,
                };
                Err(self.mistake.insert(mistake).told())
            }
        }
    }

    // Returns the number of buffered bytes that can be decoded now. Editors often save a document as UTF-8 without
    // updating its declaration, and text in other encodings is rarely valid UTF-8. So the choice of decoder stays open
    // until the first non-ASCII character.
    fn confirm(&mut self) -> io::Result<usize> {
        while let Some(declared) = self.unconfirmed {
            let raw = self.raw.rest();
            let (valid, is_utf8) = match std::str::from_utf8(raw) {
                Ok(_) => (raw.len(), true),
                Err(cause) => (cause.valid_up_to(), cause.error_len().is_none()),
            };
            let (is_ascii, is_whole) = (raw[..valid].is_ascii(), valid == raw.len());
            if is_utf8 && is_ascii && (is_whole || !self.has_input_ended) {
                if is_whole || valid > 0 {
                    return Ok(valid);
                }
                self.raw.make_room();
                self.has_input_ended = !self.raw.fill(&mut self.input)?;
                continue;
            }
            self.unconfirmed = None;
            if is_utf8 && !is_ascii {
                self.overruled = Some(declared);
                self.is_told = false;
                self.decoder = Some(encoding_rs::UTF_8.new_decoder_without_bom_handling());
            }
        }
        Ok(self.raw.rest().len())
    }

    // Decodes more input into the text buffer, unless the input has ended.
    fn decode(&mut self) -> io::Result<()> {
        if let Some(mistake) = &self.mistake {
            return Err(mistake.told());
        }
        let is_first = self.decoder.is_none();
        if is_first {
            self.decoder = Some(self.begin()?);
        } else if self.raw.rest().is_empty() && !self.has_input_ended {
            self.raw.clear();
            self.has_input_ended = !self.raw.fill(&mut self.input)?;
        }
        let ready = self.confirm()?;
        if self.is_at_end_mark && !self.raw.rest().is_empty() {
            self.is_at_end_mark = false;
            self.text.push(END_MARK);
        }
        let Some(decoder) = &mut self.decoder else {
            return Ok(());
        };
        let (result, read, written) = decoder.decode_to_utf8_without_replacement(
            &self.raw.rest()[..ready],
            self.text.room(),
            self.has_input_ended && ready == self.raw.rest().len(),
        );
        self.raw.from += read;
        let added = self.text.grow(written);
        if is_first {
            marks::leave_out_encoding(added);
        }
        let kept = marks::leave_out_joints(added, matches!(self.last, b'\r' | b'\n'));
        let added = &added[..kept];
        self.last = added.last().copied().unwrap_or(self.last);
        self.line += added.iter().filter(|byte| **byte == b'\n').count() as u64;
        self.text.to -= written - kept;
        if self.raw.rest().is_empty() && kept > 0 && self.last == END_MARK {
            self.text.to -= 1;
            self.is_at_end_mark = true;
        }
        match result {
            DecoderResult::InputEmpty => {
                self.has_ended = self.has_input_ended && self.raw.rest().is_empty()
            }
            DecoderResult::OutputFull => {}
            DecoderResult::Malformed(bytes, behind) => {
                let at = self.raw.from.saturating_sub(usize::from(bytes + behind));
                let told = self.is_told.then(|| decoder.encoding());
                self.mistake = Some(Mistake {
                    kind: Kind::Syntax,
                    is_encoding: true,
                    line: self.line,
                    detail: guess::what_it_is(&self.raw.bytes[..self.raw.to], at, told),
                });
            }
        }
        Ok(())
    }
}

impl<R: Read> BufRead for Utf8Reader<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.text.rest().is_empty() && !self.has_ended {
            self.text.clear();
            self.decode()?;
        }
        Ok(self.text.rest())
    }

    fn consume(&mut self, bytes: usize) {
        self.text.from = self.text.to.min(self.text.from + bytes);
    }
}

impl<R: Read> Read for Utf8Reader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.fill_buf()?.read(buffer)?;
        self.consume(read);
        Ok(read)
    }
}

impl Mistake {
    fn told(&self) -> io::Error {
        let error = FormatError::new(self.kind, self.detail.clone()).on_line(self.line);
        let error = match self.is_encoding {
            true => error.settled_by(ReadSetting::Encoding),
            false => error,
        };
        io::Error::new(io::ErrorKind::InvalidData, error)
    }
}

impl Buffer {
    fn new(bytes: usize) -> Self {
        Self {
            bytes: vec![0; bytes].into(),
            from: 0,
            to: 0,
        }
    }

    fn rest(&self) -> &[u8] {
        &self.bytes[self.from..self.to]
    }

    fn room(&mut self) -> &mut [u8] {
        &mut self.bytes[self.to..]
    }

    // Extends the content by the bytes that were written to the spare capacity, and returns them.
    fn grow(&mut self, bytes: usize) -> &mut [u8] {
        let begin = self.to;
        self.to += bytes;
        &mut self.bytes[begin..self.to]
    }

    fn push(&mut self, byte: u8) {
        if let Some(place) = self.room().first_mut() {
            *place = byte;
            self.to += 1;
        }
    }

    fn clear(&mut self) {
        (self.from, self.to) = (0, 0);
    }

    fn make_room(&mut self) {
        self.bytes.copy_within(self.from..self.to, 0);
        (self.from, self.to) = (0, self.to - self.from);
    }

    // Reads more input. Returns `false` at its end.
    fn fill(&mut self, input: &mut impl Read) -> io::Result<bool> {
        loop {
            match input.read(self.room()) {
                Ok(read) => {
                    self.grow(read);
                    return Ok(read > 0);
                }
                Err(cause) if cause.kind() == io::ErrorKind::Interrupted => {}
                Err(cause) => return Err(cause),
            }
        }
    }
}
