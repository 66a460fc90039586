//! Admission in a store with a root key. The control log determines each feed's author, byte quota and valid branch.

use dhlrs_identity::{Signer, Verifier};

use crate::set::branch::{Cost, Spent};
use crate::set::feed::{Feed, NOTHING};
use crate::{
    Accepted, Ask, CloseProof, ControlError, ControlForkProof, ControlLog, ControlRecord, Epoch,
    EventId, FeedEnd, FeedError, FeedErrorKind, FeedId, FeedLimits, FeedSet, Grant, Outcome,
    RecordOutcome, Run, RunClaim, RunHeader, SignedRecord,
};

impl FeedSet {
    /// Creates an empty set for a store with a root key. The set accepts only feeds that the control log has opened,
    /// within their grants.
    #[must_use]
    pub fn with_root(control: ControlLog, limits: FeedLimits) -> Self {
        let mut set = Self::new(*control.store(), limits);
        let feeds = control.grants().map(|(feed, _)| *feed);
        feeds.for_each(|feed| set.open(feed));
        set.control = Some(Box::new(control));
        set
    }

    /// The control log; `None` in a store without a root key.
    #[must_use]
    pub fn control(&self) -> Option<&ControlLog> {
        self.control.as_deref()
    }

    pub(crate) fn control_mut(&mut self) -> Result<&mut ControlLog, ControlError> {
        self.control.as_deref_mut().ok_or(ControlError::not_root(0))
    }

    /// Writes the next control record, as the root-key node, with [`ControlLog::append`], and applies it to the feeds.
    ///
    /// # Errors
    ///
    /// The errors of [`ControlLog::append`], and [`NotRoot`](crate::ControlErrorKind::NotRoot) in a store without a
    /// root key.
    pub fn append_record(
        &mut self,
        wall_ms: u64,
        record: ControlRecord,
        signer: &dyn Signer,
    ) -> Result<(SignedRecord, Accepted), ControlError> {
        let signed = self.control_mut()?.append(wall_ms, record, signer)?;
        let accepted = self.follow_record(&signed);
        Ok((signed, accepted))
    }

    /// Accepts a control record from a peer with [`ControlLog::receive`], and applies it to the feeds if it is new.
    ///
    /// # Errors
    ///
    /// The errors of [`ControlLog::receive`], and [`NotRoot`](crate::ControlErrorKind::NotRoot) in a store without a
    /// root key.
    pub fn accept_record(
        &mut self,
        record: &SignedRecord,
        verifier: &dyn Verifier,
    ) -> Result<(RecordOutcome, Accepted), ControlError> {
        let outcome = self.control_mut()?.receive(record.clone(), verifier)?;
        let accepted = match outcome {
            RecordOutcome::Stored => self.follow_record(record),
            _ => Accepted::new(Outcome::Duplicate),
        };
        Ok((outcome, accepted))
    }

    /// Restores a control record that this replica had stored, with [`ControlLog::restore`], and applies it to the feeds.
    ///
    /// # Errors
    ///
    /// The errors of [`ControlLog::restore`], and [`NotRoot`](crate::ControlErrorKind::NotRoot) in a store without a
    /// root key.
    pub fn restore_record(
        &mut self,
        record: &SignedRecord,
        is_own: bool,
    ) -> Result<Accepted, ControlError> {
        self.control_mut()?.restore(record.clone(), is_own)?;
        Ok(self.follow_record(record))
    }

    /// Restores the stored feed request of this replica's author.
    ///
    /// # Errors
    ///
    /// [`NotRoot`](crate::ControlErrorKind::NotRoot) in a store without a root key.
    pub fn restore_ask(&mut self, ask: &Ask) -> Result<(), ControlError> {
        self.control_mut()?.restore_ask(ask);
        Ok(())
    }

    /// Restores the stored proof that the root key signed two branches of the control log.
    ///
    /// # Errors
    ///
    /// [`NotRoot`](crate::ControlErrorKind::NotRoot) in a store without a root key.
    pub fn restore_control_fork(&mut self, proof: &ControlForkProof) -> Result<(), ControlError> {
        self.control_mut()?.restore_fork(proof);
        Ok(())
    }

    /// Stops the root-key node from writing records until [`FeedSet::adopt`] is called. For use after a backup was
    /// restored, or the root-key node has moved to another machine.
    pub fn await_adoption(&mut self) {
        if let Some(log) = &mut self.control {
            log.await_adoption();
        }
    }

    /// Lets the root-key node append records after record `number`; see [`ControlLog::adopt`]. Call this method again
    /// after a restart.
    ///
    /// # Errors
    ///
    /// The errors of [`ControlLog::adopt`], and [`NotRoot`](crate::ControlErrorKind::NotRoot) in a store without a root
    /// key.
    pub fn adopt(&mut self, number: u64, id: &EventId) -> Result<(), ControlError> {
        self.control_mut()?.adopt(number, id)
    }

    /// Returns the feed's remaining quota in bytes, or `None` if it is unlimited. When the root-key node opens a new
    /// feed for the same author, the remaining quota carries over.
    #[must_use]
    pub fn bytes_left(&self, feed: &FeedId) -> Option<u64> {
        let grant = self.control()?.grant(feed);
        let most = grant.map_or(Some(0), |grant| grant.capability.feed_bytes_max)?;
        Some(most.saturating_sub(self.spent(feed).bytes))
    }

    /// Whether the author may write more events to a feed. The feed must be open and not forked. This replica must also
    /// have the feed up to the position recorded in the control log. Otherwise the author requests a new feed from the
    /// root-key node.
    #[must_use]
    pub fn may_write(&self, feed: &FeedId) -> bool {
        !self.is_closed(feed) && !self.lacks_listed(feed)
    }

    pub(crate) fn lacks_listed(&self, feed: &FeedId) -> bool {
        let listed = self.grant(feed).and_then(Grant::listed);
        let held = self.feeds.get(feed);
        listed.is_some_and(|listed| held.is_none_or(|held| !held.has(&listed)))
    }

    fn spent(&self, feed: &FeedId) -> Spent {
        let held = self.feeds.get(feed).and_then(|held| held.branch.as_ref());
        held.map(|branch| branch.spent()).unwrap_or_default()
    }

    /// Returns the id of the control record that an event batch header refers to. The batch's signature covers this id.
    pub(crate) fn control_head(
        &self,
        feed: &FeedId,
        header: &RunHeader,
    ) -> Result<EventId, FeedError> {
        let refused = |kind| Err(FeedError::new(kind, feed));
        let Some(log) = &self.control else {
            return match header.control {
                0 => Ok(EventId::NONE),
                _ => refused(FeedErrorKind::NoControl),
            };
        };
        if header.control < feed.epoch.number() {
            return refused(FeedErrorKind::NoControl);
        }
        match log.id_at(header.control) {
            None => refused(FeedErrorKind::ControlUnknown),
            Some(_) if log.grant(feed).is_none() => refused(FeedErrorKind::NotAdmitted),
            Some(id) => Ok(id),
        }
    }

    pub(crate) fn verify_proof(
        &self,
        proof: &CloseProof,
        verifier: &dyn Verifier,
    ) -> Result<(), FeedError> {
        let feed = proof.feed();
        let refused = |source| FeedError::refused(feed, source);
        if self.control.is_none() {
            return proof.verify(self.store(), verifier).map_err(refused);
        }
        if !proof.is_fork() {
            // In a store with a root key, only the root-key node can close feeds.
            return Err(FeedError::new(FeedErrorKind::Refused, feed));
        }
        proof.claims().iter().try_for_each(|claim| {
            let control_head = self.control_head(feed, &claim.header)?;
            (claim.verify(self.store(), feed, &control_head, verifier)).map_err(refused)
        })
    }

    /// Returns how much of the feed's quota a local event batch uses.
    pub(crate) fn cost(&self, run: &Run) -> Cost {
        let prev = &run.claim().prev;
        let read = || Run::read_own(self.store(), run.feed(), prev, run.bytes()).ok();
        let read = self.control.as_ref().and_then(|_| read());
        read.map_or(Cost::default(), |(run, events)| Cost::of(&run, &events))
    }

    /// Returns how much quota the feed will have used after its next event batch; `None` in a store without a root key,
    /// which has no grants. Fails with an [`Outcome`] if every replica would reject the batch.
    pub(crate) fn weigh(
        &self,
        feed: &FeedId,
        claim: &RunClaim,
        cost: &Cost,
    ) -> Result<Option<Spent>, Outcome> {
        let Some(log) = &self.control else {
            return Ok(None);
        };
        let grant = log.grant(feed).ok_or(Outcome::NotGranted)?;
        let (before, opened) = (self.spent(feed), feed.epoch.number());
        let control = claim.header.control;
        let spent = before.with(log, opened, control, cost);
        let most = grant.capability.feed_bytes_max.unwrap_or(u64::MAX);
        if control < before.control.max(opened) || spent.bytes > most {
            return Err(Outcome::NotGranted);
        }
        let places = claim.header.first..=claim.header.last();
        let passes = |listed: FeedEnd| places.contains(&listed.seq) && claim.end() != listed;
        match grant.listed().is_some_and(passes) {
            // The batch is not on the branch that the control log declares valid.
            true => Err(Outcome::Closed),
            false => Ok(Some(spent)),
        }
    }

    fn follow_record(&mut self, record: &SignedRecord) -> Accepted {
        let mut accepted = Accepted::new(Outcome::Stored);
        match record.record() {
            ControlRecord::Open { author, .. } => {
                self.open(FeedId::new(*author, Epoch::numbered(record.number())));
            }
            ControlRecord::Close { feed, .. } => self.arrange(feed, &mut accepted),
            ControlRecord::Mark { ends, .. } => {
                for (feed, _) in ends {
                    self.arrange(feed, &mut accepted);
                }
            }
        }
        accepted
    }

    pub(crate) fn open(&mut self, feed: FeedId) {
        let held = self.feeds.entry(feed).or_default();
        held.branch.get_or_insert_default();
    }

    /// Drops a feed's stored event batches if the control log has invalidated them. Ends the feed where it was closed
    /// or forked.
    pub(crate) fn arrange(&mut self, feed: &FeedId, accepted: &mut Accepted) {
        self.settle(feed);
        let Some(grant) = self.grant(feed) else {
            return;
        };
        let (listed, closed) = (grant.listed().unwrap_or(NOTHING), grant.close.is_some());
        let Some(held) = self.feeds.get_mut(feed) else {
            return;
        };
        let forked_at = held.close.as_ref().map(|proof| proof.close_at());
        let before = (held.head(), held.last());
        if !held.has(&listed) {
            // The stored events do not match the position recorded in the control log. Batches that reach that position
            // are on the wrong branch. Batches before it may be on either branch.
            held.drop_above(listed.seq.saturating_sub(1));
        }
        let upto = match closed {
            true => Some(listed.seq),
            false => forked_at.map(|at| at.max(listed.seq)),
        };
        if closed {
            held.drop_above(listed.seq);
        }
        if let Some(branch) = &mut held.branch {
            // Peers learn of the fork when feeds are compared anew.
            accepted.is_rearranged |= !closed && branch.upto != upto;
            branch.upto = upto;
        }
        accepted.is_rearranged |= held.head() != before.0;
        let last = held.last();
        if last != before.1 {
            accepted.has_cut(feed, last.seq);
        }
        if let Some(upto) = upto {
            self.pending.cut(feed, upto);
        }
    }

    /// Marks the feed as final up to the position recorded in the control log, once this replica has the events up to
    /// that position.
    pub(crate) fn settle(&mut self, feed: &FeedId) {
        let Some(grant) = self.grant(feed) else {
            return;
        };
        let (listed, is_closed) = (grant.listed().unwrap_or(NOTHING), grant.close.is_some());
        if let Some(held) = self.feeds.get_mut(feed).filter(|held| held.has(&listed)) {
            if let Some(branch) = &mut held.branch {
                branch.settled = listed.seq;
            }
            // Once the root-key node has closed the feed, a proof is no longer needed.
            if is_closed {
                held.close = None;
            }
        }
    }

    pub(crate) fn grant(&self, feed: &FeedId) -> Option<&Grant> {
        self.control()?.grant(feed)
    }

    /// Whether a feed's fork proof is no longer needed. This is the case once the root-key node has closed the feed and
    /// this replica has all events up to the closing position.
    pub(crate) fn is_decided(&self, feed: &FeedId) -> bool {
        let closed = self.grant(feed).and_then(|grant| grant.close);
        closed.is_some_and(|close| {
            let end = close.end.unwrap_or(NOTHING);
            self.feeds.get(feed).is_some_and(|held| held.has(&end))
        })
    }

    fn settled(&self, feed: &FeedId) -> u64 {
        self.feeds.get(feed).map_or(0, Feed::settled)
    }

    /// Whether the stored events of a forked feed may still be on a different branch from the one chosen in the control
    /// log.
    fn is_disputed(&self, feed: &FeedId) -> bool {
        let listed = self.grant(feed).and_then(Grant::listed);
        let (Some(listed), Some(proof)) = (listed, self.proof(feed)) else {
            return false;
        };
        listed.seq > proof.close_at().max(self.settled(feed))
    }

    /// Returns the sequence number of the last stored event of a feed that is known to be on the valid branch. Later
    /// events are not sent to peers.
    pub(crate) fn sure(&self, feed: &FeedId) -> u64 {
        let head = self.head(feed).seq;
        match self.proof(feed) {
            Some(proof) if self.is_disputed(feed) => {
                head.min(proof.close_at().max(self.settled(feed)))
            }
            _ => head,
        }
    }

    /// Returns the closing proof to send to peers. Returns `None` if there is no proof, or if the root-key node has
    /// closed the feed.
    pub(crate) fn told_proof(&self, feed: &FeedId) -> Option<&CloseProof> {
        let closed = self.grant(feed).and_then(|grant| grant.close);
        self.proof(feed).filter(|_| closed.is_none())
    }

    /// Whether to send a stored event batch to a peer that is on another branch of the feed. In a store with a root
    /// key, the sender must have the feed up to the position recorded in the control log. Otherwise two incomplete
    /// replicas could swap branches forever.
    pub(crate) fn shows_other(&self, feed: &FeedId) -> bool {
        match self.control {
            None => !self.is_closed(feed),
            Some(_) => !self.lacks_listed(feed),
        }
    }

    /// Drops the stored event batches that contradict an incoming batch from another branch. Applies only while this
    /// replica cannot tell which branch the control log has chosen. The incoming batch wins, because a peer sends a
    /// conflicting batch only if that peer has the chosen branch.
    pub(crate) fn give_way(&mut self, feed: &FeedId, claim: &RunClaim, accepted: &mut Accepted) {
        let before = claim.header.first - 1;
        let held = self.feeds.get(feed).filter(|_| self.is_disputed(feed));
        let is_other = held.is_some_and(|held| {
            let follows = held.run_at(claim.header.first);
            held.settled() <= before
                && follows.is_some_and(|(prev, end)| {
                    (prev.seq, prev.id) == (before, claim.prev) && end != claim.end()
                })
        });
        if is_other {
            self.cut(feed, before, accepted);
        }
    }

    pub(crate) fn cut(&mut self, feed: &FeedId, seq: u64, accepted: &mut Accepted) {
        self.forget(feed, seq);
        accepted.has_cut(feed, seq);
        accepted.is_rearranged = true;
    }
}
