//! A search that is repeated whenever its store says that the result may have changed.

use std::fmt;
use std::pin::{Pin, pin};
use std::sync::{Mutex, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use dhlrs_bag::ChangeKind;
use dhlrs_clock::RetryDelay;
use dhlrs_json::query::ask_for_more;
use dhlrs_wire::{LiveSearch, Refusal, RefusalKind, Revision, Search};
use futures_util::stream::{self, BoxStream, Stream, StreamExt};
use tokio::time::{Instant, sleep_until};

use super::{Hits, Merge, SearchBuilder, SearchTarget};
use crate::api::read::follow::{RETRY_MS_MAX, RETRY_MS_MIN};
use crate::api::read::watch::{Watch, WatchEvent};
use crate::entropy::random_bytes;
use crate::error::{Error, ErrorKind};

/// The time after which a search that still waits for its turn is sent again.
const TURN_TIMEOUT: Duration = Duration::from_secs(600);

impl SearchBuilder {
    /// Starts a live query. It yields the result now and whenever it changes, even if only in [`Hits::more`]. A write
    /// that cannot change the result causes no search.
    ///
    /// With a [`timeout`](Self::timeout), each search that takes longer yields an error. Without a timeout, the result is
    /// only delayed.
    ///
    /// # Errors
    ///
    /// The errors of the search, and of a watch.
    pub async fn follow(self) -> Result<FollowedSearch, Error> {
        if let SearchTarget::Group(group) = &self.target {
            return Box::pin(Merge::new(group, &self)?.follow()).await;
        }
        // Report an invalid expression once, here, instead of with every result.
        let probe = Search {
            limit: 0,
            counts: false,
            ..self.search.clone()?
        };
        match self.send(probe, None).await {
            Err(error) if error.refusal() != Some(RefusalKind::Overloaded) => Err(error),
            _ => Ok(FollowedSearch::new(SearchFollower {
                timeout: (!self.is_default_timeout).then_some(self.timeout),
                ..self.follow_unchecked(false).await?
            })),
        }
    }

    /// Like [`follow`](Self::follow), but the timeout applies only until the live query has begun.
    #[doc(hidden)]
    pub async fn follow_patiently(mut self) -> Result<FollowedSearch, Error> {
        self.is_default_timeout = true;
        self.follow().await
    }

    /// Like [`follow`](Self::follow), but an invalid query may be reported only with the first result, and no search times
    /// out. With `fails_if_away`, a lost link or leader is an error at once.
    #[doc(hidden)]
    pub async fn follow_unchecked(self, fails_if_away: bool) -> Result<SearchFollower, Error> {
        Ok(SearchFollower {
            notices: Some(Notices::begin(&self, fails_if_away).await?),
            search: self,
            fails_if_away,
            timeout: None,
            current: None,
            last: None,
            rested: Instant::now(),
            retry_delay: RetryDelay::new(RETRY_MS_MIN, RETRY_MS_MAX),
        })
    }
}

/// A [`Stream`] of the results of a live query. It may skip results, but never the newest. A busy store only delays the
/// results. Drop the stream to cancel the query.
pub struct FollowedSearch {
    /// The mutex is never locked. It makes this type `Sync`.
    results: Mutex<BoxStream<'static, Result<Hits, Error>>>,
}

impl FollowedSearch {
    fn new(follower: SearchFollower) -> Self {
        Self::of(stream::unfold(follower, async |mut follower| {
            Some((follower.next().await?, follower))
        }))
    }

    pub(super) fn of(results: impl Stream<Item = Result<Hits, Error>> + Send + 'static) -> Self {
        Self {
            results: Mutex::new(results.fuse().boxed()),
        }
    }

    /// Waits for the next result. After an error, such as a lost link, it pauses and continues. `None`: this process's node
    /// was shut down. This method is cancel safe.
    pub async fn next(&mut self) -> Option<Result<Hits, Error>> {
        StreamExt::next(self).await
    }
}

impl Stream for FollowedSearch {
    type Item = Result<Hits, Error>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let results = self.get_mut().results.get_mut();
        results
            .unwrap_or_else(PoisonError::into_inner)
            .poll_next_unpin(context)
    }
}

impl fmt::Debug for FollowedSearch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FollowedSearch").finish_non_exhaustive()
    }
}

/// Repeats a search whenever its result may have changed.
#[derive(Debug)]
pub struct SearchFollower {
    search: SearchBuilder,
    fails_if_away: bool,
    /// The timeout of each search. `None`: a search waits for its turn.
    timeout: Option<Duration>,
    /// `None`: the stream of notifications has ended.
    notices: Option<Notices>,
    /// The revision of the last result. `None`: a search is due.
    current: Option<Revision>,
    last: Option<Hits>,
    /// The earliest time for the next search. Each search is followed by an equally long pause, so
    /// a busy store is searched at most half of the time.
    rested: Instant,
    retry_delay: RetryDelay,
}

#[derive(Debug)]
struct Notices {
    watch: Watch,
    /// The token of the live query.
    token: u64,
}

impl SearchFollower {
    async fn next(&mut self) -> Option<Result<Hits, Error>> {
        loop {
            let hits = match self.next_search().await {
                Ok(hits) => hits,
                Err(error) => return (error.kind() != ErrorKind::Closed).then_some(Err(error)),
            };
            if self
                .last
                .as_ref()
                .is_none_or(|last| last.differs_from(&hits))
            {
                return Some(Ok(self.last.insert(hits).clone()));
            }
        }
    }

    /// Returns the result of the next search, even if it equals the previous result.
    #[doc(hidden)]
    pub async fn next_search(&mut self) -> Result<Hits, Error> {
        use RefusalKind::{Missing, Overloaded, SnapshotExpired, Timeout};
        loop {
            let error = match self.attempt().await {
                Ok(Some(hits)) => return Ok(hits),
                Ok(None) => None,
                Err(error) => Some(error),
            };
            (self.notices, self.current) = (None, None);
            self.rested = Instant::now() + Duration::from_millis(self.retry_delay.advance_ms());
            let Some(error) = error else { continue };
            match error.refusal() {
                // A restarted store, or another member, does not know the token.
                Some(Missing | Overloaded | SnapshotExpired) => {}
                Some(Timeout) if self.timeout.is_none() => {}
                _ => return Err(error),
            }
        }
    }

    /// Returns `None` if the stream of notifications has ended and can be restarted.
    async fn attempt(&mut self) -> Result<Option<Hits>, Error> {
        while let (Some(current), Some(notices)) = (self.current, &mut self.notices) {
            match notices.watch.next().await {
                Some(event) if is_contained(&event, current) => {}
                Some(WatchEvent::Ended(refusal)) => return self.ended(refusal),
                _ => self.current = None,
            }
        }
        if self.rested > Instant::now() {
            sleep_until(self.rested).await;
        }
        let notices = match &mut self.notices {
            Some(notices) => notices,
            None => self
                .notices
                .insert(Notices::begin(&self.search, self.fails_if_away).await?),
        };
        let began = Instant::now();
        let search = self
            .search
            .clone()
            .timeout(self.timeout.unwrap_or(TURN_TIMEOUT));
        let mut searched = pin!(search.ask_as(Some(notices.token)));
        let mut is_outdated = false;
        let hits = loop {
            tokio::select! {
                biased;
                hits = &mut searched => break hits?,
                Some(event) = notices.watch.next() => match event {
                    WatchEvent::Ended(refusal) => return self.ended(refusal),
                    _ => is_outdated = true,
                },
            }
        };
        self.current = (!is_outdated).then_some(hits.revision);
        self.rested = Instant::now() + began.elapsed();
        self.retry_delay.reset();
        Ok(Some(hits))
    }

    fn ended(&self, refusal: Refusal) -> Result<Option<Hits>, Error> {
        match self.fails_if_away {
            true => Err(refusal.into()),
            false => Ok(None),
        }
    }
}

impl Notices {
    async fn begin(builder: &SearchBuilder, ends_if_away: bool) -> Result<Self, Error> {
        let mut search = builder.search.clone()?;
        super::check_size(&search)?;
        // The store must see the search as it is sent.
        _ = ask_for_more(&mut search);
        let around = search.pattern.literal_prefix().into_owned();
        let random =
            random_bytes().map_err(|error| Refusal::new(RefusalKind::Unavailable, error))?;
        let token = u64::from_le_bytes(std::array::from_fn(|at| random[at]));
        let watch = builder
            .store()?
            .watch(&around)
            .ends_if_away(ends_if_away)
            .timeout(builder.timeout)
            .of_search(LiveSearch { token, search })
            .await?;
        Ok(Self { watch, token })
    }
}

/// Whether a result at this revision includes the changes of an event. A resolved value creates no revision.
fn is_contained(event: &WatchEvent, result: Revision) -> bool {
    matches!(event, WatchEvent::Changes(changes)
        if changes.revision.incarnation == result.incarnation
            && changes.revision.number <= result.number
            && changes.changes.iter().all(|change| change.kind != ChangeKind::Resolve))
}
