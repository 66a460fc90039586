//! A search that is repeated after each change.

use dhlrs_wire::Search;
use tokio::time::{Instant, sleep_until};

use super::{Hits, SearchBuilder};
use crate::api::read::follow::Follower;
use crate::error::Error;

impl SearchBuilder {
    /// Gives the result now, and again whenever it differs, if only in [`Hits::more`].
    ///
    /// # Errors
    ///
    /// Those of the search, and of a watch.
    pub async fn follow(self) -> Result<FollowedSearch, Error> {
        let search = self.search.clone()?;
        let around = search.pattern.literal_prefix().into_owned();
        // A wrong expression fails here, and not again and again.
        let probe = Search {
            limit: 0,
            counts: false,
            ..search
        };
        self.send(probe).await?;
        let follower = Follower::begin(self.handle.clone(), around, self.timeout)
            .await?
            .shallow();
        Ok(FollowedSearch {
            search: self,
            follower,
            last: None,
            rested: Instant::now(),
        })
    }
}

/// The results of a search. It may skip results, but never the newest. Dropping it ends it.
#[derive(Debug)]
pub struct FollowedSearch {
    search: SearchBuilder,
    follower: Follower,
    last: Option<Hits>,
    /// After a search it pauses for as long as that took, so that a busy store is searched half of the time at most.
    rested: Instant,
}

impl FollowedSearch {
    /// Waits for the next result. After an error, such as a lost link, it pauses and goes on. `None`: this process's node was
    /// shut down.
    pub async fn next(&mut self) -> Option<Result<Hits, Error>> {
        loop {
            sleep_until(self.rested).await;
            let search = self.search.clone();
            let (began, hits) = match self
                .follower
                .next(|_| async { Ok((Instant::now(), search.ask().await?)) })
                .await?
            {
                Ok(searched) => searched,
                Err(error) => return Some(Err(error)),
            };
            self.rested = Instant::now() + began.elapsed();
            if self
                .last
                .as_ref()
                .is_none_or(|last| last.differs_from(&hits))
            {
                if hits.is_cut_by_default() && !self.last.as_ref().is_some_and(|last| last.more) {
                    hits.warn_of_cut();
                }
                return Some(Ok(self.last.insert(hits).clone()));
            }
        }
    }
}
