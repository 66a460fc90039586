//! The content of a checkpoint: the state that replaying the log up to a commit group would produce. The module
//! `checkpoint` decides when a checkpoint is due.
//!
//! Taking an image costs `O(1)` for the tree and `O(sessions + keys)`. The image is encoded in chunks while it is
//! written. Overlays exist in this process only, and are left out.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use dhlrs_bag::{Attributes, ImageCounters, ImageRow, Name, NodeId, Snapshot, Value};
use dhlrs_codec as codec;
use dhlrs_wire::Incarnation;
use dhlrs_wire::access::ClusterRights;
use serde::{Deserialize, Serialize};

use crate::durable::checkpoint::Schedule;
use crate::durable::cursor::{ForwardCursor, ForwardId, TopicCursor};
use crate::durable::deadline::Deadline;
use crate::durable::entry::{push_piece, split_piece};
use crate::durable::lineage::Lineage;
use crate::durable::mirror::{MirrorOptions, Mirrored};
use crate::durable::replica::ReplicaPart;
use crate::durable::rules::{Progress, RuleOptions};
use crate::durable::session::{KeyedWrite, SessionId, SessionImage, StoredKey};
use crate::durable::watches::WatchesImage;
use crate::error::{StoreError, StoreErrorKind};

#[cfg(feature = "replicated")]
use crate::durable::replica_image::ReplicaImage;

/// The size in bytes at which a chunk is closed. The chunk's last part may extend beyond this size.
const CHUNK_BYTES: usize = 256 << 10;
/// The maximum size of a chunk in bytes. This leaves room for one more part, such as a session with all its answers.
pub(crate) const CHUNK_BYTES_MAX: usize = 4 << 20;

/// A snapshot of a store after one commit group, to be written as a checkpoint.
#[derive(Debug)]
pub struct Image {
    pub revision: u64,
    /// The time of the last write, in ms since 1970. `None`: it is unknown.
    pub written_ms: Option<u64>,
    pub incarnation: Incarnation,
    pub lineage: Lineage,
    pub sessions: Vec<SessionImage>,
    /// The sessions that were open at a power cut.
    pub interrupted: Vec<SessionId>,
    pub keys: Vec<Arc<StoredKey>>,
    pub forwards: BTreeMap<ForwardId, ForwardCursor>,
    pub topics: BTreeMap<ForwardId, TopicCursor>,
    pub materialised: Vec<NodeId>,
    /// The expiry deadlines. `None`: the store has never had a deadline.
    pub deadlines: Option<Vec<(NodeId, Deadline)>>,
    pub rights: Arc<ClusterRights>,
    pub tree: Snapshot,
    pub kind: KindImage,
    pub encoded_bytes: ImageBytes,
    pub role: CheckpointRole,
    /// The replay window. `None`: the checkpoint is not self-contained.
    pub watches: Option<WatchesImage>,
}

/// The role of a checkpoint in its log. The default is a routine checkpoint that is not self-contained.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct CheckpointRole {
    pub is_self_contained: bool,
    /// The schedule of the routine checkpoints, which an extra checkpoint does not change. `None`: this checkpoint is
    /// routine.
    pub schedule: Option<Schedule>,
}

impl CheckpointRole {
    /// Reads the role from the first chunk of a checkpoint.
    #[must_use]
    pub fn of(first_chunk: &[u8]) -> Self {
        match parts(first_chunk).nth(1) {
            Some(Ok(Part::Role(role))) => role,
            _ => Self::default(),
        }
    }

    /// Whether no watch, backlog or rule needs the log before the checkpoint. A store starts from the newest such
    /// checkpoint, or else from the oldest checkpoint.
    #[must_use]
    pub const fn is_self_contained(self) -> bool {
        self.is_self_contained
    }

    /// Whether the checkpoint only shortens the next start. The next checkpoint replaces it, and the log is not pruned
    /// up to it.
    #[must_use]
    pub const fn is_extra(self) -> bool {
        self.schedule.is_some()
    }
}

/// The size of a snapshot. The encoding thread counts the bytes, and the store reads the total when encoding has
/// finished.
#[derive(Clone, Debug, Default)]
pub struct ImageBytes(Arc<AtomicUsize>);

impl ImageBytes {
    pub fn add(&self, bytes: usize) {
        self.0.fetch_add(bytes, Ordering::Relaxed);
    }

    pub fn get(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }
}

/// The part of an image that depends on the kind of the store.
#[derive(Debug)]
pub enum KindImage {
    Owned,
    #[cfg(feature = "replicated")]
    Replicated(Box<ReplicaImage>),
    RuleStore(RuleOptions, Option<Progress>),
    Mirror(MirrorOptions, Option<Mirrored>),
}

/// One item of an encoded image.
#[derive(Serialize, Deserialize)]
pub enum Part {
    Head {
        revision: u64,
        incarnation: Incarnation,
        counters: ImageCounters,
    },
    Session(SessionImage),
    Forward(ForwardId, ForwardCursor),
    Materialised(NodeId),
    Node(ImageRow),
    /// An attribute of the preceding node. Attributes are stored as separate parts if together they are too large for
    /// one part.
    Attribute(Name, Value),
    Replica(Box<ReplicaPart>),
    /// The progress of a publication's topic.
    Topic(ForwardId, TopicCursor),
    /// The options of the rules that produce the store's nodes.
    Rules(RuleOptions),
    /// How far the rules have processed their sources.
    RulesRead(Progress),
    /// The options of a mirror, and the source state that the mirror has copied.
    Mirror(MirrorOptions, Option<Mirrored>),
    Keyed(KeyedWrite),
    /// The store has had a deadline. An image may have this part twice.
    HadDeadlines,
    Deadline(NodeId, Deadline),
    /// This session was open at a power cut.
    Interrupted(SessionId),
    KeyedInSeries(StoredKey),
    Lineage(Box<Lineage>),
    /// The second part of an image, unless the role is the default.
    Role(CheckpointRole),
    /// A piece of the encoded replay window. These parts come last.
    Watches(
        #[serde(
            serialize_with = "dhlrs_codec::as_bytes",
            deserialize_with = "dhlrs_codec::bounded_bytes::<_, CHUNK_BYTES>"
        )]
        Vec<u8>,
    ),
    /// The time of the last write, in ms since 1970. It is in the first chunk.
    WrittenAt(u64),
    /// The store keeps the rights of a cluster. Their entries follow.
    Rights {
        version: u64,
        is_founded: bool,
    },
    RightsEntry(String),
}

impl Image {
    /// Leaves out the replay window, for a driver whose watches never resume after a restart.
    pub fn drop_window(&mut self) {
        self.watches = None;
        self.role.is_self_contained = false;
    }

    /// Returns the encoded image in chunks of at most 4 MiB.
    ///
    /// # Errors
    ///
    /// [`TooLarge`](StoreErrorKind::TooLarge) if a part does not fit a chunk. The limits of stores prevent this error.
    pub fn chunks(&self) -> impl Iterator<Item = Result<Vec<u8>, StoreError>> + '_ {
        let head = Part::Head {
            revision: self.revision,
            incarnation: self.incarnation,
            counters: self.tree.image_counters(),
        };
        let sessions = self.sessions.iter().cloned().map(Part::Session);
        let forwards = self
            .forwards
            .iter()
            .map(|(id, cursor)| Part::Forward(*id, *cursor));
        let topics = self.topics.iter();
        let topics = topics.map(|(id, cursor)| Part::Topic(*id, cursor.clone()));
        let materialised = self.materialised.iter().copied().map(Part::Materialised);
        let mut replica: Box<dyn Iterator<Item = Result<ReplicaPart, StoreError>>> =
            Box::new(std::iter::empty());
        let of_kind = match &self.kind {
            KindImage::Owned => [None, None],
            #[cfg(feature = "replicated")]
            KindImage::Replicated(image) => {
                replica = Box::new(image.parts());
                [None, None]
            }
            KindImage::RuleStore(options, progress) => [
                Some(Part::Rules(options.clone())),
                progress.clone().map(Part::RulesRead),
            ],
            KindImage::Mirror(options, mirrored) => {
                [Some(Part::Mirror(options.clone(), *mirrored)), None]
            }
        };
        let deadlines = self
            .deadlines
            .iter()
            .flatten()
            .filter(|(id, _)| self.tree.node_by_id(*id).is_some());
        let rights = (self.rights.version > 0).then_some(Part::Rights {
            version: self.rights.version,
            is_founded: self.rights.is_founded,
        });
        let entries = self.rights.entries.iter();
        let nodes = self.tree.image().flat_map(row_parts);
        let replica = replica.map(|part| part.map(|part| Part::Replica(Box::new(part))));
        let has_role = self.role.is_self_contained || self.role.is_extra();
        let watches = self.watches.iter().flat_map(|watches| {
            let (bytes, error) = match watches.encode() {
                Ok(bytes) => (bytes, None),
                Err(error) => (Vec::new(), Some(Err(error))),
            };
            let starts = (0..bytes.len()).step_by(CHUNK_BYTES);
            let piece =
                move |start: usize| bytes[start..bytes.len().min(start + CHUNK_BYTES)].to_vec();
            starts.map(piece).map(Part::Watches).map(Ok).chain(error)
        });
        let mut parts = std::iter::once(head)
            .chain(has_role.then_some(Part::Role(self.role)))
            .chain(self.written_ms.map(Part::WrittenAt))
            .chain([Part::Lineage(Box::new(self.lineage.clone()))])
            .chain(sessions)
            .chain(self.interrupted.iter().copied().map(Part::Interrupted))
            .chain(self.keys.iter().map(|key| match key.series {
                Some(_) => Part::KeyedInSeries(StoredKey::clone(key)),
                None => Part::Keyed(key.write.clone()),
            }))
            .chain(forwards)
            .chain(topics)
            .chain(of_kind.into_iter().flatten())
            .chain(materialised)
            .chain(self.deadlines.as_ref().map(|_| Part::HadDeadlines))
            .chain(deadlines.map(|(id, deadline)| Part::Deadline(*id, *deadline)))
            .chain(rights)
            .chain(entries.map(|entry| Part::RightsEntry(entry.to_string())))
            .chain(nodes)
            .map(Ok)
            .chain(replica)
            .chain(watches);
        std::iter::from_fn(move || {
            let mut chunk = Vec::new();
            for part in parts.by_ref() {
                let encoded = part.and_then(|part| {
                    codec::encode(&part, CHUNK_BYTES_MAX / 2).map_err(|error| {
                        let kind = StoreErrorKind::TooLarge;
                        StoreError::with_source(kind, "checkpoint part", error)
                    })
                });
                let bytes = match encoded {
                    Ok(bytes) => bytes,
                    Err(error) => return Some(Err(error)),
                };
                push_piece(&mut chunk, &bytes);
                if chunk.len() >= CHUNK_BYTES {
                    break;
                }
            }
            self.encoded_bytes.add(chunk.len());
            (!chunk.is_empty()).then_some(Ok(chunk))
        })
    }
}

/// Returns the parts for a row. Concurrent writes of several replicas may give a node more attributes than one replica
/// could write, so large attribute sets are split into separate parts.
fn row_parts(mut row: ImageRow) -> impl Iterator<Item = Part> {
    let mut apart = Attributes::new();
    if row.attributes.encoded_bytes() > CHUNK_BYTES_MAX / 8 {
        std::mem::swap(&mut row.attributes, &mut apart);
    }
    let apart = apart
        .into_iter()
        .map(|(name, value)| Part::Attribute(name, value));
    std::iter::once(Part::Node(row)).chain(apart)
}

/// Decodes the parts of a chunk. A truncated part ends the iterator; an invalid part does not.
pub fn parts(chunk: &[u8]) -> impl Iterator<Item = Result<Part, StoreError>> + '_ {
    let mut rest = chunk;
    std::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        let Some((part, after)) = split_piece(std::mem::take(&mut rest)) else {
            let what = "a checkpoint part is truncated";
            return Some(Err(StoreError::new(StoreErrorKind::Corrupt, what)));
        };
        rest = after;
        Some(codec::decode(part, CHUNK_BYTES_MAX).map_err(|error| {
            StoreError::with_source(StoreErrorKind::Corrupt, "checkpoint part", error)
        }))
    })
}
