//! One open channel and its timers.

use std::sync::Arc;

use bytes::Bytes;

use crate::handshake::{Handshake, Role};
use crate::outbox::Outbox;
use crate::{Approach, Config, LinkId, LinkOutput, Medium, Peer, RETRANSMIT_MS_MIN, Side};

/// The minimum handshake timeout on a slow link, in ms.
const SLOW_HANDSHAKE_MS: u64 = 120_000;

/// One open channel.
#[derive(Debug)]
pub(crate) struct Connection {
    pub(crate) side: Side,
    /// Whether an outgoing connection goes to an address that no operator has configured.
    pub(crate) is_unsolicited: bool,
    /// Whether only the keys added with [`Admission::list`](crate::Admission::list) are admitted.
    pub(crate) needs_listing: bool,

    pub(crate) medium: Medium,
    /// Whether the channel may lose or reorder frames, so that an invalid frame need not be the fault of the peer.
    pub(crate) is_lossy: bool,
    pub(crate) outbox: Outbox,
    pub(crate) phase: Phase,
    /// Monotonic time in ms at which the last bytes arrived, or the channel was opened.
    pub(crate) heard_ms: u64,
    /// Monotonic time in ms at which the peer was last pinged.
    pub(crate) asked_ms: u64,
    /// Handshake frames to resend until the peer answers. `None`: no frames need resending.
    pub(crate) repeat: Option<Repeat>,
    /// Monotonic time in ms for which the timer of this connection is set. `None`: the timer is not set.
    pub(crate) armed_ms: Option<u64>,
}

#[derive(Debug)]
pub(crate) enum Phase {
    Handshake(Box<Handshake>),
    Up(Arc<Peer>),
}

/// Frames of the handshake that the peer has not answered yet, on a transport that may lose them.
#[derive(Debug)]
pub(crate) struct Repeat {
    pub(crate) frames: Vec<Bytes>,
    pub(crate) wait_ms: u64,
    pub(crate) due_ms: u64,
}

impl Repeat {
    pub(crate) fn new(frames: Vec<Bytes>, now_ms: u64) -> Self {
        Self {
            frames,
            wait_ms: RETRANSMIT_MS_MIN,
            due_ms: now_ms + RETRANSMIT_MS_MIN,
        }
    }
}

impl Connection {
    pub(crate) fn new(
        link: LinkId,
        side: Side,
        medium: Medium,
        is_lossy: bool,
        handshake: Handshake,
        now_ms: u64,
    ) -> Self {
        Self {
            side,
            is_unsolicited: false,
            needs_listing: false,
            medium,
            is_lossy,
            outbox: Outbox::new(link),
            phase: Phase::Handshake(Box::new(handshake)),
            heard_ms: now_ms,
            asked_ms: now_ms,
            repeat: None,
            armed_ms: None,
        }
    }

    pub(crate) fn role(&self) -> Role {
        match self.side {
            Side::Connected { .. } => Role::Connecting,
            Side::Accepted { .. } => Role::Accepting,
        }
    }

    pub(crate) fn approach(&self) -> Approach {
        match self.side {
            Side::Accepted { open: true } => Approach::OwnUser,
            Side::Accepted { open: false } => Approach::Unknown,
            Side::Connected { .. } if self.is_unsolicited => Approach::Unknown,
            Side::Connected { .. } if self.medium == Medium::Local => Approach::DialledOwnUser,
            Side::Connected { .. } => Approach::Dialled,
        }
    }

    /// A slow connection has no pings and no idle timeout, because one frame can take an hour.
    pub(crate) fn is_slow(&self) -> bool {
        self.medium == Medium::Slow
    }

    /// Sends a handshake answer from the accepting side.
    pub(crate) fn answer(&mut self, frames: Vec<Bytes>, outputs: &mut Vec<LinkOutput>) {
        for frame in &frames {
            self.outbox.put(frame.clone(), outputs);
        }
        // Resend these frames only when the peer resends its own frames, not by a timer: the peer may not even exist.
        self.repeat = self.is_lossy.then_some(Repeat {
            frames,
            wait_ms: 0,
            due_ms: u64::MAX,
        });
    }

    /// Resends the accepting side's last answer, which the peer has evidently not received.
    pub(crate) fn answer_again(&mut self, outputs: &mut Vec<LinkOutput>) {
        let (Side::Accepted { .. }, Some(repeat)) = (&self.side, &self.repeat) else {
            return;
        };
        for frame in &repeat.frames {
            if self.outbox.takes_control() {
                self.outbox.put(frame.clone(), outputs);
            }
        }
    }

    pub(crate) fn peer(&self) -> Option<&Arc<Peer>> {
        match &self.phase {
            Phase::Up(peer) => Some(peer),
            Phase::Handshake(_) => None,
        }
    }

    /// Monotonic time in ms at which the connection needs a tick, apart from the deadlines of its session.
    /// `u64::MAX`: never.
    pub(crate) fn deadline_ms(&self, config: &Config) -> u64 {
        let own = match &self.phase {
            Phase::Handshake(handshake) => handshake.deadline_ms,
            Phase::Up(_) if self.is_slow() => u64::MAX,
            Phase::Up(_) => self
                .question_ms(config)
                .min(self.heard_ms + config.silence_ms_max),
        };
        self.repeat
            .as_ref()
            .map_or(own, |repeat| own.min(repeat.due_ms))
    }

    pub(crate) fn question_ms(&self, config: &Config) -> u64 {
        self.heard_ms.max(self.asked_ms) + config.idle_ms_max
    }
}

/// Maximum time in ms for the handshake over this medium.
pub(crate) fn handshake_ms_max(config: &Config, medium: Medium) -> u64 {
    match medium {
        Medium::Slow => config.handshake_ms_max.max(SLOW_HANDSHAKE_MS),
        _ => config.handshake_ms_max,
    }
}
