//! Packed events: a compact piece of a feed that a replica keeps for itself, and decodes only on demand.

use dhlrs_clock::{Dot, Stamp};
use serde::{Deserialize, Serialize};
use triomphe::Arc;

use crate::event::DEPS_MAX;
use crate::run::body::kind;
use crate::run::cursor::{Cursor, put_varint};
use crate::run::dictionary::Dictionary;
use crate::{Event, EventId, FeedId, RunError};

/// The most bytes of each of the two byte fields of a piece.
const PIECE_BYTES_MAX: usize = 1 << 30;
/// The bytes of an id, a stamp and a small control number.
const PLACE_BYTES_MIN: usize = 41;

/// Successive events of one feed, with their ids: about 50 bytes each, 32 of which are the id.
///
/// The caller makes sure that a stored piece comes back unchanged: neither signatures nor hashes are checked. A clone is a
/// pointer.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct PackedEvents(Arc<Piece>);

#[derive(PartialEq, Eq, Debug, Serialize, Deserialize)]
struct Piece {
    feed: FeedId,
    first: u64,
    count: u32,
    /// The id, stamp and control number of each event.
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
    /// Its id.
    pub id: EventId,
    /// Its stamp.
    pub stamp: Stamp,
    /// The number of the newest control record that its author had reduced; 0 in a store without a root.
    pub control: u64,
}

impl PackedEvents {
    /// Packs events; `None` if there are none. They must be successive events of one feed, because only the name of the
    /// first is kept.
    ///
    /// # Errors
    ///
    /// When [`unpack`](Self::unpack) would refuse an event. It takes every event from a run.
    pub fn pack(events: &[(Event, EventId)]) -> Result<Option<Self>, RunError> {
        let Some(((first, _), (_, last))) = events.first().zip(events.last()) else {
            return Ok(None);
        };
        // An author that knew the seed could choose texts that collide. This id covers the texts, so it is not known before
        // them.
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

    /// The numbers of the events.
    #[must_use]
    pub fn numbers(&self) -> core::ops::Range<u64> {
        let first = self.0.first;
        first..first.saturating_add(u64::from(self.0.count))
    }

    /// The place of each event; fewer than there are events if the bytes are damaged.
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

    /// The events. Never panics; memory is in proportion to the bytes.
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
