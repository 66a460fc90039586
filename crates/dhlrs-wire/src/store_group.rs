//! The requests that concern several stores of one node.

use dhlrs_path::{Path, StoreName};
use serde::{Deserialize, Serialize};

use crate::access::{Principal, StorePrefix};
use crate::{Once, Revision, RevisionFrom, text};

/// The maximum number of stores in one [`Reply::Stores`](crate::Reply::Stores). A shorter page is the last one.
pub const STORES_PAGE_MAX: usize = 2_048;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoresWanted {
    #[serde(with = "text")]
    pub prefix: StorePrefix,
    /// The caller must be able to read this path in each store that can have the prefix.
    #[serde(with = "text")]
    pub path: Path<'static>,
    /// The last name of the previous page. `None`: the first page.
    #[serde(with = "text::option")]
    pub after: Option<StoreName>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreRevision {
    #[serde(with = "text")]
    pub store: StoreName,
    pub revision: Revision,
}

/// The move of a record to the same path of another store. A node saves it as JSON, so the names of its fields are stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordMove {
    #[serde(with = "text")]
    pub from: StoreName,
    #[serde(with = "text")]
    pub to: StoreName,
    #[serde(with = "text")]
    pub path: Path<'static>,
    /// `None`: the move has no precondition.
    pub unchanged_since: Option<RevisionFrom>,
    pub reason: Option<String>,
    /// The idempotency key of the removal from the source.
    pub once: Once,
    /// The caller. For a neighbour's request, the node replaces it. `None`: the node's own program.
    pub principal: Option<Principal>,
}
