//! Buffers responses in memory or in a temporary file.
//!
//! A response is complete before its first byte is sent. As a result, a slow reader holds no snapshot of a store, and a
//! failed read can still return an error status.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use axum::body::{Body, Bytes};
use futures_util::stream;

use crate::mutex::lock;

/// The maximum bytes that a spool keeps in memory, and the size of the chunks that it sends.
const PIECE_BYTES_MAX: usize = 64 << 10;
/// The maximum total size of a router's temporary files.
const ROOM_BYTES_MAX: u64 = 8 << 30;

const HASH_DIGITS: usize = 24;

/// Counts bytes that all requests share, such as those in temporary files.
#[derive(Clone, Debug)]
pub(crate) struct Room {
    bytes: Arc<AtomicU64>,
    bytes_max: u64,
}

/// A reservation of bytes in a [`Room`], released on drop.
#[derive(Debug)]
pub(crate) struct Taken {
    room: Room,
    bytes: u64,
}

impl Default for Room {
    fn default() -> Self {
        Self::new(ROOM_BYTES_MAX)
    }
}

impl Room {
    pub(crate) fn new(bytes_max: u64) -> Self {
        let bytes = Arc::default();
        Self { bytes, bytes_max }
    }

    pub(crate) fn take(&self) -> Taken {
        let room = self.clone();
        Taken { room, bytes: 0 }
    }
}

impl Taken {
    /// Takes over a reservation in the same room.
    pub(crate) fn absorb(&mut self, mut other: Self) {
        self.bytes += std::mem::take(&mut other.bytes);
    }

    pub(crate) fn release(&mut self) {
        self.room
            .bytes
            .fetch_sub(std::mem::take(&mut self.bytes), Ordering::Relaxed);
    }

    pub(crate) fn grow(&mut self, bytes: usize) -> io::Result<()> {
        let bytes = bytes as u64;
        let bytes_max = self.room.bytes_max;
        self.bytes += bytes;
        match self.room.bytes.fetch_add(bytes, Ordering::Relaxed) + bytes <= bytes_max {
            true => Ok(()),
            false => Err(io::Error::other(format!(
                "buffered responses and uploads have reached the limit of {bytes_max} bytes"
            ))),
        }
    }
}

impl Drop for Taken {
    fn drop(&mut self) {
        self.release();
    }
}

/// A buffer for one line of JSON. Line breaks between tokens are dropped; JSON allows no line breaks elsewhere.
#[derive(Debug)]
pub(crate) struct Spool {
    /// The temporary file with the start of the line. `None`: the line still fits in memory.
    file: Option<File>,
    end: Vec<u8>,
    taken: Taken,
    keeps_line_breaks: bool,
}

impl Spool {
    pub(crate) fn new(room: &Room) -> Self {
        Self {
            file: None,
            end: Vec::new(),
            taken: room.take(),
            keeps_line_breaks: false,
        }
    }

    /// Returns a buffer for a file, which is sent as it is written.
    pub(crate) fn of_lines(room: &Room) -> Self {
        Self {
            keeps_line_breaks: true,
            ..Self::new(room)
        }
    }

    pub(crate) fn into_line(self) -> Line {
        Line {
            unread: 0..self.taken.bytes,
            file: self
                .file
                .map(|file| Arc::new((Mutex::new(file), self.taken))),
            end: self.end.into(),
        }
    }

    pub(crate) fn append(&mut self, other: Self) -> io::Result<()> {
        other
            .into_line()
            .try_for_each(|piece| self.write_all(&piece?))
    }

    /// Returns a hash of the line, in hex digits.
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

    pub(crate) fn into_body(mut self) -> Body {
        if !self.keeps_line_breaks {
            self.end.push(b'\n');
        }
        match self.file {
            None => self.end.into(),
            Some(_) => Body::from_stream(stream::iter(self.into_line())),
        }
    }
}

impl Write for Spool {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // `contains` is many times as fast as `split`.
        if !self.keeps_line_breaks && bytes.contains(&b'\n') {
            for part in bytes.split(|byte| *byte == b'\n') {
                self.end.extend_from_slice(part);
            }
        } else {
            self.end.extend_from_slice(bytes);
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

/// Iterates over the chunks of a finished spool. Clones read independently.
#[derive(Clone, Debug)]
pub(crate) struct Line {
    file: Option<Arc<(Mutex<File>, Taken)>>,
    unread: Range<u64>,
    end: Bytes,
}

impl Line {
    pub(crate) fn bytes(&self) -> u64 {
        self.unread.end - self.unread.start + self.end.len() as u64
    }
}

impl Iterator for Line {
    type Item = io::Result<Bytes>;

    fn next(&mut self) -> Option<Self::Item> {
        let Some(shared) = self.file.as_ref().filter(|_| !self.unread.is_empty()) else {
            return (!self.end.is_empty()).then(|| Ok(std::mem::take(&mut self.end)));
        };
        let (mut file, Range { start, end }) = (lock(&shared.0), self.unread.clone());
        let mut piece = vec![0; (end - start).min(PIECE_BYTES_MAX as u64) as usize];
        self.unread.start += piece.len() as u64;
        Some(
            file.seek(SeekFrom::Start(start))
                .and_then(|_| file.read_exact(&mut piece))
                .map(|()| piece.into()),
        )
    }
}
