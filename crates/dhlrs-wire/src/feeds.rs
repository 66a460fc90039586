//! A replica's report on its feeds.

use dhlrs_clock::Stamp;
use dhlrs_codec::bounded_vec;
use dhlrs_feed::{EventId, FeedId, StoreId};
use dhlrs_identity::PublicKey;
use dhlrs_path::NodeName;
use serde::{Deserialize, Serialize};

use crate::control::ControlStanding;
use crate::text;

/// The maximum number of feeds on one page.
pub const FEEDS_ROWS_MAX: usize = 1_024;
/// The maximum number of peers on one page.
pub const FEED_PEERS_MAX: usize = 1_024;

/// The state of one replica of a store, and a page of its feeds.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FeedsStatus {
    /// The store's id, which is equal in all replicas.
    pub store: StoreId,
    /// The feed that this replica writes to. `None` before the first write.
    pub own: Option<FeedId>,
    /// A hash of the state, identical on all replicas that have applied the same events.
    pub state_hash: [u8; 32],
    /// The total number of stored feeds.
    pub feeds: u64,
    /// The total number of stored events.
    pub events: u64,
    /// The number of drafts: local writes that were invalidated and have not yet been applied or dropped.
    pub drafts: u64,
    /// The size in bytes of the signed events that are buffered until earlier events arrive.
    pub pending_bytes: u64,
    /// Whether the replica has reached its feed limit, and accepts no new feeds.
    pub is_full: bool,
    /// How far the median clock is ahead of the local clock, in ms. `None`: the skew is acceptable.
    pub clock_ahead_ms: Option<i64>,
    /// The status of the replica with respect to the control log. `None`: the store has no root key.
    pub control: Option<ControlStanding>,
    /// The number of peer messages refused for any reason since startup.
    pub refused: u64,
    /// The feeds, sorted by id, at most [`FEEDS_ROWS_MAX`].
    #[serde(deserialize_with = "bounded_vec::<_, _, FEEDS_ROWS_MAX>")]
    pub rows: Vec<FeedRow>,
    /// The cursor for the next page: the feed of the last row. `None`: there are no more rows.
    pub next: Option<FeedId>,
    /// The neighbours that hold the store too, at most [`FEED_PEERS_MAX`].
    #[serde(deserialize_with = "bounded_vec::<_, _, FEED_PEERS_MAX>")]
    pub peers: Vec<FeedPeer>,
}

/// The state of one feed on a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedRow {
    /// The author and epoch of the feed.
    pub feed: FeedId,
    /// The number of events on disk, including local events that are not signed yet.
    pub held: u64,
    /// The number of events that have been processed: applied to the tree, or ignored as invalid.
    pub reduced: u64,
    /// The id of the last stored event.
    pub head: EventId,
    /// The greatest timestamp of the applied events.
    pub stamp: Stamp,
    /// The number of further events that a peer reports having.
    pub lag: u64,
    /// Whether the feed accepts more events.
    pub standing: FeedStanding,
    /// The number of events that are held back because their timestamps are in the future.
    pub future: u64,
    /// The number of invalid events, which have no effect.
    pub void: u64,
    /// The author's clock at its latest signature, in milliseconds since 1970, or 0 if nothing is signed yet.
    pub wall_ms: u64,
}

/// Whether a feed accepts more events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FeedStanding {
    /// The feed accepts more events.
    Open,
    /// The author has moved to a new feed.
    Closed,
    /// The feed has provably forked, because two writers used the author's key.
    Forked,
}

impl FeedStanding {
    /// The standing's name, as programs see it in JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Closed => "closed",
            Self::Forked => "forked",
        }
    }
}

/// A neighbour that holds the store too.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedPeer {
    /// The peer's node name.
    #[serde(with = "text")]
    pub node: NodeName,
    /// The peer's public key.
    pub key: PublicKey,
    /// Whether the peer has announced its events. Until then, the other fields have no meaning.
    pub is_known: bool,
    /// The number of events that the peer has reported and this replica lacks.
    pub ahead: u64,
    /// The number of events that this replica has and the peer has not reported.
    pub behind: u64,
}
