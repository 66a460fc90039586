//! Events. An event records one change, its position in a feed, and which other events the author had seen.

pub(crate) mod error;
pub(crate) mod feed_id;
pub(crate) mod home_path;
pub(crate) mod id_map;
pub(crate) mod order_key;
pub(crate) mod record_fields;
pub(crate) mod store_id;
pub(crate) mod tree_op;

use core::fmt;

use dhlrs_bag::Text;
use dhlrs_clock::{Dot, Stamp};
use serde::{Deserialize, Serialize};

use crate::keyed_hash::Context;
use crate::{EventError, FeedId, TreeOp};

/// The maximum size in bytes of an encoded event.
pub const EVENT_BYTES_MAX: usize = 512 * 1024;
/// The maximum number of events of one transaction.
pub const TRANSACTION_EVENTS_MAX: usize = 20_480;
/// The maximum number of dependencies of one event.
pub const DEPS_MAX: usize = 16_384;
/// The maximum number of bytes in a [`Payload::Other`].
pub const OTHER_PAYLOAD_BYTES_MAX: usize = 256 * 1024;

/// Identifies an event by its feed and its sequence number, starting at 1.
pub type EventDot = Dot<FeedId>;

/// One event of a feed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Event {
    /// The event's feed and sequence number.
    pub dot: EventDot,
    /// The time at which the event was created, according to its author's clock.
    pub stamp: Stamp,
    /// The sequence number of the newest control record that the event's author had applied; 0 in a store without a
    /// root key.
    pub control: u64,
    /// The event's dependencies: the latest event of each other feed, as the author saw it. Feeds that are unchanged
    /// since the author's previous event are omitted.
    #[serde(deserialize_with = "dhlrs_codec::bounded_vec::<_, _, DEPS_MAX>")]
    pub deps: Vec<Dep>,
    /// The number of later events in the same transaction. Less than [`TRANSACTION_EVENTS_MAX`].
    pub following: u16,
    /// The change.
    pub payload: Payload,
}

impl Event {
    /// Encodes the event.
    ///
    /// # Errors
    ///
    /// When the event exceeds a limit or its dependencies are out of order; see
    /// [`EventErrorKind`](crate::EventErrorKind).
    pub fn encode(&self) -> Result<Vec<u8>, EventError> {
        self.check()?;
        dhlrs_codec::encode(self, EVENT_BYTES_MAX).map_err(EventError::encode)
    }

    /// Decodes an event. Never panics; memory and time are in proportion to the input.
    ///
    /// # Errors
    ///
    /// When the bytes are not a valid event, or the event exceeds a limit; see
    /// [`EventErrorKind`](crate::EventErrorKind).
    pub fn decode(bytes: &[u8]) -> Result<Self, EventError> {
        let event: Self =
            dhlrs_codec::decode(bytes, EVENT_BYTES_MAX).map_err(EventError::decode)?;
        event.check()?;
        Ok(event)
    }

    /// Returns the timestamp under which a history lists the first of the event's [parts](TreeOp::parts). The parts have
    /// consecutive timestamps, and the last has that of the event.
    #[must_use]
    pub fn first_stamp(&self) -> Stamp {
        let earlier = self.payload.part_count() as u64 - 1;
        Stamp::from_bits(self.stamp.to_bits().saturating_sub(earlier))
    }

    pub(crate) fn check(&self) -> Result<(), EventError> {
        if usize::from(self.following) >= TRANSACTION_EVENTS_MAX {
            return Err(EventError::transaction(self.following));
        }
        if self.deps.len() > DEPS_MAX {
            return Err(EventError::deps(self.deps.len()));
        }
        // Dependencies are sorted, at most one for each feed, so that an event has exactly one encoding.
        let rises = |pair: &[Dep]| matches!(pair, [a, b] if a.dot.feed < b.dot.feed);
        let is_other = |dep: &Dep| dep.dot.feed != self.dot.feed && dep.dot.seq > 0;
        if !self.deps.windows(2).all(rises) || !self.deps.iter().all(is_other) || self.dot.seq == 0
        {
            return Err(EventError::order());
        }
        Ok(())
    }
}

/// A dependency: the head of another feed, as the author had seen it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Dep {
    /// The feed and sequence number of the event that is depended on.
    pub dot: EventDot,
    /// The event's id, which identifies the branch if the feed has forked.
    pub id: EventId,
}

/// A position in a feed, directly after a given event. It identifies the whole feed up to that event.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct FeedEnd {
    /// The number of events before this position; 0 at the beginning of the feed.
    pub seq: u64,
    /// The id of the last event; [`EventId::NONE`] at the beginning of the feed.
    pub id: EventId,
}

/// The hash of an event, chained to its predecessor so that it covers the whole feed up to that event.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub struct EventId(#[serde(deserialize_with = "dhlrs_codec::array")] [u8; 32]);

static CHAIN: Context = Context::new("dhlrs 1 event id");

impl EventId {
    /// The id that precedes the first event of a feed.
    pub const NONE: Self = Self([0; 32]);

    /// Computes the id of the next event in the chain, given that event's bytes.
    #[must_use]
    pub fn followed_by(&self, event: &[u8]) -> Self {
        let hash = CHAIN.hash(&self.0, event);
        Self(*hash.as_bytes())
    }

    /// Creates an id from its raw bytes.
    #[must_use]
    pub const fn from_bytes(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// Returns the raw bytes of the id.
    #[must_use]
    pub const fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

impl fmt::Debug for EventId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let &[a, b, c, d, ..] = &self.0;
        write!(f, "{a:02x}{b:02x}{c:02x}{d:02x}")
    }
}

/// The change that an event makes.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Payload {
    /// An acknowledgement that changes no data. Its dependencies state which events the author has seen.
    Seen,
    /// A change of the tree.
    Tree(TreeOp),
    /// Data for a custom reducer. Replicas without that reducer still store and relay the event.
    Other {
        /// The name of the reducer.
        #[serde(with = "kind")]
        kind: Text,
        /// The data, in the reducer's own format.
        #[serde(
            serialize_with = "dhlrs_codec::as_bytes",
            deserialize_with = "dhlrs_codec::bounded_bytes::<_, OTHER_PAYLOAD_BYTES_MAX>"
        )]
        bytes: Vec<u8>,
    },
}

impl Payload {
    /// The number of [parts](TreeOp::parts); 1 if the payload is no tree operation.
    #[must_use]
    pub fn part_count(&self) -> usize {
        match self {
            Self::Tree(op) => op.part_count(),
            _ => 1,
        }
    }
}

mod kind {
    //! A kind has the same length limit as a label.

    use dhlrs_bag::Text;
    use dhlrs_path::LABEL_BYTES_MAX;
    use serde::{Deserializer, Serializer};

    pub(super) fn serialize<S: Serializer>(kind: &Text, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(kind)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Text, D::Error> {
        dhlrs_codec::bounded_string::<_, LABEL_BYTES_MAX>(deserializer).map(Text::from)
    }
}
