//! The state of a running actor in the store.

use dhlrs_bag::{Bag, BagNode, Content, Edit, GuardedEdit, Precondition};
use dhlrs_json::difference::{Difference, in_one};
use dhlrs_path::Path;
use dhlrs_wire::{EDITS_MAX, MESSAGE_BYTES_MAX, Revision};

use crate::actor::Actor;
use crate::error::{ClusterError, ClusterErrorKind};
use crate::layout::unknown_fields::{Declared, Merged, hash_of_content, tree_of};
use crate::layout::{ACTORS, Key, content_of, only_if, set, value_of};
use crate::lock::{Held, fenced_error};
use crate::process::shard::{DEFAULT_TIMEOUT, ReadLevel};

/// An actor state larger than this is sent whole, not as a difference. A state therefore cannot grow beyond the size of
/// one write.
const COMPARED_BYTES_MAX: usize = MESSAGE_BYTES_MAX / 8 * 7;

/// The path of an actor's state, and the lock that must be held to write the state. The saved tree is that of the local replica.
pub(super) struct Stored {
    pub(super) held: Held,
    key: Key,
    path: Path<'static>,
    /// A revision at which the stored state was the one that this host knows. `None`: no state is stored for this actor.
    saved: Option<Revision>,
    /// The state before the current call, as this program serialises it. `None`: the state cannot be represented as a
    /// tree.
    before: Option<Content>,
    /// Whether the stored state differs from `before`, so that a save must merge them.
    needs_merge: bool,
    /// Whether the state has a random default that no call has saved yet.
    has_random_default: bool,
    is_deleted: bool,
}

impl Stored {
    pub(super) fn new<A: Actor>(held: Held, name: &str) -> Result<Self, ClusterError> {
        let key = Key::of_text(name);
        Ok(Self {
            path: Path::from_labels([ACTORS, A::NAME, &key.label])?,
            held,
            key,
            saved: None,
            before: None,
            needs_merge: false,
            has_random_default: false,
            is_deleted: false,
        })
    }

    pub(super) fn load<A: Actor>(&mut self) -> Result<A, ClusterError> {
        // The local replica contains the claim, and therefore all writes of previous holders.
        let (tree, revision) = self.held.claim.process.first.copy()?;
        let node = tree.stored_node(&self.path);
        self.saved = node.map(|_| revision);
        let load = || node.map_or_else(|| Ok(A::default()), value_of);
        let state = load()?;
        self.before = Content::from_type(&state).ok();
        self.needs_merge = self.before != node.map(content_of);
        if self.needs_merge {
            // A field's default may be random, such as a generated id, and would then differ at the actor's next host.
            // So load the state twice, and treat each field that differs as changed.
            let again = Content::from_type(&load()?).ok();
            if again.as_ref().map(hash_of_content) != self.before.as_ref().map(hash_of_content) {
                self.before = again;
                self.has_random_default = true;
            }
        }
        Ok(state)
    }

    pub(super) fn is_changed(&self, after: &Content) -> bool {
        self.before.as_ref() != Some(after)
    }

    pub(super) const fn has_random_default(&self) -> bool {
        self.has_random_default
    }

    pub(super) const fn is_deleted(&self) -> bool {
        self.is_deleted
    }

    /// Ends a call that has left the state as it was.
    pub(super) async fn keep(&mut self, jobs: Vec<GuardedEdit>) -> Result<(), ClusterError> {
        if jobs.is_empty() {
            return self.confirm().await;
        }
        let revision = self.write(jobs).await?;
        self.saved = self.saved.and(Some(revision));
        Ok(())
    }

    pub(super) async fn delete(&mut self, mut jobs: Vec<GuardedEdit>) -> Result<(), ClusterError> {
        jobs.push(
            Edit::Remove {
                path: self.path.clone(),
            }
            .into(),
        );
        self.write(jobs).await?;
        self.is_deleted = true;
        Ok(())
    }

    /// Saves the changes of a call with its jobs. `tree` holds `after`.
    pub(super) async fn save<A: Actor>(
        &mut self,
        after: Content,
        mut tree: Option<Bag>,
        mut edits: Vec<GuardedEdit>,
    ) -> Result<(), ClusterError> {
        let process = self.held.claim.process.clone();
        let copy = process
            .first
            .copy_at(self.saved.map_or(0, |saved| saved.number));
        let (copy, _) = self
            .held
            .claim
            .while_alive(copy)
            .await
            .ok_or_else(has_moved)?
            .map_err(after_method)?;
        // If another write has changed the state meanwhile, the precondition of this write fails.
        let old = copy
            .stored_node(&self.path)
            .filter(|_| self.saved.is_some());
        let merged = old.zip(self.before.as_ref()).filter(|_| self.needs_merge);
        let merged =
            merged.map(|(old, before)| Merged::of::<A>(old, before, &after, Declared::Patched));
        let content = merged.as_ref().map_or(&after, |merged| &merged.content);
        let needs_merge = merged.is_some() && *content != after;
        if needs_merge {
            tree = tree_of(content);
        }
        let differences = old
            .zip(tree)
            .and_then(|(old, tree)| self.differences(old, content, &tree));
        // The fence, the precondition and the attributes need three more edits.
        let differences =
            differences.filter(|differences| edits.len() + differences.len() + 3 <= EDITS_MAX);
        drop(copy);
        let whole = differences.is_none().then(|| content.clone());
        edits.push(set(self.path.clone(), whole, Some(self.key.attributes()?)).into());
        edits.extend(differences.into_iter().flatten());
        self.saved = Some(self.write(edits).await?);
        if let Some(warning) = merged.and_then(|merged| merged.warning(&self.path)) {
            process.warn(&warning);
        }
        self.before = Some(after);
        self.needs_merge = needs_merge;
        self.has_random_default = false;
        Ok(())
    }

    /// Fails if the lock has passed to another holder, or another write has changed the state.
    async fn write(&self, edits: Vec<GuardedEdit>) -> Result<Revision, ClusterError> {
        let mut all = vec![self.held.fence()];
        if self.saved.is_none() {
            all.push(only_if(
                Precondition::Missing,
                Edit::Remove {
                    path: self.path.clone(),
                },
            ));
        }
        all.extend(edits);
        let mut write = self.held.claim.process.first.store.transaction(all);
        if let Some(revision) = self.saved {
            write = write.guard(&self.path, revision);
        }
        let written = write
            .await
            .map_err(|error| after_method(fenced_error(error, 1)))?;
        Ok(written.revision)
    }

    /// Reads the store to check the preconditions of [`write`](Self::write). Without this check, a host that has lost the
    /// actor's lock would answer from an outdated state.
    async fn confirm(&mut self) -> Result<(), ClusterError> {
        let claim = &self.held.claim;
        let shard = &claim.process.first;
        let read = shard.read(ReadLevel::Linearizable, DEFAULT_TIMEOUT);
        let (tree, now) = read.await.map_err(after_method)?;
        tree.stored_node(&claim.path).ok_or_else(has_moved)?;
        let is_unchanged = match self.saved {
            None => tree.stored_node(&self.path).is_none(),
            Some(saved) if saved.number >= now.number => return Ok(()),
            Some(saved) => {
                drop(tree);
                let check = shard.store.is_unchanged(self.path.clone(), saved);
                check.await.map_err(|error| after_method(error.into()))?
            }
        };
        if !is_unchanged {
            let message = format!(
                "a write from outside the actor has changed {}: retry the call",
                self.path
            );
            return Err(ClusterError::new(ClusterErrorKind::Conflict, message));
        }
        // The next check then looks only at later changes.
        self.saved = self.saved.and(Some(now));
        Ok(())
    }

    /// Returns the edits that turn the saved fields into the fields of `content`, which `tree` holds. `None`: the content must
    /// be sent whole.
    fn differences(
        &self,
        old: BagNode<'_>,
        content: &Content,
        tree: &Bag,
    ) -> Option<Vec<GuardedEdit>> {
        let Content::Branch(fields) = content else {
            return None;
        };
        let has_overlay = || old.walk().any(|visited| visited.node.has_overlay());
        if !old.is_bag() || has_overlay() || fields.encoded_bytes() > COMPARED_BYTES_MAX {
            return None;
        }
        let difference = Difference::of(
            (self.path.clone(), Some(old), tree.root().child_at(0)?),
            false,
            false,
        )
        .ok()?;
        // The attributes of the actor's own bag node are not part of its state.
        let mut edits = in_one(&difference.edits)?;
        edits.retain(|guarded| !matches!(&guarded.edit, Edit::SetAttributes { path, .. } if *path == self.path));
        Some(edits)
    }
}

fn has_moved() -> ClusterError {
    ClusterError::new(
        ClusterErrorKind::FenceLost,
        "the actor has moved to another host",
    )
}

/// The method has run, and may have had side effects. So the call must not simply be repeated.
fn after_method(error: ClusterError) -> ClusterError {
    match error.is_transient() || error.kind() == ClusterErrorKind::Closed {
        true => ClusterError::caused_by(ClusterErrorKind::OutcomeUnknown, error),
        false => error,
    }
}
