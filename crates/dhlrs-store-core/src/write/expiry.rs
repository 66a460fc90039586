//! The deadlines that a write sets and clears.

use std::collections::BTreeSet;

use dhlrs_bag::{BagNode, Edit, NodeId, Precondition, Tree, marks};
use dhlrs_path::Path;
use dhlrs_wire::{Extra, Refusal, RefusalKind, Ttl};

use crate::durable::deadline::Deadline;
use crate::state::deadlines::Deadlines;
use crate::write::order::Edits;

/// The paths that a writer has read, and has a precondition on.
#[derive(Debug, Default)]
pub(crate) struct ReadPaths<'a>(BTreeSet<&'a str>);

impl<'a> ReadPaths<'a> {
    pub(crate) fn of(edits: Edits<'a>) -> Self {
        let guarded = edits.extras.iter().filter_map(|extra| match extra {
            Extra::Unchanged { path, .. } => Some(path),
            _ => None,
        });
        let compared = edits.edits.iter().filter(|edit| {
            matches!(
                edit.precondition,
                Some(Precondition::Revision(_) | Precondition::OwnRevision(_))
            )
        });
        Self(
            guarded
                .chain(compared.map(|edit| edit.edit.path()))
                .map(Path::as_str)
                .collect(),
        )
    }

    /// Whether new content at this path clears its deadline. It does, unless the writer has read the old content.
    pub(crate) fn clears_deadline(&self, written: &Path<'_>) -> bool {
        !(0..=written.depth()).any(|depth| self.0.contains(written.head(depth).as_str()))
    }
}

/// Gathers the deadlines of one write.
#[derive(Debug)]
pub(crate) struct Expiring<'a> {
    pub(crate) present: &'a Deadlines,
    edits: Edits<'a>,
    read: ReadPaths<'a>,
    record: Vec<(NodeId, Option<Deadline>)>,
}

impl<'a> Expiring<'a> {
    pub(crate) fn new(present: &'a Deadlines, edits: Edits<'a>) -> Result<Self, Refusal> {
        for (path, ttl) in Extra::ttls(edits.extras) {
            let why = if !edits.atomic {
                "a batch cannot set a deadline: use a transaction"
            } else if path.query().is_some() {
                "an attribute cannot expire, only its bag node"
            } else if ttl.is_some_and(|ttl| !(1..=Ttl::MS_MAX).contains(&ttl.ms)) {
                "a TTL must be between 1ms and 100y"
            } else {
                continue;
            };
            return Err(Refusal::new(RefusalKind::Invalid, why));
        }
        Ok(Self {
            present,
            edits,
            read: if present.was_used {
                ReadPaths::of(edits)
            } else {
                ReadPaths::default()
            },
            record: Vec::new(),
        })
    }

    /// Records an edit that is about to be applied.
    pub(crate) fn record_edit(&mut self, tree: &Tree, edit: &Edit) {
        if let Edit::Set {
            path,
            content: Some(_),
            ..
        } = edit
            && self.present.was_used
            && path.query().is_none()
            && let Some(node) = tree.stored_node(path)
            && self.present.get(node.id()).is_some()
            && self.read.clears_deadline(path)
        {
            self.record.push((node.id(), None));
        }
    }

    /// Returns the deadlines that the write sets or clears. `tree` already includes all edits of the write.
    pub(crate) fn finish(
        &mut self,
        tree: &Tree,
    ) -> Result<Vec<(NodeId, Option<Deadline>)>, Refusal> {
        for (path, ttl) in Extra::ttls(self.edits.extras) {
            let placed = marks::by_numbers(tree, path);
            let node = tree
                .stored_node(placed.as_ref().unwrap_or(path))
                .ok_or_else(|| missing(path))?;
            if node.parent().is_none() {
                return Err(Refusal::new(
                    RefusalKind::Invalid,
                    "the root of a store cannot expire",
                ));
            }
            let is_held = |bag: &BagNode<'_>| {
                self.present
                    .get(bag.id())
                    .is_some_and(|(_, deadline)| deadline.ttl.is_held)
                    && !self.record.contains(&(bag.id(), None))
            };
            if ttl.is_some_and(|ttl| ttl.is_held)
                && let Some(bag) = node.ancestors().find(is_held)
            {
                return Err(Refusal::new(
                    RefusalKind::Invalid,
                    format!(
                        "{path} is inside the lock or kept entry {}, and would expire with it",
                        bag.path()
                    ),
                ));
            }
            let deadline = ttl.map(|ttl| Deadline {
                wall_ms: self.present.now.plus_ms(ttl.ms).wall_ms,
                ttl,
                is_guessed: false,
            });
            self.record.push((node.id(), deadline));
        }
        Ok(std::mem::take(&mut self.record))
    }
}

pub fn missing(path: &Path<'_>) -> Refusal {
    Refusal::new(
        RefusalKind::Missing,
        format!("{path} is missing, or has expired"),
    )
}
