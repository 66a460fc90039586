//! The principals and reasons of the writes that this node accepts, as spans of a replica's events, or for the log.
//!
//! A principal is no field of an event, because that would reveal the names of users to every replica. Other stores log
//! it in the commit group of its writes, so a power cut keeps both or neither.

use std::collections::VecDeque;
use std::sync::Arc;

use dhlrs_codec as codec;
use dhlrs_codec::DecodeError;
use dhlrs_feed::{EventDot, FeedId};
use dhlrs_identity::PublicKey;
use dhlrs_wire::access::Principal;
use dhlrs_wire::{ATTRIBUTION_BYTES_MAX, Attribution, HistoryCursor, Refusal, RefusalKind};

use crate::durable::record::Writer;
use crate::port::attribution::{AttributedSpan, AttributionSource};

/// The maximum number of spans that a store without a log keeps. At the limit, a new span replaces the oldest.
const MEMORY_SPANS_MAX: usize = 16_384;

#[derive(Debug, Default)]
pub struct Attributions {
    /// The attributions that the driver has stored. `None`: the driver stores no attributions.
    pub source: Option<Arc<dyn AttributionSource>>,
    /// Whether a replica exchanges attributions with its neighbours.
    pub is_shared: bool,
    /// The node that has invited this one. Its request for attributions sets `is_shared`. `None`: no node can set it.
    pub inviter: Option<PublicKey>,
    /// The spans of the open commit group. Without a log, the spans remain in this queue.
    spans: VecDeque<AttributedSpan>,
    /// The newest span, with its caller and its last event.
    newest: Option<(Origin, EventDot, AttributedSpan)>,
    /// The principal of the next revision, in a store that is not replicated. `None`: the node itself writes it.
    pub principal: Option<Arc<Principal>>,
    /// The commit group, the time and the principal of the last logged [`Writer`].
    logged: Option<(u64, u64, Option<Arc<Principal>>)>,
}

/// The principal and the reason of a write. At least one of the two is set.
#[derive(Debug, PartialEq, Eq)]
pub struct Origin {
    pub principal: Option<Arc<Principal>>,
    pub reason: Option<String>,
}

impl Attributions {
    pub fn take_spans(&mut self) -> Vec<AttributedSpan> {
        std::mem::take(&mut self.spans).into()
    }

    /// Drops the oldest span if the limit is exceeded. A store without a log needs this, because no commit group
    /// removes its spans.
    pub fn keep_within_limit(&mut self) {
        if self.spans.len() > MEMORY_SPANS_MAX {
            self.spans.pop_front();
        }
    }

    /// Forgets the spans of commit groups that were abandoned, so that no later span continues a discarded span.
    pub fn give_up(&mut self) {
        self.spans.clear();
        self.newest = None;
    }

    /// Records the events of one write.
    pub fn note(&mut self, origin: Origin, first: HistoryCursor, last: HistoryCursor) {
        let stamps = first.stamp.to_bits()..=last.stamp.to_bits();
        let span = match self.newest.take() {
            Some((before, end, span))
                if before == origin
                    && (end.feed, end.seq + 1) == (first.dot.feed, first.dot.seq) =>
            {
                AttributedSpan {
                    stamps,
                    continues: true,
                    ..span
                }
            }
            _ => {
                let attribution =
                    Attribution::new(origin.principal.as_deref(), origin.reason.as_deref());
                AttributedSpan {
                    feed: hash_of(&first.dot.feed),
                    stamps,
                    note: codec::encode(&attribution, ATTRIBUTION_BYTES_MAX)
                        .unwrap_or_default()
                        .into(),
                    continues: false,
                }
            }
        };
        match self.spans.back_mut().filter(|_| span.continues) {
            Some(open) => open.stamps = *open.stamps.start()..=*span.stamps.end(),
            None => self.spans.push_back(span.clone()),
        }
        self.newest = Some((origin, last.dot, span));
    }

    /// Returns the writer to log before a write in the commit group `commit_group`. `None`: the previous write of that group has
    /// the same writer.
    pub(crate) fn next_writer(
        &mut self,
        commit_group: u64,
        wall_ms: u64,
        makes_revision: bool,
    ) -> Option<Writer> {
        // The history lists only revisions, so the renewal of a TTL needs no principal.
        let principal = self.principal.take_if(|_| makes_revision);
        let next = (commit_group, wall_ms, principal);
        if self.logged.as_ref() == Some(&next) {
            return None;
        }
        let principal = Attribution::new(next.2.as_deref(), None).principal;
        self.logged = Some(next);
        Some(Writer { wall_ms, principal })
    }

    pub fn find_in_memory(&self, events: &[HistoryCursor]) -> Result<Vec<Attribution>, Refusal> {
        let find = |event: &HistoryCursor| {
            let stamp = event.stamp.to_bits();
            let span = self.after(stamp.checked_sub(1)?).next()?;
            let fits = span.feed == hash_of(&event.dot.feed) && span.stamps.contains(&stamp);
            fits.then(|| decoded(&span.note))
        };
        events
            .iter()
            .map(|event| find(event).unwrap_or(Ok(Attribution::default())))
            .collect()
    }

    /// Returns the spans in memory that end after a timestamp.
    pub fn after(&self, stamp: u64) -> impl Iterator<Item = &AttributedSpan> {
        let at = self
            .spans
            .partition_point(|span| *span.stamps.end() <= stamp);
        self.spans.range(at..)
    }
}

/// Decodes the note of events. An empty note is an empty attribution.
pub(crate) fn decoded(note: &[u8]) -> Result<Attribution, Refusal> {
    if note.is_empty() {
        return Ok(Attribution::default());
    }
    codec::decode(note, ATTRIBUTION_BYTES_MAX).map_err(undecodable)
}

pub(crate) fn undecodable(error: DecodeError) -> Refusal {
    let message = format!("a stored attribution cannot be decoded: {error}");
    Refusal::new(RefusalKind::Unavailable, message)
}

pub(crate) fn hash_of(feed: &FeedId) -> u64 {
    let hash = blake3::hash(&codec::encode(feed, ATTRIBUTION_BYTES_MAX).unwrap_or_default());
    u64::from_le_bytes(*hash.as_bytes().first_chunk().unwrap_or(&[0; 8]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_note_has_no_principal_and_a_truncated_one_is_an_error() {
        assert_eq!(decoded(&[]).unwrap(), Attribution::default());

        let note = codec::encode(&Some("anna"), ATTRIBUTION_BYTES_MAX).unwrap();
        let refusal = decoded(&note[..3]).unwrap_err();
        assert_eq!(refusal.kind(), RefusalKind::Unavailable);
    }
}
