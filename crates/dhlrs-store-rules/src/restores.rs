//! Treats the matches that a restore brings back as already handled.
//!
//! A write's reason marks it as a restore, so every member, replica, mirror and replay of the log finds the same matches. The
//! records of those matches are marked too: if a leader fails before committing them, the next leader adds its own
//! copies.
//!
//! A separate request to the rules could fail independently of the write. Pausing the rules would also skip the matches of
//! other writers.

use dhlrs_bag::{BagNode, Edit, GuardedEdit, Name, Snapshot, Value};

use crate::nodes::{FAILED, FIRED, WAITING};

/// The attribute that marks a reaction record whose match reappeared because of a restore.
const RESTORED: &str = "restored";

/// Among a step's edits, marks the new records of handled matches as restored.
pub(crate) fn mark_records(edits: &mut [GuardedEdit]) {
    for guarded in edits {
        if let Edit::Set {
            path,
            attributes: Some(attributes),
            ..
        } = &mut guarded.edit
            && path.step_texts().next() == Some(FIRED)
            && let Ok(name) = Name::new(RESTORED)
        {
            attributes.insert(name, Value::Bool(true));
        }
    }
}

/// Returns the edits that copy the reaction records marked as restored from `own`. A record is skipped if `committed`
/// already has a record for the same match.
pub(crate) fn uncommitted_records(
    own: &Snapshot,
    committed: Option<BagNode<'_>>,
) -> Vec<GuardedEdit> {
    let mut edits = Vec::new();
    for rule in own.root().child(FIRED).iter().flat_map(BagNode::children) {
        let bags =
            [FIRED, WAITING, FAILED].map(|state| committed?.child(state)?.child(rule.label()));
        let lacking = rule.children().filter(|record| {
            record.attribute(RESTORED).is_some()
                && bags
                    .iter()
                    .flatten()
                    .all(|bag| bag.child(record.label()).is_none())
        });
        edits.extend(lacking.map(|record| {
            GuardedEdit::from(Edit::Set {
                path: record.path(),
                content: record.stored_value().cloned().map(Into::into),
                attributes: Some(record.attributes().clone()),
                position: None,
                overwrite: true,
            })
        }));
    }
    edits
}
