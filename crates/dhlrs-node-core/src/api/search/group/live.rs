//! A live query in a group of stores. It holds no watch, so it costs the driver nothing for an idle store.

use std::collections::BTreeMap;
use std::time::Duration;

use dhlrs_path::StoreName;
use dhlrs_wire::{Refusal, RefusalKind};
use futures_util::stream::{self, StreamExt};
use tokio::sync::{broadcast, watch};
use tokio::time::{Instant, sleep_until};

use super::Merge;
use crate::api::read::follow::RETRY_MS_MAX;
use crate::api::search::{FollowedSearch, Hits};
use crate::error::{Error, ErrorKind};
use crate::mailbox::shared::Published;

/// The maximum number of live queries in groups, per process.
const LIVE_QUERIES_MAX: usize = 1_024;
/// The shortest pause between two listings of another node's stores.
const POLL_PAUSE: Duration = Duration::from_millis(250);
/// The shortest pause between two searches of a query that uses `now`.
const AGEING_PAUSE: Duration = Duration::from_secs(1);
/// Work that visits all stores is followed by a pause that is this many times as long.
const REST_FACTOR: u32 = 10;

struct Follower {
    merge: Merge,
    publications: broadcast::Receiver<StoreName>,
    readers: watch::Receiver<BTreeMap<StoreName, watch::Receiver<Published>>>,
    /// Whether stores may have been added, changed or removed without a notification.
    needs_listing: bool,
    /// The earliest time of the next search.
    rested: Instant,
    /// The time at which a query with `now` searches all stores again.
    aged: Instant,
    /// `None`: the caller has no result, or has got an error since.
    last: Option<Hits>,
}

impl Merge {
    pub(in crate::api::search) async fn follow(self) -> Result<FollowedSearch, Error> {
        let shared = &self.group.shared;
        if shared.publications.receiver_count() >= LIVE_QUERIES_MAX {
            let message = format!(
                "limit reached: {LIVE_QUERIES_MAX} live queries in several stores are open: close some"
            );
            return Err(Refusal::new(RefusalKind::Overloaded, message).into());
        }
        let mut follower = Follower {
            publications: shared.publications.subscribe(),
            readers: shared.published.subscribe(),
            needs_listing: true,
            rested: Instant::now(),
            aged: Instant::now(),
            last: None,
            merge: self,
        };
        let first = follower.search().await?;
        follower.last = Some(first.clone());
        let rest = stream::unfold(follower, async |mut follower| {
            Some((follower.next().await?, follower))
        });
        Ok(FollowedSearch::of(stream::iter([Ok(first)]).chain(rest)))
    }
}

impl Follower {
    /// `None`: this process's node has stopped.
    async fn next(&mut self) -> Option<Result<Hits, Error>> {
        let shared = self.merge.group.shared.clone();
        loop {
            shared.while_driven(self.wait()).await?;
            match self.search().await {
                Ok(hits)
                    if self
                        .last
                        .as_ref()
                        .is_none_or(|last| last.differs_from(&hits)) =>
                {
                    return Some(Ok(self.last.insert(hits).clone()));
                }
                Ok(_) => {}
                Err(error) => {
                    self.last = None;
                    self.needs_listing = true;
                    self.rested = Instant::now() + Duration::from_millis(RETRY_MS_MAX);
                    return (error.kind() != ErrorKind::Closed).then_some(Err(error));
                }
            }
        }
    }

    /// Waits until the result may have changed.
    async fn wait(&mut self) {
        while !self.needs_listing && self.merge.due.is_empty() {
            tokio::select! {
                store = self.publications.recv() => self.note(store.ok()),
                _ = self.readers.changed() => self.needs_listing = true,
                () = sleep_until(self.aged), if self.merge.reads_clock => break,
            }
        }
        sleep_until(self.rested).await;
    }

    /// `None`: publications were missed.
    fn note(&mut self, store: Option<StoreName>) {
        let group = &self.merge.group;
        self.needs_listing |= store.is_none();
        let store = store.filter(|store| group.is_local() && group.prefix.matches(store.as_str()));
        self.merge.due.extend(store);
    }

    async fn search(&mut self) -> Result<Hits, Error> {
        let shared = self.merge.group.shared.clone();
        let _no_move = shared.moving.read().await;
        for _ in 0..self.publications.len() {
            match self.publications.try_recv() {
                Err(broadcast::error::TryRecvError::Empty) => break,
                store => self.note(store.ok()),
            }
        }
        let began = Instant::now();
        // A move can create its target.
        self.needs_listing |= self.readers.borrow_and_update().has_changed();
        if self.needs_listing {
            self.merge.list().await?;
        }
        let mut rest = began.elapsed() * REST_FACTOR;
        let is_aged = self.merge.reads_clock && self.aged <= began;
        if is_aged {
            self.merge.due.extend(self.merge.parts.keys().cloned());
        }
        let hits = self.merge.search_due().await?;
        if is_aged {
            self.aged = Instant::now() + AGEING_PAUSE.max(began.elapsed() * REST_FACTOR);
        }
        self.needs_listing = !self.merge.group.is_local();
        if self.needs_listing {
            rest = rest.max(POLL_PAUSE);
        }
        self.rested = Instant::now() + rest.max(began.elapsed());
        Ok(hits)
    }
}
