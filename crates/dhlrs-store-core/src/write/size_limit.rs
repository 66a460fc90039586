//! The size of a write. Each write is one record of the log, and is checked against the record size limit before it
//! changes head.

use dhlrs_codec as codec;
use dhlrs_wire::{Intent, Refusal, RefusalKind};
use serde::Serialize;

use crate::durable::answer::ANSWER_BYTES_MAX;
use crate::durable::record::RECORD_BYTES_MAX;
use crate::planted::WriteFault;
use crate::request::Caller;

/// The size in bytes of a record's tags and flags.
const FRAME_BYTES: usize = 4;
/// The maximum size in bytes of a kept answer without messages: its session, counter and revision.
const BARE_ANSWER_BYTES_MAX: usize = 56;

/// The bytes that are left in the record of one write.
#[derive(Clone, Copy, Debug)]
pub struct Room {
    bytes: usize,
    /// Whether the store has a log. If not, no record is made.
    pub is_logged: bool,
}

impl Room {
    pub fn new(is_logged: bool) -> Self {
        Self {
            bytes: RECORD_BYTES_MAX - FRAME_BYTES,
            is_logged: is_logged && !WriteFault::SizeUnchecked.is_planted(),
        }
    }

    /// Reserves room for the [`Meta`](dhlrs_bag::Meta) of an intent, without building it.
    pub fn take_meta(
        &mut self,
        revision: u64,
        caller: &Caller,
        intent: &Intent,
    ) -> Result<(), Refusal> {
        let origin = Some(format_args!("{}", caller.source));
        let stamp = Some((intent.stamp.wall_ms(), intent.stamp.counter()));
        let id = Some(intent.msg_id);
        self.take(&(revision, &intent.reason, origin, id, &intent.cause, stamp))
    }

    /// Reserves room for the answer that a session keeps. A single atomic edit that fills a record gets no messages.
    pub fn take_answer(&mut self, is_lone_edit: bool) -> Result<(), Refusal> {
        let message_bytes = if is_lone_edit { 0 } else { ANSWER_BYTES_MAX };
        self.take_bytes(BARE_ANSWER_BYTES_MAX + message_bytes)
    }

    /// Reserves room for an encoded part of the record. A refused part reserves nothing.
    pub fn take(&mut self, part: &(impl Serialize + ?Sized)) -> Result<(), Refusal> {
        self.take_bytes(codec::encoded_bytes(part, self.bytes).unwrap_or(usize::MAX))
    }

    pub fn take_bytes(&mut self, bytes: usize) -> Result<(), Refusal> {
        self.bytes = self.bytes.checked_sub(bytes).ok_or_else(|| {
            let message = format!(
                "write too large: limit {RECORD_BYTES_MAX} bytes of log; write it in parts, or import it"
            );
            Refusal::new(RefusalKind::TooLarge, message)
        })?;
        Ok(())
    }

    pub const fn holds(self, bytes: usize) -> bool {
        bytes <= self.bytes
    }
}
