//! A buffer for event batches that arrive before the control record needed to verify them.

use std::collections::BTreeMap;

use crate::{EventId, FeedId, FeedLinkId, RunHeader};

/// The maximum total size in bytes of event batches that wait for a control record. Such batches occur only on links
/// that reorder messages.
const EARLY_BYTES_MAX: usize = 1024 * 1024;
// The map's memory overhead per event batch, in bytes.
const OVERHEAD_BYTES: usize = 256;

/// Unverified event batches, sorted by control record number.
#[derive(Clone, Debug, Default)]
pub(crate) struct Early {
    runs: BTreeMap<(u64, u64), EarlyRun>,
    bytes: usize,
    count: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct EarlyRun {
    pub(crate) link: FeedLinkId,
    pub(crate) feed: FeedId,
    pub(crate) prev: Option<EventId>,
    pub(crate) bytes: Vec<u8>,
}

impl Early {
    /// Buffers an event batch. If the buffer is full, drops the batches that need the newest control records, which
    /// would wait longest.
    pub(crate) fn keep(
        &mut self,
        link: FeedLinkId,
        feed: FeedId,
        prev: Option<EventId>,
        bytes: Vec<u8>,
    ) {
        let control = RunHeader::peek(&bytes).map_or(u64::MAX, |header| header.control);
        self.count += 1;
        self.bytes += bytes.len() + OVERHEAD_BYTES;
        let run = EarlyRun {
            link,
            feed,
            prev,
            bytes,
        };
        self.runs.insert((control, self.count), run);
        while self.bytes > EARLY_BYTES_MAX
            && let Some((_, dropped)) = self.runs.pop_last()
        {
            self.bytes -= dropped.bytes.len() + OVERHEAD_BYTES;
        }
    }

    /// Removes and returns an event batch that can be verified with the control records up to `number`, if any.
    pub(crate) fn take(&mut self, number: u64) -> Option<EarlyRun> {
        let first = self.runs.first_entry()?;
        if first.key().0 > number {
            return None;
        }
        let run = first.remove();
        self.bytes -= run.bytes.len() + OVERHEAD_BYTES;
        Some(run)
    }
}
