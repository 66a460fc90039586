//! Writes of a map. `FENCES` is false for a sharded map, whose keys may be in a different store from the locks.

use std::fmt;
use std::time::Duration;

use dhlrs_bag::document::Document;
use dhlrs_bag::{Edit, GuardedEdit, Precondition, TypedError};
use dhlrs_document::{Basis, StoredCopy};
use dhlrs_path::Path;
use dhlrs_wire::{RefusalKind, Revision, RevisionFrom, Ttl};
use futures_util::future::BoxFuture;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::Instant;

use crate::error::{ClusterError, ClusterErrorKind};
use crate::layout::values::{setting, updating};
use crate::layout::{Key, only_if, value_of};
use crate::lock::{LockGuard, fenced_error};
use crate::map::MapPlace;
use crate::process::shard::{DEFAULT_TIMEOUT, ReadLevel};

/// How long [`Compute`] retries after conflicts.
const COMPUTE_TIME_MAX: Duration = Duration::from_secs(60);

/// The effect of a write on the TTL of its key.
#[derive(Clone, Copy, Debug)]
enum NewTtl {
    /// A write with a revision precondition keeps the TTL, and any other write clears it.
    Usual,
    Cleared,
    Set(Duration),
}

/// The key of a write, and its options.
#[derive(Debug)]
struct Target {
    place: MapPlace,
    key: Result<Key, ClusterError>,
    /// The revision since which the key must have existed unchanged. `None`: no such precondition.
    unchanged_since: Option<RevisionFrom>,
    fences: Vec<GuardedEdit>,
    ttl: NewTtl,
    timeout: Duration,
}

impl Target {
    fn new(place: MapPlace, key: Result<Key, ClusterError>) -> Self {
        Self {
            place,
            key,
            unchanged_since: None,
            fences: Vec::new(),
            ttl: NewTtl::Usual,
            timeout: DEFAULT_TIMEOUT,
        }
    }

    fn key(&self) -> Result<(&Key, Path<'static>), ClusterError> {
        let key = self.key.as_ref().map_err(Clone::clone)?;
        Ok((key, self.place.path.child(&key.label)?))
    }

    async fn has_deadline(&self) -> Result<bool, ClusterError> {
        let (_, path) = self.key()?;
        let question = self.place.shard().store.time_to_live(path);
        match question.timeout(self.timeout).await {
            Err(error) if error.refusal() == Some(RefusalKind::Missing) => Ok(false),
            left => Ok(left?.is_some()),
        }
    }

    /// The edits are literal: a key is a label, and a difference has its labels from a copy of the value.
    async fn write(&self, edits: Vec<GuardedEdit>) -> Result<Revision, ClusterError> {
        let (_, path) = self.key()?;
        let edits = self.fences.iter().cloned().chain(edits).collect();
        let mut write = self
            .place
            .shard()
            .store
            .transaction(edits)
            .literal()
            .timeout(self.timeout);
        write = match self.ttl {
            NewTtl::Usual => write,
            NewTtl::Cleared => write.expire(&path, None),
            NewTtl::Set(ttl) => {
                let [min, max] = [1, Ttl::MS_MAX].map(Duration::from_millis);
                write.expire(&path, ttl.clamp(min, max))
            }
        };
        if let Some(revision) = self.unchanged_since {
            write = write.guard(path, revision);
        }
        let written = write.await;
        Ok(written
            .map_err(|error| fenced_error(error, self.fences.len()))?
            .revision)
    }
}

/// A pending insertion.
#[derive(Debug)]
#[must_use = "nothing is written until this is awaited"]
pub struct Insert<const FENCES: bool = true> {
    target: Target,
    document: Result<Document, TypedError>,
    only_if_missing: bool,
}

impl<const FENCES: bool> Insert<FENCES> {
    pub(super) fn new(
        place: MapPlace,
        key: Result<Key, ClusterError>,
        document: Result<Document, TypedError>,
    ) -> Self {
        Self {
            target: Target::new(place, key),
            document,
            only_if_missing: false,
        }
    }

    /// Sets the TTL of the key, between 1 ms and 100 years. Without this option, the insertion clears the TTL.
    pub fn ttl(mut self, ttl: Duration) -> Self {
        self.target.ttl = NewTtl::Set(ttl);
        self
    }

    /// Fails with [`Conflict`](ClusterErrorKind::Conflict) if the key exists.
    pub fn if_missing(mut self) -> Self {
        self.only_if_missing = true;
        self
    }

    /// Compare-and-swap: fails with [`Conflict`](ClusterErrorKind::Conflict) if the key is missing, or any part of its value
    /// has changed since this revision.
    pub fn if_revision(mut self, revision: impl Into<RevisionFrom>) -> Self {
        self.target.unchanged_since = Some(revision.into());
        self
    }

    /// How long to wait: 5 s by default.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.target.timeout = timeout;
        self
    }
}

impl Insert {
    /// Fails with [`FenceLost`](ClusterErrorKind::FenceLost) if the lock was lost. Call this method once for each lock.
    pub fn fenced(mut self, guard: &LockGuard) -> Self {
        self.target.fences.push(guard.fence());
        self
    }
}

impl<const FENCES: bool> IntoFuture for Insert<FENCES> {
    type Output = Result<Revision, ClusterError>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(mut self) -> Self::IntoFuture {
        if let (NewTtl::Usual, Some(_)) = (self.target.ttl, self.target.unchanged_since) {
            self.target.ttl = NewTtl::Cleared;
        }
        Box::pin(async move {
            let (key, path) = self.target.key()?;
            let edit = setting(path, self.document?, key.attributes()?);
            let precondition = self.only_if_missing.then_some(Precondition::Missing);
            self.target
                .write(vec![GuardedEdit { edit, precondition }])
                .await
        })
    }
}

/// A pending removal.
#[derive(Debug)]
#[must_use = "nothing is written until this is awaited"]
pub struct Remove<const FENCES: bool = true>(Target);

impl<const FENCES: bool> Remove<FENCES> {
    pub(super) fn new(place: MapPlace, key: Result<Key, ClusterError>) -> Self {
        Self(Target::new(place, key))
    }

    /// As [`Insert::if_revision`].
    pub fn if_revision(mut self, revision: impl Into<RevisionFrom>) -> Self {
        self.0.unchanged_since = Some(revision.into());
        self
    }

    /// How long to wait: 5 s by default.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.0.timeout = timeout;
        self
    }
}

impl Remove {
    /// As [`Insert::fenced`].
    pub fn fenced(mut self, guard: &LockGuard) -> Self {
        self.0.fences.push(guard.fence());
        self
    }
}

impl<const FENCES: bool> IntoFuture for Remove<FENCES> {
    type Output = Result<bool, ClusterError>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let (_, path) = self.0.key()?;
            match self
                .0
                .write(vec![only_if(Precondition::Present, Edit::Remove { path })])
                .await
            {
                Err(error)
                    if error.kind() == ClusterErrorKind::Conflict
                        && self.0.unchanged_since.is_none() =>
                {
                    Ok(false)
                }
                written => written.map(|_| true),
            }
        })
    }
}

type Change<'a, V> = Box<dyn FnMut(Option<V>) -> Option<V> + Send + 'a>;

/// A pending atomic update of one value. It retries conflicts for up to 60 s. An unknown outcome is returned to the caller
/// and not retried.
#[must_use = "nothing is written until this is awaited"]
pub struct Compute<'a, V, const FENCES: bool = true> {
    target: Target,
    change: Change<'a, V>,
    /// The TTL, and whether it replaces the key's existing TTL. `None`: no TTL is set.
    ttl: Option<(Duration, bool)>,
    /// Whether the result `None` removes the key. Otherwise it skips the write.
    removes: bool,
}

impl<'a, V, const FENCES: bool> Compute<'a, V, FENCES> {
    pub(super) fn new(
        place: MapPlace,
        key: Result<Key, ClusterError>,
        change: Change<'a, V>,
    ) -> Self {
        let target = Target::new(place, key);
        Self {
            target,
            change,
            ttl: None,
            removes: true,
        }
    }

    pub(super) fn skipping(mut self) -> Self {
        self.removes = false;
        self
    }

    /// Lets the key expire this long after the call, as [`Insert::ttl`] does.
    pub fn ttl(mut self, ttl: Duration) -> Self {
        self.ttl = Some((ttl, true));
        self
    }

    /// Like [`ttl`](Self::ttl), but a key that has a TTL keeps its existing TTL. This is useful for rate-limit
    /// counters.
    pub fn ttl_if_none(mut self, ttl: Duration) -> Self {
        self.ttl = Some((ttl, false));
        self
    }

    /// How long to wait for each read and each write: 5 s by default.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.target.timeout = timeout;
        self
    }
}

impl<V> Compute<'_, V> {
    /// As [`Insert::fenced`].
    pub fn fenced(mut self, guard: &LockGuard) -> Self {
        self.target.fences.push(guard.fence());
        self
    }
}

impl<'a, V: Serialize + DeserializeOwned + Send + 'a, const FENCES: bool> IntoFuture
    for Compute<'a, V, FENCES>
{
    type Output = Result<Option<V>, ClusterError>;
    type IntoFuture = BoxFuture<'a, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        let Self {
            mut target,
            mut change,
            ttl,
            removes,
        } = self;
        Box::pin(async move {
            let process = target.place.member.process.clone();
            let turn = process
                .turns
                .wait(target.key()?.1.to_string(), target.timeout)
                .await;
            let began = Instant::now();
            loop {
                let shard = target.place.shard();
                let read = shard.read(ReadLevel::Linearizable, target.timeout);
                // The two requests share one round trip to the quorum.
                let asked =
                    async { Ok(matches!(ttl, Some((_, false))) && target.has_deadline().await?) };
                let ((tree, revision), has_ttl) = tokio::try_join!(read, asked)?;
                let (key, path) = target.key()?;
                turn.note_progress();
                let stored = tree.stored_node(&path);
                let was_there = stored.is_some();
                let old: Option<V> = stored.map(value_of).transpose()?;
                let mut basis = None;
                if let Some((stored, old)) = stored.zip(old.as_ref()) {
                    basis = Some(Basis::new(StoredCopy::of(stored)?, old)?);
                }
                drop(tree);
                let mut new_ttl = NewTtl::Usual;
                // The key may have been created between the two answers, so a missing TTL is asked for again.
                if let Some((ttl, replaces)) = ttl
                    && (replaces || !was_there || !has_ttl && !target.has_deadline().await?)
                {
                    new_ttl = NewTtl::Set(ttl);
                }
                let new = change(old);
                let document = new.as_ref().map(Document::from_type).transpose()?;
                let edits = match (document, basis) {
                    (None, _) if !was_there || !removes => return Ok(None),
                    (None, _) => vec![Edit::Remove { path }.into()],
                    (Some(document), Some(basis)) => {
                        updating(&basis, &document, target.fences.len() + 1)?
                    }
                    (Some(document), None) => {
                        vec![only_if(
                            Precondition::Missing,
                            setting(path, document, key.attributes()?),
                        )]
                    }
                };
                target.ttl = if new.is_some() {
                    new_ttl
                } else {
                    NewTtl::Usual
                };
                target.unchanged_since = was_there.then(|| revision.into());
                match target.write(edits).await {
                    Err(error)
                        if error.kind() == ClusterErrorKind::Conflict
                            && began.elapsed() < COMPUTE_TIME_MAX => {}
                    written => return written.map(|_| new),
                }
            }
        })
    }
}

impl<V, const FENCES: bool> fmt::Debug for Compute<'_, V, FENCES> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Compute")
            .field("target", &self.target)
            .finish_non_exhaustive()
    }
}
