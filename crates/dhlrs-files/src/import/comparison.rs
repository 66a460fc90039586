//! Imports that read the whole file first, and compare it with the store.

use std::collections::BTreeSet;

use dhlrs_bag::{Attributes, Bag, BagNode, Edit, GuardedEdit, Precondition, marks};
use dhlrs_node::WriteBuilder;
use dhlrs_path::Path;
use dhlrs_wire::{RefusalKind, RevisionFrom};

use super::alignment::{Aligner, Part};
use super::batch::Batch;
use super::subtree::Subtree;
use super::writing::Writer;
use crate::error::{FileError, FileErrorKind};
use crate::export::ROOT_NAME;
use crate::note::{FileNote, Notes};
use crate::stored::{Size, stored, unfit};
use dhlrs_json::difference::{Difference, in_one, in_parts};

/// The maximum number of times that the branch is read and compared, if other writers change it before the write.
const ATTEMPTS_MAX: usize = 5;

/// The content of a file.
pub(super) struct Held {
    /// The path of the imported bag node in the in-memory trees. A root cannot hold a value, so this path is the root
    /// only when importing into the store's root.
    pub(super) top: Path<'static>,
    parts: Vec<Part>,
    /// The attributes of the top-level bag node.
    pub(super) attributes: Attributes,
    size: Size,
}

impl Held {
    pub(super) fn new(target: &Path<'_>) -> Self {
        let below_root = Path::ROOT.child("top").ok().filter(|_| !target.is_root());
        Self {
            top: below_root.unwrap_or_default(),
            parts: Vec::new(),
            attributes: Attributes::new(),
            size: Size::default(),
        }
    }

    pub(super) fn push(&mut self, part: Part) -> Result<(), FileError> {
        if let Part::Batch(Batch { branch, .. }) = &part {
            self.size
                .add(branch.len(), branch.encoded_bytes(), "the file")?;
        }
        self.parts.push(part);
        Ok(())
    }

    /// Returns the edits that a plain import would send.
    async fn edits(&self, aligner: Option<&mut Aligner<'_>>) -> Result<Vec<Edit>, FileError> {
        let (attributes, parts) = match aligner {
            Some(aligner) => aligner.align(self.parts.clone()).await?,
            None => (self.attributes.clone(), self.parts.clone()),
        };
        let content = parts
            .into_iter()
            .map(|part| part.into_edit(self.top.clone()));
        let path = self.top.clone();
        Ok(content
            .chain((!attributes.is_empty()).then_some(Edit::SetAttributes { path, attributes }))
            .collect())
    }

    fn has_root_attributes(&self) -> bool {
        self.attributes
            .iter()
            .any(|(name, _)| name.as_str() != ROOT_NAME)
    }
}

impl<'a> Writer<'a> {
    /// Writes the difference between the store and the file, or only lists the difference in a dry run.
    pub(super) async fn compare(
        &mut self,
        held: &Held,
        notes: &mut Notes,
    ) -> Result<(), FileError> {
        let options = self.options;
        let mut attempts = 0;
        loop {
            attempts += 1;
            let (stored, revision) =
                stored(&self.store, &self.path, self.options.timeout, &held.top).await?;
            let mut aligner = self.aligner(held, &stored);
            let edits = held.edits(aligner.as_mut()).await?;
            let difference = self.difference(held, edits, &stored)?;
            if let Some(aligner) = aligner.filter(|_| attempts == 1) {
                aligner
                    .notes()
                    .await
                    .into_iter()
                    .for_each(|note| notes.add(note));
            }
            if difference.changes.is_some() {
                self.report.planned = difference.changes;
                return Ok(());
            }
            let was_there = stored.node(&held.top).is_some();
            let own_guard = (options.replace && was_there).then(|| revision.into());
            self.report.revision = Some(revision);
            let (inserted, removed) = (difference.inserted, difference.removed);
            let detached = difference.detached;
            let guard = options.if_unchanged_since.or(own_guard);
            match self.apply(difference.edits, guard, notes).await {
                Ok(()) if options.if_missing => {
                    // A plain import does not count the bag into which the file is imported.
                    let is_new_bag = !was_there && inserted > 1;
                    self.report.nodes = inserted - u64::from(is_new_bag);
                }
                Ok(()) => {
                    self.report.removed = removed;
                    if detached > 0 {
                        notes.add(FileNote::AttachmentsRemoved(detached));
                    }
                    self.check_policies(held).await?;
                }
                Err(error)
                    if is_refused(&error, RefusalKind::PreconditionFailed)
                        && options.if_unchanged_since.is_none() =>
                {
                    if attempts < ATTEMPTS_MAX {
                        continue;
                    }
                    return Err(error.with_kind(FileErrorKind::Contended));
                }
                Err(error) => return Err(error),
            }
            return Ok(());
        }
    }

    /// Fails if a merge policy has kept values that differ from the file's values.
    async fn check_policies(&mut self, held: &Held) -> Result<(), FileError> {
        // Only a replica has policies.
        let policies = self.store.policies().timeout(self.options.timeout).await;
        if !policies.is_ok_and(|policies| !policies.is_empty()) {
            return Ok(());
        }
        let (stored, _) = stored(&self.store, &self.path, self.options.timeout, &held.top).await?;
        let mut aligner = self.aligner(held, &stored);
        let edits = held.edits(aligner.as_mut()).await?;
        let Some((first, _)) = self
            .difference(held, edits, &stored)?
            .edits
            .into_iter()
            .next()
        else {
            return Ok(());
        };
        let message = format!(
            "the import was written, but {} still differs from the file",
            first.edit.path()
        );
        Err(FileError::new(FileErrorKind::ImportOverruled, message))
    }

    fn aligner(&self, held: &Held, stored: &Bag) -> Option<Aligner<'a>> {
        let form = self.form?;
        let top = stored.node(&held.top).map(Subtree::of);
        Some(Aligner::new(
            self.options,
            form,
            &self.store,
            &self.path,
            top,
        ))
    }

    fn difference(
        &self,
        held: &Held,
        edits: Vec<Edit>,
        stored: &Bag,
    ) -> Result<Difference, FileError> {
        let merges = !self.options.replace && !self.options.if_missing;
        let mut wanted = laid_over(edits.iter().cloned(), Bag::new())?;
        if merges {
            wanted = laid_over(edits, stored.clone()).map_err(|_| {
                FileError::new(
                    FileErrorKind::BagOverValue,
                    "the file has a bag where the store has a value, and an import skips that bag",
                )
            })?;
        }
        let old = stored.node(&held.top);
        // Most formats cannot express the attributes of the top bag node. In the root of a store, these attributes hold
        // the store's merge policies.
        let is_kept = |name: &str| match name {
            marks::POSITION | marks::KEY => true,
            marks::SHAPE | marks::NUMBERS => false,
            _ => held.top.is_root() || !held.has_root_attributes(),
        };
        if let Some(old) = old {
            let own = wanted
                .node(&held.top)
                .map(|new| new.attributes().clone())
                .unwrap_or_default();
            let kept = old
                .attributes()
                .iter()
                .filter(|(name, _)| own.get(name).is_none() && is_kept(name));
            let attributes: Attributes = kept
                .map(|(name, value)| (name.clone(), value.clone()))
                .collect();
            let path = held.top.clone();
            if !attributes.is_empty() {
                wanted
                    .edit(Edit::SetAttributes { path, attributes })
                    .map_err(unfit)?;
            }
        }
        let new: Option<BagNode<'_>> = wanted.node(&held.top);
        let Some(new) = new else {
            return Ok(Difference::default());
        };
        let below = old
            .iter()
            .flat_map(BagNode::walk)
            .map(|visited| visited.node);
        // An attachment follows its item when the item is renumbered.
        let blobs = BTreeSet::from_iter(
            new.walk()
                .filter_map(|visited| Some(visited.node.attribute("blob")?.to_string())),
        );
        let is_detached = |old: &BagNode<'_>| {
            old.attribute("blob")
                .is_some_and(|blob| !blobs.contains(&blob.to_string()))
                && wanted
                    .node(&old.path())
                    .is_none_or(|new| self.form.is_some() || new.attribute("blob").is_none())
        };
        let detached = below.filter(is_detached).count() as u64;
        let mut difference = Difference::of(
            (self.path.clone(), old, new),
            self.options.if_missing,
            self.options.dry_run,
        )
        .map_err(unfit)?;
        difference.detached = detached;
        if self.options.if_missing && self.form.is_some() {
            difference.edits.splice(0..0, self.list_marks(stored, new)?);
        }
        Ok(difference)
    }

    /// Returns the marks of the stored lists that get items with unique labels.
    fn list_marks(
        &self,
        stored: &Bag,
        new: BagNode<'_>,
    ) -> Result<Vec<(GuardedEdit, usize)>, FileError> {
        let mut edits = Vec::new();
        for list in [new]
            .into_iter()
            .chain(new.walk().map(|visited| visited.node))
        {
            if let Some(numbers) = list.attribute(marks::NUMBERS)
                && stored.node(&list.path()).is_some_and(|old| old.is_bag())
            {
                let path = self
                    .path
                    .join(&list.path().tail(list.depth() - new.depth()))?;
                let mut attributes = marks::attribute(marks::SHAPE, marks::Shape::List.name());
                attributes.merge(&marks::attribute(marks::NUMBERS, numbers.clone()));
                // Twice the size leaves room for the tags and lengths of the edit.
                let bytes = path.as_str().len() + 2 * attributes.encoded_bytes();
                edits.push((Edit::SetAttributes { path, attributes }.into(), bytes));
            }
        }
        Ok(edits)
    }

    /// Writes the edits as one transaction if the store accepts it, and otherwise in parts. The
    /// precondition applies to the first write.
    async fn apply(
        &mut self,
        mut edits: Vec<(GuardedEdit, usize)>,
        mut guard: Option<RevisionFrom>,
        notes: &mut Notes,
    ) -> Result<(), FileError> {
        if edits.is_empty() && self.options.if_unchanged_since.is_some() {
            let attributes = Default::default();
            let edit = Edit::SetAttributes {
                path: self.path.clone(),
                attributes,
            };
            let precondition = Some(Precondition::Present);
            edits.push((GuardedEdit { edit, precondition }, 0));
        }
        if edits.is_empty() {
            return Ok(());
        }
        if let Some(whole) = in_one(&edits) {
            match self
                .send(self.guarded(self.store.transaction(whole).literal(), guard))
                .await
            {
                Err(error) if is_refused(&error, RefusalKind::TooLarge) => {}
                sent => return sent.map(drop),
            }
        }
        notes.add(FileNote::SeveralRevisions);
        for (index, part) in in_parts(edits).into_iter().enumerate() {
            let sent = self
                .send(self.guarded(self.store.batch(part).literal(), guard.take()))
                .await;
            sent.map_err(|error| match index {
                0 => error,
                _ => error.at("the import failed after some of its changes had been written"),
            })?;
        }
        Ok(())
    }

    fn guarded(&self, write: WriteBuilder, guard: Option<RevisionFrom>) -> WriteBuilder {
        match guard {
            Some(revision) => write.guard(self.path.clone(), revision),
            None => write,
        }
    }
}

fn laid_over(edits: impl IntoIterator<Item = Edit>, mut bag: Bag) -> Result<Bag, FileError> {
    for edit in edits {
        bag.edit(edit).map_err(unfit)?;
    }
    Ok(bag)
}

fn is_refused(error: &FileError, kind: RefusalKind) -> bool {
    error
        .request()
        .is_some_and(|cause| cause.refusal() == Some(kind) && !cause.outcome_unknown())
}
