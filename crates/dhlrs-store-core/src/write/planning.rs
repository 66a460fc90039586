//! Planning: the first half of *order*. It turns the documents and list positions of an intent into plain edits of head.

use std::borrow::Cow;

use dhlrs_bag::document::{Action, Document};
use dhlrs_bag::{Edit, GuardedEdit, NodeId, Precondition, marks};
use dhlrs_document::{Context, Plan, PlanError, check_edit, plan};
use dhlrs_path::Path;
use dhlrs_wire::{Extra, Intent, Refusal};

use crate::state::head::Head;
use crate::write::expiry::ReadPaths;
use crate::write::first_copy;
use crate::write::order::{Edits, Ordered};

/// An intent with plain edits, and the way back to the steps of its caller.
#[derive(Debug)]
pub struct Planned<'a> {
    pub intent: Cow<'a, Intent>,
    /// The index of the caller's step for each edit and add. Empty: the intent is the caller's own.
    steps: Vec<usize>,
    /// Whether the caller has sent more than one step, so that a refusal names one.
    has_several: bool,
    /// The inserted or moved item, or else the number of the last add.
    subject: Option<Path<'static>>,
    /// The bag nodes whose TTL ends, although no edit replaces them.
    cleared: Vec<NodeId>,
    skipped: Vec<PlanError>,
    skipped_below: u64,
    /// The first value in which the first copy of a forward differs from head.
    difference: Option<Refusal>,
}

impl<'a> Planned<'a> {
    pub fn new(head: &Head, given: &'a Intent, context: &Context<'_>) -> Result<Self, Refusal> {
        if let Some((rest, difference)) = first_copy::lacking(given, &head.bag) {
            let planned = Planned::new(head, &rest, context)?;
            return Ok(Self {
                intent: Cow::Owned(planned.intent.into_owned()),
                steps: planned.steps,
                has_several: planned.has_several,
                subject: planned.subject,
                cleared: planned.cleared,
                skipped: planned.skipped,
                skipped_below: planned.skipped_below,
                difference,
            });
        }
        let mut edits = Cow::Borrowed(&given.edits[..]);
        for (path, amount) in Extra::adds(&given.extras) {
            let add = Edit::document(path.clone(), Action::Add(amount.clone()));
            edits.to_mut().push(add.into());
        }
        // An item of a list of scalars needs a bag node for its TTL. Any step on its path gives it one.
        for (path, _) in Extra::ttls(&given.extras) {
            if given.edits.is_empty() && marks::scalar_at(&head.bag, path).is_some() {
                edits.to_mut().push(check_edit(path, Precondition::Present));
            }
        }
        let has_several = Edits::of(given).len() > 1;
        let mut plan =
            plan(&head.bag, &edits, context).map_err(|error| refusal(error, has_several))?;
        let is_given = |(_, edit): &(usize, Cow<'_, GuardedEdit>)| matches!(edit, Cow::Borrowed(_));
        let mut planned = Self {
            intent: Cow::Borrowed(given),
            steps: Vec::new(),
            has_several,
            subject: plan
                .adds
                .last()
                .map(|(_, path, _)| path.clone())
                .or(plan.item.take()),
            cleared: Vec::from_iter(plan.cleared.iter().filter_map(|(path, id)| {
                ReadPaths::of(Edits::of(given))
                    .clears_deadline(path)
                    .then_some(*id)
            })),
            skipped: std::mem::take(&mut plan.skipped),
            skipped_below: plan.skipped_below,
            difference: None,
        };
        if plan.edits.len() != given.edits.len()
            || !plan.adds.is_empty()
            || !plan.whole.is_empty()
            || !plan.repositioned.is_empty()
            || !plan.edits.iter().all(is_given)
        {
            let adds = plan.adds.iter().map(|(step, ..)| *step);
            planned.steps = plan
                .edits
                .iter()
                .map(|(step, _)| *step)
                .chain(adds)
                .collect();
            planned.intent = Cow::Owned(intent_of(head, given, plan));
        }
        Ok(planned)
    }

    /// Gives the refusal of a planned edit the index of the caller's step.
    pub fn renumber(&self, refusal: Refusal) -> Refusal {
        let edit = refusal.edit().or((self.steps.len() == 1).then_some(0));
        match edit.and_then(|edit| self.steps.get(edit)) {
            Some(step) if self.has_several => refusal.without_edit().of_edit(*step),
            Some(_) => refusal.without_edit(),
            None => refusal,
        }
    }

    /// Adds the results of planning to those of validation.
    pub fn finish(mut self, ordered: &mut Ordered) {
        let later = std::mem::take(&mut ordered.first_skipped).into_iter();
        let later = Vec::from_iter(later.map(|refusal| self.renumber(refusal)));
        let count = self.skipped.len() as u64 + self.skipped_below;
        let skipped = self
            .skipped
            .drain(..)
            .map(|error| refusal(error, self.has_several));
        let mut refusals = Vec::from_iter(skipped.chain(later));
        refusals.sort_by_key(Refusal::edit);
        if let Some(difference) = self.difference.take() {
            ordered.skip(1, vec![difference]);
        }
        ordered.skip(count, refusals);
        if count > 0 {
            ordered.refused = vec![Path::ROOT];
        }
        ordered
            .deadlines
            .splice(..0, self.cleared.into_iter().map(|id| (id, None)));
        ordered.subject = self.subject;
    }
}

fn refusal(error: PlanError, names_step: bool) -> Refusal {
    let step = error.step;
    let refusal = Refusal::from(error);
    if names_step {
        refusal.of_edit(step)
    } else {
        refusal
    }
}

fn intent_of(head: &Head, given: &Intent, plan: Plan<'_>) -> Intent {
    let placed = |given: &Path<'static>| {
        let found = plan.repositioned.iter().rfind(|(own, _)| own == given);
        found.map_or(given, |(_, placed)| placed).clone()
    };
    let options = given.extras.iter().filter_map(|extra| match extra {
        Extra::Add { .. } => None,
        Extra::Expire { path, ttl } => Some(Extra::Expire {
            path: placed(path),
            ttl: *ttl,
        }),
        other => Some(other.clone()),
    });
    // The planner has read these bag nodes, like a caller that guards its update.
    let revision = head.revision_at(head.revision).into();
    let read = plan
        .updated
        .into_iter()
        .map(|path| Extra::Unchanged { path, revision });
    let adds = plan
        .adds
        .into_iter()
        .map(|(_, path, amount)| Extra::Add { path, amount });
    // The unchanged fields of a saved form or file must not undo the edits of other replicas.
    let is_bulk = given
        .edits
        .iter()
        .any(|own| writes_several_values(&own.edit));
    Intent {
        msg_id: given.msg_id,
        edits: plan
            .edits
            .into_iter()
            .map(|(_, edit)| edit.into_owned())
            .collect(),
        atomic: given.atomic,
        incarnation: given.incarnation,
        reason: given.reason.clone(),
        stamp: given.stamp,
        cause: given.cause.clone(),
        emitted: given.emitted.clone(),
        extras: options
            .chain(read)
            .chain(adds)
            .chain(is_bulk.then_some(Extra::Literal))
            .chain(plan.whole.into_iter().map(Extra::Whole))
            .collect(),
    }
}

fn writes_several_values(edit: &Edit) -> bool {
    let Edit::Document { action, .. } = edit else {
        return false;
    };
    match &**action {
        Action::Patch(patch) => {
            patch.has(|part| matches!(part, Document::Object(fields) if fields.len() > 1))
        }
        Action::Import(_) => true,
        _ => false,
    }
}
