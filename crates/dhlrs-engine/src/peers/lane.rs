//! A lane: the queue of blob pieces that wait to be sent to one neighbour.
//!
//! A link keeps the order of its messages, so a change waits for everything that was sent before it. The lane therefore
//! keeps only about two seconds of pieces in flight. The lane estimates the link's speed from the neighbour's answers,
//! whatever the transport is.

use std::collections::VecDeque;

use dhlrs_wire::{PieceKey, SliceMessage};

/// The target transmission time in ms for the bytes in flight.
const FLIGHT_MS: u64 = 2_000;
/// The initial and minimum window size in bytes. With its headers, a slice of this size fills five packets of a radio.
const WINDOW_BYTES_MIN: usize = 2 << 10;
const WINDOW_BYTES_MAX: usize = 4 << 20;
/// The factor by which one answer can widen the window.
const GROWTH_MAX: usize = 4;

/// The request to which a piece belongs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PieceOf {
    /// An upload, identified by this process's request number.
    Request(u64),
    /// An answer, identified by the neighbour's request number.
    Reply(u64),
}

#[derive(Debug)]
pub(super) struct Lane {
    queue: VecDeque<Queued>,
    queued_bytes: usize,
    /// The slices without an answer, the oldest first.
    flight: VecDeque<Flight>,
    window_bytes: usize,
}

#[derive(Debug)]
struct Queued {
    of: PieceOf,
    head: Vec<u8>,
    piece: Vec<u8>,
    /// The key that identifies the piece. `None`: no slice has been sent yet.
    key: Option<PieceKey>,
    /// The number of bytes of the piece that the neighbour has received.
    held_bytes: usize,
}

#[derive(Debug)]
struct Flight {
    sent_ms: u64,
    bytes: usize,
    /// The bytes in flight when this slice was sent, including the slice itself.
    load_bytes: usize,
}

impl Default for Lane {
    fn default() -> Self {
        Self {
            queue: VecDeque::new(),
            queued_bytes: 0,
            flight: VecDeque::new(),
            window_bytes: WINDOW_BYTES_MIN,
        }
    }
}

impl Lane {
    pub(super) const fn queued_bytes(&self) -> usize {
        self.queued_bytes
    }

    /// Returns the queued bytes that are not sent yet.
    pub(super) fn unsent_bytes(&self) -> usize {
        let begun = self.queue.front().filter(|first| first.key.is_some());
        let sent_bytes = begun.map_or(0, |first| first.held_bytes + self.flight_bytes());
        self.queued_bytes.saturating_sub(sent_bytes)
    }

    /// Queues a message whose last `piece_bytes` bytes are a blob piece.
    pub(super) fn push(&mut self, of: PieceOf, mut message: Vec<u8>, piece_bytes: usize) {
        self.queued_bytes += message.len();
        let head = message.drain(..message.len() - piece_bytes).collect();
        self.queue.push_back(Queued {
            of,
            head,
            piece: message,
            key: None,
            held_bytes: 0,
        });
    }

    /// Drops the piece of a cancelled request.
    pub(super) fn withdraw(&mut self, of: PieceOf) {
        if let Some(place) = self.queue.iter().position(|queued| queued.of == of) {
            self.take(place);
        }
    }

    /// Resets the speed estimate, because a new connection may use a different route.
    pub(super) const fn slow_down(&mut self) {
        self.window_bytes = WINDOW_BYTES_MIN;
    }

    /// Returns the next slice. `None`: no piece waits, or the window is full.
    pub(super) fn next(&mut self, now_ms: u64) -> Option<SliceMessage> {
        let flight_bytes = self.flight_bytes();
        let first = self.queue.front_mut()?;
        let fits_whole =
            first.key.is_none() && flight_bytes + first.piece.len() <= self.window_bytes;
        let (key, offset, head, bytes) = if fits_whole {
            let whole = self.take(0)?;
            (None, 0, whole.head, whole.piece)
        } else if self.flight.is_empty() {
            // Only one slice of a split piece is in flight at a time: its answer specifies where the next slice begins.
            let key = *first.key.get_or_insert_with(|| key_of(&first.piece));
            let end = first.piece.len().min(first.held_bytes + self.window_bytes);
            let head = if end == first.piece.len() {
                first.head.clone()
            } else {
                Vec::new()
            };
            (
                Some(key),
                first.held_bytes,
                head,
                first.piece[first.held_bytes..end].to_vec(),
            )
        } else {
            return None;
        };
        let size = head.len() + bytes.len();
        self.flight.push_back(Flight {
            sent_ms: now_ms,
            bytes: size,
            load_bytes: flight_bytes + size,
        });
        Some(SliceMessage::Slice {
            key,
            offset,
            head,
            bytes,
        })
    }

    /// Handles the answer to the oldest slice in flight.
    pub(super) fn answered(&mut self, now_ms: u64, held_bytes: Option<usize>) {
        let Some(flight) = self.flight.pop_front() else {
            return;
        };
        self.measure(flight.load_bytes, now_ms.saturating_sub(flight.sent_ms));
        let begun = self.queue.front_mut().filter(|first| first.key.is_some());
        match (begun, held_bytes) {
            (Some(first), Some(held_bytes)) => first.held_bytes = held_bytes.min(first.piece.len()),
            (Some(_), None) => drop(self.take(0)),
            (None, _) => {}
        }
    }

    fn measure(&mut self, bytes: usize, took_ms: u64) {
        let fitting =
            usize::try_from(bytes as u64 * FLIGHT_MS / took_ms.max(1)).unwrap_or(usize::MAX);
        let window_bytes = match took_ms <= FLIGHT_MS {
            // The round-trip time of a short slice is mostly latency, so it reveals no bandwidth limit.
            true => self.window_bytes.max(fitting.min(GROWTH_MAX * bytes)),
            false => fitting,
        };
        self.window_bytes = window_bytes.clamp(WINDOW_BYTES_MIN, WINDOW_BYTES_MAX);
    }

    fn flight_bytes(&self) -> usize {
        self.flight.iter().map(|flight| flight.bytes).sum()
    }

    fn take(&mut self, place: usize) -> Option<Queued> {
        let taken = self.queue.remove(place)?;
        self.queued_bytes -= taken.head.len() + taken.piece.len();
        Some(taken)
    }
}

fn key_of(piece: &[u8]) -> PieceKey {
    let mut key = PieceKey::default();
    blake3::Hasher::new()
        .update(piece)
        .finalize_xof()
        .fill(&mut key);
    key
}
