//! The state of one stream in both directions: offsets, flow-control windows and termination. No IO.

use bytes::{Bytes, BytesMut};

use super::datagram::{DATA_BYTES_MAX, Datagram};

/// Maximum number of bytes that a side sends beyond the peer's last `Taken`.
const WINDOW_BYTES: u64 = 1 << 20;

/// Number of bytes after which a side sends `Taken`.
const TAKEN_EVERY_BYTES: u64 = 256 << 10;

/// All counts are bytes since the beginning of the stream.
#[derive(Debug, Default)]
pub(super) struct Flow {
    sent: u64,
    /// The byte count in the peer's last `Taken`.
    acknowledged: u64,
    received: u64,
    /// The number of bytes passed to the reader.
    taken: u64,
    /// The byte count in this side's last `Taken`.
    reported: u64,
    /// Received bytes that have not been passed to the reader yet; at most `WINDOW_BYTES`.
    arrived: BytesMut,
    end: Option<End>,
}

/// The reason why the stream has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// The peer has sent `Reset`.
    Reset,
    /// A datagram is missing, duplicated or beyond the window.
    Broken,
    /// The mailbox has ended.
    Lost,
}

impl Flow {
    pub(super) fn receive(&mut self, datagram: Datagram) {
        match datagram {
            _ if self.end.is_some() => {}
            Datagram::Open | Datagram::Opened => {}
            Datagram::Data { offset, bytes } => {
                let received = self.received + bytes.len() as u64;
                if offset != self.received || received > self.reported + WINDOW_BYTES {
                    return self.end(End::Broken);
                }
                self.received = received;
                self.arrived.extend_from_slice(&bytes);
            }
            Datagram::Taken(count) if count > self.sent => self.end(End::Broken),
            Datagram::Taken(count) => self.acknowledged = self.acknowledged.max(count),
            Datagram::Reset => self.end(End::Reset),
        }
    }

    /// Ends the stream. If it has already ended, the first reason is kept.
    pub(super) fn end(&mut self, end: End) {
        self.end.get_or_insert(end);
    }

    pub(super) const fn ended(&self) -> Option<End> {
        self.end
    }

    /// Returns the number of bytes that the next `Data` may have.
    pub(super) fn room_bytes(&self) -> usize {
        let room = self.acknowledged + WINDOW_BYTES - self.sent;
        match self.end {
            None => DATA_BYTES_MAX.min(room as usize),
            Some(_) => 0,
        }
    }

    /// Builds the next `Data` datagram. The caller must have checked `room_bytes`.
    pub(super) fn send(&mut self, bytes: Bytes) -> Datagram {
        let offset = self.sent;
        self.sent += bytes.len() as u64;
        Datagram::Data { offset, bytes }
    }

    /// Removes and returns the next bytes for the reader. The result is empty if no bytes are buffered.
    pub(super) fn arrived(&mut self) -> Bytes {
        let bytes = self.arrived.len().min(DATA_BYTES_MAX);
        self.arrived.split_to(bytes).freeze()
    }

    /// Counts bytes that were passed to the reader. Returns whether `Taken` is due.
    pub(super) const fn passed(&mut self, bytes: usize) -> bool {
        self.taken += bytes as u64;
        self.taken - self.reported >= TAKEN_EVERY_BYTES
    }

    /// Returns the next `Taken`. `None`: the stream has ended.
    pub(super) fn report(&mut self) -> Option<Datagram> {
        self.end.is_none().then(|| {
            self.reported = self.taken;
            Datagram::Taken(self.taken)
        })
    }
}
