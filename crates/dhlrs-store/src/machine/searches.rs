//! Hands a query to the indexes.

use dhlrs_clock::Time;
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::request::{Caller, RequestId};
use dhlrs_store_search::Asked;
use dhlrs_wire::Search;

use crate::machine::writing::Writer;

pub(crate) fn take_search(
    writer: &mut Writer<'_>,
    now: Time,
    (id, caller, timeout_ms): (RequestId, &Caller, u64),
    search: Search,
    token: Option<u64>,
    out: &mut Outputs,
) {
    let (state, serving) = (&*writer.state, &mut *writer.serving);
    if !state.published.standing.is_complete
        && let Some(mirror) = writer.kind.mirror()
    {
        let result = Err(mirror.incomplete(state));
        return out.push(Output::Answer { id, result });
    }
    let asked = Asked {
        id,
        caller: caller.clone(),
        deadline_ms: now.monotonic_ms.saturating_add(timeout_ms),
        search: search.into(),
        token,
    };
    serving
        .searches
        .take(state, &mut serving.reads, now, asked, out);
}
