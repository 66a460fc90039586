//! Writes the values of serde types: the value of a key, a job, or the state of an actor.

use std::hash::{DefaultHasher, Hash, Hasher};

use dhlrs_bag::document::{Action, Document, Placement};
use dhlrs_bag::{Attributes, Bag, Edit, GuardedEdit, TypedError};
use dhlrs_document::{Basis, Context, LabelSeed, plan};
use dhlrs_node::wall_time;
use dhlrs_path::Path;
use dhlrs_wire::{EDITS_MAX, MESSAGE_BYTES_MAX};
use serde::de::DeserializeOwned;

use crate::error::{ClusterError, ClusterErrorKind};

/// Returns the step that replaces a value and its attributes.
pub(crate) fn setting(path: Path<'static>, value: Document, attributes: Attributes) -> Edit {
    let placement = Placement {
        attributes: Some(attributes),
        is_typed: true,
        ..Placement::default()
    };
    Edit::document(path, Action::Set(value, placement))
}

/// Returns the edits that change a stored value, and keep the fields that its type does not declare. They leave room
/// for `others` more edits in their transaction, which must be literal.
pub(crate) fn updating(
    basis: &Basis,
    value: &Document,
    others: usize,
) -> Result<Vec<GuardedEdit>, ClusterError> {
    // Small differences must not let a value grow until it can no longer be written whole.
    let bytes = encoded_bytes(value);
    if bytes > MESSAGE_BYTES_MAX {
        let message = format!("the value is too large: {bytes} bytes, limit {MESSAGE_BYTES_MAX}");
        return Err(ClusterError::new(ClusterErrorKind::TooLarge, message));
    }
    let seed = LabelSeed {
        wall_ms: wall_time().as_millis() as u64,
        process: "",
        write: u128::from(dhlrs_raft::random()?).to_le_bytes(),
    };
    Ok(basis.difference_within(value, seed, EDITS_MAX.saturating_sub(others))?)
}

/// Loads a value from the tree that it would become. `None`: no tree can hold it, so the store refuses it.
pub(crate) fn reload<T: DeserializeOwned>(value: &Document) -> Option<Result<T, TypedError>> {
    let path = Path::ROOT.child("state").ok()?;
    let steps = [setting(path.clone(), value.clone(), Attributes::new()).into()];
    let mut tree = Bag::new();
    let edits = plan(&tree, &steps, &Context::default()).ok()?.into_edits();
    tree.edit_all(&edits).ok()?;
    Some(tree.node(&path)?.to_type())
}

/// A hash that ignores the order of fields and items, because a `HashMap` or a `HashSet` has a different order after each
/// load.
pub(crate) fn unordered_hash(value: &Document) -> u64 {
    match value {
        Document::Scalar(value) => hash_of(value),
        Document::List(items) => {
            let hashes = items.iter().map(|item| hash_of(unordered_hash(item)));
            hashes.fold(1, u64::wrapping_add)
        }
        Document::Object(members) => {
            let hashes = members
                .iter()
                .map(|(key, member)| hash_of((key.as_str(), unordered_hash(member))));
            hashes.fold(0, u64::wrapping_add)
        }
    }
}

fn hash_of(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

fn encoded_bytes(value: &Document) -> usize {
    match value {
        Document::Scalar(value) => value.encoded_bytes(),
        Document::List(items) => 1 + items.iter().map(encoded_bytes).sum::<usize>(),
        Document::Object(members) => {
            let sizes = members
                .iter()
                .map(|(key, member)| key.len() + encoded_bytes(member));
            1 + sizes.sum::<usize>()
        }
    }
}
