//! A cursor that reads the bytes of an event batch sequentially.

use crate::RunError;

/// Reads bytes in order. Errors report the offset of the first invalid byte.
pub(crate) struct Cursor<'a> {
    input: &'a [u8],
    at: usize,
}

impl<'a> Cursor<'a> {
    pub(crate) const fn new(input: &'a [u8]) -> Self {
        Self { input, at: 0 }
    }

    pub(crate) const fn at(&self) -> usize {
        self.at
    }

    pub(crate) fn is_at_end(&self) -> bool {
        self.at >= self.input.len()
    }

    pub(crate) fn rest(&self) -> &'a [u8] {
        self.input.get(self.at..).unwrap_or_default()
    }

    /// The bytes that were read since the offset `from`.
    pub(crate) fn since(&self, from: usize) -> &'a [u8] {
        self.input.get(from..self.at).unwrap_or_default()
    }

    pub(crate) const fn malformed(&self) -> RunError {
        RunError::malformed(self.at)
    }

    pub(crate) fn take(&mut self, length: usize) -> Result<&'a [u8], RunError> {
        let bytes = self.rest().get(..length);
        let bytes = bytes.ok_or_else(|| self.malformed())?;
        self.at += length;
        Ok(bytes)
    }

    pub(crate) fn byte(&mut self) -> Result<u8, RunError> {
        let byte = self.input.get(self.at).copied();
        let byte = byte.ok_or_else(|| self.malformed())?;
        self.at += 1;
        Ok(byte)
    }

    pub(crate) fn array<const N: usize>(&mut self) -> Result<[u8; N], RunError> {
        self.take(N)?.try_into().map_err(|_| self.malformed())
    }

    /// Reads a varint: seven bits per byte, least significant first. Each integer has exactly one valid encoding.
    pub(crate) fn varint(&mut self) -> Result<u64, RunError> {
        let mut number = 0u64;
        for shift in (0..64).step_by(7) {
            let byte = self.byte()?;
            let part = u64::from(byte & 0x7f);
            if shift == 63 && part > 1 {
                break;
            }
            number |= part << shift;
            if byte & 0x80 == 0 {
                let is_padded = byte == 0 && shift > 0;
                return if is_padded {
                    Err(self.malformed())
                } else {
                    Ok(number)
                };
            }
        }
        Err(self.malformed())
    }

    pub(crate) fn length(&mut self) -> Result<usize, RunError> {
        usize::try_from(self.varint()?).map_err(|_| self.malformed())
    }
}

/// Writes a number in the format of [`Cursor::varint`].
pub(crate) fn put_varint(bytes: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        bytes.push((number & 0x7f) as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
}
