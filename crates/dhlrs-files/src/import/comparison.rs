//! Imports that read the whole file first, and compare it with the store.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::document::{Action, Document, ImportPart};
use dhlrs_bag::{
    Attributes, Bag, BagNode, Branch, Content, Edit, EditErrorKind, GuardedEdit, Precondition,
    Value, marks,
};
use dhlrs_document::{PlanError, PlanErrorKind, plan_import, retyped};
use dhlrs_node_core::WriteBuilder;
use dhlrs_path::Path;
use dhlrs_wire::{RefusalKind, RevisionFrom};

use super::lists::empty_shared_lists;
use super::parts::Parts;
use super::report::SkippedNodes;
use super::writing::{Writer, exact_edit};
use crate::error::{FileError, FileErrorKind};
use crate::export::ROOT_NAME;
use crate::note::{FileNote, Notes};
use crate::stored::{Size, stored, unfit};
use dhlrs_json::difference::{Difference, in_one, in_parts};

/// The maximum number of times that the branch is read and compared, if other writers change it before the write.
const ATTEMPTS_MAX: usize = 5;

/// The maximum number of files that one write attaches.
const FILES_PER_WRITE_MAX: usize = 128;

/// The content of a file.
pub(super) struct Held {
    /// The path of the imported bag node in the in-memory trees.
    top: Path<'static>,
    /// The batches, each with its number of new bag nodes, or the only value.
    batches: Vec<(Content, u64)>,
    /// The attributes of the top-level bag node.
    pub(super) attributes: Attributes,
    /// The whole content of a file that has neither attributes nor labels of items. `None`: `batches` has the content.
    plain: Option<ImportPart>,
    /// Whether a file with its own labels may have lists that are bags.
    pub(super) has_lists: bool,
    pub(super) is_plain_xml: bool,
    size: Size,
}

/// The stored bag as an import would leave it.
#[derive(Default)]
struct Wanted {
    tree: Bag,
    /// The `$file` descriptions whose files the stored bag lacks, so that only the store can attach them.
    files: Vec<(Path<'static>, Document)>,
    skipped: SkippedNodes,
}

impl Held {
    pub(super) fn new(target: &Path<'static>) -> Self {
        let other = Path::ROOT
            .child("top")
            .ok()
            .filter(|_| !target.labels_only());
        Self {
            top: other.unwrap_or_else(|| target.clone()),
            batches: Vec::new(),
            attributes: Attributes::new(),
            plain: None,
            has_lists: false,
            is_plain_xml: false,
            size: Size::default(),
        }
    }

    pub(super) fn push(&mut self, content: Content, nodes: u64) -> Result<(), FileError> {
        if let Content::Branch(branch) = &content {
            self.size
                .add(branch.len(), branch.encoded_bytes(), "the file")?;
        }
        self.batches.push((content, nodes));
        Ok(())
    }

    /// Joins the batches of a plain file into one part, so that each list is compared as a whole.
    fn join(&mut self, mut parts: Parts) -> Result<(), FileError> {
        let (mut rows, mut value) = (Vec::new(), None);
        for (content, nodes) in std::mem::take(&mut self.batches) {
            match content {
                Content::Branch(branch) => {
                    let repeated = branch.len() - nodes as usize;
                    rows.extend(branch.into_rows().into_iter().skip(repeated));
                }
                whole => value = Some(whole),
            }
        }
        let nodes = rows.len() as u64;
        let branch = Branch::from_rows(rows).map_err(unfit)?;
        parts.push(value.unwrap_or(branch.into()), nodes)?;
        self.plain = parts.finish().map(|(part, _)| part);
        Ok(())
    }

    /// Plans a plain file on a copy of the stored bag.
    fn planned(&self, part: &ImportPart, stored: &Bag) -> Result<Wanted, FileError> {
        let plan = plan_import(&self.top, stored.node(&self.top), part, usize::MAX);
        let plan = plan.map_err(|error| {
            if error.kind == PlanErrorKind::Exists {
                return FileError::of(FileErrorKind::OtherData, error);
            }
            unfit(error)
        })?;
        let mut wanted = Wanted {
            tree: laid_over(plan.edits, stored.clone())?,
            ..Wanted::default()
        };
        for (nodes, why) in plan.skipped {
            wanted.skipped.note(nodes, std::iter::once(why.to_string()));
        }
        let all = stored.root().walk().take_while(|_| !plan.files.is_empty());
        let known = all.filter_map(|visited| Some((blob(visited.node)?, visited.node)));
        let known = BTreeMap::from_iter(known);
        for (path, description) in plan.files {
            // The write may remove the last reference to a file that moves, so the file is attached in that write.
            let field = |name| file_field(&description, name);
            let Some(old) = field("hash").and_then(|hash| known.get(hash.as_text()?)) else {
                wanted.files.push((path, description));
                continue;
            };
            let mut attributes = Attributes::new();
            for (name, described) in [
                ("blob", None),
                ("size", None),
                ("file", field("name")),
                ("mime", field("type")),
            ] {
                let value = described.or(old.attribute(name)).cloned();
                attributes.merge(&marks::attribute(name, value.unwrap_or_default()));
            }
            let emptied = Edit::set(path.clone(), Value::Null);
            wanted.tree = laid_over(
                [emptied, Edit::SetAttributes { path, attributes }],
                wanted.tree,
            )?;
        }
        Ok(wanted)
    }

    fn has_root_attributes(&self) -> bool {
        self.attributes
            .iter()
            .any(|(name, _)| name.as_str() != ROOT_NAME)
    }
}

impl Writer<'_> {
    /// Writes the difference between the store and the file, or only lists the difference in a dry run.
    pub(super) async fn compare(
        &mut self,
        mut held: Held,
        notes: &mut Notes,
    ) -> Result<(), FileError> {
        if let Some(parts) = self.parts.take() {
            held.join(parts)?;
        }
        let held = &held;
        let options = self.options;
        let merges = !options.replace && !options.if_missing;
        let mut attempts = 0;
        loop {
            attempts += 1;
            let (stored, revision) =
                match stored(&self.store, &self.path, options.timeout, &held.top).await {
                    Err(error)
                        if error.kind() == FileErrorKind::TooLargeToCompare
                            && merges
                            && !options.dry_run
                            && !held.has_lists =>
                    {
                        return self.merge(held).await;
                    }
                    read => read?,
                };
            let wanted = self.wanted(held, &stored)?;
            let difference = self.difference(held, &stored, &wanted.tree)?;
            if difference.changes.is_some() {
                self.report.planned = difference.changes;
                self.report.skipped.add(wanted.skipped);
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
                    if options.replace {
                        self.check_policies(held).await?;
                    }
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
            return self.attach(wanted.files).await;
        }
    }

    /// Merges a file without lists into a bag that is too large to be compared.
    async fn merge(&mut self, held: &Held) -> Result<(), FileError> {
        for (content, _) in &held.batches {
            let written = self
                .write(exact_edit(self.path.clone(), content.clone()))
                .await?;
            self.report.nodes = self.report.nodes.saturating_sub(written.skipped);
        }
        self.attributes(held.attributes.clone()).await
    }

    /// Asks the store to attach files. It skips and reports those that it lacks.
    async fn attach(&mut self, files: Vec<(Path<'static>, Document)>) -> Result<(), FileError> {
        for files in files.chunks(FILES_PER_WRITE_MAX) {
            let edits = files
                .iter()
                .cloned()
                .map(|(path, description)| Edit::document(path, Action::set(description)).into());
            self.send(self.store.batch(edits.collect())).await?;
        }
        Ok(())
    }

    /// Fails if a merge policy has kept values that differ from the file's values.
    async fn check_policies(&mut self, held: &Held) -> Result<(), FileError> {
        // Only a replica has policies.
        let policies = self.store.policies().timeout(self.options.timeout).await;
        if !policies.is_ok_and(|policies| !policies.is_empty()) {
            return Ok(());
        }
        let (stored, _) = stored(&self.store, &self.path, self.options.timeout, &held.top).await?;
        let wanted = self.wanted(held, &stored)?;
        let difference = self.difference(held, &stored, &wanted.tree)?;
        let Some((first, _)) = difference.edits.first() else {
            return Ok(());
        };
        let message = format!(
            "the import was written, but {} still differs from the file",
            first.edit.path()
        );
        Err(FileError::new(FileErrorKind::ImportOverruled, message))
    }

    fn wanted(&self, held: &Held, stored: &Bag) -> Result<Wanted, FileError> {
        if let Some(part) = &held.plain {
            return held.planned(part, stored);
        }
        let edit = |(content, _): &(Content, u64)| exact_edit(held.top.clone(), content.clone());
        let (path, attributes) = (held.top.clone(), held.attributes.clone());
        let own = (!attributes.is_empty()).then_some(Edit::SetAttributes { path, attributes });
        let file = || held.batches.iter().map(edit).chain(own.clone());
        let mut wanted = laid_over(file(), Bag::new())?;
        let old = stored.node(&held.top);
        if let Some((old, new)) = old.zip(wanted.node(&held.top))
            && !self.options.replace
        {
            let mut emptied = Vec::new();
            if self.options.if_missing {
                empty_shared_lists(new, old, held.is_plain_xml, &mut emptied)?;
                wanted = laid_over(emptied, wanted)?;
            } else {
                empty_shared_lists(old, new, held.is_plain_xml, &mut emptied)?;
                wanted = laid_over(emptied.into_iter().chain(file()), stored.clone())?;
            }
        }
        if let Some((old, new)) = old
            .zip(wanted.node(&held.top))
            .filter(|_| held.is_plain_xml)
        {
            let mut edits = Vec::new();
            keep_types(
                old,
                new,
                self.options.replace || self.options.if_missing,
                &mut edits,
            )
            .map_err(|error| FileError::of(FileErrorKind::OtherData, error))?;
            wanted = laid_over(edits, wanted)?;
        }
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
        Ok(Wanted {
            tree: wanted,
            ..Wanted::default()
        })
    }

    fn difference(&self, held: &Held, stored: &Bag, wanted: &Bag) -> Result<Difference, FileError> {
        let old = stored.node(&held.top);
        let Some(new) = wanted.node(&held.top) else {
            return Ok(Difference::default());
        };
        let below = old
            .iter()
            .flat_map(BagNode::walk)
            .map(|visited| visited.node);
        // An attachment may have moved to another bag node.
        let blobs = BTreeSet::from_iter(new.walk().filter_map(|visited| blob(visited.node)));
        let is_detached = |old: &BagNode<'_>| {
            blob(*old).is_some_and(|blob| !blobs.contains(blob))
                && wanted.node(&old.path()).and_then(blob).is_none()
        };
        let keeps = self.options.if_missing && held.plain.is_none();
        let mut difference =
            Difference::of((self.path.clone(), old, new), keeps, self.options.dry_run)
                .map_err(unfit)?;
        difference.detached = below.filter(is_detached).count() as u64;
        Ok(difference)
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
                .send(self.guarded(self.store.transaction(whole), guard))
                .await
            {
                Err(error) if is_refused(&error, RefusalKind::TooLarge) => {}
                sent => return sent.map(drop),
            }
        }
        notes.add(FileNote::SeveralRevisions);
        for (index, part) in in_parts(edits).into_iter().enumerate() {
            let sent = self
                .send(self.guarded(self.store.batch(part), guard.take()))
                .await;
            sent.map_err(|error| match index {
                0 => error,
                _ => error.at("the import failed after some of its changes had been written"),
            })?;
        }
        Ok(())
    }

    fn guarded(&self, write: WriteBuilder, guard: Option<RevisionFrom>) -> WriteBuilder {
        let write = write.literal();
        match guard {
            Some(revision) => write.guard(self.path.clone(), revision),
            None => write,
        }
    }
}

fn laid_over(edits: impl IntoIterator<Item = Edit>, mut bag: Bag) -> Result<Bag, FileError> {
    for edit in edits {
        bag.edit(edit).map_err(|error| {
            if error.kind() != EditErrorKind::ThroughScalar {
                return unfit(error);
            }
            let message = format!("the file has a bag where the store has a value: {error}");
            FileError::new(FileErrorKind::BagOverValue, message)
        })?;
    }
    Ok(bag)
}

/// Collects the edits that give the texts of an XML file the stored types. A text of another type is an error, unless the
/// import `allows_text`. The depth of a tree bounds the recursion.
fn keep_types(
    old: BagNode<'_>,
    new: BagNode<'_>,
    allows_text: bool,
    edits: &mut Vec<Edit>,
) -> Result<(), PlanError> {
    if let (Some(stored), Some(Value::Text(text))) = (old.value(), new.value())
        && stored.as_text().is_none()
    {
        match retyped(new.path().as_str(), text, stored, false) {
            Err(_) if allows_text => {}
            read => edits.push(Edit::set(new.path(), read?)),
        }
    }
    for child in new.children() {
        if let Some(old) = old.child(child.label()) {
            keep_types(old, child, allows_text, edits)?;
        }
    }
    Ok(())
}

fn blob(node: BagNode<'_>) -> Option<&str> {
    node.attribute("blob")?.as_text()
}

/// Returns a field of a `$file` description.
fn file_field<'a>(description: &'a Document, name: &str) -> Option<&'a Value> {
    let member = |object: &'a Document, name: &str| {
        let Document::Object(members) = object else {
            return None;
        };
        Some(&members.iter().find(|(key, _)| key.as_str() == name)?.1)
    };
    match member(member(description, marks::FILE)?, name)? {
        Document::Scalar(value) => Some(value),
        _ => None,
    }
}

fn is_refused(error: &FileError, kind: RefusalKind) -> bool {
    error
        .request()
        .is_some_and(|cause| cause.refusal() == Some(kind) && !cause.outcome_unknown())
}
