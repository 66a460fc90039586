//! Requests from people and neighbours to a replica: about its feeds, its history, its drafts, and its authors.

mod control;
mod drafts;
pub(crate) mod event_row;
mod feeds;
mod history;
mod views;

use dhlrs_clock::Time;

use crate::kinds::replicated::{ReplicaContext, Replicated};
use crate::port::Outputs;
use crate::request::{Caller, KindRequest, RequestId};

impl Replicated {
    /// Answers a request. The answer waits for the disk, because the data in it may not be there yet.
    pub(crate) fn ask(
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
                return self.serve_checkpoint(cx.state, now, id, (mark, piece), out);
            }
            _ if !cx.state.takes_more(id, out) => return,
            KindRequest::Feeds { after } => self.feeds_page(cx, now, after),
            KindRequest::Drafts(request) => self.asked_of_drafts(cx, now, caller, request),
            KindRequest::History(request) => Ok(self.history_page(cx.state, &request)),
            KindRequest::Read(read) => self.read_other_tree(cx, now, caller, *read),
            KindRequest::Control(request) => self.asked_of_control(cx, now, caller, *request, out),
        };
        cx.state.tickets.answer(id, result);
        if is_control {
            self.follow_control(cx, now, out);
        }
    }
}
