//! Passes each request to the part of the store that executes it.

use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_wire::access::Principal;
use dhlrs_wire::{LiveSearch, ReadTree, Refusal, RefusalKind, Reply, Request};

use crate::kinds::Kind;
use crate::machine::Store;
use crate::machine::change_log::replays_log;
use crate::machine::expiry::{expiring_paths, time_to_live};
use crate::port::strong::StrongOutput;
use crate::port::{Output, Outputs};
use crate::request::{Caller, KindRequest, RequestId};
use crate::serving::locks::Ask;
use crate::state::checks::CheckedWriter;
use crate::write::sessions::{close_session, open_session};

impl Store {
    pub(super) fn request(
        &mut self,
        now: Time,
        id: RequestId,
        (caller, principal): (&Caller, Option<Arc<Principal>>),
        timeout_ms: u64,
        mut request: Request,
        out: &mut Outputs,
    ) {
        if let Err(refusal) = self.place_positions(caller, &mut request) {
            let result = Err(refusal);
            return out.push(Output::Answer { id, result });
        }
        let (state, serving) = (&mut self.state, &mut self.serving);
        let answer = |result| Output::Answer { id, result };
        let ask_kind = |store: &mut Self, request, out: &mut Outputs| {
            store.with_kind(|kind, cx| kind.ask(cx, now, id, caller, request, out));
        };
        match request {
            Request::OpenSession => open_session(state, id, caller, out),
            Request::CloseSession { session } => close_session(state, id, caller, session, out),
            Request::Write(mut intent) => {
                if principal.is_some_and(|principal| !principal.writes_whole(&state.config.name)) {
                    state.checks.writer = CheckedWriter::Scoped;
                }
                self.drop_skipped_files(caller, &mut intent);
                self.write(now, id, caller, &intent, out);
                self.state.checks.writer = CheckedWriter::Trusted;
            }
            Request::Read(read)
                if read.tree == ReadTree::Present
                    && !state.published.standing.is_complete
                    && let Some(mirror) = self.kind.mirror() =>
            {
                out.push(answer(Err(mirror.incomplete(state))));
            }
            Request::Read(read) if read.tree == ReadTree::Present => {
                self.resolving()
                    .read(now, id, caller, timeout_ms, *read, out);
            }
            Request::Lock(request) => {
                let ask = Ask {
                    id,
                    caller: caller.clone(),
                    principal,
                    request,
                };
                self.ask_for_lock(now, ask, out);
            }
            Request::Search(search) => {
                self.search(now, (id, caller, timeout_ms), *search, None, out)
            }
            Request::SearchAgain(live) => {
                let LiveSearch { token, search } = *live;
                self.search(now, (id, caller, timeout_ms), search, Some(token), out);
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
            Request::NextPage(cursor) => {
                out.push(answer(serving.reads.next_page(now, caller, cursor)))
            }
            Request::EndRead { read } => {
                serving.reads.end(caller, read);
                out.push(answer(Ok(Reply::Done)));
            }
            Request::Refresh { path } => self
                .resolving()
                .refresh(now, id, caller, timeout_ms, &path, out),
            Request::IsResolved { path } => out.push(answer(
                self.resolving().is_resolved(&path).map(Reply::IsResolved),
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
                .tickets
                .answer(id, time_to_live(&state.head, now, &path)),
            Request::ExpiringPaths {
                path,
                only_held,
                after,
            } => state
                .tickets
                .answer(id, Ok(expiring_paths(&state.head, &path, only_held, after))),
            Request::Watch(watch) => {
                serving
                    .watches
                    .watch(state, &serving.derivations, id, &watch, out)
            }
            Request::Changes { path, since } => {
                self.take_question(now, id, caller.clone(), (path, since), out)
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
            Request::Drain { is_wanted } if self.kind.strong().is_some() => {
                out.push(StrongOutput::Drain(is_wanted));
                out.push(answer(Ok(Reply::Done)));
            }
            Request::Drain { .. } => {
                out.push(answer(Err(Refusal::new(
                    RefusalKind::Invalid,
                    "the store does not belong to a cluster",
                ))));
            }
            Request::Backlogs { action, target } => {
                self.ask_backlogs(now, id, action, target.as_deref(), out)
            }
            Request::Gap(notice) => self.take_gap_notice(id, &notice, out),
            Request::Probe(probe) => self.take_probe(id, caller, &probe, out),
            Request::Rights(change) => self.ask_rights(id, change, out),
            Request::AcceptSource => self.accept_source(id, out),
            Request::Attributions(events) => ask_kind(self, KindRequest::Attributions(events), out),
            Request::SignedAttributions(wanted) => {
                ask_kind(self, KindRequest::SignedAttributions(wanted), out)
            }
            Request::ChangeLog(request) => {
                self.read_change_log(id, (caller, principal.as_deref()), *request, out)
            }
            Request::IsReplica => {
                let is_replica = matches!(self.kind, Kind::Replicated(_));
                out.push(answer(Ok(Reply::IsReplica(is_replica))));
            }
            Request::Checkpoint => state.ask_for_checkpoint(id, out),
            Request::Read(read) if replays_log(&self.kind, &read.tree) => {
                self.read_past(id, caller, *read, out)
            }
            Request::Read(read) => ask_kind(self, KindRequest::Read(read), out),
            Request::Feeds { after } => ask_kind(self, KindRequest::Feeds { after }, out),
            Request::Drafts(drafts) => ask_kind(self, KindRequest::Drafts(drafts), out),
            Request::History(history) => ask_kind(self, KindRequest::History(history), out),
            Request::Control(control) => ask_kind(self, KindRequest::Control(control), out),
            Request::MarkCheckpoint { mark, piece } => {
                ask_kind(self, KindRequest::MarkCheckpoint { mark, piece }, out)
            }
        }
    }
}
