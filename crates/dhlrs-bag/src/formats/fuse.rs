//! Limits the number of bytes read for one unit of a document, such as an XML tag.

use std::io::{self, Read};

/// Passes `left` bytes through, then fails. The reader resets `left` for each unit of the document.
#[derive(Debug)]
pub(crate) struct Fuse<R> {
    pub(crate) input: R,
    pub(crate) left: usize,
}

impl<R: Read> Read for Fuse<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.left == 0 {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        let read = self.input.read(buffer)?;
        self.left = self.left.saturating_sub(read);
        Ok(read)
    }
}
