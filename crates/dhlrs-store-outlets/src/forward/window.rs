//! A forward's send window: the messages that await an answer, and the limit on their size.

use std::collections::VecDeque;
use std::ops::Range;

use dhlrs_bag::{GuardedEdit, MsgId, SubscriberId};
use dhlrs_clock::Stamp;
use dhlrs_store_core::durable::cursor::bit;
use dhlrs_store_core::durable::session::SessionId;
use dhlrs_wire::Intent;

/// The window size in messages at the start, and after a failure.
const MESSAGES_MIN: usize = 64;
/// The maximum number of bytes in flight, unless [`MESSAGES_MIN`] messages need more bytes.
const FORWARD_FLIGHT_BYTES_MAX: u64 = 2 << 20;
/// A smaller message counts as this many bytes, for its envelope.
const MESSAGE_BYTES_MIN: u64 = 128;
/// An answer within this many ms widens the window, and a slower answer narrows it. This avoids timeouts on a slow
/// link.
pub(super) const QUICK_MS_MAX: u64 = 2_500;
/// The factor by which the window grows in one round trip at most.
const GROWTH_MAX: u64 = 8;
/// Beyond this many bytes, the window grows only while messages do not queue on the link.
const QUEUING_BYTES_MAX: u64 = 256 << 10;
/// The number of messages that are sent individually after a batched request has failed. Each further failure doubles
/// the number.
const SINGLE_MESSAGES: u64 = 128;

#[derive(Debug, Default)]
pub(super) struct Window {
    pub(super) flights: VecDeque<Flight>,
    /// The bytes that may be in flight. [`MESSAGES_MIN`] messages always may.
    bytes_max: u64,
    /// The shortest round trip in ms since the last failure. `None`: there was no answer yet.
    quickest_ms: Option<u64>,
    /// The number of answers to wait for before messages are batched again.
    singles_left: u64,
    /// The last value that `singles_left` began with. 0: a batched request has succeeded since.
    singles: u64,
}

/// A message that has no answer yet, or waits for the answers to earlier messages.
#[derive(Debug)]
pub(super) struct Flight {
    pub(super) counter: u64,
    pub(super) revision: u64,
    pub(super) last_of_revision: bool,
    pub(super) message: Message,
    /// The estimated place of the message in the stream of bytes on the wire.
    pub(super) span: Range<u64>,
    /// Whether all edits were left out, as echoes or removals. The message is still sent, because it has a counter.
    pub(super) is_emptied: bool,
    /// Monotonic time in ms of the last attempt. `None`: this process has not sent the message.
    pub(super) sent_ms: Option<u64>,
    pub(super) under_way: bool,
    pub(super) answered: bool,
}

#[derive(Debug)]
pub(super) struct Message {
    pub(super) edits: Vec<GuardedEdit>,
    pub(super) reason: Option<String>,
    pub(super) stamp: Stamp,
    pub(super) cause: Vec<SubscriberId>,
}

impl Message {
    pub(super) fn intent(&self, session: SessionId, counter: u64) -> Intent {
        Intent {
            msg_id: MsgId { session, counter },
            edits: self.edits.clone(),
            atomic: false,
            incarnation: None,
            reason: self.reason.clone(),
            stamp: self.stamp,
            cause: self.cause.clone(),
            emitted: Vec::new(),
            extras: Vec::new(),
        }
    }
}

impl Window {
    /// Whether the window has room for another message after its first `messages`.
    pub(super) fn has_room_after(&self, messages: usize) -> bool {
        messages < MESSAGES_MIN || self.bytes_of(0..messages) < self.bytes_max
    }

    /// Returns the [span](Flight::span) of the next message.
    pub(super) fn next_span(&self, bytes: usize) -> Range<u64> {
        let start = self.flights.back().map_or(0, |last| last.span.end);
        start..start + MESSAGE_BYTES_MIN.max(bytes as u64)
    }

    fn bytes_of(&self, places: Range<usize>) -> u64 {
        let last = places
            .clone()
            .next_back()
            .and_then(|last| self.flights.get(last));
        last.map_or(0, |last| {
            last.span.end - self.flights[places.start].span.start
        })
    }

    /// Returns the messages up to revision `upto` that may be sent now, and marks them as in flight.
    pub(super) fn send(&mut self, now_ms: u64, session: SessionId, upto: u64) -> Vec<Intent> {
        let mut intents = Vec::new();
        let mut place = 0;
        while self.has_room_after(place)
            && let Some(flight) = self
                .flights
                .get_mut(place)
                .filter(|flight| flight.revision <= upto)
        {
            if !flight.under_way && !flight.answered {
                flight.under_way = true;
                flight.sent_ms = Some(now_ms);
                intents.push(flight.message.intent(session, flight.counter));
            }
            place += 1;
        }
        intents
    }

    pub(super) fn find(&mut self, counter: u64) -> Option<&mut Flight> {
        let place = self
            .flights
            .partition_point(|flight| flight.counter < counter);
        self.flights
            .get_mut(place)
            .filter(|flight| flight.counter == counter)
    }

    pub(super) fn is_in_flight(&self) -> bool {
        self.flights
            .iter()
            .any(|flight| flight.under_way && !flight.answered)
    }

    /// Returns the last revision that the target may have. 0: the target has none of the window's messages.
    pub(super) fn sent_upto(&self) -> u64 {
        let sent = self
            .flights
            .iter()
            .rfind(|flight| flight.sent_ms.is_some() || flight.answered);
        sent.map_or(0, |flight| flight.revision)
    }

    pub(super) fn take_back_all(&mut self) {
        for flight in &mut self.flights {
            flight.under_way = false;
        }
    }

    /// Renumbers the messages from 1. Answered messages among the first 64 get no number, and are returned as a bitmap.
    pub(super) fn count_anew(&mut self) -> u64 {
        let mut counter = 0;
        let mut answered_ahead = 0;
        for (place, flight) in self.flights.iter_mut().enumerate() {
            flight.answered &= bit(place) != 0;
            counter += u64::from(!flight.answered);
            flight.counter = counter;
            flight.under_way = false;
            if flight.answered {
                answered_ahead |= bit(place);
            }
        }
        answered_ahead
    }

    pub(super) const fn shares_requests(&self) -> bool {
        self.singles_left == 0
    }

    /// Adjusts the window size to the round-trip time of the request with `count` messages from the counter `first`.
    pub(super) fn note_shared_answer(&mut self, now_ms: u64, first: u64, count: usize) {
        let Some(sent_ms) = self.find(first).and_then(|flight| flight.sent_ms) else {
            return;
        };
        self.singles = 0;
        let place = self
            .flights
            .partition_point(|flight| flight.counter < first);
        let bytes = self.bytes_of(place..place + count);
        let took_ms = now_ms.saturating_sub(sent_ms).max(1);
        let quickest_ms = *self
            .quickest_ms
            .insert(self.quickest_ms.unwrap_or(took_ms).min(took_ms));
        if took_ms > QUICK_MS_MAX {
            self.bytes_max = self.bytes_max.saturating_sub(bytes);
        } else if self.bytes_of(0..self.flights.len()) * GROWTH_MAX > self.bytes_max {
            let growth = if took_ms <= quickest_ms + quickest_ms / 2 {
                (2 * QUICK_MS_MAX / took_ms).min(GROWTH_MAX)
            } else if self.bytes_max < QUEUING_BYTES_MAX {
                2
            } else {
                1
            };
            self.bytes_max =
                (self.bytes_max.max(bytes) + bytes * (growth - 1)).min(FORWARD_FLIGHT_BYTES_MAX);
        }
    }

    /// Records the failure of a batched request. A slow link may not carry such a request in time.
    pub(super) fn note_shared_failure(&mut self) {
        if self.shares_requests() {
            self.singles = self.singles.saturating_mul(2).max(SINGLE_MESSAGES);
            self.singles_left = self.singles;
        }
        self.narrow();
    }

    pub(super) const fn narrow(&mut self) {
        self.bytes_max = 0;
        self.quickest_ms = None;
    }

    /// Removes the first message, if it is answered.
    pub(super) fn pop_answered(&mut self) -> Option<Flight> {
        let flight = self.flights.pop_front_if(|flight| flight.answered)?;
        self.singles_left = self.singles_left.saturating_sub(1);
        Some(flight)
    }

    pub(super) const fn note_idle(&mut self) {
        self.singles_left = 0;
    }
}
