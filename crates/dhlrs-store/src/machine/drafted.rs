//! A preview of the drafts of a replica. The preview needs no write permission, so it also works on a revoked replica.

use dhlrs_bag::{Bag, BranchBuilder, Content, Edit};
use dhlrs_feed::{Cell, TreeOp};
use dhlrs_path::Path;
use dhlrs_reducer::Reducer;

use crate::kinds::replicated::drafts::returned::op_of;
use crate::kinds::replicated::queries::event_row::path_of;
use crate::machine::Store;

impl Store {
    /// Returns a fork of the tree with the values, attributes and removals of the drafts. Moves, renames and the shares
    /// of merged values are left out. Costs O(events of drafts).
    #[must_use]
    pub fn drafted_tree(&self) -> Bag {
        let present = &self.state.head.bag;
        let mut drafted = Bag::from(present.snapshot());
        let mut events = Vec::from_iter(self.own_draft_events());
        events.sort_by_key(|event| (event.stamp, event.dot));
        for op in events.into_iter().filter_map(op_of).flat_map(TreeOp::parts) {
            if Reducer::as_share(op.node()).is_none()
                && let Ok(path) = path_of(present, op.node()).parse()
                && let Some(edit) = edit_of(&drafted, &op, path)
            {
                // A draft can remove a bag node that is gone already.
                _ = drafted.edit(edit);
            }
        }
        drafted
    }
}

fn edit_of(drafted: &Bag, op: &TreeOp, path: Path<'static>) -> Option<Edit> {
    let set = |path, content: Content| Edit::Set {
        path,
        content: Some(content),
        attributes: None,
        position: None,
        overwrite: true,
    };
    Some(match op {
        TreeOp::Create { .. } if drafted.node(&path).is_some() => return None,
        TreeOp::Create { .. } | TreeOp::Clear { .. } | TreeOp::Record { .. } => {
            set(path, BranchBuilder::new().finish().into())
        }
        TreeOp::Write { cell, value, .. } => match cell {
            Cell::Scalar => set(path, value.clone().into()),
            Cell::Attribute(name) => Edit::SetAttributes {
                path,
                attributes: [(name.clone(), value.clone())].into_iter().collect(),
            },
        },
        TreeOp::Remove { .. } => Edit::Remove { path },
        TreeOp::Move { .. } | TreeOp::Rename { .. } | TreeOp::Reorder { .. } => return None,
    })
}
