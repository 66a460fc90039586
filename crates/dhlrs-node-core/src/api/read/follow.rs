//! Streams a value: first its current state, then its later states.

use std::fmt;
use std::future::poll_fn;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use dhlrs_bag::{ChangeKind, Value};
use dhlrs_clock::RetryDelay;
use dhlrs_path::{ParsePathError, Path, Step};
use dhlrs_wire::{RefusalKind, Reply, Request, View};
use futures_util::Stream;
use futures_util::future::BoxFuture;
use futures_util::stream::{BoxStream, unfold};
use serde::de::DeserializeOwned;
use tokio::time::sleep;
use tracing::warn;

use crate::api::conversions::IntoPath;
use crate::api::read::rows::RowStream;
use crate::api::read::watch::{Watch, WatchEvent};
use crate::api::store_handle::{DEFAULT_TIMEOUT_MS, StoreHandle};
use crate::api::typed::structs::{Found, one_attribute};
use crate::error::{Error, ErrorKind};

/// The pause in ms after a failed read. Each further failure doubles it, up to [`RETRY_MS_MAX`].
pub(crate) const RETRY_MS_MIN: u64 = 50;
pub(crate) const RETRY_MS_MAX: u64 = 2_000;

impl StoreHandle {
    /// Whether a read of this path runs a resolver.
    ///
    /// # Errors
    ///
    /// `NoRoute`, `Timeout`.
    #[doc(hidden)]
    pub async fn is_resolved(&self, path: Path<'static>, timeout: Duration) -> Result<bool, Error> {
        match self.ask(Request::IsResolved { path }, timeout).await? {
            Reply::IsResolved(is_resolved) => Ok(is_resolved),
            _ => Err(Error::unexpected()),
        }
    }

    /// Returns a stream of the value at a path, as [`get_into`](Self::get_into) reads it: the current value, then later
    /// values.
    ///
    /// The call fails immediately if the store cannot be reached. [`Follow`] lists the guarantees of the stream.
    ///
    /// ```
    #[doc = example_with_store!()]
    /// let mut speed = store.follow::<u32>("pump.speed").await?;
    /// assert_eq!(speed.next().await.ok_or("shut down")??, None);
    /// store.set("pump.speed", 3).await?;
    /// assert_eq!(speed.next().await.ok_or("shut down")??, Some(3));
    /// # Ok(()) }
    /// ```
    pub fn follow<T: DeserializeOwned + PartialEq>(&self, path: impl IntoPath) -> FollowBuilder<T> {
        FollowBuilder {
            handle: self.clone(),
            path: path.into_path(),
            timeout: Duration::from_millis(DEFAULT_TIMEOUT_MS),
            wanted: PhantomData,
        }
    }
}

/// A pending [`Follow`].
#[derive(Debug)]
#[must_use = "nothing is followed until this is awaited"]
pub struct FollowBuilder<T> {
    handle: StoreHandle,
    path: Result<Path<'static>, ParsePathError>,
    timeout: Duration,
    wanted: PhantomData<fn() -> T>,
}

impl<T> FollowBuilder<T> {
    /// How long to wait for each answer of the store.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }
}

impl<T: DeserializeOwned + PartialEq> IntoFuture for FollowBuilder<T> {
    type Output = Result<Follow<T>, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        let Self {
            handle,
            path,
            timeout,
            ..
        } = self;
        Box::pin(async move {
            let path = path?;
            one_attribute(&path)?;
            let follower = Follower::begin(handle, path, timeout).await?;
            let found = unfold(follower, |mut follower| async {
                Some((follower.next_found().await?, follower))
            });
            Ok(Follow {
                found: Box::pin(futures_util::StreamExt::fuse(found)),
                last: None,
                wanted: PhantomData,
            })
        })
    }
}

/// A [`Stream`] of the value at a path, now and after each change. Drop the stream to cancel it.
///
/// - The stream never misses the newest value, but may skip values in between. A slow reader costs the store no
///   memory.
/// - It never yields the same value or error twice in a row.
/// - It continues after a lost link and after a restart of the store's process. Meanwhile it yields nothing, and logs a
///   warning if a request fails.
/// - Content that is not a `T` yields an error item, as does a permanent refusal. The stream continues in both cases.
pub struct Follow<T> {
    found: BoxStream<'static, Result<Found, Error>>,
    /// The source of the last item. `None`: there was no item yet.
    last: Option<Result<Found, Error>>,
    wanted: PhantomData<fn() -> T>,
}

impl<T: DeserializeOwned + PartialEq> Follow<T> {
    /// Waits for the next value. `Ok(None)`: the bag node is missing or Null. `None`: this process's node was shut down. This
    /// method is cancel safe.
    pub async fn next(&mut self) -> Option<Result<Option<T>, Error>> {
        poll_fn(|context| Pin::new(&mut *self).poll_next(context)).await
    }
}

impl<T: DeserializeOwned + PartialEq> Stream for Follow<T> {
    type Item = Result<Option<T>, Error>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        let item = |found: &Result<Found, Error>| found.as_ref().map_err(Error::clone)?.to_type();
        while let Some(found) = ready!(this.found.as_mut().poll_next(context)) {
            // A value with a NaN does not equal itself, but its content does.
            if matches!((&this.last, &found), (Some(Ok(last)), Ok(now)) if last.content == now.content)
            {
                continue;
            }
            let now = item(&found);
            let is_repeated = match (this.last.replace(found).as_ref().map(item), &now) {
                (Some(Ok(last)), Ok(now)) => last == *now,
                (Some(Err(last)), Err(now)) => last.message() == now.message(),
                _ => false,
            };
            if !is_repeated {
                return Poll::Ready(Some(now));
            }
        }
        Poll::Ready(None)
    }
}

impl<T> fmt::Debug for Follow<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Follow").finish_non_exhaustive()
    }
}

/// Reads a path again whenever it may have changed.
///
/// Each read has its own watch, which starts before the read and ends at its first event. So no
/// change is missed or queued, and a watch that lags or ends is handled like a change.
#[derive(Debug)]
pub struct Follower {
    handle: StoreHandle,
    path: Path<'static>,
    timeout: Duration,
    /// The watch that began before the last read, or before the next one if `is_read` is false.
    watch: Option<Watch>,
    is_read: bool,
    /// Whether the last read has found a bag node that is not Null.
    had_value: bool,
    /// The pause in ms before the next read. 0: the last read did not fail.
    retry_ms: u64,
    retry_delay: RetryDelay,
}

impl Follower {
    /// Begins to follow a path.
    ///
    /// # Errors
    ///
    /// The errors of [`StoreHandle::watch`].
    pub async fn begin(
        handle: StoreHandle,
        path: Path<'static>,
        timeout: Duration,
    ) -> Result<Self, Error> {
        let mut follower = Self {
            handle,
            path,
            timeout,
            watch: None,
            is_read: false,
            had_value: false,
            retry_ms: 0,
            retry_delay: RetryDelay::new(RETRY_MS_MIN, RETRY_MS_MAX),
        };
        follower.watch().await?;
        Ok(follower)
    }

    /// Waits until the path may have changed, and passes its rows to `take`. The first call does not wait, and the call after
    /// an error only pauses. `None`: the node was shut down.
    pub async fn next<T, F>(
        &mut self,
        take: impl FnOnce(RowStream) -> F,
    ) -> Option<Result<T, Error>>
    where
        F: Future<Output = Result<T, Error>>,
    {
        let mut is_resolved = false;
        if let Some(watch) = self.watch.as_mut().filter(|_| self.is_read) {
            let event = watch.next().await;
            is_resolved = event.as_ref().is_some_and(is_of_resolver);
            self.watch = None;
            if matches!(event, Some(WatchEvent::Ended(_))) {
                self.await_store().await;
            }
        }
        if self.retry_ms > 0 {
            sleep(Duration::from_millis(self.retry_ms)).await;
        }
        let read = async {
            self.watch().await?;
            take(self.read(is_resolved).await?).await
        };
        let read = read.await;
        match &read {
            Ok(_) => {
                (self.is_read, self.retry_ms) = (true, 0);
                self.retry_delay.reset();
            }
            Err(error) if error.kind() == ErrorKind::Closed => return None,
            Err(_) => {
                self.watch = None;
                self.retry_ms = self.retry_delay.advance_ms();
            }
        }
        Some(read)
    }

    /// Waits until a new watch has begun, or has been refused for good.
    async fn await_store(&mut self) {
        loop {
            sleep(self.retry_delay.advance()).await;
            if !self.watch().await.is_err_and(|error| passes(&error)) {
                return;
            }
        }
    }

    /// Like [`next`](Self::next), but waits out transient errors, with one warning.
    async fn next_found(&mut self) -> Option<Result<Found, Error>> {
        let path = self.path.clone();
        let mut is_warned = false;
        loop {
            match self.next(|rows| Found::from_rows(rows, &path)).await? {
                Err(error) if passes(&error) => {
                    if !std::mem::replace(&mut is_warned, true) {
                        let store = self.handle.address();
                        warn!(%store, %path, "cannot read a followed value, trying again: {error}");
                    }
                }
                found => return Some(found),
            }
        }
    }

    /// After a resolver has answered, its cached value is read. A resolver without a cache would otherwise run again,
    /// and its answer would wake the follower in an endless loop. If the value has vanished, the cache may only have
    /// dropped it, so the resolver is asked once.
    async fn read(&mut self, is_resolved: bool) -> Result<RowStream, Error> {
        // The resolvers below the path do not run, because each change would run them all again.
        let read = || {
            self.handle
                .read_whole(&self.path, self.timeout)
                .view(View::Listing)
        };
        let has_value = |rows: &RowStream| {
            rows.peek()
                .is_some_and(|top| top.value != Some(Value::Null))
        };
        let cached = match is_resolved {
            true => Some(read().view(View::Cached).await?),
            false => None,
        };
        let rows = match cached.filter(|rows| has_value(rows) || !self.had_value) {
            Some(rows) => rows,
            None => read().await?,
        };
        self.had_value = has_value(&rows);
        Ok(rows)
    }

    /// The path to watch in order to see every change that may affect `path`.
    #[doc(hidden)]
    #[must_use]
    pub fn watched_for(path: &Path<'_>) -> Path<'static> {
        // A step such as `#0` may refer to a different bag node after any change of the enclosing bag.
        let depth = match path.steps().any(|step| step == Step::Parent) {
            true => 0,
            false => path
                .steps()
                .position(|step| !matches!(step, Step::Label(_)))
                .unwrap_or(path.depth()),
        };
        path.head(depth).without_query().into_owned()
    }

    async fn watch(&mut self) -> Result<(), Error> {
        if self.watch.is_some() {
            return Ok(());
        }
        let around = Self::watched_for(&self.path);
        let watch = self
            .handle
            .watch(around)
            .covering_positions(true)
            // A resumed watch would lack the answers of resolvers, which the store does not keep.
            .ends_if_away(true)
            .credit(1)
            .timeout(self.timeout);
        (self.watch, self.is_read) = (Some(watch.await?), false);
        Ok(())
    }
}

/// Whether the event contains only resolved values. An invalidation has the same kind of change, but comes from a
/// message.
fn is_of_resolver(event: &WatchEvent) -> bool {
    matches!(event, WatchEvent::Changes(watched)
        if watched.meta.msg_id.is_none() && watched.changes.iter().all(|change| change.kind == ChangeKind::Resolve))
}

/// Whether the error comes from a lost link or a busy store.
fn passes(error: &Error) -> bool {
    matches!(
        error.refusal(),
        Some(
            RefusalKind::NoRoute
                | RefusalKind::Unavailable
                | RefusalKind::Timeout
                | RefusalKind::Overloaded
                | RefusalKind::HopLimit
                | RefusalKind::SnapshotExpired
        )
    )
}
