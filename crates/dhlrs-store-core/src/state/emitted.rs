//! Holds the writes of triggers until they are on disk.
//!
//! A trigger fires only once, so its writes must survive a failed sync. Once the log has been read again, the writes
//! that are missing from the log are validated and ordered again. They are lost only if the process ends.

use std::collections::VecDeque;

use dhlrs_clock::Time;
use dhlrs_codec as codec;
use dhlrs_wire::{Intent, Problem, ProblemKind, Refusal, RefusalKind};

use crate::port::{Output, Outputs};

/// The maximum number of bytes of encoded edits that may wait. Over the limit, further writes of triggers are dropped
/// with a warning.
const EMITTED_BYTES_MAX: usize = 256 << 20;
/// The time for which the status reports a write that a full store has refused.
const REPORTED_MS: u64 = 24 * 3_600_000;

#[derive(Debug, Default)]
pub struct Emitted {
    /// Writes that are not ordered yet, because the open commit group was full.
    waiting: VecDeque<Waiting>,
    /// Writes that are ordered and not on disk yet. Each write is paired with head's revision after the write was
    /// validated.
    ordered: VecDeque<(u64, Waiting)>,
    bytes: usize,
    /// The number of writes that a full store has refused, and the monotonic time in ms of the last one.
    refused: (u64, u64),
}

#[derive(Debug)]
pub struct Waiting {
    pub intent: Intent,
    bytes: usize,
}

impl Emitted {
    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub fn push(&mut self, intent: Intent, out: &mut Outputs) {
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

    pub fn note_refused(&mut self, now: Time, refusal: &Refusal) {
        if refusal.kind() == RefusalKind::StoreFull {
            self.refused = (self.refused.0 + 1, now.monotonic_ms);
        }
    }

    pub fn problem(&self, now: Time) -> Option<Problem> {
        let (count, last_ms) = self.refused;
        (count > 0 && now.monotonic_ms < last_ms + REPORTED_MS).then(|| {
            let message =
                format!("trigger writes that were refused because the store was full: {count}");
            Problem::new(ProblemKind::TriggerRefused, message)
        })
    }

    pub fn pop(&mut self) -> Option<Waiting> {
        self.waiting.pop_front()
    }

    /// Records that a popped write was validated. Head was at `revision` after that write.
    pub fn note_ordered(&mut self, revision: u64, emitted: Waiting) {
        self.ordered.push_back((revision, emitted));
    }

    /// Forgets the writes up to this revision, which is on disk.
    pub fn note_durable(&mut self, durable: u64) {
        while let Some((_, emitted)) = self
            .ordered
            .pop_front_if(|(revision, _)| *revision <= durable)
        {
            self.bytes -= emitted.bytes;
        }
    }

    /// Requeues the writes after `revision`, the last revision in the recovered log. They are ordered again, ahead of
    /// the writes that were already waiting.
    pub fn take_back(&mut self, revision: u64) {
        self.note_durable(revision);
        while let Some((_, emitted)) = self.ordered.pop_back() {
            self.waiting.push_front(emitted);
        }
    }
}
