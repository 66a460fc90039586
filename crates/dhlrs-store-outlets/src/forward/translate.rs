//! The translation of a revision for a forward: edits of the target, in messages of bounded size.
//!
//! A node's path at the target is the forward's address, then the steps that follow the pattern's literal leading
//! steps. A node that leaves the pattern is removed from the target. A node that enters the pattern is sent with all
//! matching nodes below it. Only the trees before and after the revision matter, so nodes that were both created and
//! removed within the revision are left out. Placements follow, which give the target the order of the children.

use dhlrs_bag::{
    Attributes, BagNode, Branch, Change, Changes, Content, Edit, GuardedEdit, Label, Row, Snapshot,
    Value, marks,
};
use dhlrs_document::blob_of;
use dhlrs_path::{Path, Pattern};
use dhlrs_store_core::config::Forward;
use dhlrs_store_core::config::shard::Shard;
use dhlrs_store_core::edits::messages::{RowPaths, packed, written_path};
use dhlrs_store_core::edits::regions::{Region, regions, regions_of};

use crate::forward::order::{only_reorders, placements};

/// The settings that determine the messages of a revision.
#[derive(Clone, Debug)]
pub(super) struct Translation {
    /// The forward, with the pattern of all bag nodes that are translated.
    pub(super) forward: Forward,
    /// Whether order, files and shards count. They do not for a revision of 0.1.
    pub(super) is_whole: bool,
    /// Whether other shards may send to the same target.
    pub(super) is_sharded: bool,
    /// The matches, if they are records. `None`: the pattern does not say where a record begins.
    pub(super) records: Option<Pattern>,
}

impl Translation {
    /// Returns the translation of 0.1, in which a pattern stands for its matches alone.
    pub(super) fn before_spelling(forward: &Forward) -> Self {
        Self {
            forward: forward.clone(),
            is_whole: false,
            is_sharded: false,
            records: None,
        }
    }

    /// Whether a path has a *unit*: a scalar, a list or a record that the forward sends with its content. The target must not
    /// merge a unit with its namesake.
    pub(super) fn is_unit(&self, tree: &Snapshot, path: &Path<'_>) -> bool {
        let pattern = &self.forward.pattern;
        let is_record = || (self.records.as_ref()).is_some_and(|own| own.matches_path(path));
        self.is_whole
            && pattern.query().is_none()
            && pattern.matches_path(path)
            && !(self.is_sharded && Shard::shares_bag(path))
            && tree.stored_node(path).is_some_and(|node| {
                let is_list = marks::Shape::of(node.attributes()) == Some(marks::Shape::List);
                node.stored_value().is_some() || is_list || is_record()
            })
    }

    /// Lets each unit that a revision creates replace its namesake. Several sources may append to a list at the target path
    /// itself, so that list is merged.
    fn replace_new_units(&self, edits: &mut [GuardedEdit], before: &Snapshot, after: &Snapshot) {
        for GuardedEdit { edit, .. } in edits {
            if matches!(edit, Edit::Merge { .. })
                && let there = written_path(edit).into_owned()
                && there.depth() > self.forward.to.path().depth()
                && let Some(here) = self.forward.path_at_source(&there)
                && before.stored_node(&here).is_none()
                && self.is_unit(after, &here)
            {
                replace_bag(edit);
            }
        }
    }
}

/// Turns the edit that merges a bag into one that replaces the bag. Other edits stay.
pub(super) fn replace_bag(edit: &mut Edit) {
    if let Edit::Merge { branch, .. } = &*edit
        && let [row] = branch.rows()
    {
        *edit = Edit::Set {
            path: written_path(edit).into_owned(),
            content: Some(Branch::new().into()),
            attributes: Some(row.attributes.clone()),
            position: None,
            overwrite: false,
        };
    }
}

/// The inverse of [`replace_bag`].
pub(super) fn merge_bag(edit: &mut Edit) {
    if let Edit::Set {
        path,
        content: Some(Content::Branch(_)),
        attributes: Some(attributes),
        ..
    } = &*edit
        && let Some(merge) = bag_edit(path.clone(), attributes.clone())
    {
        *edit = merge;
    }
}

/// Returns the edit that makes sure that the target is a bag with these attributes, and keeps the bag's children.
fn bag_edit(target: Path<'static>, attributes: Attributes) -> Option<Edit> {
    let label = target.last().and_then(|step| step.label().map(Label::new));
    let (Some(parent), Some(Ok(label))) = (target.parent(), label) else {
        return (!attributes.is_empty()).then_some(Edit::SetAttributes {
            path: target,
            attributes,
        });
    };
    let row = Row {
        attributes,
        ..Row::bag(0, label)
    };
    Some(Edit::Merge {
        path: parent.into_owned(),
        branch: Branch::from_rows([row]).ok()?,
    })
}

/// Returns the edits that apply a revision to the target, in as few messages as possible. This is a pure function, so
/// that a restart produces the same messages again.
pub(super) fn messages(
    translation: &Translation,
    changes: &Changes,
    before: &Snapshot,
    after: &Snapshot,
) -> Vec<Vec<GuardedEdit>> {
    let Translation {
        forward, is_whole, ..
    } = translation;
    let mut translator = Translator {
        forward,
        is_whole: *is_whole,
        is_sharded: *is_whole && translation.is_sharded,
        edits: Vec::new(),
    };
    let is_placed = |change: &Change| *is_whole && only_reorders(change, after);
    let regions = if changes.list.iter().any(is_placed) {
        regions_of(changes.list.iter().filter(|change| !is_placed(change)))
    } else {
        regions(&changes.list)
    };
    let mut appended = Vec::new();
    for region in &regions {
        if translator.region(region, before, after) {
            appended.push(region.path);
        }
    }
    let mut edits = translator.edits;
    if *is_whole {
        translation.replace_new_units(&mut edits, before, after);
        edits.extend(placements(forward, &changes.list, &appended, after));
    }
    packed(edits)
}

/// Returns the edit that copies one bag node to the target, without its descendants. `None`: no edit is needed.
pub(super) fn node_edit(
    forward: &Forward,
    tree: &Snapshot,
    path: &Path<'_>,
) -> Option<GuardedEdit> {
    let mut translator = Translator {
        forward,
        is_whole: true,
        is_sharded: false,
        edits: Vec::new(),
    };
    translator.enter_one(row_of(&tree.stored_node(path)?), path);
    translator.edits.pop()
}

struct Translator<'a> {
    forward: &'a Forward,
    /// See [`Translation::is_whole`].
    is_whole: bool,
    /// See [`Translation::is_sharded`].
    is_sharded: bool,
    edits: Vec<GuardedEdit>,
}

impl Translator<'_> {
    /// Translates a region. Returns whether the edits create its top node, which the target appends to its bag.
    fn region(&mut self, region: &Region<'_>, before: &Snapshot, after: &Snapshot) -> bool {
        let (was, is) = (
            before.stored_node(region.path),
            after.stored_node(region.path),
        );
        if region.whole {
            if let Some(was) = was {
                self.leave(&was, region.path);
            }
            if let Some(is) = is {
                self.enter(&is, region.path);
            }
        } else if self.forward.pattern.matches_path(region.path)
            && let (Some(is), Some(target)) = (is, self.forward.path_at_target(region.path))
        {
            match was {
                Some(was) => self.difference(&was, &is, target),
                None => self.node(row_of(&is), target),
            }
        }
        (region.whole || was.is_none()) && self.forward.pattern.matches_path(region.path)
    }

    /// Sends the changes of a node that stayed at its path.
    fn difference(&mut self, was: &BagNode<'_>, is: &BagNode<'_>, target: Path<'static>) {
        match (was.stored_value(), is.stored_value()) {
            (old, Some(new)) if old != Some(new) => {
                self.push(Edit::set(target.clone(), Content::Value(new.clone())));
            }
            (Some(_), None) => self.push(Edit::set(target.clone(), Branch::new())),
            _ => {}
        }
        let (old, new) = (was.attributes(), is.attributes());
        // The hash and the size together identify a file.
        let has_new_file = self.is_whole && blob_of(new).is_some() && blob_of(old) != blob_of(new);
        let written = new
            .iter()
            .filter(|(name, value)| {
                old.get(name.as_str()) != Some(*value)
                    || has_new_file && matches!(name.as_str(), "blob" | "size")
            })
            .map(|(name, value)| (name.clone(), value.clone()));
        let gone = old
            .iter()
            .filter(|(name, _)| new.get(name.as_str()).is_none())
            .map(|(name, _)| (name.clone(), Value::Null));
        let attributes: Attributes = written.chain(gone).collect();
        if attributes.is_empty() {
            return;
        }
        match is.stored_value() {
            Some(_) => self.push(Edit::SetAttributes {
                path: target,
                attributes,
            }),
            None => self.bag(target, attributes),
        }
    }

    /// Removes the nodes at the target that matched at `path` or below it. Only the topmost matching nodes get an edit.
    fn leave(&mut self, node: &BagNode<'_>, path: &Path<'_>) {
        if self.is_removable(path, node.stored_value()) {
            return self.remove(path, node.attributes());
        }
        let mut row_paths = RowPaths::new(path);
        let mut gone: Option<u16> = None;
        for row in node.rows() {
            if gone.is_some_and(|depth| row.depth > depth) {
                continue;
            }
            gone = None;
            if let Some(path) = row_paths.to(&row)
                && self.is_removable(path, row.value.as_ref())
            {
                gone = Some(row.depth);
                self.remove(path, &row.attributes);
            }
        }
    }

    /// Whether a node matches, and has no keys of other shards below it at the target.
    fn is_removable(&self, path: &Path<'_>, value: Option<&Value>) -> bool {
        self.forward.pattern.matches_path(path)
            && !(self.is_sharded && value.is_none() && Shard::shares_bag(path))
    }

    fn remove(&mut self, path: &Path<'_>, attributes: &Attributes) {
        match self.forward.path_at_target(path) {
            // A root cannot be removed, and keeps its attributes when it is cleared.
            Some(path) if path.is_root() => {
                let gone = attributes
                    .iter()
                    .map(|(name, _)| (name.clone(), Value::Null));
                let attributes: Attributes = gone.collect();
                self.push(Edit::Clear { path: path.clone() });
                if !attributes.is_empty() {
                    self.push(Edit::SetAttributes { path, attributes });
                }
            }
            Some(path) => self.push(Edit::Remove { path }),
            None => {}
        }
    }

    /// Sends every node that matches at `path` or below it.
    fn enter(&mut self, node: &BagNode<'_>, path: &Path<'_>) {
        self.enter_one(row_of(node), path);
        let mut row_paths = RowPaths::new(path);
        for row in node.rows() {
            if let Some(path) = row_paths.to(&row) {
                self.enter_one(row, path);
            }
        }
    }

    fn enter_one(&mut self, row: Row, path: &Path<'_>) {
        if self.forward.pattern.matches_path(path)
            && let Some(target) = self.forward.path_at_target(path)
        {
            self.node(row, target);
        }
    }

    fn node(&mut self, row: Row, target: Path<'static>) {
        match row.value {
            Some(value) => self.push(Edit::Set {
                path: target,
                content: Some(Content::Value(value)),
                attributes: Some(row.attributes),
                position: None,
                overwrite: false,
            }),
            None => self.bag(target, row.attributes),
        }
    }

    fn bag(&mut self, target: Path<'static>, attributes: Attributes) {
        self.edits
            .extend(bag_edit(target, attributes).map(GuardedEdit::from));
    }

    fn push(&mut self, edit: Edit) {
        self.edits.push(edit.into());
    }
}

/// Converts a node to a row, without its descendants. The root has no label, and its row needs none.
fn row_of(node: &BagNode<'_>) -> Row {
    Row {
        depth: 0,
        label: node.label().clone(),
        value: node.stored_value().cloned(),
        attributes: node.attributes().clone(),
        resolver: None,
    }
}
