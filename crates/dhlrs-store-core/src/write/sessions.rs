//! The requests that open and close a session. They are ordered with the writes.

use dhlrs_wire::Reply;

use crate::durable::record::Record;
use crate::durable::session::Opener;
use crate::port::{Output, Outputs};
use crate::request::{Caller, RequestId};
use crate::state::State;
use crate::write::intent::unknown_session;

pub fn open_session(state: &mut State, id: RequestId, caller: &Caller, out: &mut Outputs) {
    if !state.takes_more(id, out) {
        return;
    }
    let session = state.names.next();
    let neighbour = caller.neighbour.map(|key| *key.as_bytes());
    let opener = Opener::new(&caller.source, neighbour);
    let record = Record::SessionOpened { session, opener };
    state.log_and_replay(record);
    state
        .commit_groups
        .answer(id, Ok(Reply::Session { session }));
}

pub fn close_session(
    state: &mut State,
    id: RequestId,
    caller: &Caller,
    session: [u8; 16],
    out: &mut Outputs,
) {
    if !state.takes_more(id, out) {
        return;
    }
    if !state.head.sessions.knows(&session, &caller.source) {
        state.commit_groups.answer(id, Err(unknown_session()));
        return;
    }
    state.head.sessions.close(&session);
    if state.config.logged {
        state.closed_sessions.push(session);
    }
    let result = Ok(Reply::Done);
    out.push(Output::Answer { id, result });
}
