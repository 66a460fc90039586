//! The feature that a stored store needs. A driver asks before it opens the log, because opening may rewrite the log's end.

use dhlrs_store_core::durable::image::{Part, parts};
use dhlrs_store_core::durable::record::Record;

/// Returns the feature of the kind that a record of a log declares. A log declares its kind in its first commit group.
#[must_use]
pub fn feature_of_record(record: &[u8]) -> Option<&'static str> {
    match Record::decode(record).ok()? {
        Record::Replica { .. } => Some("replicated"),
        Record::Rules(_) => Some("rules"),
        _ => None,
    }
}

/// Returns the feature of the kind that a chunk of a checkpoint declares.
#[must_use]
pub fn feature_of_chunk(chunk: &[u8]) -> Option<&'static str> {
    parts(chunk)
        .map_while(Result::ok)
        .find_map(|part| match part {
            Part::Replica(_) => Some("replicated"),
            Part::Rules(_) => Some("rules"),
            _ => None,
        })
}
