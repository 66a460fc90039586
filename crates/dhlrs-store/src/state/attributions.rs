//! The principals and reasons of the writes that this node accepts, as spans of consecutive events or revisions.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use dhlrs_codec::{self as codec, DecodeError};
use dhlrs_feed::{EventDot, FeedId};
use dhlrs_identity::PublicKey;
use dhlrs_wire::access::Principal;
use dhlrs_wire::{
    ATTRIBUTION_BYTES_MAX, Attribution, HistoryCursor, Refusal, RefusalKind, Revision,
};

use crate::durable::entry::{push_piece, split_piece};
use crate::port::attribution::{AttributedSpan, AttributionSource};

/// The maximum number of spans that a store without a log keeps. At the limit, a new span replaces the oldest.
const MEMORY_SPANS_MAX: usize = 16_384;
/// The bytes of a packed span without its note.
const PACKED_SPAN_BYTES: usize = 20;

#[derive(Debug, Default)]
pub(crate) struct Attributions {
    /// The attributions that the driver has stored. `None`: the driver stores no attributions.
    pub(crate) source: Option<Arc<dyn AttributionSource>>,
    /// Whether a replica exchanges attributions with its neighbours.
    pub(crate) is_shared: bool,
    /// The node that has invited this one. Its request for attributions sets `is_shared`. `None`: no node can set it.
    pub(crate) inviter: Option<PublicKey>,
    /// The spans of the open commit group. Without a log, the spans remain in this queue.
    spans: VecDeque<AttributedSpan>,
    /// The newest span, with its caller and its last event.
    newest: Option<(Origin, EventDot, AttributedSpan)>,
}

/// The principal and the reason of a write. At least one of the two is set.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Origin {
    pub(crate) principal: Option<Arc<Principal>>,
    pub(crate) reason: Option<String>,
}

impl Attributions {
    pub(crate) fn take_spans(&mut self) -> Vec<AttributedSpan> {
        std::mem::take(&mut self.spans).into()
    }

    /// Drops the oldest span if the limit is exceeded. A store without a log needs this, because no commit group
    /// removes its spans.
    pub(crate) fn keep_within_limit(&mut self) {
        if self.spans.len() > MEMORY_SPANS_MAX {
            self.spans.pop_front();
        }
    }

    /// Forgets the spans of commit groups that were abandoned, so that no later span continues a discarded span.
    pub(crate) fn give_up(&mut self) {
        self.spans.clear();
        self.newest = None;
    }

    /// Records the events of one write.
    pub(crate) fn note(&mut self, origin: Origin, first: HistoryCursor, last: HistoryCursor) {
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

    /// Records the principal and the time of a revision. Returns the number of bytes that this adds to the packed spans.
    pub(crate) fn note_revision(
        &mut self,
        revision: Revision,
        principal: &Principal,
        wall_ms: u64,
    ) -> usize {
        let name = Attribution::new(Some(principal), None).principal;
        let note = codec::encode(&(wall_ms, name), ATTRIBUTION_BYTES_MAX).unwrap_or_default();
        let (feed, number) = (revision.incarnation.0, revision.number);
        if let Some(open) = self.spans.back_mut()
            && (open.feed, open.stamps.end() + 1, &*open.note) == (feed, number, &*note)
        {
            open.stamps = *open.stamps.start()..=number;
            return 0;
        }
        let bytes = PACKED_SPAN_BYTES + note.len();
        self.spans.push_back(AttributedSpan {
            feed,
            stamps: number..=number,
            note: note.into(),
            continues: false,
        });
        bytes
    }

    /// Takes the spans of a strong store's commit group. Each is a piece with its first and last revision, and its note.
    pub(crate) fn take_packed(&mut self) -> Bytes {
        let mut packed = Vec::new();
        for span in self.spans.drain(..) {
            let ends = [*span.stamps.start(), *span.stamps.end()].map(u64::to_le_bytes);
            push_piece(&mut packed, &[ends.as_flattened(), &span.note].concat());
        }
        packed.into()
    }

    pub(crate) fn find_in_memory(
        &self,
        events: &[HistoryCursor],
    ) -> Result<Vec<Attribution>, Refusal> {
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
    pub(crate) fn after(&self, stamp: u64) -> impl Iterator<Item = &AttributedSpan> {
        let at = self
            .spans
            .partition_point(|span| *span.stamps.end() <= stamp);
        self.spans.range(at..)
    }
}

/// Drops the [packed spans](Attributions::take_packed) before a revision, and returns its note. `None`: it has no note.
pub(crate) fn packed_note<'a>(packed: &mut &'a [u8], revision: u64) -> Option<&'a [u8]> {
    loop {
        let (span, rest) = split_piece(packed)?;
        let (first, span) = span.split_first_chunk()?;
        let (last, note) = span.split_first_chunk()?;
        if revision <= u64::from_le_bytes(*last) {
            return (u64::from_le_bytes(*first) <= revision).then_some(note);
        }
        *packed = rest;
    }
}

/// Decodes the note of a revision: its time in ms since 1970, and its principal. `Ok(None)`: the note is empty.
pub(crate) fn decoded_revision(note: &[u8]) -> Result<Option<(u64, Option<String>)>, DecodeError> {
    if note.is_empty() {
        return Ok(None);
    }
    codec::decode(note, ATTRIBUTION_BYTES_MAX).map(Some)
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
        assert_eq!(decoded_revision(&[]).unwrap(), None);

        let note = codec::encode(&(7_u64, Some("anna")), ATTRIBUTION_BYTES_MAX).unwrap();
        let whole = decoded_revision(&note).unwrap();
        assert_eq!(whole, Some((7, Some("anna".to_owned()))));
        assert!(decoded_revision(&note[..3]).is_err());
        let refusal = decoded(&note[1..3]).unwrap_err();
        assert_eq!(refusal.kind(), RefusalKind::Unavailable);
    }
}
