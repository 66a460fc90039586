//! Requests from people and neighbours to a replica: about its feeds, its history, its drafts, and its authors.

pub(crate) mod attributions;
mod control;
mod drafts;
pub(crate) mod feeds;
mod history;
mod kept_log;
pub(crate) mod lanes;
pub(crate) mod past_events;
mod periods;
mod trees;
mod views;

use dhlrs_reducer::Reducer;
use dhlrs_store_core::port::long_read::{Computed, LongRead};
use dhlrs_store_core::port::work::{Task, Work};
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::request::{Caller, KindRequest, RequestId};
use dhlrs_store_core::state::State;
use dhlrs_wire::{Refusal, RefusalKind, Reply};

use crate::control::ControlFollower;
use crate::control::joining::{ServedCheckpoint, encoded_checkpoint};
use crate::exchange::Exchange;
use crate::queries::attributions::{attributions, signed_in_memory};
use crate::queries::control::answer_control;
use crate::queries::drafts::answer_drafts;
use crate::queries::feeds::{feeds_page, hashed_feeds};
use crate::queries::history::{history, siblings_page};
use crate::queries::lanes::{Lane, Lanes, QueuedRequest, Running};
use crate::queries::periods::Spans;
use crate::queries::trees::{other_tree, read_named_view};
use crate::rejoin::Rejoin;

/// The maximum number of bag nodes and events that a read examines in the store's own thread: about 10 ms.
const SHORT_READ_ITEMS_MAX: usize = 2_048;

/// The run-time state of long reads.
#[derive(Debug, Default)]
pub(crate) struct LongReads {
    pub(crate) lanes: Lanes,
    pub(crate) served: ServedCheckpoint,
    spans: Spans,
}

/// Answers requests during one input of the store.
pub(crate) struct RequestHandler<'a, 'c> {
    pub(crate) exchange: Exchange<'a, 'c>,
    pub(crate) follower: &'a mut ControlFollower,
    pub(crate) rejoin: &'a mut Rejoin,
    pub(crate) reads: &'a mut LongReads,
}

impl RequestHandler<'_, '_> {
    /// Answers a finished long read, and starts the reads that were waiting for it.
    pub(crate) fn finish_read(&mut self, id: RequestId, result: Result<Computed, Refusal>) {
        if let Some(running) = self.reads.lanes.end(id) {
            self.answer_read(&running, result);
        }
        while let Some(queued) = self.reads.lanes.take_ready() {
            self.execute(queued);
        }
    }

    pub(crate) fn execute(&mut self, queued: QueuedRequest) {
        let (exchange, reads) = (&mut self.exchange, &mut *self.reads);
        let replica = &mut *exchange.recorder.replica;
        let state = &mut *exchange.recorder.cx.state;
        let id = queued.id;
        let waits_for_disk = !matches!(queued.request, KindRequest::CompactionCheckpoint { .. });
        if waits_for_disk && !state.takes_more(id, exchange.out) {
            return;
        }
        let lane = lane_of(&replica.reducer, &reads.served, state, &queued.request);
        if let Some(lane) = lane.filter(|lane| reads.lanes.is_busy(*lane)) {
            return match reads.lanes.wait(lane, queued) {
                Ok(()) => exchange.out.push(Output::Prolonged(id)),
                Err(refusal) => refuse(id, refusal, exchange.out),
            };
        }
        let caller = queued.caller;
        let (lane, read) = match (lane, queued.request) {
            (Some(lane), KindRequest::Feeds { after }) => (lane, Ok(hashed_feeds(exchange, after))),
            (Some(lane), KindRequest::History(request)) => {
                let scope = caller.scope_around(&request.path);
                let read = history(replica, &reads.spans, state, scope, *request);
                (lane, Ok(read))
            }
            (Some(lane), KindRequest::Attributions(events))
                if let Some(source) = &state.attributions.source =>
            {
                let files = attributions(replica, source.clone());
                let find = move || files.find(&events).map(Computed::Attributions);
                (lane, Ok(LongRead::new(find)))
            }
            (Some(lane), KindRequest::SignedAttributions(wanted))
                if let Some(source) = &state.attributions.source =>
            {
                let files = attributions(replica, source.clone());
                let find = move || files.signed(&wanted).map(Computed::SignedAttributions);
                (lane, Ok(LongRead::new(find)))
            }
            (Some(lane), KindRequest::Read(read)) => (
                lane,
                other_tree(replica, &reads.spans, state, &caller, *read),
            ),
            (Some(lane), KindRequest::CompactionCheckpoint { mark, piece }) => {
                (lane, encoded_checkpoint(replica, state, mark, piece))
            }
            (_, request) => return self.answer_short(id, &caller, request),
        };
        let (replica, state) = (&*exchange.recorder.replica, &*exchange.recorder.cx.state);
        let running = Running {
            id,
            caller,
            revision: state.revision(),
            is_outdated: false,
        };
        let is_large = replica.reducer.size() > SHORT_READ_ITEMS_MAX as u64;
        let reads_files = lane == Lane::Attributions
            || matches!(lane, Lane::History | Lane::Past) && state.kept_log.is_some();
        match read {
            Ok(read) if is_large || reads_files => {
                reads.lanes.begin(lane, running);
                exchange.out.push(Output::Prolonged(id));
                exchange.out.push(Output::Work(Work(Task::Read(id, read))));
            }
            read => self.answer_read(&running, read.and_then(LongRead::run)),
        }
    }

    fn answer_short(&mut self, id: RequestId, caller: &Caller, request: KindRequest) {
        let exchange = &mut self.exchange;
        let recorder = &mut exchange.recorder;
        let is_control = matches!(request, KindRequest::Control(_));
        let result = match request {
            KindRequest::CompactionCheckpoint { mark, piece } => {
                let served = &mut self.reads.served;
                return served.serve(recorder.now, id, (mark, piece), exchange.out);
            }
            KindRequest::Feeds { after } => {
                let mut status = feeds_page(exchange, after);
                status.state_hash = exchange.recorder.replica.state_hash();
                Ok(Reply::Feeds(status))
            }
            KindRequest::Drafts(request) => answer_drafts(recorder, self.rejoin, caller, request),
            KindRequest::History(request) => {
                Ok(siblings_page(recorder.replica, recorder.cx.state, &request))
            }
            KindRequest::Attributions(events) => {
                let found = recorder.cx.state.attributions.find_in_memory(&events);
                found.map(Reply::Attributions)
            }
            KindRequest::SignedAttributions(wanted) => {
                let own = &recorder.cx.state.attributions;
                Ok(signed_in_memory(recorder.replica, own, &wanted))
            }
            KindRequest::Read(read) => read_named_view(recorder, caller, *read),
            KindRequest::Control(request) => answer_control(exchange, caller, *request),
        };
        exchange.recorder.cx.state.commit_groups.answer(id, result);
        if is_control {
            self.follower.follow(exchange);
        }
    }

    fn answer_read(&mut self, running: &Running, result: Result<Computed, Refusal>) {
        let (recorder, out) = (&mut self.exchange.recorder, &mut *self.exchange.out);
        let (replica, cx, now) = (&mut *recorder.replica, &mut *recorder.cx, recorder.now);
        let id = running.id;
        let reply = match result {
            Err(refusal) => return refuse(id, refusal, out),
            Ok(_) if running.is_outdated || !cx.state.is_open() => {
                let message = "the log of the store has failed during the read: read again";
                return refuse(id, Refusal::new(RefusalKind::Unavailable, message), out);
            }
            Ok(Computed::Feeds(status, hashes)) => {
                replica.reducer.return_hashes(hashes);
                Reply::Feeds(status)
            }
            Ok(Computed::Conflicts(pages, index)) => {
                replica.reducer.return_conflict_index(index);
                return self.answer_read(running, pages.map(Computed::Pages));
            }
            Ok(Computed::History(page)) => Reply::History(Box::new(page)),
            Ok(Computed::Attributions(found)) => Reply::Attributions(found),
            Ok(Computed::SignedAttributions(found)) => Reply::SignedAttributions(Some(found)),
            Ok(Computed::Pages(pages)) => {
                let caller = &running.caller;
                let page = cx.reads.first_of(now, caller, running.revision, pages);
                Reply::Page(Box::new(page))
            }
            Ok(Computed::Checkpoint {
                mark,
                piece,
                outline,
                bytes,
            }) => {
                self.reads.served.keep(mark, outline, bytes);
                return self.reads.served.serve(now, id, (mark, piece), out);
            }
        };
        cx.state.commit_groups.answer(id, Ok(reply));
    }
}

/// Returns the queue (lane) in which a long read waits, or `None` if the request is not a long read.
fn lane_of(
    reducer: &Reducer,
    served: &ServedCheckpoint,
    state: &State,
    request: &KindRequest,
) -> Option<Lane> {
    match request {
        KindRequest::Feeds { .. } => {
            (reducer.unhashed_nodes() > SHORT_READ_ITEMS_MAX).then_some(Lane::Hash)
        }
        KindRequest::History(request) => (!request.siblings).then_some(Lane::History),
        KindRequest::SignedAttributions(_) if !state.attributions.is_shared => None,
        KindRequest::Attributions(_) | KindRequest::SignedAttributions(_) => {
            (state.attributions.source.is_some()).then_some(Lane::Attributions)
        }
        KindRequest::Read(read) => trees::lane_of(reducer, &state.head.bag, read),
        KindRequest::CompactionCheckpoint { mark, .. } => {
            (!served.has(*mark)).then_some(Lane::Checkpoint)
        }
        KindRequest::Drafts(_) | KindRequest::Control(_) => None,
    }
}

fn refuse(id: RequestId, refusal: Refusal, out: &mut Outputs) {
    let result = Err(refusal);
    out.push(Output::Answer { id, result });
}
