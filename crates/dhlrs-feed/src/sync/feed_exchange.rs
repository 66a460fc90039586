//! Finds the feeds in which a peer differs: beacons, frontiers, acknowledgements, and the search for a fork.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_clock::Time;

use crate::set::frontier::{Entry, FeedTag, end_byte, first, head_prefix};
use crate::sync::control_message::{CONTROL_STATE_BYTES_MAX, ControlItem};
use crate::sync::message::{
    Beacon, MESSAGE_BYTES_MIN, Message, SYMBOLS_MAX, Want, entries_max, probe_ends_max, symbols_max,
};
use crate::sync::peer::{ACKNOWLEDGE_MS, Clash, Difference, ProofState};
use crate::sync::sketch::{difference, sketch};
use crate::{
    AntiEntropy, CloseProof, EventId, FeedClosed, FeedId, FeedLinkId, FeedOutput, Refusal,
};

const SYMBOL_BYTES: usize = 35;
const ENTRY_BYTES: usize = 25;

/// The state of a peer in one feed, compared with this replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Relation {
    Same,
    Behind,
    Ahead,
    /// The peer is on a different branch of the feed.
    Diverged,
}

impl AntiEntropy {
    /// Builds a beacon (a summary of all feeds) of at most 256 bytes to broadcast. The answers are received like other
    /// messages of a peer.
    pub fn beacon_to_all(&mut self) -> Vec<u8> {
        let beacon = self.beacon_of(self.symbols(), (0, 0), Want::Nothing);
        Message::Beacon(beacon).encode()
    }

    /// The number of symbols in a beacon of 256 bytes.
    fn symbols(&self) -> usize {
        let control = self.control.map_or(0, |_| CONTROL_STATE_BYTES_MAX);
        symbols_max(MESSAGE_BYTES_MIN - control)
    }

    fn entries(&self, salt: u64) -> impl Iterator<Item = Entry> + '_ {
        self.set.compared().filter_map(move |(feed, _)| {
            let tag = self.tags.get(&feed)?;
            Some(self.set.entry(*tag, &feed, salt))
        })
    }

    fn next_salt(&mut self) -> u64 {
        self.salt += 1;
        self.salt
    }

    fn beacon_of(&mut self, symbols: usize, (nonce, echo): (u64, u64), want: Want) -> Beacon {
        let salt = self.next_salt();
        Beacon {
            store: first(self.set.store().as_bytes()),
            nonce,
            echo,
            want,
            is_full: self.set.is_full(),
            is_paused: self.is_paused,
            control: self.control,
            feeds: self.set.compared().count() as u64,
            events: self.set.compared().map(|(_, state)| state.end.seq).sum(),
            digest: first(&self.set.digest()),
            salt,
            symbols: sketch(self.entries(salt), symbols),
        }
    }

    /// Asks a peer for the state of its feeds. No event batch is sent until the answer has arrived, so that the answer
    /// is still accurate when it arrives.
    pub(crate) fn ask(&mut self, now: Time, link: FeedLinkId, outputs: &mut Vec<FeedOutput>) {
        let want = Want::Symbols(self.symbols() as u16);
        self.ask_for(now, link, want, 0, outputs);
    }

    fn ask_for(
        &mut self,
        now: Time,
        link: FeedLinkId,
        want: Want,
        echo: u64,
        outputs: &mut Vec<FeedOutput>,
    ) {
        let Some(peer) = self.peers.get_mut(&link) else {
            return;
        };
        peer.nonce += 1;
        peer.first_nonce = peer.nonce;
        peer.is_asking = true;
        peer.retry_at = None;
        let nonce = peer.nonce;
        let beacon = self.beacon_of(self.symbols(), (nonce, echo), want);
        self.send(now, link, &Message::Beacon(beacon), outputs);
    }

    pub(crate) fn beacon(
        &mut self,
        now: Time,
        link: FeedLinkId,
        beacon: Beacon,
        outputs: &mut Vec<FeedOutput>,
    ) {
        if beacon.store != first::<8>(self.set.store().as_bytes()) {
            let reason = Refusal::OtherStore;
            outputs.push(FeedOutput::Refused { link, reason });
            return;
        }
        if let Some(peer) = self
            .peers
            .get_mut(&link)
            .filter(|peer| peer.nonce == beacon.echo)
        {
            peer.outgoing.answered();
        }
        self.note_pause(link, beacon.is_paused);
        if !self.compares(link, beacon.control, beacon.echo) {
            if beacon.want != Want::Nothing {
                let answer = self.beacon_of(0, (0, beacon.nonce), Want::Nothing);
                self.send(now, link, &Message::Beacon(answer), outputs);
            }
            return;
        }
        let count = beacon.symbols.len();
        let found = match beacon.digest == first::<16>(&self.set.digest()) {
            true => Some(crate::sync::sketch::Difference::default()),
            // The digests differ, so some feed differs. If all entries still match, two hashes collide under this salt,
            // and the differing feed cannot be identified.
            false => difference(&sketch(self.entries(beacon.salt), count), &beacon.symbols)
                .filter(|found| !found.ours.is_empty() || !found.theirs.is_empty()),
        };
        let own_feeds = self.set.compared().count() as u64;
        let is_known = found.is_some();
        if let Some(found) = found {
            let theirs = found
                .theirs
                .iter()
                .map(|entry| (entry.tag, *entry))
                .collect();
            let ours: Vec<_> = found.ours.iter().map(|entry| entry.tag).collect();
            let about = (beacon.echo, beacon.is_full);
            let theirs = (beacon.salt, theirs);
            self.learn(now, link, about, &ours, theirs, outputs);
        }
        let wanted = match beacon.want {
            Want::Nothing => None,
            Want::Symbols(count) => Some(usize::from(count.min(SYMBOLS_MAX))),
            Want::Frontier => {
                let salt = self.next_salt();
                let message = Message::Frontier {
                    echo: beacon.nonce,
                    is_full: self.set.is_full(),
                    control: self.control,
                    salt,
                    entries: self.entries(salt).collect(),
                };
                self.send(now, link, &message, outputs);
                None
            }
        };
        if let Some(count) = wanted {
            let answer = self.beacon_of(count, (0, beacon.nonce), Want::Nothing);
            self.send(now, link, &Message::Beacon(answer), outputs);
        }
        // Allow only one state request in flight. Otherwise two peers that cannot find their difference would ask each
        // other more and more often.
        let peer = self.peers.get(&link);
        let may_ask = peer.is_some_and(|peer| !peer.is_asking || peer.nonce == beacon.echo);
        if !is_known && may_ask {
            // Use more symbols, as long as they are smaller than the whole frontier.
            let more = count.saturating_mul(4).max(32);
            let feeds = usize::try_from(beacon.feeds.max(own_feeds)).unwrap_or(usize::MAX);
            let is_short = more * SYMBOL_BYTES < feeds.saturating_mul(ENTRY_BYTES);
            let want = match u16::try_from(more) {
                Ok(more) if is_short && more <= SYMBOLS_MAX => Want::Symbols(more),
                _ => Want::Frontier,
            };
            self.ask_for(now, link, want, 0, outputs);
        }
    }

    pub(crate) fn frontier(
        &mut self,
        now: Time,
        link: FeedLinkId,
        about: (u64, bool),
        (salt, entries): (u64, Vec<Entry>),
        outputs: &mut Vec<FeedOutput>,
    ) {
        let mut theirs: BTreeMap<FeedTag, Entry> = entries
            .into_iter()
            .map(|entry| (entry.tag, entry))
            .collect();
        let mut ours = Vec::new();
        for entry in self.entries(salt) {
            match theirs.get(&entry.tag) {
                Some(other) if *other == entry => drop(theirs.remove(&entry.tag)),
                _ => ours.push(entry.tag),
            }
        }
        self.learn(now, link, about, &ours, (salt, theirs), outputs);
    }

    /// Processes the complete difference from a peer: the entries that only this replica has, and the entries that only
    /// the peer has.
    fn learn(
        &mut self,
        now: Time,
        link: FeedLinkId,
        (echo, is_full): (u64, bool),
        ours: &[FeedTag],
        (salt, theirs): (u64, BTreeMap<FeedTag, Entry>),
        outputs: &mut Vec<FeedOutput>,
    ) {
        let Some(peer) = self.peers.get_mut(&link) else {
            return;
        };
        // The answer is up to date if nothing that was sent before the state request is still in flight.
        let is_answer = peer.is_answer(echo);
        // A state request can overtake a fragmented message.
        let is_exact = (is_answer || peer.flight_bytes == 0) && peer.outgoing.is_idle();
        if is_answer || !peer.is_known {
            peer.is_asking = false;
            peer.retry_at = None;
        }
        peer.is_known = true;
        peer.is_full = is_full;
        let mut statements: BTreeMap<FeedId, Entry> = BTreeMap::new();
        let mut expected = BTreeSet::new();
        for (tag, entry) in &theirs {
            match self.feeds.get(tag) {
                Some(feed) => drop(statements.insert(*feed, *entry)),
                None if !self.set.is_full() => drop(expected.insert(*tag)),
                None => {}
            }
        }
        let is_lacking = |entry: &&Entry| match self.feeds.get(&entry.tag) {
            Some(feed) => entry.seq > self.set.head(feed).seq && self.set.proof(feed).is_none(),
            None => entry.seq > 0 && !self.set.is_full(),
        };
        let lacking = theirs.values().filter(is_lacking);
        peer.backlog = lacking.map(|entry| (entry.tag, entry.seq)).collect();
        let history = peer.history.get_or_insert_with(|| peer.backlog.clone());
        history.retain(|tag, _| peer.backlog.contains_key(tag));
        let mut refused = BTreeSet::new();
        for tag in ours.iter().filter(|tag| !theirs.contains_key(tag)) {
            let Some(feed) = self.feeds.get(tag).copied() else {
                continue;
            };
            // A peer that has reached its feed limit is sent only the feeds that it lists.
            if is_full {
                refused.insert(feed);
                continue;
            }
            let left_out = self.set.left_out(&feed);
            let entry =
                left_out.map_or(Entry::none(*tag), |end| Entry::new(*tag, &end, None, salt));
            statements.insert(feed, entry);
        }
        let was: Vec<_> = peer.differences.keys().copied().collect();
        for feed in was.iter().filter(|feed| !statements.contains_key(feed)) {
            peer.forget(feed);
        }
        peer.expected = expected;
        peer.refused = refused;
        for (feed, entry) in statements {
            self.state(now, link, feed, (salt, &entry), is_exact, outputs);
        }
        self.tell_own_if_heard(outputs);
    }

    /// Processes a peer's acknowledgements of event batches and proofs.
    pub(crate) fn have(
        &mut self,
        now: Time,
        link: FeedLinkId,
        (salt, entries): (u64, &[Entry]),
        outputs: &mut Vec<FeedOutput>,
    ) {
        for entry in entries {
            match self.feeds.get(&entry.tag).copied() {
                Some(feed) => self.state(now, link, feed, (salt, entry), false, outputs),
                None if self.set.is_full() => {}
                None => {
                    let most = 2 * usize::from(SYMBOLS_MAX);
                    if let Some(peer) = self.peers.get_mut(&link)
                        && peer.expected.len() < most
                    {
                        peer.expected.insert(entry.tag);
                    }
                }
            }
        }
    }

    /// Processes the state of a peer in one feed.
    fn state(
        &mut self,
        now: Time,
        link: FeedLinkId,
        feed: FeedId,
        (salt, entry): (u64, &Entry),
        is_exact: bool,
        outputs: &mut Vec<FeedOutput>,
    ) {
        if entry.seq < self.set.base(&feed).seq {
            return self.is_below(link, &feed);
        }
        let is_known = |id: &EventId| head_prefix(id, salt) == entry.head;
        self.tell_own_if_known(&feed, entry.seq, is_known, outputs);
        let (relation, head) = (self.relate(&feed, entry, salt), self.set.head(&feed).seq);
        let shows_other = self.set.shows_other(&feed);
        let is_given_up = !shows_other && self.control.is_none();
        let is_apart = matches!(relation, Relation::Ahead | Relation::Diverged);
        let proof = self.set.told_proof(&feed);
        let is_other_end = entry.end != end_byte(proof, salt);
        let wants_proof = proof.is_some() && (is_other_end || is_apart);
        let Some(peer) = self.peers.get_mut(&link) else {
            return;
        };
        let known = peer.differences.get(&feed);
        let was = known.map(|known| known.acked);
        let is_first = known.is_none();
        let mut differs = peer.remove(&feed).unwrap_or_default();
        differs.ahead = None;
        differs.is_blocked = false;
        let landed = match relation {
            Relation::Same | Relation::Behind if is_exact || is_first => {
                (differs.probe, differs.clash) = (None, Clash::None);
                differs.rewind(entry.seq)
            }
            Relation::Same | Relation::Behind
                if differs.flight.is_empty() && differs.probe.is_none() =>
            {
                if differs.clash != Clash::Sent {
                    differs.rewind(entry.seq);
                }
                0
            }
            Relation::Same | Relation::Behind => differs.acknowledge(entry.seq),
            Relation::Ahead | Relation::Diverged => {
                differs.ahead = Some(entry.seq.max(head + 1));
                match relation {
                    Relation::Ahead => differs.rewind(head),
                    // The peer has another branch of a closed feed: the event batches are sent again from the start of
                    // the feed, and the peer proves the fork.
                    Relation::Diverged if is_given_up && is_exact => differs.rewind(0),
                    _ => 0,
                }
            }
        };
        peer.flight_bytes = peer.flight_bytes.saturating_sub(landed);
        if was.is_some_and(|was| differs.acked > was) {
            peer.progress();
        }
        differs.proof = match (wants_proof, differs.proof) {
            (false, _) => ProofState::None,
            (true, ProofState::Sent) if !is_exact => ProofState::Sent,
            (true, _) => ProofState::Due,
        };
        let is_lost = relation == Relation::Diverged && shows_other;
        if relation == Relation::Diverged && !shows_other && self.control.is_some() {
            // Send the peer no events of this feed until this replica has reached the position recorded in the control
            // log.
            differs.clash = Clash::Sent;
        }
        if is_lost
            && (is_exact || is_first || differs.probe.is_none() && differs.clash == Clash::None)
        {
            let base = self.set.base(&feed).seq;
            differs.probe = Some((base, entry.seq.min(head) + 1));
            differs.clash = Clash::None;
            peer.differences.insert(feed, differs);
            self.probe(now, link, feed, outputs);
            return;
        }
        let is_over = differs.is_over(head);
        peer.differences.insert(feed, differs);
        match is_over {
            true => peer.forget(&feed),
            false => self.enqueue(link, feed),
        }
    }

    fn relate(&self, feed: &FeedId, entry: &Entry, salt: u64) -> Relation {
        let head = self.set.head(feed);
        if entry.seq > head.seq {
            return Relation::Ahead;
        }
        match self.set.end(feed, entry.seq) {
            Some(end) if entry.seq == 0 || head_prefix(&end.id, salt) == entry.head => {
                match end.seq == head.seq {
                    true => Relation::Same,
                    false => Relation::Behind,
                }
            }
            _ => Relation::Diverged,
        }
    }

    /// Searches for the fork point by sending the peer a sample of feed positions. The sample lies between the last
    /// position known to match and the first known to differ.
    fn probe(&mut self, now: Time, link: FeedLinkId, feed: FeedId, outputs: &mut Vec<FeedOutput>) {
        let Some(peer) = self.peers.get_mut(&link) else {
            return;
        };
        let most = probe_ends_max(peer.options.message_bytes_max).clamp(2, 16);
        let Some(differs) = peer.differences.get_mut(&feed) else {
            return;
        };
        let Some((low, high)) = differs.probe else {
            return;
        };
        let ends = self.set.ends(&feed);
        let between: Vec<_> = ends
            .iter()
            .filter(|end| end.seq > low && end.seq < high)
            .collect();
        if between.is_empty() {
            // The first differing batch follows the last common position. With that batch, the peer can prove the fork.
            differs.probe = None;
            differs.clash = Clash::Due;
            let landed = differs.rewind(low);
            peer.flight_bytes = peer.flight_bytes.saturating_sub(landed);
            self.enqueue(link, feed);
            return;
        }
        let step = between.len().div_ceil(most);
        let ends = between.iter().rev().step_by(step).rev();
        self.salt += 1;
        let salt = self.salt;
        let ends = ends
            .map(|end| (end.seq, head_prefix(&end.id, salt)))
            .collect();
        let tag = FeedTag::new(self.set.store(), &feed);
        self.send(now, link, &Message::Probe { tag, salt, ends }, outputs);
    }

    /// Answers a peer's search for a fork point with the highest of the sampled feed positions that matches locally.
    pub(crate) fn probed(
        &mut self,
        now: Time,
        link: FeedLinkId,
        tag: FeedTag,
        (salt, ends): (u64, &[(u64, [u8; 4])]),
        outputs: &mut Vec<FeedOutput>,
    ) {
        let Some(feed) = self.feeds.get(&tag) else {
            return;
        };
        let is_here = |(seq, head): &&(u64, [u8; 4])| {
            let end = self.set.end(feed, *seq);
            // The probing peer has all events that the control log confirms, so both replicas agree up to the compacted
            // position.
            *seq < self.set.base(feed).seq
                || end.is_some_and(|end| head_prefix(&end.id, salt) == *head)
        };
        let seq = ends
            .iter()
            .filter(is_here)
            .map(|(seq, _)| *seq)
            .max()
            .unwrap_or(0);
        self.send(now, link, &Message::Match { tag, seq }, outputs);
    }

    pub(crate) fn matched(
        &mut self,
        now: Time,
        link: FeedLinkId,
        tag: FeedTag,
        seq: u64,
        outputs: &mut Vec<FeedOutput>,
    ) {
        let Some(feed) = self.feeds.get(&tag).copied() else {
            return;
        };
        let Some(peer) = self.peers.get_mut(&link) else {
            return;
        };
        let most = probe_ends_max(peer.options.message_bytes_max).clamp(2, 16);
        let probe = peer
            .differences
            .get_mut(&feed)
            .and_then(|differs| differs.probe.as_mut());
        let Some((low, high)) = probe else {
            return;
        };
        // Recompute the feed positions sent in the last probe. The answer is either one of these positions or lower
        // than all of them.
        let ends = self.set.ends(&feed);
        let between: Vec<_> = ends
            .iter()
            .map(|end| end.seq)
            .filter(|end| *end > *low && *end < *high)
            .collect();
        let step = between.len().div_ceil(most).max(1);
        let asked: Vec<_> = between.iter().rev().step_by(step).rev().copied().collect();
        let above = asked.iter().copied().find(|end| *end > seq);
        if asked.contains(&seq) {
            *low = seq;
        }
        *high = above.unwrap_or(*high);
        self.probe(now, link, feed, outputs);
    }

    /// Schedules an acknowledgement that sends the state of a feed to a peer.
    pub(crate) fn owe(&mut self, now: Time, link: FeedLinkId, feed: FeedId) {
        if let Some(peer) = self.peers.get_mut(&link) {
            peer.owed.insert(feed);
            peer.owed_at.get_or_insert(now.plus_ms(ACKNOWLEDGE_MS));
        }
    }

    /// Sends a peer the acknowledgements that are due.
    pub(crate) fn acknowledge(
        &mut self,
        now: Time,
        link: FeedLinkId,
        outputs: &mut Vec<FeedOutput>,
    ) {
        let Some(peer) = self.peers.get_mut(&link) else {
            return;
        };
        let owed = core::mem::take(&mut peer.owed);
        peer.owed_at = None;
        let is_control_owed = core::mem::take(&mut peer.control.is_owed);
        let most = entries_max(peer.options.message_bytes_max);
        self.salt += 1;
        let salt = self.salt;
        let entry = |feed: &FeedId| {
            let tag = FeedTag::new(self.set.store(), feed);
            self.set.entry(tag, feed, salt)
        };
        let entries: Vec<_> = owed.iter().map(entry).collect();
        if let Some(state) = self.control.filter(|_| is_control_owed) {
            let message = Message::Control(state, ControlItem::Nothing);
            self.send(now, link, &message, outputs);
        }
        for entries in entries.chunks(most) {
            let message = Message::Have {
                salt,
                entries: entries.to_vec(),
            };
            self.send(now, link, &message, outputs);
        }
    }

    /// Records for all peers that a feed has advanced from event `before`. `from` identifies the sender: its link, and
    /// the last event that the sender is known to have. `from` is `None` if the events did not come from a peer.
    pub(crate) fn advanced(&mut self, feed: &FeedId, before: u64, from: Option<(FeedLinkId, u64)>) {
        let head = self.set.head(feed).seq;
        let tag = self.tags.get(feed).copied();
        let links: Vec<_> = self.peers.keys().copied().collect();
        for link in links {
            let Some(peer) = self.peers.get_mut(&link) else {
                continue;
            };
            let mut reported_end = None;
            if let Some(tag) = &tag {
                peer.reach(tag, head);
                if peer.expected.remove(tag) {
                    reported_end = peer.backlog.get(tag).copied();
                }
            }
            peer.has_delivered |= from.is_some_and(|(from, _)| from == link);
            if !peer.is_known || peer.refused.contains(feed) {
                continue;
            }
            if !peer.differences.contains_key(feed)
                && before == 0
                && peer.is_full
                && from.is_none_or(|(from, _)| from != link)
            {
                peer.refused.insert(*feed);
                continue;
            }
            let differs = (peer.differences.entry(*feed)).or_insert_with(|| Difference::at(before));
            // A new feed had no `Difference` when the peer reported its end. Without that end, the feed would seem
            // complete after its first batch.
            differs.ahead = differs.ahead.max(reported_end);
            if let Some((_, end)) = from.filter(|(from, _)| *from == link) {
                let landed = differs.acknowledge(end);
                peer.flight_bytes = peer.flight_bytes.saturating_sub(landed);
            }
            if differs.is_over(head) {
                peer.forget(feed);
            } else {
                self.enqueue(link, *feed);
            }
        }
    }

    /// Records that a peer does not need a proof, because the proof came from that peer.
    pub(crate) fn has_proof(&mut self, link: FeedLinkId, proof: &CloseProof) {
        let (feed, head) = (*proof.feed(), self.set.head(proof.feed()).seq);
        let is_same = self.set.proof(&feed) == Some(proof);
        if let Some(peer) = self.peers.get_mut(&link).filter(|_| is_same)
            && let Some(differs) = peer.differences.get_mut(&feed)
        {
            differs.proof = ProofState::None;
            if differs.is_over(head) {
                peer.forget(&feed);
            }
        }
    }

    /// Reports that a feed has ended, and queues the proof for all peers.
    pub(crate) fn closed(&mut self, closed: &FeedClosed, outputs: &mut Vec<FeedOutput>) {
        let (feed, head) = (closed.feed, closed.end.map_or(0, |end| end.seq));
        outputs.push(FeedOutput::Closed(*closed));
        self.forget_unheard(&feed);
        let links: Vec<_> = self.peers.keys().copied().collect();
        for link in links {
            let Some(peer) = self.peers.get_mut(&link) else {
                continue;
            };
            if let Some(tag) = self.tags.get(&feed) {
                peer.reach(tag, u64::MAX);
            }
            if !peer.is_known || peer.refused.contains(&feed) {
                continue;
            }
            let differs = (peer.differences.entry(feed)).or_insert_with(|| Difference::at(head));
            (differs.probe, differs.clash) = (None, Clash::None);
            differs.ahead = None;
            let landed = differs.rewind(differs.acked.min(head));
            peer.flight_bytes = peer.flight_bytes.saturating_sub(landed);
            differs.proof = ProofState::Due;
            self.enqueue(link, feed);
        }
    }

    /// Queues a feed for a peer, if the peer needs a proof or an event batch of that feed.
    pub(crate) fn enqueue(&mut self, link: FeedLinkId, feed: FeedId) {
        let head = self.set.sure(&feed);
        let wall_ms = self.set.state(&feed).map_or(0, |state| state.wall_ms);
        let Some(peer) = self.peers.get_mut(&link) else {
            return;
        };
        let Some(differs) = peer.differences.get(&feed) else {
            return;
        };
        if differs.proof == ProofState::Due || differs.wants_run(head) {
            peer.enqueue(&feed, wall_ms);
        }
    }
}
