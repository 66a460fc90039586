//! Plans `set` and `update` operations.

use std::sync::LazyLock;

use dhlrs_bag::{Attributes, Content, Edit, Precondition, Value, marks};
use dhlrs_path::Path;
use dhlrs_wire::{Note, NoteKind, Refusal};

use super::Planner;
use crate::document::base::outdated;
use crate::document::new_nodes::{Planted, Style};
use crate::document::old::{Old, PlanError, copy_to, invalid, too_large};
use crate::document::plan::{ALL, OnFailure};
use crate::document::seen::{Seen, pair};
use crate::document::tree_diff::Mover;
use crate::document::{Base, Basis, Document, Placement, files, plain};

/// A null in a document could overwrite a concurrently attached file. A `set` checks for this case in this many
/// attempts. Later attempts omit the checks, so that a `set` succeeds under any contention.
const CHECKED_PLANS: usize = 3;
const CHECKED_NULLS_MAX: usize = 64;

impl<E: PlanError> Planner<'_, E> {
    pub(super) async fn set(
        &mut self,
        path: &Path<'static>,
        document: &Document,
        placement: &Placement,
    ) -> Result<(), E> {
        if let Some(branch) = plain::branch(document) {
            self.put_content(path, branch.into(), &Attributes::new(), placement);
            return Ok(());
        }
        let is_plain = path.query().is_some() || matches!(document, Document::Scalar(_));
        let is_replica = !is_plain && self.needs_unique_labels(document).await?;
        let old = match is_replica || !is_plain && document.has(files::may_be_file) {
            true => self.read(path, ALL).await?,
            false => None,
        };
        let seen = old
            .as_ref()
            .map(|old| Document::of(old.node(), self.options.files));
        let seen = old
            .as_ref()
            .zip(seen.as_ref())
            .map(|(old, seen)| pair(old.node(), seen, true));
        let planted = self.plant(
            path,
            document,
            old.as_ref().zip(seen.as_ref()),
            is_replica,
            false,
        )?;
        if let Some(old) = old.filter(|_| self.attempt < CHECKED_PLANS && !self.options.parts) {
            self.check_nulls(&old, &planted)?;
            if is_replica {
                self.move_items(&old, &planted)?;
            }
        }
        Ok(self.put(path, &planted, placement)?)
    }

    pub(super) async fn update(
        &mut self,
        path: &Path<'static>,
        document: &Document,
    ) -> Result<(), E> {
        if path.query().is_some() {
            return self.set(path, document, &Placement::default()).await;
        }
        let is_replica = self.needs_unique_labels(document).await?;
        let Some(old) = self.read(path, ALL).await? else {
            let planted = self.plant(path, document, None, is_replica, true)?;
            return Ok(self.put(path, &planted, &Placement::default())?);
        };
        self.guard(&old);
        let seen = Document::of(old.node(), self.options.files);
        Ok(self.update_seen(&old, &seen, document, is_replica)?)
    }

    pub(super) async fn save(
        &mut self,
        path: &Path<'static>,
        document: &Document,
        base: &Base,
    ) -> Result<(), E> {
        if path.query().is_some() {
            return Err(invalid(
                "a write with `base` needs the path of a bag node, not of an attribute",
            )
            .into());
        }
        let old = self
            .read(path, ALL)
            .await?
            .ok_or_else(|| outdated(path.as_str(), false))?;
        self.guard(&old);
        self.options.files |= base.has_files();
        if let Some(see) = base.see {
            let seen = see(old.node()).ok_or_else(|| {
                E::wrong_type(format!(
                    "`{path}` no longer has the type that it had when it was read"
                ))
            })?;
            let merged = base.merge(path, document, &seen)?;
            return self.update_typed(&merged, &Basis { old, seen, see }).await;
        }
        let seen = Document::of(old.node(), self.options.files);
        let merged = base.merge(path, document, &seen)?;
        let is_replica = self.needs_unique_labels(&merged).await?;
        Ok(self.update_seen(&old, &seen, &merged, is_replica)?)
    }

    /// Makes the write plan again if anything in `old` has changed since the read.
    fn guard(&mut self, old: &Old) {
        if let Some(revision) = old.revision
            && !self
                .plan
                .guards
                .iter()
                .any(|(guarded, _)| *guarded == old.path)
        {
            self.plan.guards.push((old.path.clone(), revision.into()));
            self.plan.own_guard = Some(revision.number);
        }
    }

    fn update_seen(
        &mut self,
        old: &Old,
        seen: &Document,
        document: &Document,
        is_replica: bool,
    ) -> Result<(), Refusal> {
        let seen = pair(old.node(), seen, true);
        let planted = self.plant(&old.path, document, Some((old, &seen)), is_replica, true)?;
        self.push_difference(old, &planted, &grown(old, &planted)?)
    }

    pub(super) async fn update_typed(
        &mut self,
        document: &Document,
        basis: &Basis,
    ) -> Result<(), E> {
        let old = &basis.old;
        let is_replica = self.needs_unique_labels(document).await?;
        for with_items in [true, false] {
            let seen = pair(old.node(), &basis.seen, with_items);
            let planted = self.plant(&old.path, document, Some((old, &seen)), is_replica, true)?;
            let new = grown(old, &planted)?;
            if !old.node().is_bag() || basis.reads(new.node(), document, with_items) {
                return Ok(self.push_difference(old, &planted, &new)?);
            }
        }
        Err(E::wrong_type(format!(
            "{}: cannot update a field that is stored under a different name than it is serialized with, such as an \
             alias. Rename it in the store, or replace the whole value with `set_from`",
            old.path
        )))
    }

    pub(super) async fn needs_unique_labels(&self, document: &Document) -> Result<bool, E> {
        Ok(document.has(|part| matches!(part, Document::List(_)))
            && self.store.is_replica().await?)
    }

    pub(super) fn plant(
        &mut self,
        path: &Path<'_>,
        document: &Document,
        old: Option<(&Old, &Seen<'_>)>,
        is_replica: bool,
        is_update: bool,
    ) -> Result<Planted, Refusal> {
        let style = Style {
            options: self.options,
            is_replica,
            is_update,
            new_label: &|| self.store.new_label(),
        };
        let (old, seen) = old.unzip();
        if !self.options.files && document.has(files::is_description) {
            let message =
                format!("`$file` in `{path}` is stored as an ordinary object, without the file");
            self.plan
                .note(Note::new(NoteKind::FileAsData, path, message));
        }
        let (planted, notes) = Planted::new(
            style,
            path,
            document,
            old.map(Old::node),
            seen.unwrap_or(&Seen::new()),
        )?;
        Note::merge(&mut self.plan.notes, notes);
        Ok(planted)
    }

    /// Writes the content and the marks of a bag node. Its other attributes are preserved.
    pub(super) fn put(
        &mut self,
        path: &Path<'static>,
        planted: &Planted,
        placement: &Placement,
    ) -> Result<(), Refusal> {
        self.put_content(path, planted.content()?, &planted.row.attributes, placement);
        Ok(())
    }

    fn put_content(
        &mut self,
        path: &Path<'static>,
        content: Content,
        marked: &Attributes,
        placement: &Placement,
    ) {
        static UNMARKED: LazyLock<Attributes> = LazyLock::new(|| shape_marks(&Attributes::new()));
        let is_bag = matches!(content, Content::Branch(_));
        self.plan.push(placement.edit(path, content));
        if is_bag && (marked.get(marks::SHAPE).is_some() || !self.plan.is_lean) {
            let attributes = if marked.is_empty() {
                UNMARKED.clone()
            } else {
                shape_marks(marked)
            };
            self.plan.push(Edit::SetAttributes {
                path: path.clone(),
                attributes,
            });
        }
    }

    fn push_difference(&mut self, old: &Old, planted: &Planted, new: &Old) -> Result<(), Refusal> {
        let new_label = || self.store.new_label();
        let mover = Mover::new(old, planted, &new_label)?;
        let edits = match self.options.confirm {
            true => [
                mover.edits,
                vec![copy_to(new.path.clone(), new.node()).into()],
            ]
            .concat(),
            false => mover.into_difference(new)?,
        };
        if edits.is_empty() {
            self.plan
                .check(&old.path, Precondition::Present, OnFailure::Report);
        }
        edits.into_iter().for_each(|edit| self.plan.push(edit));
        Ok(())
    }

    /// Moves items before a `set`. A replica compares by label, and would otherwise treat a moved item as new.
    fn move_items(&mut self, old: &Old, planted: &Planted) -> Result<(), Refusal> {
        let edits = Mover::new(old, planted, &|| self.store.new_label())?.edits;
        if let Some(revision) = old.revision.filter(|_| !edits.is_empty()) {
            self.plan.guards.push((old.path.clone(), revision.into()));
            self.plan.own_guard = Some(revision.number);
        }
        edits.into_iter().for_each(|edit| self.plan.push(edit));
        Ok(())
    }

    /// Adds preconditions for the paths where the document has a null. If a file may have been attached there since the
    /// read, the edits are computed again.
    fn check_nulls(&mut self, old: &Old, planted: &Planted) -> Result<(), Refusal> {
        let Some(revision) = old.revision.filter(|_| !self.plan.is_lean) else {
            return Ok(());
        };
        let stored = |node: &Planted| old.bag.node_by_id(node.origin?);
        let bags = [planted]
            .into_iter()
            .chain(planted.descendants().map(|(_, node)| node));
        let nulls = bags.flat_map(|bag| bag.children.iter().map(move |child| (bag, child)));
        let nulls = nulls.filter(|(_, child)| child.row.value == Some(Value::Null));
        // A Rust value often has many `None` fields, and a check delays the program's later writes. So these fields are
        // checked only where a file is already stored.
        let nulls = nulls.filter(|(_, child)| {
            !self.options.is_typed || stored(child).is_some_and(files::is_file)
        });
        for (bag, null) in nulls.take(CHECKED_NULLS_MAX) {
            let (path, condition) = match (stored(bag), stored(null)) {
                (_, Some(null)) => (null.path(), Precondition::Revision(revision.number)),
                (Some(bag), None) if bag.is_bag() && bag.child(&null.row.label).is_none() => (
                    bag.path().child(&null.row.label).map_err(too_large)?,
                    Precondition::Missing,
                ),
                _ => continue,
            };
            self.plan
                .check(&old.outer(&path)?, condition, OnFailure::PlanAgain);
        }
        Ok(())
    }
}

/// Returns the marks of a bag's shape, with a null for each one that is missing.
fn shape_marks(attributes: &Attributes) -> Attributes {
    [marks::SHAPE, marks::NUMBERS]
        .into_iter()
        .flat_map(|name| marks::attribute(name, attributes.get(name).cloned().unwrap_or_default()))
        .collect()
}

/// Builds a tree from the converted bag nodes.
fn grown(old: &Old, planted: &Planted) -> Result<Old, Refusal> {
    let row = &planted.row;
    if old.path.is_root() && row.value.is_some() {
        return Err(invalid(
            "the root of a store is a bag, and cannot have a value",
        ));
    }
    Old::with(
        old.path.clone(),
        planted.content()?,
        row.attributes.clone(),
        row.resolver.clone(),
    )
}
