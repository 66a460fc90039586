//! The marker that a store replaces with its time.

use serde::ser::{Error, Serialize, Serializer};

/// The name by which the writer of rows recognises the marker.
pub(super) const SERVER_TIME: &str = "dhlrs_bag::ServerTime";

/// Stands for the time at which an owned or a strong store accepts the write. It is read back as a
/// [`Timestamp`](crate::Timestamp), and a check demands it with `FIELD == now`.
///
/// Write it with `set_from` or `append_from`, alone or as a part of a value. Every other serializer fails on it, including
/// that of `serde_json::json!`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ServerTime;

impl Serialize for ServerTime {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_newtype_struct(SERVER_TIME, &Unwritable)
    }
}

/// Any content would be stored as ordinary data, once it has passed through another format.
struct Unwritable;

impl Serialize for Unwritable {
    fn serialize<S: Serializer>(&self, _: S) -> Result<S::Ok, S::Error> {
        Err(Error::custom(
            "`ServerTime` must be written to a store with `set_from` or `append_from`, alone or in a struct",
        ))
    }
}
