//! Order: the second step. It judges edits against head, one intent at a time.
//!
//! The result leaves nothing to decide: paths and positions have become node ids. `dhlrs-bag` judges what a single edit may
//! do, and its precondition. This module adds the order of several edits, their limits, and the texts of refusals.

use std::collections::BTreeSet;

use dhlrs_bag::{
    Bag, Branch, Change, Edit, EditError, EditErrorKind, GuardedEdit, NodeId, Op, Precondition,
};
use dhlrs_codec as codec;
use dhlrs_path::Path;
use dhlrs_resolver::Bindings;
use dhlrs_wire::{FIRST_SKIPPED_MAX, Refusal, RefusalKind};

use crate::durable::lost::{Lost, join};
use crate::durable::record::RECORD_BYTES_MAX;
use crate::serving::resolve::bound::Bound;

/// The most bytes of encoded ops from one intent. The rest of the record is for the answer and the envelope.
const OPS_BYTES_MAX: usize = RECORD_BYTES_MAX - (64 << 10);

/// The result of ordering the edits of an intent.
#[derive(Debug, Default)]
pub(crate) struct Ordered {
    pub(crate) ops: Vec<Op>,
    ops_bytes: usize,
    pub(crate) changes: Vec<Change>,
    pub(crate) lost: Lost,
    /// Bound nodes that the edits have materialised: no binding covers them any more.
    pub(crate) materialised: Vec<NodeId>,
    /// Paths of bound nodes that are not stored, whose cached values are to be forgotten.
    pub(crate) resets: Vec<Path<'static>>,
    pub(crate) skipped: u64,
    pub(crate) first_skipped: Vec<Refusal>,
}

/// The place of the refused edit in its intent. `None`: the intent has only one edit.
fn place_in(edits: &[GuardedEdit], place: usize) -> Option<usize> {
    (edits.len() > 1).then_some(place)
}

impl Ordered {
    /// Refuses ops that do not fit the record, before they are applied. Some edits become far larger ops: a sort names every
    /// child, and a path with missing bags becomes one op for each.
    fn make_room(
        &mut self,
        edits: &[GuardedEdit],
        edit: &GuardedEdit,
        ops: Vec<Op>,
    ) -> Result<Vec<Op>, Refusal> {
        let grows = matches!(edit.edit, Edit::Sort { .. } | Edit::Materialise { .. });
        if edits.len() == 1 && !grows {
            return Ok(ops);
        }
        let room = OPS_BYTES_MAX.saturating_sub(self.ops_bytes);
        match codec::encode(&ops, room) {
            Ok(bytes) => {
                self.ops_bytes += bytes.len();
                Ok(ops)
            }
            Err(_) => Err(Refusal::new(
                RefusalKind::TooLarge,
                format!("write too large: limit {OPS_BYTES_MAX} bytes of log"),
            )),
        }
    }

    /// Judges a merge whose rows may be refused one by one.
    fn merge(
        &mut self,
        bag: &Bag,
        bound: Bound<'_>,
        edit: &GuardedEdit,
        path: &Path<'static>,
        branch: &Branch,
    ) -> Result<Vec<Op>, Refusal> {
        bound.check_bag(bag, path)?;
        let free = bound.free_rows(bag, path, branch);
        let kept = free.as_ref().map_or(branch, |(kept, _)| kept);
        let merged = bag.order_merge(path, kept);
        let merged = merged.map_err(|error| refusal(edit, &error))?;
        let refusals = merged.first_skipped.iter();
        let refusals = refusals.map(|error| refusal(edit, error)).collect();
        self.skip(merged.skipped, refusals);
        if let Some((kept, refusals)) = free {
            self.skip((branch.len() - kept.len()) as u64, refusals);
        }
        Ok(merged.ops)
    }

    fn skip(&mut self, nodes: u64, refusals: Vec<Refusal>) {
        self.skipped += nodes;
        let room = FIRST_SKIPPED_MAX.saturating_sub(self.first_skipped.len());
        self.first_skipped.extend(refusals.into_iter().take(room));
    }
}

/// The position of an edit in its intent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stands {
    /// Whether parts of the edit may be applied alone.
    pub(crate) may_part: bool,
    /// Whether no later edit is judged on the result of this one.
    pub(crate) is_last: bool,
}

/// The state that edits are judged on and applied to. In an owned store it is the tree itself, in a replicated one a fork of
/// the tree.
pub(crate) trait Ground {
    /// The tree after the edits so far.
    fn bag(&self) -> &Bag;

    /// Shows the edit whose ops are taken next.
    fn prepare(&mut self, _edit: &Edit, _ops: &[Op]) -> Result<(), Refusal> {
        Ok(())
    }

    /// Applies the ops of one edit.
    fn take(
        &mut self,
        ops: &[Op],
        stands: Stands,
        revision: u64,
        lost: &mut Lost,
    ) -> Result<Vec<Change>, Refusal>;

    /// Undoes all edits.
    fn take_back(&mut self);

    /// Whether new bag nodes already have their final ids.
    fn is_final(&self) -> bool;
}

/// Judges and applies edits one after the other, each on the result of those before it. All have the revision `revision`. If
/// an atomic intent is refused, `ground` is as it was before.
///
/// Each edit is judged on the result of the one before, so judging and applying go together. The ids of materialised nodes
/// join `own`, unless the intent is refused.
pub(crate) fn order(
    ground: &mut impl Ground,
    own: &mut BTreeSet<NodeId>,
    bindings: &Bindings,
    edits: &[GuardedEdit],
    atomic: bool,
    revision: u64,
) -> Result<Ordered, Refusal> {
    let mut ordered = Ordered::default();
    for (place, edit) in edits.iter().enumerate() {
        let bag = ground.bag();
        let bound = Bound { bindings, own };
        // A part of a sort leaves the order of the children incomplete, and does no other harm. A sort that has other edits
        // beside it stays whole.
        let mut may_part = edits.len() == 1 && matches!(edit.edit, Edit::Sort { .. });
        let judged = match &edit.edit {
            // Each row of such a merge can be refused by itself.
            Edit::Merge { path, branch } if !atomic && edit.precondition.is_none() => {
                may_part = true;
                ordered.merge(bag, bound, edit, path, branch)
            }
            Edit::Invalidate { path } if bound.of_missing_alone(bag, path) => {
                ordered.resets.push(path.clone());
                Ok(Vec::new())
            }
            _ => (bound.check(bag, &edit.edit)).and_then(|()| {
                let judged = bag.order(edit);
                judged.map_err(|error| refusal(edit, &error))
            }),
        };
        let taken = judged
            .and_then(|ops| ordered.make_room(edits, edit, ops))
            .and_then(|ops| {
                let stands = Stands {
                    may_part,
                    is_last: place + 1 == edits.len(),
                };
                ground.prepare(&edit.edit, &ops)?;
                let changes = ground.take(&ops, stands, revision, &mut ordered.lost)?;
                Ok((ops, changes))
            })
            .map_err(|refusal| match place_in(edits, place) {
                Some(place) => {
                    let message = format!("edit {place}: {}", refusal.message());
                    Refusal::new(refusal.kind(), message)
                }
                None => refusal,
            });
        match taken {
            Ok((ops, changes)) => {
                if let Edit::Materialise { .. } = &edit.edit
                    && ground.is_final()
                {
                    let bound = Bound { bindings, own };
                    let materialised = bound.materialised(ground.bag(), &ops);
                    own.extend(&materialised);
                    ordered.materialised.extend(materialised);
                }
                join(&mut ordered.ops, ops);
                join(&mut ordered.changes, changes);
            }
            Err(refusal) if atomic => {
                ground.take_back();
                for id in &ordered.materialised {
                    own.remove(id);
                }
                return Err(refusal);
            }
            Err(refusal) => {
                let nodes = match &edit.edit {
                    Edit::Merge { branch, .. } => branch.len() as u64,
                    _ => 1,
                };
                ordered.skip(nodes, vec![refusal]);
            }
        }
    }
    Ok(ordered)
}

/// The refusal that the source of an edit gets for this error.
pub(crate) fn refusal_of(error: &EditError) -> Refusal {
    Refusal::new(kind_of(error), error)
}

fn kind_of(error: &EditError) -> RefusalKind {
    match error.kind() {
        EditErrorKind::Missing => RefusalKind::Missing,
        EditErrorKind::Exists => RefusalKind::Exists,
        EditErrorKind::Cycle => RefusalKind::Cycle,
        EditErrorKind::PreconditionFailed => RefusalKind::PreconditionFailed,
        EditErrorKind::ThroughScalar => RefusalKind::ThroughScalar,
        EditErrorKind::BadPosition => RefusalKind::BadPosition,
        EditErrorKind::ResolverGuard => RefusalKind::ResolverGuard,
        EditErrorKind::UnderOverlay => RefusalKind::UnderOverlay,
        EditErrorKind::TooLarge | EditErrorKind::TooDeep | EditErrorKind::TooManyAttributes => {
            RefusalKind::TooLarge
        }
        _ => RefusalKind::Invalid,
    }
}

/// The refusal that the source of an edit gets for this error, with a hint about the precondition.
fn refusal(edit: &GuardedEdit, error: &EditError) -> Refusal {
    let kind = kind_of(error);
    let hint = match (kind, &edit.precondition) {
        (RefusalKind::PreconditionFailed, Some(precondition)) => match precondition {
            Precondition::Missing => ": the node is there".to_owned(),
            Precondition::Present => ": the node is missing".to_owned(),
            Precondition::Revision(revision) => {
                format!(": the node has changed since revision {revision}, or is missing")
            }
        },
        _ => String::new(),
    };
    Refusal::new(kind, format!("{error}{hint}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_does_not_fit_a_record_is_refused_before_it_is_applied() {
        let mut bag = Bag::new();
        let edit = |path: &str| GuardedEdit::from(Edit::set(path.parse().unwrap(), 1));
        let edits = [edit("a"), edit("b.c.d")];
        let mut ordered = Ordered {
            ops_bytes: OPS_BYTES_MAX - 60,
            ..Ordered::default()
        };
        let ops = bag.order(&edits[0]).unwrap();
        let ops = ordered.make_room(&edits, &edits[0], ops).unwrap();
        bag.apply(&ops, 1);
        let ops = bag.order(&edits[1]).unwrap();
        let refused = ordered.make_room(&edits, &edits[1], ops).unwrap_err();
        assert_eq!(refused.kind(), RefusalKind::TooLarge);
        assert!(bag.get("b").is_none());
    }
}
