//! The live queries of a page. The instruction `changed` gives the page the name of a query to run again.

use dhlrs_engine::CallId;
use dhlrs_engine::Input;
use dhlrs_wire::{LiveSearch, Request, Search};

use crate::failure::Result;
use crate::handle::{Handle, TIMEOUT_MS};
use crate::instruction::Instruction;

/// Returns the request for the next result of a live query. The first call with a name begins the query.
pub(crate) async fn request(store: &Handle, name: &str, search: Search) -> Result<Request> {
    let shared = &store.shared;
    let live = |call: CallId| {
        Box::new(LiveSearch {
            token: call.0,
            search: search.clone(),
        })
    };
    if let Some(call) = shared.with(|process| process.followed.get(name).copied()) {
        return Ok(Request::SearchAgain(live(call)));
    }
    let call = shared.begin(|call| Input::WatchSearch {
        call,
        target: store.address.clone(),
        live: live(call),
        ends_if_away: false,
        timeout_ms: TIMEOUT_MS,
    });
    // The store has answered already, so no other call with the same query name can intervene.
    shared
        .until(|process| process.answers.remove(&call))
        .await?;
    shared.with(|process| process.followed.insert(name.to_owned(), call));
    Ok(Request::SearchAgain(live(call)))
}

/// Stops a live query. Its other followers are notified to search again, which restarts the query.
pub(crate) fn end(store: &Handle, name: &str) -> Instruction {
    store.shared.with(|process| {
        if let Some(call) = process.followed.remove(name) {
            process.step(Input::Cancel { call });
            process
                .instructions
                .push_back(Instruction::new("changed", 0).with_key(name));
        }
    });
    Instruction::answer("null".to_owned())
}
