//! Large calls are sent in parts, one at a time, so that heartbeats can be sent between the parts on a slow link.

use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;

use crate::mutex::lock;
use crate::protocol::format::encode;
use crate::protocol::message::{Answer, Call};
use crate::protocol::raft_config::{MemberId, random};
use crate::state::Shared;
use crate::state::calls::{CallError, Link};
use crate::timers::HEARTBEAT_TIME;

/// The size of a part while the speed of the link is unknown. At 500 kbit/s one part takes half a second.
pub(crate) const FIRST_PART_BYTES: usize = 32 << 10;
const PART_BYTES_MIN: usize = 4 << 10;
const PART_BYTES_MAX: usize = 2 << 20;
/// The maximum size of a call that is sent in parts.
const CALL_BYTES_MAX: usize = 16 << 20;
/// How long a high measured link speed remains valid.
const SPEED_AGE_MAX: Duration = Duration::from_secs(1);

/// Adapts the size of parts to the speed of one link.
#[derive(Debug)]
pub(crate) struct Pacer {
    part_bytes: usize,
    measured: Instant,
}

impl Pacer {
    pub(crate) fn new() -> Self {
        Self {
            part_bytes: FIRST_PART_BYTES,
            measured: Instant::now(),
        }
    }

    /// Makes a call of about this many bytes.
    pub(crate) async fn call(
        &mut self,
        shared: &Shared,
        to: MemberId,
        call: Call,
        bytes: usize,
    ) -> Result<Answer, CallError> {
        if self.measured.elapsed() > shared.timers.scaled(SPEED_AGE_MAX) {
            self.part_bytes = self.part_bytes.min(FIRST_PART_BYTES);
        }
        let Some(round_trip) = (bytes > self.part_bytes)
            .then(|| round_trip_to(shared, to))
            .flatten()
        else {
            return shared.call_raft(to, call).await;
        };
        let heartbeat = shared.timers.scaled(HEARTBEAT_TIME);
        // The time for which one part of a large call may delay a heartbeat. If the round trip exceeds the heartbeat
        // interval, parts use half of the link's capacity.
        let budget = heartbeat
            .checked_sub(round_trip)
            .map_or(round_trip, |spare| (spare / 2).max(heartbeat / 10));
        let transfer = random().map_err(|_| CallError::NotDelivered)?;
        let (mut rest, mut offset) = (Bytes::from(encode(&call)), 0);
        let vote = shared.journal.vote();
        loop {
            // Stop if the vote has changed. openraft does not cancel the calls of a deposed leader, so this transfer
            // would compete with the new leader's transfers.
            if shared.journal.vote() != vote {
                return Err(CallError::NotDelivered);
            }
            let bytes = rest.split_to(self.part_bytes.min(rest.len()));
            let (length, is_last, sent) = (bytes.len(), rest.is_empty(), Instant::now());
            let answer = shared
                .call_raft(
                    to,
                    Call::Part {
                        transfer,
                        offset,
                        bytes,
                        is_last,
                    },
                )
                .await?;
            if is_last {
                return Ok(answer);
            }
            offset += length as u64;
            let took_us = sent.elapsed().saturating_sub(round_trip).as_micros().max(1);
            let fitting = usize::try_from(length as u128 * budget.as_micros() / took_us)
                .unwrap_or(usize::MAX);
            self.part_bytes = fitting
                .min(length * 4)
                .clamp(PART_BYTES_MIN, PART_BYTES_MAX);
            self.measured = Instant::now();
        }
    }
}

/// Returns the round-trip time to a member. `None`: the member has no link.
fn round_trip_to(shared: &Shared, member: MemberId) -> Option<Duration> {
    let links = lock(&shared.links);
    let (_, link) = links.to(member)?;
    Some(link.round_trip().unwrap_or_default())
}

impl Link {
    /// Adds a received part. Returns the bytes received so far. `None`: the part does not follow the previous part, or
    /// the call is too large.
    pub(crate) fn join_part(
        &mut self,
        transfer: u64,
        offset: u64,
        part: &[u8],
    ) -> Option<&mut Vec<u8>> {
        if offset == 0 {
            self.parts = (transfer, Vec::new());
        }
        let (arriving, joined) = &mut self.parts;
        if *arriving != transfer
            || joined.len() as u64 != offset
            || joined.len() + part.len() > CALL_BYTES_MAX
        {
            return None;
        }
        joined.extend_from_slice(part);
        Some(joined)
    }
}
