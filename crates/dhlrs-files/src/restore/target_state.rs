//! The target state of a restore: the earlier state, without the parts that belong to running processes.

use std::collections::BTreeSet;
use std::time::Duration;

use dhlrs_bag::{Bag, BagNode, Edit, Label, Timestamp, Value, marks};
use dhlrs_node_core::BlobId;
use dhlrs_path::Path;
use dhlrs_reducer::looks_displaced;
use dhlrs_store::cluster_layout::{BAGS_OF_MEMBERS, EXPIRES, expires_ms, is_claim};
use dhlrs_store::{NEIGHBOURS_MAX, old_sessions};

use super::earlier::{Earlier, now_ms, unfit, whole};
use crate::attached::attachments;
use crate::error::{FileError, FileErrorKind};
use crate::note::{FileNote, Notes};
use dhlrs_json::difference::Difference;

pub(super) struct Wanted {
    /// Both trees have the branch at this path.
    top: Path<'static>,
    tree: Bag,
    present: Bag,
    /// The TTLs that the restore sets. `None` clears a deadline.
    pub(super) deadlines: Vec<(Path<'static>, Option<Duration>)>,
}

impl Wanted {
    pub(super) fn new(past: &Earlier, present: Bag, top: &Path<'static>) -> Self {
        Self {
            top: top.clone(),
            tree: past.tree.clone(),
            present,
            deadlines: Vec::new(),
        }
    }

    /// Removes locks and keep-alive entries from both the earlier and the current tree, so that the restore does not
    /// modify them.
    pub(super) fn leave_alone(
        &mut self,
        past: &Earlier,
        held: Vec<Path<'static>>,
        notes: &mut Notes,
    ) -> Result<(), FileError> {
        let held_then = past
            .deadlines
            .iter()
            .filter(|(_, deadline)| deadline.ttl.is_held);
        let of_members = BAGS_OF_MEMBERS
            .iter()
            .filter_map(|label| Path::ROOT.child(label).ok())
            .filter(|path| {
                past.is_strong
                    && path.starts_with(&self.top)
                    && [&self.tree, &self.present]
                        .iter()
                        .any(|tree| tree.node(path).is_some())
            });
        let sessions = old_sessions(&self.tree).filter(|_| past.is_strong);
        let with_its_lock = |path: Path<'static>| {
            let claim = self.present.node(&path).or_else(|| self.tree.node(&path));
            let lock = claim
                .filter(|claim| is_claim(*claim) && claim.depth() > 1)
                .and_then(|claim| claim.parent());
            lock.map_or(path, |lock| lock.path())
        };
        let paths: BTreeSet<_> = held_then
            .map(|(path, _)| path.clone())
            .chain(held)
            .map(with_its_lock)
            .chain(of_members)
            .chain(sessions.map(|(session, _)| session.path()))
            .collect();
        for path in &paths {
            if self.top.starts_with(path) {
                return Err(FileError::new(
                    FileErrorKind::HeldByProcesses,
                    format!(
                        "{path} cannot be restored: it holds live state of running processes, such as sessions, \
                        locks or keep-alive entries"
                    ),
                ));
            }
            if self.present.node(path).is_some() && self.tree.node(path).is_none() {
                // Keep the ancestor bags of this bag node.
                self.tree
                    .edit(Edit::Set {
                        path: path.clone(),
                        content: None,
                        attributes: None,
                        position: None,
                        overwrite: false,
                    })
                    .map_err(unfit)?;
            }
            for tree in [&mut self.tree, &mut self.present] {
                tree.edit(Edit::Remove { path: path.clone() })
                    .map_err(unfit)?;
            }
        }
        if !paths.is_empty() {
            notes.add(FileNote::LeftAlone(paths.into_iter().collect()));
        }
        Ok(())
    }

    /// Keeps future deadlines, and restarts the TTL of expired bag nodes. An unchanged bag node
    /// that is still `expiring` keeps its current deadline.
    pub(super) fn take_deadlines(
        &mut self,
        past: &Earlier,
        expiring: &BTreeSet<Path<'static>>,
        notes: &mut Notes,
    ) -> Result<(), FileError> {
        let now_ms = now_ms();
        let is_restored =
            |path: &Path<'_>| path.starts_with(&self.top) && self.tree.node(path).is_some();
        let is_unchanged = |path: &Path<'_>| {
            let both = self.present.node(path).zip(self.tree.node(path));
            both.is_some_and(|(present, wanted)| present.value() == wanted.value())
        };
        // The attribute of a map's key sets the deadline.
        let has_attribute =
            |path: &Path<'_>| past.is_strong && self.tree.node(path).and_then(expires_ms).is_some();
        let ended = expiring.iter().filter(|path| {
            is_restored(path)
                && !has_attribute(path)
                && past.tree.node(path).is_some()
                && !past.deadlines.contains_key(path)
        });
        self.deadlines = ended.map(|path| (path.clone(), None)).collect();
        let mut renewed = Vec::new();
        for (path, deadline) in &past.deadlines {
            if !is_restored(path)
                || has_attribute(path)
                || is_unchanged(path) && expiring.contains(path)
            {
                continue;
            }
            let mut left_ms = deadline.left_ms(now_ms);
            if left_ms == 0 {
                left_ms = deadline.ttl.ms;
                renewed.push(path.clone());
            }
            self.deadlines
                .push((path.clone(), Some(Duration::from_millis(left_ms))));
        }

        let keys = past.expired_keys.iter().filter(|(key, _)| is_restored(key));
        let keys = Vec::from_iter(keys.map(|(key, ttl_ms)| (key, ttl_ms, is_unchanged(key))));
        let mut dropped = Vec::new();
        for (key, ttl_ms, is_unchanged) in keys {
            let present = self
                .present
                .node(key)
                .and_then(|key| key.attribute(EXPIRES));
            let expires = match (present, ttl_ms) {
                (Some(present), _) if is_unchanged => present.clone(),
                (_, Some(ttl_ms)) => {
                    renewed.push(key.clone());
                    Timestamp::from_ms(now_ms.saturating_add(*ttl_ms)).into()
                }
                (_, None) => {
                    dropped.push(key.clone());
                    Value::Null
                }
            };
            let path = key.clone();
            let attributes = marks::attribute(EXPIRES, expires);
            self.tree
                .edit(Edit::SetAttributes { path, attributes })
                .map_err(unfit)?;
        }
        if !renewed.is_empty() {
            notes.add(FileNote::DeadlinesRenewed(renewed));
        }
        if !dropped.is_empty() {
            notes.add(FileNote::DeadlinesDropped(dropped));
        }
        Ok(())
    }

    /// Renames each `label~ID` that a conflict left in the earlier snapshot, because a replica refuses to write such a
    /// label.
    pub(super) fn relabel_displaced(&mut self, notes: &mut Notes) -> Result<(), FileError> {
        let is_gone = |node: &BagNode<'_>| {
            looks_displaced(node.label()) && self.present.node(&node.path()).is_none()
        };
        let displaced: Vec<_> = self
            .nodes()
            .skip(1)
            .filter(is_gone)
            .map(|node| (node.path(), node.label().replace('~', "-")))
            .collect();
        for (path, label) in displaced.into_iter().rev() {
            let label = Label::new(&label).map_err(unfit)?;
            notes.add(FileNote::RestoreRelabelled {
                path: path.clone(),
                label: label.clone(),
            });
            self.tree
                .edit(Edit::Rename { path, label })
                .map_err(unfit)?;
        }
        Ok(())
    }

    pub(super) fn difference(&self, describes: bool) -> Result<Difference, FileError> {
        let Some(new) = self.tree.node(&self.top) else {
            return Ok(Difference::default());
        };
        Difference::of(
            (self.top.clone(), self.present.node(&self.top), new),
            false,
            describes,
        )
        .map_err(unfit)
    }

    /// Whether the store has a bag node at the written path now.
    pub(super) fn is_occupied(&self) -> bool {
        self.present.node(&self.top).is_some()
    }

    /// Returns the siblings that preceded the branch in the earlier snapshot, nearest first. `None`: the branch still
    /// exists, or is a list item whose rank determines its position.
    pub(super) fn former_neighbours(&self) -> Option<Vec<Path<'static>>> {
        let top = self
            .tree
            .node(&self.top)
            .filter(|_| self.present.node(&self.top).is_none())?;
        let bag = top.parent().filter(|bag| !marks::is_marked_list(*bag))?;
        Some(
            (0..top.index())
                .rev()
                .take(NEIGHBOURS_MAX)
                .filter_map(|index| Some(bag.child_at(index.try_into().ok()?)?.path()))
                .collect(),
        )
    }

    pub(super) fn attachments(&self) -> Vec<(Path<'static>, BlobId)> {
        self.tree
            .stored_node(&self.top)
            .into_iter()
            .flat_map(attachments)
            .collect()
    }

    fn nodes(&self) -> impl Iterator<Item = BagNode<'_>> {
        self.tree.stored_node(&self.top).into_iter().flat_map(whole)
    }
}
