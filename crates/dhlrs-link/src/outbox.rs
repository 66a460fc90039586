//! Frames that the driver has not sent yet.

use std::collections::VecDeque;

use bytes::Bytes;

use crate::frame;
use crate::seal::Seal;
use crate::{LINK_BYTES_MAX, LINK_FRAMES_MAX, LinkId, LinkOutput};

/// Number of slots in the driver's queue that are reserved for frames without a message: handshake, acknowledgement, ping and
/// goodbye.
const CONTROL_FRAMES_MAX: usize = 16;

/// The frames of one connection that the driver has queued but not sent yet.
#[derive(Debug)]
pub(crate) struct Outbox {
    link: LinkId,
    unsent: VecDeque<Unsent>,
    unsent_bytes: usize,
    acks_unsent: usize,
    /// The cipher state. `None`: frames are sent unencrypted.
    seal: Option<Seal>,
}

#[derive(Clone, Copy, Debug)]
struct Unsent {
    bytes: usize,
    is_ack: bool,
}

impl Outbox {
    pub(crate) fn new(link: LinkId) -> Self {
        Self {
            link,
            unsent: VecDeque::new(),
            unsent_bytes: 0,
            acks_unsent: 0,
            seal: None,
        }
    }

    /// Encrypts each frame that is queued from now on. A frame that is queued again gets a new number.
    pub(crate) fn seal_with(&mut self, seal: Seal) {
        self.seal = Some(seal);
    }

    pub(crate) const fn is_sealed(&self) -> bool {
        self.seal.is_some()
    }

    /// The cipher state, for decrypting received frames.
    pub(crate) const fn seal_mut(&mut self) -> Option<&mut Seal> {
        self.seal.as_mut()
    }

    pub(crate) fn takes_message(&self) -> bool {
        self.unsent.len() < LINK_FRAMES_MAX - CONTROL_FRAMES_MAX
            && self.unsent_bytes < LINK_BYTES_MAX
    }

    // One unsent acknowledgement is enough: the next acknowledgement is created after the queued one has been sent, and
    // covers more messages.
    pub(crate) fn takes_ack(&self) -> bool {
        self.acks_unsent == 0 && self.takes_control()
    }

    pub(crate) fn takes_control(&self) -> bool {
        self.unsent.len() < LINK_FRAMES_MAX - 1
    }

    pub(crate) fn put(&mut self, frame: Bytes, outputs: &mut Vec<LinkOutput>) {
        self.push(frame, false, outputs);
    }

    pub(crate) fn put_ack(&mut self, frame: Bytes, outputs: &mut Vec<LinkOutput>) {
        self.acks_unsent += 1;
        self.push(frame, true, outputs);
    }

    fn push(&mut self, frame: Bytes, is_ack: bool, outputs: &mut Vec<LinkOutput>) {
        let frame = match &mut self.seal {
            Some(seal) if !frame::precedes_seal(&frame) => seal.seal(&frame),
            _ => frame,
        };
        self.unsent_bytes += frame.len();
        self.unsent.push_back(Unsent {
            bytes: frame.len(),
            is_ack,
        });
        outputs.push(LinkOutput::Send {
            link: self.link,
            frame,
        });
    }

    pub(crate) fn sent(&mut self, frames: usize) {
        for unsent in self.unsent.drain(..frames.min(self.unsent.len())) {
            self.unsent_bytes -= unsent.bytes;
            self.acks_unsent -= usize::from(unsent.is_ack);
        }
    }
}
