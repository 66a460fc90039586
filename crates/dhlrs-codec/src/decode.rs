//! Decoding, and the limits that apply to an input as a whole.

use serde::Deserialize;

use crate::deserializer::Reader;
use crate::{DecodeError, DecodeErrorKind};

/// The maximum nesting depth of containers (sequences, structs, options, enums).
pub const DEPTH_MAX: usize = 64;

/// The base memory budget for all sequence elements decoded from one input, in bytes. It applies regardless of the
/// input's length.
pub const ELEMENT_BYTES_FREE: usize = 1024 * 1024;

/// The additional memory budget for sequence elements, in bytes per byte of input.
pub const ELEMENT_BYTES_PER_INPUT_BYTE_MAX: usize = 32;

/// Decodes one value that takes up the whole input.
///
/// Never panics, and never recurses deeper than [`DEPTH_MAX`] levels. Sequence elements use at most
/// [`ELEMENT_BYTES_FREE`] bytes plus [`ELEMENT_BYTES_PER_INPUT_BYTE_MAX`] times the input length. A sequence has at
/// most as many elements as the input has bytes. O(length of the input).
///
/// # Errors
///
/// [`DecodeError`] has the kind of error and its byte offset.
pub fn decode<'de, T: Deserialize<'de>>(
    input: &'de [u8],
    bytes_max: usize,
) -> Result<T, DecodeError> {
    let (value, used) = decode_head(input, bytes_max)?;
    if used < input.len() {
        return Err(DecodeError::new(
            DecodeErrorKind::TrailingBytes,
            used,
            input.len() - used,
        ));
    }
    Ok(value)
}

/// Decodes one value from the beginning of the input and also returns the number of bytes consumed.
///
/// Use it for a header that precedes bytes to be passed on without copying. The guarantees and limits of [`decode`]
/// apply.
///
/// # Errors
///
/// [`DecodeError`] has the kind of error and its byte offset.
pub fn decode_head<'de, T: Deserialize<'de>>(
    input: &'de [u8],
    bytes_max: usize,
) -> Result<(T, usize), DecodeError> {
    if input.len() > bytes_max {
        return Err(DecodeError::new(
            DecodeErrorKind::TooLarge,
            input.len(),
            bytes_max,
        ));
    }
    let mut reader = Reader::new(input);
    match T::deserialize(&mut reader) {
        Ok(value) => Ok((value, reader.at())),
        Err(err) => Err(err.placed(reader.at())),
    }
}
