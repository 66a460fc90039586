//! A search that is repeated after each change.

use tokio::time::{Instant, sleep_until};

use super::{Hits, SearchBuilder};
use crate::api::read::follow::Follower;
use crate::error::Error;

impl SearchBuilder {
    /// Gives the result now, and again whenever it differs.
    ///
    /// # Errors
    ///
    /// Those of the search, and of a watch.
    pub async fn follow(self) -> Result<FollowedSearch, Error> {
        let around = self.search.clone()?.pattern.literal_prefix().into_owned();
        // A wrong expression fails here, and not again and again.
        self.clone()
            .limit(0)
            .with(|search| search.counts = false)
            .await?;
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
                .next(|_| async { Ok((Instant::now(), search.await?)) })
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
                return Some(Ok(self.last.insert(hits).clone()));
            }
        }
    }
}
