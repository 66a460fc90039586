//! Passes each request to the part of the store that executes it.

use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_store_core::port::strong::StrongOutput;
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::request::{Caller, KindRequest, RequestId};
use dhlrs_store_core::serving::locks::Ask;
use dhlrs_store_core::state::checks::CheckedWriter;
use dhlrs_store_core::write::sessions::{close_session, open_session};
use dhlrs_wire::access::Principal;
use dhlrs_wire::{BacklogAction, LiveSearch, ReadTree, Refusal, RefusalKind, Reply, Request};

use crate::machine::change_log::{read_change_log, read_past, replays_log};
use crate::machine::expiry::{expiring_paths, time_to_live};
use crate::machine::locks::ask_for_lock;
use crate::machine::named_blobs::drop_skipped_files;
use crate::machine::positions::place_positions;
use crate::machine::questions::accept_source;
use crate::machine::rights::ask_rights;
use crate::machine::searches::take_search;
use crate::machine::writing::Writer;

pub(crate) fn take_request(
    writer: &mut Writer<'_>,
    now: Time,
    id: RequestId,
    (caller, principal): (&Caller, Option<Arc<Principal>>),
    timeout_ms: u64,
    mut request: Request,
    out: &mut Outputs,
) {
    if let Err(refusal) = place_positions(writer.state, caller, &mut request) {
        let result = Err(refusal);
        return out.push(Output::Answer { id, result });
    }
    let (state, serving) = (&mut *writer.state, &mut *writer.serving);
    let answer = |result| Output::Answer { id, result };
    let ask_kind = |writer: &mut Writer<'_>, request, out: &mut Outputs| {
        writer.with_kind(|kind, cx| kind.ask(cx, now, id, caller, request, out));
    };
    match request {
        Request::OpenSession => open_session(state, id, caller, out),
        Request::CloseSession { session } => close_session(state, id, caller, session, out),
        Request::Write(mut intent) => {
            if principal.is_some_and(|principal| !principal.writes_whole(&state.config.name)) {
                state.checks.writer = CheckedWriter::Scoped;
            }
            drop_skipped_files(writer.state, writer.kind, caller, &mut intent);
            writer.write(now, id, caller, &intent, out);
            writer.state.checks.writer = CheckedWriter::Trusted;
        }
        Request::Read(read)
            if read.tree == ReadTree::Present
                && !state.published.standing.is_complete
                && let Some(mirror) = writer.kind.mirror() =>
        {
            out.push(answer(Err(mirror.incomplete(state))));
        }
        Request::Read(read) if read.tree == ReadTree::Present => {
            writer
                .resolving()
                .read(now, id, caller, timeout_ms, *read, out);
        }
        Request::Lock(request) => {
            let ask = Ask {
                id,
                caller: caller.clone(),
                principal,
                request,
            };
            ask_for_lock(writer, now, ask, out);
        }
        Request::Search(search) => {
            take_search(writer, now, (id, caller, timeout_ms), *search, None, out)
        }
        Request::SearchAgain(live) => {
            let LiveSearch { token, search } = *live;
            take_search(
                writer,
                now,
                (id, caller, timeout_ms),
                search,
                Some(token),
                out,
            );
        }
        Request::WatchSearch(live) => {
            let queries_max = serving.watches.len_max;
            out.push(answer(serving.searches.watch(
                state,
                id,
                *live,
                queries_max,
            )));
        }
        Request::NextPage(cursor) => out.push(answer(serving.reads.next_page(now, caller, cursor))),
        Request::EndRead { read } => {
            serving.reads.end(caller, read);
            out.push(answer(Ok(Reply::Done)));
        }
        Request::Refresh { path } => writer
            .resolving()
            .refresh(now, id, caller, timeout_ms, &path, out),
        Request::IsResolved { path } => out.push(answer(
            writer.resolving().is_resolved(&path).map(Reply::IsResolved),
        )),
        // A store whose disk has failed must still be exported.
        Request::ExpiringPaths {
            path,
            only_held,
            after,
        } if !state.is_open() => {
            out.push(answer(Ok(expiring_paths(
                &state.head,
                &path,
                only_held,
                after,
            ))));
        }
        // Only head has deadlines, so these answers wait for its commit group.
        Request::TimeToLive { .. } | Request::ExpiringPaths { .. }
            if !state.takes_more(id, out) => {}
        Request::TimeToLive { path } => state
            .commit_groups
            .answer(id, time_to_live(&state.head, now, &path)),
        Request::ExpiringPaths {
            path,
            only_held,
            after,
        } => state
            .commit_groups
            .answer(id, Ok(expiring_paths(&state.head, &path, only_held, after))),
        Request::Watch(watch) => {
            serving
                .watches
                .watch(state, &serving.derivations, id, &watch, out)
        }
        Request::Changes { path, since } => {
            writer
                .polls()
                .take_question(now, id, caller.clone(), (path, since), out)
        }
        Request::NextChanges(cursor) => {
            let page = serving.reads.next_changes(now, caller, cursor);
            out.push(answer(page.map(Reply::ChangesPage)));
        }
        // The engine splits a list of writes.
        Request::Status { .. }
        | Request::Roster(_)
        | Request::Stores(_)
        | Request::Admin(_)
        | Request::Names { .. }
        | Request::Blob(_)
        | Request::File { .. }
        | Request::PruneBlobs { .. }
        | Request::Writes(_) => {
            let message = "this request must be sent to a process, not to a store";
            out.push(answer(Err(Refusal::new(RefusalKind::Unsupported, message))));
        }
        Request::Drain { is_wanted } if writer.kind.strong().is_some() => {
            out.push(StrongOutput::Drain(is_wanted));
            out.push(answer(Ok(Reply::Done)));
        }
        Request::Drain { .. } => {
            out.push(answer(Err(Refusal::new(
                RefusalKind::Invalid,
                "the store does not belong to a cluster",
            ))));
        }
        Request::Backlogs {
            action: action @ BacklogAction::Show,
            target,
        } => serving
            .forwarding(state)
            .ask_backlogs(now, id, action, target.as_deref(), out),
        Request::Backlogs { .. } | Request::Gap(_) | Request::Probe(_)
            if !writer.kind.validates_writes(state, id, out) => {}
        Request::Backlogs { action, target } => {
            writer
                .forwarding()
                .ask_backlogs(now, id, action, target.as_deref(), out)
        }
        Request::Gap(notice) => serving.forwarding(state).take_gap_notice(id, &notice, out),
        Request::Probe(probe) => {
            let is_strong = writer.kind.strong().is_some();
            serving
                .forwarding(state)
                .take_probe(id, caller, &probe, is_strong, out);
        }
        Request::Rights(change) => ask_rights(writer.state, writer.kind, id, change, out),
        Request::AcceptSource => accept_source(writer.state, writer.kind, id, out),
        Request::Attributions(events) => ask_kind(writer, KindRequest::Attributions(events), out),
        Request::SignedAttributions(wanted) => {
            ask_kind(writer, KindRequest::SignedAttributions(wanted), out)
        }
        Request::ChangeLog(request) => {
            read_change_log(writer, id, (caller, principal.as_deref()), *request, out)
        }
        Request::IsReplica => {
            let is_replica = writer.kind.is_replica();
            out.push(answer(Ok(Reply::IsReplica(is_replica))));
        }
        Request::Checkpoint => state.ask_for_checkpoint(id, out),
        Request::Read(read) if replays_log(writer.kind, &read.tree) => {
            read_past(writer, id, caller, *read, out)
        }
        Request::Read(read) => ask_kind(writer, KindRequest::Read(read), out),
        Request::Feeds { after } => ask_kind(writer, KindRequest::Feeds { after }, out),
        Request::Drafts(drafts) => ask_kind(writer, KindRequest::Drafts(drafts), out),
        Request::History(history) => ask_kind(writer, KindRequest::History(history), out),
        Request::Control(control) => ask_kind(writer, KindRequest::Control(control), out),
        Request::CompactionCheckpoint { mark, piece } => ask_kind(
            writer,
            KindRequest::CompactionCheckpoint { mark, piece },
            out,
        ),
    }
}
