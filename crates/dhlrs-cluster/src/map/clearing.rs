//! The removal of all keys of a map.

use std::time::Duration;

use dhlrs_bag::{Edit, GuardedEdit, Precondition};
use futures_util::future::BoxFuture;

use crate::error::{ClusterError, ClusterErrorKind};
use crate::layout::only_if;
use crate::lock::{LockGuard, fenced_error};
use crate::map::MapPlace;
use crate::process::shard::DEFAULT_TIMEOUT;

/// A pending removal of all keys. The removal takes one write in each shard of the map.
#[derive(Debug)]
#[must_use = "nothing is written until this is awaited"]
pub struct Clear<const FENCES: bool = true> {
    places: Vec<MapPlace>,
    fences: Vec<GuardedEdit>,
    timeout: Duration,
}

impl<const FENCES: bool> Clear<FENCES> {
    pub(super) fn new(places: Vec<MapPlace>) -> Self {
        Self {
            places,
            fences: Vec::new(),
            timeout: DEFAULT_TIMEOUT,
        }
    }

    /// How long to wait for each shard: 5 s by default.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    async fn write(&self, place: &MapPlace) -> Result<(), ClusterError> {
        let path = place.path.clone();
        let edit = only_if(Precondition::Present, Edit::Clear { path });
        let edits = self.fences.iter().cloned().chain([edit]).collect();
        let write = place.shard().store.transaction(edits);
        let written = write.timeout(self.timeout).await;
        match written.map_err(|error| fenced_error(error, self.fences.len())) {
            // The map has no bag in this shard.
            Err(error) if error.kind() == ClusterErrorKind::Conflict => Ok(()),
            written => written.map(drop),
        }
    }
}

impl Clear {
    /// As [`Insert::fenced`](crate::Insert::fenced).
    pub fn fenced(mut self, guard: &LockGuard) -> Self {
        self.fences.push(guard.fence());
        self
    }
}

impl<const FENCES: bool> IntoFuture for Clear<FENCES> {
    type Output = Result<(), ClusterError>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            for place in &self.places {
                self.write(place).await?;
            }
            Ok(())
        })
    }
}
