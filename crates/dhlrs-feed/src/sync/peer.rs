//! The state of one peer: the feeds in which it differs, the event batches in flight, and the time of the next retry.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use dhlrs_clock::Time;

use crate::set::frontier::FeedTag;
use crate::sync::message::MESSAGE_BYTES_MIN;
use crate::sync::message_parts::{Incoming, Outgoing};
use crate::sync::peer_control::PeerControl;
use crate::sync::send_queue::SendQueue;
use crate::{FeedId, LinkOptions};

/// Time in ms after which a silent peer is asked for its state again. The delay doubles with each retry.
pub const RETRY_MS: u64 = 1_000;
/// The longest time between two retries, in ms. On a link with a limited rate, the time needed to transmit the bytes in
/// flight is added.
pub const RETRY_MS_MAX: u64 = 60_000;
/// Time in ms before the first retry on a slow link. The delay doubles six times, to about five hours.
const SLOW_RETRY_MS: u64 = 300_000;
/// Time in ms for which an acknowledgement waits, so that several are sent together.
pub const ACKNOWLEDGE_MS: u64 = 20;

/// One feed in which a peer differs from this replica, as far as is known.
#[derive(Clone, Debug, Default)]
pub(crate) struct Difference {
    /// The sequence number up to which the peer has all events. Always the end of a batch.
    pub(crate) acked: u64,
    /// All events up to this number were sent.
    pub(crate) sent: u64,
    /// The peer's reported sequence number, if the peer is ahead of this replica.
    pub(crate) ahead: Option<u64>,
    /// The send state of the feed's closing proof.
    pub(crate) proof: ProofState,
    /// The sequence numbers between which a fork point is being sought. The two replicas agree at the lower bound, and
    /// differ from the upper bound on. `None`: no search is in progress.
    pub(crate) probe: Option<(u64, u64)>,
    /// The send state of the first event batch that differs from the peer's branch. The peer needs that batch to prove
    /// the fork.
    pub(crate) clash: Clash,
    /// Whether the peer is paused, and would drop the next event batch.
    pub(crate) is_blocked: bool,
    /// The last sequence number and the size in bytes of each event batch in flight.
    pub(crate) flight: VecDeque<(u64, usize)>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum ProofState {
    #[default]
    None,
    Due,
    Sent,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Clash {
    #[default]
    None,
    Due,
    Sent,
}

impl Difference {
    pub(crate) fn at(seq: u64) -> Self {
        Self {
            acked: seq,
            sent: seq,
            ..Self::default()
        }
    }

    /// Records that the peer has all events up to `seq`. Returns the number of bytes that are no longer in flight.
    pub(crate) fn acknowledge(&mut self, seq: u64) -> usize {
        self.acked = self.acked.max(seq);
        self.sent = self.sent.max(seq);
        let mut bytes = 0;
        while let Some((_, length)) = self.flight.pop_front_if(|(end, _)| *end <= seq) {
            bytes += length;
        }
        bytes
    }

    /// Records that the batches in flight are lost, and that the peer has all events up to `seq`. Returns the number of
    /// bytes that are no longer in flight.
    pub(crate) fn rewind(&mut self, seq: u64) -> usize {
        (self.acked, self.sent) = (seq, seq);
        self.flight.drain(..).map(|(_, bytes)| bytes).sum()
    }

    pub(crate) fn is_over(&self, head: u64) -> bool {
        self.acked >= head
            && self.ahead.is_none_or(|ahead| ahead <= head)
            && self.proof == ProofState::None
            && self.probe.is_none()
            && self.clash == Clash::None
    }

    pub(crate) fn wants_run(&self, head: u64) -> bool {
        self.sent < head && !self.is_blocked && self.probe.is_none() && self.clash != Clash::Sent
    }
}

/// One peer, over one link.
#[derive(Clone, Debug)]
pub(crate) struct Peer {
    pub(crate) options: LinkOptions,
    /// Whether the peer has reported its frontier. If so, the peer's frontier equals the local frontier, except for
    /// `differences`.
    pub(crate) is_known: bool,
    pub(crate) is_full: bool,
    /// Whether the peer has reported that it accepts only event batches that add no data.
    pub(crate) is_paused: bool,
    pub(crate) control: PeerControl,
    pub(crate) differences: BTreeMap<FeedId, Difference>,
    /// Feeds that the peer has and this replica does not know.
    pub(crate) expected: BTreeSet<FeedTag>,
    /// The feed positions that this replica has yet to reach, as reported by the peer at the last comparison.
    pub(crate) backlog: BTreeMap<FeedTag, u64>,
    /// The `backlog` of the link's first comparison, without the ends that were reached since. `None`: no comparison
    /// has happened yet.
    pub(crate) history: Option<BTreeMap<FeedTag, u64>>,
    /// Whether the peer has delivered events over this link.
    pub(crate) has_delivered: bool,
    /// Feeds that the peer refuses because it has reached its feed limit.
    pub(crate) refused: BTreeSet<FeedId>,
    queue: SendQueue,
    /// Feeds whose state is to be sent to the peer, as an acknowledgement.
    pub(crate) owed: BTreeSet<FeedId>,
    /// When to send the acknowledgements; `None` if there are none.
    pub(crate) owed_at: Option<Time>,
    pub(crate) flight_bytes: usize,
    pub(crate) is_reading: bool,
    /// Whether a beacon waits for its answer. No event batch and no control record is sent until the answer arrives.
    pub(crate) is_asking: bool,
    pub(crate) nonce: u64,
    /// The nonce of the first attempt of the pending state request. On a slow link, the answer to that attempt may
    /// arrive after a retry.
    pub(crate) first_nonce: u64,
    pub(crate) retry_at: Option<Time>,
    pub(crate) retries: u32,
    /// Whether the link is a radio, on which an answer can take minutes.
    pub(crate) is_slow: bool,
    /// Whether the peer is read-only, so that event batches and proofs from it are dropped.
    pub(crate) only_reads: bool,
    pub(crate) outgoing: Outgoing,
    pub(crate) incoming: Incoming,
    tokens: i64,
    tokens_at: Time,
}

impl Peer {
    pub(crate) fn new(options: LinkOptions, now: Time) -> Self {
        // On a slow link, limit each message to one second of transmission.
        let second = options.bytes_per_s.map_or(usize::MAX, |bytes| {
            usize::try_from(bytes).unwrap_or(usize::MAX)
        });
        let message_bytes_max = options.message_bytes_max.min(second);
        let mut peer = Self {
            options: LinkOptions {
                message_bytes_max: message_bytes_max.max(MESSAGE_BYTES_MIN),
                bytes_per_s: options.bytes_per_s.map(|bytes| bytes.max(1)),
                ..options
            },
            is_known: false,
            is_full: false,
            is_paused: false,
            control: PeerControl::default(),
            differences: BTreeMap::new(),
            expected: BTreeSet::new(),
            backlog: BTreeMap::new(),
            history: None,
            has_delivered: false,
            refused: BTreeSet::new(),
            queue: SendQueue::default(),
            owed: BTreeSet::new(),
            owed_at: None,
            flight_bytes: 0,
            is_reading: false,
            is_asking: false,
            nonce: 0,
            first_nonce: 0,
            retry_at: None,
            retries: 0,
            is_slow: false,
            only_reads: false,
            outgoing: Outgoing::default(),
            incoming: Incoming::default(),
            tokens: 0,
            tokens_at: now,
        };
        peer.tokens = peer.tokens_max();
        peer
    }

    /// Whether a message with this echo answers the pending state request.
    pub(crate) fn is_answer(&self, echo: u64) -> bool {
        self.is_asking && echo != 0 && (self.first_nonce..=self.nonce).contains(&echo)
    }

    /// Whether the peer is in sync: nothing remains to be sent or received.
    pub(crate) fn is_whole(&self) -> bool {
        let has_all = self.is_known && self.differences.is_empty() && self.expected.is_empty();
        (has_all || self.control.is_apart)
            && !self.control.is_open
            && !self.is_asking
            && self.outgoing.is_idle()
    }

    /// Forgets the state of the peer's feeds, so that the state is requested again.
    pub(crate) fn forget_feeds(&mut self) {
        self.is_known = false;
        self.differences.clear();
        self.queue = SendQueue::default();
        self.expected.clear();
        self.backlog.clear();
        self.flight_bytes = 0;
    }

    /// Records that this replica has all events of a feed up to `seq`.
    pub(crate) fn reach(&mut self, tag: &FeedTag, seq: u64) {
        for ends in self.history.iter_mut().chain([&mut self.backlog]) {
            if ends.get(tag).is_some_and(|end| *end <= seq) {
                ends.remove(tag);
            }
        }
    }

    /// Queues a feed with something to send.
    pub(crate) fn enqueue(&mut self, feed: &FeedId, wall_ms: u64) {
        if self.differences.contains_key(feed) {
            self.queue.insert(*feed, wall_ms);
        }
    }

    /// Takes the next feed from the queue.
    pub(crate) fn dequeue(&mut self) -> Option<FeedId> {
        self.queue.pop()
    }

    /// Discards the recorded difference for a feed. Any event batches of the feed still in flight belong to a discarded
    /// branch.
    pub(crate) fn forget(&mut self, feed: &FeedId) {
        if let Some(mut over) = self.remove(feed) {
            self.flight_bytes = self.flight_bytes.saturating_sub(over.rewind(0));
        }
    }

    /// Removes and returns the record of how the peer differs in `feed`, and dequeues the feed. The caller can modify
    /// the record and reinsert it.
    pub(crate) fn remove(&mut self, feed: &FeedId) -> Option<Difference> {
        self.queue.remove(feed);
        self.differences.remove(feed)
    }

    pub(crate) fn has_queue(&self) -> bool {
        !self.queue.is_empty()
    }

    pub(crate) fn spend(&mut self, now: Time, bytes: usize) {
        self.refill(now);
        self.tokens -= bytes as i64;
    }

    pub(crate) fn may_send(&mut self, now: Time) -> bool {
        self.refill(now);
        self.options.bytes_per_s.is_none() || self.tokens > 0
    }

    /// Returns the time at which the rate limit allows sending again, or `None` if sending is allowed now.
    pub(crate) fn sends_at(&self) -> Option<Time> {
        let debt = u64::try_from(1 - self.tokens)
            .ok()
            .filter(|debt| *debt > 0)?;
        let wait_ms = debt.saturating_mul(1_000) / self.options.bytes_per_s?;
        Some(self.tokens_at.plus_ms(wait_ms + 1))
    }

    pub(crate) fn wake_at(&self) -> Option<Time> {
        let waits = self.has_queue() || !self.outgoing.is_idle() || self.control.is_open;
        [
            self.retry_at,
            self.owed_at,
            self.sends_at().filter(|_| waits),
        ]
        .into_iter()
        .flatten()
        .min_by_key(|at| at.monotonic_ms)
    }

    /// Resets the retry timer, because the peer has made progress.
    pub(crate) fn progress(&mut self) {
        self.retries = 0;
        self.retry_at = None;
    }

    /// Sets the time of the next retry, if something is expected from the peer.
    pub(crate) fn schedule(&mut self, now: Time) {
        if self.is_whole() {
            self.progress();
        } else if self.retry_at.is_none() {
            let wait_ms = match self.is_slow {
                true => SLOW_RETRY_MS << self.retries.min(6),
                false => (RETRY_MS << self.retries.min(6)).min(RETRY_MS_MAX),
            };
            let rate = self.options.bytes_per_s;
            let debt = self.flight_bytes as u64 + u64::try_from(-self.tokens).unwrap_or(0);
            let flight_ms = rate.map_or(0, |rate| debt.saturating_mul(2_000) / rate);
            self.retry_at = Some(now.plus_ms(wait_ms.saturating_add(flight_ms)));
        }
    }

    fn tokens_max(&self) -> i64 {
        // Allow a burst of a quarter of a second's worth of bytes, and at least one message.
        let quarter = self.options.bytes_per_s.unwrap_or(0) / 4;
        let message = self.options.message_bytes_max as u64;
        i64::try_from(quarter.max(message)).unwrap_or(i64::MAX)
    }

    fn refill(&mut self, now: Time) {
        let Some(rate) = self.options.bytes_per_s else {
            return;
        };
        let bytes = now.since_ms(self.tokens_at).saturating_mul(rate) / 1_000;
        // Elapsed time worth less than one byte carries over to the next refill.
        if bytes > 0 {
            self.tokens_at = now;
            let tokens = self
                .tokens
                .saturating_add(i64::try_from(bytes).unwrap_or(i64::MAX));
            self.tokens = tokens.min(self.tokens_max());
        }
    }
}
