//! The encoded feed set in a checkpoint, so that startup does not have to read any event batches.

use dhlrs_identity::PublicKey;
use serde::{Deserialize, Serialize};

use crate::set::branch::Branch;
use crate::set::feed::Feed;
use crate::{
    CONTROL_IMAGE_BYTES_MAX, CloseProof, ControlError, ControlLog, EventError, FeedEnd, FeedId,
    FeedLimits, FeedSet, StoreId,
};

/// The maximum size in bytes of a feed set in a checkpoint: about 26 million event batches.
pub const FEED_IMAGE_BYTES_MAX: usize = 1024 * 1024 * 1024;

#[derive(Serialize, Deserialize)]
struct Row {
    feed: FeedId,
    ends: Vec<FeedEnd>,
    wall_ms: u64,
    close: Option<Box<CloseProof>>,
}

/// The feed set of a store with a root key.
#[derive(Serialize, Deserialize)]
struct RootedImage {
    #[serde(
        serialize_with = "dhlrs_codec::as_bytes",
        deserialize_with = "dhlrs_codec::bounded_bytes::<_, CONTROL_IMAGE_BYTES_MAX>"
    )]
    control: Vec<u8>,
    rows: Vec<(Row, Branch)>,
}

impl FeedSet {
    /// Encodes the set for a checkpoint, with about 40 bytes per event batch. Buffered out-of-order batches are left
    /// out: peers send them again.
    ///
    /// # Errors
    ///
    /// When the encoding exceeds [`FEED_IMAGE_BYTES_MAX`] bytes.
    pub fn image(&self) -> Result<Vec<u8>, EventError> {
        let rows = self.feeds.iter().map(|(feed, held)| row(feed, held));
        let bytes = match self.control() {
            None => dhlrs_codec::encode(&rows.collect::<Vec<_>>(), FEED_IMAGE_BYTES_MAX),
            Some(log) => {
                let branches = self.feeds.values().map(|held| held.branch.as_deref());
                let branches = branches.map(|branch| branch.cloned().unwrap_or_default());
                let image = RootedImage {
                    control: log.image()?,
                    rows: rows.zip(branches).collect(),
                };
                dhlrs_codec::encode(&image, FEED_IMAGE_BYTES_MAX)
            }
        };
        bytes.map_err(EventError::encode)
    }

    /// Decodes an [`image`](FeedSet::image) that this replica wrote. The caller must have verified its checksum.
    /// [`FeedSet::restore`] then adds the event batches that were stored since.
    ///
    /// # Errors
    ///
    /// When the bytes are not a valid image of a store without a root key.
    pub fn from_image(
        store: StoreId,
        limits: FeedLimits,
        bytes: &[u8],
    ) -> Result<Self, EventError> {
        let rows: Vec<Row> =
            dhlrs_codec::decode(bytes, FEED_IMAGE_BYTES_MAX).map_err(EventError::decode)?;
        let mut set = Self::new(store, limits);
        for row in rows {
            let close = row.close.as_deref();
            let is_below =
                (row.ends.last().zip(close)).is_none_or(|(end, proof)| end.seq <= proof.close_at());
            if !is_below {
                return Err(EventError::order());
            }
            let (feed, held) = held(row, None)?;
            set.feeds.insert(feed, held);
        }
        Ok(set)
    }

    /// Decodes an [`image`](FeedSet::image) of a store with the given root key. The caller must have verified the
    /// image's checksum. [`FeedSet::restore_record`] and [`FeedSet::restore`] then add the control records and event
    /// batches that were stored since.
    ///
    /// # Errors
    ///
    /// [`Malformed`](crate::ControlErrorKind::Malformed) when the bytes are not a valid image of a store with a root
    /// key.
    pub fn from_image_with_root(
        store: StoreId,
        root: PublicKey,
        limits: FeedLimits,
        bytes: &[u8],
    ) -> Result<Self, ControlError> {
        let malformed = |source| ControlError::malformed(0, source);
        let image: RootedImage = dhlrs_codec::decode(bytes, FEED_IMAGE_BYTES_MAX)
            .map_err(|source| malformed(EventError::decode(source)))?;
        let log = ControlLog::from_image(store, root, &image.control)?;
        let mut set = Self::with_root(log, limits);
        for (row, branch) in image.rows {
            if branch.spent.len() != row.ends.len() {
                return Err(malformed(EventError::order()));
            }
            let (feed, held) = held(row, Some(Box::new(branch))).map_err(malformed)?;
            set.feeds.insert(feed, held);
        }
        Ok(set)
    }
}

fn row(feed: &FeedId, held: &Feed) -> Row {
    Row {
        feed: *feed,
        ends: held.ends.clone(),
        wall_ms: held.wall_ms,
        close: held.close.clone(),
    }
}

fn held(row: Row, branch: Option<Box<Branch>>) -> Result<(FeedId, Feed), EventError> {
    let rises = |pair: &[FeedEnd]| matches!(pair, [a, b] if a.seq < b.seq);
    let is_of_feed = (row.close.as_ref()).is_none_or(|proof| *proof.feed() == row.feed);
    if !row.ends.windows(2).all(rises) || !is_of_feed {
        return Err(EventError::order());
    }
    let held = Feed {
        ends: row.ends,
        wall_ms: row.wall_ms,
        close: row.close,
        branch,
    };
    Ok((row.feed, held))
}
