//! The principals and reasons of a replica's writes, in files beside its log.

use std::io;

use dhlrs_path::StoreName;
use dhlrs_storage::{
    AttributionFiles, AttributionWriter, KeptHistory, LogPosition, NotedSpan, Vfs,
};
use dhlrs_store::{AttributedSpan, AttributionBatch, AttributionSource};
use tracing::warn;

#[derive(Debug)]
pub(super) struct Source<V>(pub(super) AttributionFiles<V>);

impl<V: Vfs> AttributionSource for Source<V> {
    fn find(&self, events: &[(u64, u64)]) -> Result<Vec<Option<Vec<u8>>>, String> {
        self.0.find(events).map_err(|error| error.to_string())
    }
}

/// Writes the files on the thread of the log. A failure here does not fail the store's write.
pub(super) struct Recorder<V: Vfs> {
    writer: AttributionWriter<V>,
    /// `None`: compacted events cannot be read any more.
    history: Option<KeptHistory<V>>,
    /// Whether the last spans were lost. A series of failures gets one warning.
    is_failing: bool,
}

impl<V: Vfs> Recorder<V> {
    pub(super) const fn new(files: AttributionFiles<V>, history: Option<KeptHistory<V>>) -> Self {
        Self {
            writer: files.into_writer(),
            history,
            is_failing: false,
        }
    }

    pub(super) fn record(
        &mut self,
        store: &StoreName,
        position: LogPosition,
        batch: AttributionBatch,
    ) {
        if !batch.spans.is_empty() {
            let noted = |AttributedSpan {
                             feed,
                             stamps,
                             note,
                             continues,
                         }| (NotedSpan { feed, stamps, note }, continues);
            let result = self.writer.append(batch.spans.into_iter().map(noted));
            if let Err(error) = &result
                && !self.is_failing
            {
                warn!(%store, %error, "the audit records of writes cannot be saved");
            }
            self.is_failing = result.is_err();
        }
        if let Some(stamp) = batch.compacted_before
            && let Err(error) = self.remove_compacted(position, stamp)
        {
            warn!(%store, %error, "the audit records of compacted writes could not be removed");
        }
    }

    /// Removes the attributions of compacted events. The checkpoint at `position` will contain no local event before
    /// `stamp`.
    fn remove_compacted(&mut self, position: LogPosition, stamp: u64) -> io::Result<()> {
        let Some(history) = &self.history else {
            return self.writer.remove_before(stamp);
        };
        let beginnings = history.open().and_then(|history| history.beginnings());
        let oldest = beginnings
            .map_err(io::Error::other)?
            .first()
            .map_or(0, |first| first.get());
        self.writer.follow_history(position.get(), stamp, oldest)
    }
}
