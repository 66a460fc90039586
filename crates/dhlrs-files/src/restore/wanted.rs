//! The state that a restore aims at: the past one, without the parts that belong to running processes.

use std::collections::BTreeSet;
use std::time::{Duration, UNIX_EPOCH};

use dhlrs_bag::{Bag, BagNode, Edit, Label, Timestamp, Value, marks};
use dhlrs_node::BlobId;
use dhlrs_path::Path;
use dhlrs_reducer::looks_displaced;
use dhlrs_store::PastStore;
use dhlrs_store::cluster_layout::{BAGS_OF_MEMBERS, EXPIRES, KEY_DEPTH, MAPS, has_expired};

use crate::error::{FileError, FileErrorKind};
use crate::note::{FileNote, Notes};
use dhlrs_json::difference::Difference;

/// The most former neighbours that are looked for, to give a removed branch its place.
pub(super) const NEIGHBOURS_MAX: usize = 16;

pub(super) struct Wanted {
    /// Both trees have the branch at this path.
    top: Path<'static>,
    tree: Bag,
    present: Bag,
    /// The times to live that the restore sets. `None`: it ends a deadline.
    pub(super) deadlines: Vec<(Path<'static>, Option<Duration>)>,
}

impl Wanted {
    /// Refuses a branch that cannot be restored.
    pub(super) fn check(past: &PastStore, top: &Path<'_>) -> Result<(), FileError> {
        let (kind, why) = if past.follows_others() {
            (
                FileErrorKind::FollowsOthers,
                "this store follows others".to_owned(),
            )
        } else if !top.labels_only() {
            (
                FileErrorKind::PathByPosition,
                format!("{top} may have named another bag node then"),
            )
        } else if past.tree().stored_node(top).is_none() {
            (
                FileErrorKind::MissingThen,
                format!("{top} is missing at revision {}", past.revision().number),
            )
        } else {
            return Ok(());
        };
        Err(FileError::new(kind, why))
    }

    pub(super) fn new(past: &PastStore, present: Bag, top: &Path<'static>) -> Self {
        Self {
            top: top.clone(),
            tree: past.tree().clone(),
            present,
            deadlines: Vec::new(),
        }
    }

    /// Takes the locks and kept entries of then and of now out of both trees.
    pub(super) fn leave_alone(
        &mut self,
        past: &PastStore,
        held: Vec<Path<'static>>,
        is_strong: bool,
        notes: &mut Notes,
    ) -> Result<(), FileError> {
        let around = self
            .tree
            .stored_node(&self.top)
            .into_iter()
            .flat_map(|top| top.ancestors());
        let held_then = self.nodes().chain(around).filter(|node| {
            past.deadline(node.id())
                .is_some_and(|deadline| deadline.ttl.is_held)
        });
        let of_members = BAGS_OF_MEMBERS
            .iter()
            .filter_map(|label| Path::ROOT.child(label).ok())
            .filter(|path| {
                is_strong
                    && path.starts_with(&self.top)
                    && [&self.tree, &self.present]
                        .iter()
                        .any(|tree| tree.node(path).is_some())
            });
        let paths: BTreeSet<_> = held_then
            .map(|node| node.path())
            .chain(held)
            .chain(of_members)
            .collect();
        for path in &paths {
            if self.top.starts_with(path) {
                return Err(FileError::new(
                    FileErrorKind::HeldByProcesses,
                    format!("{path} belongs to running processes"),
                ));
            }
            if self.present.node(path).is_some() && self.tree.node(path).is_none() {
                // The bags around it must stay.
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

    /// Keeps the deadlines that lie ahead. A past one would remove its bag node again at once. An unchanged bag node that is
    /// `expiring` now too keeps its present time.
    pub(super) fn take_deadlines(
        &mut self,
        past: &PastStore,
        expiring: &BTreeSet<Path<'static>>,
        is_strong: bool,
        notes: &mut Notes,
    ) -> Result<(), FileError> {
        let now = UNIX_EPOCH.elapsed().unwrap_or_default();
        let now_ms = now.as_millis().try_into().unwrap_or(u64::MAX);
        let is_written = |node: &BagNode<'_>| {
            self.present
                .node(&node.path())
                .is_none_or(|present| present.value() != node.value())
        };
        let timed = self
            .nodes()
            .filter_map(|node| Some((node, past.deadline(node.id())?)))
            .filter(|(node, _)| is_written(node) || !expiring.contains(&node.path()));
        let (passed, ahead): (Vec<_>, Vec<_>) = timed
            .map(|(node, deadline)| (node.path(), Duration::from_millis(deadline.left_ms(now_ms))))
            .partition(|(_, left)| left.is_zero());
        let had_none = |path: &&Path<'_>| {
            path.starts_with(&self.top)
                && self.tree.node(path).is_some()
                && past
                    .tree()
                    .node(path)
                    .is_some_and(|node| past.deadline(node.id()).is_none())
        };
        let ended = expiring
            .iter()
            .filter(had_none)
            .map(|path| (path.clone(), None));
        self.deadlines = ended
            .chain(ahead.into_iter().map(|(path, left)| (path, Some(left))))
            .collect();

        let now = Timestamp::from_ns(now.as_nanos().try_into().unwrap_or(i64::MAX));
        let is_map_key = |path: &Path<'_>| {
            is_strong && path.depth() == KEY_DEPTH && path.step_texts().next() == Some(MAPS)
        };
        let keys: Vec<_> = self
            .nodes()
            .filter(|node| has_expired(*node, now))
            .map(|node| node.path())
            .filter(is_map_key)
            .collect();
        for key in &keys {
            self.tree
                .remove(&format!("{key}?{EXPIRES}"))
                .map_err(unfit)?;
        }
        let dropped: Vec<_> = passed
            .into_iter()
            .map(|(path, _)| path)
            .chain(keys)
            .collect();
        if !dropped.is_empty() {
            notes.add(FileNote::DeadlinesDropped(dropped));
        }
        Ok(())
    }

    /// Renames each `label~ID` of a past conflict, because a replica refuses to write such a label.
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

    /// The bag nodes before the branch in its bag, the nearest first. `None`: the branch exists, or its rank places it.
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
        let attachment = |node: BagNode<'_>| {
            let hash = node.attribute("blob")?.as_text()?.parse().ok()?;
            let Value::Int(size) = node.attribute("size")? else {
                return None;
            };
            Some((
                node.path(),
                BlobId {
                    hash,
                    size_bytes: (*size).try_into().ok()?,
                },
            ))
        };
        self.nodes().filter_map(attachment).collect()
    }

    fn nodes(&self) -> impl Iterator<Item = BagNode<'_>> {
        self.tree
            .stored_node(&self.top)
            .into_iter()
            .flat_map(|top| {
                [top]
                    .into_iter()
                    .chain(top.stored_walk().map(|visited| visited.node))
            })
    }
}

fn unfit(cause: impl std::error::Error) -> FileError {
    FileError::new(
        FileErrorKind::Unrestorable,
        format!("the branch cannot be restored as a whole: {cause}"),
    )
}
