//! The TTL of bag nodes.

use std::collections::BTreeMap;
use std::time::Duration;

use dhlrs_bag::Timestamp;
use dhlrs_path::{ParsePathError, Path};
use dhlrs_wire::{Reply, Request, Ttl};

use crate::api::conversions::IntoPath;
use crate::api::request::{RequestOptions, request_builder};
use crate::api::store_handle::StoreHandle;
use crate::api::write::WriteBuilder;
use crate::error::Error;

impl StoreHandle {
    /// Sets the TTL of a bag node in an owned or a strong store. `None` removes the TTL. This creates no revision, unless it
    /// replaces the attribute `expires` of a key in a cluster's map.
    ///
    /// A later `set` of the bag node clears its TTL, unless the write has a revision precondition, as `update` does.
    pub fn expire(&self, path: impl IntoPath, ttl: impl Into<Option<Duration>>) -> WriteBuilder {
        self.transaction(Vec::new()).expire(path, ttl)
    }

    /// Like [`expire`](Self::expire), for an entry that this process keeps renewing, such as its presence. A held entry
    /// does not expire in the first 10 s after a restart or an election, so that its holder can renew it.
    pub fn hold(&self, path: impl IntoPath, ttl: Duration) -> WriteBuilder {
        self.transaction(Vec::new())
            .with_ttl(path, Some(Ttl::new(ttl, true)))
    }

    /// Returns the time until a bag node expires, or `None` if it has no TTL. Fails if the bag node is missing.
    pub fn time_to_live(&self, path: impl IntoPath) -> TimeToLiveBuilder {
        TimeToLiveBuilder {
            options: RequestOptions::of(self),
            path: path.into_path(),
        }
    }

    /// Returns the bag nodes with a deadline at, below and above a path, with their expiry times. With `only_held`,
    /// returns only the locks and kept entries.
    #[doc(hidden)]
    pub async fn expiring_paths(
        &self,
        path: Path<'static>,
        only_held: bool,
        timeout: Duration,
    ) -> Result<BTreeMap<Path<'static>, Timestamp>, Error> {
        let mut found = BTreeMap::new();
        let mut after = None;
        loop {
            let path = path.clone();
            let request = Request::ExpiringPaths {
                path,
                only_held,
                after,
            };
            let Reply::ExpiringPaths { lines, next } = self.ask(request, timeout).await? else {
                return Err(Error::unexpected());
            };
            for line in lines.lines() {
                let (ms, path) = line.split_once(' ').ok_or_else(Error::unexpected)?;
                let ms = ms.parse().map_err(|_| Error::unexpected())?;
                found.insert(path.parse()?, Timestamp::from_ms(ms));
            }
            if next.is_none() {
                return Ok(found);
            }
            after = next;
        }
    }
}

request_builder! {
    /// The request of [`StoreHandle::time_to_live`].
    TimeToLiveBuilder { path: Result<Path<'static>, ParsePathError> } -> Option<Duration>
}

impl TimeToLiveBuilder {
    async fn ask(self) -> Result<Option<Duration>, Error> {
        match self
            .options
            .send(Request::TimeToLive { path: self.path? })
            .await?
        {
            Reply::TimeToLive(ms) => Ok(ms.map(Duration::from_millis)),
            _ => Err(Error::unexpected()),
        }
    }
}
