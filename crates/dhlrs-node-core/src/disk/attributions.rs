//! The principals and reasons of a replica's writes, in files beside its log.

use std::io;
use std::sync::Arc;

use dhlrs_identity::PublicKey;
use dhlrs_path::StoreName;
use dhlrs_storage::{
    AttributionFiles, AttributionWriter, KeptHistory, LogPosition, NotedSpan, Vfs,
};
use dhlrs_store::{AttributedSpan, AttributionBatch, AttributionSource};
use tracing::warn;

#[doc(hidden)]
pub fn attribution_source<V: Vfs>(files: AttributionFiles<V>) -> Arc<dyn AttributionSource> {
    Arc::new(Source(files))
}

#[derive(Debug)]
struct Source<V>(AttributionFiles<V>);

impl<V: Vfs> AttributionSource for Source<V> {
    fn read(
        &self,
        author: Option<&PublicKey>,
        stamp: u64,
    ) -> Result<(Vec<AttributedSpan>, Option<u64>), String> {
        let file = match author {
            Some(author) => self.0.of_author(&author.to_string()).read(stamp),
            None => self.0.read(stamp),
        };
        let file = file.map_err(|error| error.to_string())?;
        let spans = file.spans.into_iter().map(|span| AttributedSpan {
            feed: span.feed,
            stamps: span.stamps,
            note: span.note.into(),
            continues: false,
        });
        Ok((spans.collect(), file.next))
    }

    fn append(&self, author: &PublicKey, spans: Vec<AttributedSpan>) -> Result<(), String> {
        let mut writer = self.0.of_author(&author.to_string()).into_writer();
        let appended = writer.append(spans.into_iter().map(noted));
        appended.map_err(|error| format!("they cannot be saved: {error}"))
    }
}

/// Writes the files on the thread of the log. A failure here does not fail the store's write.
pub(super) struct Recorder<V: Vfs> {
    writer: AttributionWriter<V>,
    log: KeptHistory<V>,
    /// Whether the last spans were lost. A series of failures gets one warning.
    is_failing: bool,
}

impl<V: Vfs> Recorder<V> {
    pub(super) const fn new(files: AttributionFiles<V>, log: KeptHistory<V>) -> Self {
        Self {
            writer: files.into_writer(),
            log,
            is_failing: false,
        }
    }

    pub(super) fn close_file(&mut self) {
        self.writer.close_file();
    }

    pub(super) fn record(
        &mut self,
        store: &StoreName,
        position: LogPosition,
        batch: AttributionBatch,
    ) {
        if !batch.spans.is_empty() {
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

    /// Removes the attributions that no history needs any more. The checkpoint at `position` will contain no event before
    /// `stamp`.
    fn remove_compacted(&mut self, position: LogPosition, stamp: u64) -> io::Result<()> {
        if !self.log.is_kept() {
            return self.writer.remove_before(stamp);
        }
        let oldest = self.log.open().and_then(|history| history.oldest());
        let oldest = oldest.map_err(io::Error::other)?.get();
        self.writer.follow_history(position.get(), stamp, oldest)
    }
}

fn noted(span: AttributedSpan) -> (NotedSpan<Arc<[u8]>>, bool) {
    let AttributedSpan {
        feed,
        stamps,
        note,
        continues,
    } = span;
    (NotedSpan { feed, stamps, note }, continues)
}
