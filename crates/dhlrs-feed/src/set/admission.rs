//! Feeds of a store with a root: the control log decides whose runs are accepted, how many bytes, and on which branch.

use dhlrs_identity::{Signer, Verifier};

use crate::set::branch::{Cost, Spent};
use crate::set::feed::{Feed, NOTHING};
use crate::{
    Accepted, Ask, CloseProof, ControlError, ControlForkProof, ControlLog, ControlRecord, Epoch,
    EventId, FeedEnd, FeedError, FeedErrorKind, FeedId, FeedLimits, FeedSet, Grant, Outcome,
    RecordOutcome, Run, RunClaim, RunHeader, SignedRecord,
};

impl FeedSet {
    /// The set of a store with a root, without any runs. It accepts only feeds that the control log has opened, within their
    /// grants.
    #[must_use]
    pub fn with_root(control: ControlLog, limits: FeedLimits) -> Self {
        let mut set = Self::new(*control.store(), limits);
        let feeds = control.grants().map(|(feed, _)| *feed);
        feeds.for_each(|feed| set.open(feed));
        set.control = Some(Box::new(control));
        set
    }

    /// The control log; `None` in a store without a root.
    #[must_use]
    pub fn control(&self) -> Option<&ControlLog> {
        self.control.as_deref()
    }

    pub(crate) fn control_mut(&mut self) -> Result<&mut ControlLog, ControlError> {
        self.control.as_deref_mut().ok_or(ControlError::not_root(0))
    }

    /// Writes the next control record, as the root, with [`ControlLog::append`], and applies it to the feeds.
    ///
    /// # Errors
    ///
    /// Those of [`ControlLog::append`], and [`NotRoot`](crate::ControlErrorKind::NotRoot) in a store without one.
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

    /// Takes a control record from a peer with [`ControlLog::receive`], and applies it to the feeds if it is new.
    ///
    /// # Errors
    ///
    /// Those of [`ControlLog::receive`], and [`NotRoot`](crate::ControlErrorKind::NotRoot) in a store without one.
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
    /// Those of [`ControlLog::restore`], and [`NotRoot`](crate::ControlErrorKind::NotRoot) in a store without a root.
    pub fn restore_record(
        &mut self,
        record: &SignedRecord,
        is_own: bool,
    ) -> Result<Accepted, ControlError> {
        self.control_mut()?.restore(record.clone(), is_own)?;
        Ok(self.follow_record(record))
    }

    /// Restores the stored ask of this replica's author.
    ///
    /// # Errors
    ///
    /// [`NotRoot`](crate::ControlErrorKind::NotRoot) in a store without a root.
    pub fn restore_ask(&mut self, ask: &Ask) -> Result<(), ControlError> {
        self.control_mut()?.restore_ask(ask);
        Ok(())
    }

    /// Restores the stored proof that the root key signed two branches of the control log.
    ///
    /// # Errors
    ///
    /// [`NotRoot`](crate::ControlErrorKind::NotRoot) in a store without a root.
    pub fn restore_control_fork(&mut self, proof: &ControlForkProof) -> Result<(), ControlError> {
        self.control_mut()?.restore_fork(proof);
        Ok(())
    }

    /// Stops the root from writing records until [`FeedSet::adopt`]. For use after a backup was restored, or the root has
    /// moved to another machine.
    pub fn await_adoption(&mut self) {
        if let Some(log) = &mut self.control {
            log.await_adoption();
        }
    }

    /// Lets the root write the record after this one, with [`ControlLog::adopt`]. Call it again after a restart.
    ///
    /// # Errors
    ///
    /// Those of [`ControlLog::adopt`], and [`NotRoot`](crate::ControlErrorKind::NotRoot) in a store without a root.
    pub fn adopt(&mut self, number: u64, id: &EventId) -> Result<(), ControlError> {
        self.control_mut()?.adopt(number, id)
    }

    /// The number of bytes by which a feed may still grow; `None`: no limit. When the root opens a new feed for the same
    /// author, it grants these bytes.
    #[must_use]
    pub fn bytes_left(&self, feed: &FeedId) -> Option<u64> {
        let grant = self.control()?.grant(feed);
        let most = grant.map_or(Some(0), |grant| grant.capability.feed_bytes_max)?;
        Some(most.saturating_sub(self.spent(feed).bytes))
    }

    /// Whether the author may write more events to a feed: it is open and not forked, and this replica holds all events of
    /// it that the root has listed. Otherwise the author asks the root for a new feed.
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

    /// The id of the control record that a run with this header names, and that its signature covers.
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
            // With a root, only the root closes feeds; an author cannot.
            return Err(FeedError::new(FeedErrorKind::Refused, feed));
        }
        proof.claims().iter().try_for_each(|claim| {
            let control_head = self.control_head(feed, &claim.header)?;
            (claim.verify(self.store(), feed, &control_head, verifier)).map_err(refused)
        })
    }

    /// The part of the feed's grant that an own run uses.
    pub(crate) fn cost(&self, run: &Run) -> Cost {
        let prev = &run.claim().prev;
        let read = || Run::read_own(self.store(), run.feed(), prev, run.bytes()).ok();
        let read = self.control.as_ref().and_then(|_| read());
        read.map_or(Cost::default(), |(run, events)| Cost::of(&run, &events))
    }

    /// The part of its grant that the feed has used after its next run; `None` without a root, where nothing is counted.
    /// Returns an [`Outcome`] as the error if all replicas refuse the run.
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
            // The run is of another branch than the one that the root has listed.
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

    /// Drops the held runs of a feed that are void by the control log, and ends the feed where it was closed or forked.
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
            // Runs that reach the listed event are of another branch. Runs below it may be of either.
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

    /// Notes that this replica holds the feed up to the end that the root has listed, if it does.
    pub(crate) fn settle(&mut self, feed: &FeedId) {
        let Some(grant) = self.grant(feed) else {
            return;
        };
        let (listed, is_closed) = (grant.listed().unwrap_or(NOTHING), grant.close.is_some());
        if let Some(held) = self.feeds.get_mut(feed).filter(|held| held.has(&listed)) {
            if let Some(branch) = &mut held.branch {
                branch.settled = listed.seq;
            }
            // Once the root has closed the feed, a proof is no longer needed.
            if is_closed {
                held.close = None;
            }
        }
    }

    pub(crate) fn grant(&self, feed: &FeedId) -> Option<&Grant> {
        self.control()?.grant(feed)
    }

    /// Whether the root has closed a feed and this replica holds it up to that end, so that a proof of a fork is of no use.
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

    /// Whether the root has listed a branch of a forked feed, and it is not known yet if the held runs lead there.
    fn is_disputed(&self, feed: &FeedId) -> bool {
        let listed = self.grant(feed).and_then(Grant::listed);
        let (Some(listed), Some(proof)) = (listed, self.proof(feed)) else {
            return false;
        };
        listed.seq > proof.close_at().max(self.settled(feed))
    }

    /// The number of the last held event of a feed that is known to be on the branch that counts. Later events are not sent
    /// to peers.
    pub(crate) fn sure(&self, feed: &FeedId) -> u64 {
        let head = self.head(feed).seq;
        match self.proof(feed) {
            Some(proof) if self.is_disputed(feed) => {
                head.min(proof.close_at().max(self.settled(feed)))
            }
            _ => head,
        }
    }

    /// The proof that a feed has ended, if peers need it; `None` if there is none, or the root has closed the feed.
    pub(crate) fn told_proof(&self, feed: &FeedId) -> Option<&CloseProof> {
        let closed = self.grant(feed).and_then(|grant| grant.close);
        self.proof(feed).filter(|_| closed.is_none())
    }

    /// Whether to send one of the held runs to a peer that has another branch of the feed. With a root, only a replica that
    /// holds all listed events does so: two replicas without them would swap their branches for ever.
    pub(crate) fn shows_other(&self, feed: &FeedId) -> bool {
        match self.control {
            None => !self.is_closed(feed),
            Some(_) => !self.lacks_listed(feed),
        }
    }

    /// Drops the held runs that a run of another branch contradicts, while it is not known which branch leads to the event
    /// that the root has listed. Only a peer that holds that event sends such a run.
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
