//! Finds the changed children of a bag node in the store's replay window, so that a watch reads only those.
//!
//! The page sends the revision of its last read, and the driver keeps no state for it. So a watch survives a change of the
//! tab that holds the replica, and a slow reader needs no queue.

use std::collections::BTreeSet;

use dhlrs_bag::marks;
use dhlrs_json::document::last_label;
use dhlrs_path::Path;
use dhlrs_store::Store;
use dhlrs_wire::{Revision, RevisionFrom};

use crate::failure::{Failure, Result};
use crate::handle::{Handle, read_of};

/// The children of a bag node that may have changed, or whose descendants may have.
#[derive(Debug)]
pub(crate) struct ChangedChildren {
    /// The path of the bag node, as a read prints it.
    pub(crate) parent: Path<'static>,
    /// The labels of the children: first the removed ones, then the others in the order of a read.
    pub(crate) labels: Vec<String>,
    /// The number of removed children.
    pub(crate) removed: usize,
    /// The revision up to which `labels` covers all changes.
    pub(crate) revision: Revision,
}

/// Returns the children that have changed after the revision `since`. `None`: the caller must read the whole bag node.
pub(crate) async fn changed_children(
    store: &Handle,
    path: &Path<'_>,
    since: Option<&str>,
) -> Result<Option<ChangedChildren>> {
    let since = since.map(str::parse).transpose().map_err(Failure::usage)?;
    let Some(RevisionFrom {
        incarnation: Some(incarnation),
        number,
    }) = since
    else {
        return Ok(None);
    };
    // A change elsewhere can give a dotted path a second reading, which the store must refuse.
    store.read(read_of(path, 0)).await?;
    let since = Revision {
        incarnation,
        number,
    };
    Ok(store
        .shared
        .with(|process| find(process.engine.store(store.name())?, path, since)))
}

fn find(store: &Store, path: &Path<'_>, since: Revision) -> Option<ChangedChildren> {
    // A position can select another bag node after a change outside of it. `Tree::node` takes no number for a position.
    let parent = store.published().node(&path.to_labels()?)?;
    let path = &parent.path().to_labels()?;
    let mut labels = BTreeSet::new();
    for change in store.changes_after(since)? {
        for changed in change.old_path.iter().chain([&change.path]) {
            let changed = changed.to_labels()?;
            if path.starts_with(&changed) {
                return None;
            }
            if changed.starts_with(path) {
                labels.insert(last_label(&changed.head(path.depth() + 1)));
            }
        }
    }
    let mut labels = Vec::from_iter(labels);
    labels.sort_by_cached_key(|label| parent.child(label).map(marks::index_of));
    Some(ChangedChildren {
        parent: parent.path(),
        removed: labels.partition_point(|label| parent.child(label).is_none()),
        labels,
        revision: store.revision(),
    })
}
