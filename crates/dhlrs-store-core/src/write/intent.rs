//! Intent: the first step. It checks the counter of the session and the limits of the envelope.

use dhlrs_bag::{Edit, MsgId};
use dhlrs_wire::{Answer, CAUSE_MAX, Extra, Intent, Refusal, RefusalKind, WriteOrigin};

use crate::durable::answer;
use crate::request::Caller;
use crate::state::head::Head;
use crate::state::session::Verdict;

/// The name prefix of the root attributes that store the position in a topic of commands.
pub const CONSUMED_PREFIX: &str = "consumed:";

/// The decision on an intent before its edits are validated.
#[derive(Debug)]
pub enum Admission {
    /// The edits are to be validated. If there is a session, it keeps the answer.
    Validate { session: Option<MsgId> },
    /// The intent was validated before. This is its answer, which is released with commit group `commit_group`.
    Answered { commit_group: u64, result: Answer },
    /// The intent is refused without being validated, and consumes no session counter.
    Refused(Refusal),
}

/// Checks only the envelope. Costs `O(log sessions)`.
pub fn admit(head: &Head, caller: &Caller, intent: &Intent) -> Admission {
    // A call within the process cannot arrive twice, so it needs no session.
    if caller.neighbour.is_none() {
        return match check_envelope(intent) {
            Ok(()) => Admission::Validate { session: None },
            Err(refusal) => Admission::Refused(refusal),
        };
    }
    let MsgId { session, counter } = intent.msg_id;
    // After a power cut, only a forward is certain to have lost no session counter. Refuse the session of any other
    // writer, which could otherwise wait for ever for its next counter to be accepted.
    if head.sessions.interrupted.contains(&session) && intent.origin() != WriteOrigin::Forward {
        return Admission::Refused(unknown_session());
    }
    match head.sessions.validate(&session, &caller.source, counter) {
        Verdict::Next => Admission::Validate {
            session: Some(intent.msg_id),
        },
        Verdict::Kept {
            answer,
            commit_group,
        } => Admission::Answered {
            commit_group,
            result: answer::decode(&answer).unwrap_or_else(|error| {
                let message = format!(
                    "cannot decode the stored answer to write {counter} of the session: {error}"
                );
                Err(Refusal::new(RefusalKind::Invalid, message).with_unknown_outcome())
            }),
        },
        Verdict::Forgotten => Admission::Answered {
            commit_group: 0,
            result: Err(already_applied(head)),
        },
        Verdict::OutOfOrder { expected } => Admission::Refused(Refusal::new(
            RefusalKind::OutOfOrder { expected },
            format!("write {counter} arrived before write {expected} of its session"),
        )),
        Verdict::Unknown => Admission::Refused(unknown_session()),
    }
}

/// Whether the answer waits for the sync even in a store that defers syncs. Forwards, rules and consumers never retry an
/// acknowledged write, and a lock must not get a second holder.
pub fn requires_sync(intent: &Intent, result: &Answer) -> bool {
    let is_held = Extra::ttls(&intent.extras).any(|(_, ttl)| ttl.is_some_and(|ttl| ttl.is_held));
    let is_consumed = intent
        .edits
        .last()
        .is_some_and(|last| is_consumed_position(&last.edit));
    intent.origin() != WriteOrigin::Caller || is_consumed || is_held && result.is_ok()
}

/// Whether an edit records the position in a topic of commands.
pub fn is_consumed_position(edit: &Edit) -> bool {
    let Edit::SetAttributes { path, attributes } = edit else {
        return false;
    };
    path.depth() == 0
        && attributes
            .iter()
            .any(|(name, _)| name.as_str().starts_with(CONSUMED_PREFIX))
}

/// Returns the refusal for a session that was dropped, never existed, or belongs to another source. The refusal does
/// not reveal which case applies.
pub fn unknown_session() -> Refusal {
    Refusal::new(
        RefusalKind::UnknownSession,
        "the session is unknown or has ended: open a new one",
    )
}

/// Checks the limits of an intent's envelope. Like the refusal of an edit, a refusal from this check consumes the
/// session counter.
pub fn check_envelope(intent: &Intent) -> Result<(), Refusal> {
    let refuse = |kind, message: String| Err(Refusal::new(kind, message));
    if intent.edits.is_empty()
        && intent.emitted.is_empty()
        && !intent.extras.iter().any(Extra::has_effect)
    {
        let message = "an intent must contain edits or events".to_owned();
        return refuse(RefusalKind::Invalid, message);
    }
    intent.check_size()?;
    if intent.cause.len() > CAUSE_MAX {
        let chain: Vec<String> = intent.cause.iter().map(ToString::to_string).collect();
        return refuse(
            RefusalKind::Loop,
            format!(
                "a loop of subscribers was detected, with more than {CAUSE_MAX} in a chain: {}",
                chain.join(" -> ")
            ),
        );
    }
    Ok(())
}

fn already_applied(head: &Head) -> Refusal {
    let revision = head.revision_at(head.revision);
    Refusal::new(
        RefusalKind::AlreadyApplied { revision },
        "the write was already applied; its answer is no longer kept",
    )
}
