//! Requests from people and neighbours to a replica: about its feeds, its history, its drafts, and its authors.

mod control;
mod drafts;
pub(crate) mod event_row;
mod feeds;
mod history;
mod views;

use dhlrs_clock::Time;
use dhlrs_wire::{AnyRequest, Refusal, RefusalKind};

use crate::kinds::replicated::{ReplicaContext, Replicated};
use crate::port::Outputs;
use crate::request::{Caller, RequestId};

impl Replicated {
    /// Answers a request. The answer waits for the disk, because the data in it may not be there yet.
    pub(crate) fn ask(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        id: RequestId,
        caller: &Caller,
        request: AnyRequest,
        out: &mut Outputs,
    ) {
        if let AnyRequest::MarkCheckpoint { mark, piece } = request {
            return self.serve_checkpoint(cx.state, now, id, (mark, piece), out);
        }
        if !cx.state.takes_more(id, out) {
            return;
        }
        let is_control = matches!(request, AnyRequest::Control(_));
        let result = match request {
            AnyRequest::Feeds { after } => self.feeds_page(cx, now, after),
            AnyRequest::Drafts(request) => self.asked_of_drafts(cx, now, caller, request),
            AnyRequest::History(request) => Ok(self.history_page(cx.state, &request)),
            AnyRequest::Read(read) => self.read_other_tree(cx, now, caller, *read),
            AnyRequest::Control(request) => self.asked_of_control(cx, now, caller, *request, out),
            _ => {
                let message = "a replicated store does not support this request";
                Err(Refusal::new(RefusalKind::Unsupported, message))
            }
        };
        cx.state.tickets.answer(id, result);
        if is_control {
            self.follow_control(cx, now, out);
        }
    }
}
