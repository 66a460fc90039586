//! Replaced bags in the batch of a forward.
//!
//! A forward sends a replaced bag as its removal, and then each node in it. A replica recombines these edits, so that
//! it can write the difference. This is done at the target, because a forward must resend the same messages after an
//! upgrade.

use std::collections::BTreeMap;

use dhlrs_bag::{Bag, BagNode, Content, Edit, GuardedEdit};
use dhlrs_path::Path;
use dhlrs_reducer::Reducer;
use dhlrs_store_core::edits::{cause, placement};
use dhlrs_wire::{EDITS_MAX, Intent, PAGE_BYTES_MAX};

/// A batch in which each removal that is followed by new content has become one edit.
#[derive(Debug)]
pub(crate) struct Joined {
    pub(crate) edits: Vec<GuardedEdit>,
    /// The paths of the joined edits.
    replaced: Vec<Path<'static>>,
    /// The new content at these paths.
    content: Bag,
    /// Whether the batch is so large that the content may continue in the next batch.
    may_continue: bool,
}

impl Joined {
    /// Joins the edits of a forward's batch. Returns `None` if the intent is not such a batch, or replaces nothing.
    pub(crate) fn of(intent: &Intent) -> Option<Self> {
        if intent.atomic || !cause::replaces(&intent.cause) || !intent.edits.iter().any(removes) {
            return None;
        }
        let (mut edits, mut content) = (Vec::new(), Bag::new());
        // The index of each removal in `edits`, keyed by its path.
        let mut removals: BTreeMap<&str, usize> = BTreeMap::new();
        for edit in &intent.edits {
            if placement::is_placement(&edit.edit) {
                edits.push(edit.clone());
                continue;
            }
            let path = target(edit)?;
            let is_removed = |depth| removals.contains_key(path.head(depth).as_str());
            // Clearing the root does not remove its attributes.
            if !path.is_root() && (0..=path.depth()).any(is_removed) {
                content.edit(edit.clone()).ok()?;
                continue;
            }
            if removes(edit) {
                // The regions of a forward do not overlap.
                if content.node(&path).is_some_and(|node| !node.is_empty()) {
                    return None;
                }
                removals.insert(edit.edit.path().as_str(), edits.len());
            }
            edits.push(edit.clone());
        }
        let mut replaced = Vec::new();
        for index in removals.into_values() {
            let edit = &mut edits.get_mut(index)?.edit;
            if let Some(node) = content.node(edit.path()) {
                *edit = replacement(node);
                replaced.push(node.path());
            }
        }
        (!content.is_empty()).then(|| Self {
            edits,
            replaced,
            content,
            may_continue: intent.edits.len() == EDITS_MAX
                || dhlrs_codec::encoded_bytes(&intent.edits, PAGE_BYTES_MAX / 2).is_err(),
        })
    }

    /// Returns the replaced paths that contain a counter or policy-merged value which is removed and then rewritten.
    /// `is_used` is true if the combined edits are written instead of the batch's original edits.
    pub(crate) fn cleared_shares(
        &self,
        reducer: &Reducer,
        bag: &Bag,
        is_used: bool,
    ) -> Vec<Path<'static>> {
        let is_cleared = |node: BagNode<'_>| match self.content.node(&node.path()) {
            Some(_) => !is_used,
            None => self.may_continue,
        };
        let tops = self
            .replaced
            .iter()
            .filter_map(|path| bag.stored_node(path));
        let tops = tops.filter(|top| reducer.view().merged_nodes(*top).any(is_cleared));
        tops.map(|top| top.path()).collect()
    }
}

fn removes(edit: &GuardedEdit) -> bool {
    matches!(edit.edit, Edit::Remove { .. } | Edit::Clear { .. })
}

/// Returns the path of the one node that an edit concerns. `None`: no forward sends such an edit.
fn target(edit: &GuardedEdit) -> Option<Path<'_>> {
    let path = match &edit.edit {
        Edit::Merge { path, branch } if let [row] = branch.rows() => path.child(&row.label).ok()?,
        Edit::Clear { path } if path.is_root() => path.borrowed(),
        Edit::Remove { path }
        | Edit::Set {
            path,
            position: None,
            ..
        } if !path.is_root() => path.borrowed(),
        Edit::SetAttributes { path, .. } => path.borrowed(),
        _ => return None,
    };
    (edit.precondition.is_none() && path.labels_only() && path.query().is_none()).then_some(path)
}

fn replacement(node: BagNode<'_>) -> Edit {
    let (path, branch) = (node.path(), node.branch());
    if path.is_root() {
        return Edit::Replace { path, branch };
    }
    Edit::Set {
        path,
        content: Some(node.value().cloned().map_or(branch.into(), Content::Value)),
        attributes: Some(node.attributes().clone()),
        position: None,
        overwrite: false,
    }
}
