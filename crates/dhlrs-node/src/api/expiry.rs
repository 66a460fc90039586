//! The time to live of bag nodes.

use std::time::Duration;

use dhlrs_bag::{NodeId, Timestamp};
use dhlrs_path::{ParsePathError, Path};
use dhlrs_wire::{AnyReply, AnyRequest};

use crate::api::conversions::IntoPath;
use crate::api::request::{RequestOptions, request_builder};
use crate::api::store_handle::StoreHandle;
use crate::api::write::WriteBuilder;
use crate::error::Error;

impl StoreHandle {
    /// Lets an owned or a strong store remove a bag node after `ttl`, or with `None` never. This takes no revision.
    ///
    /// A later `set` of the bag node ends its deadline, unless it has a condition on a revision, as `update` has.
    pub fn expire(&self, path: impl IntoPath, ttl: impl Into<Option<Duration>>) -> WriteBuilder {
        self.transaction(Vec::new()).expire(path, ttl)
    }

    /// The time until a bag node expires. `None`: it has no deadline. A missing bag node is refused.
    pub fn time_to_live(&self, path: impl IntoPath) -> TimeToLiveBuilder {
        TimeToLiveBuilder {
            options: RequestOptions::of(self),
            path: path.into_path(),
        }
    }

    /// The bag nodes with a deadline at, below and around a path, or only the locks and kept entries.
    #[doc(hidden)]
    pub async fn expiring_paths(
        &self,
        path: Path<'static>,
        only_held: bool,
        timeout: Duration,
    ) -> Result<Vec<Path<'static>>, Error> {
        match self
            .ask(AnyRequest::ExpiringPaths { path, only_held }, timeout)
            .await?
        {
            AnyReply::ExpiringPaths(lines) => lines.lines().map(|line| Ok(line.parse()?)).collect(),
            _ => Err(Error::unexpected()),
        }
    }

    /// Up to `count` keys of maps in the local copy of a strong store whose time has come.
    #[doc(hidden)]
    pub async fn expired_map_keys(&self, now: Timestamp, count: usize) -> Vec<NodeId> {
        let (name, wall_ms) = (
            self.address.store().clone(),
            u64::try_from(now.as_ns() / 1_000_000).unwrap_or(0),
        );
        let keys = self.shared.with_engine(move |engine| {
            Some(engine.store_mut(&name)?.expired_map_keys(wall_ms, count))
        });
        keys.await.ok().flatten().unwrap_or_default()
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
            .send(AnyRequest::TimeToLive { path: self.path? })
            .await?
        {
            AnyReply::TimeToLive(ms) => Ok(ms.map(Duration::from_millis)),
            _ => Err(Error::unexpected()),
        }
    }
}
