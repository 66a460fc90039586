//! The answer to a write, as a request session keeps it for retries.

use dhlrs_codec as codec;
use dhlrs_codec::DecodeError;
use dhlrs_wire::{
    Answer, Refusal, RefusalCause, RefusalKind, ReplacedBag, Reply, Revision, WriteOutcome,
};
use serde::{Deserialize, Serialize};

use crate::migrate::{WordedRefusal, WordedReply};

/// The maximum size in bytes of one kept answer. A longer answer is kept without its details.
pub const ANSWER_BYTES_MAX: usize = 1_024;
/// The size in bytes of a text that fits in an answer beside its numbers.
const TEXT_BYTES_MAX: usize = ANSWER_BYTES_MAX - 64;

/// The position of a variant is stored, so add new ones at the end.
#[derive(Serialize, Deserialize)]
enum StoredAnswer {
    #[serde(skip_serializing)]
    WordedReply(WordedReply),
    #[serde(skip_serializing)]
    WordedRefusal(WordedRefusal),
    Written(StoredOutcome),
    Refused(StoredRefusal),
    Done,
}

/// A [`WriteOutcome`] without its notes, which a retry does not get.
#[derive(Serialize, Deserialize)]
struct StoredOutcome {
    revision: Revision,
    changed: Option<bool>,
    receipt: Option<String>,
    skipped: u64,
    refusals: Vec<StoredRefusal>,
    /// The path of each replaced bag, and the number of bag nodes that were in it.
    replaced: Vec<(String, u64)>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct StoredRefusal {
    pub(crate) kind: RefusalKind,
    pub(crate) cause: Option<RefusalCause>,
    pub(crate) edit: Option<usize>,
    /// The message, without the number of the edit.
    pub(crate) reason: String,
    pub(crate) outcome_unknown: bool,
}

/// Encodes an answer in at most [`ANSWER_BYTES_MAX`].
pub(crate) fn encode(answer: &Answer) -> Vec<u8> {
    let mut stored = match answer {
        Ok(Reply::Written(outcome)) => StoredAnswer::Written(outcome.into()),
        Ok(_) => StoredAnswer::Done,
        Err(refusal) => StoredAnswer::Refused(refusal.into()),
    };
    if let Ok(bytes) = codec::encode(&stored, ANSWER_BYTES_MAX) {
        return bytes;
    }
    match &mut stored {
        StoredAnswer::Written(outcome) => {
            outcome.refusals.clear();
            outcome.replaced.clear();
            outcome
                .receipt
                .take_if(|receipt| receipt.len() > TEXT_BYTES_MAX);
        }
        StoredAnswer::Refused(StoredRefusal { reason, .. }) => {
            reason.truncate(reason.floor_char_boundary(TEXT_BYTES_MAX));
        }
        _ => {}
    }
    // Cannot fail: the texts are short now.
    codec::encode(&stored, ANSWER_BYTES_MAX).unwrap_or_default()
}

/// Returns the answer to a batch that has skipped edits, without its details. Empty: the answer is of another kind.
pub(crate) fn only_skipped(bytes: &[u8]) -> Vec<u8> {
    match codec::decode(bytes, ANSWER_BYTES_MAX) {
        Ok(StoredAnswer::Written(stored)) if stored.skipped > 0 => {
            let mut outcome = WriteOutcome::at(stored.revision);
            outcome.skipped = stored.skipped;
            encode(&Ok(Reply::Written(outcome)))
        }
        _ => Vec::new(),
    }
}

pub(crate) fn decode(bytes: &[u8]) -> Result<Answer, DecodeError> {
    Ok(match codec::decode(bytes, ANSWER_BYTES_MAX)? {
        StoredAnswer::WordedReply(reply) => Ok(reply.into()),
        StoredAnswer::WordedRefusal(refusal) => Err(refusal.into_refusal()),
        StoredAnswer::Written(outcome) => Ok(Reply::Written(outcome.into())),
        StoredAnswer::Refused(refusal) => Err(refusal.into_refusal()),
        StoredAnswer::Done => Ok(Reply::Done),
    })
}

impl From<&WriteOutcome> for StoredOutcome {
    fn from(outcome: &WriteOutcome) -> Self {
        let replaced = outcome.replaced.iter();
        Self {
            revision: outcome.revision,
            changed: outcome.changed,
            receipt: outcome.receipt.clone(),
            skipped: outcome.skipped,
            refusals: outcome.refusals.iter().map(Into::into).collect(),
            replaced: replaced.map(|bag| (bag.path.clone(), bag.nodes)).collect(),
        }
    }
}

impl From<StoredOutcome> for WriteOutcome {
    fn from(stored: StoredOutcome) -> Self {
        let mut outcome = Self::at(stored.revision);
        outcome.changed = stored.changed;
        outcome.receipt = stored.receipt;
        outcome.skipped = stored.skipped;
        outcome.refusals = stored
            .refusals
            .into_iter()
            .map(StoredRefusal::into_refusal)
            .collect();
        let replaced = stored.replaced.into_iter();
        outcome.replaced = replaced
            .map(|(path, nodes)| ReplacedBag::new(path, nodes))
            .collect();
        outcome
    }
}

impl From<&Refusal> for StoredRefusal {
    fn from(refusal: &Refusal) -> Self {
        Self {
            kind: refusal.kind(),
            cause: refusal.specific_cause(),
            edit: refusal.edit(),
            reason: refusal.without_edit().message().to_owned(),
            outcome_unknown: refusal.outcome_unknown(),
        }
    }
}

impl StoredRefusal {
    pub(crate) fn into_refusal(self) -> Refusal {
        let mut refusal = Refusal::new(self.kind, self.reason).with_cause(self.cause);
        if let Some(index) = self.edit {
            refusal = refusal.of_edit(index);
        }
        if self.outcome_unknown {
            refusal = refusal.with_unknown_outcome();
        }
        refusal
    }
}

#[cfg(test)]
mod tests {
    use dhlrs_wire::Incarnation;

    use super::*;

    fn outcome() -> WriteOutcome {
        WriteOutcome::at(Revision {
            incarnation: Incarnation(1),
            number: 7,
        })
    }

    #[test]
    fn a_retry_gets_the_receipt_the_refusals_and_the_replaced_bags() {
        let mut outcome = outcome();
        outcome.receipt = Some("12".to_owned());
        outcome.changed = Some(true);
        outcome.skipped = 3;
        outcome.refusals = vec![Refusal::bag_with_nodes("a")];
        outcome.replaced = vec![ReplacedBag::new("b".to_owned(), 2)];
        let answer = Ok(Reply::Written(outcome));
        assert_eq!(decode(&encode(&answer)).unwrap(), answer);
    }

    #[test]
    fn a_refusal_has_fixed_bytes_and_its_words_decide_nothing() {
        let refusal =
            Refusal::new(RefusalKind::Invalid, "no").with_cause(RefusalCause::FailedCheck);
        let answer = Err(refusal.of_edit(2));
        assert_eq!(encode(&answer), [3, 11, 1, 11, 1, 2, 2, b'n', b'o', 0]);
        assert_eq!(decode(&encode(&answer)).unwrap(), answer);
        let resembling = Err(Refusal::new(
            RefusalKind::Missing,
            "edit 1: there is no node a",
        ));
        assert_eq!(decode(&encode(&resembling)).unwrap(), resembling);
    }

    #[test]
    fn a_long_answer_loses_only_texts() {
        let long = "é".repeat(ANSWER_BYTES_MAX);
        let refusal = Refusal::failed_check(&long, "a", None).of_edit(300);
        let kept = decode(&encode(&Err(refusal))).unwrap().unwrap_err();
        assert_eq!(
            (kept.specific_cause(), kept.edit()),
            (Some(RefusalCause::FailedCheck), Some(300))
        );

        let mut short = outcome();
        short.receipt = Some("12".to_owned());
        let mut whole = short.clone();
        whole.replaced = vec![ReplacedBag::new(long, 2)];
        assert_eq!(
            decode(&encode(&Ok(Reply::Written(whole)))).unwrap(),
            Ok(Reply::Written(short))
        );
    }

    #[test]
    fn damaged_bytes_are_an_error() {
        for bytes in [&[][..], &[9], &[0, 2], &[2, 1]] {
            assert!(decode(bytes).is_err(), "{bytes:?}");
        }
    }
}
