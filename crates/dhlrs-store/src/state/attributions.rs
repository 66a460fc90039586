//! The principals and reasons of a replica's own events, as spans of consecutive events.

use std::collections::VecDeque;
use std::sync::Arc;

use dhlrs_codec as codec;
use dhlrs_feed::{EventDot, FeedId};
use dhlrs_wire::access::Principal;
use dhlrs_wire::{Attribution, HistoryCursor, Refusal, RefusalKind};

use crate::port::attribution::{AttributedSpan, AttributionSource};
use crate::port::long_read::{Computed, LongRead};

/// The maximum number of spans that a store without a log keeps. At the limit, a new span replaces the oldest.
const MEMORY_SPANS_MAX: usize = 16_384;
/// The maximum size in bytes of an encoded attribution or feed id. The longest name and reason fit.
const ENCODED_BYTES_MAX: usize = 1_024;

#[derive(Debug, Default)]
pub(crate) struct Attributions {
    /// The attributions that the driver has stored. `None`: the driver stores no attributions.
    pub(crate) source: Option<Arc<dyn AttributionSource>>,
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
                    note: codec::encode(&attribution, ENCODED_BYTES_MAX)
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

    pub(crate) fn find_in_memory(&self, events: &[HistoryCursor]) -> Vec<Attribution> {
        decoded(events.iter().map(|event| self.note_of(key_of(event))))
    }

    /// Returns a long read that looks up events in the spans that the driver has stored.
    pub(crate) fn find_in(
        source: Arc<dyn AttributionSource>,
        events: Vec<HistoryCursor>,
    ) -> LongRead {
        LongRead::new(move || {
            let keys = Vec::from_iter(events.iter().map(key_of));
            let notes = source.find(&keys).map_err(|why| {
                let message = format!("the store's directory `attributions` cannot be read: {why}");
                Refusal::new(RefusalKind::Unavailable, message)
            })?;
            Ok(Computed::Attributions(decoded(
                notes.iter().map(Option::as_deref),
            )))
        })
    }

    fn note_of(&self, (feed, stamp): (u64, u64)) -> Option<&[u8]> {
        let at = self
            .spans
            .partition_point(|span| *span.stamps.end() < stamp);
        let span = self.spans.get(at)?;
        (span.feed == feed && span.stamps.contains(&stamp)).then_some(&*span.note)
    }
}

fn key_of(event: &HistoryCursor) -> (u64, u64) {
    (hash_of(&event.dot.feed), event.stamp.to_bits())
}

fn hash_of(feed: &FeedId) -> u64 {
    let hash = blake3::hash(&codec::encode(feed, ENCODED_BYTES_MAX).unwrap_or_default());
    u64::from_le_bytes(*hash.as_bytes().first_chunk().unwrap_or(&[0; 8]))
}

fn decoded<'a>(notes: impl Iterator<Item = Option<&'a [u8]>>) -> Vec<Attribution> {
    let decoded = notes.map(|note| codec::decode(note?, ENCODED_BYTES_MAX).ok());
    decoded.map(Option::unwrap_or_default).collect()
}
