//! Finds the oldest state in a log, without building a tree.

use crate::durable::entry::unpack;
use crate::durable::image::{Part, parts};
use crate::durable::record::Record;
use crate::error::StoreError;
use crate::port::kept_log::{LogPiece, LogSource};

/// The oldest state in the log of a store that is not replicated.
#[derive(Clone, Copy, Debug, Default)]
pub struct LogStart {
    pub revision: u64,
    /// The time of the state, or else of the first write after it, in ms since 1970. `None`: neither is known.
    pub wall_ms: Option<u64>,
    /// Whether the state is a checkpoint after which all changes have their times and principals in the log.
    pub has_writers: bool,
}

impl LogStart {
    /// Finds the oldest state from which the log continues. The beginnings up to `skipped` do not count. Blocks.
    ///
    /// # Errors
    ///
    /// A file cannot be read.
    pub fn find(log: &dyn LogSource, skipped: Option<u64>) -> Result<Self, String> {
        let beginnings = log.beginnings()?;
        let skipped = beginnings.iter().position(|from| Some(*from) == skipped);
        let mut start = Self::default();
        for at in skipped.map_or(0, |last| last + 1)..beginnings.len() {
            start = Self::default();
            let until = beginnings.get(at + 1).copied().unwrap_or(u64::MAX);
            let mut taken = Ok(());
            log.read(beginnings[at], until, &mut |piece| {
                taken = start.take(piece);
                taken.is_ok() && start.wall_ms.is_none()
            })?;
            taken.map_err(|error| error.to_string())?;
            // A member that has joined by a snapshot has no write before it.
            if start.wall_ms.is_some() {
                break;
            }
        }
        Ok(start)
    }

    fn take(&mut self, piece: LogPiece<'_>) -> Result<(), StoreError> {
        match piece {
            LogPiece::Chunk(chunk) => {
                for part in parts(chunk) {
                    match part? {
                        Part::Head { revision, .. } => self.revision = revision,
                        Part::Role(_) => {}
                        Part::WrittenAt(wall_ms) => {
                            self.wall_ms = Some(wall_ms);
                            self.has_writers = true;
                        }
                        _ => break,
                    }
                }
            }
            LogPiece::Time(_) => {}
            LogPiece::Record(bytes) => self.wall_ms = time_of(&Record::decode(bytes)?),
            LogPiece::Group { records } => self.wall_ms = unpack(records)?.iter().find_map(time_of),
        }
        Ok(())
    }
}

/// A change of 0.1 has no writer before it, and has only the time of its caller's clock.
fn time_of(record: &Record) -> Option<u64> {
    match record {
        Record::Change { meta, .. } => meta.stamp.map(|(wall_ms, _)| wall_ms),
        _ => record.wall_ms(),
    }
}
