//! Information about the writes to one branch that is available from the log but not from the tree.

use std::collections::{BTreeMap, VecDeque};

use dhlrs_bag::{Bag, BagNode, Change, ChangeKind, Changes, Meta, Timestamp, Value};
use dhlrs_path::Path;
use dhlrs_trigger::touches_below;
use serde::{Deserialize, Serialize};

use crate::kinds::cluster_layout::{EXPIRES, KEY_DEPTH, MAPS};

/// The maximum number of a branch's changes that a restore lists.
const LAST_CHANGES_MAX: usize = 5;

/// A revision that has changed a branch.
#[derive(Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct BranchChange {
    /// The revision's number, time and reason.
    pub meta: Meta,
    /// The kind of the revision's main change: the first removal, or else the first change that the writer explicitly
    /// requested.
    pub kind: ChangeKind,
    /// The path of the revision's main change.
    #[serde(with = "dhlrs_wire::text")]
    pub path: Path<'static>,
    /// The number of the revision's other changes in the branch, excluding automatically created bags.
    pub further: usize,
}

#[derive(Debug, Default)]
pub struct Trail {
    /// The last revisions that have changed the branch, the newest first. The last removal is always retained.
    pub last_changes: VecDeque<BranchChange>,
    /// The TTL in ms of each map key, indexed by the key's path and its `expires` attribute.
    pub key_ttls_ms: BTreeMap<(Path<'static>, Timestamp), u64>,
}

impl Trail {
    /// Records a revision. `tree` already includes the revision's changes.
    pub(super) fn note(&mut self, branch: &Path<'_>, tree: &Bag, changes: Changes) {
        let own = changes
            .list
            .iter()
            .filter(|change| concerns(change, branch));
        for change in own.clone() {
            if change.path.depth() <= KEY_DEPTH
                && change.path.step_texts().next() == Some(MAPS)
                && let Some((written_ms, _)) = changes.meta.stamp
                && let Some(top) = tree.stored_node(&change.path)
            {
                if change
                    .attributes
                    .iter()
                    .any(|changed| changed.name.as_str() == EXPIRES)
                {
                    self.note_key(top, written_ms);
                }
                if touches_below(change) {
                    top.stored_walk()
                        .for_each(|below| self.note_key(below.node, written_ms));
                }
            }
        }
        let asked = own.clone().filter(|change| !change.autocreated).count();
        if let Some(main) =
            own.min_by_key(|change| (change.kind != ChangeKind::Remove, change.autocreated))
        {
            self.push(BranchChange {
                meta: changes.meta,
                kind: main.kind,
                path: main.path.clone(),
                further: asked.saturating_sub(1),
            });
        }
    }

    /// Adds the last changes of the preceding part of the log.
    pub fn add_earlier(&mut self, earlier: Self) {
        let later = std::mem::replace(&mut self.last_changes, earlier.last_changes);
        later.into_iter().rev().for_each(|change| self.push(change));
    }

    /// Whether one of the last changes is a removal.
    #[must_use]
    pub fn has_removal(&self) -> bool {
        (self.last_changes.iter()).any(|change| change.kind == ChangeKind::Remove)
    }

    fn push(&mut self, change: BranchChange) {
        let list = &mut self.last_changes;
        list.push_front(change);
        if list
            .iter()
            .position(|change| change.kind == ChangeKind::Remove)
            == Some(LAST_CHANGES_MAX)
        {
            list.remove(LAST_CHANGES_MAX - 1);
        }
        list.truncate(LAST_CHANGES_MAX);
    }

    fn note_key(&mut self, key: BagNode<'_>, written_ms: u64) {
        if let Some(Value::Timestamp(expires)) = key.attribute(EXPIRES)
            && let Ok(expires_ms) = u64::try_from(expires.as_ns() / 1_000_000)
            && expires_ms > written_ms
        {
            self.key_ttls_ms
                .entry((key.path(), *expires))
                .or_insert(expires_ms - written_ms);
        }
    }
}

fn concerns(change: &Change, branch: &Path<'_>) -> bool {
    let mut paths = change.old_path.iter().chain([&change.path]);
    paths.any(|path| path.starts_with(branch) || touches_below(change) && branch.starts_with(path))
}
