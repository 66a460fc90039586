//! Apply: the fourth step. It applies ops to head, and adds their record to the ticket.
//!
//! It cannot fail, because order has decided everything. It runs before the ticket is on disk: readers do not see head.

use std::sync::Arc;

use dhlrs_bag::{Change, ChangeKind, Changes, Meta, NodeId, Shown, Snapshot};
use dhlrs_clock::Time;
use dhlrs_wire::{
    Extra, FIRST_SKIPPED_MAX, Intent, Refusal, RefusalKind, Reply, Revision, Written,
};

use crate::durable::lost::Lost;
use crate::durable::record::{Record, SessionAnswer};
use crate::durable::ticket::{Batch, Trees};
use crate::kinds::{Covering, Decided};
use crate::machine::Store;
use crate::port::Caller;
use crate::state::Core;
use crate::write::intent::{check_envelope, encode_answer};
use crate::write::order::Ordered;

/// Whether a change concerns only overlays, and thus is not part of the store's history.
pub(crate) fn is_of_overlays(change: &Change) -> bool {
    change.kind == ChangeKind::Resolve || change.invalidated
}

/// A warning for each bag that a value has replaced, with everything in it. Such a write is often a mistake.
fn replaced(changes: &[Change], room: usize) -> Vec<Refusal> {
    let bags = changes.iter().filter_map(|change| match change.old {
        Shown::Branch { nodes: nodes @ 1.. } if matches!(change.new, Shown::Scalar(_)) => {
            let (path, nodes) = (
                &change.path,
                nodes.to_string() + if nodes == 1 { " node" } else { " nodes" },
            );
            let message = format!("{path} was a bag: the value replaced {nodes} in it");
            // This mark lets `Written` tell the warning from a refusal.
            Some(Refusal::new(RefusalKind::Exists, message).with_unknown_outcome())
        }
        _ => None,
    });
    bags.take(room).collect()
}

impl Store {
    /// Takes an intent through order, log and apply. The answer is released with the ticket.
    pub(crate) fn carry_out(
        &mut self,
        now: Time,
        caller: &Caller,
        intent: &Intent,
        extras: &[Extra],
        session: Option<dhlrs_bag::MsgId>,
    ) -> Result<Reply, Refusal> {
        let core = &mut self.core;
        let before = core.tree_for_forwards();
        let mut revision = core.head.next_revision();
        let mut decided = check_envelope(intent)
            .and_then(|()| core.check_guards(intent, extras))
            .and_then(|()| self.authority.order(core, now, intent, extras, revision));
        let mut materialised = Vec::new();
        if let Ok((ordered, _)) = &mut decided {
            materialised = std::mem::take(&mut ordered.materialised);
            core.waiting.resets.append(&mut ordered.resets);
        }
        let (result, decided) = match decided {
            Err(refusal) => (Err(refusal), None),
            Ok((mut ordered, decided)) => {
                // Forwards of older versions take these warnings for refusals. Their batches have a cause, and get no
                // warnings.
                if intent.atomic || intent.cause.is_empty() {
                    let room = FIRST_SKIPPED_MAX.saturating_sub(ordered.first_skipped.len());
                    let replaced = replaced(&ordered.changes, room);
                    ordered.first_skipped.extend(replaced);
                }
                let stored = !ordered.changes.iter().all(is_of_overlays);
                let is_logged = stored || matches!(decided, Decided::Events { .. });
                if !stored {
                    revision = core.head.revision;
                }
                core.head.revision = revision;
                let result = Ok(core.written(&ordered));
                let has_effect = !ordered.changes.is_empty() || is_logged;
                (result, has_effect.then_some((ordered, decided, is_logged)))
            }
        };
        // The intent was not judged, and the caller will send it again with the same counter.
        let is_early = |refusal: &Refusal| refusal.kind() == RefusalKind::Unavailable;
        let session = session.filter(|_| !result.as_ref().is_err_and(is_early));
        let answer = session.map(|msg_id| SessionAnswer {
            session: msg_id.session,
            counter: msg_id.counter,
            answer: encode_answer(&result),
        });
        if let Some(SessionAnswer {
            session,
            counter,
            answer,
        }) = &answer
        {
            let ticket = core.tickets.number();
            core.head
                .sessions
                .answered(session, *counter, answer.clone(), ticket);
        }
        let Some((ordered, decided, is_logged)) = decided else {
            core.log_without_change(materialised, answer);
            return result;
        };
        let Ordered { changes, lost, .. } = ordered;
        let meta = Meta {
            revision,
            reason: intent.reason.as_deref().map(Into::into),
            origin: Some(caller.source.clone()),
            msg_id: Some(intent.msg_id),
            cause: intent.cause.clone(),
            stamp: Some((intent.stamp.wall_ms(), intent.stamp.counter())),
        };
        let transaction = intent.atomic && intent.edits.len() > 1;
        let changes = Changes {
            meta: meta.clone(),
            list: changes,
            transaction,
        };
        // Overlays exist in this process only, so an invalidation takes no revision and leaves no record.
        if is_logged {
            let covering = Covering {
                meta,
                transaction,
                materialised,
                answer,
            };
            self.authority.persist(core, now, decided, covering);
        } else {
            core.log_without_change(materialised, answer);
        }
        core.tell_of(changes, lost, before);
        result
    }
}

impl Core {
    /// Whether a forward, or the rules of another store, need the trees around each revision.
    pub(crate) fn wants_trees(&self) -> bool {
        self.may_be_read || !self.forwards.is_empty()
    }

    /// The present tree, if a forward or the rules of another store need the trees around each revision.
    pub(crate) fn tree_for_forwards(&self) -> Option<Snapshot> {
        self.wants_trees().then(|| self.head.bag.snapshot())
    }

    /// Adds changes to the ticket, with those of the values derived from them. Subscribers are told when the ticket is on
    /// disk.
    pub(crate) fn tell_of(&mut self, mut changes: Changes, lost: Lost, before: Option<Snapshot>) {
        if changes.list.is_empty() {
            return;
        }
        let followed = self.derivations.follow(&mut self.head.bag, &changes);
        changes.list.extend(followed);
        let wants_tree = before.is_some() || self.triggers.wants_tree(&changes);
        let trees = wants_tree.then(|| Trees {
            before,
            after: self.head.bag.snapshot(),
        });
        let inside = lost.inside(&changes, &self.head.bag);
        self.tickets.tell(Batch {
            changes: Arc::new(changes),
            trees,
            inside,
            lost,
        });
    }

    /// Logs an intent that has not changed the stored tree. It may have materialised nodes all the same, if a resolved value
    /// equals the stored one.
    fn log_without_change(&mut self, materialised: Vec<NodeId>, answer: Option<SessionAnswer>) {
        if !materialised.is_empty() {
            self.log(&Record::Materialised(materialised));
        }
        if let Some(answer) = answer {
            self.log(&Record::Answer(answer));
        }
    }

    fn written(&self, ordered: &Ordered) -> Reply {
        Reply::Written(Written {
            revision: self.head_revision(),
            skipped: ordered.skipped,
            first_skipped: ordered.first_skipped.clone(),
        })
    }

    pub(crate) fn head_revision(&self) -> Revision {
        Revision {
            incarnation: self.head.incarnation(),
            number: self.head.revision,
        }
    }
}
