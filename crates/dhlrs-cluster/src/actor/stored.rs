//! The state of a running actor in the store.

use std::collections::BTreeMap;

use dhlrs_bag::document::Document;
use dhlrs_bag::{Edit, GuardedEdit, Precondition};
use dhlrs_document::{Basis, StoredCopy};
use dhlrs_path::Path;
use dhlrs_wire::Revision;

use crate::actor::Actor;
use crate::error::{ClusterError, ClusterErrorKind};
use crate::layout::values::{setting, unordered_hash, updating};
use crate::layout::{ACTORS, Key, only_if, value_of};
use crate::lock::{Held, fenced_error};
use crate::process::shard::{DEFAULT_TIMEOUT, ReadLevel};

/// The path of an actor's state, and the lock that must be held to write the state. The saved tree is that of the local replica.
pub(super) struct Stored {
    pub(super) held: Held,
    key: Key,
    path: Path<'static>,
    /// A revision at which the stored state was the one that this host knows. `None`: no state is stored for this actor.
    saved: Option<Revision>,
    /// The state before the current call, as this program serialises it. `None`: the state cannot be represented as a
    /// tree.
    before: Option<Document>,
    /// Whether the state has a random default that no call has saved yet.
    has_random_default: bool,
    /// Whether the store has the state, with all fields that its type declares.
    is_whole: bool,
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
            has_random_default: false,
            is_whole: false,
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
        self.before = Document::from_type(&state).ok();
        let stored = node.map(Document::of);
        let both = self.before.as_ref().zip(stored.as_ref());
        self.is_whole = both.is_some_and(|(seen, stored)| stored_part(seen, stored) == *seen);
        if self.before != stored {
            // A field's default may be random, such as a generated id, and would then differ at the actor's next host.
            // So load the state twice, and treat each field that differs as changed.
            let again = Document::from_type(&load()?).ok();
            if again.as_ref().map(unordered_hash) != self.before.as_ref().map(unordered_hash) {
                self.before = again;
                self.has_random_default = true;
            }
        }
        Ok(state)
    }

    pub(super) fn is_changed(&self, after: &Document) -> bool {
        self.before.as_ref() != Some(after)
    }

    pub(super) const fn has_random_default(&self) -> bool {
        self.has_random_default
    }

    pub(super) const fn is_whole(&self) -> bool {
        self.is_whole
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
        jobs.push(self.removal().into());
        self.write(jobs).await?;
        self.is_deleted = true;
        Ok(())
    }

    fn removal(&self) -> Edit {
        let path = self.path.clone();
        Edit::Remove { path }
    }

    /// Saves the changes of a call with its jobs.
    pub(super) async fn save<A: Actor>(
        &mut self,
        after: Document,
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
        if let Some((old, before)) = old.zip(self.before.take()) {
            let difference = |seen| {
                let basis = Basis::seen_as::<A>(StoredCopy::of(old)?, seen);
                // The fence needs one more edit.
                updating(&basis, &after, edits.len() + 1)
            };
            // A field that is stored under an alias seems to be missing, and cannot be added.
            let whole = (!self.is_whole)
                .then(|| difference(stored_part(&before, &Document::of(old))).ok())
                .flatten();
            edits.extend(whole.map_or_else(|| difference(before), Ok)?);
        } else {
            edits.push(setting(self.path.clone(), after.clone(), self.key.attributes()?).into());
        }
        drop(copy);
        self.saved = Some(self.write(edits).await?);
        self.before = Some(after);
        self.has_random_default = false;
        self.is_whole = true;
        Ok(())
    }

    /// Fails if the lock has passed to another holder, or another write has changed the state.
    async fn write(&self, edits: Vec<GuardedEdit>) -> Result<Revision, ClusterError> {
        let mut all = vec![self.held.fence()];
        if self.saved.is_none() {
            all.push(only_if(Precondition::Missing, self.removal()));
        }
        all.extend(edits);
        let mut write = self
            .held
            .claim
            .process
            .first
            .store
            .transaction(all)
            .literal();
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
}

/// Returns a loaded state without the fields that came from defaults. Lists stay whole, because their items may have
/// been loaded in another order. The depth is limited by that of the stored tree.
fn stored_part(seen: &Document, stored: &Document) -> Document {
    let (Document::Object(seen), Document::Object(stored)) = (seen, stored) else {
        return seen.clone();
    };
    let stored = BTreeMap::from_iter(stored.iter().map(|(key, field)| (key.as_str(), field)));
    let mut part = seen.clone();
    part.retain_mut(|(key, field)| {
        let kept = stored
            .get(key.as_str())
            .map(|stored| stored_part(field, stored));
        kept.map(|kept| *field = kept).is_some()
    });
    Document::Object(part)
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
