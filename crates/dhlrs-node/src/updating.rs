//! Updates: a read, a change by the caller, and a guarded write, repeated while other writers come between.

use std::fmt;
use std::time::Duration;

use dhlrs_bag::{BagNode, Branch, Content, Edit, GuardedEdit, Precondition};
use dhlrs_path::{ParsePathError, Path};
use dhlrs_wire::RefusalKind;
use futures_util::future::BoxFuture;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::Instant;

use crate::error::{Error, ErrorKind};
use crate::handle::{DEFAULT_TIMEOUT_MS, StoreHandle};
use crate::into::IntoPath;
use crate::structs::{Found, bag_of, content_of};

/// The time in ms for which an update repeats itself after conflicts, if it is not told otherwise.
pub const UPDATE_RETRY_MS: u64 = 60_000;

impl StoreHandle {
    /// Changes a value of a serde type, and loses no write of another caller.
    ///
    /// `change` gets the value as [`get_into`](Self::get_into) reads it. It returns the new value, or `None` to write nothing.
    /// If the bag node has changed meanwhile, the write is refused and `change` is called again. The result is the value that
    /// was written.
    ///
    /// Only the fields that differ are written, so attributes and fields that `T` does not know stay. A sequence that differs
    /// is written whole. In a replicated store, the guard holds for the copy that is asked.
    ///
    /// An error whose [outcome is unknown](Error::outcome_unknown) is returned, not retried: the write may have been applied.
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
            reason: None,
            timeout: Duration::from_millis(DEFAULT_TIMEOUT_MS),
            retry_for: Duration::from_millis(UPDATE_RETRY_MS),
        }
    }
}

/// An update that is about to be made.
#[must_use = "nothing is written until this is awaited"]
pub struct UpdateBuilder<'a, T> {
    handle: StoreHandle,
    path: Result<Path<'static>, ParsePathError>,
    change: Box<dyn FnMut(Option<T>) -> Option<T> + Send + 'a>,
    reason: Option<String>,
    timeout: Duration,
    retry_for: Duration,
}

impl<T> UpdateBuilder<'_, T> {
    /// A note that travels with the change, for people and filters; at most 256 bytes.
    pub fn reason(mut self, reason: impl Into<String>) -> Self {
        self.reason = Some(reason.into());
        self
    }

    /// How long to wait for each answer of the store.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// How long to repeat after conflicts; by default [`UPDATE_RETRY_MS`]. Then the update fails with `PreconditionFailed`,
    /// and has written nothing.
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
            let (path, began) = (self.path?, Instant::now());
            let mut refused = None;
            loop {
                let rows = self.handle.read_whole(&path, self.timeout).await?;
                let found = Found::from_rows(rows, &path).await?;
                // If the store has not changed since the refused attempt, no conflict was the cause.
                if let Some((_, error)) = refused.take_if(|(at, _)| *at == found.revision) {
                    return Err(error);
                }
                let old = found.to_type::<T>()?;
                let before = old
                    .as_ref()
                    .map(|old| content_of(old, &found.path))
                    .transpose()?;
                let Some(new) = (self.change)(old) else {
                    return Ok(None);
                };
                let edits = edits::<T>(&found, before, content_of(&new, &found.path)?)?;
                if edits.is_empty() {
                    return Ok(Some(new));
                }
                let mut write = self.handle.transaction(edits).timeout(self.timeout);
                if found.content.is_some() {
                    write = write.guard(&found.path, found.revision);
                }
                if let Some(reason) = &self.reason {
                    write = write.reason(reason);
                }
                match write.await {
                    Ok(_) => return Ok(Some(new)),
                    Err(error) if is_conflict(&error) && began.elapsed() < self.retry_for => {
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

fn is_conflict(error: &Error) -> bool {
    error.refusal() == Some(RefusalKind::PreconditionFailed)
}

/// The edits that turn the content that was found into `after`. `before` is that content as `T` sees it.
fn edits<T: DeserializeOwned>(
    found: &Found,
    before: Option<Content>,
    after: Content,
) -> Result<Vec<GuardedEdit>, Error> {
    if before.as_ref() == Some(&after) {
        return Ok(Vec::new());
    }
    if let (
        Some(stored @ Content::Branch(_)),
        Some(before @ Content::Branch(_)),
        Content::Branch(_),
    ) = (&found.content, before, &after)
    {
        let (mut stored, before, after) = (
            bag_of(stored.clone())?,
            bag_of(before)?,
            bag_of(after.clone())?,
        );
        let differing = differing(stored.root(), before.root(), after.root())?;
        // A field that is stored under an alias would be there twice. Then the value is written whole.
        let edit = |path: Path<'static>, content: &Option<Content>| match content {
            Some(content) => Edit::set(path, content.clone()),
            None => Edit::Remove { path },
        };
        let mut tried = differing
            .iter()
            .map(|(path, content)| stored.edit(edit(path.clone(), content)));
        if tried.all(|tried| tried.is_ok()) && stored.root().to_type::<T>().is_ok() {
            let below =
                |(path, content): &(Path<'_>, _)| Ok(edit(found.path.join(path)?, content).into());
            return differing.iter().map(below).collect();
        }
    }
    Ok(vec![GuardedEdit {
        edit: Edit::set(found.path.clone(), after),
        precondition: found.content.is_none().then_some(Precondition::Missing),
    }])
}

/// The fields at any depth in which two values differ, each with its new content. `None`: the field is gone.
/// A field that is not `stored` as a bag has come from a default, so it is written whole.
fn differing(
    stored: BagNode<'_>,
    before: BagNode<'_>,
    after: BagNode<'_>,
) -> Result<Vec<(Path<'static>, Option<Content>)>, Error> {
    let mut differing = Vec::new();
    let mut pairs = vec![(Some(stored), before, after)];
    while let Some((stored, before, after)) = pairs.pop() {
        let Some(stored) =
            stored.filter(|bag| bag.is_bag() && has_fields(before) && has_fields(after))
        else {
            let new = content(after)?;
            if content(before)? != new {
                differing.push((after.path(), Some(new)));
            }
            continue;
        };
        let gone = before
            .children()
            .filter(|old| after.child(old.label().as_str()).is_none());
        differing.extend(gone.map(|old| (old.path(), None)));
        for new in after.children() {
            let label = new.label().as_str();
            match before.child(label) {
                Some(old) => pairs.push((stored.child(label), old, new)),
                None => differing.push((new.path(), Some(content(new)?))),
            }
        }
    }
    Ok(differing)
}

/// Whether the labels of a bag identify its children. Those of a sequence are only their places: `0`, `1` and so on.
fn has_fields(node: BagNode<'_>) -> bool {
    let is_place =
        |(place, child): (usize, BagNode<'_>)| child.label().as_str() == place.to_string();
    node.is_bag() && (node.is_empty() || !node.children().enumerate().all(is_place))
}

fn content(node: BagNode<'_>) -> Result<Content, Error> {
    match node.value() {
        Some(value) => Ok(Content::Value(value.clone())),
        None => Branch::from_rows(node.rows())
            .map(Content::Branch)
            .map_err(|error| Error::caused_by(ErrorKind::WrongType, error)),
    }
}
