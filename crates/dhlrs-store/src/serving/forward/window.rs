//! The messages of a forward that wait for an answer, and how many there may be.

use std::collections::VecDeque;

use dhlrs_bag::{GuardedEdit, MsgId, SubscriberId};
use dhlrs_clock::Stamp;
use dhlrs_wire::Intent;

use crate::durable::cursor::bit;
use crate::durable::session::SessionId;

/// The messages in flight at first, and after a failure.
const MESSAGES_MIN: usize = 64;
/// The most messages in flight.
const FORWARD_MESSAGES_MAX: usize = 2_048;
/// The most bytes in flight, unless [`MESSAGES_MIN`] messages take more.
const BYTES_MAX: usize = 1 << 20;
/// An answer within this time widens the window, and a later one narrows it, in ms. So a narrow line causes no timeouts.
const QUICK_MS_MAX: u64 = 2_500;
/// The messages that are sent alone after a shared request has failed. Each further failure doubles the number.
const SINGLE_MESSAGES: u64 = 128;

#[derive(Debug, Default)]
pub(super) struct Window {
    pub(super) flights: VecDeque<Flight>,
    /// The messages that may be in flight beyond [`MESSAGES_MIN`].
    extra_messages: usize,
    /// The answers until messages may share a request again.
    singles_left: u64,
    /// The last value that `singles_left` began with. 0: a shared request has succeeded since.
    singles: u64,
}

/// A message that has no answer yet, or waits for the answers before its own.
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
    /// Whether another message may follow so many messages and bytes.
    pub(super) const fn has_room_after(&self, messages: usize, bytes: usize) -> bool {
        messages < MESSAGES_MIN
            || messages < MESSAGES_MIN + self.extra_messages && bytes < BYTES_MAX
    }

    /// Marks the messages up to a revision that may be sent now as in flight, and returns them.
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

    /// The last revision that the target may have. 0: it has none of these messages.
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

    /// Numbers the messages anew, from 1. Those of the first 64 that were answered get no number, and are returned as bits.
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

    /// Adapts the width to the time that a shared request of so many messages has taken.
    pub(super) fn note_shared_answer(&mut self, messages: usize, took_ms: u64) {
        self.singles = 0;
        if took_ms > QUICK_MS_MAX {
            self.extra_messages = self.extra_messages.saturating_sub(messages);
        } else if self.flights.len() > self.extra_messages {
            self.extra_messages =
                (self.extra_messages + messages).min(FORWARD_MESSAGES_MAX - MESSAGES_MIN);
        }
    }

    /// A process of an earlier release cannot decode a shared request, and a slow link may not carry it in time.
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
