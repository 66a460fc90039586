//! Runs that name a control record which is not here yet, so that they cannot be checked.

use std::collections::BTreeMap;

use crate::{EventId, FeedId, FeedLinkId, RunHeader};

/// The most bytes of early runs. Links that keep the order of messages deliver none.
const EARLY_BYTES_MAX: usize = 1024 * 1024;
// The memory that the map needs for one run.
const OVERHEAD_BYTES: usize = 256;

/// Unchecked runs, the ones with the lowest control number first.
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
    /// Keeps a run. Above the limit, drops the runs with the highest control numbers, which would wait longest.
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

    /// Takes out a run that can be checked with the control records up to this number; `None` if there is none.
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
