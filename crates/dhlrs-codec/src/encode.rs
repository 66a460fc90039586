//! Encoding up to a limit.

use core::convert::Infallible;

use postcard::{BufferFull, ser_flavors::Flavor};
use serde::Serialize;

use crate::EncodeError;

/// Encodes a value into at most `bytes_max` bytes.
///
/// Encoding stops as soon as the limit is exceeded, so an oversized value costs no more than a value at the limit.
///
/// # Errors
///
/// [`EncodeError`]: over the limit, or a type that postcard cannot encode.
pub fn encode<T: Serialize + ?Sized>(value: &T, bytes_max: usize) -> Result<Vec<u8>, EncodeError> {
    let mut bytes = Vec::with_capacity(BYTES_AT_FIRST.min(bytes_max));
    encode_to(value, bytes_max, appending_to(&mut bytes))?;
    Ok(bytes)
}

/// A closure inside `encode` would have another type for each `T`, and so compile shared serializers again.
fn appending_to(bytes: &mut Vec<u8>) -> impl FnMut(&[u8]) {
    |piece| bytes.extend_from_slice(piece)
}

/// Returns how many bytes [`encode`] would return.
///
/// # Errors
///
/// Returns the errors of [`encode`].
pub fn encoded_bytes<T: Serialize + ?Sized>(
    value: &T,
    bytes_max: usize,
) -> Result<usize, EncodeError> {
    fn ignore(_: &[u8]) {}
    encode_to(value, bytes_max, ignore)
}

/// Passes the bytes that [`encode`] would return to `sink`, in pieces of any size. Returns their number.
///
/// # Errors
///
/// Returns the errors of [`encode`]. `sink` may then have received a part of the bytes.
pub fn encode_to<T: Serialize + ?Sized>(
    value: &T,
    bytes_max: usize,
    sink: impl FnMut(&[u8]),
) -> Result<usize, EncodeError> {
    postcard::serialize_with_flavor(
        value,
        Counted {
            room: bytes_max,
            sink,
        },
    )
    .map(|room| bytes_max - room)
    .map_err(|source| EncodeError::new(source, bytes_max))
}

/// The initial capacity of the output buffer. Most values are longer, so this avoids several small reallocations.
const BYTES_AT_FIRST: usize = 64;

struct Counted<S> {
    room: usize,
    sink: S,
}

impl<S: FnMut(&[u8])> Flavor for Counted<S> {
    type Output = usize;
    type PushError = BufferFull;
    type FinalizeError = Infallible;

    #[inline]
    fn try_push(&mut self, byte: u8) -> Result<(), BufferFull> {
        self.try_extend(&[byte])
    }

    #[inline]
    fn try_extend(&mut self, bytes: &[u8]) -> Result<(), BufferFull> {
        let room = self.room.checked_sub(bytes.len());
        self.room = room.ok_or(BufferFull)?;
        (self.sink)(bytes);
        Ok(())
    }

    fn finalize(self) -> Result<usize, Infallible> {
        Ok(self.room)
    }
}
