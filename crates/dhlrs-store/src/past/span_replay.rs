//! Replays the log from a checkpoint, and yields each revision with its time and its principal.

use dhlrs_bag::{Bag, Changes};
use dhlrs_path::StoreAddress;
use dhlrs_store_core::config::Config;
use dhlrs_store_core::durable::entry::unpack;
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::port::kept_log::LogPiece;
use dhlrs_store_core::state::attribution_files::SpanReader;
use dhlrs_store_core::write::commit::Replay;
use dhlrs_trigger::Lost;
use dhlrs_wire::Refusal;
use serde::{Deserialize, Serialize};

use crate::kinds::restore::{ImageReader, Restored};
use crate::migrate::revision_writer;
use crate::past::change_log::{TREE_BYTES_PER_CHUNK_BYTE, check_memory, unreadable};

/// One revision of a log.
#[derive(Serialize, Deserialize)]
pub(super) struct LoggedWrite {
    pub(super) changes: Changes,
    /// The time of the revision in ms since 1970.
    pub(super) wall_ms: u64,
    pub(super) principal: Option<String>,
}

/// Takes a revision, the descendants that it has removed, and the tree after it.
type Visit<'a> = dyn FnMut(LoggedWrite, &Lost, &Bag) -> Result<(), Refusal> + 'a;

pub(super) struct SpanReplay {
    revision_max: u64,
    memory_bytes_max: u64,
    config: Config,
    image: ImageReader,
    chunk_bytes: u64,
    /// The time that 0.1 has stored for the current commit group, in ms since 1970. `None`: there is none.
    group_ms: Option<u64>,
    /// The revision after the last record. 0: there was no record.
    pub(super) revision: u64,
}

impl SpanReplay {
    pub(super) fn new(store: &StoreAddress, revision_max: u64, memory_bytes_max: u64) -> Self {
        Self {
            revision_max,
            memory_bytes_max,
            config: Config::new(store.node().clone(), store.store().clone(), [0; 32]),
            image: ImageReader::default(),
            chunk_bytes: 0,
            group_ms: None,
            revision: 0,
        }
    }

    /// Returns whether the replay goes on. `notes` has the writers that 0.1 has stored beside the log.
    pub(super) fn take(
        &mut self,
        piece: LogPiece<'_>,
        notes: &mut Option<SpanReader<'_>>,
        visit: &mut Visit<'_>,
    ) -> Result<bool, Refusal> {
        match piece {
            LogPiece::Time(group_ms) => {
                self.group_ms = group_ms;
                Ok(true)
            }
            LogPiece::Chunk(_) if self.image.watches.is_some() => Ok(true),
            LogPiece::Chunk(chunk) => {
                self.chunk_bytes += chunk.len() as u64;
                check_memory(
                    self.chunk_bytes * TREE_BYTES_PER_CHUNK_BYTE,
                    self.memory_bytes_max,
                )?;
                self.image.push(chunk).map_err(unreadable)?;
                Ok(true)
            }
            LogPiece::Record(bytes) => {
                self.apply(Record::decode(bytes).map_err(unreadable)?, notes, visit)
            }
            LogPiece::Group { records } => {
                // A group of 0.1 may have no writer.
                self.image.restored(None).map_err(unreadable)?.head.writer = None;
                for record in unpack(records).map_err(unreadable)? {
                    if !self.apply(record, notes, visit)? {
                        return Ok(false);
                    }
                }
                Ok(true)
            }
        }
    }

    fn apply(
        &mut self,
        record: Record,
        notes: &mut Option<SpanReader<'_>>,
        visit: &mut Visit<'_>,
    ) -> Result<bool, Refusal> {
        if super::revision_after(&record).is_some_and(|next| next > self.revision_max) {
            return Ok(false);
        }
        let Restored { head, kind } = self.image.restored(None).map_err(unreadable)?;
        let replayed = kind
            .replay(head, &self.config, record)
            .map_err(unreadable)?;
        self.revision = head.revision;
        let Some((changes, lost)) = replayed else {
            return Ok(true);
        };
        let writer = match (&head.writer, notes) {
            (None, Some(notes)) => {
                let note = notes.note(head.incarnation().0, head.revision)?;
                revision_writer(note.unwrap_or_default()).map_err(unreadable)?
            }
            (writer, _) => writer.clone(),
        };
        let sent_ms = changes.meta.stamp.map(|(wall_ms, _)| wall_ms);
        let written_ms = self.group_ms.or(sent_ms).unwrap_or(0);
        let (wall_ms, principal) =
            writer.map_or((written_ms, None), |own| (own.wall_ms, own.principal));
        let write = LoggedWrite {
            changes,
            wall_ms,
            principal,
        };
        visit(write, &lost, &head.bag).map(|()| true)
    }
}
