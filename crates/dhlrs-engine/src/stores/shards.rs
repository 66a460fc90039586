//! Refuses the reads that would show one shard of a sharded map as if it were the whole map.
//!
//! The first shard has the name of the cluster, so a caller may not know that it is a shard. A caller that addresses
//! `NAME-0`, `NAME-1` and so on asks for one shard, and gets it.

use std::collections::BTreeMap;

use dhlrs_bag::BagNode;
use dhlrs_path::{Path, StoreName};
use dhlrs_store::RequestId;
pub use dhlrs_store::cluster_layout::shard_of;
use dhlrs_store::cluster_layout::{MAPS, Shard};
use dhlrs_wire::{Refusal, RefusalKind, Request, Selection};

use super::table::Table;

#[derive(Debug, Default)]
pub(super) struct Shards {
    /// The stores, in the order of the shards. Empty unless there are several.
    stores: Vec<StoreName>,
    /// The open watches of the first shard that can reach a map. The store limits their number.
    watches: BTreeMap<RequestId, Reach>,
}

impl Shards {
    /// Notes a strong store. The shards are added in their order.
    pub(super) fn add(&mut self, table: &Table, name: &StoreName) {
        let first = table.iter().find(|(first, store)| {
            store.role().is_some()
                && name.as_str() == format!("{first}-{}", self.stores.len().max(1))
        });
        let Some((first, _)) = first else {
            return;
        };
        if self.stores.is_empty() {
            self.stores.push(first.clone());
        }
        self.stores.push(name.clone());
    }

    /// Gives each shard its place among the shards that were added so far.
    pub(super) fn number(&self, table: &mut Table) {
        let count = self.stores.len();
        for (index, name) in self.stores.iter().enumerate() {
            if let Some(row) = table.row_mut(name) {
                row.store.set_shard(Shard { index, count });
            }
        }
    }

    /// Returns the first shard, if `name` is its name as a shard, and no store has that name.
    pub(super) fn first_named(&self, table: &Table, name: &StoreName) -> Option<&StoreName> {
        let first = self.stores.first()?;
        let is_named = name.as_str().strip_suffix("-0") == Some(first.as_str());
        (is_named && table.get(name).is_none()).then_some(first)
    }

    /// Checks a request for the store `name`, and remembers it if it is a watch.
    pub(super) fn admit(
        &mut self,
        table: &Table,
        name: &StoreName,
        id: RequestId,
        request: &Request,
    ) -> Result<(), Refusal> {
        if self.stores.first() != Some(name) {
            return Ok(());
        }
        let Some(reach) = Reach::of(request).filter(Reach::may_have_maps) else {
            return Ok(());
        };
        if let Some(refusal) = reach.refusal(table, &self.stores) {
            return Err(refusal);
        }
        if matches!(request, Request::Watch(_) | Request::WatchSearch(_)) {
            self.watches.insert(id, reach);
        }
        Ok(())
    }

    pub(super) fn forget(&mut self, id: RequestId) {
        self.watches.remove(&id);
    }

    /// Removes the watches whose maps have turned out to be sharded, after a new revision of the store `changed`.
    /// Returns each with its store. O(watches of maps).
    pub(super) fn take_misled(
        &mut self,
        table: &Table,
        changed: &StoreName,
    ) -> Vec<(StoreName, RequestId, Refusal)> {
        let mut misled = Vec::new();
        if let [first, further @ ..] = &self.stores[..]
            && further.contains(changed)
        {
            self.watches.retain(|id, reach| {
                let refusal = reach.refusal(table, &self.stores);
                refusal
                    .map(|refusal| misled.push((first.clone(), *id, refusal)))
                    .is_none()
            });
        }
        misled
    }
}

/// The bag nodes that a request shows.
#[derive(Debug)]
struct Reach {
    selection: Selection,
    /// The number of levels that are shown below the selected bag nodes.
    depth: u16,
}

impl Reach {
    /// `None`: the request shows no content.
    fn of(request: &Request) -> Option<Self> {
        let of_search = |search: &dhlrs_wire::Search| {
            let depth = if search.is_shallow { 0 } else { u16::MAX };
            (Selection::Pattern(search.pattern.clone()), depth)
        };
        let (selection, depth) = match request {
            Request::Read(read) if matches!(read.selection, Selection::Pattern(_)) => {
                (read.selection.clone(), 0)
            }
            Request::Read(read) => (read.selection.clone(), read.depth),
            // The inspector follows the revisions of a whole store.
            Request::Watch(watch) if watch.selection == Selection::Path(Path::ROOT) => return None,
            Request::Watch(watch) => (watch.selection.clone(), u16::MAX),
            Request::Search(search) => of_search(search),
            Request::WatchSearch(live) | Request::SearchAgain(live) => of_search(&live.search),
            Request::ChangeLog(log) => (Selection::Pattern(log.pattern.clone()), u16::MAX),
            Request::Changes { path, .. } => (Selection::Path(path.clone()), u16::MAX),
            Request::TimeToLive { path } => (Selection::Path(path.clone()), 0),
            _ => return None,
        };
        Some(Self { selection, depth })
    }

    fn may_have_maps(&self) -> bool {
        let prefix = self.selection.prefix();
        let first = prefix.steps().next();
        first.is_none_or(|step| step.label().is_none_or(|label| label == MAPS))
    }

    /// Whether the request shows the bag of this map, or anything in it. The prefix must not lead elsewhere.
    fn shows(&self, map: BagNode<'_>) -> bool {
        let map = map.path();
        match &self.selection {
            Selection::Path(path) => path.depth() + usize::from(self.depth) >= map.depth(),
            Selection::Pattern(pattern) => {
                let is_above = |depth| pattern.matches_path(&map.head(depth));
                pattern.intersects_subtree(&map) || self.depth > 0 && (0..map.depth()).any(is_above)
            }
        }
    }

    /// `None`: the first shard has all that the request shows.
    fn refusal(&self, table: &Table, shards: &[StoreName]) -> Option<Refusal> {
        let (first, further) = shards.split_first()?;
        let maps_of = |shard| table.get(shard)?.published().root().child(MAPS);
        let prefix = self.selection.prefix();
        let steps = Vec::from_iter(prefix.steps().take(3));
        let label = |at: usize| steps.get(at)?.label();
        let is_shown = |map: &BagNode<'_>| !map.is_empty() && self.shows(*map);
        let map = further
            .iter()
            .filter_map(maps_of)
            .find_map(|maps| match label(1) {
                Some(name) => maps.child(name).filter(is_shown),
                None => maps.children().find(is_shown),
            })?;
        let remedy = match label(1).zip(label(2)) {
            Some((name, key)) => {
                let shard = shard_of(key, shards.len());
                let here = maps_of(first).and_then(|maps| maps.child(name)?.child(key));
                if shard == 0 || here.is_some() {
                    return None;
                }
                format!("read this key from {}", shards[shard])
            }
            None => {
                let further = Vec::from_iter(further.iter().map(StoreName::as_str)).join(", ");
                format!("read each of {first}-0, {further}")
            }
        };
        let message = format!(
            "{} is sharded, and the store {first} has only a part of it: {remedy}",
            map.path()
        );
        Some(Refusal::new(RefusalKind::Invalid, message))
    }
}
