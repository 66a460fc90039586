//! Maps whose keys are spread over all shards of a cluster.

use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use dhlrs_bag::document::Document;
use dhlrs_engine::shard_of;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::arguments::Given;
use crate::error::ClusterError;
use crate::layout::Key;
use crate::map::clearing::Clear;
use crate::map::reading::MapRead;
use crate::map::writing::{Compute, Insert, Remove};
use crate::map::{Entry, MapPlace, count, entries, keys, read_entry, read_presence};
use crate::member::MemberHandle;

/// A map whose keys are spread over all [shards](crate::ClusterConfig::shards). It has the methods of a
/// [`DHashMap`](crate::DHashMap), except for fences and watches. Each call for one key is linearizable.
pub struct ShardedMap<K = String, V = String> {
    /// The map in the first shard.
    first: Arc<MapPlace>,
    types: PhantomData<fn(K) -> V>,
}

impl<K, V> ShardedMap<K, V> {
    pub(crate) fn new(member: &MemberHandle, name: &str) -> Result<Self, ClusterError>
    where
        K: Serialize + DeserializeOwned,
    {
        let first = Arc::new(MapPlace::new::<K>(member.clone(), name)?);
        let types = PhantomData;
        Ok(Self { first, types })
    }

    /// As [`DHashMap::insert`](crate::DHashMap::insert). The revision belongs to the key's shard.
    pub fn insert(&self, key: impl Given<K>, value: impl Given<V>) -> Insert<false> {
        let key = self.first.key(&key);
        Insert::new(self.place_of(&key), key, Document::from_type(&value))
    }

    /// As [`DHashMap::remove`](crate::DHashMap::remove).
    pub fn remove(&self, key: impl Given<K>) -> Remove<false> {
        let key = self.first.key(&key);
        Remove::new(self.place_of(&key), key)
    }

    /// Removes all keys, one shard at a time. After any error, some shards may be empty already.
    pub fn clear(&self) -> Clear<false> {
        Clear::new(self.places())
    }

    /// As [`DHashMap::contains_key`](crate::DHashMap::contains_key).
    pub fn contains_key(&self, key: impl Given<K>) -> MapRead<bool> {
        let key = self.first.key(&key);
        read_presence(self.place_of(&key), key)
    }

    /// Returns the number of keys. Reads one shard at a time.
    pub fn len(&self) -> MapRead<u64> {
        MapRead::new(self.places(), count)
    }

    /// Returns whether the map has no keys. Reads one shard at a time.
    pub fn is_empty(&self) -> MapRead<bool> {
        MapRead::new(self.places(), |maps| Ok(count(maps)? == 0))
    }

    fn shards(&self) -> usize {
        self.first.member.process.further.len() + 1
    }

    fn place(&self, shard: usize) -> MapPlace {
        MapPlace {
            shard,
            ..MapPlace::clone(&self.first)
        }
    }

    fn places(&self) -> Vec<MapPlace> {
        (0..self.shards()).map(|shard| self.place(shard)).collect()
    }

    fn place_of(&self, key: &Result<Key, ClusterError>) -> MapPlace {
        self.place(
            key.as_ref()
                .map_or(0, |key| shard_of(&key.label, self.shards())),
        )
    }
}

impl<K, V: DeserializeOwned + 'static> ShardedMap<K, V> {
    /// As [`DHashMap::get`](crate::DHashMap::get).
    pub fn get(&self, key: impl Given<K>) -> MapRead<Option<V>> {
        let key = self.first.key(&key);
        read_entry(self.place_of(&key), key, |entry| entry.value)
    }

    /// As [`DHashMap::entry`](crate::DHashMap::entry).
    pub fn entry(&self, key: impl Given<K>) -> MapRead<Option<Entry<V>>> {
        let key = self.first.key(&key);
        read_entry(self.place_of(&key), key, |entry| entry)
    }

    /// As [`DHashMap::compute`](crate::DHashMap::compute).
    pub fn compute<'a>(
        &self,
        key: impl Given<K>,
        change: impl FnMut(Option<V>) -> Option<V> + Send + 'a,
    ) -> Compute<'a, V, false>
    where
        V: Serialize,
    {
        let key = self.first.key(&key);
        Compute::new(self.place_of(&key), key, Box::new(change))
    }

    /// As [`DHashMap::update`](crate::DHashMap::update).
    pub fn update<'a>(
        &self,
        key: impl Given<K>,
        change: impl FnMut(Option<V>) -> Option<V> + Send + 'a,
    ) -> Compute<'a, V, false>
    where
        V: Serialize,
    {
        self.compute(key, change).skipping()
    }
}

impl<K: DeserializeOwned + 'static, V> ShardedMap<K, V> {
    /// Like [`entries`](Self::entries), but returns only the keys. No value is decoded.
    pub fn keys(&self) -> MapRead<Vec<K>> {
        MapRead::new(self.places(), keys)
    }
}

impl<K: DeserializeOwned + 'static, V: DeserializeOwned + 'static> ShardedMap<K, V> {
    /// All keys with their values. The shards are read one after another, so the result is not a consistent snapshot.
    pub fn entries(&self) -> MapRead<Vec<(K, V)>> {
        MapRead::new(self.places(), entries)
    }
}

impl<K, V> Clone for ShardedMap<K, V> {
    fn clone(&self) -> Self {
        let (first, types) = (self.first.clone(), PhantomData);
        Self { first, types }
    }
}

impl<K, V> fmt::Debug for ShardedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ShardedMap({})", self.first.path)
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_label_keeps_its_shard() {
        // The BLAKE3 hash of the empty input begins af 13 49 b9 f5 f9 a1 a6.
        for shards in 1..=16 {
            assert_eq!(
                super::shard_of("", shards) as u64,
                0xa6a1_f9f5_b949_13af_u64 % shards as u64
            );
        }
    }
}
