//! Tracks the list-like bags of a watched document. A bag is list-like if its labels are not its JSON keys. This
//! applies to lists, and to objects with a key that is not a valid label.
//!
//! The path of a change in such a bag means nothing to a reader of JSON. So the stream sends the whole bag again. It also
//! reads a changed attachment again, because a change lacks the unchanged parts of the description.

use std::collections::BTreeSet;

use dhlrs_bag::marks::BLOB;
use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{ChangeKind, Shown, Value};
use dhlrs_node_core::{Error, StoreHandle};
use dhlrs_path::Path;
use dhlrs_wire::{WatchedChange, WatchedChanges};

#[derive(Debug)]
pub(crate) struct Lists {
    top: Path<'static>,
    /// The revision at which the tree was read.
    pub(crate) revision: u64,
    /// The paths of the bags that are or may become list-like, and of attachments. A false positive only costs bytes.
    paths: BTreeSet<String>,
    /// The outermost list-like bags that have changed since they were sent.
    pub(crate) changed: BTreeSet<String>,
}

impl Lists {
    pub(crate) async fn read(store: &StoreHandle, top: &Path<'static>) -> Result<Self, Error> {
        let (mut rows, mut paths, mut bags) = (
            store.read(top).await?,
            BTreeSet::new(),
            Vec::<Path<'static>>::new(),
        );
        while let Some(row) = rows.next().await? {
            bags.truncate(row.depth.into());
            paths.extend(
                bags.last()
                    .filter(|_| is_telling(&row.name))
                    .map(Path::to_string),
            );
            if row.value.is_none() || row.attributes.get(BLOB).is_some() {
                let path = bags
                    .last()
                    .map_or_else(|| Ok(top.clone()), |bag| bag.child(&row.name))?;
                if row.value.is_some() || Shape::of(&row.attributes) == Some(Shape::List) {
                    paths.insert(path.to_string());
                }
                bags.push(path);
            }
        }
        Ok(Self {
            top: top.clone(),
            revision: rows.revision().number,
            paths,
            changed: BTreeSet::new(),
        })
    }

    /// Returns whether these changes may belong to a list that no longer existed when the tree was read.
    pub(crate) fn may_lack(&self, changes: &WatchedChanges) -> bool {
        let mut steps = changes
            .changes
            .iter()
            .flat_map(|change| change.path.steps().skip(self.top.depth()));
        changes.revision.number < self.revision
            && steps.any(|step| step.label().is_some_and(marks::is_item))
    }

    /// Records the bags that become or cease to be list-like in a revision. Call it before [`is_outside`](Self::is_outside).
    pub(crate) fn learn(&mut self, changes: &WatchedChanges) {
        let is_list = |value: &Option<Value>| {
            value.as_ref().and_then(Value::as_text) == Some(Shape::List.name())
        };
        for change in &changes.changes {
            if change.attributes.iter().any(|mark| {
                mark.name.as_str() == marks::SHAPE && (is_list(&mark.old) || is_list(&mark.new))
                    || mark.name.as_str() == BLOB && !change.new.is_branch()
            }) {
                self.paths.insert(change.path.to_string());
            }
            // The readers of a resumed stream may have a list that the current tree lacks.
            if change
                .path
                .last()
                .is_some_and(|step| step.label().is_some_and(is_telling))
            {
                self.paths
                    .extend(change.path.parent().map(|bag| bag.to_string()));
            }
        }
    }

    /// Returns whether the change can be sent as it is. If not, its bag is marked as changed.
    pub(crate) fn is_outside(&mut self, change: &WatchedChange) -> bool {
        let path = &change.path;
        let around = (self.top.depth()..=path.depth())
            .map(|depth| path.head(depth))
            .find(|bag| self.paths.contains(bag.as_str()));
        let is_gone = change.kind == ChangeKind::Remove
            || change.old.is_branch() && matches!(change.new, Shown::Scalar(_));
        if is_gone {
            for paths in [&mut self.paths, &mut self.changed] {
                paths
                    .extract_if(format!("{path}.")..format!("{path}/"), |_| true)
                    .for_each(drop);
            }
        }
        let Some(bag) = around else {
            return true;
        };
        self.changed.insert(bag.to_string());
        false
    }

    /// Tracks lists that the reader has, although they may have been removed before the tree was read.
    pub(crate) fn track<'a>(&mut self, paths: impl Iterator<Item = &'a String>) {
        self.paths.extend(paths.cloned());
    }

    /// Stops tracking a bag whose removal has been sent to the client.
    pub(crate) fn forget(&mut self, path: &str) {
        self.paths.remove(path);
    }
}

/// Returns whether a child with this label can make its bag list-like.
pub(super) fn is_telling(label: &str) -> bool {
    label == "0" || label.starts_with(marks::KEY_LABEL)
}
