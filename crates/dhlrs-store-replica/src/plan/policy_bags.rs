//! A merge policy applies only to values, so a caller may not create a bag at its path.

use dhlrs_bag::{Bag, BagNode, Content, Op};
use dhlrs_policy::PolicyBindings;
use dhlrs_wire::{Refusal, RefusalKind};

/// Refuses ops that create a bag at a path that a policy names. A bag that is there already may change.
pub(crate) fn check_new_bags(bag: &Bag, ops: &[Op]) -> Result<(), Refusal> {
    if !ops.iter().any(may_place_bag) {
        return Ok(());
    }
    let bindings = PolicyBindings::of_root(bag.root().attributes());
    let named = bindings
        .iter()
        .filter(|(pattern, policy)| PolicyBindings::passes_over_bags(pattern, policy));
    let named = Vec::from_iter(named);
    if named.is_empty() {
        return Ok(());
    }
    let mut after = bag.clone();
    for change in after.apply(ops, bag.revision()) {
        let is_near = named
            .iter()
            .any(|(pattern, _)| pattern.intersects_subtree(&change.path));
        let Some(top) = after.node_by_id(change.id).filter(|_| is_near) else {
            continue;
        };
        let nodes = std::iter::once(top).chain(top.stored_walk().map(|visited| visited.node));
        for path in nodes.filter(BagNode::is_bag).map(|node| node.path()) {
            let binding = named
                .iter()
                .find(|(pattern, _)| pattern.matches_path(&path));
            if let Some((pattern, policy)) = binding
                && bindings.policy_at(&path) == Some(policy)
                && !bag.stored_node(&path).is_some_and(|old| old.is_bag())
            {
                let message = format!(
                    "the policy `{policy}` of {pattern} merges only values, and {path} would be a bag: write one value, or \
                     bind the policy to the fields, as in {pattern}.FIELD"
                );
                return Err(Refusal::new(RefusalKind::Invalid, message));
            }
        }
    }
    Ok(())
}

fn may_place_bag(op: &Op) -> bool {
    match op {
        Op::Insert { content, .. } => matches!(content, Content::Branch(_)),
        Op::Write { content, .. } => content
            .as_ref()
            .is_some_and(|placed| matches!(placed.content, Content::Branch(_))),
        Op::Move { .. } | Op::Rename { .. } => true,
        Op::Remove { .. } | Op::Sort { .. } | Op::Invalidate { .. } => false,
    }
}
