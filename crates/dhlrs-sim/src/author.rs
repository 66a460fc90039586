//! A scripted author of a replicated store, without a process.

use std::sync::Arc;

use dhlrs_clock::{Stamp, Time};
use dhlrs_feed::{Epoch, EventId, FeedId, NewEvent, Payload, Run, RunLimits, RunWriter, StoreId};
use dhlrs_identity::Signer;

/// Signs arbitrary events for a test, and encodes them as a replica would. Two authors with the same key fork that
/// key's feed.
pub struct Author {
    writer: RunWriter,
    signer: Arc<dyn Signer>,
    next: Stamp,
    control: (u64, EventId),
}

impl Author {
    /// Creates an author without events. Its timestamps count up from `first`.
    #[must_use]
    pub fn new(store: StoreId, signer: Arc<dyn Signer>, first: Stamp) -> Self {
        let feed = FeedId::new(signer.public_key(), Epoch::stamped(Stamp::ZERO, 1));
        Self::of_feed(store, feed, (0, EventId::NONE), signer, first)
    }

    /// Creates an author that writes to a feed opened by the root key. The author knows the control log up to this
    /// record.
    #[must_use]
    pub fn of_feed(
        store: StoreId,
        feed: FeedId,
        control: (u64, EventId),
        signer: Arc<dyn Signer>,
        first: Stamp,
    ) -> Self {
        Self {
            writer: RunWriter::new(store, feed, RunLimits::default()),
            signer,
            next: first,
            control,
        }
    }

    /// Returns the author's feed.
    #[must_use]
    pub const fn feed(&self) -> &FeedId {
        self.writer.feed()
    }

    /// Signs a batch that contains a single event. Returns `None` if the event is too large for a batch.
    pub fn write(&mut self, payload: Payload) -> Option<Run> {
        let stamp = self.next;
        self.next = Stamp::from_bits(stamp.to_bits().saturating_add(1));
        let event = NewEvent {
            stamp,
            deps: Vec::new(),
            payload,
        };
        let (now, signer) = (Time::default(), &*self.signer);
        let written = (self.writer.append(now, self.control, [event], signer)).ok()?;
        let sealed = written.sealed.or_else(|| self.writer.seal(now, signer));
        sealed.map(|sealed| sealed.run)
    }
}

/// Builds the message that forwards a signed event batch. The message includes the preceding event's id and `feed`,
/// which may differ from the batch's real feed.
#[must_use]
pub fn run_message(feed: &FeedId, run: &Run) -> Vec<u8> {
    let mut bytes = vec![4, 3];
    bytes.extend(feed.author.as_bytes());
    for mut number in [feed.epoch.number(), feed.epoch.random()] {
        while number >= 0x80 {
            bytes.push((number & 0x7f) as u8 | 0x80);
            number >>= 7;
        }
        bytes.push(number as u8);
    }
    bytes.extend(run.claim().prev.as_bytes());
    bytes.extend(run.bytes());
    bytes
}
