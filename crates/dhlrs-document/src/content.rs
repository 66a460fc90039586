//! Plans the steps that write a whole document: `set`, `update`, and a save with a base.

use std::cell::LazyCell;

use dhlrs_bag::document::{Document, Placement};
use dhlrs_bag::{Bag, BagNode, Edit, marks};
use dhlrs_path::Path;

use crate::changed_fields::ChangedFields;
use crate::difference::{Difference, Mover};
use crate::error::{PlanError, invalid};
use crate::planted::{Planted, PlantedContent};
use crate::planter::Style;
use crate::scalars::{stored_scalar, untyped};
use crate::{Context, base, files};

/// Collects the edits of one step.
pub(crate) struct Writer<'a> {
    pub(crate) tree: &'a Bag,
    pub(crate) style: Style<'a>,
    pub(crate) edits: Vec<Edit>,
    /// The bag nodes that were written as a difference. Their entries keep their TTLs.
    pub(crate) updated: Vec<Path<'static>>,
    /// The bag nodes whose own TTL ends, although no edit replaces them.
    pub(crate) cleared: Vec<(Path<'static>, dhlrs_bag::NodeId)>,
}

impl<'a> Writer<'a> {
    pub(crate) const fn new(tree: &'a Bag, style: Style<'a>) -> Self {
        Self {
            tree,
            style,
            edits: Vec::new(),
            updated: Vec::new(),
            cleared: Vec::new(),
        }
    }

    pub(crate) fn set(
        &mut self,
        path: &Path<'static>,
        document: &Document,
        placement: &Placement,
    ) -> Result<(), PlanError> {
        let old = self.tree.stored_node(path);
        let path = &by_labels(path, old);
        let style = Style {
            is_typed: placement.is_typed,
            ..self.style
        };
        if path.query().is_some() {
            let value = document.clone().into_value().ok_or_else(|| {
                invalid(format!(
                    "{path} is an attribute, which holds only a scalar or a list of scalars"
                ))
            })?;
            let typed = untyped(
                &value,
                stored_scalar(self.tree, path).filter(|_| style.context.is_untyped),
            );
            self.edits
                .push(Edit::set(path.clone(), typed.unwrap_or(value)));
            return Ok(());
        }
        let (mut planted, rearranges) = style.plant(document, old)?;
        // A single value has the type that its writer gives it, if the writer can give one.
        if let Document::Scalar(value) = document {
            let stored = old
                .and_then(|old| old.stored_value())
                .filter(|_| style.context.is_untyped);
            planted.content =
                PlantedContent::Value(untyped(value, stored).unwrap_or_else(|| value.clone()));
        }
        if let Some(attributes) = &placement.attributes {
            let marked = std::mem::replace(&mut planted.attributes, attributes.clone());
            for name in marks::ALL {
                marked
                    .get(name)
                    .into_iter()
                    .for_each(|value| planted.mark(name, value.clone()));
            }
        }
        let has_ttl = |node: BagNode<'_>| style.context.has_ttl.is_some_and(|has| has(node.id()));
        // New content would get new ids, and a TTL belongs to an id.
        if let Some(old) = old.filter(|_| style.context.has_ttl.is_some())
            && !matches!(planted.content, PlantedContent::Value(_))
            && old.resolver().is_none()
            && old.stored_walk().any(|below| has_ttl(below.node))
        {
            self.cleared
                .extend(has_ttl(old).then(|| (path.clone(), old.id())));
            self.difference(path, old, &planted, rearranges, None)?;
        } else {
            // A replica compares by label, and would otherwise treat a moved item as new.
            let moved =
                (rearranges && style.context.is_replica).then(|| self.arrange(path, &planted));
            let moved = moved.transpose()?;
            let present = moved.as_ref().map_or(old, |tree| tree.stored_node(path));
            planted.mark_whole(path, style.context.is_replica, &mut self.edits)?;
            let mut put = planted.put(path.clone(), present, placement.position.clone())?;
            if let Edit::Set { overwrite, .. } = &mut put {
                *overwrite = placement.overwrite;
            }
            self.edits.push(put);
        }
        self.rewrite_files(path, document, &planted)?;
        self.reposition(old, placement.position.as_ref());
        Ok(())
    }

    fn rewrite_files(
        &mut self,
        path: &Path<'static>,
        document: &Document,
        planted: &Planted<'_>,
    ) -> Result<(), PlanError> {
        if self.style.context.is_replica && document.has(files::is_description) {
            files::rewrite_replaced(path, planted, &mut self.edits)?;
        }
        Ok(())
    }

    /// Moves an existing bag node to the position of a `set`.
    pub(crate) fn reposition(
        &mut self,
        old: Option<BagNode<'_>>,
        position: Option<&dhlrs_bag::Position>,
    ) {
        if let (Some(old), Some(position)) = (old, position) {
            self.edits.push(Edit::Move {
                path: old.path(),
                to: old.path(),
                position: Some(position.clone()),
            });
        }
    }

    pub(crate) fn update(
        &mut self,
        path: &Path<'static>,
        document: &Document,
    ) -> Result<(), PlanError> {
        let Some(old) = self
            .tree
            .stored_node(path)
            .filter(|_| path.query().is_none())
        else {
            return self.set(path, document, &Placement::default());
        };
        self.update_in(self.style, path, old, document)
    }

    fn update_in(
        &mut self,
        style: Style<'_>,
        path: &Path<'static>,
        old: BagNode<'_>,
        document: &Document,
    ) -> Result<(), PlanError> {
        let path = &by_labels(path, Some(old));
        let style = Style {
            is_update: true,
            ..style
        };
        let (planted, rearranges) = style.plant(document, Some(old))?;
        self.difference(path, old, &planted, rearranges, style.changed)?;
        if style.context.confirms && style.context.is_replica {
            self.edits.push(planted.put(path.clone(), None, None)?);
        }
        self.rewrite_files(path, document, &planted)
    }

    pub(crate) fn save(
        &mut self,
        given: &Path<'_>,
        path: &Path<'static>,
        base: &Document,
        value: &Document,
    ) -> Result<(), PlanError> {
        if path.query().is_some() {
            return Err(invalid(
                "a write with `base` needs the path of a bag node, not of an attribute",
            ));
        }
        let Some(old) = self.tree.stored_node(path) else {
            base::check_position(given, path, base::missing(path, base)?, || Document::NULL)?;
            return self.set(path, value, &Placement::default());
        };
        let placed = old.path();
        base::check_position(given, &placed, base, || Document::of(old))?;
        let of_store = self.style.context;
        // A confirmation writes the unchanged fields too.
        let changed = ChangedFields::new(old, base, value).filter(|_| !of_store.confirms);
        let style = Style {
            changed: changed.as_ref(),
            ..self.style
        };
        style.check_size(old)?;
        let (base, value, stored) = match &changed {
            Some(changed) => (&changed.base, &changed.saved, changed.stored()),
            None => (base, value, Document::of(old)),
        };
        let merged = base::merged(&placed, base, value, &stored, of_store.rebase_text)?;
        // The merge can form a `$file` from stored data. Only those that the caller has sent are checked for its rights.
        let sent = LazyCell::new(|| files::changed_hashes(Some(base), value));
        let context = &Context {
            has_file: &|blob| {
                sent.contains(blob.hash.to_string().as_str()) && (of_store.has_file)(blob)
            },
            ..*of_store
        };
        self.update_in(Style { context, ..style }, path, old, &merged)
    }

    fn difference(
        &mut self,
        path: &Path<'static>,
        old: BagNode<'_>,
        planted: &Planted<'_>,
        rearranges: bool,
        changed: Option<&ChangedFields<'_>>,
    ) -> Result<(), PlanError> {
        let moved = rearranges
            .then(|| self.arrange(path, planted))
            .transpose()?;
        let old = moved
            .as_ref()
            .and_then(|tree| tree.stored_node(path))
            .unwrap_or(old);
        self.updated.push(path.clone());
        planted.mark_whole(path, false, &mut self.edits)?;
        let mut difference = Difference {
            edits: &mut self.edits,
            defers_lists: self.style.is_copy,
            changed,
        };
        difference.node(path.clone(), old, planted)
    }

    /// Returns the tree after the moves.
    fn arrange(&mut self, path: &Path<'static>, planted: &Planted<'_>) -> Result<Bag, PlanError> {
        let mut mover = Mover {
            tree: self.tree.clone(),
            edits: &mut self.edits,
        };
        mover.arrange(path, planted)?;
        Ok(mover.tree)
    }
}

/// Returns a path that later edits of the same step cannot shift.
pub(crate) fn by_labels(path: &Path<'static>, node: Option<BagNode<'_>>) -> Path<'static> {
    match node {
        Some(node) if !path.labels_only() && path.query().is_none() => node.path(),
        _ => path.clone(),
    }
}
