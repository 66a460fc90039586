//! Reads the cursors and answers that earlier releases have stored. No function rewrites a file.

use std::collections::BTreeMap;

use dhlrs_wire::{Refusal, RefusalCause, RefusalKind, ReplacedBag, Reply, Revision, WriteOutcome};
use serde::Deserialize;

use crate::durable::answer::StoredRefusal;
use crate::durable::cursor::{ForwardCursor, ForwardId};

/// Returns the cursor of a forward that has got an answer at `revision`. A strong store of a7a8b6a leaves cursors out of
/// its checkpoints, so a missing cursor is created.
pub(crate) fn answered_cursor(
    cursors: &mut BTreeMap<ForwardId, ForwardCursor>,
    forward: ForwardId,
    revision: u64,
) -> &mut ForwardCursor {
    let cursor = cursors.entry(forward);
    cursor.or_insert_with(|| ForwardCursor::new(revision))
}

/// The stored answer to an accepted write of 0.1.3 and earlier. The unused variants keep the numbers of the others.
#[derive(Deserialize)]
pub(crate) enum WordedReply {
    Unused0(Never),
    Written {
        revision: Revision,
        skipped: u64,
        /// Holds three things: a receipt as `AlreadyApplied`, replaced bags as refusals with an unknown outcome, and the
        /// refusals of a batch.
        items: Vec<WordedRefusal>,
    },
    Unused2(Never),
    Unused3(Never),
    Unused4(Never),
    Done,
}

#[derive(Deserialize)]
pub(crate) enum Never {}

/// A stored refusal of 0.1.3 and earlier, whose cause and edit exist only in its words.
#[derive(Deserialize)]
pub(crate) struct WordedRefusal {
    kind: RefusalKind,
    message: String,
    outcome_unknown: bool,
}

impl From<WordedReply> for Reply {
    fn from(reply: WordedReply) -> Self {
        let WordedReply::Written {
            revision,
            skipped,
            items,
        } = reply
        else {
            return Self::Done;
        };
        let mut outcome = WriteOutcome::at(revision);
        outcome.skipped = skipped;
        for item in items {
            if let RefusalKind::AlreadyApplied { .. } = item.kind {
                outcome.receipt = Some(item.message);
            } else if item.outcome_unknown {
                outcome.replaced.push(replaced_bag(&item.message));
            } else {
                outcome.refusals.push(item.into_refusal());
            }
        }
        Self::Written(outcome)
    }
}

impl WordedRefusal {
    pub(crate) fn into_refusal(self) -> Refusal {
        let Self {
            kind,
            message,
            outcome_unknown,
        } = self;
        let (edit, reason) = match message
            .strip_prefix("edit ")
            .and_then(|rest| rest.split_once(": "))
        {
            Some((number, reason)) if let Ok(index) = number.parse::<u16>() => {
                (Some(index.into()), reason)
            }
            _ => (None, message.as_str()),
        };
        StoredRefusal {
            kind,
            cause: refusal_cause(kind, reason),
            edit,
            reason: reason.to_owned(),
            outcome_unknown,
        }
        .into_refusal()
    }
}

/// Finds the causes for which a store refuses a write that it has validated. `None`: the words add nothing to the kind.
fn refusal_cause(kind: RefusalKind, words: &str) -> Option<RefusalCause> {
    use RefusalKind::{Invalid, Missing, NotGranted, PreconditionFailed, Unavailable, Unsupported};
    Some(match kind {
        Missing if words.starts_with("there is no node") => RefusalCause::NoNode,
        Unsupported | Invalid if words.starts_with("the store is not replicated") => {
            RefusalCause::NotReplicated
        }
        Unavailable if words.contains("`dhlrs control adopt") => RefusalCause::AwaitsAdoption,
        PreconditionFailed if words.ends_with("is a bag with nodes in it") => {
            RefusalCause::BagWithNodes
        }
        NotGranted if words.ends_with("is a copy that this node may only read") => {
            RefusalCause::ReadOnlyCopy
        }
        Invalid if words.contains(" fails the check `") => RefusalCause::FailedCheck,
        Invalid if words.contains("has the type float, and an add") => RefusalCause::AddToFloat,
        Invalid if words.contains("has the type text, and an add") => RefusalCause::AddToText,
        Invalid if words.contains(" the policy `") => RefusalCause::AddUnderPolicy,
        _ => return None,
    })
}

/// Reads `PATH was a bag: the value replaced 3 nodes in it`. A message that was truncated has only the path.
fn replaced_bag(words: &str) -> ReplacedBag {
    if let Some((path, rest)) = words.rsplit_once(" was a bag: the value replaced ")
        && let Some((count, _)) = rest.split_once(' ')
        && let Ok(nodes) = count.parse()
    {
        return ReplacedBag::new(path.to_owned(), nodes);
    }
    ReplacedBag::new(words.to_owned(), 0)
}
