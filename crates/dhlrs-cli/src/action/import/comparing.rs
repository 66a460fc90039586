//! `import --replace`, `--if-missing` and `--dry-run`: the whole file is read first, and compared with the store.

use std::time::Duration;

use dhlrs::{StoreHandle, builders::WriteBuilder};
use dhlrs_bag::{
    Attributes, BRANCH_NODES_MAX, Bag, BagNode, BranchBuilder, Content, Edit, GuardedEdit,
    Precondition,
};
use dhlrs_path::{DEPTH_MAX, Path};
use dhlrs_wire::{RefusalKind, Revision, RevisionFrom, View};

use super::Import;
use crate::{
    Failure, FailureKind,
    action::difference::{Difference, in_one, in_parts},
    action::export::{ROOT_NAME, branch_row},
    output::Output,
    program::remark,
    render::counted,
};

/// The most bytes of the rows of the file, and of those of the stored branch.
const COMPARED_BYTES_MAX: usize = 256 * 1024 * 1024;

/// How often the branch is read and compared, if others change it before the write.
const ATTEMPTS_MAX: usize = 5;

/// The content of a file, as the edits that a plain import would send.
pub(super) struct Held {
    /// The place of the imported bag node in the bags in memory. Only the root of a store is their root, which cannot be a
    /// value.
    pub(super) top: Path<'static>,
    edits: Vec<Edit>,
    size: Size,
}

#[derive(Default)]
struct Size {
    nodes: usize,
    bytes: usize,
}

impl Held {
    pub(super) fn new(target: &Path<'_>) -> Self {
        let below_root = Path::ROOT.child("top").ok().filter(|_| !target.is_root());
        Self {
            top: below_root.unwrap_or_default(),
            edits: Vec::new(),
            size: Size::default(),
        }
    }

    pub(super) fn push(&mut self, edit: Edit) -> Result<(), Failure> {
        if let Edit::Merge { branch, .. } = &edit {
            self.size
                .add(branch.len(), branch.encoded_bytes(), "the file")?;
        }
        self.edits.push(edit);
        Ok(())
    }

    /// The bag after the edits.
    fn laid_over(&self, mut bag: Bag) -> Result<Bag, Failure> {
        for edit in &self.edits {
            bag.edit(edit.clone()).map_err(unfit)?;
        }
        Ok(bag)
    }

    fn has_root_attributes(&self) -> bool {
        self.edits.iter().any(|edit| match edit {
            Edit::SetAttributes { attributes, .. } => attributes
                .iter()
                .any(|(name, _)| name.as_str() != ROOT_NAME),
            _ => false,
        })
    }
}

impl Size {
    fn add(&mut self, nodes: usize, bytes: usize, whose: &str) -> Result<(), Failure> {
        self.nodes += nodes;
        self.bytes += bytes;
        if self.nodes <= BRANCH_NODES_MAX && self.bytes <= COMPARED_BYTES_MAX {
            return Ok(());
        }
        let message = format!(
            "{whose} is too large to be compared: over {BRANCH_NODES_MAX} bag nodes or {COMPARED_BYTES_MAX} bytes"
        );
        Err(Failure::new(FailureKind::BadInput, message)
            .hint("import it in parts; or `dhlrs rm` the bag, and import without --replace, --if-missing and --dry-run"))
    }
}

impl Import<'_> {
    /// Writes the difference between the store and the file, or prints it.
    pub(super) async fn compare(
        &mut self,
        held: &Held,
        json: bool,
        out: &mut Output,
    ) -> Result<(), Failure> {
        let args = self.args;
        let mut attempts = 0;
        loop {
            attempts += 1;
            let (stored, revision) =
                stored(&self.store, &self.path, self.client.timeout(), &held.top).await?;
            let difference = self.difference(held, &stored)?;
            if let Some(changes) = &difference.changes {
                changes
                    .iter()
                    .try_for_each(|change| out.line(&change.line(json)))?;
                self.report.planned = Some(changes.len() as u64);
                return Ok(());
            }
            let was_there = stored.node(&held.top).is_some();
            let own_guard = (args.replace && was_there).then(|| revision.into());
            self.report.revision = Some(revision);
            let (inserted, removed) = (difference.inserted, difference.removed);
            let detached = difference.detached;
            let guard = args.if_unchanged_since.or(own_guard);
            match self.apply(difference.edits, guard, json).await {
                Ok(()) if args.if_missing => {
                    // The count of a plain import leaves out the bag that takes the file.
                    let is_new_bag = !was_there && inserted > 1;
                    self.report.nodes = inserted - u64::from(is_new_bag);
                }
                Ok(()) => {
                    self.report.removed = removed;
                    if detached > 0 {
                        let message = format!(
                            "the file lacks {}, now removed from the bag",
                            counted(detached, "attachment")
                        );
                        remark(
                            "attachments_removed",
                            &message,
                            "without --replace, an import keeps them",
                            json,
                        );
                    }
                    self.check_policies(held).await?;
                }
                Err(failure)
                    if is_refused(&failure, RefusalKind::PreconditionFailed)
                        && args.if_unchanged_since.is_none() =>
                {
                    if attempts < ATTEMPTS_MAX {
                        continue;
                    }
                    return Err(
                        failure.hint("others keep changing this bag; try again when they pause")
                    );
                }
                Err(failure) => return Err(failure),
            }
            return Ok(());
        }
    }

    /// Fails if a merge policy has kept other values than those of the file.
    async fn check_policies(&self, held: &Held) -> Result<(), Failure> {
        // Only a replica has policies.
        let policies = self.store.policies().timeout(self.client.timeout()).await;
        if !policies.is_ok_and(|policies| !policies.is_empty()) {
            return Ok(());
        }
        let (stored, _) = stored(&self.store, &self.path, self.client.timeout(), &held.top).await?;
        let Some((first, _)) = self.difference(held, &stored)?.edits.into_iter().next() else {
            return Ok(());
        };
        let message = format!(
            "the import is written, but {} still differs from the file",
            first.edit.path()
        );
        Err(Failure::new(FailureKind::Refused(RefusalKind::Invalid), message)
            .hint("a merge policy keeps another value there: see `dhlrs policy list`, and --dry-run for all such values"))
    }

    fn difference(&self, held: &Held, stored: &Bag) -> Result<Difference, Failure> {
        let merges = !self.args.replace && !self.args.if_missing;
        let mut wanted = held.laid_over(Bag::new())?;
        if merges {
            wanted = held.laid_over(stored.clone()).map_err(|_| {
                Failure::new(FailureKind::BadInput, "the file has a bag where the store has a value, and an import skips that bag")
                    .hint("--replace makes the store equal to the file; --replace --dry-run shows the places")
            })?;
        }
        let old = stored.node(&held.top);
        // Most forms have no place for the attributes of the top. In the root of a store, they hold its policies.
        if let Some(old) = old.filter(|_| held.top.is_root() || !held.has_root_attributes()) {
            let own = wanted
                .node(&held.top)
                .map(|new| new.attributes().clone())
                .unwrap_or_default();
            let kept = old
                .attributes()
                .iter()
                .filter(|(name, _)| own.get(name).is_none());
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
        let is_detached = |old: &BagNode<'_>| {
            old.attribute("blob").is_some()
                && wanted
                    .node(&old.path())
                    .is_none_or(|new| new.attribute("blob").is_none())
        };
        let detached = below.filter(is_detached).count() as u64;
        let mut difference = Difference::of(
            (self.path.clone(), old, new),
            self.args.if_missing,
            self.args.dry_run,
        )
        .map_err(unfit)?;
        difference.detached = detached;
        Ok(difference)
    }

    /// Writes the edits as one transaction if the store takes that, else in parts. The guard holds for the first write.
    async fn apply(
        &mut self,
        mut edits: Vec<(GuardedEdit, usize)>,
        mut guard: Option<RevisionFrom>,
        json: bool,
    ) -> Result<(), Failure> {
        if edits.is_empty() && self.args.if_unchanged_since.is_some() {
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
                Err(failure) if is_refused(&failure, RefusalKind::TooLarge) => {}
                sent => return sent.map(drop),
            }
        }
        for (index, part) in in_parts(edits, json).into_iter().enumerate() {
            let sent = self
                .send(self.guarded(self.store.batch(part), guard.take()))
                .await;
            sent.map_err(|failure| match index {
                0 => failure,
                _ => failure.at("after a part of the difference had been written"),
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

fn is_refused(failure: &Failure, kind: RefusalKind) -> bool {
    failure.kind() == FailureKind::Refused(kind)
}

fn unfit(cause: impl std::error::Error + Send + Sync + 'static) -> Failure {
    Failure::new(FailureKind::BadInput, format!("the file does not fit this address: {cause}"))
        .hint("the root of a store is a bag, and a path has at most 64 steps and 1,024 bytes: import to another address")
        .caused_by(cause)
}

/// A copy of the stored bag node, at `top`.
pub(crate) async fn stored(
    store: &StoreHandle,
    path: &Path<'static>,
    timeout: Duration,
    top: &Path<'static>,
) -> Result<(Bag, Revision), Failure> {
    let mut rows = store
        .read(path)
        .depth(u16::try_from(DEPTH_MAX).unwrap_or(u16::MAX))
        .view(View::Stored)
        .timeout(timeout)
        .await?;
    let mut bag = Bag::new();
    let Some(own) = rows.next().await? else {
        return Ok((bag, rows.revision()));
    };
    let (mut branch, mut size) = (BranchBuilder::new(), Size::default());
    while let Some(row) = rows.next().await? {
        let row = branch_row(row)?;
        size.add(1, row.encoded_bytes(), "the stored bag")?;
        branch.push(row).map_err(unfit)?;
    }
    let (path, branch) = (top.clone(), branch.finish());
    let edit = match top.is_root() {
        true => Edit::Replace { path, branch },
        false => Edit::SetResolver {
            path,
            resolver: own.resolver,
            content: Some(own.value.map_or(Content::Branch(branch), Content::Value)),
            attributes: None,
            position: None,
        },
    };
    bag.edit(edit).map_err(unfit)?;
    let (path, attributes) = (top.clone(), own.attributes);
    bag.edit(Edit::SetAttributes { path, attributes })
        .map_err(unfit)?;
    Ok((bag, rows.revision()))
}
