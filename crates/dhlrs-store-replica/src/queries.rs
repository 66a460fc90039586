//! Requests from people and neighbours to a replica: about its feeds, its history, its drafts, and its authors.

mod attributions;
mod control;
pub(crate) mod drafts;
pub(crate) mod event_row;
mod feeds;
mod history;
mod kept_log;
pub(crate) mod lanes;
pub(crate) mod past_events;
pub(crate) mod periods;
pub(crate) mod trees;
mod views;

use dhlrs_clock::Time;
use dhlrs_store_core::port::long_read::{Computed, LongRead};
use dhlrs_store_core::port::work::{Task, Work};
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::request::{Caller, KindRequest, RequestId};
use dhlrs_store_core::state::State;
use dhlrs_wire::{Refusal, RefusalKind, Reply};

use self::lanes::{Asked, Lane, Running};
use crate::replicated::{ReplicaContext, Replicated};

/// The maximum number of bag nodes and events that a read examines in the store's own thread: about 10 ms.
const SHORT_READ_ITEMS_MAX: usize = 2_048;

impl Replicated {
    /// Answers a request. The answer is held until its commit group is durable, because it may contain data that is not
    /// on disk yet.
    pub fn ask(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        id: RequestId,
        caller: &Caller,
        request: KindRequest,
        out: &mut Outputs,
    ) {
        let attributions = &mut cx.state.attributions;
        if let KindRequest::SignedAttributions(_) = request {
            attributions.is_shared |= caller.is_neighbour
                && attributions
                    .inviter
                    .is_some_and(|key| caller.neighbour == Some(key));
        }
        let asked = Asked {
            id,
            caller: caller.clone(),
            request,
        };
        self.execute(cx, now, asked, out);
    }

    /// Answers a finished long read, and starts the reads that were waiting for it.
    pub fn finish_read(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        id: RequestId,
        result: Result<Computed, Refusal>,
        out: &mut Outputs,
    ) {
        if let Some(running) = self.lanes.end(id) {
            self.answer_read(cx, now, &running, result, out);
        }
        while let Some(asked) = self.lanes.take_ready() {
            self.execute(cx, now, asked, out);
        }
    }

    fn execute(&mut self, cx: &mut ReplicaContext<'_>, now: Time, asked: Asked, out: &mut Outputs) {
        let id = asked.id;
        let waits_for_disk = !matches!(asked.request, KindRequest::MarkCheckpoint { .. });
        if waits_for_disk && !cx.state.takes_more(id, out) {
            return;
        }
        let lane = self.lane_of(cx.state, &asked.request);
        if let Some(lane) = lane.filter(|lane| self.lanes.is_busy(*lane)) {
            return match self.lanes.wait(lane, asked) {
                Ok(()) => out.push(Output::Prolonged(id)),
                Err(refusal) => refuse(id, refusal, out),
            };
        }
        let Asked {
            caller, request, ..
        } = asked;
        let (lane, read) = match (lane, request) {
            (Some(lane), KindRequest::Feeds { after }) => {
                (lane, Ok(self.hashed_feeds(cx, now, after)))
            }
            (Some(lane), KindRequest::History(request)) => {
                let scope = caller.scope_around(&request.path);
                (lane, Ok(self.history(cx.state, scope, *request)))
            }
            (Some(lane), KindRequest::Attributions(events))
                if let Some(source) = &cx.state.attributions.source =>
            {
                let files = self.replica.attributions(source.clone());
                let find = move || files.find(&events).map(Computed::Attributions);
                (lane, Ok(LongRead::new(find)))
            }
            (Some(lane), KindRequest::SignedAttributions(wanted))
                if let Some(source) = &cx.state.attributions.source =>
            {
                let files = self.replica.attributions(source.clone());
                let find = move || files.signed(&wanted).map(Computed::SignedAttributions);
                (lane, Ok(LongRead::new(find)))
            }
            (Some(lane), KindRequest::Read(read)) => {
                (lane, self.other_tree(cx.state, &caller, *read))
            }
            (Some(lane), KindRequest::MarkCheckpoint { mark, piece }) => {
                (lane, self.encoded_checkpoint(cx.state, mark, piece))
            }
            (_, request) => return self.answer_short(cx, now, id, &caller, request, out),
        };
        let running = Running {
            id,
            caller,
            revision: cx.state.revision(),
            is_outdated: false,
        };
        let is_large = self.replica.reducer.size() > SHORT_READ_ITEMS_MAX as u64;
        let reads_files = lane == Lane::Attributions
            || matches!(lane, Lane::History | Lane::Past) && cx.state.kept_log.is_some();
        match read {
            Ok(read) if is_large || reads_files => {
                self.lanes.begin(lane, running);
                out.push(Output::Prolonged(id));
                out.push(Output::Work(Work(Task::Read(id, read))));
            }
            read => self.answer_read(cx, now, &running, read.and_then(LongRead::run), out),
        }
    }

    /// Returns the queue (lane) in which a long read waits, or `None` if the request is not a long read.
    fn lane_of(&self, state: &State, request: &KindRequest) -> Option<Lane> {
        match request {
            KindRequest::Feeds { .. } => {
                (self.replica.reducer.unhashed_nodes() > SHORT_READ_ITEMS_MAX).then_some(Lane::Hash)
            }
            KindRequest::History(request) => (!request.siblings).then_some(Lane::History),
            KindRequest::SignedAttributions(_) if !state.attributions.is_shared => None,
            KindRequest::Attributions(_) | KindRequest::SignedAttributions(_) => state
                .attributions
                .source
                .is_some()
                .then_some(Lane::Attributions),
            KindRequest::Read(read) => trees::lane_of(&self.replica.reducer, &state.head.bag, read),
            KindRequest::MarkCheckpoint { mark, .. } => {
                (!self.serves(*mark)).then_some(Lane::Checkpoint)
            }
            KindRequest::Drafts(_) | KindRequest::Control(_) => None,
        }
    }

    fn answer_short(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        id: RequestId,
        caller: &Caller,
        request: KindRequest,
        out: &mut Outputs,
    ) {
        let is_control = matches!(request, KindRequest::Control(_));
        let result = match request {
            KindRequest::MarkCheckpoint { mark, piece } => {
                return self.serve_checkpoint(now, id, (mark, piece), out);
            }
            KindRequest::Feeds { after } => {
                let mut status = self.feeds_page(cx, now, after);
                status.state_hash = self.replica.state_hash();
                Ok(Reply::Feeds(status))
            }
            KindRequest::Drafts(request) => self.asked_of_drafts(cx, now, caller, request),
            KindRequest::History(request) => Ok(self.siblings_page(cx.state, &request)),
            KindRequest::Attributions(events) => {
                let found = cx.state.attributions.find_in_memory(&events);
                found.map(Reply::Attributions)
            }
            KindRequest::SignedAttributions(wanted) => Ok(self
                .replica
                .signed_in_memory(&cx.state.attributions, &wanted)),
            KindRequest::Read(read) => self.read_named_view(cx, now, caller, *read),
            KindRequest::Control(request) => self.asked_of_control(cx, now, caller, *request, out),
        };
        cx.state.tickets.answer(id, result);
        if is_control {
            self.follow_control(cx, now, out);
        }
    }

    fn answer_read(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        running: &Running,
        result: Result<Computed, Refusal>,
        out: &mut Outputs,
    ) {
        let id = running.id;
        let reply = match result {
            Err(refusal) => return refuse(id, refusal, out),
            Ok(_) if running.is_outdated || !cx.state.is_open() => {
                let message = "the log of the store has failed during the read: read again";
                return refuse(id, Refusal::new(RefusalKind::Unavailable, message), out);
            }
            Ok(Computed::Feeds(status, hashes)) => {
                self.replica.reducer.return_hashes(hashes);
                Reply::Feeds(status)
            }
            Ok(Computed::Conflicts(pages, index)) => {
                self.replica.reducer.return_conflict_index(index);
                return self.answer_read(cx, now, running, pages.map(Computed::Pages), out);
            }
            Ok(Computed::History(page)) => Reply::History(Box::new(page)),
            Ok(Computed::Attributions(found)) => Reply::Attributions(found),
            Ok(Computed::SignedAttributions(found)) => Reply::SignedAttributions(Some(found)),
            Ok(Computed::Pages(pages)) => {
                let page = cx
                    .reads
                    .first_of(now, &running.caller, running.revision, pages);
                Reply::Page(Box::new(page))
            }
            Ok(Computed::Checkpoint {
                mark,
                piece,
                outline,
                bytes,
            }) => {
                self.keep_served(mark, outline, bytes);
                return self.serve_checkpoint(now, id, (mark, piece), out);
            }
        };
        cx.state.tickets.answer(id, Ok(reply));
    }
}

fn refuse(id: RequestId, refusal: Refusal, out: &mut Outputs) {
    let result = Err(refusal);
    out.push(Output::Answer { id, result });
}
