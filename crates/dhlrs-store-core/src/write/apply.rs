//! Apply: turns the decision on an intent into its answer and its records.
//!
//! This step changes no state. It cannot fail, because the order step has made every decision. The module `commit`
//! processes the result.

use dhlrs_bag::document::Action;
use dhlrs_bag::{Change, ChangeKind, Changes, Edit, GuardedEdit, Meta, MsgId, NodeId, Op, Shown};
use dhlrs_feed::{Epoch, Payload, Run};
use dhlrs_path::Path;
use dhlrs_trigger::Lost;
use dhlrs_wire::{
    Answer, FIRST_SKIPPED_MAX, Intent, Refusal, RefusalKind, ReplacedBag, Reply, WriteOrigin,
    WriteOutcome,
};

use crate::durable::answer;
use crate::durable::record::{OwnChange, OwnWritten, Record, SessionAnswer};
use crate::durable::session::StoredKey;
use crate::request::Caller;
use crate::state::head::Head;
use crate::write::idempotency::Keyed;
use crate::write::order::Ordered;

/// The effect of an accepted write that changed stored data: tree operations, or a replica's events.
#[derive(Debug)]
pub enum Decided {
    Ops(Vec<Op>),
    Events {
        now_ms: u64,
        wrote: Wrote,
        /// The bags that the events replace by writing a diff.
        replaced: Vec<NodeId>,
        /// The transactions to write once the events are committed.
        later_removes: Vec<Vec<Payload>>,
    },
}

/// Local events that were written, with their records for the log.
#[derive(Debug, Default)]
pub struct Wrote {
    pub begins: Option<Epoch>,
    pub written: Vec<OwnWritten>,
    /// Event batches that had to be signed before these events. The batches are sent once they are on disk.
    pub runs: Vec<Run>,
}

/// A validated write request. Its changes are in the newest tree (head), but are not logged or published yet.
#[derive(Debug)]
pub struct Validated {
    pub result: Answer,
    /// Either the record of a change or, if nothing changed, the records of the materialised nodes and the answer.
    pub records: [Option<Record>; 2],
    pub keyed: Option<StoredKey>,
    pub deadlines: Option<Record>,
    /// The changes for subscribers. `None`: the intent had no effect.
    pub changes: Option<(Changes, Lost)>,
    /// The event batches that this replica signed for the write.
    pub runs: Vec<Run>,
    /// The transactions that a replica writes after a large removal, to remove its records whole.
    pub later_removes: Vec<Vec<Payload>>,
    /// Paths of unstored, resolver-bound nodes whose cached values must be discarded.
    pub resets: Vec<Path<'static>>,
}

impl Validated {
    /// Returns the result for an intent that was refused. If it has a `session`, the session keeps the refusal.
    pub fn refused(refusal: Refusal, session: Option<MsgId>) -> Self {
        // The intent was not validated, and the caller will send it again with the same counter.
        let session = session.filter(|_| refusal.kind() != RefusalKind::Unavailable);
        Self::without_effect(Err(refusal), session)
    }

    pub fn without_effect(result: Answer, session: Option<MsgId>) -> Self {
        Self {
            keyed: None,
            deadlines: None,
            records: [None, kept(session, &result).map(Record::Answer)],
            result,
            changes: None,
            runs: Vec::new(),
            later_removes: Vec::new(),
            resets: Vec::new(),
        }
    }

    /// Returns the result for an intent that was ordered as the next revision of `head`. If it has a `session`, the
    /// session keeps the answer.
    pub fn accepted(
        head: &Head,
        caller: &Caller,
        intent: &Intent,
        session: Option<MsgId>,
        keyed: Option<Keyed<'_>>,
        (ordered, decided): (Ordered, Decided),
    ) -> Self {
        let Ordered {
            changes: list,
            lost,
            materialised,
            resets,
            skipped,
            deadlines,
            first_skipped,
            refused,
            notes,
            is_drafted,
            parts,
            subject,
            ..
        } = ordered;
        // Overlays exist in this process only, so an invalidation creates no revision and leaves no record.
        let is_stored = !list.iter().all(is_of_overlays);
        let revision = head.revision_at(if is_stored {
            head.next_revision()
        } else {
            head.revision
        });
        let keyed = keyed.map(|keyed| keyed.applied(head, subject.as_ref(), is_drafted, revision));
        let has_events = matches!(decided, Decided::Events { .. });
        let mut outcome = WriteOutcome::at(revision);
        outcome.changed = (!is_drafted).then_some(is_stored || has_events || !deadlines.is_empty());
        outcome.receipt = match (&keyed, &intent.edits[..]) {
            (Some(keyed), _) => Some(keyed.write.receipt.to_string()),
            // Only the store knows the label of a moved item.
            (
                None,
                [
                    GuardedEdit {
                        edit: Edit::Document { action, .. },
                        ..
                    },
                ],
            ) if matches!(**action, Action::Move { .. }) => {
                subject.and_then(|item| Some(item.last()?.label()?.to_owned()))
            }
            (None, _) => None,
        };
        outcome.skipped = skipped;
        outcome.refusals = first_skipped;
        outcome.notes = notes;
        // A forward has no use for the replaced bags, so its answers stay small.
        if intent.origin() != WriteOrigin::Forward {
            outcome.replaced = replaced(&list);
        } else if refused.len() <= dhlrs_wire::REFUSED_PATHS_MAX {
            outcome.refused = refused.iter().map(ToString::to_string).collect();
        }
        let result = Ok(Reply::Written(outcome));
        let answer = kept(session, &result);
        let meta = || Meta {
            revision: revision.number,
            reason: intent.reason.as_deref().map(Into::into),
            origin: Some(caller.source.clone()),
            msg_id: Some(intent.msg_id),
            cause: intent.cause.clone(),
            stamp: Some((intent.stamp.wall_ms(), intent.stamp.counter())),
        };
        let transaction = intent.atomic && parts > 1;
        let mut runs = Vec::new();
        let mut later_removes = Vec::new();
        let records = match decided {
            Decided::Ops(ops) if is_stored => {
                let change = Record::Change {
                    meta: meta(),
                    transaction,
                    ops,
                    materialised,
                    answer,
                };
                [Some(change), None]
            }
            // Nodes are materialised without a change if a resolved value equals the stored one.
            Decided::Ops(_) => [
                (!materialised.is_empty()).then_some(Record::Materialised(materialised)),
                answer.map(Record::Answer),
            ],
            Decided::Events {
                now_ms,
                wrote,
                replaced,
                later_removes: removes,
            } => {
                later_removes = removes;
                runs = wrote.runs;
                let change = OwnChange {
                    meta: meta(),
                    transaction,
                    now_ms,
                    begins: wrote.begins,
                    written: wrote.written,
                    materialised,
                    answer,
                    applies: Vec::new(),
                };
                let record = match replaced.is_empty() {
                    true => Record::Own(Box::new(change)),
                    false => Record::Replacing(Box::new(change), replaced),
                };
                [Some(record), None]
            }
        };
        let changes = (!list.is_empty()).then(|| {
            let meta = meta();
            (
                Changes {
                    meta,
                    list,
                    transaction,
                },
                lost,
            )
        });
        Self {
            result,
            records,
            keyed,
            deadlines: (!deadlines.is_empty()).then_some(Record::Deadlines(deadlines)),
            changes,
            runs,
            later_removes,
            resets,
        }
    }
}

fn kept(session: Option<MsgId>, result: &Answer) -> Option<SessionAnswer> {
    session.map(|MsgId { session, counter }| SessionAnswer {
        session,
        counter,
        answer: answer::encode(result),
    })
}

/// Whether a change concerns only overlays, and thus is not part of the store's history.
pub fn is_of_overlays(change: &Change) -> bool {
    change.kind == ChangeKind::Resolve || change.invalidated
}

/// Returns the first bags that have lost their content to a value.
fn replaced(changes: &[Change]) -> Vec<ReplacedBag> {
    let bags = changes.iter().filter_map(|change| match change.old {
        Shown::Branch { nodes: nodes @ 1.. } if matches!(change.new, Shown::Scalar(_)) => {
            Some(ReplacedBag::new(change.path.to_string(), nodes))
        }
        _ => None,
    });
    bags.take(FIRST_SKIPPED_MAX).collect()
}
