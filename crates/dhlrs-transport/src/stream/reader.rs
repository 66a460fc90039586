//! The receiving half of a [`StreamChannel`](super::StreamChannel).

use std::pin::Pin;
use std::sync::Arc;

use bytes::{Buf, Bytes, BytesMut};
use dhlrs_link::FRAME_BYTES_MAX;
use tokio::io::{AsyncRead, AsyncReadExt};

use super::{END_MARK, closed, lost};
use crate::{Advance, TransportError, TransportErrorKind};

const LENGTH_BYTES: usize = size_of::<u32>();

/// The minimum free buffer space for one read, in bytes.
const READ_BYTES_MIN: usize = 16 << 10;

/// Up to this size in bytes a frame is copied, because it would otherwise keep the whole buffer alive.
const COPIED_BYTES_MAX: usize = 4 << 10;

pub(super) struct Reader {
    stream: Pin<Box<dyn AsyncRead + Send>>,
    peer: Arc<str>,
    buffer: BytesMut,
    advance: Arc<Advance>,
}

pub(super) enum Item {
    Frame(Bytes),
    End,
}

impl Reader {
    pub(super) fn new(
        stream: Pin<Box<dyn AsyncRead + Send>>,
        peer: Arc<str>,
        advance: Arc<Advance>,
    ) -> Self {
        Self {
            stream,
            peer,
            buffer: BytesMut::new(),
            advance,
        }
    }

    /// Waits for a frame or the end mark. Dropping the future loses nothing.
    pub(super) async fn next(&mut self) -> Result<Item, TransportError> {
        loop {
            if let Some(frame) = self.buffered_frame() {
                return Ok(Item::Frame(frame));
            }
            let missing_bytes = match self.length() {
                Some(END_MARK) => return Ok(Item::End),
                Some(length) if length as usize > FRAME_BYTES_MAX => {
                    let peer = &self.peer;
                    let detail = format!(
                        "{peer}: the peer sent a frame of {length} bytes, limit {FRAME_BYTES_MAX}"
                    );
                    return Err(TransportError::new(TransportErrorKind::Malformed, detail));
                }
                Some(length) => LENGTH_BYTES + length as usize - self.buffer.len(),
                None => LENGTH_BYTES,
            };
            if self.buffer.capacity() - self.buffer.len() < missing_bytes {
                self.buffer.reserve(missing_bytes + READ_BYTES_MIN);
            }
            if !self.buffer.is_empty() {
                self.advance.note_bytes();
            }
            match self.stream.read_buf(&mut self.buffer).await {
                Ok(0) => return Err(closed(&self.peer, "the connection was lost")),
                Ok(_) => {}
                Err(cause) => return Err(lost(&self.peer, cause)),
            }
        }
    }

    /// Returns the next frame if it is completely buffered.
    pub(super) fn buffered_frame(&mut self) -> Option<Bytes> {
        let length = self.length()? as usize;
        if length > FRAME_BYTES_MAX || self.buffer.len() < LENGTH_BYTES + length {
            return None;
        }
        self.advance.note_frame();
        self.buffer.advance(LENGTH_BYTES);
        let frame = self.buffer.split_to(length);
        Some(match length <= COPIED_BYTES_MAX {
            true => Bytes::copy_from_slice(&frame),
            false => frame.freeze(),
        })
    }

    fn length(&self) -> Option<u32> {
        self.buffer.first_chunk().copied().map(u32::from_be_bytes)
    }
}
