//! The attribute `expires` of a map's key, which is another way to write the key's deadline.

use std::borrow::Cow;

use dhlrs_bag::{BagNode, ChangeKind, Edit, NodeId, Tree, Value};
use dhlrs_store_core::durable::deadline::Deadline;
use dhlrs_store_core::state::head::Head;
use dhlrs_store_core::write::order::Ordered;
use dhlrs_wire::{Extra, Intent, Ttl};

use crate::kinds::cluster_layout::{EXPIRES, KEY_DEPTH, MAPS, expires_ms};

/// If a write sets or clears the deadline of a map key, extends the write to also remove the key's `expires` attribute.
pub(super) fn replacing_attributes<'a>(tree: &Tree, given: &'a Intent) -> Cow<'a, Intent> {
    let mut intent = Cow::Borrowed(given);
    for (key, _) in Extra::ttls(&given.extras) {
        if tree.stored_node(key).and_then(expires_ms).is_some()
            && let Ok(path) = format!("{key}?{EXPIRES}").parse()
        {
            intent.to_mut().edits.push(Edit::Remove { path }.into());
        }
    }
    intent
}

/// Adds the deadlines that a write sets or clears through the attribute. `head` already includes the write.
pub(super) fn follow_attributes(head: &Head, ordered: &mut Ordered) {
    let mut deadlines = Vec::new();
    for change in &ordered.changes {
        let is_of_maps = change
            .path
            .step_texts()
            .next()
            .is_none_or(|top| top == MAPS);
        let Some(node) = is_of_maps.then(|| head.bag.node_by_id(change.id)).flatten() else {
            continue;
        };
        let written = change
            .attributes
            .iter()
            .find(|own| own.name.as_str() == EXPIRES);
        if let Some(written) = written.filter(|_| node.depth() == KEY_DEPTH) {
            let deadline = deadline_of(head, node);
            if deadline.is_some() || matches!(written.old, Some(Value::Timestamp(_))) {
                deadlines.push((node.id(), deadline));
            }
        } else if !matches!(change.kind, ChangeKind::Attributes | ChangeKind::Sort) {
            let missing = missing_deadlines(head, node).into_iter();
            deadlines.extend(missing.map(|(id, deadline)| (id, Some(deadline))));
        }
    }
    // A plain set keeps the attribute, and so the deadline.
    (ordered.deadlines)
        .retain(|(id, deadline)| deadline.is_some() || !has_attribute(&head.bag, *id));
    ordered.deadlines.splice(..0, deadlines);
}

pub(crate) fn has_attribute(tree: &Tree, key: NodeId) -> bool {
    tree.node_by_id(key).and_then(expires_ms).is_some()
}

/// Returns the deadlines of the keys that have only the attribute. `top` is the root, or a bag node at or below `maps`.
pub(crate) fn missing_deadlines(head: &Head, top: BagNode<'_>) -> Vec<(NodeId, Deadline)> {
    let below = |bag| missing_deadlines(head, bag);
    match top.depth() {
        0 => top.child(MAPS).map_or_default(below),
        1..KEY_DEPTH => top.children().flat_map(below).collect(),
        _ => {
            let deadline =
                deadline_of(head, top).filter(|_| head.deadlines.get(top.id()).is_none());
            Vec::from_iter(deadline.map(|deadline| (top.id(), deadline)))
        }
    }
}

fn deadline_of(head: &Head, key: BagNode<'_>) -> Option<Deadline> {
    let wall_ms = expires_ms(key)?;
    let ms = wall_ms.saturating_sub(head.deadlines.now.wall_ms);
    Some(Deadline {
        wall_ms,
        ttl: Ttl { ms, is_held: false },
        is_guessed: false,
    })
}
