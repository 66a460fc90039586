//! Requests that list, reapply or drop drafts.

use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::request::Caller;
use dhlrs_store_core::state::State;
use dhlrs_wire::{
    Answer, DRAFT_ROWS_MAX, Draft as DraftRow, Drafts, DraftsRequest, EventVerdict, HistoryCursor,
    PAGE_BYTES_MAX, Refusal, RefusalKind, Reply,
};

use crate::event_row::event_rows;
use crate::parts::drafts::DraftSet;
use crate::reapplication::apply_drafts;
use crate::recorder::Recorder;
use crate::rejoin::Rejoin;

pub(super) fn answer_drafts(
    recorder: &mut Recorder<'_, '_>,
    rejoin: &mut Rejoin,
    caller: &Caller,
    request: DraftsRequest,
) -> Answer {
    if !matches!(request, DraftsRequest::List { .. })
        && recorder.replica.caller_grant(caller)?.is_some()
    {
        let message = format!(
            "the grant of {} is restricted, so it cannot apply or drop the drafts of this replica",
            caller.source
        );
        return Err(Refusal::new(RefusalKind::NotGranted, message));
    }
    recorder.drop_overtaken();
    rejoin.drop_arrived(recorder);
    let drafts = match request {
        DraftsRequest::List { after } => {
            list_drafts(&recorder.replica.drafts, recorder.cx.state, after)
        }
        DraftsRequest::Apply { newer } => apply_drafts(recorder, caller, newer, |_| true)?,
        DraftsRequest::Drop => {
            let drafts = recorder.replica.drafts.write_count();
            if drafts > 0 {
                recorder.cx.state.log(&Record::DraftsDropped);
                let replica = &mut *recorder.replica;
                replica.drafts.forget_all(&replica.reducer);
            }
            Drafts::Dropped { drafts }
        }
    };
    Ok(Reply::Drafts(Box::new(drafts)))
}

fn list_drafts(drafts: &DraftSet, state: &State, after: Option<HistoryCursor>) -> Drafts {
    let all = drafts.pending.values().flat_map(|draft| {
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
