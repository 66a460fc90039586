//! A forward's send window: the messages that await an answer, and the limit on their number.

use std::collections::VecDeque;

use dhlrs_bag::{GuardedEdit, MsgId, SubscriberId};
use dhlrs_clock::Stamp;
use dhlrs_wire::Intent;

use crate::durable::cursor::bit;
use crate::durable::session::SessionId;

/// The window size in messages at the start, and after a failure.
const MESSAGES_MIN: usize = 64;
/// The maximum number of messages in flight.
const FORWARD_MESSAGES_MAX: usize = 2_048;
/// The maximum number of bytes in flight, unless [`MESSAGES_MIN`] messages need more bytes.
const BYTES_MAX: usize = 1 << 20;
/// An answer within this many ms widens the window, and a slower answer narrows it. This avoids timeouts on a slow
/// link.
const QUICK_MS_MAX: u64 = 2_500;
/// The number of messages that are sent individually after a batched request has failed. Each further failure doubles
/// the number.
const SINGLE_MESSAGES: u64 = 128;

#[derive(Debug, Default)]
pub(super) struct Window {
    pub(super) flights: VecDeque<Flight>,
    /// The number of messages that may be in flight beyond [`MESSAGES_MIN`].
    extra_messages: usize,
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
    /// Estimated size on the wire.
    pub(super) bytes: usize,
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
        }
    }
}

impl Window {
    /// Whether the window has room for another message after this many messages and bytes.
    pub(super) const fn has_room_after(&self, messages: usize, bytes: usize) -> bool {
        messages < MESSAGES_MIN
            || messages < MESSAGES_MIN + self.extra_messages && bytes < BYTES_MAX
    }

    /// Returns the messages up to revision `upto` that may be sent now, and marks them as in flight.
    pub(super) fn send(&mut self, now_ms: u64, session: SessionId, upto: u64) -> Vec<Intent> {
        let mut intents = Vec::new();
        let mut place = 0;
        let mut bytes = 0;
        while self.has_room_after(place, bytes)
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
            bytes += flight.bytes;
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

    /// Adjusts the window size to the round-trip time of a batch with this many messages.
    pub(super) fn note_shared_answer(&mut self, messages: usize, took_ms: u64) {
        self.singles = 0;
        if took_ms > QUICK_MS_MAX {
            self.extra_messages = self.extra_messages.saturating_sub(messages);
        } else if self.flights.len() > self.extra_messages {
            self.extra_messages =
                (self.extra_messages + messages).min(FORWARD_MESSAGES_MAX - MESSAGES_MIN);
        }
    }

    /// Records the failure of a batched request. A process of an earlier release cannot decode such a request, and a
    /// slow link may not carry it in time.
    pub(super) fn note_shared_failure(&mut self) {
        if self.shares_requests() {
            self.singles = self.singles.saturating_mul(2).max(SINGLE_MESSAGES);
            self.singles_left = self.singles;
        }
        self.narrow();
    }

    pub(super) const fn narrow(&mut self) {
        self.extra_messages = 0;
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
