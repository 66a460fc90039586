//! Why an input or a value was refused.

use core::fmt;

/// Why an input was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum DecodeErrorKind {
    /// The input is longer than the caller allows; nothing was read.
    TooLarge,
    /// The input ends within the value.
    Truncated,
    /// The input has extra bytes after the value.
    TrailingBytes,
    /// Bytes that no encoder writes: an overlong number, a flag above 1, text that is not UTF-8, an unknown variant.
    Malformed,
    /// A sequence declares more elements than the rest of the input can hold, or their memory is over the budget.
    TooManyElements,
    /// Containers are nested more than [`DEPTH_MAX`](crate::DEPTH_MAX) levels deep.
    TooDeep,
    /// The target type rejected the value, and supplied the message.
    Refused,
}

/// The input is not a valid encoding of the requested type.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
pub struct DecodeError {
    kind: DecodeErrorKind,
    at: usize,
    // The exceeded limit, if any. For `TrailingBytes`, the number of extra bytes.
    limit: usize,
    message: Option<Box<str>>,
}

impl DecodeError {
    pub(crate) const fn new(kind: DecodeErrorKind, at: usize, limit: usize) -> Self {
        Self {
            kind,
            at,
            limit,
            message: None,
        }
    }

    // serde creates custom errors without an offset, so the decoder adds it as the error propagates.
    pub(crate) fn placed(mut self, at: usize) -> Self {
        if self.kind == DecodeErrorKind::Refused {
            self.at = at;
        }
        self
    }

    /// The kind of error.
    #[must_use]
    pub const fn kind(&self) -> DecodeErrorKind {
        self.kind
    }

    /// Returns the byte offset at which the error was detected. For `TooLarge`, returns the length of the input.
    #[must_use]
    pub const fn at(&self) -> usize {
        self.at
    }
}

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (at, limit) = (self.at, self.limit);
        match self.kind {
            DecodeErrorKind::TooLarge => write!(f, "input too large: {at} bytes, limit {limit}"),
            DecodeErrorKind::Truncated => write!(f, "input ends too early at byte {at}"),
            DecodeErrorKind::TrailingBytes => {
                write!(f, "{limit} unexpected trailing bytes at byte {at}")
            }
            DecodeErrorKind::Malformed => write!(f, "malformed input at byte {at}"),
            DecodeErrorKind::TooManyElements => {
                write!(
                    f,
                    "too many elements at byte {at}: the limit here is {limit}"
                )
            }
            DecodeErrorKind::TooDeep => {
                write!(f, "nested too deep at byte {at}: limit {limit} levels")
            }
            DecodeErrorKind::Refused => {
                let message = self.message.as_deref().unwrap_or("refused");
                write!(f, "{message} (before byte {at})")
            }
        }
    }
}

impl fmt::Debug for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DecodeError({:?}: {self})", self.kind)
    }
}

impl serde::de::Error for DecodeError {
    fn custom<T: fmt::Display>(message: T) -> Self {
        let mut text = message.to_string();
        truncate(&mut text);
        Self {
            kind: DecodeErrorKind::Refused,
            at: 0,
            limit: 0,
            message: Some(text.into()),
        }
    }
}

// Shortens an error message, which could otherwise quote a whole rejected frame.
fn truncate(text: &mut String) {
    const MESSAGE_BYTES_MAX: usize = 256;
    if text.len() > MESSAGE_BYTES_MAX {
        text.truncate(text.floor_char_boundary(MESSAGE_BYTES_MAX));
        text.push('…');
    }
}

/// Why a value was not encoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum EncodeErrorKind {
    /// The encoding is longer than the caller allows.
    TooLarge,
    /// The type cannot be encoded, such as a sequence of unknown length.
    Unsupported,
}

type Source = postcard::SerializerError<postcard::BufferFull, core::convert::Infallible>;

/// A value could not be encoded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EncodeError {
    kind: EncodeErrorKind,
    bytes_max: usize,
    source: Source,
}

impl EncodeError {
    pub(crate) fn new(source: Source, bytes_max: usize) -> Self {
        let kind = match source {
            Source::PushError(_) => EncodeErrorKind::TooLarge,
            _ => EncodeErrorKind::Unsupported,
        };
        Self {
            kind,
            bytes_max,
            source,
        }
    }

    /// The kind of error.
    #[must_use]
    pub const fn kind(&self) -> EncodeErrorKind {
        self.kind
    }
}

impl fmt::Display for EncodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            EncodeErrorKind::TooLarge => {
                write!(f, "encoding too large: limit {} bytes", self.bytes_max)
            }
            EncodeErrorKind::Unsupported => f.write_str("this value cannot be encoded"),
        }
    }
}

impl core::error::Error for EncodeError {
    fn source(&self) -> Option<&(dyn core::error::Error + 'static)> {
        match self.kind {
            EncodeErrorKind::TooLarge => None,
            EncodeErrorKind::Unsupported => Some(&self.source),
        }
    }
}
