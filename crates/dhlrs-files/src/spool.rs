//! A buffer for a file that is read again.

use std::io::{self, Read, Seek, SeekFrom, Write};

use tempfile::SpooledTempFile;

/// The maximum bytes that a spool holds in memory. A larger spool is a temporary file.
const SPOOL_BYTES_MAX: usize = 8 * 1024 * 1024;

/// A temporary file whose error messages state that they concern a temporary file.
#[derive(Debug)]
pub(crate) struct Spool(SpooledTempFile);

impl Spool {
    pub(crate) fn new() -> Self {
        Self(SpooledTempFile::new(SPOOL_BYTES_MAX))
    }

    fn named(cause: io::Error) -> io::Error {
        let place = std::env::temp_dir();
        let text = format!(
            "cannot use a temporary file in {}: {cause}",
            place.display()
        );
        io::Error::new(cause.kind(), text)
    }
}

impl Read for Spool {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer).map_err(Self::named)
    }
}

impl Write for Spool {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes).map_err(Self::named)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush().map_err(Self::named)
    }
}

impl Seek for Spool {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.0.seek(to).map_err(Self::named)
    }
}
