//! Divides the memory limit of a process between data, replay windows and Raft logs.
//!
//! Data comes first. Windows and logs get the rest of 80 % of the limit, and at least an eighth of the data's size. They
//! can always shrink, so only data raises a problem or refuses a write.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use dhlrs_store::{Footprint, MemoryPressure, MemoryState};
use dhlrs_wire::{Problem, ProblemKind};

use super::table::{Row, Table};

/// Data needs 1/N of its size in addition, for windows, logs and checkpoints. Rules and compactions may use this
/// headroom, so that they keep working in a full process.
const HEADROOM_SHARE: u64 = 8;
/// A smaller Raft log would cause a checkpoint after every few writes.
const LOG_BYTES_MIN: u64 = 1 << 20;

/// The memory of a process.
#[derive(Clone, Debug, Default)]
pub struct MemoryReport {
    /// The data of all stores, with its headroom. The limit applies to this number.
    pub needed_bytes: u64,
    /// The limit. `None`: there is none.
    pub bytes_max: Option<u64>,
    /// The memory of each store, by name.
    pub stores: BTreeMap<String, Footprint>,
}

#[derive(Debug, Default)]
pub(super) struct Budget {
    /// `None`: there is no limit.
    bytes_max: Option<u64>,
    pub(super) strong_stores: u64,
    pub(super) state: MemoryState,
    /// The data of all stores, with their reserves.
    data_bytes: u64,
    /// The windows of all stores.
    window_bytes: u64,
}

impl Budget {
    pub(super) fn set_limit(&mut self, bytes: u64, table: &mut Table) {
        if self.bytes_max.replace(bytes).is_none() {
            table.rows_mut().for_each(|row| self.count(row));
        }
    }

    /// Tells a store the state of the memory, before its inputs.
    pub(super) fn inform(&self, row: &mut Row) {
        let others_bytes = self.data_bytes - with_reserve(&row.counted);
        row.store.set_memory(MemoryState {
            store_bytes_max: self
                .bytes_max
                .map(|bytes| bytes.saturating_sub(others_bytes)),
            ..self.state
        });
    }

    /// Measures a store after its inputs.
    pub(super) fn count(&mut self, row: &mut Row) {
        if self.bytes_max.is_none() {
            return;
        }
        let old = std::mem::replace(&mut row.counted, row.store.footprint());
        self.data_bytes = self.data_bytes - with_reserve(&old) + with_reserve(&row.counted);
        self.window_bytes = self.window_bytes - old.window_bytes + row.counted.window_bytes;
    }

    pub(super) fn forget(&mut self, row: &Row) {
        self.data_bytes -= with_reserve(&row.counted);
        self.window_bytes -= row.counted.window_bytes;
    }

    /// Updates the state, and shrinks windows that exceed their share.
    pub(super) fn balance(&mut self, table: &mut Table) {
        let Some(bytes_max) = self.bytes_max else {
            return;
        };
        let data_bytes = self.data_bytes;
        let low_bytes = bytes_max / 5 * 4;
        self.state.is_exhausted = data_bytes >= bytes_max;
        self.state.pressure = match with_headroom(data_bytes) {
            needed if needed >= bytes_max => MemoryPressure::Full,
            needed if needed >= low_bytes => MemoryPressure::Low,
            _ => MemoryPressure::Normal,
        };
        let mut spare_bytes = low_bytes
            .saturating_sub(data_bytes)
            .max(data_bytes.min(bytes_max) / HEADROOM_SHARE);
        if let Some(share) = (spare_bytes / 2).checked_div(self.strong_stores) {
            spare_bytes /= 2;
            // Rounded, so that the state rarely changes.
            self.state.log_bytes_max = Some(share.max(1).next_multiple_of(LOG_BYTES_MIN));
        }
        if self.window_bytes > spare_bytes {
            // This visits all stores, so it frees more than necessary.
            self.shrink_windows(table, spare_bytes - spare_bytes / 8);
        }
    }

    /// Returns the memory that neither data nor windows use. `None`: there is no limit.
    pub(super) fn spare_bytes(&self) -> Option<u64> {
        Some(
            self.bytes_max?
                .saturating_sub(self.data_bytes + self.window_bytes),
        )
    }

    pub(super) fn problem(&self, table: &Table) -> Option<Problem> {
        let (kind, consequence) = match self.state.pressure {
            MemoryPressure::Normal => return None,
            MemoryPressure::Low => (ProblemKind::MemoryLow, "that they may use"),
            MemoryPressure::Full => (
                ProblemKind::MemoryFull,
                "that they may use, so writes that add data are refused, and those of other replicas wait",
            ),
        };
        let (largest, store) = table
            .iter()
            .max_by_key(|(_, store)| with_reserve(&store.footprint()))?;
        let remark = store.memory_remark();
        let [needed, limit] = [with_headroom(self.data_bytes), self.bytes_max?].map(mebibytes);
        Some(Problem::new(
            kind,
            format!(
                "the stores need {needed} of the {limit} MiB {consequence}; the largest is {largest}{remark}"
            ),
        ))
    }

    pub(super) fn report(&self, table: &Table) -> MemoryReport {
        let mut report = MemoryReport {
            bytes_max: self.bytes_max,
            ..MemoryReport::default()
        };
        report.stores.extend(
            table
                .iter()
                .map(|(name, store)| (name.to_string(), store.footprint())),
        );
        report.needed_bytes = with_headroom(report.stores.values().map(with_reserve).sum());
        report
    }

    /// Cuts the largest windows to one size, so that a busy store does not take the history of quiet ones.
    fn shrink_windows(&mut self, table: &mut Table, mut bytes: u64) {
        let mut rows = Vec::from_iter(table.rows_mut());
        rows.sort_by_key(|row| Reverse(row.counted.window_bytes));
        while let Some(row) = rows.pop() {
            row.store.shrink_window(bytes / (rows.len() as u64 + 1));
            self.count(row);
            bytes = bytes.saturating_sub(row.counted.window_bytes);
        }
    }
}

const fn with_reserve(store: &Footprint) -> u64 {
    store.data_bytes + store.reserve_bytes
}

const fn with_headroom(data_bytes: u64) -> u64 {
    data_bytes + data_bytes / HEADROOM_SHARE
}

fn mebibytes(bytes: u64) -> String {
    format!("{:.1}", bytes as f64 / f64::from(1 << 20))
}
