//! The bag nodes of a cluster whose expiry is stored in an attribute: the keys of maps, and sessions. Stored maps and sessions
//! have these attributes instead of deadlines.

use std::borrow::Cow;

use dhlrs_bag::{BagNode, Change, ChangeKind, Edit, NodeId, Tree, Value};
use dhlrs_clock::Time;
use dhlrs_wire::{Extra, Intent};

use crate::kinds::cluster_layout::{
    EXPIRES, KEY_DEPTH, MAPS, SESSIONS, TIMEOUT_MS, is_random_label, member_of,
};
use crate::state::State;
use crate::state::schedule::Schedule;
use crate::write::order::Ordered;

/// The time in ms after which a due bag node is examined again. Its removal may have been rolled back.
const RECHECK_MS: u64 = 1_000;

/// An index of the expiring bag nodes in the published tree.
#[derive(Debug, Default)]
pub(crate) struct TimedNodes {
    /// The expiry schedule of map keys, in wall-clock time.
    keys: Schedule<()>,
    /// The expiry schedule of sessions, in monotonic time. Each entry has the revision of the session's last renewal.
    sessions: Schedule<u64>,
}

impl TimedNodes {
    pub(crate) fn of(now: Time, tree: &Tree) -> Self {
        let mut nodes = Self::default();
        nodes.index_keys(tree, tree.root());
        nodes.index_sessions(now, tree);
        nodes
    }

    /// Updates the index for `changes`, which `tree` already includes.
    pub(crate) fn follow<'a>(
        &mut self,
        now: Time,
        tree: &Tree,
        changes: impl Iterator<Item = &'a Change>,
    ) {
        for change in changes {
            let top = change.path.step_texts().next();
            if top.is_none_or(|top| top == MAPS) {
                self.follow_key(tree, change);
            }
            if top.is_none_or(|top| top == SESSIONS) {
                match tree.node_by_id(change.id) {
                    Some(node) if node.depth() <= 1 => self.index_sessions(now, tree),
                    Some(node) => self.index_session(now, node),
                    None => _ = self.sessions.set(change.id, None),
                }
            }
        }
    }

    /// Restarts each session's timeout, because no session could be renewed without a leader.
    pub(crate) fn restart_sessions(&mut self, now: Time, tree: &Tree) {
        self.sessions = Schedule::default();
        self.index_sessions(now, tree);
    }

    /// Returns the monotonic time in ms at which the first bag node is due, unless the clock jumps.
    pub(crate) fn next_due_ms(&self, now: Time) -> Option<u64> {
        let left_ms = self
            .keys
            .first_ms()
            .map(|wall_ms| wall_ms.saturating_sub(now.wall_ms));
        let key_ms = left_ms.map(|left_ms| now.monotonic_ms.saturating_add(left_ms));
        key_ms.into_iter().chain(self.sessions.first_ms()).min()
    }

    /// Whether [`take_due`](Self::take_due) has yet to take a key that was due at this wall-clock time.
    pub(crate) fn has_due_key(&self, wall_ms: u64) -> bool {
        self.keys.due(wall_ms).next().is_some()
    }

    /// Returns the remaining TTL in ms according to a bag node's attributes. `None`: they specify no expiry.
    pub(crate) fn left_ms(&self, now: Time, node: BagNode<'_>) -> Option<u64> {
        match self.sessions.get(node.id()) {
            Some((due_ms, _)) => Some(due_ms.saturating_sub(now.monotonic_ms)),
            None => Some(expires_ms(node)?.saturating_sub(now.wall_ms)),
        }
    }

    /// Returns up to `count` keys and `count` sessions that are due, and that no pending commit group has renewed or
    /// removed.
    pub(crate) fn take_due(&mut self, now: Time, state: &State, count: usize) -> Vec<NodeId> {
        let published = |id| state.published.tree.node_by_id(id);
        let newest = |id| state.head.bag.node_by_id(id);
        let recheck = now.plus_ms(RECHECK_MS);
        let mut due = Vec::from_iter(self.keys.due(now.wall_ms).take(count));
        due.retain(|&id| {
            let entry = published(id)
                .and_then(expires_ms)
                .map(|_| (recheck.wall_ms, ()));
            self.keys.set(id, entry);
            newest(id)
                .and_then(expires_ms)
                .is_some_and(|wall_ms| wall_ms <= now.wall_ms)
        });
        for id in Vec::from_iter(self.sessions.due(now.monotonic_ms).take(count)) {
            let session = published(id).filter(|node| timeout_ms(*node).is_some());
            let revision = session.map(|session| session.revision());
            self.sessions.set(
                id,
                revision.map(|revision| (recheck.monotonic_ms, revision)),
            );
            if newest(id).is_some_and(|session| Some(session.revision()) == revision) {
                due.push(id);
            }
        }
        due
    }

    fn follow_key(&mut self, tree: &Tree, change: &Change) {
        let is_whole = change.is_of_branch()
            || matches!(
                change.kind,
                ChangeKind::Replace | ChangeKind::Value | ChangeKind::ValueAndAttributes
            );
        match tree.node_by_id(change.id) {
            Some(node) if is_whole || node.depth() == KEY_DEPTH => self.index_keys(tree, node),
            Some(_) => {}
            None => _ = self.keys.set(change.id, None),
        }
    }

    fn index_keys(&mut self, tree: &Tree, node: BagNode<'_>) {
        match node.depth() {
            0 => node
                .child(MAPS)
                .into_iter()
                .for_each(|maps| self.index_keys(tree, maps)),
            1..KEY_DEPTH => node
                .children()
                .for_each(|child| self.index_keys(tree, child)),
            _ => {
                self.keys
                    .set(node.id(), expires_ms(node).map(|ms| (ms, ())));
                for stale in self.keys.stale(tree) {
                    self.keys.set(stale, None);
                }
            }
        }
    }

    fn index_sessions(&mut self, now: Time, tree: &Tree) {
        let bag = tree.root().child(SESSIONS);
        for session in bag.into_iter().flat_map(|bag| bag.children()) {
            self.index_session(now, session);
        }
    }

    fn index_session(&mut self, now: Time, node: BagNode<'_>) {
        let known = self.sessions.get(node.id());
        if known.is_none_or(|(_, revision)| revision != node.revision()) {
            let due_ms = timeout_ms(node).map(|ms| now.monotonic_ms.saturating_add(ms));
            self.sessions
                .set(node.id(), due_ms.map(|due_ms| (due_ms, node.revision())));
        }
    }
}

/// If a write sets or clears the deadline of a map key, extends the write to also remove the key's `expires` attribute.
pub(super) fn replacing_attributes<'a>(tree: &Tree, given: &'a Intent) -> Cow<'a, Intent> {
    let mut intent = Cow::Borrowed(given);
    for (key, _) in Extra::ttls(&given.extras) {
        if tree.stored_node(key).and_then(expires_ms).is_some()
            && let Ok(path) = format!("{key}?{EXPIRES}").parse()
        {
            intent.to_mut().edits.push(Edit::Remove { path }.into());
        }
    }
    intent
}

/// If a write gives a map key a new `expires` attribute, clears the key's previous deadline.
pub(super) fn end_replaced_deadlines(state: &State, ordered: &mut Ordered) {
    let expires_in = |tree: &Tree, id| tree.node_by_id(id).and_then(expires_ms);
    let replaced = ordered
        .changes
        .iter()
        .map(|change| change.id)
        .filter(|&id| {
            state.head.deadlines.get(id).is_some()
                && expires_in(&state.head.bag, id)
                    .is_some_and(|ms| Some(ms) != expires_in(&state.published.tree, id))
        });
    ordered.deadlines.splice(..0, replaced.map(|id| (id, None)));
}

/// Returns a map key's expiry time. `None`: the bag node is not a map key, or has no expiry attribute.
fn expires_ms(key: BagNode<'_>) -> Option<u64> {
    let Value::Timestamp(expires) = key.attribute(EXPIRES)? else {
        return None;
    };
    let is_key = key.depth() == KEY_DEPTH && key.parent()?.parent()?.label().as_str() == MAPS;
    is_key.then(|| {
        u64::try_from(expires.as_ns())
            .unwrap_or(0)
            .div_ceil(1_000_000)
    })
}

/// Returns the timeout that a session's process relies on. `None`: the bag node is not a session.
fn timeout_ms(session: BagNode<'_>) -> Option<u64> {
    let ms = session.attribute(TIMEOUT_MS)?.as_int()?.try_into().ok()?;
    let bag = session.parent()?;
    let is_session = bag.depth() == 1
        && bag.label().as_str() == SESSIONS
        && is_random_label(session.label().as_str())
        && member_of(session).is_some();
    is_session.then_some(ms)
}
