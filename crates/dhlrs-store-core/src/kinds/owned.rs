//! The owned store kind: one process validates every write against the tree itself.

use dhlrs_bag::{Bag, Change, Edit, Op, Snapshot};
use dhlrs_trigger::Lost;
use dhlrs_wire::{Extra, Intent, ReadTree, Refusal, RefusalCause, RefusalKind, views};

use crate::port::{Output, Outputs};
use crate::request::{KindRequest, RequestId};
use crate::state::State;
use crate::state::head::Head;
use crate::write::apply::Decided;
use crate::write::expiry::Expiring;
use crate::write::order::{Edits, Ground, Ordered, Stands, order as order_on};
use crate::write::size_limit::Room;

/// The tree of an owned store.
#[derive(Debug)]
struct OwnedTree<'a> {
    bag: &'a mut Bag,
    before: Option<Snapshot>,
    expiring: Expiring<'a>,
}

impl<'a> OwnedTree<'a> {
    fn new(bag: &'a mut Bag, edits: Edits<'_>, expiring: Expiring<'a>) -> Self {
        let parts = edits.len() + Extra::ttls(edits.extras).count();
        // A single edit is refused before anything is applied, so there is nothing to undo.
        let before = (edits.atomic && parts > 1).then(|| bag.snapshot());
        Self {
            bag,
            before,
            expiring,
        }
    }
}

impl Ground for OwnedTree<'_> {
    fn bag(&self) -> &Bag {
        self.bag
    }

    fn adds_to_floats(&self) -> bool {
        true
    }

    fn prepare(&mut self, edit: &Edit, _: &[Op]) -> Result<(), Refusal> {
        self.expiring.record_edit(self.bag, edit);
        Ok(())
    }

    fn take(
        &mut self,
        ops: &[Op],
        stands: Stands<'_>,
        revision: u64,
        lost: &mut Lost,
    ) -> Result<Vec<Change>, Refusal> {
        Ok(if stands.is_last {
            lost.apply_last(self.bag, ops, revision)
        } else {
            lost.apply(self.bag, ops, revision)
        })
    }

    fn take_back(&mut self) {
        if let Some(before) = self.before.take() {
            *self.bag = Bag::from(before);
        }
    }

    fn is_final(&self) -> bool {
        true
    }
}

pub fn order(
    state: &mut State,
    intent: &Intent,
    revision: u64,
    room: Room,
) -> Result<(Ordered, Decided), Refusal> {
    if !intent.emitted.is_empty() {
        // This refusal consumes the intent's session counter. `Unsupported` would tell the caller that the counter was
        // not consumed.
        let refusal = not_replicated("events");
        let invalid = Refusal::new(RefusalKind::Invalid, refusal.message());
        return Err(invalid.with_cause(refusal.specific_cause()));
    }
    let Head {
        bag,
        materialised,
        deadlines,
        ..
    } = &mut state.head;
    let bindings = &state.config.bindings;
    let edits = Edits::of(intent);
    let mut tree = OwnedTree::new(bag, edits, Expiring::new(deadlines, edits)?);
    let mut ordered = order_on(&mut tree, materialised, bindings, edits, revision, room)?;
    ordered.deadlines = tree.expiring.finish(tree.bag).inspect_err(|_| {
        tree.take_back();
        for id in &ordered.materialised {
            materialised.remove(id);
        }
    })?;
    let ops = std::mem::take(&mut ordered.ops);
    Ok((ordered, Decided::Ops(ops)))
}

/// Refuses requests for feeds, history and the like: an owned store has no events.
pub fn ask(state: &mut State, id: RequestId, request: &KindRequest, out: &mut Outputs) {
    let refusal = match request {
        KindRequest::CompactionCheckpoint { mark, .. } => {
            let result = Err(no_checkpoint(*mark));
            return out.push(Output::Answer { id, result });
        }
        KindRequest::Control(_) => Refusal::no_root(),
        KindRequest::Feeds { .. } => not_replicated("feeds"),
        KindRequest::Drafts(_) => not_replicated("drafts"),
        KindRequest::Read(read) if let ReadTree::Reduced(name) = &read.tree => {
            not_replicated(views::subject(name).unwrap_or("custom events"))
        }
        KindRequest::Read(_) => not_replicated("earlier trees to read"),
        KindRequest::History(_)
        | KindRequest::Attributions(_)
        | KindRequest::SignedAttributions(_) => not_replicated("history of events"),
    };
    if state.takes_more(id, out) {
        state.commit_groups.answer(id, Err(refusal));
    }
}

/// Returns the refusal for a request for `what`, a feature of replicated stores only.
pub fn not_replicated(what: &str) -> Refusal {
    Refusal::new(
        RefusalKind::Unsupported,
        format!(
            "the store is not replicated, so it has no {what}: export it into a replicated store"
        ),
    )
    .with_cause(RefusalCause::NotReplicated)
}

/// Returns the refusal of a request for the checkpoint of a compaction point that this process does not have.
pub fn no_checkpoint(mark: u64) -> Refusal {
    let message = format!(
        "this node has no checkpoint for the requested compaction point (control record {mark})"
    );
    Refusal::new(RefusalKind::Missing, message)
}
