//! Requests that list, reapply or drop drafts.

use dhlrs_bag::Meta;
use dhlrs_clock::Time;
use dhlrs_feed::Payload;
use dhlrs_store_core::durable::draft::{Draft, DraftId};
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::request::Caller;
use dhlrs_store_core::state::State;
use dhlrs_wire::{
    Answer, DRAFT_ROWS_MAX, Draft as DraftRow, Drafts, DraftsApplied, DraftsRequest, EventVerdict,
    FIRST_SKIPPED_MAX, HistoryCursor, PAGE_BYTES_MAX, Refusal, RefusalKind, Reply,
};

use crate::drafts::reapplication::PART_BYTES;
use crate::drafts::returned::closing_shares;
use crate::queries::event_row::event_rows;
use crate::replicated::{ReplicaContext, Replicated};

/// The reason in a change that applies drafts.
pub const APPLY_REASON: &str = "drafts apply";

impl Replicated {
    pub(crate) fn asked_of_drafts(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        caller: &Caller,
        request: DraftsRequest,
    ) -> Answer {
        if !matches!(request, DraftsRequest::List { .. })
            && self.replica.caller_grant(caller)?.is_some()
        {
            let message = format!(
                "the grant of {} is restricted, so it cannot apply or drop the drafts of this replica",
                caller.source
            );
            return Err(Refusal::new(RefusalKind::NotGranted, message));
        }
        self.drop_overtaken(cx.state);
        self.drop_arrived(cx, now);
        let drafts = match request {
            DraftsRequest::List { after } => self.list_drafts(cx.state, after),
            DraftsRequest::Apply { newer } => {
                self.apply_drafts(cx, now, caller, newer, |_| true)?
            }
            DraftsRequest::Drop => {
                let drafts = self.replica.drafts.values().map(Draft::count).sum();
                if drafts > 0 {
                    cx.state.log(&Record::DraftsDropped);
                    self.replica.drop_drafts();
                }
                Drafts::Dropped { drafts }
            }
        };
        Ok(Reply::Drafts(Box::new(drafts)))
    }

    fn list_drafts(&self, state: &State, after: Option<HistoryCursor>) -> Drafts {
        let all = self.replica.drafts.values().flat_map(|draft| {
            let events = draft.saying().map(|event| (draft.why, event));
            events.collect::<Vec<_>>()
        });
        let is_later =
            move |dot, stamp| after.is_none_or(|after| (dot, stamp) > (after.dot, after.stamp));
        let rest = all.filter(|(_, event)| after.is_none_or(|after| event.dot >= after.dot));
        let rest = rest.flat_map(|(cause, event)| {
            let is_wanted = move |stamp, _: Option<&_>| is_later(event.dot, stamp);
            let rows = event_rows(&state.head.bag, event, EventVerdict::Void, is_wanted);
            rows.map(move |row| (cause, row))
        });
        let (mut rows, mut bytes, mut next): (Vec<DraftRow>, _, _) = (Vec::new(), 0, None);
        for (cause, event) in rest {
            bytes += event.encoded_bytes();
            if !rows.is_empty() && (rows.len() == DRAFT_ROWS_MAX || bytes > PAGE_BYTES_MAX) {
                next = rows.last().map(|row| HistoryCursor {
                    stamp: row.event.stamp,
                    dot: row.event.dot,
                });
                break;
            }
            rows.push(DraftRow { event, cause });
        }
        Drafts::List { rows, next }
    }

    /// Reapplies drafts, in the order in which they were written. With `newer`, a draft is skipped if a later write has
    /// changed the same data. Each draft is compared with the state before this call, not with the changes of the
    /// drafts before it.
    pub(crate) fn apply_drafts(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        caller: &Caller,
        newer: bool,
        chooses: impl Fn(&DraftId) -> bool,
    ) -> Result<Drafts, Refusal> {
        self.replica.move_adds();
        let replica = &self.replica;
        let mut applied = DraftsApplied {
            revision: cx.state.revision(),
            applied: 0,
            left_out: 0,
            first_left_out: Vec::new(),
        };
        let mut chosen = Vec::new();
        for (id, changed) in replica.weigh(&cx.state.head.bag, chooses) {
            let Some(draft) = replica.drafts.get(&id) else {
                continue;
            };
            match changed.filter(|_| newer) {
                None => chosen.push((id, draft.clone())),
                Some(why) => {
                    applied.left_out += draft.count();
                    if applied.first_left_out.len() < FIRST_SKIPPED_MAX {
                        let refusal = Refusal::new(RefusalKind::PreconditionFailed, why);
                        applied.first_left_out.push(refusal);
                    }
                }
            }
        }
        chosen.sort_by_key(|(id, draft)| (draft.events.first().map(|event| event.stamp), *id));
        let mut chosen = chosen.into_iter().peekable();
        while chosen.peek().is_some() {
            let (mut part, mut bytes) = (Vec::new(), 0);
            while let Some((id, draft)) = chosen.next_if(|_| bytes < PART_BYTES) {
                bytes += draft.encoded().len();
                part.push((id, draft));
            }
            let count: u64 = part.iter().map(|(_, draft)| draft.count()).sum();
            match self.write_drafts(cx, now, caller, part.clone()) {
                Ok(()) => {
                    applied.applied += count;
                    continue;
                }
                Err(refusal) if refusal.kind() != RefusalKind::NotGranted => return Err(refusal),
                Err(_) => {}
            }
            // Drafts that the grant does not allow do not block the other drafts.
            for (id, draft) in part {
                let count = draft.count();
                match self.write_drafts(cx, now, caller, vec![(id, draft)]) {
                    Ok(()) => applied.applied += count,
                    Err(refusal) => {
                        applied.left_out += count;
                        if applied.first_left_out.len() < FIRST_SKIPPED_MAX {
                            applied.first_left_out.push(refusal);
                        }
                    }
                }
            }
        }
        applied.revision.number = cx.state.head.revision;
        Ok(Drafts::Applied(applied))
    }

    pub(crate) fn write_drafts(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        caller: &Caller,
        drafts: Vec<(DraftId, Draft)>,
    ) -> Result<(), Refusal> {
        let ids: Vec<DraftId> = drafts.iter().map(|(id, _)| *id).collect();
        let mut transactions: Vec<Vec<Payload>> = Vec::new();
        for (_, draft) in &drafts {
            let closing = closing_shares(draft).filter(|_| cx.state.continues_shares);
            transactions.push(
                draft
                    .saying()
                    .map(|event| event.payload.clone())
                    .chain(closing)
                    .collect(),
            );
        }
        self.replica.spare_shares(&mut transactions);
        let meta = Meta {
            reason: Some(APPLY_REASON.into()),
            origin: Some(caller.source.clone()),
            stamp: Some((now.wall_ms, 0)),
            ..Meta::default()
        };
        self.write_own(cx, now, meta, transactions, ids)
    }
}
