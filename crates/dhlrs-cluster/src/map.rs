//! Maps. The map M stores the value for KEY in the bag node `maps.M.KEY`.

pub(crate) mod clearing;
mod hash_order;
mod key_text;
pub(crate) mod layout_check;
pub(crate) mod reading;
pub(crate) mod sharded;
pub(crate) mod watching;
pub(crate) mod writing;

use std::fmt;
use std::marker::PhantomData;

use dhlrs_bag::BagNode;
use dhlrs_bag::document::Document;
use dhlrs_path::Path;
use dhlrs_wire::Revision;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::arguments::Given;
use crate::error::{ClusterError, ClusterErrorKind};
use crate::layout::{KEY, Key, MAPS, path_of, value_of};
use crate::map::clearing::Clear;
use crate::map::key_text::KeyCheck;
use crate::map::reading::MapRead;
use crate::map::watching::MapWatch;
use crate::map::writing::{Compute, Insert, Remove};
use crate::member::MemberHandle;
use crate::process::shard::Shard;

/// A map that all processes of a cluster share. Cheap to clone.
///
/// Each call is a builder that does nothing until it is awaited. Writes and reads are linearizable: a read sees every
/// write that was acknowledged before it began. A struct value is stored as a bag, so queries, watches and triggers see
/// its fields.
///
/// A call fails with [`BadValue`](ClusterErrorKind::BadValue) if its key would be read back as another key, as
/// `Some("null")` would be read as `None`, or if it contains a `HashMap` or a `HashSet`.
pub struct DHashMap<K = String, V = String> {
    place: MapPlace,
    types: PhantomData<fn(K) -> V>,
}

/// A value, and the revision at which it was read.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Entry<V> {
    /// The value.
    pub value: V,
    /// The revision for [`if_revision`](Insert::if_revision).
    pub revision: Revision,
}

/// The bag of a map, in one shard.
#[derive(Clone, Debug)]
pub(crate) struct MapPlace {
    member: MemberHandle,
    shard: usize,
    path: Path<'static>,
    check_key: KeyCheck,
}

impl MapPlace {
    /// Returns the map's bag in the first shard.
    fn new<K: Serialize + DeserializeOwned>(
        member: MemberHandle,
        name: &str,
    ) -> Result<Self, ClusterError> {
        Ok(Self {
            member,
            shard: 0,
            path: path_of(MAPS, name)?,
            check_key: key_text::check::<K>,
        })
    }

    fn shard(&self) -> &Shard {
        self.member.process.shard(self.shard)
    }

    fn key(&self, key: &impl Serialize) -> Result<Key, ClusterError> {
        let json = serde_json::to_value(key).map_err(ClusterError::bad_value)?;
        (self.check_key)(&json)?;
        if (json.is_array() || json.is_object()) && hash_order::has_hash_order(key) {
            let message = format!(
                "a key of {} must not contain a HashMap or a HashSet, whose order is random: use a BTreeMap or a BTreeSet",
                self.path
            );
            return Err(ClusterError::new(ClusterErrorKind::BadValue, message));
        }
        Ok(Key::of(&json))
    }
}

impl<K, V> DHashMap<K, V> {
    /// Calls [`Cluster::finish`](crate::Cluster::finish) on the cluster of this map. Use it at the end of a short-lived
    /// program.
    pub async fn finish(&self) {
        self.place.member.finish().await;
    }

    pub(crate) fn open(member: MemberHandle, name: &str) -> Result<Self, ClusterError>
    where
        K: Serialize + DeserializeOwned,
    {
        let (place, types) = (MapPlace::new::<K>(member, name)?, PhantomData);
        Ok(Self { place, types })
    }

    /// Sets the value of a key, and returns the revision. Any existing TTL of the key is cleared.
    pub fn insert(&self, key: impl Given<K>, value: impl Given<V>) -> Insert {
        Insert::new(
            self.place.clone(),
            self.place.key(&key),
            Document::from_type(&value),
        )
    }

    /// Removes a key, and returns whether the key existed.
    pub fn remove(&self, key: impl Given<K>) -> Remove {
        Remove::new(self.place.clone(), self.place.key(&key))
    }

    /// Removes all keys in one write. A [watch](Self::watch) yields [`Lagged`](crate::MapEvent::Lagged) for this write.
    pub fn clear(&self) -> Clear {
        Clear::new(vec![self.place.clone()])
    }

    /// Returns whether a key exists. The value is not decoded. An [expired](Insert::ttl) key still exists until the
    /// leader removes it.
    pub fn contains_key(&self, key: impl Given<K>) -> MapRead<bool> {
        read_presence(self.place.clone(), self.place.key(&key))
    }

    /// The number of keys.
    pub fn len(&self) -> MapRead<u64> {
        MapRead::new(vec![self.place.clone()], count)
    }

    /// Whether the map has no key.
    pub fn is_empty(&self) -> MapRead<bool> {
        MapRead::new(vec![self.place.clone()], |maps| Ok(count(maps)? == 0))
    }
}

impl<K, V: DeserializeOwned + 'static> DHashMap<K, V> {
    /// Returns the value of a key, or `None` if the key is missing.
    pub fn get(&self, key: impl Given<K>) -> MapRead<Option<V>> {
        read_entry(self.place.clone(), self.place.key(&key), |entry| {
            entry.value
        })
    }

    /// Like [`get`](Self::get), but also returns the revision of the read.
    pub fn entry(&self, key: impl Given<K>) -> MapRead<Option<Entry<V>>> {
        read_entry(self.place.clone(), self.place.key(&key), |entry| entry)
    }

    /// Atomically updates the value of a key by compare-and-swap. `change` receives the current value and returns the
    /// new value, or `None` to remove the key. After a conflicting write, `change` is called again, and its last result
    /// is returned. The key keeps its TTL, unless [`ttl`](Compute::ttl) sets a new TTL.
    ///
    /// Stored fields that `V` lacks are kept, so an older version of your program loses no field of a newer one.
    pub fn compute<'a>(
        &self,
        key: impl Given<K>,
        change: impl FnMut(Option<V>) -> Option<V> + Send + 'a,
    ) -> Compute<'a, V>
    where
        V: Serialize,
    {
        Compute::new(self.place.clone(), self.place.key(&key), Box::new(change))
    }

    /// Like [`compute`](Self::compute), but if `change` returns `None`, nothing is written, and the result is `None`.
    ///
    /// ```
    #[doc = example_with_cluster!()]
    /// let stock = cluster.dhashmap::<String, u32>("stock").await?;
    /// stock.insert("soup", 1).await?;
    /// let take_one = |left: Option<u32>| left?.checked_sub(1);
    /// assert_eq!(stock.update("soup", take_one).await?, Some(0));
    /// assert_eq!(stock.update("soup", take_one).await?, None);
    /// assert_eq!(stock.get("soup").await?, Some(0));
    /// # Ok(()) }
    /// ```
    pub fn update<'a>(
        &self,
        key: impl Given<K>,
        change: impl FnMut(Option<V>) -> Option<V> + Send + 'a,
    ) -> Compute<'a, V>
    where
        V: Serialize,
    {
        self.compute(key, change).skipping()
    }
}

impl<K: DeserializeOwned + 'static, V> DHashMap<K, V> {
    /// Like [`entries`](Self::entries), but returns only the keys. No value is decoded.
    pub fn keys(&self) -> MapRead<Vec<K>> {
        MapRead::new(vec![self.place.clone()], keys)
    }
}

impl<K: DeserializeOwned + 'static, V: DeserializeOwned + 'static> DHashMap<K, V> {
    /// Returns all keys with their values, at one revision, in the order in which the keys were first inserted.
    pub fn entries(&self) -> MapRead<Vec<(K, V)>> {
        MapRead::new(vec![self.place.clone()], entries)
    }

    /// Watches the keys that change from now on.
    ///
    /// # Errors
    ///
    /// [`NoLeader`](ClusterErrorKind::NoLeader), [`Closed`](ClusterErrorKind::Closed).
    pub async fn watch(&self) -> Result<MapWatch<K, V>, ClusterError> {
        MapWatch::begin(self.place.clone()).await
    }
}

/// The bag of a map in each shard that was read, with the shard's revision. `None`: the map has never had a key in that
/// shard.
type Found<'a> = [(Option<BagNode<'a>>, Revision)];

fn read_entry<V: DeserializeOwned + 'static, T: 'static>(
    place: MapPlace,
    key: Result<Key, ClusterError>,
    shown: fn(Entry<V>) -> T,
) -> MapRead<Option<T>> {
    MapRead::new(vec![place], move |maps| {
        let key = key?;
        let found = maps
            .iter()
            .find_map(|(map, revision)| Some((map.as_ref()?.child(&key.label)?, *revision)));
        let entry =
            found.map(|(node, revision)| value_of(node).map(|value| Entry { value, revision }));
        Ok(entry.transpose()?.map(shown))
    })
}

fn read_presence(place: MapPlace, key: Result<Key, ClusterError>) -> MapRead<bool> {
    MapRead::new(vec![place], move |maps| {
        let key = key?;
        let mut maps = maps.iter().filter_map(|(map, _)| *map);
        Ok(maps.any(|map| map.child(&key.label).is_some()))
    })
}

fn count(maps: &Found<'_>) -> Result<u64, ClusterError> {
    Ok(maps
        .iter()
        .filter_map(|(map, _)| *map)
        .map(|map| map.len())
        .sum())
}

fn entries<K: DeserializeOwned, V: DeserializeOwned>(
    maps: &Found<'_>,
) -> Result<Vec<(K, V)>, ClusterError> {
    key_nodes(maps)
        .map(|node| Ok((key_of(node)?, value_of(node)?)))
        .collect()
}

fn keys<K: DeserializeOwned>(maps: &Found<'_>) -> Result<Vec<K>, ClusterError> {
    key_nodes(maps).map(key_of).collect()
}

fn key_nodes<'a>(maps: &Found<'a>) -> impl Iterator<Item = BagNode<'a>> {
    maps.iter()
        .filter_map(|(map, _)| *map)
        .flat_map(|map| map.children())
}

fn key_of<K: DeserializeOwned>(node: BagNode<'_>) -> Result<K, ClusterError> {
    let text = Key::text_of(node.label().as_str(), node.attribute(KEY)).ok_or_else(|| {
        let message = format!(
            "cannot read the key of the map entry {}: its label is a hash, and the attribute `{KEY}` with the full \
             key is missing",
            node.path()
        );
        ClusterError::new(ClusterErrorKind::BadValue, message)
    })?;
    key_text::parse(text)
}

impl<K, V> Clone for DHashMap<K, V> {
    fn clone(&self) -> Self {
        let (place, types) = (self.place.clone(), PhantomData);
        Self { place, types }
    }
}

impl<K, V> fmt::Debug for DHashMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DHashMap({})", self.place.path)
    }
}
