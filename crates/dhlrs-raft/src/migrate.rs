//! Reads the log entries that earlier releases have stored. No file is rewritten.

use bytes::Bytes;
use dhlrs_store::records_with_writers;

use crate::protocol::raft_config::CommitGroup;

/// Moves the principals and times that 0.1 has stored after an entry into the entry's records.
pub(crate) fn add_writers(commit_group: &mut CommitGroup, tail: &[u8]) {
    if tail.is_empty() {
        return;
    }
    let spans = postcard::from_bytes::<Vec<Bytes>>(tail).ok();
    // The entry is valid without its principals.
    match spans.and_then(|spans| records_with_writers(&commit_group.records, spans.first()?)) {
        Some(records) => commit_group.records = records,
        None => tracing::warn!(
            "the principals of a log entry cannot be decoded, so the history lacks them"
        ),
    }
}
