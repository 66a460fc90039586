//! Jobs on a store's spool. The driver runs them in the background.

use std::sync::Arc;

use crate::config::outlets::Spool;
use crate::durable::chunk::{self, Entry, Span};

#[derive(Debug)]
pub struct SpoolJob {
    pub spool: Arc<dyn Spool>,
    pub removals: Vec<Span>,
    pub writes: Vec<(Span, Arc<[Entry]>)>,
    pub reads: Vec<Span>,
}

#[derive(Debug, Default)]
pub struct SpoolResult {
    pub not_removed: Vec<Span>,
    pub written: Vec<Span>,
    /// The entries of each chunk. `None`: its file is missing or damaged.
    pub read: Vec<(Span, Option<Arc<[Entry]>>)>,
    pub room_bytes: Option<i64>,
    /// Whether an error prevented a chunk from being written.
    pub is_unwritable: bool,
    /// The last error. `None`: the whole job is done.
    pub failure: Option<String>,
}

impl SpoolJob {
    pub(super) fn run(self) -> SpoolResult {
        let mut result = SpoolResult::default();
        result.failure = self.change_files(&mut result).err();
        result.is_unwritable = result.written.len() < self.writes.len();
        for span in self.reads {
            match self.spool.read(&span.file_name()) {
                Ok(file) => result
                    .read
                    .push((span, file.and_then(|file| chunk::decode(&span, &file)))),
                Err(error) => {
                    result.failure = Some(format!("{error}. To skip its changes, delete the file"))
                }
            }
        }
        result.room_bytes = self.spool.room_bytes();
        result
    }

    /// Removals come first, because a chunk that was rebuilt from the log can have the name of an obsolete chunk.
    fn change_files(&self, result: &mut SpoolResult) -> Result<(), String> {
        let names: Vec<String> = self.removals.iter().map(Span::file_name).collect();
        if !names.is_empty()
            && let Err(error) = self.spool.remove(&names)
        {
            result.not_removed.clone_from(&self.removals);
            return Err(error);
        }
        for (span, entries) in &self.writes {
            self.spool
                .write(&span.file_name(), &chunk::encode(entries))?;
            result.written.push(*span);
        }
        Ok(())
    }
}
