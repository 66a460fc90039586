//! Carries overruled edits from an old replica into a history that lacks them.

use dhlrs_bag::{Attributes, Content, Value};
use dhlrs_feed::{Cell, EventDot, HomePath, OrderKey, Payload, TreeOp};
use dhlrs_policy::Policies;

use crate::MissingWrite;
use crate::records::overruled::Overruled;
use crate::tree::world::World;

/// Returns the writes that restore each removed record with an edit that `is_shared` denies. They become drafts.
pub(crate) fn unshared_records(
    head: &World,
    policies: &Policies,
    is_shared: impl Fn(&EventDot) -> bool,
) -> Vec<MissingWrite> {
    let mut writes = Vec::new();
    let records = head.open_records();
    for entry in records.filter_map(|open| open.entry(head, policies)) {
        let mut ranks = entry.values.iter().map(|(rank, _)| *rank);
        if let Some(edit) = ranks.rfind(|rank| {
            entry.editors.contains_key(&rank.dot().feed.author) && !is_shared(&rank.dot())
        }) {
            writes.extend(ops_of(&entry).into_iter().map(|op| MissingWrite {
                origin: edit.into(),
                payload: Payload::Tree(op),
                is_safe: false,
            }));
        }
    }
    writes
}

/// Siblings with equal order keys keep the order of their Creates.
fn ops_of(Overruled { home, record, .. }: &Overruled) -> Vec<TreeOp> {
    let mut ops = Vec::new();
    let mut create = |node: &HomePath, value: Option<&Value>, attributes: &Attributes| {
        ops.push(TreeOp::Create {
            node: node.clone(),
            order: OrderKey::default(),
        });
        let cells = attributes
            .iter()
            .map(|(name, value)| (Cell::Attribute(name.clone()), value));
        let cells = cells.chain(value.map(|value| (Cell::Scalar, value)));
        ops.extend(cells.map(|(cell, value)| TreeOp::Write {
            node: node.clone(),
            cell,
            value: value.clone(),
        }));
    };
    match &record.content {
        Content::Value(value) => create(home, Some(value), &record.attributes),
        Content::Branch(branch) => {
            create(home, None, &record.attributes);
            let mut way = vec![home.clone()];
            for row in branch.rows() {
                way.truncate(usize::from(row.depth) + 1);
                if let Some(Ok(node)) = way.last().map(|bag| bag.child(row.label.clone(), 0)) {
                    create(&node, row.value.as_ref(), &row.attributes);
                    way.push(node);
                }
            }
        }
    }
    ops
}
