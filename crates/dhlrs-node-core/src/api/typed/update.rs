//! Read-modify-write updates by compare-and-swap, retried after conflicts.

use std::fmt;
use std::time::Duration;

use dhlrs_bag::Edit;
use dhlrs_bag::document::{Action, Document};
use dhlrs_document::Basis;
use dhlrs_path::{ParsePathError, Path};
use dhlrs_policy::rebase_text;
use dhlrs_wire::{Extra, Refusal, RefusalKind, View, WriteOutcome};
use futures_util::future::BoxFuture;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::api::conversions::IntoPath;
use crate::api::policies::BoundPolicy;
use crate::api::store_handle::{DEFAULT_TIMEOUT_MS, StoreHandle};
use crate::api::typed::structs::{Found, typed_set};
use crate::api::write::Envelope;
use crate::api::write::rewrite::Rewrite;
use crate::error::Error;

pub use crate::api::write::rewrite::UPDATE_RETRY_MS;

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
            let mut envelope = Envelope::new(self.handle);
            envelope.timeout = self.timeout;
            envelope.write.reason = self.reason;
            envelope.write.extras = self.holders.into_iter().map(Extra::Locked).collect();
            let rewrite = Rewrite {
                envelope,
                path: &path,
                view: View::Resolve,
                retry_for: self.retry_for,
            };
            let mut last = None;
            let written = rewrite.run(|found, seed| {
                let old = found.to_type::<T>()?;
                let basis = old.as_ref().map(|old| basis_of(found, old)).transpose()?;
                last = (self.change)(old);
                let Some(new) = &last else {
                    return Ok(None);
                };
                let new = Document::from_type(new).map_err(|error| error.below(&found.path))?;
                Ok(match basis {
                    Some(basis) if *basis.seen() == new => None,
                    Some(basis) if found.path.query().is_none() => {
                        Some(basis.difference(&new, seed)?)
                    }
                    _ => Some(vec![
                        Edit::document(found.path.clone(), typed_set(new)).into(),
                    ]),
                })
            });
            written.await?;
            Ok(last)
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

/// The value that a form has read. Only its type can tell which stored fields the form has seen.
#[derive(Debug)]
pub(crate) struct TypedBase {
    document: Document,
    /// Reads stored content as the form's type. `None`: the bag node is missing or null.
    read: fn(&Found) -> Result<Option<Basis>, Error>,
}

impl TypedBase {
    pub(crate) fn new<T: Serialize + DeserializeOwned>(base: &T) -> Result<Self, Error> {
        Ok(Self {
            document: Document::from_type(base)?,
            read: |found| {
                found
                    .to_type::<T>()?
                    .map(|old| basis_of(found, &old))
                    .transpose()
            },
        })
    }

    /// Writes the changes that lead from the base to `value`, and keeps all others.
    pub(crate) async fn save(
        self,
        envelope: Envelope,
        path: &Path<'static>,
        value: &Document,
    ) -> Result<WriteOutcome, Error> {
        if path.query().is_some() {
            let message = "a write with `base` needs the path of a bag node, not of an attribute";
            return Err(Refusal::new(RefusalKind::Invalid, message).into());
        }
        let (handle, timeout) = (envelope.handle.clone(), envelope.timeout);
        let outdated = match self.try_save(envelope.clone(), path, value, &[]).await {
            Err(error) if error.refusal() == Some(RefusalKind::PreconditionFailed) => error,
            outcome => return outcome,
        };
        // Only a failed save pays for this read.
        let policies = handle.policies().timeout(timeout).await.unwrap_or_default();
        if !policies.iter().any(merges_text) {
            return Err(outdated);
        }
        self.try_save(envelope, path, value, &policies).await
    }

    async fn try_save(
        &self,
        envelope: Envelope,
        path: &Path<'static>,
        value: &Document,
        policies: &[BoundPolicy],
    ) -> Result<WriteOutcome, Error> {
        let rebase = |path: &Path<'_>, [base, saved, stored]: [&str; 3]| {
            // An item is named by its position here, which only a wildcard matches.
            let labels = (path.steps()).map(|step| step.label().unwrap_or("#").to_owned());
            let bound = (policies.iter()).find(|own| own.pattern.matches(labels.clone()))?;
            merges_text(bound).then(|| rebase_text(base, saved, stored))
        };
        let written = Rewrite::new(envelope, path, View::Stored).run(|found, seed| {
            let Some(basis) = (self.read)(found)? else {
                if self.document != Document::NULL {
                    let message = format!("`{path}` was removed since the base was read");
                    return Err(Refusal::new(RefusalKind::PreconditionFailed, message).into());
                }
                let (base, value) = (Document::NULL, value.clone());
                let save = Edit::document(path.clone(), Action::Save { base, value });
                return Ok(Some(vec![save.into()]));
            };
            let merged = basis.merged(path, &self.document, value, &rebase)?;
            Ok(Some(basis.difference(&merged, seed)?))
        });
        written.await?.ok_or_else(Error::unexpected)
    }
}

fn merges_text(bound: &BoundPolicy) -> bool {
    bound.name.as_str() == "text"
}

fn basis_of<T: Serialize + DeserializeOwned>(found: &Found, value: &T) -> Result<Basis, Error> {
    Ok(Basis::new(found.copy()?, value).map_err(|error| error.below(&found.path))?)
}
