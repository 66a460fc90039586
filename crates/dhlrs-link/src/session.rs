//! Order, acknowledgement, credit and retransmission of the messages between two processes.
//!
//! Lossy channels use go-back-N, which needs no buffer at the receiver. Only tests have such channels.

use std::collections::VecDeque;

use bytes::Bytes;

use crate::config::ACK_DELAY_MESSAGES_MAX;
use crate::frame::{self, Credit, Resume};
use crate::outbox::Outbox;
use crate::{
    ACK_DELAY_MS_MAX, CREDIT_BYTES_MAX, CREDIT_FRAMES_MAX, Counters, IN_FLIGHT_FRAMES_LOSSY_MAX,
    KeyTenure, LinkId, LinkOutput, RETRANSMIT_MS_MAX, RETRANSMIT_MS_MIN, SESSION_BYTES_MAX,
    SESSION_MESSAGES_MAX, SESSION_SHARE_BYTES, SendError, Traffic,
};

/// The minimum size in bytes at which a message can take more than a second on a slow link.
const LONG_MESSAGE_BYTES_MIN: usize = 1024;

/// The state of the messages between two processes. It is independent of the connection that carries them.
#[derive(Debug)]
pub(crate) struct Session {
    id: [u8; 16],
    peer_incarnation: [u8; 16],
    pub(crate) peer_tenure: KeyTenure,
    attached: Option<Attached>,
    detached_ms: u64,

    // Invariant: contains the messages from acked + 1 on, without a gap; acked < next <= acked + queue.len() + 1.
    queue: VecDeque<Bytes>,
    queue_bytes: usize,
    acked: u64,
    acked_bytes: u64,
    next: u64,
    next_bytes: u64,
    sent_max: u64,
    limit_frames: u64,
    limit_bytes: u64,
    owes_writable: bool,

    received: u64,
    received_bytes: u64,
    granted_frames: u64,
    granted_bytes: u64,
    held: bool,

    advances: u64,
    is_within_frame: bool,
}

/// The connection that currently carries a session.
#[derive(Debug)]
struct Attached {
    link: LinkId,
    connected_by_us: bool,
    since_ms: u64,
    is_lossy: bool,
    ack_due_ms: Option<u64>,
    unacknowledged: u32,
    retransmit_ms: u64,
    retransmit_due_ms: Option<u64>,
}

/// A violation of the protocol by the peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Violation {
    AckOfTheFuture,
    OutOfTurn,
    OverCredit,
    Forgotten,
}

impl core::fmt::Display for Violation {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(match self {
            Self::AckOfTheFuture => "the peer acknowledged a message that was never sent",
            Self::OutOfTurn => "a message is missing before this one",
            Self::OverCredit => "the peer sent more than its flow-control credit",
            Self::Forgotten => "acknowledged messages were requested again",
        })
    }
}

impl Session {
    pub(crate) fn new(id: [u8; 16], peer_incarnation: [u8; 16], peer_tenure: KeyTenure) -> Self {
        Self {
            id,
            peer_incarnation,
            peer_tenure,
            attached: None,
            detached_ms: 0,
            queue: VecDeque::new(),
            queue_bytes: 0,
            acked: 0,
            acked_bytes: 0,
            next: 1,
            next_bytes: 0,
            sent_max: 0,
            limit_frames: 0,
            limit_bytes: 0,
            owes_writable: false,
            received: 0,
            received_bytes: 0,
            // Every greeting grants this credit at the start of a session.
            granted_frames: CREDIT_FRAMES_MAX,
            granted_bytes: CREDIT_BYTES_MAX,
            held: false,
            advances: 0,
            is_within_frame: false,
        }
    }

    pub(crate) fn peer_incarnation(&self) -> &[u8; 16] {
        &self.peer_incarnation
    }

    pub(crate) fn resume(&self) -> Resume {
        Resume {
            session: self.id,
            received: self.received,
        }
    }

    pub(crate) fn link(&self) -> Option<LinkId> {
        self.attached.as_ref().map(|attached| attached.link)
    }

    pub(crate) fn connected_by_us(&self) -> bool {
        self.attached
            .as_ref()
            .is_some_and(|attached| attached.connected_by_us)
    }

    /// Monotonic time in ms at which the current connection was established. `None`: there is no connection.
    pub(crate) fn attached_ms(&self) -> Option<u64> {
        self.attached.as_ref().map(|attached| attached.since_ms)
    }

    pub(crate) fn detached_ms(&self) -> u64 {
        self.detached_ms
    }

    pub(crate) fn unacknowledged(&self) -> usize {
        self.queue.len()
    }

    pub(crate) fn unknown_messages(&self) -> u64 {
        self.sent_max.saturating_sub(self.acked)
    }

    pub(crate) fn unsent_messages(&self) -> u64 {
        self.queue.len() as u64 - self.unknown_messages()
    }

    /// The credit that the peer still has. Every greeting contains this value.
    pub(crate) fn credit(&mut self) -> Credit {
        if !self.held {
            self.granted_frames = self.received + CREDIT_FRAMES_MAX;
            self.granted_bytes = self.received_bytes + CREDIT_BYTES_MAX;
        }
        Credit {
            frames: self.granted_frames - self.received,
            bytes: self.granted_bytes - self.received_bytes,
        }
    }

    /// Continues the session over a new connection. `peer_received` is the last message that the peer has received.
    pub(crate) fn attach(
        &mut self,
        now_ms: u64,
        link: LinkId,
        connected_by_us: bool,
        is_lossy: bool,
        peer_received: u64,
        credit: Credit,
    ) -> Result<(), Violation> {
        if peer_received < self.acked {
            return Err(Violation::Forgotten);
        }
        self.forget_acknowledged(peer_received)?;
        self.next = self.acked + 1;
        self.next_bytes = self.acked_bytes;
        self.limit_frames = self.acked.saturating_add(credit.frames);
        self.limit_bytes = self.acked_bytes.saturating_add(credit.bytes);
        self.attached = Some(Attached {
            link,
            connected_by_us,
            since_ms: now_ms,
            is_lossy,
            ack_due_ms: None,
            unacknowledged: 0,
            retransmit_ms: RETRANSMIT_MS_MIN,
            retransmit_due_ms: None,
        });
        Ok(())
    }

    pub(crate) fn detach(&mut self, now_ms: u64) {
        self.attached = None;
        self.detached_ms = now_ms;
    }

    pub(crate) fn queue_bytes(&self) -> usize {
        self.queue_bytes
    }

    pub(crate) fn traffic(&self) -> Traffic {
        Traffic {
            sent_bytes: self.acked_bytes,
            received_bytes: self.received_bytes,
            waiting_bytes: self.queue_bytes as u64,
            advances: self.advances,
            is_within_frame: self.is_within_frame,
        }
    }

    pub(crate) fn note_advance(&mut self) {
        self.advances += 1;
        self.is_within_frame = true;
    }

    /// Whether queuing the message would raise the session's size past a multiple of [`SESSION_SHARE_BYTES`].
    pub(crate) fn begins_a_share(&self, message: &Bytes) -> bool {
        let share = |bytes: usize| bytes / SESSION_SHARE_BYTES;
        share(self.queue_bytes + message.len()) > share(self.queue_bytes)
    }

    /// Refuses a message. The sender is notified when the session has room again.
    pub(crate) fn refuse(&mut self) -> SendError {
        self.owes_writable = true;
        SendError::Full
    }

    pub(crate) fn push(&mut self, message: &Bytes) -> Result<(), SendError> {
        if self.queue.len() >= SESSION_MESSAGES_MAX || self.queue_bytes >= SESSION_BYTES_MAX {
            return Err(self.refuse());
        }
        self.queue_bytes += message.len();
        self.queue.push_back(message.clone());
        Ok(())
    }

    /// Whether the session has room again after it refused a message. Returns `true` once after a refusal.
    pub(crate) fn becomes_writable(&mut self) -> bool {
        let roomy = self.queue.len() <= SESSION_MESSAGES_MAX / 2
            && self.queue_bytes <= SESSION_BYTES_MAX / 2;
        roomy && core::mem::take(&mut self.owes_writable)
    }

    /// Handles a message from the peer. Returns whether the message is new and must be passed on.
    pub(crate) fn on_data(
        &mut self,
        now_ms: u64,
        seq: u64,
        ack: u64,
        message_bytes: usize,
    ) -> Result<bool, Violation> {
        self.on_ack(now_ms, ack, None)?;
        let message_bytes = message_bytes as u64;
        if seq <= self.received {
            self.acknowledge_at(now_ms);
            return Ok(false);
        }
        if seq > self.received + 1 {
            self.acknowledge_at(now_ms);
            let may_be = self
                .attached
                .as_ref()
                .is_some_and(|attached| attached.is_lossy);
            return if may_be {
                Ok(false)
            } else {
                Err(Violation::OutOfTurn)
            };
        }
        if seq > self.granted_frames || self.received_bytes + message_bytes > self.granted_bytes {
            return Err(Violation::OverCredit);
        }
        self.received = seq;
        self.received_bytes += message_bytes;
        let runs_low = self.granted_frames - self.received < CREDIT_FRAMES_MAX / 2
            || self.granted_bytes - self.received_bytes < CREDIT_BYTES_MAX / 2;
        if let Some(attached) = &mut self.attached {
            attached.unacknowledged += 1;
            let at_once =
                attached.unacknowledged >= ACK_DELAY_MESSAGES_MAX || (runs_low && !self.held);
            self.acknowledge_at(if at_once {
                now_ms
            } else {
                now_ms + ACK_DELAY_MS_MAX
            });
        }
        Ok(true)
    }

    pub(crate) fn on_ack(
        &mut self,
        now_ms: u64,
        received: u64,
        credit: Option<Credit>,
    ) -> Result<(), Violation> {
        if received < self.acked {
            return Ok(());
        }
        let progress = received > self.acked;
        self.is_within_frame = false;
        // The peer resends its acknowledgement while it is receiving a long frame.
        let is_long = |message: &Bytes| message.len() >= LONG_MESSAGE_BYTES_MIN;
        self.advances +=
            u64::from(!progress && credit.is_some() && self.queue.front().is_some_and(is_long));
        self.forget_acknowledged(received)?;
        if let Some(credit) = credit {
            self.limit_frames = self
                .limit_frames
                .max(self.acked.saturating_add(credit.frames));
            self.limit_bytes = self
                .limit_bytes
                .max(self.acked_bytes.saturating_add(credit.bytes));
        }
        if self.next <= self.acked {
            self.next = self.acked + 1;
            self.next_bytes = self.acked_bytes;
        }
        if let Some(attached) = self.attached.as_mut().filter(|_| progress) {
            attached.retransmit_ms = RETRANSMIT_MS_MIN;
            // On a reliable transport, a late acknowledgement does not mean that a message was lost.
            let is_open = attached.is_lossy && self.next > self.acked + 1;
            attached.retransmit_due_ms = is_open.then_some(now_ms + RETRANSMIT_MS_MIN);
        }
        Ok(())
    }

    fn forget_acknowledged(&mut self, received: u64) -> Result<(), Violation> {
        if received > self.sent_max {
            return Err(Violation::AckOfTheFuture);
        }
        while self.acked < received {
            let Some(message) = self.queue.pop_front() else {
                return Err(Violation::AckOfTheFuture);
            };
            self.queue_bytes -= message.len();
            self.acked += 1;
            self.acked_bytes += message.len() as u64;
        }
        Ok(())
    }

    /// Schedules an acknowledgement, unless an earlier one is scheduled.
    pub(crate) fn acknowledge_at(&mut self, at_ms: u64) {
        if let Some(attached) = &mut self.attached {
            attached.ack_due_ms = Some(attached.ack_due_ms.map_or(at_ms, |due| due.min(at_ms)));
        }
    }

    pub(crate) fn hold(&mut self) {
        self.held = true;
    }

    pub(crate) fn release(&mut self, now_ms: u64) {
        self.held = false;
        self.acknowledge_at(now_ms);
    }

    /// Sends all messages that may be sent now, then an acknowledgement if one is due and no message has carried it.
    pub(crate) fn pump(
        &mut self,
        now_ms: u64,
        outbox: &mut Outbox,
        counters: &mut Counters,
        outputs: &mut Vec<LinkOutput>,
    ) {
        let Some(mut attached) = self.attached.take() else {
            return;
        };
        let lossy = attached.is_lossy;
        if attached.retransmit_due_ms.is_some_and(|due| due <= now_ms) {
            self.next = self.acked + 1;
            self.next_bytes = self.acked_bytes;
            attached.retransmit_ms = (attached.retransmit_ms * 2).min(RETRANSMIT_MS_MAX);
            attached.retransmit_due_ms = None;
            // The acknowledgement that granted more credit may be lost. A ping makes the peer send another
            // acknowledgement.
            if self.waits_for_credit() && outbox.takes_control() {
                outbox.put(frame::ping(), outputs);
            }
        }
        while let Some((message, through)) = self.next_message() {
            let in_flight = self.next - self.acked - 1;
            if lossy && in_flight >= IN_FLIGHT_FRAMES_LOSSY_MAX || !outbox.takes_message() {
                break;
            }
            outbox.put(frame::data(self.next, self.received, message), outputs);
            if self.next <= self.sent_max {
                counters.retransmitted += 1;
            }
            self.sent_max = self.sent_max.max(self.next);
            self.next += 1;
            self.next_bytes = through;
            attached.unacknowledged = 0;
            // Messages carry no credit, so an acknowledgement that is already due must still be sent.
            attached.ack_due_ms = attached.ack_due_ms.filter(|due| *due <= now_ms);
        }
        let unanswered = self.next > self.acked + 1 || self.waits_for_credit();
        if lossy && unanswered && attached.retransmit_due_ms.is_none() {
            attached.retransmit_due_ms = Some(now_ms + attached.retransmit_ms);
        }
        if attached.ack_due_ms.is_some_and(|due| due <= now_ms) && outbox.takes_ack() {
            attached.ack_due_ms = None;
            attached.unacknowledged = 0;
            let credit = self.credit();
            outbox.put_ack(frame::ack(self.received, credit), outputs);
        }
        self.attached = Some(attached);
    }

    /// Returns the next message if the peer's credit covers it, and the total size in bytes of all messages up to that
    /// message.
    fn next_message(&self) -> Option<(&Bytes, u64)> {
        let at = usize::try_from(self.next - self.acked - 1).ok()?;
        let message = self.queue.get(at)?;
        let through = self.next_bytes + message.len() as u64;
        let covered = self.next <= self.limit_frames && through <= self.limit_bytes;
        covered.then_some((message, through))
    }

    /// Whether all sent messages are acknowledged, and the credit does not cover the next message.
    fn waits_for_credit(&self) -> bool {
        self.next == self.acked + 1 && !self.queue.is_empty() && self.next_message().is_none()
    }

    /// Monotonic time in ms at which [`Session::pump`] is due. `None`: nothing is due.
    pub(crate) fn deadline_ms(&self, outbox: &Outbox) -> Option<u64> {
        let attached = self.attached.as_ref()?;
        // While an earlier acknowledgement is in the driver's queue, the next one waits for the queue and needs no timer.
        let ack_due_ms = attached.ack_due_ms.filter(|_| outbox.takes_ack());
        match (ack_due_ms, attached.retransmit_due_ms) {
            (Some(ack), Some(retransmit)) => Some(ack.min(retransmit)),
            (ack, retransmit) => ack.or(retransmit),
        }
    }
}
