//! Requests from people and neighbours to a replica: about its feeds, its history, its drafts, and its authors.

mod control;
mod drafts;
pub(crate) mod event_row;
mod feeds;
mod history;

use dhlrs_clock::Time;
use dhlrs_wire::{Refusal, RefusalKind, Request};

use crate::kinds::replicated::Replicated;
use crate::port::extended::Outputs;
use crate::port::{Caller, RequestId};
use crate::state::Core;

impl Replicated {
    /// Answers a request. The answer waits for the disk, because the data in it may not be there yet.
    pub(crate) fn ask(
        &mut self,
        core: &mut Core,
        now: Time,
        id: RequestId,
        caller: &Caller,
        request: Request,
        out: &mut Outputs,
    ) {
        if let Request::MarkCheckpoint { mark, piece } = request {
            return self.serve_checkpoint(core, now, id, (mark, piece), out);
        }
        if !core.takes_more(id, out) {
            return;
        }
        let is_control = matches!(request, Request::Control(_));
        let result = match request {
            Request::Feeds { after } => self.feeds_page(core, now, after),
            Request::Drafts(request) => self.asked_of_drafts(core, now, caller, request),
            Request::History(request) => Ok(self.history_page(core, &request)),
            Request::Read(read) => self.read_other_tree(core, now, caller, *read),
            Request::Control(request) => self.asked_of_control(core, now, caller, *request, out),
            _ => {
                let message = "a replicated store does not support this request";
                Err(Refusal::new(RefusalKind::Unsupported, message))
            }
        };
        core.tickets.answer(id, result);
        if is_control {
            self.follow_control(core, now, out);
        }
    }
}
