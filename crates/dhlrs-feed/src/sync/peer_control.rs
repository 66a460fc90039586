//! The state of a peer's control log.

use std::collections::BTreeSet;

use dhlrs_identity::PublicKey;

use crate::ControlLog;
use crate::set::frontier::first;
use crate::sync::control_message::{ControlItem, ControlState};
use crate::sync::peer::Difference;

/// The state of a peer's control log, and the items of the local log that are still to be sent to the peer.
#[derive(Clone, Debug, Default)]
pub(crate) struct PeerControl {
    /// Progress by record number: acknowledged, in flight, and how far the peer is ahead of this replica.
    records: Difference,
    /// Bytes of records in flight.
    pub(crate) flight_bytes: usize,
    /// The state that the peer reported last.
    said: ControlState,
    /// Whether the peer has another branch of the log. Then only a record that shows the fork, and the proof, are sent.
    pub(crate) is_apart: bool,
    /// Whether a record that shows the fork was sent.
    has_shown: bool,
    /// Whether the proof of a fork was sent.
    has_proven: bool,
    /// Whether the peer lacks events of some feed that this replica has compacted.
    pub(crate) lacks_base: bool,
    /// The sequence number of the compaction point that the peer was told to begin at; 0 if none.
    base: u64,
    /// Authors whose feed requests are still to be sent to the peer.
    pub(crate) asks: BTreeSet<PublicKey>,
    /// Whether an acknowledgement is to be sent to the peer.
    pub(crate) is_owed: bool,
    /// Whether something is to be sent to the peer, or expected from it.
    pub(crate) is_open: bool,
}

impl PeerControl {
    /// Processes the state that the peer reports. Returns whether the state has changed. An exact answer also shows
    /// which items were lost.
    pub(crate) fn hear(
        &mut self,
        (log, ours): (&ControlLog, &ControlState),
        said: ControlState,
        is_exact: bool,
    ) -> bool {
        let is_news = core::mem::replace(&mut self.said, said) != said;
        let has = match log.id_at(said.number) {
            None => {
                self.records.ahead = Some(said.number);
                log.number()
            }
            Some(id) if first(id.as_bytes()) == said.head => {
                self.is_apart = false;
                self.records.ahead = None;
                said.number
            }
            Some(_) => {
                self.is_apart = true;
                0
            }
        };
        let landed = match is_exact {
            true => self.records.rewind(has),
            false => self.records.acknowledge(has),
        };
        self.flight_bytes = self.flight_bytes.saturating_sub(landed);
        if is_exact {
            (self.has_shown, self.has_proven) = (false, false);
            (self.lacks_base, self.base) = (false, 0);
            self.asks = match said.asks == ours.asks {
                true => BTreeSet::new(),
                false => log.asks().map(|ask| ask.author).collect(),
            };
        }
        is_news
    }

    /// Whether the peer and this replica have the same control records.
    pub(crate) fn is_even(&self, ours: &ControlState) -> bool {
        !self.is_apart
            && self.records.acked >= ours.number
            && self.records.ahead.is_none_or(|ahead| ahead <= ours.number)
    }

    /// Whether the peer still needs control records. These are sent before any event batch.
    pub(crate) fn lacks_records(&self, ours: &ControlState) -> bool {
        self.is_apart || self.records.sent < ours.number
    }

    /// Whether the peer is so far behind that it must start from the oldest retained compaction point.
    fn is_below(&self, log: &ControlLog) -> bool {
        self.lacks_base || !self.is_apart && self.records.sent + 1 < log.first()
    }

    /// Whether the peer's control log is in sync: nothing remains to be sent or received.
    pub(crate) fn is_whole(&self, log: &ControlLog, ours: &ControlState) -> bool {
        if self.is_apart {
            return self.has_shown && (self.said.is_forked || !ours.is_forked);
        }
        if self.is_below(log) {
            return self.said.awaits >= log.first();
        }
        let is_same = (self.said.asks, self.said.is_forked) == (ours.asks, ours.is_forked);
        self.is_even(ours) && is_same
    }

    /// Returns the state to report to the peer. For a peer on another branch, reports the local record at the peer's
    /// newest record number. The peer then notices the fork even if that record was pruned.
    pub(crate) fn comparable(&self, log: &ControlLog, ours: ControlState) -> ControlState {
        match log.id_at(self.said.number).filter(|_| self.is_apart) {
            Some(id) => ControlState {
                number: self.said.number,
                head: first(id.as_bytes()),
                ..ours
            },
            None => ours,
        }
    }

    /// The next item to send to the peer; `None` if there is none.
    pub(crate) fn next(&mut self, log: &ControlLog) -> Option<ControlItem> {
        if let Some(proof) = log.fork()
            && !self.said.is_forked
            && !self.has_proven
        {
            self.has_proven = true;
            return Some(ControlItem::Fork(Box::new(proof.clone())));
        }
        if self.is_apart {
            // The peer has a different record with this number, so it detects the fork by itself.
            let number = self.said.number.min(log.number());
            let is_shown = core::mem::replace(&mut self.has_shown, true);
            return (!is_shown).then(|| match log.record(number) {
                Some(record) => ControlItem::Record(record.bytes().to_vec()),
                None => ControlItem::Nothing,
            });
        }
        if self.is_below(log) && self.said.awaits.max(self.base) < log.first() {
            self.base = log.first();
            let mark = log.record(log.first())?;
            return Some(ControlItem::Mark(mark.bytes().to_vec()));
        }
        let next = self.records.sent + 1;
        if let Some(record) = log.record(next) {
            let bytes = record.bytes().to_vec();
            self.records.sent = next;
            self.records.flight.push_back((next, bytes.len()));
            self.flight_bytes += bytes.len();
            return Some(ControlItem::Record(bytes));
        }
        // A peer accepts a feed request only if the peer has the newest record about the author.
        if self.records.acked < log.number() {
            return None;
        }
        let asks = core::iter::from_fn(|| self.asks.pop_first());
        let ask = asks.filter_map(|author| log.ask_of(&author)).next()?;
        Some(ControlItem::Ask(Box::new(*ask)))
    }
}
