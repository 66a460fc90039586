//! Answers that wait for their reader, in memory or in a temporary file.
//!
//! An answer is complete before its first byte is sent. So a slow reader holds no snapshot of a store, and a read that fails
//! has a status code.

use std::fs::File;
use std::io::{self, Read, Seek, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use axum::body::{Body, Bytes};
use futures_util::stream;

/// The bytes of one spool in memory, and of a piece that is sent.
const PIECE_BYTES_MAX: usize = 64 << 10;
/// The bytes in all temporary files of a router.
const ROOM_BYTES_MAX: u64 = 8 << 30;

const HASH_DIGITS: usize = 24;

/// Counts the bytes in temporary files.
#[derive(Clone, Debug, Default)]
pub(crate) struct Room(Arc<AtomicU64>);

/// Bytes of a [`Room`] that are taken until this is dropped.
#[derive(Debug)]
pub(crate) struct Taken {
    room: Room,
    bytes: u64,
}

impl Room {
    pub(crate) fn take(&self) -> Taken {
        let room = self.clone();
        Taken { room, bytes: 0 }
    }
}

impl Taken {
    pub(crate) fn grow(&mut self, bytes: usize) -> io::Result<()> {
        let bytes = bytes as u64;
        self.bytes += bytes;
        match self.room.0.fetch_add(bytes, Ordering::Relaxed) + bytes <= ROOM_BYTES_MAX {
            true => Ok(()),
            false => Err(io::Error::other(format!(
                "answers and uploads take {ROOM_BYTES_MAX} bytes already"
            ))),
        }
    }
}

impl Drop for Taken {
    fn drop(&mut self) {
        self.room.0.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

/// One line of JSON. Line breaks between tokens are dropped; JSON has no others.
#[derive(Debug)]
pub(crate) struct Spool {
    /// The beginning, once the line has outgrown memory.
    file: Option<File>,
    end: Vec<u8>,
    taken: Taken,
}

impl Spool {
    pub(crate) fn new(room: &Room) -> Self {
        Self {
            file: None,
            end: Vec::new(),
            taken: room.take(),
        }
    }

    /// The line with `ending` behind it, piece by piece.
    pub(crate) fn into_pieces(mut self, ending: &str) -> io::Result<Pieces> {
        self.end.extend_from_slice(ending.as_bytes());
        if let Some(file) = &mut self.file {
            file.rewind()?;
        }
        Ok(Pieces(self))
    }

    /// A hash of the line, in hex digits.
    pub(crate) fn hash(&mut self) -> io::Result<String> {
        let mut hasher = blake3::Hasher::new();
        if let Some(file) = &mut self.file {
            file.rewind()?;
            let mut piece = vec![0; PIECE_BYTES_MAX];
            while let bytes @ 1.. = file.read(&mut piece)? {
                hasher.update(&piece[..bytes]);
            }
        }
        Ok(hasher.update(&self.end).finalize().to_hex()[..HASH_DIGITS].to_owned())
    }

    pub(crate) fn into_body(mut self) -> io::Result<Body> {
        if self.file.is_none() {
            self.end.push(b'\n');
            return Ok(self.end.into());
        }
        Ok(Body::from_stream(stream::iter(self.into_pieces("\n")?)))
    }
}

impl Write for Spool {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        for part in bytes.split(|byte| *byte == b'\n') {
            self.end.extend_from_slice(part);
        }
        if self.end.len() > PIECE_BYTES_MAX {
            self.taken.grow(self.end.len())?;
            let file = self.file.take().map_or_else(tempfile::tempfile, Ok)?;
            self.file.insert(file).write_all(&self.end)?;
            self.end.clear();
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[derive(Debug)]
pub(crate) struct Pieces(Spool);

impl Iterator for Pieces {
    type Item = io::Result<Bytes>;

    fn next(&mut self) -> Option<Self::Item> {
        let Spool { file, end, .. } = &mut self.0;
        if let Some(open) = file {
            let mut piece = Vec::with_capacity(PIECE_BYTES_MAX);
            match open.take(PIECE_BYTES_MAX as u64).read_to_end(&mut piece) {
                Ok(0) => *file = None,
                read => return Some(read.map(|_| piece.into())),
            }
        }
        (!end.is_empty()).then(|| Ok(std::mem::take(end).into()))
    }
}
