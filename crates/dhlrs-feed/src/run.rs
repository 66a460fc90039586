//! Runs: successive events of one feed that their author signed together. Replicas store and send a run unchanged.

pub(crate) mod body;
pub(crate) mod cursor;
pub(crate) mod dictionary;
pub(crate) mod error;
pub(crate) mod packed_events;
pub(crate) mod packed_run;
pub(crate) mod writer;

use dhlrs_clock::{STAMP_WALL_MS_MAX, Stamp};
use dhlrs_identity::{Domain, Signature, Signer, Verifier};
use serde::{Deserialize, Serialize};

use crate::keyed_hash::Context;
use crate::run::cursor::{Cursor, put_varint};
use crate::run::packed_run::decode_events;
use crate::{Event, EventId, FeedEnd, FeedId, RunError, StoreId, TRANSACTION_EVENTS_MAX};

/// The most events of one run; an author cuts at `RunLimits::events_max`, unless a transaction is
/// longer.
pub const RUN_EVENTS_MAX: usize = TRANSACTION_EVENTS_MAX;
/// The most bytes of one run; an author cuts at `RunLimits::bytes_max`, unless a transaction or
/// one event is longer.
pub const RUN_BYTES_MAX: usize = 576 * 1024;

const RUN: Domain = Domain::new("dhlrs 1 run");
static OPENING: Context = Context::new("dhlrs 1 run opening");
const FORMAT: u8 = 1;
const SIGNATURE_BYTES: usize = 64;

/// The header of a run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct RunHeader {
    /// The number of its first event.
    pub first: u64,
    /// The wall-clock time of its first event's stamp, in milliseconds.
    pub wall_ms: u64,
    /// The number of events; at least 1.
    pub count: u16,
    /// The number of the newest control record that the author had reduced when it made the events; 0 in a store without a
    /// root.
    pub control: u64,
}

impl RunHeader {
    /// The header at the beginning of these bytes. O(1).
    ///
    /// # Errors
    ///
    /// [`RunError`] when the bytes do not begin with a header, or it breaks a limit.
    pub fn peek(bytes: &[u8]) -> Result<Self, RunError> {
        Self::take(&mut Cursor::new(bytes))
    }

    /// The number of its last event.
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

    /// The hash that the ids of the run's events start from. It binds them to one store, one feed, one place in it, and one
    /// way to decode the bodies.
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

/// The signed statement of a run's author: these events, and no others, follow this head of its feed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RunClaim {
    /// The header.
    pub header: RunHeader,
    /// The id of the event before the run; [`EventId::NONE`] if the run is the feed's first.
    pub prev: EventId,
    /// The id of its last event.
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
    /// `control_head` is the id of the control record with the header's number; [`EventId::NONE`] without a root.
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

    /// The end of the feed after this run.
    #[must_use]
    pub fn end(&self) -> FeedEnd {
        FeedEnd {
            seq: self.header.last(),
            id: self.last,
        }
    }

    /// Whether no feed can have both claims: an author signs each event once, in one run.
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

    /// Whether the claim contradicts a run of which only the ends are known: `before` is the end of the run before it, `end`
    /// its own.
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

/// A run whose signature was checked, or that was written here.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Run {
    feed: FeedId,
    claim: RunClaim,
    // Invariant: the bytes that the claim is about.
    bytes: Vec<u8>,
}

impl Run {
    /// Reads and checks a run that follows `prev` in the feed. Returns it with its events and their ids.
    ///
    /// Never panics; memory is at most 32 times the input and 1 MiB, time is in proportion to it.
    ///
    /// # Errors
    ///
    /// [`RunError`] when any part of the run is invalid; then none of its events counts.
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

    /// Reads a run that this replica checked before it stored it. The signature is not checked again.
    ///
    /// # Errors
    ///
    /// As [`Run::read`], except for an invalid signature.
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

    /// The claim that its author signed.
    #[must_use]
    pub const fn claim(&self) -> &RunClaim {
        &self.claim
    }

    /// The encoded run, as it is sent and stored.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The encoded run, as it is sent and stored.
    #[must_use]
    pub fn into_bytes(self) -> Vec<u8> {
        self.bytes
    }
}
