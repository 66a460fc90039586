//! Refuses to open a map in a way that would hide its keys. The locations of the keys show whether a map is sharded.

use std::time::Duration;

use dhlrs_bag::Snapshot;
use dhlrs_engine::shard_of;
use dhlrs_path::Path;
use futures_util::future::try_join_all;

use crate::error::ClusterError;
use crate::layout::{MAPS, path_of};
use crate::mutex::lock;
use crate::process::Process;
use crate::process::shard::{ReadLevel, Shard};

/// How long to wait for a quorum before falling back to the local replica, so that a map opens for stale reads during an
/// outage.
const OPEN_TIME_MAX: Duration = Duration::from_secs(1);

/// The maximum number of maps that a process checks for a mix of plain and sharded keys.
const SEARCHED_MAPS_MAX: usize = 4_096;

/// Checks that the map can be opened as a plain map, which reads only the first shard.
pub(crate) async fn check_plain(process: &Process, name: &str) -> Result<(), ClusterError> {
    let Some(map) = Parts::unless(process, name, |map| map.plain_key().is_some()).await? else {
        return Ok(());
    };
    match map.sharded_keys() {
        0 => Ok(()),
        hidden => Err(ClusterError::config(format!(
            "the map {name:?} is sharded, so `dhashmap` would hide {hidden} of its keys: open it with `sharded_map`"
        ))),
    }
}

/// Checks that the map can be opened as a sharded map, which looks for each key only in the shard that the key hashes
/// to.
pub(crate) async fn check_sharded(process: &Process, name: &str) -> Result<(), ClusterError> {
    let map = Parts::unless(process, name, |map| map.sharded_keys() > 0).await?;
    match map.and_then(|map| map.plain_key()) {
        None => Ok(()),
        Some(hidden) => Err(ClusterError::config(format!(
            "the map {name:?} is not sharded, so `sharded_map` would hide keys such as {hidden}: open it with `dhashmap`, and copy its \
             entries into a sharded map of another name"
        ))),
    }
}

/// The parts of one map across all shards.
struct Parts {
    path: Path<'static>,
    trees: Vec<Snapshot>,
}

impl Parts {
    /// Returns the map's snapshots for further checks, unless the map can be opened straight away. Returns `None` if
    /// the cluster has one shard, or if `has_own_keys` finds keys of the requested kind (plain or sharded). A map with
    /// both plain and sharded keys must still open, because no other call could read those keys.
    async fn unless(
        process: &Process,
        name: &str,
        has_own_keys: fn(&Self) -> bool,
    ) -> Result<Option<Self>, ClusterError> {
        if process.further.is_empty() {
            return Ok(None);
        }
        let mut map = Self {
            path: path_of(MAPS, name)?,
            trees: Vec::new(),
        };
        for shard in process.shards() {
            map.trees.push(shard.copy()?.0);
        }
        if !has_own_keys(&map) {
            map.trees = try_join_all(process.shards().map(newest_copy)).await?;
            if !has_own_keys(&map) {
                return Ok(Some(map));
            }
        }
        map.warn_of_both_kinds(process, name);
        Ok(None)
    }

    /// Returns a key that is stored in the first shard but hashes to another shard, so that only a plain map finds it.
    /// On average, at least half the keys of a plain map qualify.
    fn plain_key(&self) -> Option<Path<'static>> {
        let mut keys = self.trees.first()?.stored_node(&self.path)?.children();
        Some(
            keys.find(|key| shard_of(key.label(), self.trees.len()) != 0)?
                .path(),
        )
    }

    /// The number of keys that only a sharded map finds.
    fn sharded_keys(&self) -> u64 {
        let further = self.trees.iter().skip(1);
        further
            .filter_map(|tree| Some(tree.stored_node(&self.path)?.len()))
            .sum()
    }

    /// Warns if a map has both plain and sharded keys. The check reads every key of the first shard, so each process
    /// runs it only once.
    fn warn_of_both_kinds(&self, process: &Process, name: &str) {
        let is_first = || {
            let mut searched = lock(&process.searched_maps);
            searched.len() < SEARCHED_MAPS_MAX && searched.insert(self.path.to_string())
        };
        let sharded = self.sharded_keys();
        if sharded > 0
            && is_first()
            && let Some(plain) = self.plain_key()
        {
            process.warn(&format!(
                "the map {name:?} has keys of both kinds: `dhashmap` hides {sharded} of them, and `sharded_map` hides others, \
                 such as {plain}. Open it in both ways, and copy its entries into a map of another name"
            ));
        }
    }
}

async fn newest_copy(shard: &Shard) -> Result<Snapshot, ClusterError> {
    let read = shard.read(ReadLevel::Linearizable, OPEN_TIME_MAX).await;
    Ok(read.or_else(|_| shard.copy())?.0)
}
