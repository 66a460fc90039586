//! Writes with an idempotency key. The first attempt is applied, and each retry receives the first attempt's answer.
//! The key of a refused write is not stored.

use dhlrs_bag::formats::value_to_json;
use dhlrs_clock::Time;
use dhlrs_path::Path;
use dhlrs_wire::{
    Answer, Extra, KeySeries, Once, Receipt, Refusal, RefusalKind, Reply, Revision, WriteOutcome,
};

use crate::durable::session::{KeyedWrite, StoredKey};
use crate::state::head::Head;

/// A write that has an idempotency key.
#[derive(Clone, Copy, Debug)]
pub struct Keyed<'a> {
    once: &'a Once,
    /// `None`: the key has no series.
    series: Option<KeySeries>,
    wall_ms: u64,
}

impl<'a> Keyed<'a> {
    pub fn of(now: Time, extras: &'a [Extra]) -> Option<Self> {
        let once = extras.iter().find_map(|extra| match extra {
            Extra::Once(once) => Some(once),
            _ => None,
        })?;
        let series = extras.iter().find_map(|extra| match extra {
            Extra::Series(series) => Some(*series),
            _ => None,
        });
        Some(Self {
            once,
            series,
            wall_ms: now.wall_ms,
        })
    }

    /// Returns why a new key cannot be stored. Such a refusal consumes no session counter.
    pub fn obstacle(self, head: &Head) -> Option<Refusal> {
        let is_new = head.keys.get(&self.once.key).is_none();
        let message =
            "the store has reached its limit of idempotency keys, all from the last minute";
        (is_new && head.keys.is_full(self.wall_ms, self.series))
            .then(|| Refusal::new(RefusalKind::Unavailable, message))
    }

    /// Returns the answer for a key that was used before, or `None` if the key is new.
    pub fn repeated(self, head: &Head) -> Option<Answer> {
        let Some(first) = head.keys.get(&self.once.key) else {
            let message =
                "this idempotency key is forgotten, because a later key of its series was used";
            return head
                .keys
                .has_passed(self.series?)
                .then(|| Err(Refusal::new(RefusalKind::Invalid, message).with_unknown_outcome()));
        };
        if first.request != self.once.request {
            let message = "the idempotency key was used for another request";
            return Some(Err(Refusal::new(RefusalKind::Invalid, message)));
        }
        let mut outcome = WriteOutcome::at(first.revision);
        outcome.receipt = Some(first.receipt.to_string());
        Some(Ok(Reply::Written(outcome)))
    }

    /// Returns the record of the key. `head` already includes the changes of the intent. `subject` is the bag node of
    /// the receipt.
    pub(crate) fn applied(
        self,
        head: &Head,
        subject: Option<&Path<'_>>,
        is_drafted: bool,
        revision: Revision,
    ) -> StoredKey {
        let Once {
            key,
            request,
            receipt,
        } = *self.once;
        let receipt = match receipt {
            Receipt::Nothing => None,
            Receipt::Label => subject.and_then(|item| Some(item.last()?.label()?.to_owned())),
            // The tree lacks the adds of drafts.
            Receipt::Sum if is_drafted => None,
            Receipt::Sum => subject.and_then(|sum| head.bag.node(sum)?.value().map(value_to_json)),
        };
        let write = KeyedWrite {
            key,
            request,
            wall_ms: self.wall_ms,
            revision,
            receipt: receipt.unwrap_or_default().into(),
        };
        StoredKey {
            write,
            series: self.series,
        }
    }
}
