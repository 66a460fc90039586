//! The content of a checkpoint: the state that replaying the log up to a ticket would give. The module `checkpoint` decides
//! when one is due.
//!
//! Taking an image costs `O(1)` for the tree and `O(sessions)`. It is encoded in chunks while it is written. Overlays exist
//! in this process only, and are left out.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Attributes, Bag, ImageCounters, ImageRow, Name, NodeId, Restore, Snapshot, Value};
use dhlrs_codec as codec;
use dhlrs_wire::Incarnation;
use serde::{Deserialize, Serialize};

use crate::config::Replication;
use crate::error::{StoreError, StoreErrorKind};
use crate::kinds::Authority;
use crate::kinds::replicated::Replicated;
use crate::kinds::replicated::image::{ReplicaImage, ReplicaPart, ReplicaReader};
use crate::kinds::ruled::progress::Progress;
use crate::kinds::ruled::{RuleOptions, Ruled};
use crate::serving::forward::publishing::TopicCursor;
use crate::serving::forward::{ForwardCursor, ForwardId};
use crate::state::head::Head;
use crate::state::session::{SessionImage, Sessions};

/// Bytes after which a chunk ends. The last part may exceed it.
const CHUNK_BYTES: usize = 256 << 10;
/// The most bytes of a chunk. This leaves room for one more part, such as a session with all its answers.
pub(crate) const CHUNK_BYTES_MAX: usize = 4 << 20;

/// The state of a store after one ticket.
#[derive(Debug)]
pub struct Image {
    revision: u64,
    incarnation: Incarnation,
    sessions: Vec<SessionImage>,
    forwards: BTreeMap<ForwardId, ForwardCursor>,
    topics: BTreeMap<ForwardId, TopicCursor>,
    materialised: Vec<NodeId>,
    tree: Snapshot,
    replica: Option<ReplicaImage>,
    rules: Option<RuleOptions>,
    progress: Option<Progress>,
}

#[derive(Serialize, Deserialize)]
enum Part {
    Head {
        revision: u64,
        incarnation: Incarnation,
        counters: ImageCounters,
    },
    Session(SessionImage),
    Forward(ForwardId, ForwardCursor),
    Materialised(NodeId),
    Node(ImageRow),
    /// An attribute of the last node. It has a part of its own if the attributes of the node are too large for one part.
    Attribute(Name, Value),
    Replica(Box<ReplicaPart>),
    /// The progress of a publication's topic.
    Topic(ForwardId, TopicCursor),
    /// The options of the rules that make the store's nodes.
    Rules(RuleOptions),
    /// How far the rules have processed their sources.
    RulesRead(Progress),
}

impl Image {
    pub(crate) fn new(
        head: &Head,
        forwards: BTreeMap<ForwardId, ForwardCursor>,
        topics: BTreeMap<ForwardId, TopicCursor>,
        authority: &Authority,
    ) -> Self {
        Self {
            revision: head.revision,
            incarnation: head.incarnation(),
            sessions: head.sessions.images().collect(),
            forwards,
            topics,
            materialised: (head.materialised.iter().copied())
                .filter(|id| head.bag.node_by_id(*id).is_some())
                .collect(),
            tree: head.bag.snapshot(),
            replica: authority.image(),
            rules: authority.rules().map(|rules| rules.options().clone()),
            progress: authority.rules().and_then(Ruled::progress).cloned(),
        }
    }

    /// The encoded image in chunks of at most 4 MiB.
    ///
    /// # Errors
    ///
    /// [`TooLarge`](StoreErrorKind::TooLarge) if a part does not fit a chunk. The limits of stores rule that out.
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
        let rules = self.rules.iter().cloned().map(Part::Rules);
        let nodes = self.tree.image().flat_map(row_parts);
        let replica = self.replica.iter().flat_map(ReplicaImage::parts);
        let replica = replica.map(|part| part.map(|part| Part::Replica(Box::new(part))));
        let mut parts = std::iter::once(head)
            .chain(sessions)
            .chain(forwards)
            .chain(topics)
            .chain(rules)
            .chain(self.progress.iter().cloned().map(Part::RulesRead))
            .chain(materialised)
            .chain(nodes)
            .map(Ok)
            .chain(replica);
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
                let length = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
                chunk.extend_from_slice(&length.to_le_bytes());
                chunk.extend_from_slice(&bytes);
                if chunk.len() >= CHUNK_BYTES {
                    break;
                }
            }
            (!chunk.is_empty()).then_some(Ok(chunk))
        })
    }
}

/// The parts for a row. Concurrent writes of several replicas may give a node more attributes than one replica could write,
/// so large ones get parts of their own.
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

/// Restores a state from the chunks of an image.
#[derive(Debug, Default)]
pub(crate) struct ImageReader {
    head: Option<(u64, Incarnation)>,
    sessions: Sessions,
    forwards: BTreeMap<ForwardId, ForwardCursor>,
    topics: BTreeMap<ForwardId, TopicCursor>,
    materialised: BTreeSet<NodeId>,
    nodes: Option<Restore>,
    /// The last node, until all its attributes were read.
    row: Option<ImageRow>,
    replica: ReplicaReader,
    rules: Option<RuleOptions>,
    progress: Progress,
    /// The restored state. `None` until the first record or the end of the log was reached.
    pub(crate) restored: Option<Restored>,
    /// Whether a part was invalid. The rest of this reading is skipped then.
    pub(crate) is_broken: bool,
}

/// The state after the part of the log that was read so far.
#[derive(Debug, Default)]
pub(crate) struct Restored {
    pub(crate) head: Head,
    pub(crate) authority: Authority,
}

impl ImageReader {
    pub(crate) fn push(&mut self, chunk: &[u8]) -> Result<(), StoreError> {
        let mut rest = chunk;
        while !rest.is_empty() {
            let Some((length, after)) = rest.split_first_chunk::<4>() else {
                return Err(StoreError::new(
                    StoreErrorKind::Corrupt,
                    "a checkpoint part is cut off",
                ));
            };
            let length = usize::try_from(u32::from_le_bytes(*length)).unwrap_or(usize::MAX);
            let Some((part, after)) = after.split_at_checked(length) else {
                return Err(StoreError::new(
                    StoreErrorKind::Corrupt,
                    "a checkpoint part is cut off",
                ));
            };
            rest = after;
            let part: Part = codec::decode(part, CHUNK_BYTES_MAX).map_err(|error| {
                StoreError::with_source(StoreErrorKind::Corrupt, "checkpoint part", error)
            })?;
            match part {
                Part::Head {
                    revision,
                    incarnation,
                    counters,
                } => {
                    self.head = Some((revision, incarnation));
                    self.nodes = Some(Restore::new(counters, Bag::SEED));
                }
                Part::Session(session) => self.sessions.restore(session),
                Part::Forward(id, cursor) => {
                    self.forwards.insert(id, cursor);
                }
                Part::Topic(id, cursor) => {
                    self.topics.insert(id, cursor);
                }
                Part::Materialised(id) => {
                    self.materialised.insert(id);
                }
                Part::Replica(part) => self.replica.push(*part)?,
                Part::Rules(options) => self.rules = Some(options),
                Part::RulesRead(progress) => self.progress = progress,
                Part::Node(row) => {
                    self.place_row()?;
                    self.row = Some(row);
                }
                Part::Attribute(name, value) => {
                    if let Some(row) = &mut self.row {
                        row.attributes.insert(name, value);
                    }
                }
            }
        }
        Ok(())
    }

    fn place_row(&mut self) -> Result<(), StoreError> {
        let Some(row) = self.row.take() else {
            return Ok(());
        };
        let Some(nodes) = &mut self.nodes else {
            let what = "a checkpoint without a head";
            return Err(StoreError::new(StoreErrorKind::Corrupt, what));
        };
        let placed = nodes.push(row);
        placed
            .map_err(|error| StoreError::with_source(StoreErrorKind::Corrupt, "checkpoint", error))
    }

    /// The state to which records are applied: that of the checkpoint, or an empty one if there was no checkpoint.
    pub(crate) fn restored(
        &mut self,
        replication: Option<&Replication>,
    ) -> Result<&mut Restored, StoreError> {
        self.place_row()?;
        if self.restored.is_none() {
            let mut restored = Restored::default();
            let head = &mut restored.head;
            if let (Some((revision, incarnation)), Some(nodes)) = (self.head, self.nodes.take()) {
                head.bag = nodes.finish().map_err(|error| {
                    StoreError::with_source(StoreErrorKind::Corrupt, "checkpoint", error)
                })?;
                head.revision = revision;
                head.incarnation = Some(incarnation);
                head.sessions = std::mem::take(&mut self.sessions);
                head.forwards = std::mem::take(&mut self.forwards);
                head.topics = std::mem::take(&mut self.topics);
                head.materialised = std::mem::take(&mut self.materialised);
                let replica = std::mem::take(&mut self.replica);
                if let Some(replica) = replica.finish(replication)? {
                    restored.authority = Authority::Replicated(Replicated::new(replica));
                }
                if let Some(options) = self.rules.take() {
                    let mut ruled = Box::new(Ruled::new(options));
                    ruled.set_progress(std::mem::take(&mut self.progress));
                    restored.authority = Authority::Rules(ruled);
                }
            }
            self.restored = Some(restored);
        }
        (self.restored.as_mut())
            .ok_or_else(|| StoreError::new(StoreErrorKind::Corrupt, "checkpoint"))
    }
}

/// The intact parts of a replica in a chunk of an image. Other parts are skipped.
pub(crate) fn parts(chunk: &[u8]) -> impl Iterator<Item = ReplicaPart> + '_ {
    let mut rest = chunk;
    let parts = std::iter::from_fn(move || {
        let (length, after) = rest.split_first_chunk::<4>()?;
        let length = usize::try_from(u32::from_le_bytes(*length)).ok()?;
        let (part, after) = after.split_at_checked(length)?;
        rest = after;
        Some(part)
    });
    parts.filter_map(|part| match codec::decode(part, CHUNK_BYTES_MAX) {
        Ok(Part::Replica(part)) => Some(*part),
        _ => None,
    })
}
