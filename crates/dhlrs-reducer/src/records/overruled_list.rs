//! Lists and settles overruled edits, wherever they are kept.

use std::sync::Arc;

use dhlrs_bag::{Attributes, Name, Value, marks};
use dhlrs_clock::Stamp;
use dhlrs_feed::{HomePath, TreeOp};
use dhlrs_identity::PublicKey;
use dhlrs_path::Path;
use dhlrs_policy::Policies;

use crate::records::markers::{Editors, Marker};
use crate::records::overruled::Overruled;
use crate::records::reconstruction::Rebuilder;
use crate::records::removal::Removal;
use crate::records::replaced::{dismissing_ops, kind_at, replaced_at};
use crate::tree::node::Node;
use crate::tree::shares::sibling;
use crate::tree::world::World;
use crate::view::displaced_labels::label_in_bag;
use crate::{ConflictKind, NodeConflict, TreeView};

/// The records that were removed or replaced whole, and the edits in them that are overruled.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub struct RemovedRecords<'a> {
    pub(crate) view: TreeView<'a>,
}

impl<'a> RemovedRecords<'a> {
    /// Returns the removed records at and below a path that have overruled edits, by path and then by age. Of a record
    /// around the path, only the files below the path are returned, because the reader may have no right to the rest.
    #[must_use]
    pub fn overruled_near(self, top: &Path<'_>) -> Vec<(Path<'static>, NodeConflict)> {
        let labels = top.to_labels();
        let top = labels.as_ref().unwrap_or(top);
        let mut conflicts = Vec::new();
        let is_near = |path: &Path<'_>| path.starts_with(top) || top.starts_with(path);
        let TreeView { head, merged } = self.view;
        let replaced = replaced_at(self.view, is_near).into_iter();
        let replaced = replaced.map(|(path, entry)| (path, Arc::new(entry)));
        let removed = self.open_at(is_near).into_iter();
        let removed =
            removed.filter_map(|(path, open)| Some((path, open.entry(head, &merged.policies)?)));
        for (path, entry) in replaced.chain(removed) {
            if path.starts_with(top) {
                let values = entry.values.iter();
                let values = values.map(|(rank, value)| sibling(rank, value));
                let kind = kind_at(&head.tree, &path);
                let mut conflict = NodeConflict::new(kind, values.collect());
                conflict.record = Some(entry.record.clone());
                conflicts.push((path, conflict));
                continue;
            }
            let files = entry.record.files(&path).into_iter();
            let files = files.filter(|(path, _)| path.starts_with(top));
            conflicts.extend(files.map(|(path, file)| (path, removed_file(&entry, file))));
        }
        conflicts
    }

    /// The hashes of the files in removed records that have conflicts, each with its path.
    #[must_use]
    pub fn overruled_hashes(self) -> Vec<(Path<'static>, Value)> {
        let conflicts = self.overruled_near(&Path::ROOT).into_iter();
        let files = conflicts
            .filter_map(|(path, conflict)| Some(conflict.record?.files(&path)))
            .flatten();
        files
            .filter_map(|(path, file)| Some((path, file.get(marks::BLOB)?.clone())))
            .collect()
    }

    /// Returns the paths of the records in which an edit of this author is overruled.
    pub fn overruled_of(self, author: PublicKey) -> impl Iterator<Item = Path<'static>> {
        let all = self.view.head.open_records();
        let own = all.filter(move |open| open.editors.contains_key(&author));
        own.map(move |open| open.path(self.view.head))
    }

    /// Whether there may be an overruled edit. O(1).
    #[must_use]
    pub fn may_have_overruled(self) -> bool {
        let World { tree, kept, .. } = self.view.head;
        !tree.overruled.is_empty() || tree.rivals.hide_any() || kept.records.iter().next().is_some()
    }

    /// Returns the ops that close the newest conflict at a path, or with `is_all` those at and below the path.
    #[must_use]
    pub fn settling_ops(self, top: &Path<'_>, is_all: bool) -> Vec<TreeOp> {
        let labels = top.to_labels();
        let top = labels.as_ref().unwrap_or(top);
        let mut chosen = self.open_at(|path| path.starts_with(top));
        if !is_all {
            chosen = Vec::from_iter(chosen.into_iter().rfind(|(path, _)| path == top));
        }
        let tree = &self.view.head.tree;
        let chosen = chosen.iter();
        let ops = chosen.flat_map(|(_, open)| Marker::Settled.ops(tree, open.home, &open.editors));
        ops.chain(dismissing_ops(tree, top, is_all)).collect()
    }

    /// Returns the ops from which an author learns of its overruled edits if it begins at a compaction point.
    #[must_use]
    pub fn overruled_marker_ops(self) -> Vec<TreeOp> {
        let open = self.view.head.open_records();
        open.flat_map(|open| Marker::Overruled.ops(&self.view.head.tree, open.home, &open.editors))
            .collect()
    }

    /// Whether so many overruled edits are open that this replica refuses to remove records.
    #[must_use]
    pub fn has_too_many_overruled(self) -> bool {
        self.view.head.kept.records.is_full()
    }

    fn open_at(
        self,
        is_wanted: impl Fn(&Path<'_>) -> bool,
    ) -> Vec<(Path<'static>, OpenRecord<'a>)> {
        let head = self.view.head;
        let all = head.open_records().map(|open| (open.path(head), open));
        let mut below = Vec::from_iter(all.filter(|(path, _)| is_wanted(path)));
        below.sort_by_cached_key(|(path, open)| (path.to_string(), open.latest()));
        below
    }
}

fn removed_file(entry: &Overruled, file: Attributes) -> NodeConflict {
    let hash = file.get(marks::BLOB).cloned().unwrap_or_default();
    let latest = entry.values.last().map(|(rank, _)| sibling(rank, &hash));
    let file = file
        .into_iter()
        .filter(|(name, _)| marks::FILE_ATTRIBUTES.contains(&name.as_str()));
    NodeConflict {
        attribute: Name::new(marks::BLOB).ok(),
        files: vec![file.collect()],
        ..NodeConflict::new(ConflictKind::Removed, Vec::from_iter(latest))
    }
}

/// A removed record with edits that nobody has settled.
pub(super) struct OpenRecord<'a> {
    home: &'a HomePath,
    editors: Editors,
    /// `None`: the record is still in the tree.
    kept: Option<&'a Arc<Overruled>>,
}

impl World {
    pub(super) fn open_records(&self) -> impl Iterator<Item = OpenRecord<'_>> {
        let table = &self.kept.records;
        let kept = table.iter().map(|entry| OpenRecord {
            home: &entry.home,
            editors: Marker::Settled.unmarked(&self.tree, &entry.home, &entry.editors),
            kept: Some(entry),
        });
        let derived = self.tree.overruled.iter();
        let derived = derived.filter(|(id, editors)| !table.has(id, editors));
        let derived = derived.filter_map(|(id, editors)| {
            Some(OpenRecord {
                home: &self.tree.nodes.get(id)?.home,
                editors: editors.clone(),
                kept: None,
            })
        });
        kept.filter(|open| !open.editors.is_empty()).chain(derived)
    }
}

impl OpenRecord<'_> {
    pub(super) fn entry(&self, world: &World, policies: &Policies) -> Option<Arc<Overruled>> {
        self.kept.cloned().or_else(|| {
            let record = world.tree.nodes.find(self.home)?;
            let removal = Removal::of(&world.tree, &world.causality, record);
            Rebuilder::new(&removal, policies, removal.edits())
                .build(self.editors.clone())
                .map(Arc::new)
        })
    }

    fn latest(&self) -> Option<Stamp> {
        self.editors.values().max().copied()
    }

    /// Returns the path that the record would have now. Compaction drops only bag nodes that were never moved or renamed.
    fn path(&self, world: &World) -> Path<'static> {
        let tree = &world.tree;
        let homes = std::iter::successors(Some(self.home), |home| Some(home.home()?.0));
        let dropped = homes.take_while(|home| !tree.nodes.contains_key(&home.id()));
        let mut labels = Vec::from_iter(dropped.filter_map(|home| Node::new(home.clone()).label()));
        labels.extend(tree.way_up_from(self.home).filter_map(|id| {
            let node = tree.nodes.get(&id)?;
            Some(label_in_bag(id, node.label()?, node.shows.is_displaced))
        }));
        let downwards = labels.iter().rev();
        downwards.fold(Path::ROOT, |bag, label| bag.child(label).unwrap_or(bag))
    }
}
