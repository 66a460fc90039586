//! Watches of a map.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::future::poll_fn;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use dhlrs_bag::{Shown, Value};
use dhlrs_node::{Watch, WatchEvent};
use dhlrs_path::{Path, Step};
use dhlrs_wire::WatchedChange;
use futures_util::{Stream, StreamExt};
use serde::de::DeserializeOwned;

use crate::error::{ClusterError, unless_closed, watch_ended};
use crate::layout::{KEY, Key, value_of};
use crate::map::{MapPlace, key_text};

/// A change of a map.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum MapEvent<K, V> {
    /// A key has changed.
    Changed {
        /// The key.
        key: K,
        /// The key's current value in the local replica, which may be newer than the change. `None`: the key is
        /// missing.
        value: Option<V>,
    },
    /// Any key may have changed: the watch was too slow, or the whole map was written. Read the entries again.
    Lagged,
}

/// A [`Stream`] of the changes of a map. It ends when this process has left the cluster. Dropping it cancels the watch.
pub struct MapWatch<K, V> {
    place: MapPlace,
    watch: Watch,
    /// The changed keys of the last revision that were not yielded yet. Each entry holds a key's label and its `key`
    /// attribute. `None` means that the whole map changed.
    waiting: VecDeque<Option<(String, Option<Value>)>>,
    /// The `key` attribute of each hashed label. It is cached because the change that removes a key omits the
    /// attribute.
    hashed: BTreeMap<String, Value>,
    types: PhantomData<fn() -> (K, V)>,
}

impl<K: DeserializeOwned, V: DeserializeOwned> MapWatch<K, V> {
    pub(super) async fn begin(place: MapPlace) -> Result<Self, ClusterError> {
        let watch = place.shard().store.watch(&place.path).await?;
        let (tree, _) = place.shard().copy()?;
        let keys = tree
            .stored_node(&place.path)
            .into_iter()
            .flat_map(|map| map.children());
        let hashed = keys.filter_map(|node| Some((node.attribute(KEY)?, node.label())));
        Ok(Self {
            hashed: hashed
                .map(|(key, label)| (label.to_string(), key.clone()))
                .collect(),
            watch,
            place,
            waiting: VecDeque::new(),
            types: PhantomData,
        })
    }

    /// Waits for the next change. This method is cancel safe.
    ///
    /// # Errors
    ///
    /// [`BadValue`](crate::ClusterErrorKind::BadValue) if a key or a value cannot be decoded; the watch remains usable.
    /// [`Closed`](crate::ClusterErrorKind::Closed) is final.
    pub async fn next(&mut self) -> Result<MapEvent<K, V>, ClusterError> {
        poll_fn(|context| self.poll_event(context)).await
    }

    fn poll_event(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<Result<MapEvent<K, V>, ClusterError>> {
        loop {
            match self.waiting.pop_front() {
                Some(Some((label, attribute))) => {
                    return Poll::Ready(self.event(&label, attribute.as_ref()));
                }
                Some(None) => return Poll::Ready(Ok(MapEvent::Lagged)),
                None => {}
            }
            match ready!(self.watch.poll_next_unpin(context)) {
                Some(WatchEvent::Changes(changes)) => {
                    changes.changes.iter().for_each(|change| self.note(change))
                }
                Some(WatchEvent::Lagged { .. }) => return Poll::Ready(Ok(MapEvent::Lagged)),
                ended => return Poll::Ready(Err(watch_ended(ended))),
            }
        }
    }

    fn note(&mut self, change: &WatchedChange) {
        let has_keys = |shown: &Shown| matches!(shown, Shown::Branch { nodes: 1.. });
        for path in change.old_path.iter().chain([&change.path]) {
            let concerned = match self.label_in(path) {
                Some(label) => {
                    let key = self.attribute_of(&label, path, change);
                    Some((label, key))
                }
                None if self.place.path.starts_with(path)
                    && !change.autocreated
                    && (has_keys(&change.old) || has_keys(&change.new)) =>
                {
                    if !has_keys(&change.new) {
                        self.hashed.clear();
                    }
                    None
                }
                None => continue,
            };
            // The fields of one value change together.
            let label =
                |entry: &Option<(String, _)>| entry.as_ref().map(|(label, _)| label.clone());
            if self.waiting.back().map(label) != Some(label(&concerned)) {
                self.waiting.push_back(concerned);
            }
        }
    }

    /// Returns the `key` attribute of the changed key, if this watch has seen the attribute.
    fn attribute_of(
        &mut self,
        label: &str,
        path: &Path<'_>,
        change: &WatchedChange,
    ) -> Option<Value> {
        if path.depth() == self.place.path.depth() + 1 {
            if change.new == Shown::Absent {
                return self.hashed.remove(label);
            }
            let key = change
                .attributes
                .iter()
                .find(|attribute| attribute.name.as_str() == KEY);
            self.hashed
                .extend(key.and_then(|key| Some((label.to_owned(), key.new.clone()?))));
        }
        self.hashed.get(label).cloned()
    }

    /// The label of the key at or above a path. `None`: the path is not inside the map.
    fn label_in(&self, path: &Path<'_>) -> Option<String> {
        match path.strip_prefix(&self.place.path)?.steps().next()? {
            Step::Label(label) => Some(label.to_string()),
            _ => None,
        }
    }

    fn event(
        &mut self,
        label: &str,
        attribute: Option<&Value>,
    ) -> Result<MapEvent<K, V>, ClusterError> {
        let (tree, _) = self.place.shard().copy()?;
        let node = tree
            .stored_node(&self.place.path)
            .and_then(|map| map.child(label));
        let attribute = attribute.or_else(|| node?.attribute(KEY));
        if let Some(key) = node.and_then(|node| node.attribute(KEY)) {
            self.hashed.insert(label.to_owned(), key.clone());
        }
        let Some(text) = Key::text_of(label, attribute) else {
            return Ok(MapEvent::Lagged);
        };
        Ok(MapEvent::Changed {
            key: key_text::parse(text)?,
            value: node.map(value_of).transpose()?,
        })
    }
}

impl<K: DeserializeOwned, V: DeserializeOwned> Stream for MapWatch<K, V> {
    type Item = Result<MapEvent<K, V>, ClusterError>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().poll_event(context).map(unless_closed)
    }
}

impl<K, V> fmt::Debug for MapWatch<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "MapWatch({})", self.place.path)
    }
}
