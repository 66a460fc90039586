//! The requests that carry the writes of a session.

use dhlrs_clock::Time;
use dhlrs_path::StoreAddress;
use dhlrs_wire::{Extra, Request, WRITES_MAX};

use super::entry::Entry;
use super::{ATTEMPT_TIMEOUT_MS, Effect, Session, State};
use crate::requests::origin::{Attempt, AttemptKind};

/// The maximum size in bytes of the writes that share a request. A larger write gains nothing from sharing.
const BULK_BYTES_MAX: usize = 32 << 10;
/// The assumed speed of a slow link, about 128 kbit/s. An attempt without a caller gets the time that its write needs
/// at this speed.
const THIN_BYTES_PER_MS: usize = 16;

impl Session {
    /// Sends all writes that are not in flight, in order. Opens the session first if it is closed.
    pub(super) fn send(&mut self, now: Time, target: &StoreAddress, effects: &mut Vec<Effect>) {
        self.send_from(0, now, target, effects);
    }

    /// Like [`send`](Self::send), but assumes that the writes before index `first` are already in flight.
    pub(super) fn send_from(
        &mut self,
        first: usize,
        now: Time,
        target: &StoreAddress,
        effects: &mut Vec<Effect>,
    ) {
        let id = match self.state {
            State::Opening => return,
            State::Closed => return self.open(now, target, effects),
            State::Open(id) => id,
        };
        let mut request: Vec<&Entry> = Vec::new();
        let mut bytes = 0;
        for entry in self
            .entries
            .range_mut(first..)
            .filter(|entry| !entry.is_in_flight)
        {
            if entry.counter() == 0 {
                entry.write.intent.msg_id.counter = self.next_counter;
                self.next_counter += 1;
            }
            entry.write.intent.msg_id.session = id;
            entry.is_in_flight = true;
            entry.attempts += 1;
            let joins = self.sends_bulk
                && request.len() < WRITES_MAX
                && entry.bytes.saturating_add(bytes) <= BULK_BYTES_MAX
                && request.last().is_some_and(|last| may_follow(last, entry));
            if !joins {
                effects.extend(sending(now, (target, self.generation), &request));
                request.clear();
                bytes = 0;
            }
            bytes = entry.bytes.saturating_add(bytes);
            request.push(entry);
        }
        effects.extend(sending(now, (target, self.generation), &request));
    }

    fn open(&mut self, now: Time, target: &StoreAddress, effects: &mut Vec<Effect>) {
        let Some(latest) = self.entries.iter().map(|entry| entry.deadline_ms).max() else {
            return;
        };
        self.state = State::Opening;
        effects.push(Effect::Send {
            attempt: self.attempt(target, AttemptKind::Open),
            request: Request::OpenSession,
            principal: None,
            timeout_ms: latest.saturating_sub(now.monotonic_ms).max(1),
        });
    }
}

fn may_follow(last: &Entry, next: &Entry) -> bool {
    let is_plain = |entry: &Entry| matches!(entry.write.intent.extras[..], [] | [Extra::Untyped]);
    is_plain(last)
        && is_plain(next)
        && last.write.principal == next.write.principal
        && last.counter() + 1 == next.counter()
}

/// Returns the request for these writes, with the longest timeout of their callers. `None`: there are no writes.
fn sending(
    now: Time,
    (target, generation): (&StoreAddress, u64),
    entries: &[&Entry],
) -> Option<Effect> {
    let timeouts = entries.iter().map(|entry| match entry.caller {
        Some(_) => entry.deadline_ms.saturating_sub(now.monotonic_ms).max(1),
        None => ATTEMPT_TIMEOUT_MS.max((entry.bytes / THIN_BYTES_PER_MS) as u64),
    });
    let attempt = Attempt {
        target: target.clone(),
        generation,
        kind: AttemptKind::Writes {
            first: entries.first()?.counter(),
            count: entries.len(),
        },
    };
    let request = match entries {
        [one] => one.write.clone().into(),
        _ => Request::Writes(
            entries
                .iter()
                .map(|entry| entry.write.intent.clone())
                .collect(),
        ),
    };
    Some(Effect::Send {
        attempt,
        request,
        principal: entries.first()?.write.principal.clone(),
        timeout_ms: timeouts.max()?,
    })
}
