//! Warnings about a history that is never compacted, and about conflicts that are never resolved.

use crate::replica::Replica;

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

        (!replica.is_rooted()).then(|| self.warning(replica.history_memory_bytes))?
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
