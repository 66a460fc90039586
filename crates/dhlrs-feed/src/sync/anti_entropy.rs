//! The anti-entropy state machine, which makes the feeds of replicas converge over lossy links.

use std::collections::{BTreeMap, VecDeque};

use dhlrs_clock::Time;
use dhlrs_identity::{PublicKey, Verifier};

use crate::set::early_runs::Early;
use crate::set::frontier::FeedTag;
use crate::sync::control_message::ControlState;
use crate::sync::message::{FeedRef, Message};
use crate::sync::message_parts::Partial;
use crate::sync::pause::adds_data;
use crate::sync::peer::Peer;
use crate::sync::peers::Peers;
use crate::sync::unheard_runs::UnheardRuns;
use crate::{
    Accepted, Conflict, EventId, FeedCut, FeedEnd, FeedError, FeedErrorKind, FeedId, FeedInput,
    FeedLinkId, FeedOutput, FeedSet, Outcome, ReadTicket, Refusal, Run, RunClaim,
};

/// The maximum number of bytes of recent event batches that stay in memory, so that they can be forwarded without
/// reading from storage.
const RECENT_BYTES_MAX: usize = 256 * 1024;
/// The maximum number of incomplete messages that are kept after their link has closed, so that another peer can send
/// the rest.
const ORPHANS_MAX: usize = 4;

/// Keeps the feeds of one replica and exchanges them with its peers.
///
/// This state machine does no IO: it takes inputs and returns actions. Peers in any two states converge to equal feeds,
/// over links that lose, duplicate and reorder messages, even if messages are limited to 256 bytes. Once converged,
/// peers send nothing. Each event batch is sent over a link once unless the link loses a message.
///
/// Local event batches are added to the feeds immediately, except in a feed that another process may have written too
/// ([`AntiEntropy::continue_feed`]).
///
/// In a store with a root key, the control log is sent before the event batches, and every replica relays the feed
/// requests of authors to the root-key node.
///
/// Memory: the [`FeedSet`]; for each link, about 120 bytes for each feed in which the peer differs, and at most 2 MiB
/// for fragmented messages; 256 KiB of recent event batches; 200 bytes for each queued local batch.
pub struct AntiEntropy {
    pub(crate) set: FeedSet,
    pub(crate) local_key: Option<PublicKey>,
    pub(crate) verifier: Box<dyn Verifier>,
    pub(crate) peers: Peers,
    pub(crate) feeds: BTreeMap<FeedTag, FeedId>,
    pub(crate) tags: BTreeMap<FeedId, FeedTag>,
    pub(crate) reads: BTreeMap<ReadTicket, Reading>,
    next_ticket: u64,
    recent: VecDeque<(FeedId, u64, Vec<u8>)>,
    recent_bytes: usize,
    orphans: VecDeque<Partial>,
    /// The local feed that this process continues from before a restart, if any.
    continued: Option<FeedId>,
    /// Locally written event batches that are not replicated yet. They wait until a peer reports its position in the
    /// feed, to avoid forking the feed.
    unheard: UnheardRuns,
    /// The state of the local control log, as announced to peers; `None` in a store without a root key.
    pub(crate) control: Option<ControlState>,
    /// The sequence number of the compaction point whose checkpoint was requested; 0 if none was.
    pub(crate) awaits: u64,
    pub(crate) early: Early,
    /// The most recently used message salt. Incremented for each salted message.
    pub(crate) salt: u64,
    /// See [`set_paused`](Self::set_paused).
    pub(crate) is_paused: bool,
}

impl core::fmt::Debug for AntiEntropy {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        let waits = self.peers.iter().filter(|(_, peer)| !peer.is_whole());
        f.debug_map().entries(waits).finish()
    }
}

#[derive(Clone, Debug)]
pub(crate) enum Reading {
    /// Read an event batch to send it to a peer.
    Serve {
        link: FeedLinkId,
        feed: FeedId,
        after: FeedEnd,
    },
    /// Read an event batch to prove a fork.
    Prove(Box<Conflict>),
}

impl AntiEntropy {
    /// Creates the state machine for the feeds of a replica. `local_key` is the key of the replica's author, or `None`
    /// for a replica that never writes.
    #[must_use]
    pub fn new(set: FeedSet, local_key: Option<PublicKey>, verifier: Box<dyn Verifier>) -> Self {
        let mut machine = Self {
            set,
            local_key,
            verifier,
            peers: Peers::default(),
            feeds: BTreeMap::new(),
            tags: BTreeMap::new(),
            reads: BTreeMap::new(),
            next_ticket: 0,
            recent: VecDeque::new(),
            recent_bytes: 0,
            orphans: VecDeque::new(),
            continued: None,
            unheard: UnheardRuns::default(),
            control: None,
            awaits: 0,
            early: Early::default(),
            salt: 0,
            is_paused: false,
        };
        let feeds: Vec<_> = machine.set.frontier().map(|(feed, _)| feed).collect();
        feeds.iter().for_each(|feed| machine.learn_feed(feed));
        machine.note_control();
        machine
    }

    /// The feeds.
    #[must_use]
    pub const fn feeds(&self) -> &FeedSet {
        &self.set
    }

    /// Whether all peers are in sync: nothing remains to be sent or received.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        self.peers.values().all(Peer::is_whole)
    }

    /// Returns the time at which the next [`FeedInput::Tick`] is due. `None`: no tick is needed until another input
    /// arrives.
    #[must_use]
    pub fn wake_at(&self) -> Option<Time> {
        self.peers.wake_at()
    }

    /// Processes one input, and appends the resulting actions to `outputs`.
    pub fn handle(&mut self, now: Time, input: FeedInput, outputs: &mut Vec<FeedOutput>) {
        match input {
            FeedInput::Opened { link, options } => {
                self.peers.insert(link, Peer::new(options, now));
                self.ask(now, link, outputs);
            }
            FeedInput::Closed { link } => self.close(link),
            FeedInput::Received { link, bytes } => self.received(now, link, &bytes, outputs),
            FeedInput::Own(run) => {
                self.remember(&run);
                let cost = self.set.cost(&run);
                self.unheard.push_back((*run.feed(), *run.claim(), cost));
                // In a store with a root key, an earlier process may have written to any feed of the local author.
                match self.control.is_some() || self.continued == Some(*run.feed()) {
                    true => self.tell_own_if_heard(outputs),
                    false => self.tell_own(outputs),
                }
            }
            FeedInput::Read { ticket, run } => self.has_read(now, ticket, run, outputs),
            FeedInput::Lost { feed, seq } => {
                self.set.forget(&feed, seq);
                self.forget_recent(&feed);
                let links: Vec<_> = self.peers.keys().copied().collect();
                links
                    .into_iter()
                    .for_each(|link| self.ask(now, link, outputs));
            }
            FeedInput::Tick => {}
        }
        self.run(now, outputs);
    }

    /// Marks an open link as slow. The response timeout is then 300 s, and doubles after each retry.
    pub fn set_slow(&mut self, now: Time, link: FeedLinkId) {
        if let Some(peer) = self.peers.get_mut(&link) {
            peer.is_slow = true;
            peer.progress();
            peer.schedule(now);
        }
    }

    /// If `only_reads` is set, rejects events that arrive over the link. Control records are still accepted, because
    /// the peer cannot forge them.
    #[doc(hidden)]
    pub fn set_reader(&mut self, link: FeedLinkId, only_reads: bool) {
        if let Some(peer) = self.peers.get_mut(&link) {
            peer.only_reads = only_reads;
        }
    }

    /// Sends the peer no state request before `until`, because the link is still carrying earlier messages.
    #[doc(hidden)]
    pub fn postpone_retry(&mut self, link: FeedLinkId, until: Time) {
        if let Some(retry_at) = self
            .peers
            .get_mut(&link)
            .and_then(|peer| peer.retry_at.as_mut())
            && until.has_reached(*retry_at)
        {
            *retry_at = until;
        }
    }

    fn close(&mut self, link: FeedLinkId) {
        let Some(peer) = self.peers.remove(&link) else {
            return;
        };
        self.orphans.extend(peer.incoming.into_partial());
        if self.orphans.len() > ORPHANS_MAX {
            self.orphans.pop_front();
        }
        self.reads.retain(
            |_, reading| !matches!(reading, Reading::Serve { link: of, .. } if *of == link),
        );
    }

    fn received(
        &mut self,
        now: Time,
        link: FeedLinkId,
        bytes: &[u8],
        outputs: &mut Vec<FeedOutput>,
    ) {
        let Some(only_reads) = self.peers.get(&link).map(|peer| peer.only_reads) else {
            return;
        };
        let message = match Message::decode(bytes) {
            Ok(message) => message,
            Err(error) => {
                let reason = Refusal::Message(error);
                outputs.push(FeedOutput::Refused { link, reason });
                return;
            }
        };
        match message {
            Message::Run { feed, .. } if only_reads => self.drop_run(link, feed),
            Message::Proof(_) if only_reads => {}
            Message::Beacon(beacon) => self.beacon(now, link, beacon, outputs),
            Message::Frontier {
                echo,
                is_full,
                control,
                salt,
                entries,
            } => {
                if self.compares(link, control, echo) {
                    self.frontier(now, link, (echo, is_full), (salt, entries), outputs);
                }
            }
            Message::Have { salt, entries } => {
                self.have(now, link, (salt, &entries), outputs);
            }
            Message::Run { feed, prev, bytes } => {
                let feed = match feed {
                    FeedRef::Named(feed) => Some(feed),
                    FeedRef::Tag(tag) => self.feeds.get(&tag).copied(),
                };
                // An unknown tag means that the message with the full feed id was lost. The peer will resend that
                // message.
                let Some(feed) = feed else { return };
                if self.is_paused && adds_data(self.set.store(), &feed, &bytes) {
                    return self.drop_run(link, FeedRef::Named(feed));
                }
                self.take_run(now, link, feed, prev, bytes, outputs);
            }
            Message::Proof(proof) => {
                let result = self.set.accept_proof(&proof, &*self.verifier);
                self.took(now, link, *proof.feed(), result, outputs);
                self.has_proof(link, &proof);
            }
            Message::Probe { tag, salt, ends } => {
                self.probed(now, link, tag, (salt, &ends), outputs);
            }
            Message::Match { tag, seq } => self.matched(now, link, tag, seq, outputs),
            Message::Part(part) => {
                let orphans = &mut self.orphans;
                let Some(peer) = self.peers.get_mut(&link) else {
                    return;
                };
                let arrived = peer.incoming.take(&part, |key| {
                    let at = orphans.iter().position(|orphan| orphan.key() == key)?;
                    orphans.remove(at)
                });
                if let Some(message) = arrived.acknowledge {
                    self.send(now, link, &message, outputs);
                }
                // A reassembled message must not itself be a fragment.
                let is_plain = |whole: &Vec<u8>| !Message::is_part(whole);
                if let Some(whole) = arrived.whole.filter(is_plain) {
                    self.received(now, link, &whole, outputs);
                }
            }
            Message::PartHave { key, upto } => {
                if let Some(peer) = self.peers.get_mut(&link)
                    && peer.outgoing.arrived(key, upto)
                {
                    peer.progress();
                }
            }
            Message::Control(state, item) => {
                self.control_received(now, link, (state, item), outputs);
            }
        }
    }

    /// Remembers the feed of a dropped event batch until the next comparison, so that the peer no longer counts as
    /// in sync, and [`has_dropped_events`](Self::has_dropped_events) returns `true` immediately.
    fn drop_run(&mut self, link: FeedLinkId, feed: FeedRef) {
        if let Some(peer) = self
            .peers
            .get_mut(&link)
            .filter(|peer| peer.expected.is_empty())
        {
            peer.expected.insert(match feed {
                FeedRef::Named(feed) => FeedTag::new(self.set.store(), &feed),
                FeedRef::Tag(tag) => tag,
            });
        }
    }

    /// Continues a local feed that an earlier process began. If the local state came from a backup, peers may be ahead
    /// in the feed, and new event batches would fork it. The batches after event `above` are therefore taken out of the
    /// set and queued. Queued and future batches are added once some peer is known not to be ahead. `runs` must be the
    /// removed batches, in order.
    pub fn continue_feed(&mut self, feed: FeedId, above: u64, runs: impl IntoIterator<Item = Run>) {
        self.continued = Some(feed);
        self.set.forget(&feed, above);
        self.learn_feed(&feed);
        for run in runs {
            let cost = self.set.cost(&run);
            self.unheard.push_back((feed, *run.claim(), cost));
        }
    }

    /// Releases the queued local event batches for replication if a peer's last event in the feed is also the last
    /// event of a queued batch. Such a peer cannot be ahead of this replica.
    pub(crate) fn tell_own_if_known(
        &mut self,
        feed: &FeedId,
        seq: u64,
        is_known: impl Fn(&EventId) -> bool,
        outputs: &mut Vec<FeedOutput>,
    ) {
        let waiting = self.unheard.iter().filter(|(of, ..)| of == feed);
        let mut ends = waiting.map(|(_, claim, _)| claim.end());
        if ends.any(|end| end.seq == seq && is_known(&end.id)) {
            self.tell_own(outputs);
        }
    }

    pub(crate) fn tell_own_if_heard(&mut self, outputs: &mut Vec<FeedOutput>) {
        let first = self.unheard.front().map(|(feed, ..)| *feed);
        if first.is_some_and(|feed| self.is_heard(&feed)) {
            self.tell_own(outputs);
        }
    }

    /// Whether there is a peer that has reported its state and is not ahead of this replica in the feed.
    #[must_use]
    pub fn is_heard(&self, feed: &FeedId) -> bool {
        let tag = self.tags.get(feed);
        let hears = |peer: &Peer| {
            let differs = peer.differences.get(feed);
            let is_ahead = differs.is_some_and(|differs| differs.ahead.is_some())
                || tag.is_some_and(|tag| peer.expected.contains(tag));
            peer.is_known && !is_ahead
        };
        self.peers.values().any(hears)
    }

    /// Returns the feed and first sequence number of the oldest queued local event batch, if any. Persist this value.
    /// After a restart, submit that batch and all later batches again as [`FeedInput::Own`].
    #[must_use]
    pub fn unheard(&self) -> Option<(FeedId, u64)> {
        let (feed, claim, _) = self.unheard.front()?;
        Some((*feed, claim.header.first))
    }

    /// Adds the queued local event batches to the set without waiting for a peer. Used by a root-key node that has no
    /// peers and is about to list these batches in a control record.
    pub fn list_own(&mut self, outputs: &mut Vec<FeedOutput>) {
        self.tell_own(outputs);
    }

    fn tell_own(&mut self, outputs: &mut Vec<FeedOutput>) {
        while let Some((feed, claim, cost)) = self.unheard.pop_front() {
            let before = self.set.head(&feed).seq;
            match self.set.accept_own(&feed, &claim, &cost) {
                Ok(()) => self.advanced(&feed, before, None),
                Err(error) => {
                    outputs.push(FeedOutput::OwnRefused(error));
                    self.void_unheard(&feed, &claim, outputs);
                }
            }
        }
    }

    /// Invalidates the queued local event batches if the root-key node has closed their feed or chosen another branch
    /// of the feed. Applies only to stores with a root key.
    fn drop_unheard(&mut self, outputs: &mut Vec<FeedOutput>) {
        if let Some((feed, claim, _)) = self.unheard.front().copied()
            && !(self.set.may_write(&feed) && self.set.is_next(&feed, &claim))
        {
            self.void_unheard(&feed, &claim, outputs);
        }
    }

    fn void_unheard(&mut self, feed: &FeedId, from: &RunClaim, outputs: &mut Vec<FeedOutput>) {
        if self.control.is_some() {
            self.forget_unheard(feed);
            let (feed, at) = (*feed, from.header.first - 1);
            outputs.push(FeedOutput::Cut(FeedCut { feed, at }));
        }
    }

    /// Returns the feed's remaining quota in bytes, after subtracting the queued local event batches. `None`: no limit.
    /// The writer must check the quota before signing, because replicas refuse a batch that exceeds it.
    #[must_use]
    pub fn bytes_left(&self, feed: &FeedId) -> Option<u64> {
        let bytes = self.unheard.bytes_of(feed);
        Some(self.set.bytes_left(feed)?.saturating_sub(bytes))
    }

    /// Drops the queued local event batches of a feed. No peer has received these batches.
    pub(crate) fn forget_unheard(&mut self, feed: &FeedId) {
        self.unheard.retain(|(other, ..)| other != feed);
        self.forget_recent(feed);
    }

    fn forget_recent(&mut self, feed: &FeedId) {
        self.recent.retain(|(other, ..)| other != feed);
        self.recent_bytes = self.recent.iter().map(|(_, _, bytes)| bytes.len()).sum();
    }

    pub(crate) fn take_run(
        &mut self,
        now: Time,
        link: FeedLinkId,
        feed: FeedId,
        prev: Option<EventId>,
        bytes: Vec<u8>,
        outputs: &mut Vec<FeedOutput>,
    ) {
        let result = self.set.accept(&feed, prev, &bytes, &*self.verifier);
        let is_early = |error: &FeedError| error.kind() == FeedErrorKind::ControlUnknown;
        match result.as_ref().is_err_and(is_early) {
            true => self.early.keep(link, feed, prev, bytes),
            false => self.took(now, link, feed, result, outputs),
        }
    }

    /// Handles the result of accepting an event batch or a proof from a peer.
    fn took(
        &mut self,
        now: Time,
        link: FeedLinkId,
        feed: FeedId,
        result: Result<Accepted, FeedError>,
        outputs: &mut Vec<FeedOutput>,
    ) {
        let accepted = match result {
            Ok(accepted) => accepted,
            Err(error) => {
                match error.kind() {
                    FeedErrorKind::Unconnected => self.owe(now, link, feed),
                    FeedErrorKind::Full | FeedErrorKind::ControlUnknown => {}
                    _ => {
                        let reason = Refusal::Feed(error);
                        outputs.push(FeedOutput::Refused { link, reason });
                    }
                }
                return;
            }
        };
        if accepted.outcome == Outcome::NotGranted {
            let error = FeedError::new(FeedErrorKind::NotGranted, &feed);
            let reason = Refusal::Feed(error);
            outputs.push(FeedOutput::Refused { link, reason });
        }
        self.follow(accepted, Some(link), outputs);
        self.owe(now, link, feed);
    }

    pub(crate) fn follow(
        &mut self,
        accepted: Accepted,
        link: Option<FeedLinkId>,
        outputs: &mut Vec<FeedOutput>,
    ) {
        if let Some(peer) = link.and_then(|link| self.peers.get_mut(&link))
            && accepted.outcome != Outcome::Duplicate
        {
            peer.progress();
        }
        for cut in accepted.cuts {
            self.forget_unheard(&cut.feed);
            outputs.push(FeedOutput::Cut(cut));
        }
        let mut first = None;
        for new in accepted.runs {
            let (feed, end) = (*new.run.feed(), new.run.claim().end());
            // The event batches after the first were buffered, and may have come from another peer.
            first.get_or_insert((feed, new.run.claim().header.first - 1, end.seq));
            let waiting = self.unheard.front();
            if waiting.is_some_and(|(of, claim, _)| *of == feed && claim.end() == end) {
                // The local event batch is stored already.
                self.unheard.pop_front();
                continue;
            }
            if self.local_key == Some(feed.author) {
                self.forget_unheard(&feed);
            }
            self.remember(&new.run);
            outputs.push(FeedOutput::Store(new));
            if self.local_key == Some(feed.author) {
                outputs.push(FeedOutput::OwnAhead { feed, end });
            }
        }
        if let Some((feed, before, end)) = first {
            self.advanced(&feed, before, link.map(|link| (link, end)));
        }
        if let Some(proof) = accepted.proof {
            self.learn_feed(proof.feed());
            outputs.push(FeedOutput::StoreProof(proof));
        }
        for closed in &accepted.closed {
            self.closed(closed, outputs);
        }
        if accepted.is_rearranged {
            self.compare_anew();
        }
        if self.control.is_some() {
            self.drop_unheard(outputs);
        }
        for conflict in accepted.conflicts {
            let after = FeedEnd {
                seq: conflict.first - 1,
                id: conflict.prev,
            };
            let feed = conflict.feed;
            let is_known =
                |reading: &Reading| matches!(reading, Reading::Prove(other) if other.feed == feed);
            // One proof closes the feed, so one read for each feed is enough.
            if !self.reads.values().any(is_known) {
                let reading = Reading::Prove(Box::new(conflict));
                self.read(reading, feed, after, outputs);
            }
        }
    }

    pub(crate) fn read(
        &mut self,
        reading: Reading,
        feed: FeedId,
        after: FeedEnd,
        outputs: &mut Vec<FeedOutput>,
    ) {
        self.next_ticket += 1;
        let ticket = ReadTicket(self.next_ticket);
        self.reads.insert(ticket, reading);
        outputs.push(FeedOutput::Read {
            ticket,
            feed,
            after,
        });
    }

    pub(crate) fn learn_feed(&mut self, feed: &FeedId) {
        if !self.tags.contains_key(feed) {
            let tag = FeedTag::new(self.set.store(), feed);
            self.tags.insert(*feed, tag);
            self.feeds.entry(tag).or_insert(*feed);
        }
    }

    fn remember(&mut self, run: &Run) {
        self.learn_feed(run.feed());
        let bytes = run.bytes().to_vec();
        self.recent_bytes += bytes.len();
        let after = run.claim().header.first - 1;
        self.recent.push_back((*run.feed(), after, bytes));
        while self.recent_bytes > RECENT_BYTES_MAX {
            let dropped = self.recent.pop_front();
            self.recent_bytes -= dropped.map_or(self.recent_bytes, |(_, _, bytes)| bytes.len());
        }
    }

    pub(crate) fn recent(&self, feed: &FeedId, after: u64) -> Option<&[u8]> {
        let recent = self.recent.iter().rev();
        let mut same = recent.filter(|(of, at, _)| (of, *at) == (feed, after));
        same.next().map(|(_, _, bytes)| bytes.as_slice())
    }

    pub(crate) fn prev(&self, feed: &FeedId, seq: u64) -> Option<EventId> {
        self.set.end(feed, seq).map(|end| end.id)
    }
}
