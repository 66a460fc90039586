//! The request to move a record to another store.

use std::time::Duration;

use dhlrs_path::{Dotted, ParsePathError, Path, StoreName};
use dhlrs_wire::access::{AdminReply, AdminRequest};
use dhlrs_wire::{Once, Receipt, RecordMove, RevisionFrom, WriteOutcome};

use crate::api::conversions::IntoPath;
use crate::api::request::{RequestOptions, request_builder};
use crate::api::store_handle::StoreHandle;
use crate::api::write::append::new_label;
use crate::error::Error;

/// The default timeout of a move, which copies files.
const MOVE_TIMEOUT: Duration = Duration::from_secs(30);

impl StoreHandle {
    /// Moves a record with its attributes and files to the same path of another store of its node. The caller needs the
    /// right to write the path in both stores. The outcome has the revision of this store.
    ///
    /// The node saves the move first, and finishes it after a crash. An edit that arrives during the move moves too. In
    /// a replicated store, a later offline edit is listed in the [`conflicts`](Self::conflicts) of this store. If only
    /// the target has the record, the move succeeds without a change, so a retry is safe.
    ///
    /// The move is refused as `Exists` if both stores have the path, as `Missing` if neither has, and as `NoBlob` if
    /// a file has not reached the node.
    pub fn move_to_store(&self, path: impl IntoPath, store: &str) -> MoveToStoreBuilder {
        MoveToStoreBuilder {
            options: RequestOptions::of(self),
            path: path.into_path(),
            to: store.parse(),
            unchanged_since: None,
            reason: None,
            once: None,
        }
    }
}

request_builder! {
    /// A move of a record to another store.
    MoveToStoreBuilder {
        path: Result<Path<'static>, ParsePathError>,
        to: Result<StoreName, ParsePathError>,
        unchanged_since: Option<RevisionFrom>,
        reason: Option<String>,
        once: Option<Once>,
    } -> WriteOutcome
}

impl MoveToStoreBuilder {
    /// Moves the record only if nothing in it has changed since this revision of the source.
    pub fn if_unchanged_since(mut self, revision: impl Into<RevisionFrom>) -> Self {
        self.unchanged_since = Some(revision.into());
        self
    }

    /// Attaches a note of at most 256 bytes to the changes in both stores.
    pub fn reason(mut self, reason: impl Into<String>) -> Self {
        self.reason = Some(reason.into());
        self
    }

    /// Sets an idempotency key, so that the node executes the move at most once.
    #[doc(hidden)]
    pub const fn once(mut self, once: Once) -> Self {
        self.once = Some(once);
        self
    }

    async fn ask(self) -> Result<WriteOutcome, Error> {
        let handle = &self.options.handle;
        let request = AdminRequest::Move(Box::new(RecordMove {
            from: handle.address.store().clone(),
            to: self.to?,
            path: self.path?.dotted(false),
            unchanged_since: self.unchanged_since,
            reason: self.reason,
            once: self.once.unwrap_or_else(new_key),
            principal: handle.principal.as_deref().cloned(),
        }));
        let timeout = self.options.named_timeout.unwrap_or(MOVE_TIMEOUT);
        let node = handle.node();
        match node
            .administer(handle.address.node(), request, timeout)
            .await?
        {
            AdminReply::Moved(outcome) => Ok(outcome),
            _ => Err(Error::unexpected()),
        }
    }
}

/// Returns an idempotency key that no other write has.
pub fn new_key() -> Once {
    let key = new_label().into_bytes();
    Once {
        key,
        request: key,
        receipt: Receipt::Nothing,
    }
}
