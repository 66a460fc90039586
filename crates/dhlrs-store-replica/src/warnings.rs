//! Warnings about a wrong clock, about merge policies that do not work as a user expects, and about a history or
//! conflicts that only grow.

use std::collections::BTreeSet;

use dhlrs_clock::{HybridClock, Time};
use dhlrs_path::Path;
use dhlrs_policy::PolicyName;
use dhlrs_reducer::Reducer;
use dhlrs_store_core::port::{Output, Outputs};

use crate::replica::Replica;

/// 365.25 days.
const YEAR_MS: u64 = 31_557_600_000;

#[derive(Debug, Default)]
pub(crate) struct ClockWarnings {
    /// Whether the wall clock was ignored at the last input.
    pub(crate) is_distrusted: bool,
    /// Whether the latest timestamp was far ahead of the wall clock at the last input.
    pub(crate) is_dated_ahead: bool,
}

impl ClockWarnings {
    /// Warns whenever the store starts to ignore the wall clock, or timestamps move far ahead of the wall clock.
    pub(crate) fn check(&mut self, clock: &mut HybridClock, now: Time, out: &mut Outputs) {
        clock.note_reading(now.wall_ms);
        let was_distrusted = std::mem::replace(&mut self.is_distrusted, !clock.believes(now));
        if !was_distrusted && self.is_distrusted {
            let ahead_ms = now.wall_ms.saturating_sub(clock.known_ms().unwrap_or(0));
            out.push(Output::Warning(format!(
                "this node's clock is not trusted: it is {} years ahead of the latest time that the store knows. \
                 New changes get timestamps that continue from that time until the clock is corrected",
                ahead_ms / YEAR_MS
            )));
        }
        let ahead_years = clock.last().wall_ms().saturating_sub(now.wall_ms) / YEAR_MS;
        if !std::mem::replace(&mut self.is_dated_ahead, ahead_years > 0) && ahead_years > 0 {
            out.push(Output::Warning(format!(
                "the latest change is dated {ahead_years} years ahead of this node's clock, and new changes \
                 continue from that date: check the clocks of this node and of the other writers"
            )));
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct MergeWarnings {
    /// The warnings that are not in the log yet.
    due: Vec<String>,
    /// The policies for which this process has already warned about a missing function.
    lacking: BTreeSet<PolicyName>,
    /// The number of copied writes that lost to an existing value under a policy.
    outranked_copies: u64,
}

impl MergeWarnings {
    /// Records the bags that one write has cleared together with their shares.
    pub(crate) fn note_cleared(&mut self, bags: &[Path<'static>]) {
        let [first, others @ ..] = bags else { return };
        let first = if first.is_root() {
            "the root"
        } else {
            first.as_str()
        };
        let others = match others.len() {
            0 => String::new(),
            count => format!(" (and {count} more)"),
        };
        self.due.push(format!(
            "{first}{others} was cleared and rewritten, because the change exceeds a limit or the grant, or moves \
             list items. This bypasses the merge policies of its fields, and a concurrent add can double a counter \
             among them. To avoid this, write its fields one by one"
        ));
    }

    /// Records that a policy preferred the existing value to a write from a forward or a topic. This is normal in a
    /// store that collects maxima, so the warnings become less frequent.
    pub(crate) fn note_outranked_copy(&mut self, path: &Path<'_>) {
        self.outranked_copies += 1;
        if self.outranked_copies.is_power_of_two() {
            self.due.push(format!(
                "a policy keeps the value of {path} and ignores a forwarded value, so this store and the sender \
                 differ at that path. Ignored writes since the start: {}",
                self.outranked_copies
            ));
        }
    }

    pub(crate) fn emit(&mut self, reducer: &Reducer, out: &mut Outputs) {
        out.extend(self.due.drain(..).map(Output::Warning));
        for name in reducer.lacking_policies() {
            if !self.lacking.contains(name) {
                self.lacking.insert(name.clone());
                out.push(Output::Warning(format!(
                    "this process has no function for the policy `{name}`: concurrent values under that policy appear as conflicts here"
                )));
            }
        }
    }
}

/// The estimated memory use of a history at which a node first warns. The node warns again at each doubling.
const HISTORY_BYTES_WARNED: usize = 1 << 30;

#[derive(Debug, Default)]
pub(crate) struct Growth {
    /// The estimate at the last warning, in bytes. 0: there was no warning.
    warned_bytes: usize,
    /// The number of dropped conflicts at the last warning.
    dropped_conflicts: u64,
}

impl Growth {
    /// Returns the warning that is now due, if any.
    pub(crate) fn check(&mut self, replica: &Replica) -> Option<String> {
        let dropped = replica.reducer.dropped_conflicts();
        if std::mem::replace(&mut self.dropped_conflicts, dropped) < dropped {
            return Some(format!(
                "there are too many open conflicts, so compaction drops the oldest: it has dropped {dropped} so far. Resolve \
                 the conflicts that `dhlrs conflicts` lists"
            ));
        }

        (!replica.is_rooted()).then(|| self.warning(replica.runs.memory_bytes))?
    }

    fn warning(&mut self, bytes: usize) -> Option<String> {
        if bytes < HISTORY_BYTES_WARNED.max(self.warned_bytes.saturating_mul(2)) {
            return None;
        }
        self.warned_bytes = bytes;
        Some(format!(
            "the history uses about {} GiB of memory, and grows with each write: only a store with a root key \
             compacts its history. Export this store, and import it into a store created with `serve --root-key FILE`",
            bytes >> 30
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sensor_is_warned_once_at_each_doubling() {
        let mut growth = Growth::default();
        let writes = (0..15_000_000).step_by(1_000);
        let warned = writes.filter_map(|writes| Some((writes, growth.warning(writes * 336)?)));
        let (writes, texts): (Vec<_>, Vec<_>) = warned.unzip();
        assert!(
            matches!(writes[..], [3_000_000..3_500_000, _, _]),
            "{writes:?}"
        );
        for (text, size) in texts.iter().zip([" 1 GiB", " 2 GiB", " 4 GiB"]) {
            assert!(text.contains(size) && text.contains("--root-key"), "{text}");
        }
    }
}
