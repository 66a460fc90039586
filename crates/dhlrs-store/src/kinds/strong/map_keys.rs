//! The keys of a cluster's maps, in the order of their attribute `expires`. The housekeeping of the cluster removes them.

use dhlrs_bag::{BagNode, Change, ChangeKind, NodeId, Tree, Value};

use crate::kinds::cluster_layout::{EXPIRES, KEY_DEPTH, MAPS};
use crate::state::schedule::Schedule;

/// It follows the published tree. Its times are those of the wall clock.
#[derive(Debug, Default)]
pub(crate) struct MapKeys(Schedule<()>);

impl MapKeys {
    pub(crate) fn of(tree: &Tree) -> Self {
        let mut keys = Self::default();
        keys.take_all(tree, tree.root());
        keys
    }

    /// `tree` has all these changes.
    pub(crate) fn follow<'a>(&mut self, tree: &Tree, changes: impl Iterator<Item = &'a Change>) {
        for change in changes.filter(|change| {
            change
                .path
                .step_texts()
                .next()
                .is_none_or(|top| top == MAPS)
        }) {
            let is_whole = change.is_of_branch()
                || matches!(
                    change.kind,
                    ChangeKind::Replace | ChangeKind::Value | ChangeKind::ValueAndAttributes
                );
            match tree.node_by_id(change.id) {
                Some(node) if is_whole || node.depth() == KEY_DEPTH => self.take_all(tree, node),
                Some(_) => {}
                None => _ = self.0.set(change.id, None),
            }
        }
    }

    /// Up to `count` keys whose time has come.
    pub(crate) fn due(&mut self, tree: &Tree, wall_ms: u64, count: usize) -> Vec<NodeId> {
        let is_key = |id: &NodeId| tree.node_by_id(*id).and_then(expires_ms).is_some();
        let (keys, gone): (Vec<_>, Vec<_>) = self.0.due(wall_ms).take(count).partition(is_key);
        self.forget(gone);
        keys
    }

    fn take_all(&mut self, tree: &Tree, node: BagNode<'_>) {
        match node.depth() {
            0 => node
                .child(MAPS)
                .into_iter()
                .for_each(|maps| self.take_all(tree, maps)),
            1..KEY_DEPTH => node.children().for_each(|child| self.take_all(tree, child)),
            _ => {
                self.0.set(node.id(), expires_ms(node).map(|ms| (ms, ())));
                let stale = self.0.stale(tree);
                self.forget(stale);
            }
        }
    }

    fn forget(&mut self, ids: Vec<NodeId>) {
        for id in ids {
            self.0.set(id, None);
        }
    }
}

/// `None`: the bag node is no key of a map, or has no such time.
fn expires_ms(key: BagNode<'_>) -> Option<u64> {
    let Value::Timestamp(expires) = key.attribute(EXPIRES)? else {
        return None;
    };
    let is_key = key.depth() == KEY_DEPTH && key.parent()?.parent()?.label().as_str() == MAPS;
    is_key.then(|| u64::try_from(expires.as_ns() / 1_000_000).unwrap_or(0))
}
