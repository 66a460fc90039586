//! Read-modify-write updates by compare-and-swap, retried after conflicts.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use dhlrs_bag::Value;
use dhlrs_json::document::{Action, Basis, Document, Old};
use dhlrs_path::{ParsePathError, Path};
use dhlrs_wire::RefusalKind;
use futures_util::future::BoxFuture;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::Instant;

use crate::api::conversions::IntoPath;
use crate::api::store_handle::{DEFAULT_TIMEOUT_MS, StoreHandle};
use crate::api::typed::structs::Found;
use crate::error::Error;

/// The default time in ms for which an update retries after conflicts.
pub const UPDATE_RETRY_MS: u64 = 60_000;

impl StoreHandle {
    /// Updates a value of a serde type by compare-and-swap, so that it overwrites no other caller's write.
    ///
    /// `change` gets the value as [`get_into`](Self::get_into) reads it. It returns the new value, or `None` to write
    /// nothing. If the bag node has changed meanwhile, the write is refused and `change` is called again. The result is the
    /// last value that `change` has returned. Updates of the same path within one process are queued, so they do not conflict
    /// with each other.
    ///
    /// Only the fields that differ are written, so attributes and fields that `T` does not know are preserved, even in the
    /// items of lists. In a replicated store, the precondition is checked only on the replica that receives the request.
    ///
    /// An error whose [outcome is unknown](Error::outcome_unknown) is returned, not retried: the write may have been applied.
    ///
    /// ```
    #[doc = example_with_store!()]
    /// store.set("stock.soup", 1).await?;
    /// let take_one = |left: Option<u32>| left?.checked_sub(1);
    /// assert_eq!(store.update("stock.soup", take_one).await?, Some(0));
    /// assert_eq!(store.update("stock.soup", take_one).await?, None);
    /// # Ok(()) }
    /// ```
    pub fn update<'a, T, R>(
        &self,
        path: impl IntoPath,
        mut change: impl FnMut(Option<T>) -> R + Send + 'a,
    ) -> UpdateBuilder<'a, T>
    where
        T: Serialize + DeserializeOwned + Send,
        R: Into<Option<T>>,
    {
        UpdateBuilder {
            handle: self.clone(),
            path: path.into_path(),
            change: Box::new(move |old| change(old).into()),
            holders: Vec::new(),
            reason: None,
            timeout: Duration::from_millis(DEFAULT_TIMEOUT_MS),
            retry_for: Duration::from_millis(UPDATE_RETRY_MS),
        }
    }
}

/// A pending update.
#[must_use = "nothing is written until this is awaited"]
pub struct UpdateBuilder<'a, T> {
    handle: StoreHandle,
    path: Result<Path<'static>, ParsePathError>,
    change: Box<dyn FnMut(Option<T>) -> Option<T> + Send + 'a>,
    /// The holders of the locks that the write needs.
    holders: Vec<Path<'static>>,
    reason: Option<String>,
    timeout: Duration,
    retry_for: Duration,
}

impl<T> UpdateBuilder<'_, T> {
    /// Writes only while a lock is held; see [`SetBuilder::if_locked`](crate::SetBuilder::if_locked). If the lock is lost,
    /// the update fails with `PreconditionFailed`, and does not retry.
    pub fn if_locked(mut self, holder: &Path<'static>) -> Self {
        self.holders.push(holder.clone());
        self
    }

    /// Attaches a note of at most 256 bytes to the change. People can read the note, and filters can match it.
    pub fn reason(mut self, reason: impl Into<String>) -> Self {
        self.reason = Some(reason.into());
        self
    }

    /// How long to wait for each answer of the store. It also limits the wait behind earlier updates that make no progress.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// How long to retry after conflicts; by default [`UPDATE_RETRY_MS`]. Then the update fails with `PreconditionFailed`,
    /// and has written nothing. Time spent queued counts too: an update that has waited this long skips the queue and tries
    /// once.
    pub fn retry_for(mut self, duration: Duration) -> Self {
        self.retry_for = duration;
        self
    }
}

impl<'a, T: Serialize + DeserializeOwned + Send + 'a> IntoFuture for UpdateBuilder<'a, T> {
    type Output = Result<Option<T>, Error>;
    type IntoFuture = BoxFuture<'a, Self::Output>;

    fn into_future(mut self) -> Self::IntoFuture {
        Box::pin(async move {
            let path = self.path?;
            let began = Instant::now();
            let address = format!("{}/{path}", self.handle.address);
            let turn = self.handle.shared.updates.wait(address, self.timeout);
            let turn = tokio::time::timeout(self.retry_for, turn).await;
            let mut refused = None;
            loop {
                let rows = self.handle.read_whole(&path, self.timeout).await?;
                let found = Found::from_rows(rows, &path).await?;
                if let Ok(turn) = &turn {
                    turn.note_progress();
                }
                // If the store has not changed since the refused attempt, the cause was not a
                // conflict.
                if let Some((_, error)) = refused.take_if(|(at, _)| *at == found.revision) {
                    return Err(error);
                }
                let old = found.to_type::<T>()?;
                let basis = old.as_ref().map(|old| basis_of(&found, old)).transpose()?;
                let Some(new) = (self.change)(old) else {
                    return Ok(None);
                };
                let document =
                    Document::from_type(&new).map_err(|error| error.below(&found.path))?;
                if basis.as_ref().is_some_and(|basis| basis.seen == document) {
                    return Ok(Some(new));
                }
                let basis = basis.filter(|_| found.path.query().is_none()).map(Arc::new);
                let write = self
                    .handle
                    .transaction(Vec::new())
                    .step(found.path.clone(), Action::Update(document, basis))
                    .timeout(self.timeout);
                let mut write = match found.content {
                    Some(_) => write.guard(&found.path, found.revision),
                    None => write.if_missing(),
                };
                if let Some(reason) = &self.reason {
                    write = write.reason(reason);
                }
                for holder in &self.holders {
                    write = write.if_locked(holder);
                }
                match write.await {
                    Ok(_) => return Ok(Some(new)),
                    Err(error) if is_conflict(&error) && began.elapsed() < self.retry_for => {
                        // A write under a lost lock is refused with the same error kind as a conflict.
                        for holder in &self.holders {
                            if let Ok(None) = self.handle.get(holder).timeout(self.timeout).await {
                                return Err(error);
                            }
                        }
                        refused = Some((found.revision, error));
                    }
                    Err(error) => return Err(error),
                }
            }
        })
    }
}

impl<T> fmt::Debug for UpdateBuilder<'_, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("UpdateBuilder")
            .field("handle", &self.handle)
            .field("path", &self.path)
            .finish_non_exhaustive()
    }
}

fn basis_of<T: Serialize + DeserializeOwned>(found: &Found, value: &T) -> Result<Basis, Error> {
    let content = found.content.clone().unwrap_or(Value::Null.into());
    let old = Old::with(found.path.clone(), content, found.attributes.clone(), None)?;
    Ok(Basis::new(old, value).map_err(|error| error.below(&found.path))?)
}

fn is_conflict(error: &Error) -> bool {
    error.refusal() == Some(RefusalKind::PreconditionFailed)
}
