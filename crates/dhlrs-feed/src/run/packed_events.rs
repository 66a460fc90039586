//! Packed events: a compact segment of a feed that a replica stores locally, and decodes only on demand.

use dhlrs_clock::{Dot, Stamp};
use serde::{Deserialize, Serialize};
use triomphe::Arc;

use crate::event::DEPS_MAX;
use crate::run::body::kind;
use crate::run::cursor::{Cursor, put_varint};
use crate::run::dictionary::Dictionary;
use crate::{Event, EventId, FeedId, RunError};

/// The maximum size in bytes of each of the two byte arrays of a `Piece`.
const PIECE_BYTES_MAX: usize = 1 << 30;
/// The encoded size in bytes of an id, a timestamp and a small control record number.
const PLACE_BYTES_MIN: usize = 41;

/// Successive events of one feed, with their ids: about 50 bytes each, 32 of which are the id.
///
/// The caller must ensure the integrity of stored bytes, because neither signatures nor hashes are verified. Cloning
/// copies only a pointer.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct PackedEvents(Arc<Piece>);

#[derive(PartialEq, Eq, Debug, Serialize, Deserialize)]
struct Piece {
    feed: FeedId,
    first: u64,
    count: u32,
    /// The id, timestamp and control number of each event.
    #[serde(
        serialize_with = "dhlrs_codec::as_bytes",
        deserialize_with = "dhlrs_codec::bounded_bytes::<_, PIECE_BYTES_MAX>"
    )]
    places: Vec<u8>,
    /// The dependencies, the number of following events and the payload of each event.
    #[serde(
        serialize_with = "dhlrs_codec::as_bytes",
        deserialize_with = "dhlrs_codec::bounded_bytes::<_, PIECE_BYTES_MAX>"
    )]
    bodies: Vec<u8>,
}

/// The parts of a packed event that are read without decoding its payload.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EventPlace {
    /// The event's id.
    pub id: EventId,
    /// The event's timestamp.
    pub stamp: Stamp,
    /// The sequence number of the newest control record that the event's author had applied; 0 in a store without a
    /// root key.
    pub control: u64,
}

impl PackedEvents {
    /// Packs events, or returns `None` if `events` is empty. The events must be consecutive in one feed, because only
    /// the first event's feed and sequence number are stored.
    ///
    /// # Errors
    ///
    /// When [`unpack`](Self::unpack) would reject an event. Events that came from a batch are always accepted.
    pub fn pack(events: &[(Event, EventId)]) -> Result<Option<Self>, RunError> {
        let Some(((first, _), (_, last))) = events.first().zip(events.last()) else {
            return Ok(None);
        };
        // An author who knew the seed could choose colliding strings. The last event id depends on the strings, so it
        // cannot be known before they are chosen.
        let &[a, b, c, d, e, f, g, h, ..] = last.as_bytes();
        let mut named = Dictionary::new(Stamp::ZERO, u64::from_le_bytes([a, b, c, d, e, f, g, h]));
        let mut places = Vec::with_capacity(events.len() * PLACE_BYTES_MIN);
        let mut bodies = Vec::with_capacity(places.capacity());
        for (event, id) in events {
            event.check().map_err(RunError::event)?;
            places.extend_from_slice(id.as_bytes());
            places.extend_from_slice(&event.stamp.to_bits().to_le_bytes());
            put_varint(&mut places, event.control);
            put_varint(&mut bodies, event.deps.len() as u64);
            (event.deps.iter()).for_each(|dep| named.put_dep(dep, &mut bodies));
            put_varint(&mut bodies, u64::from(event.following));
            bodies.push(kind(&event.payload));
            named.put_payload(&event.payload, &mut bodies)?;
        }
        places.shrink_to_fit();
        bodies.shrink_to_fit();
        Ok(Some(Self(Arc::new(Piece {
            feed: first.dot.feed,
            first: first.dot.seq,
            count: u32::try_from(events.len()).unwrap_or(u32::MAX),
            places,
            bodies,
        }))))
    }

    /// The feed.
    #[must_use]
    pub fn feed(&self) -> &FeedId {
        &self.0.feed
    }

    /// Returns the range of the events' sequence numbers.
    #[must_use]
    pub fn numbers(&self) -> core::ops::Range<u64> {
        let first = self.0.first;
        first..first.saturating_add(u64::from(self.0.count))
    }

    /// The id, timestamp and control number of each event. Yields fewer items than there are events if the bytes are
    /// damaged.
    pub fn places(&self) -> impl Iterator<Item = EventPlace> + '_ {
        let mut from = Cursor::new(&self.0.places);
        self.numbers().map_while(move |_| {
            Some(EventPlace {
                id: EventId::from_bytes(from.array().ok()?),
                stamp: Stamp::from_bits(u64::from_le_bytes(from.array().ok()?)),
                control: from.varint().ok()?,
            })
        })
    }

    /// Decodes the events. Never panics, and uses memory proportional to the encoded size.
    ///
    /// # Errors
    ///
    /// When the bytes are damaged.
    pub fn unpack(&self) -> Result<Vec<(Event, EventId)>, RunError> {
        let mut named = Dictionary::new(Stamp::ZERO, 0);
        let mut from = Cursor::new(&self.0.bodies);
        let mut events = Vec::new();
        for (seq, place) in self.numbers().zip(self.places()) {
            let count = from.length()?;
            if count > DEPS_MAX {
                return Err(from.malformed());
            }
            let mut deps = Vec::new();
            for _ in 0..count {
                deps.push(named.take_dep(&mut from)?);
            }
            let following = u16::try_from(from.varint()?).map_err(|_| from.malformed())?;
            let kind = from.byte()?;
            let event = Event {
                dot: Dot::new(self.0.feed, seq),
                stamp: place.stamp,
                control: place.control,
                deps,
                following,
                payload: named.take_payload(kind, &mut from)?,
            };
            event.check().map_err(RunError::event)?;
            events.push((event, place.id));
        }
        match from.is_at_end() && events.len() == self.0.count as usize {
            true => Ok(events),
            false => Err(from.malformed()),
        }
    }
}
