//! Runs: successive events of one feed that their author signed together. Replicas store and send a run unchanged.

#[cfg(feature = "sync")]
pub(crate) mod body;
pub(crate) mod cursor;
#[cfg(feature = "sync")]
pub(crate) mod dictionary;
pub(crate) mod error;
pub(crate) mod log_record;
#[cfg(feature = "sync")]
pub(crate) mod packed_events;
#[cfg(feature = "sync")]
pub(crate) mod packed_run;
#[cfg(feature = "sync")]
pub(crate) mod writer;

use dhlrs_clock::{STAMP_WALL_MS_MAX, Stamp};
use dhlrs_identity::{Domain, Signature, Signer, Verifier};
use serde::{Deserialize, Serialize};

use crate::keyed_hash::Context;
use crate::run::cursor::{Cursor, put_varint};
#[cfg(feature = "sync")]
use crate::run::packed_run::decode_events;
use crate::{Event, EventId, FeedEnd, FeedId, RunError, StoreId, TRANSACTION_EVENTS_MAX};

/// The hard limit on the events in one batch. An author normally ends a batch at `RunLimits::events_max`, but never
/// splits a transaction.
pub const RUN_EVENTS_MAX: usize = TRANSACTION_EVENTS_MAX;
/// The hard limit on the size of one event batch, in bytes. An author normally ends a batch at `RunLimits::bytes_max`,
/// but never splits a transaction or an event.
pub const RUN_BYTES_MAX: usize = 576 * 1024;

const RUN: Domain = Domain::new("dhlrs 1 run");
static OPENING: Context = Context::new("dhlrs 1 run opening");
const FORMAT: u8 = 1;
const SIGNATURE_BYTES: usize = 64;

/// The header of an event batch.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct RunHeader {
    /// The sequence number of the batch's first event.
    pub first: u64,
    /// The wall-clock time of the first event's timestamp, in milliseconds.
    pub wall_ms: u64,
    /// The number of events; at least 1.
    pub count: u16,
    /// The sequence number of the newest control record that the author had applied when it made the events; 0 in a
    /// store without a root key.
    pub control: u64,
}

impl RunHeader {
    /// Decodes the header at the start of `bytes`. O(1).
    ///
    /// # Errors
    ///
    /// [`RunError`] when the bytes do not begin with a header, or the header exceeds a limit.
    pub fn peek(bytes: &[u8]) -> Result<Self, RunError> {
        Self::take(&mut Cursor::new(bytes))
    }

    /// Returns the sequence number of the batch's last event.
    #[must_use]
    pub fn last(&self) -> u64 {
        self.first
            .saturating_add(u64::from(self.count))
            .saturating_sub(1)
    }

    fn take(from: &mut Cursor<'_>) -> Result<Self, RunError> {
        if from.byte()? != FORMAT {
            return Err(from.malformed());
        }
        let (first, wall_ms, count) = (from.varint()?, from.varint()?, from.varint()?);
        if count > RUN_EVENTS_MAX as u64 {
            return Err(RunError::events(count));
        }
        let header = Self {
            first,
            wall_ms,
            count: u16::try_from(count).unwrap_or_default(),
            control: from.varint()?,
        };
        let has_end = first.checked_add(count).is_some();
        if first == 0 || count == 0 || wall_ms > STAMP_WALL_MS_MAX || !has_end {
            return Err(from.malformed());
        }
        Ok(header)
    }

    fn put(&self, bytes: &mut Vec<u8>) {
        bytes.push(FORMAT);
        put_varint(bytes, self.first);
        put_varint(bytes, self.wall_ms);
        put_varint(bytes, u64::from(self.count));
        put_varint(bytes, self.control);
    }

    pub(crate) fn wall(&self) -> Stamp {
        Stamp::new(self.wall_ms, 0).unwrap_or_default()
    }

    /// Returns the hash from which the batch's event ids are chained. The hash makes the ids specific to the store, the
    /// feed, the position in the feed, and the way the event bodies are decoded.
    pub(crate) fn opening(&self, store: &StoreId, feed: &FeedId, prev: &EventId) -> EventId {
        let hash = OPENING
            .hasher()
            .update(store.as_bytes())
            .update(feed.author.as_bytes())
            .update(&feed.epoch.number().to_le_bytes())
            .update(&feed.epoch.random().to_le_bytes())
            .update(prev.as_bytes())
            .update(&self.first.to_le_bytes())
            .update(&self.wall_ms.to_le_bytes())
            .update(&self.control.to_le_bytes())
            .finalize();
        EventId::from_bytes(*hash.as_bytes())
    }
}

/// The author's signed statement that exactly this batch of events follows the event `prev` in the feed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RunClaim {
    /// The header.
    pub header: RunHeader,
    /// The id of the event before the batch; [`EventId::NONE`] if the batch is the feed's first.
    pub prev: EventId,
    /// The id of the batch's last event.
    pub last: EventId,
    /// The author's signature.
    pub signature: Signature,
}

impl RunClaim {
    pub(crate) fn sign(
        (store, feed): (&StoreId, &FeedId),
        control_head: &EventId,
        header: RunHeader,
        (prev, last): (EventId, EventId),
        signer: &dyn Signer,
    ) -> Self {
        let mut claim = Self {
            header,
            prev,
            last,
            signature: Signature::from_bytes([0; SIGNATURE_BYTES]),
        };
        claim.signature = signer.sign(&RUN, &claim.message(store, feed, control_head));
        claim
    }

    /// Checks the signature.
    ///
    /// `control_head` is the id of the control record that the header refers to, or [`EventId::NONE`] in a store
    /// without a root key.
    ///
    /// # Errors
    ///
    /// [`BadSignature`](crate::RunErrorKind::BadSignature) when the author did not sign the claim for this store, feed and
    /// control record.
    pub fn verify(
        &self,
        store: &StoreId,
        feed: &FeedId,
        control_head: &EventId,
        verifier: &dyn Verifier,
    ) -> Result<(), RunError> {
        let message = self.message(store, feed, control_head);
        verifier
            .verify(&feed.author, &RUN, &message, &self.signature)
            .map_err(RunError::signature)
    }

    /// The end of the feed after this event batch.
    #[must_use]
    pub fn end(&self) -> FeedEnd {
        FeedEnd {
            seq: self.header.last(),
            id: self.last,
        }
    }

    /// Whether the two claims contradict each other. An author signs each event only once, in a single event batch.
    #[must_use]
    pub fn contradicts(&self, other: &Self) -> bool {
        let (low, high) = match self.header.first <= other.header.first {
            true => (self, other),
            false => (other, self),
        };
        let (low_last, high_first) = (low.header.last(), high.header.first);
        if low_last >= high_first {
            return (low.header, low.prev, low.last) != (high.header, high.prev, high.last);
        }
        low_last + 1 == high_first && low.last != high.prev
    }

    /// Whether the claim contradicts an event batch that is known only by its boundaries: the batch starts after
    /// `before` and ends at `end`.
    pub(crate) fn contradicts_ends(&self, before: &FeedEnd, end: &FeedEnd) -> bool {
        let (first, last) = (self.header.first, self.header.last());
        if end.seq < first {
            return end.seq + 1 == first && end.id != self.prev;
        }
        if last <= before.seq {
            return last == before.seq && self.last != before.id;
        }
        (before.seq + 1, before.id, *end) != (first, self.prev, self.end())
    }

    fn message(&self, store: &StoreId, feed: &FeedId, control_head: &EventId) -> Vec<u8> {
        let mut message = Vec::with_capacity(256);
        message.extend_from_slice(store.as_bytes());
        message.extend_from_slice(feed.author.as_bytes());
        message.extend_from_slice(&feed.epoch.number().to_le_bytes());
        message.extend_from_slice(&feed.epoch.random().to_le_bytes());
        message.extend_from_slice(control_head.as_bytes());
        message.extend_from_slice(self.prev.as_bytes());
        message.extend_from_slice(self.last.as_bytes());
        self.header.put(&mut message);
        message
    }
}

/// A signed batch of consecutive events of one feed. This replica either wrote the batch or verified its signature.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Run {
    feed: FeedId,
    claim: RunClaim,
    // Invariant: the claim covers exactly these bytes.
    bytes: Vec<u8>,
}

impl Run {
    /// Decodes and verifies an event batch that follows `prev` in the feed. Returns the batch with its events and their
    /// ids.
    ///
    /// Never panics. Uses at most 32 times the input size plus 1 MiB of memory, and time proportional to the input.
    ///
    /// # Errors
    ///
    /// [`RunError`] when any part of the event batch is invalid. The whole batch is then rejected.
    #[cfg(feature = "sync")]
    pub fn read(
        store: &StoreId,
        feed: &FeedId,
        prev: &EventId,
        control_head: &EventId,
        bytes: &[u8],
        verifier: &dyn Verifier,
    ) -> Result<(Self, Vec<(Event, EventId)>), RunError> {
        let (run, events) = Self::read_own(store, feed, prev, bytes)?;
        (run.claim).verify(store, feed, control_head, verifier)?;
        Ok((run, events))
    }

    /// Decodes an event batch from this replica's storage. The signature was verified before storing, and is not
    /// verified again.
    ///
    /// # Errors
    ///
    /// The errors of [`Run::read`], except that an invalid signature is not detected.
    #[cfg(feature = "sync")]
    pub fn read_own(
        store: &StoreId,
        feed: &FeedId,
        prev: &EventId,
        bytes: &[u8],
    ) -> Result<(Self, Vec<(Event, EventId)>), RunError> {
        if bytes.len() > RUN_BYTES_MAX {
            return Err(RunError::bytes(bytes.len()));
        }
        let mut from = Cursor::new(bytes);
        let header = RunHeader::take(&mut from)?;
        let signature = Signature::from_bytes(from.array()?);
        let opening = header.opening(store, feed, prev);
        let events = decode_events(feed, &header, opening, &mut from)?;
        let claim = RunClaim {
            header,
            prev: *prev,
            last: events.last().map_or(opening, |(_, id)| *id),
            signature,
        };
        let run = Self {
            feed: *feed,
            claim,
            bytes: bytes.to_vec(),
        };
        Ok((run, events))
    }

    pub(crate) fn seal(feed: FeedId, claim: RunClaim, bodies: &[u8]) -> Self {
        let mut bytes = Vec::with_capacity(bodies.len() + 96);
        claim.header.put(&mut bytes);
        bytes.extend_from_slice(claim.signature.as_bytes());
        bytes.extend_from_slice(bodies);
        Self { feed, claim, bytes }
    }

    /// The feed.
    #[must_use]
    pub const fn feed(&self) -> &FeedId {
        &self.feed
    }

    /// The statement about this batch that the author signed.
    #[must_use]
    pub const fn claim(&self) -> &RunClaim {
        &self.claim
    }

    /// The encoded event batch, as it is sent and stored.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The encoded event batch, as it is sent and stored.
    #[must_use]
    pub fn into_bytes(self) -> Vec<u8> {
        self.bytes
    }
}
