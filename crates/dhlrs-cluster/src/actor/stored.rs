//! The state of a running actor in the store.

use dhlrs_bag::{BagNode, Content, GuardedEdit, Precondition};
use dhlrs_json::difference::{Difference, in_one};
use dhlrs_path::Path;
use dhlrs_wire::{EDITS_MAX, MESSAGE_BYTES_MAX, Revision};

use crate::actor::Actor;
use crate::actor::merging::{content_hash, merged, tree_of};
use crate::error::{ClusterError, ClusterErrorKind};
use crate::layout::{ACTORS, Key, content_of, only_if, set, value_of};
use crate::lock::{Held, fenced_error};
use crate::process::shard::{DEFAULT_TIMEOUT, ReadLevel};

/// An actor state larger than this is sent whole, not as a difference. A state therefore cannot grow beyond the size of
/// one write, which is the limit for hosts of earlier releases.
const COMPARED_BYTES_MAX: usize = MESSAGE_BYTES_MAX / 8 * 7;

/// The path of an actor's state, and the lock that must be held to write the state.
pub(super) struct Stored {
    pub(super) held: Held,
    key: Key,
    path: Path<'static>,
    /// The content in the store, and a revision at which that content was current. `None`: no state is stored for this
    /// actor.
    saved: Option<(Content, Revision)>,
    /// The state before the current call, as this program serialises it. `None`: the state cannot be represented as a
    /// tree.
    before: Option<Content>,
}

impl Stored {
    pub(super) fn load<A: Actor>(held: Held, name: &str) -> Result<(Self, A), ClusterError> {
        let key = Key::of_text(name);
        let path = Path::from_labels([ACTORS, A::NAME, &key.label])?;
        // The local replica contains the claim, and therefore all writes of previous holders.
        let (tree, revision) = held.claim.process.first.copy()?;
        let node = tree.stored_node(&path);
        let load = || node.map_or_else(|| Ok(A::default()), value_of);
        let state = load()?;
        let saved = node.map(content_of);
        let mut before = Content::from_type(&state).ok();
        if before != saved {
            // A field's default may be random, such as a generated id, and would then differ at the actor's next host.
            // So load the state twice, and treat each field that differs as changed.
            let again = Content::from_type(&load()?).ok();
            if again.as_ref().map(hash_of) != before.as_ref().map(hash_of) {
                before = again;
            }
        }
        let stored = Self {
            held,
            key,
            path,
            saved: saved.map(|content| (content, revision)),
            before,
        };
        Ok((stored, state))
    }

    pub(super) fn is_changed(&self, after: &Content) -> bool {
        self.before.as_ref() != Some(after)
    }

    /// Reads the store to check the preconditions of [`save`](Self::save). Without this check, a host that has lost the
    /// actor's lock would answer from an outdated state.
    pub(super) async fn confirm(&self) -> Result<(), ClusterError> {
        let claim = &self.held.claim;
        let read = claim
            .process
            .first
            .read(ReadLevel::Linearizable, DEFAULT_TIMEOUT);
        let (tree, _) = read.await.map_err(after_method)?;
        if tree.stored_node(&claim.path).is_none() {
            return Err(ClusterError::new(
                ClusterErrorKind::FenceLost,
                "the actor has moved to another host",
            ));
        }
        match (tree.stored_node(&self.path), &self.saved) {
            (None, None) => Ok(()),
            (Some(node), Some((_, saved))) if newest_revision(node) <= saved.number => Ok(()),
            _ => {
                let message = format!("a write from outside has changed {}: call again", self.path);
                Err(ClusterError::new(ClusterErrorKind::Conflict, message))
            }
        }
    }

    /// Saves the changes of a call. Fails if the lock has passed to another holder, or another write has changed the
    /// state.
    pub(super) async fn save<A: Actor>(&mut self, after: Content) -> Result<(), ClusterError> {
        let merged = self.with_unknown_fields::<A>(&after);
        let content = merged.clone().unwrap_or_else(|| after.clone());
        let differences = self.differences(&content);
        let whole = differences.is_none().then(|| content.clone());
        let edit = set(self.path.clone(), whole, Some(self.key.attributes()?));
        let process = &self.held.claim.process;
        let store = &process.first.store;
        let fence = self.held.fence();
        let write = match self.saved {
            Some((_, revision)) => {
                let mut edits = vec![fence, edit.into()];
                edits.extend(differences.into_iter().flatten());
                store.transaction(edits).guard(&self.path, revision)
            }
            None => store.transaction(vec![fence, only_if(Precondition::Missing, edit)]),
        };
        let written = write
            .await
            .map_err(|error| after_method(fenced_error(error, 1)))?;
        if merged.is_none() {
            process.warn(&format!(
                "{} was overwritten in full, because it cannot be loaded together with the stored fields that this program does not know",
                self.path
            ));
        }
        self.saved = Some((content, written.revision));
        self.before = Some(after);
        Ok(())
    }

    /// Returns the edits that turn the saved fields into the fields of `content`. `None`: the content must be sent
    /// whole.
    fn differences(&self, content: &Content) -> Option<Vec<GuardedEdit>> {
        let (Some((saved @ Content::Branch(_), _)), Content::Branch(fields)) =
            (&self.saved, content)
        else {
            return None;
        };
        if fields.encoded_bytes() > COMPARED_BYTES_MAX {
            return None;
        }
        let trees = [tree_of(saved)?, tree_of(content)?];
        let [old, new] = trees.each_ref().map(|tree| tree.root().child_at(0));
        let difference = Difference::of((self.path.clone(), old, new?), false, false).ok()?;
        // The fence and the attributes need two more edits.
        in_one(&difference.edits).filter(|edits| edits.len() + 2 <= EDITS_MAX)
    }

    /// Merges `after` with the stored fields that this program does not know. `None`: the merged state fails to load,
    /// or loads as a state that differs from `after`.
    fn with_unknown_fields<A: Actor>(&self, after: &Content) -> Option<Content> {
        let merged = match (&self.saved, &self.before) {
            (Some((saved, _)), Some(before)) if saved != before => merged(saved, before, after)?,
            _ => return Some(after.clone()),
        };
        (merged == *after || loaded_hash::<A>(&merged)? == loaded_hash::<A>(after)?)
            .then_some(merged)
    }
}

/// Returns the state that a host would load from this content. `None`: the store refuses the content anyway.
pub(super) fn load_on_trial<A: Actor>(content: &Content) -> Option<Result<A, ClusterError>> {
    Some(value_of(tree_of(content)?.root().child_at(0)?))
}

fn loaded_hash<A: Actor>(content: &Content) -> Option<u64> {
    let loaded = Content::from_type(&load_on_trial::<A>(content)?.ok()?).ok()?;
    hash_of(&loaded)
}

fn hash_of(content: &Content) -> Option<u64> {
    tree_of(content).map(|tree| content_hash(tree.root()))
}

fn newest_revision(top: BagNode<'_>) -> u64 {
    let below = top.stored_walk().map(|visited| visited.node.revision());
    below.fold(top.revision(), u64::max)
}

/// The method has run, and may have had side effects. So the call must not simply be repeated.
fn after_method(error: ClusterError) -> ClusterError {
    match error.is_transient() || error.kind() == ClusterErrorKind::Closed {
        true => ClusterError::caused_by(ClusterErrorKind::OutcomeUnknown, error),
        false => error,
    }
}
