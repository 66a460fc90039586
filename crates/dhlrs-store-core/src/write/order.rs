//! Order: the second step. It validates edits against head, one intent at a time.
//!
//! The result leaves nothing to decide: paths and positions have become node ids. `dhlrs-bag` validates each single edit and
//! its precondition. This module adds the order of several edits, their limits, and the texts of refusals.

use std::borrow::Cow;
use std::collections::BTreeSet;

use dhlrs_bag::{
    Bag, Branch, Change, Edit, EditError, EditErrorKind, GuardedEdit, NodeId, Op, Precondition,
    Value,
};
use dhlrs_path::Path;
use dhlrs_policy::{PolicyError, PolicyErrorKind};
use dhlrs_resolver::{Bindings, Bound, BoundWrite};
use dhlrs_trigger::Lost;
use dhlrs_wire::{Extra, FIRST_SKIPPED_MAX, Intent, Note, Refusal, RefusalCause, RefusalKind};

use crate::durable::deadline::Deadline;
use crate::edits::messages::written_path;
use crate::edits::placement::is_needless;
use crate::write::size_limit::Room;

/// The maximum number of bytes that one more id adds to an encoded list.
const ID_BYTES_MAX: usize = 20;

/// The result of ordering the edits of an intent.
#[derive(Debug, Default)]
pub struct Ordered {
    pub ops: Vec<Op>,
    pub changes: Vec<Change>,
    /// In a batch, the length of `changes` after each edit.
    pub(crate) change_ends: Vec<usize>,
    pub lost: Lost,
    /// Resolver-bound nodes that the edits have materialised: no binding covers them any more.
    pub materialised: Vec<NodeId>,
    /// The maximum number of bytes that the ids of the materialised nodes take in the record.
    pub materialised_bytes: usize,
    /// Paths of unstored, resolver-bound nodes whose cached values must be discarded.
    pub resets: Vec<Path<'static>>,
    /// The deadlines that the intent sets or clears.
    pub deadlines: Vec<(NodeId, Option<Deadline>)>,
    pub skipped: u64,
    pub(crate) first_skipped: Vec<Refusal>,
    /// The paths at and below which a batch has skipped edits.
    pub refused: Vec<Path<'static>>,
    pub notes: Vec<Note>,
    /// Whether a replica has saved the write as a draft.
    pub is_drafted: bool,
    /// The number of edits and counter additions of the intent.
    pub parts: usize,
    /// The inserted or moved item, or the number of the last add.
    pub(crate) subject: Option<Path<'static>>,
}

/// The edits of an intent, and the counter additions that follow them.
#[derive(Clone, Copy, Debug)]
pub struct Edits<'a> {
    pub edits: &'a [GuardedEdit],
    pub extras: &'a [Extra],
    pub atomic: bool,
    /// Whether a forward has sent the edits, so that its placements are lazy.
    pub is_forwarded: bool,
}

impl<'a> Edits<'a> {
    pub fn of(intent: &'a Intent) -> Self {
        Self {
            edits: &intent.edits,
            extras: &intent.extras,
            atomic: intent.atomic,
            is_forwarded: intent.origin() == dhlrs_wire::WriteOrigin::Forward,
        }
    }

    pub fn len(self) -> usize {
        self.edits.len() + Extra::adds(self.extras).count()
    }

    fn parts(self) -> impl Iterator<Item = Part<'a>> {
        let adds = Extra::adds(self.extras).map(|(path, amount)| Part::Add(path, amount));
        self.edits.iter().map(Part::Edit).chain(adds)
    }
}

#[derive(Clone, Copy)]
enum Part<'a> {
    Edit(&'a GuardedEdit),
    Add(&'a Path<'static>, &'a Value),
}

impl<'a> Part<'a> {
    /// Returns the edit to validate. An addition becomes a set operation that writes the sum.
    fn edit(self, ground: &impl Ground) -> Result<Cow<'a, GuardedEdit>, Refusal> {
        let bag = ground.bag();
        let (path, amount) = match self {
            Self::Edit(edit) => return Ok(Cow::Borrowed(edit)),
            Self::Add(path, amount) => (path, amount),
        };
        let refuse = |why: &dyn std::fmt::Display| {
            let name = if path.is_root() {
                "the root"
            } else {
                path.as_str()
            };
            Refusal::new(RefusalKind::Invalid, format!("cannot add to {name}: {why}"))
        };
        if path.query().is_some() {
            return Err(refuse(&"an attribute is not a counter"));
        }
        let present = bag.stored_node(path).map(|node| node.stored_value());
        let present = present.map(|value| value.ok_or_else(|| refuse(&"it is a bag")));
        let present = present.transpose()?;
        let sum = match present {
            Some(Value::Float(float)) if ground.adds_to_floats() => {
                dhlrs_policy::added_to_float(*float, amount)
            }
            _ => dhlrs_policy::added(present, amount),
        };
        let sum = sum.map_err(|error| refuse(&error).with_cause(cause_of_add(&error)))?;
        Ok(Cow::Owned(Edit::set(path.clone(), sum).into()))
    }
}

impl Ordered {
    /// Returns the ops of one edit, and whether they may be applied in separate parts.
    fn validate(
        &mut self,
        bag: &Bag,
        bound: Bound<'_>,
        edit: &GuardedEdit,
        atomic: bool,
    ) -> Result<(Vec<Op>, bool), Refusal> {
        match &edit.edit {
            // Each row of such a merge can be refused individually.
            Edit::Merge { path, branch } if !atomic && edit.precondition.is_none() => {
                Ok((self.merge(bag, bound, edit, path, branch)?, true))
            }
            Edit::Invalidate { path } if bound.of_missing_alone(bag, path) => {
                self.resets.push(path.clone());
                Ok((Vec::new(), false))
            }
            other => {
                bound.check(bag, other).map_err(bound_refusal)?;
                let ops = bag.order(edit).map_err(|error| refusal(edit, &error))?;
                // A partly applied sort leaves the children partly ordered, and does no other harm. A sort that is
                // combined with other edits is never split.
                Ok((ops, self.parts == 1 && matches!(other, Edit::Sort { .. })))
            }
        }
    }

    /// Refuses the ops of an edit unless they fit the record. Some edits become far larger ops: a sort lists every
    /// child, and a path with missing bags becomes one op per missing bag.
    fn make_room(
        &mut self,
        room: &mut Room,
        ground: &impl Ground,
        bound: Bound<'_>,
        edit: &Edit,
        ops: &[Op],
    ) -> Result<(), Refusal> {
        // Even if the ops are not logged, the limit still bounds the work of many edits.
        if self.parts > 1 || (room.is_logged && ground.is_final()) {
            room.take(ops)?;
        }
        if let Edit::Materialise { path } = edit {
            let mut after = ground.bag().clone();
            after.apply(ops, after.revision());
            let ids = match ground.is_final() {
                true => bound.materialised(&after, ops),
                false => bound.materialised_at(&after, path),
            };
            room.take_bytes(ids.len() * ID_BYTES_MAX)?;
            self.materialised_bytes += ids.len() * ID_BYTES_MAX;
        }
        Ok(())
    }

    /// Validates a merge whose rows may be refused one by one.
    fn merge(
        &mut self,
        bag: &Bag,
        bound: Bound<'_>,
        edit: &GuardedEdit,
        path: &Path<'static>,
        branch: &Branch,
    ) -> Result<Vec<Op>, Refusal> {
        bound.check_bag(bag, path).map_err(bound_refusal)?;
        let free = bound.free_rows(bag, path, branch);
        let kept = free.as_ref().map_or(branch, |(kept, _)| kept);
        let merged = bag.order_merge(path, kept);
        let merged = merged.map_err(|error| refusal(edit, &error))?;
        let refusals = merged.first_skipped.iter();
        let refusals = refusals.map(|error| refusal(edit, error)).collect();
        self.skip(merged.skipped, refusals);
        if let Some((kept, hidden)) = free {
            let refusals = hidden.into_iter().map(bound_refusal).collect();
            self.skip((branch.len() - kept.len()) as u64, refusals);
        }
        Ok(merged.ops)
    }

    /// Returns the changes of each edit of a batch.
    pub(super) fn changes_by_edit(&self) -> impl Iterator<Item = &[Change]> {
        let starts = std::iter::once(&0).chain(&self.change_ends);
        starts
            .zip(&self.change_ends)
            .map(|(start, end)| &self.changes[*start..*end])
    }

    /// Records the path of an edit that was skipped, whole or in part.
    pub(super) fn note_refused(&mut self, edit: &Edit) {
        let path = written_path(edit);
        if !self.refused.last().is_some_and(|top| path.starts_with(top)) {
            self.refused.push(path.into_owned());
        }
    }

    pub fn skip(&mut self, nodes: u64, refusals: Vec<Refusal>) {
        self.skipped += nodes;
        let room = FIRST_SKIPPED_MAX.saturating_sub(self.first_skipped.len());
        self.first_skipped.extend(refusals.into_iter().take(room));
    }
}

/// Appends `more`. The first list is reused without reserving extra capacity, because most writes have one edit.
fn join<T>(list: &mut Vec<T>, more: Vec<T>) {
    if list.is_empty() {
        *list = more;
    } else {
        list.extend(more);
    }
}

fn bound_refusal(error: BoundWrite) -> Refusal {
    let kind = match error {
        BoundWrite::Hidden(_) => RefusalKind::UnderOverlay,
        BoundWrite::Unresolved(_) => RefusalKind::PreconditionFailed,
    };
    Refusal::new(kind, error)
}

/// The position of an edit in its intent.
#[derive(Clone, Copy, Debug)]
pub struct Stands<'a> {
    /// The amount added, if the edit writes the result of an addition.
    pub adds: Option<&'a Value>,
    /// Whether parts of the edit may be applied separately.
    pub may_part: bool,
    /// Whether no later edit is validated against this edit's result.
    pub is_last: bool,
}

/// The state that edits are validated against and applied to: the tree itself in an owned store, and a fork of the tree
/// in a replicated store.
pub trait Ground {
    /// Returns the tree after the edits so far.
    fn bag(&self) -> &Bag;

    /// Whether an add accepts a float. Replicas add in different orders, and would round differently.
    fn adds_to_floats(&self) -> bool {
        false
    }

    /// Announces the edit whose ops are applied next.
    fn prepare(&mut self, _edit: &Edit, _ops: &[Op]) -> Result<(), Refusal> {
        Ok(())
    }

    /// Applies the ops of one edit.
    fn take(
        &mut self,
        ops: &[Op],
        stands: Stands<'_>,
        revision: u64,
        lost: &mut Lost,
    ) -> Result<Vec<Change>, Refusal>;

    /// Undoes all edits.
    fn take_back(&mut self);

    /// Whether new bag nodes already have their final ids.
    fn is_final(&self) -> bool;
}

/// Validates and applies edits in order, each against the result of the previous edits. All edits get the revision
/// `revision`. If an atomic intent is refused, `ground` is unchanged.
///
/// Each edit depends on the result of the previous edit, so validation and application are interleaved. The ids of
/// materialised nodes are added to `own`, unless the intent is refused.
pub fn order(
    ground: &mut impl Ground,
    own: &mut BTreeSet<NodeId>,
    bindings: &Bindings,
    edits: Edits<'_>,
    revision: u64,
    mut room: Room,
) -> Result<Ordered, Refusal> {
    let (parts, atomic) = (edits.len(), edits.atomic);
    let mut ordered = Ordered {
        parts,
        ..Ordered::default()
    };
    for (place, part) in edits.parts().enumerate() {
        if edits.is_forwarded
            && matches!(part, Part::Edit(edit) if is_needless(ground.bag(), &edit.edit))
        {
            ordered.change_ends.push(ordered.changes.len());
            continue;
        }
        let skipped = ordered.skipped;
        let taken = part.edit(ground).and_then(|edit| {
            let bound = Bound { bindings, own };
            let (ops, may_part) = ordered.validate(ground.bag(), bound, &edit, atomic)?;
            ordered.make_room(&mut room, ground, bound, &edit.edit, &ops)?;
            let mut stands = Stands {
                adds: None,
                may_part,
                is_last: place + 1 == parts,
            };
            match part {
                Part::Edit(edit) => ground.prepare(&edit.edit, &ops)?,
                Part::Add(_, amount) => stands.adds = Some(amount),
            }
            let changes = ground.take(&ops, stands, revision, &mut ordered.lost)?;
            Ok((ops, changes))
        });
        let taken = taken.map_err(|refusal| match parts {
            1 => refusal,
            _ => refusal.of_edit(place),
        });
        let edit = match part {
            Part::Edit(edit) => Some(&edit.edit),
            Part::Add(..) => None,
        };
        match taken {
            Ok((ops, changes)) => {
                if let Some(Edit::Materialise { .. }) = edit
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
                let nodes = match edit {
                    Some(Edit::Merge { branch, .. }) => branch.len() as u64,
                    _ => 1,
                };
                ordered.skip(nodes, vec![refusal]);
            }
        }
        if let Some(edit) = edit.filter(|_| ordered.skipped > skipped) {
            ordered.note_refused(edit);
        }
        if !atomic {
            ordered.change_ends.push(ordered.changes.len());
        }
    }
    Ok(ordered)
}

/// Returns the refusal that the source of an edit gets for this error.
pub fn refusal_of(error: &EditError) -> Refusal {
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

/// Returns the refusal that the source of an edit gets for this error, with a hint about the precondition.
fn refusal(edit: &GuardedEdit, error: &EditError) -> Refusal {
    let kind = kind_of(error);
    let hint = match (kind, &edit.precondition) {
        (RefusalKind::PreconditionFailed, Some(precondition)) => match precondition {
            Precondition::Missing => ": the node already exists".to_owned(),
            Precondition::Present => ": the node is missing".to_owned(),
            Precondition::Revision(revision) | Precondition::OwnRevision(revision) => {
                format!(": the node has changed since revision {revision}, or is missing")
            }
        },
        _ => String::new(),
    };
    Refusal::new(kind, format!("{error}{hint}"))
}

/// Returns the specific cause for which an add was refused, if it has one.
pub fn cause_of_add(error: &PolicyError) -> Option<RefusalCause> {
    match error.operand() {
        Some(Value::Float(_)) => Some(RefusalCause::AddToFloat),
        Some(Value::Text(_)) => Some(RefusalCause::AddToText),
        _ => (error.kind() == PolicyErrorKind::HasPolicy).then_some(RefusalCause::AddUnderPolicy),
    }
}
