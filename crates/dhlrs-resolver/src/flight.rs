//! The state of one in-flight resolver call.

use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_path::Path;

use crate::call::{Key, Rules, Slot};

/// An in-flight resolver call, shared by all readers that wait for it.
#[derive(Debug)]
pub(crate) struct Flight {
    pub(crate) slot: Slot,
    pub(crate) key: Arc<Key>,
    pub(crate) path: Path<'static>,
    pub(crate) rules: Rules,
    pub(crate) deadline_ms: u64,
    pub(crate) state: State,
    pub(crate) failures: u32,
    // The slot was invalidated after the call started. Only readers from before the invalidation get the result.
    pub(crate) overtaken: bool,
    // Whether the call refreshes the cache, and so needs no reader.
    pub(crate) background: bool,
    // The waiting readers, in arrival order.
    pub(crate) readers: BTreeMap<u64, Reader>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State {
    Calling,
    // The call is backing off until the next attempt.
    Waiting { retry_ms: u64 },
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Reader {
    pub(crate) reader: u64,
    pub(crate) deadline_ms: u64,
}
