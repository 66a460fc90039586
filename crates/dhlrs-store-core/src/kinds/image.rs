//! Restores a store's newest tree (head) and its kind-specific data from the chunks of a checkpoint.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use dhlrs_bag::{Bag, ImageRow, NodeId, Restore};
use dhlrs_clock::Time;
use dhlrs_wire::Incarnation;
use dhlrs_wire::access::ClusterRights;

use crate::config::Replication;
use crate::durable::cursor::{ForwardCursor, ForwardId, TopicCursor};
use crate::durable::image::{CheckpointRole, Part, parts};
use crate::durable::lineage::Lineage;
use crate::durable::record::Writer;
use crate::error::{StoreError, StoreErrorKind};
use crate::state::deadlines::Deadlines;
use crate::state::head::Head;
use crate::state::keys::Keys;
use crate::state::session::Sessions;

/// Collects the parts of a checkpoint that belong to a kind of store.
pub trait KindReader: Debug + Default {
    type Kind: Debug + Default;

    fn push(&mut self, part: Part) -> Result<(), StoreError>;

    fn finish(self, replication: Option<&Replication>) -> Result<Self::Kind, StoreError>;
}

/// Restores a store's state from the chunks of a checkpoint.
#[derive(Debug, Default)]
pub struct ImageReader<R: KindReader> {
    head: Option<(u64, Incarnation)>,
    /// The time of the checkpoint's last write, in ms since 1970. `None`: it is unknown.
    pub written_ms: Option<u64>,
    lineage: Lineage,
    sessions: Sessions,
    keys: Keys,
    deadlines: Deadlines,
    forwards: BTreeMap<ForwardId, ForwardCursor>,
    topics: BTreeMap<ForwardId, TopicCursor>,
    materialised: BTreeSet<NodeId>,
    rights: ClusterRights,
    nodes: Option<Restore>,
    /// The last node, until all its attributes were read.
    row: Option<ImageRow>,
    kind: R,
    pub role: CheckpointRole,
    /// Whether the replay window is collected in `watches`.
    pub wants_watches: bool,
    /// The encoded replay window. `None`: its first piece has not been read.
    pub watches: Option<Vec<u8>>,
    /// The restored state. `None` until the first record or the end of the log was reached.
    pub restored: Option<Restored<R::Kind>>,
}

/// The state after the part of the log that was read so far.
#[derive(Debug, Default)]
pub struct Restored<K> {
    pub head: Head,
    pub kind: K,
}

impl<R: KindReader> ImageReader<R> {
    /// Sets the time from which the stored deadlines are counted. Only a call before the first record has an effect.
    pub fn note_time(&mut self, now: Time) {
        self.deadlines.note_time(now);
    }

    /// Returns the revision of the checkpoint. `None`: no chunk has been read.
    pub fn revision(&self) -> Option<u64> {
        self.head.map(|(revision, _)| revision)
    }

    pub fn push(&mut self, chunk: &[u8]) -> Result<(), StoreError> {
        for part in parts(chunk) {
            match part? {
                Part::Head {
                    revision,
                    incarnation,
                    counters,
                } => {
                    self.head = Some((revision, incarnation));
                    self.nodes = Some(Restore::new(counters, Bag::SEED));
                }
                Part::Role(role) => self.role = role,
                Part::WrittenAt(wall_ms) => self.written_ms = Some(wall_ms),
                Part::Watches(piece) => {
                    let watches = self.watches.get_or_insert_default();
                    if self.wants_watches {
                        watches.extend(piece);
                    }
                }
                Part::HadDeadlines => self.deadlines.was_used = true,
                Part::Deadline(id, deadline) => self.deadlines.set(id, Some(deadline), 0),
                Part::Keyed(write) => self.keys.restore(write.into(), 0),
                Part::KeyedInSeries(key) => self.keys.restore(key, 0),
                Part::Lineage(lineage) => self.lineage = *lineage,
                Part::Rights {
                    version,
                    is_founded,
                } => {
                    self.rights.version = version;
                    self.rights.is_founded = is_founded;
                }
                Part::RightsEntry(entry) => self.rights.entries.push(entry.into()),
                Part::Session(session) => self.sessions.restore(session),
                Part::Interrupted(session) => _ = self.sessions.interrupted.insert(session),
                Part::Forward(id, cursor) => {
                    self.forwards.insert(id, cursor);
                }
                Part::Topic(id, cursor) => {
                    self.topics.insert(id, cursor);
                }
                Part::Materialised(id) => {
                    self.materialised.insert(id);
                }
                part @ (Part::Replica(_)
                | Part::Rules(_)
                | Part::RulesRead(_)
                | Part::Mirror(..)) => self.kind.push(part)?,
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
            let what = "a checkpoint is missing its header";
            return Err(StoreError::new(StoreErrorKind::Corrupt, what));
        };
        let placed = nodes.push(row);
        placed
            .map_err(|error| StoreError::with_source(StoreErrorKind::Corrupt, "checkpoint", error))
    }

    /// Returns the state to which records are applied: the checkpoint's state, or an empty state if there was no
    /// checkpoint.
    pub fn restored(
        &mut self,
        replication: Option<&Replication>,
    ) -> Result<&mut Restored<R::Kind>, StoreError> {
        self.place_row()?;
        if self.restored.is_none() {
            let mut restored = Restored::default();
            let head = &mut restored.head;
            head.deadlines = std::mem::take(&mut self.deadlines);
            if let (Some((revision, incarnation)), Some(nodes)) = (self.head, self.nodes.take()) {
                head.bag = nodes.finish().map_err(|error| {
                    StoreError::with_source(StoreErrorKind::Corrupt, "checkpoint", error)
                })?;
                head.revision = revision;
                head.writer = self.written_ms.map(Writer::at);
                head.incarnation = Some(incarnation);
                head.lineage = std::mem::take(&mut self.lineage);
                head.rights = std::mem::take(&mut self.rights).into();
                head.keys = std::mem::take(&mut self.keys);
                head.sessions = std::mem::take(&mut self.sessions);
                head.forwards = std::mem::take(&mut self.forwards);
                head.topics = std::mem::take(&mut self.topics);
                head.materialised = std::mem::take(&mut self.materialised);
                restored.kind = std::mem::take(&mut self.kind).finish(replication)?;
            }
            self.restored = Some(restored);
        }
        (self.restored.as_mut())
            .ok_or_else(|| StoreError::new(StoreErrorKind::Corrupt, "checkpoint"))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::durable::image::KindImage;
    use crate::state::keys::tests::{in_series, write};

    impl KindReader for () {
        type Kind = ();

        fn push(&mut self, _: Part) -> Result<(), StoreError> {
            Ok(())
        }

        fn finish(self, _: Option<&Replication>) -> Result<(), StoreError> {
            Ok(())
        }
    }

    #[test]
    fn a_checkpoint_has_the_rights_in_their_order() {
        let (mut head, mut reader) = (Head::default(), ImageReader::<()>::default());
        let rights = ClusterRights {
            version: 7,
            is_founded: true,
            entries: vec!["b".into(), "a".into()],
            author: String::new(),
        };
        head.rights = Arc::new(rights.clone());
        let image = head.image(BTreeMap::new(), BTreeMap::new(), KindImage::Owned);
        for chunk in image.chunks() {
            reader.push(&chunk.unwrap()).unwrap();
        }
        assert_eq!(*reader.restored(None).unwrap().head.rights, rights);
    }

    #[test]
    fn a_checkpoint_has_the_keys() {
        let (mut head, mut reader) = (Head::default(), ImageReader::<()>::default());
        head.keys.insert(write(1, 5), 7);
        head.keys.insert(in_series(2), 7);
        for chunk in head
            .image(BTreeMap::new(), BTreeMap::new(), KindImage::Owned)
            .chunks()
        {
            reader.push(&chunk.unwrap()).unwrap();
        }
        assert_eq!(
            reader.restored(None).unwrap().head.keys.before(1),
            [write(1, 5), in_series(2)].map(Arc::new)
        );
    }
}
