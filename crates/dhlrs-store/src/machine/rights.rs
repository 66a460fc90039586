//! The requests that confirm and change the rights of a cluster.

use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::port::strong::Role;
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::request::RequestId;
use dhlrs_store_core::state::State;
use dhlrs_wire::access::{RIGHTS_BYTES_MAX, RIGHTS_CHANGE_BYTES_MAX, RightsChange};
use dhlrs_wire::{Refusal, RefusalKind, Reply};

use crate::kinds::Kind;
use crate::kinds::strong::read_barrier::Held;

/// The id under which the store's own confirmation waits among the reads. The engine never counts that far.
const OWN_CONFIRMATION: RequestId = RequestId(u64::MAX);

/// Answers a request for the version of the rights, which is already confirmed, or validates a change.
pub(crate) fn ask_rights(
    state: &mut State,
    kind: &mut Kind,
    id: RequestId,
    change: Option<Box<RightsChange>>,
    out: &mut Outputs,
) {
    let Some(strong) = kind.strong_mut() else {
        let message = "the store does not belong to a cluster";
        let result = Err(Refusal::new(RefusalKind::Invalid, message));
        return out.push(Output::Answer { id, result });
    };
    let Some(change) = change else {
        let result = Ok(Reply::RightsVersion(strong.rights.committed.version));
        return out.push(Output::Answer { id, result });
    };
    if !state.takes_more(id, out) {
        return;
    }
    let result = if change.after != state.head.rights.version {
        let message = "the rights have changed in the meantime";
        Err(Refusal::new(RefusalKind::PreconditionFailed, message))
    } else if state.head.rights.has_room_for(&change) {
        state.log_and_replay(Record::Rights(*change));
        strong.rights.proposed_in = state.commit_groups.number();
        Ok(Reply::RightsVersion(state.head.rights.version))
    } else {
        let message = format!(
            "a change of the rights must have at most {RIGHTS_CHANGE_BYTES_MAX} bytes, and all rights at most {RIGHTS_BYTES_MAX}"
        );
        Err(Refusal::new(RefusalKind::TooLarge, message))
    };
    state.commit_groups.answer(id, result);
}

/// Begins to confirm the rights with a new leader, because this member may have missed changes.
pub(crate) fn confirm_rights(kind: &mut Kind, out: &mut Outputs) {
    let Some(strong) = kind.strong_mut().filter(|own| own.rights.is_reported) else {
        return;
    };
    let has_leader = strong.role != Role::Follows(None);
    strong.rights.note_leader(has_leader, out);
    strong.confirming.cancel(OWN_CONFIRMATION);
    if has_leader {
        strong.confirming.hold(OWN_CONFIRMATION, Held::Rights, out);
    }
}
