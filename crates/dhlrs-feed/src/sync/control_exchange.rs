//! The exchange of the control log. The log is synchronised before the feeds, because event batches depend on its
//! records, and feeds are compared only between peers with equal control logs.

use dhlrs_clock::Time;
use dhlrs_identity::Signer;

use crate::sync::control_message::{ControlItem, ControlState};
use crate::sync::message::Message;
use crate::sync::peer::ACKNOWLEDGE_MS;
use crate::{
    Accepted, AntiEntropy, Ask, ControlError, ControlErrorKind, ControlForkProof, ControlRecord,
    Epoch, EventId, FeedId, FeedLinkId, FeedOutput, FeedSet, RecordOutcome, Refusal, SignedRecord,
};

impl AntiEntropy {
    /// Writes the next control record, as the root-key node, and returns its number.
    ///
    /// # Errors
    ///
    /// The errors of [`FeedSet::append_record`](crate::FeedSet::append_record). On error, the state is unchanged.
    pub fn write_record(
        &mut self,
        now: Time,
        record: ControlRecord,
        signer: &dyn Signer,
        outputs: &mut Vec<FeedOutput>,
    ) -> Result<u64, ControlError> {
        let (signed, accepted) = self.set.append_record(now.wall_ms, record, signer)?;
        let number = signed.number();
        self.follow_record(now, signed, accepted, outputs);
        self.run(now, outputs);
        Ok(number)
    }

    /// Asks the root-key node to open a new feed for the signer, with [`ControlLog::ask`](crate::ControlLog::ask).
    ///
    /// # Errors
    ///
    /// The errors of [`ControlLog::ask`](crate::ControlLog::ask), and [`NotRoot`](ControlErrorKind::NotRoot) in a store
    /// without a root key.
    pub fn ask_root(
        &mut self,
        now: Time,
        nonce: u64,
        signer: &dyn Signer,
        outputs: &mut Vec<FeedOutput>,
    ) -> Result<(), ControlError> {
        let ask = self.set.control_mut()?.ask(now.wall_ms, nonce, signer)?;
        outputs.push(FeedOutput::StoreAsk(ask));
        self.pass_on(&ask, None);
        self.run(now, outputs);
        Ok(())
    }

    /// Lets the root-key node append records after record `number`; see
    /// [`ControlLog::adopt`](crate::ControlLog::adopt). The caller must persist the adoption before the root-key node
    /// writes a record, and repeat the adoption after a restart with [`FeedSet::adopt`](crate::FeedSet::adopt).
    ///
    /// # Errors
    ///
    /// The errors of [`FeedSet::adopt`](crate::FeedSet::adopt).
    pub fn adopt(&mut self, number: u64, id: &EventId) -> Result<(), ControlError> {
        self.set.adopt(number, id)
    }

    /// Continues from a compaction point whose checkpoint was checked and stored, with
    /// [`FeedSet::begin_at`](crate::FeedSet::begin_at).
    ///
    /// # Errors
    ///
    /// The errors of [`FeedSet::begin_at`](crate::FeedSet::begin_at). On error, the state is unchanged.
    pub fn begin_at(
        &mut self,
        now: Time,
        mark: &SignedRecord,
        base: &[u8],
        outputs: &mut Vec<FeedOutput>,
    ) -> Result<(), ControlError> {
        let local_key = self.local_key;
        let own_heads = |set: &FeedSet| -> Vec<_> {
            let local_feeds = set
                .frontier()
                .filter(|(feed, _)| Some(feed.author) == local_key);
            local_feeds.map(|(feed, state)| (feed, state.end)).collect()
        };
        let before = own_heads(&self.set);
        let accepted = self.set.begin_at(mark, base, &*self.verifier)?;
        let feeds: Vec<_> = self.set.frontier().map(|(feed, _)| feed).collect();
        feeds.iter().for_each(|feed| self.learn_feed(feed));
        self.awaits = 0;
        self.note_control();
        self.follow(accepted, None, outputs);
        for (feed, end) in own_heads(&self.set) {
            let known = before.iter().find(|(known, _)| *known == feed);
            if known.map_or(0, |(_, end)| end.seq) < end.seq {
                outputs.push(FeedOutput::OwnAhead { feed, end });
            }
        }
        self.ask_all(now, outputs);
        Ok(())
    }

    /// Asks the peers to announce a compaction point again. Call this if the checkpoint of [`FeedOutput::Compacted`]
    /// could not be fetched.
    pub fn look_for_base(&mut self, now: Time, outputs: &mut Vec<FeedOutput>) {
        self.awaits = 0;
        self.note_control();
        self.ask_all(now, outputs);
    }

    fn ask_all(&mut self, now: Time, outputs: &mut Vec<FeedOutput>) {
        let links: Vec<_> = self.peers.keys().copied().collect();
        links
            .into_iter()
            .for_each(|link| self.ask(now, link, outputs));
        self.run(now, outputs);
    }

    /// Drops the history below a compaction point, with [`FeedSet::prune`](crate::FeedSet::prune).
    ///
    /// # Errors
    ///
    /// The errors of [`FeedSet::prune`](crate::FeedSet::prune).
    pub fn prune(&mut self, mark: u64) -> Result<(), ControlError> {
        self.peers.activate_all();
        self.set.prune(mark)
    }

    /// Updates the state that is announced to peers, after a change of the control log.
    pub(crate) fn note_control(&mut self) {
        let log = self.set.control();
        self.control = log.map(|log| ControlState::of(log, self.awaits));
        self.peers.activate_all();
    }

    /// Records that a peer lacks compacted events of a feed, and must therefore start from a checkpoint.
    pub(crate) fn is_below(&mut self, link: FeedLinkId, feed: &FeedId) {
        if let Some(peer) = self.peers.get_mut(&link) {
            peer.forget(feed);
            peer.control.lacks_base = true;
        }
    }

    /// Makes all peers report their feeds again.
    pub(crate) fn compare_anew(&mut self) {
        self.peers
            .iter_mut()
            .for_each(|(_, peer)| peer.is_known = false);
    }

    /// Processes the state of a peer's control log. Returns whether the peer's log equals the local log, so that the
    /// feeds can be compared.
    pub(crate) fn compares(
        &mut self,
        link: FeedLinkId,
        said: Option<ControlState>,
        echo: u64,
    ) -> bool {
        let Some(ours) = self.control else {
            return true;
        };
        let Some(peer) = self.peers.get(&link) else {
            return false;
        };
        let is_answer = peer.is_answer(echo);
        let is_quiet = peer.control.flight_bytes == 0 && peer.outgoing.is_idle();
        self.hear_control(link, said.unwrap_or_default(), is_answer || is_quiet);
        let Some(peer) = self.peers.get_mut(&link) else {
            return false;
        };
        if peer.control.is_even(&ours) {
            return true;
        }
        peer.is_known = false;
        if is_answer {
            peer.is_asking = false;
            peer.retry_at = None;
        }
        false
    }

    fn hear_control(&mut self, link: FeedLinkId, said: ControlState, is_exact: bool) {
        if let (Some(log), Some(ours)) = (self.set.control(), &self.control)
            && let Some(peer) = self.peers.get_mut(&link)
        {
            if peer.control.hear((log, ours), said, is_exact) {
                peer.progress();
            }
            if peer.control.is_apart {
                peer.forget_feeds();
            }
        }
    }

    /// Sends the items of the control log that a peer lacks. Once both logs are equal, asks for the state of the peer's
    /// feeds.
    pub(crate) fn serve_control(
        &mut self,
        now: Time,
        link: FeedLinkId,
        outputs: &mut Vec<FeedOutput>,
    ) {
        let Some(ours) = self.control else {
            return;
        };
        loop {
            let (Some(log), Some(peer)) = (self.set.control(), self.peers.get_mut(&link)) else {
                return;
            };
            let has_room = peer.control.flight_bytes < peer.options.window_bytes_max;
            let is_free = !peer.is_asking && peer.outgoing.is_idle();
            if !is_free || !has_room || !peer.may_send(now) {
                break;
            }
            let Some(item) = peer.control.next(log) else {
                break;
            };
            let state = match item {
                ControlItem::Nothing => peer.control.comparable(log, ours),
                _ => ours,
            };
            self.send(now, link, &Message::Control(state, item), outputs);
        }
        let (Some(log), Some(peer)) = (self.set.control(), self.peers.get_mut(&link)) else {
            return;
        };
        peer.control.is_open = !peer.control.is_whole(log, &ours);
        if peer.control.is_even(&ours) && !peer.is_known && !peer.is_asking {
            self.ask(now, link, outputs);
        }
    }

    pub(crate) fn control_received(
        &mut self,
        now: Time,
        link: FeedLinkId,
        (state, item): (ControlState, ControlItem),
        outputs: &mut Vec<FeedOutput>,
    ) {
        if self.control.is_none() {
            let reason = Refusal::OtherStore;
            outputs.push(FeedOutput::Refused { link, reason });
            return;
        }
        let is_answer = item == ControlItem::Nothing;
        let taken = match item {
            ControlItem::Nothing => Ok(()),
            ControlItem::Record(bytes) => self.take_record(now, link, &bytes, outputs),
            ControlItem::Mark(bytes) => self.take_mark(now, link, &bytes, outputs),
            ControlItem::Fork(proof) => self.take_fork(&proof, outputs),
            ControlItem::Ask(ask) => self.take_ask(link, &ask),
        };
        if let Err(error) = taken {
            // A record that arrives too early is sent again.
            if error.kind() != ControlErrorKind::Gap {
                let reason = Refusal::Control(error);
                outputs.push(FeedOutput::Refused { link, reason });
            }
        }
        self.hear_control(link, state, false);
        if let Some(peer) = self.peers.get_mut(&link).filter(|_| !is_answer) {
            peer.control.is_owed = true;
            peer.owed_at.get_or_insert(now.plus_ms(ACKNOWLEDGE_MS));
        }
    }

    fn take_record(
        &mut self,
        now: Time,
        link: FeedLinkId,
        bytes: &[u8],
        outputs: &mut Vec<FeedOutput>,
    ) -> Result<(), ControlError> {
        let record = SignedRecord::decode(bytes)?;
        let had_forked = self.control.is_some_and(|state| state.is_forked);
        let taken = self.set.accept_record(&record, &*self.verifier);
        let is_other = match &taken {
            Ok((outcome, _)) => *outcome == RecordOutcome::Forked,
            // The peer has another branch, but there is no proof: the local record at that position was pruned.
            Err(error) => error.kind() == ControlErrorKind::Pruned,
        };
        if let Some(peer) = self.peers.get_mut(&link).filter(|_| is_other) {
            peer.control.is_apart = true;
        }
        let (outcome, accepted) = taken?;
        if outcome == RecordOutcome::Stored {
            self.follow_record(now, record, accepted, outputs);
        }
        let fork = self.set.control().and_then(|log| log.fork());
        if let Some(proof) = fork.filter(|_| !had_forked) {
            outputs.push(FeedOutput::StoreControlFork(proof.clone()));
            self.note_control();
        }
        Ok(())
    }

    /// Processes the compaction point up to which a peer has compacted its history.
    fn take_mark(
        &mut self,
        now: Time,
        link: FeedLinkId,
        bytes: &[u8],
        outputs: &mut Vec<FeedOutput>,
    ) -> Result<(), ControlError> {
        match self.take_record(now, link, bytes, outputs) {
            Err(error) if error.kind() != ControlErrorKind::Gap => return Err(error),
            _ => {}
        }
        let mark = SignedRecord::decode(bytes)?;
        let is_mark = matches!(mark.record(), ControlRecord::Mark { .. });
        if is_mark && self.set.lacks_below(&mark, &*self.verifier)? {
            self.awaits = self.awaits.max(mark.number());
            self.note_control();
            outputs.push(FeedOutput::Compacted { link, mark });
        }
        Ok(())
    }

    fn take_fork(
        &mut self,
        proof: &ControlForkProof,
        outputs: &mut Vec<FeedOutput>,
    ) -> Result<(), ControlError> {
        let log = self.set.control_mut()?;
        if log.take_fork(proof, &*self.verifier)? {
            outputs.push(FeedOutput::StoreControlFork(proof.clone()));
            self.note_control();
        }
        Ok(())
    }

    fn take_ask(&mut self, link: FeedLinkId, ask: &Ask) -> Result<(), ControlError> {
        let log = self.set.control_mut()?;
        if log.take_ask(ask, &*self.verifier)? {
            self.pass_on(ask, Some(link));
        }
        Ok(())
    }

    fn pass_on(&mut self, ask: &Ask, from: Option<FeedLinkId>) {
        self.note_control();
        let others = self.peers.iter_mut();
        for (_, peer) in others.filter(|(link, _)| Some(**link) != from) {
            peer.control.asks.insert(ask.author);
        }
    }

    /// Acts on a new record of the control log.
    fn follow_record(
        &mut self,
        now: Time,
        record: SignedRecord,
        accepted: Accepted,
        outputs: &mut Vec<FeedOutput>,
    ) {
        let number = record.number();
        match record.record() {
            ControlRecord::Open { author, .. } => {
                self.learn_feed(&FeedId::new(*author, Epoch::numbered(number)));
            }
            ControlRecord::Mark { ends, .. } => {
                for (feed, end) in ends {
                    self.tell_own_if_known(feed, end.seq, |id| *id == end.id, outputs);
                }
            }
            ControlRecord::Close {
                feed,
                end: Some(end),
                ..
            } => self.tell_own_if_known(feed, end.seq, |id| *id == end.id, outputs),
            ControlRecord::Close { end: None, .. } => {}
        }
        self.note_control();
        outputs.push(FeedOutput::StoreRecord(record));
        self.follow(accepted, None, outputs);
        self.own_listed(outputs);
        while let Some(early) = self.early.take(number) {
            let (link, feed) = (early.link, early.feed);
            self.take_run(now, link, feed, early.prev, early.bytes, outputs);
        }
    }

    /// Reports [`FeedOutput::OwnAhead`] if the control log refers to events by the local author that are missing from
    /// this replica.
    fn own_listed(&self, outputs: &mut Vec<FeedOutput>) {
        let grants = (self.set.control().zip(self.local_key.as_ref()))
            .and_then(|(log, local_key)| log.grants_of(local_key).next_back());
        if let Some((feed, grant)) = grants
            && grant.close.is_none()
            && self.set.lacks_listed(feed)
        {
            let (feed, end) = (*feed, self.set.head(feed));
            outputs.push(FeedOutput::OwnAhead { feed, end });
        }
    }
}
