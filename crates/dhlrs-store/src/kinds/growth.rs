//! Decides which writes a full store still accepts.

use dhlrs_bag::{Attributes, Bag, Content, Edit, Value};
use dhlrs_path::Path;
use dhlrs_store_core::write::intent::is_consumed_position;
use dhlrs_wire::{Extra, Intent};

use crate::kinds::cluster_layout::BAGS_OF_MEMBERS;

/// The maximum size in bytes of a replacement value or of new attributes. Larger writes would fill the log.
const SMALL_BYTES_MAX: usize = 256;
/// The size limit in bytes for the cluster members' own records, and for the metadata of a job.
const RECORD_BYTES_MAX: usize = 4 << 10;

/// The memory that a write may add to existing bag nodes: enough for a status, an id or a time.
const SLACK_BYTES: u64 = 64;

/// Whether a write makes the tree of an owned store larger.
pub(crate) fn grows_owned(bag: &Bag, intent: &Intent) -> bool {
    // The program that makes room may need a lock.
    let is_lock = Extra::ttls(&intent.extras).any(|(_, ttl)| ttl.is_some_and(|ttl| ttl.is_held))
        && dhlrs_codec::encoded_bytes(&intent.edits, RECORD_BYTES_MAX).is_ok();
    if is_lock || only_removes(intent) {
        return false;
    }
    let after = tried(bag, intent);
    after.len() > bag.len() || after.memory_bytes() > bag.memory_bytes() + SLACK_BYTES
}

/// Like [`grows_owned`], but members may also write their own records, and move jobs.
pub(crate) fn grows_strong(bag: &Bag, intent: &Intent) -> bool {
    let is_upkeep = intent.edits.iter().any(|guarded| {
        matches!(guarded.edit, Edit::Move { .. }) || is_record_of_members(&guarded.edit)
    });
    (!is_upkeep || fills_disks(bag, intent)) && grows_owned(bag, intent)
}

/// A replica keeps the events of each write, so only a write that shrinks the tree helps.
pub(crate) fn grows_replica(bag: &Bag, intent: &Intent) -> bool {
    !only_removes(intent) && tried(bag, intent).memory_bytes() >= bag.memory_bytes()
}

/// Whether a write may add bag nodes, or more than a few bytes to the log of a cluster.
pub(crate) fn fills_disks(bag: &Bag, intent: &Intent) -> bool {
    let edits = || intent.edits.iter().map(|guarded| &guarded.edit);
    // A queue moves an item into a bag that it creates, and records the attempts there.
    let moved_to = edits().find_map(|edit| {
        if let Edit::Move { to, .. } = edit {
            Some(to)
        } else {
            None
        }
    });
    let exists = |path: &Path<'_>| {
        bag.stored_node(&path.without_query()).is_some()
            || moved_to.is_some_and(|to| to.strip_prefix(path).is_some())
    };
    let is_small = |value: &Value| value.encoded_bytes() <= SMALL_BYTES_MAX;
    let are_small = |attributes: &Attributes| attributes.encoded_bytes() <= SMALL_BYTES_MAX;
    let is_harmless = |edit: &Edit| match edit {
        Edit::Remove { .. }
        | Edit::Clear { .. }
        | Edit::Move { .. }
        | Edit::Rename { .. }
        | Edit::Invalidate { .. } => true,
        _ if is_record_of_members(edit) => true,
        Edit::Set {
            path,
            content,
            attributes,
            ..
        } => {
            let is_small =
                |content: &Content| matches!(content, Content::Value(value) if is_small(value));
            exists(path)
                && content.as_ref().is_none_or(is_small)
                && attributes.as_ref().is_none_or(are_small)
        }
        Edit::SetAttributes { path, attributes } if moved_to == Some(path) => {
            attributes.encoded_bytes() <= RECORD_BYTES_MAX
        }
        Edit::SetAttributes { path, attributes } => exists(path) && are_small(attributes),
        Edit::Merge { path, branch } | Edit::Replace { path, branch } => {
            exists(path) && branch.is_empty()
        }
        _ => false,
    };
    !edits().all(is_harmless) || !Extra::adds(&intent.extras).all(|(path, _)| exists(path))
}

fn only_removes(intent: &Intent) -> bool {
    let removes = |edit: &Edit| {
        matches!(
            edit,
            Edit::Remove { .. } | Edit::Clear { .. } | Edit::Invalidate { .. }
        ) || is_consumed_position(edit)
    };
    intent.edits.iter().all(|guarded| removes(&guarded.edit))
        && intent.emitted.is_empty()
        && Extra::adds(&intent.extras).next().is_none()
}

/// Applies a write to a fork of the tree. The real write refuses the edits that fail here.
fn tried(bag: &Bag, intent: &Intent) -> Bag {
    let mut bag = bag.clone();
    let adds = Vec::from_iter(
        Extra::adds(&intent.extras)
            .map(|(path, amount)| Edit::set(path.clone(), amount.clone()).into()),
    );
    for guarded in intent
        .edits
        .iter()
        .chain(&adds)
        .filter(|guarded| !is_consumed_position(&guarded.edit))
    {
        let ops = match &guarded.edit {
            Edit::Merge { path, branch } if !intent.atomic => {
                bag.order_merge(path, branch).map(|merged| merged.ops)
            }
            _ => bag.order(guarded),
        };
        bag.apply(&ops.unwrap_or_default(), bag.revision() + 1);
    }
    bag
}

/// Whether an edit writes the cluster members' own records. Such edits must work in a full cluster, or no program
/// could start in order to remove data. Users may keep data in the same bags, so the edit must also be small.
fn is_record_of_members(edit: &Edit) -> bool {
    let top = edit.path().step_texts().next();
    top.is_some_and(|top| BAGS_OF_MEMBERS.contains(&top))
        && dhlrs_codec::encoded_bytes(edit, RECORD_BYTES_MAX).is_ok()
}
