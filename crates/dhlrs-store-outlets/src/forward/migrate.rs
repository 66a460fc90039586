//! Reads the outlets that earlier releases have stored.
//!
//! A forward's backlog may be in the log, and not in a spool. That needs no code here: replaying the log fills the backlog,
//! and the disk limit never applies to the entries that a process finds at its start.

use dhlrs_store_core::durable::cursor::TopicCursor;
use dhlrs_store_core::durable::gap::{Gaps, from_cursor};
use dhlrs_store_core::error::StoreError;

/// Decodes the gaps of an outlet. Up to 0.1.3, they end before the field `seen`.
pub(crate) fn decode_gaps(cursor: &TopicCursor) -> Result<Gaps, StoreError> {
    from_cursor(cursor).or_else(|_| {
        let mut longer = cursor.clone();
        // A zero byte encodes `None` or `false`.
        let text = longer.position.get_or_insert_default();
        text.push_str("\0\0\0\0\0");
        from_cursor(&longer)
    })
}
