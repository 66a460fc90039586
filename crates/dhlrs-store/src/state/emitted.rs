//! Writes of triggers, until they are on disk.
//!
//! A trigger fires only once, so its writes must survive a failed sync. Once the log has been read again, the writes that it
//! does not have are judged and ordered anew. They are lost only if the process ends.

use std::collections::VecDeque;

use dhlrs_codec as codec;
use dhlrs_wire::Intent;

use crate::port::{Output, Outputs};

/// The most bytes of encoded edits that may wait. Over the limit, further writes of triggers are dropped with a warning.
const EMITTED_BYTES_MAX: usize = 256 << 20;

#[derive(Debug, Default)]
pub(crate) struct Emitted {
    /// Writes that are not ordered yet, because the gathering ticket was full.
    waiting: VecDeque<Waiting>,
    /// Writes that are ordered and not on disk yet. Each has the revision of head after it was judged.
    ordered: VecDeque<(u64, Waiting)>,
    bytes: usize,
}

#[derive(Debug)]
pub(crate) struct Waiting {
    pub(crate) intent: Intent,
    bytes: usize,
}

impl Emitted {
    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub(crate) fn push(&mut self, intent: Intent, out: &mut Outputs) {
        let room = EMITTED_BYTES_MAX - self.bytes;
        match codec::encode(&intent.edits, room) {
            Ok(edits) => {
                let bytes = edits.len();
                self.bytes += bytes;
                self.waiting.push_back(Waiting { intent, bytes });
            }
            Err(_) => out.push(Output::Warning(format!(
                "a trigger's write was dropped: more than {EMITTED_BYTES_MAX} bytes wait for the disk"
            ))),
        }
    }

    pub(crate) fn pop(&mut self) -> Option<Waiting> {
        self.waiting.pop_front()
    }

    /// Notes that a popped write was judged. Head was at `revision` after it.
    pub(crate) fn note_ordered(&mut self, revision: u64, emitted: Waiting) {
        self.ordered.push_back((revision, emitted));
    }

    /// Forgets the writes up to this revision, which is on disk.
    pub(crate) fn note_durable(&mut self, durable: u64) {
        while let Some((_, emitted)) = self
            .ordered
            .pop_front_if(|(revision, _)| *revision <= durable)
        {
            self.bytes -= emitted.bytes;
        }
    }

    /// Takes back the writes after `revision`, with which the log ends that was read again. They are ordered anew, before
    /// those that were waiting.
    pub(crate) fn take_back(&mut self, revision: u64) {
        self.note_durable(revision);
        while let Some((_, emitted)) = self.ordered.pop_back() {
            self.waiting.push_front(emitted);
        }
    }
}
