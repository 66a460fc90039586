//! Packed batches: the events of a batch as their author encoded them, which a replica decodes only on demand.

use dhlrs_clock::Dot;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use triomphe::Arc;

use crate::run::SIGNATURE_BYTES;
use crate::run::cursor::Cursor;
use crate::run::dictionary::Dictionary;
use crate::{Event, EventId, FeedId, RUN_BYTES_MAX, RunError, RunHeader, StoreId};

/// The events of a batch, without their ids: about 8 bytes for a small event.
///
/// Unlike [`PackedEvents`](crate::PackedEvents), a packed batch needs no second encoding, but each read hashes all its
/// events again. The caller must ensure the integrity of stored bytes. Cloning copies only a pointer.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct PackedRun(Arc<Encoded>);

#[derive(PartialEq, Eq, Debug, Serialize, Deserialize)]
struct Encoded {
    feed: FeedId,
    header: RunHeader,
    /// The initial hash for the chain of event ids.
    opening: EventId,
    bodies: Bodies,
}

/// The encoded events: the end of a buffer, which may hold the whole signed batch.
#[derive(Debug, Eq)]
struct Bodies {
    buffer: std::sync::Arc<[u8]>,
    start: usize,
}

impl PackedRun {
    pub(crate) fn new(feed: FeedId, header: RunHeader, opening: EventId, bodies: &[u8]) -> Self {
        Self(Arc::new(Encoded {
            feed,
            header,
            opening,
            bodies: Bodies::copy_of(bodies),
        }))
    }

    /// Refers to the events in `signed`, without a copy. The arguments are those of [`Run::read_own`](crate::Run::read_own).
    /// `None`: the header is invalid.
    #[doc(hidden)]
    #[must_use]
    pub fn within(
        store: &StoreId,
        feed: FeedId,
        prev: &EventId,
        signed: &std::sync::Arc<[u8]>,
    ) -> Option<Self> {
        let mut from = Cursor::new(signed);
        let header = RunHeader::take(&mut from).ok()?;
        from.array::<SIGNATURE_BYTES>().ok()?;
        Some(Self(Arc::new(Encoded {
            feed,
            header,
            opening: header.opening(store, &feed, prev),
            bodies: Bodies {
                buffer: signed.clone(),
                start: from.at(),
            },
        })))
    }

    /// Whether both are clones of one value.
    #[doc(hidden)]
    #[must_use]
    pub fn is_clone_of(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// The feed.
    #[must_use]
    pub fn feed(&self) -> &FeedId {
        &self.0.feed
    }

    /// Returns the range of the events' sequence numbers.
    #[must_use]
    pub fn numbers(&self) -> core::ops::Range<u64> {
        let RunHeader { first, count, .. } = self.0.header;
        first..first.saturating_add(u64::from(count))
    }

    /// The sequence number of the newest control record that the author had applied; 0 in a store without a root key.
    #[must_use]
    pub fn control(&self) -> u64 {
        self.0.header.control
    }

    /// The size of the encoded events.
    #[must_use]
    pub fn bytes_len(&self) -> usize {
        self.0.bodies.bytes().len()
    }

    /// Decodes the events with their ids. Never panics, and uses memory proportional to the encoded size.
    ///
    /// # Errors
    ///
    /// When the bytes are damaged.
    pub fn unpack(&self) -> Result<Vec<(Event, EventId)>, RunError> {
        let run = &*self.0;
        let mut from = Cursor::new(run.bodies.bytes());
        decode_events(&run.feed, &run.header, run.opening, &mut from)
    }
}

impl Bodies {
    fn copy_of(bytes: &[u8]) -> Self {
        Self {
            buffer: bytes.into(),
            start: 0,
        }
    }

    fn bytes(&self) -> &[u8] {
        self.buffer.get(self.start..).unwrap_or_default()
    }
}

impl PartialEq for Bodies {
    fn eq(&self, other: &Self) -> bool {
        self.bytes() == other.bytes()
    }
}

impl Serialize for Bodies {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_bytes(self.bytes())
    }
}

impl<'de> Deserialize<'de> for Bodies {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        dhlrs_codec::bounded_bytes::<_, RUN_BYTES_MAX>(from).map(|bytes| Self::copy_of(&bytes))
    }
}

/// Decodes the events of a batch, which must fill the rest of the bytes. Their ids start from `opening`.
pub(crate) fn decode_events(
    feed: &FeedId,
    header: &RunHeader,
    opening: EventId,
    from: &mut Cursor<'_>,
) -> Result<Vec<(Event, EventId)>, RunError> {
    let mut dictionary = Dictionary::new(header.wall(), 0);
    let mut id = opening;
    let mut events = Vec::with_capacity(usize::from(header.count).min(from.rest().len()));
    for seq in header.first..=header.last() {
        let at = from.at();
        let event = dictionary.decode(from, Dot::new(*feed, seq), header.control)?;
        id = id.followed_by(from.since(at));
        events.push((event, id));
    }
    let is_whole = (events.iter().rev())
        .zip(0..)
        .all(|((event, _), after)| event.following <= after);
    match from.is_at_end() && is_whole {
        true => Ok(events),
        false => Err(from.malformed()),
    }
}
