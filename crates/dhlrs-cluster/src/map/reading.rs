//! Reads of a map.

use std::fmt;
use std::time::Duration;

use futures_util::future::BoxFuture;

use crate::error::ClusterError;
use crate::map::{Found, MapPlace};
use crate::process::shard::{DEFAULT_TIMEOUT, ReadLevel};

type Evaluate<T> = Box<dyn FnOnce(&Found<'_>) -> Result<T, ClusterError> + Send>;

/// A pending read of a map.
#[must_use = "nothing is read until this is awaited"]
pub struct MapRead<T> {
    places: Vec<MapPlace>,
    evaluate: Evaluate<T>,
    level: ReadLevel,
    timeout: Duration,
}

impl<T> MapRead<T> {
    pub(super) fn new(
        places: Vec<MapPlace>,
        evaluate: impl FnOnce(&Found<'_>) -> Result<T, ClusterError> + Send + 'static,
    ) -> Self {
        Self {
            places,
            evaluate: Box::new(evaluate),
            level: ReadLevel::default(),
            timeout: DEFAULT_TIMEOUT,
        }
    }

    /// Sets the consistency level of the read.
    pub fn read(mut self, level: ReadLevel) -> Self {
        self.level = level;
        self
    }

    /// How long to wait for each shard: 5 s by default.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }
}

impl<T: 'static> IntoFuture for MapRead<T> {
    type Output = Result<T, ClusterError>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let mut copies = Vec::with_capacity(self.places.len());
            for place in &self.places {
                place.member.process.check_open()?;
                copies.push(place.shard().read(self.level, self.timeout).await?);
            }
            let found = self.places.iter().zip(&copies);
            let found: Vec<_> = found
                .map(|(place, (tree, at))| (tree.stored_node(&place.path), *at))
                .collect();
            (self.evaluate)(&found)
        })
    }
}

impl<T> fmt::Debug for MapRead<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MapRead")
            .field("level", &self.level)
            .finish_non_exhaustive()
    }
}
