//! The feeds of one replica: verified, gap-free sequences of event batches that the replica can forward to peers.

pub(crate) mod accepted;
pub(crate) mod admission;
pub(crate) mod branch;
pub(crate) mod early_runs;
pub(crate) mod error;
pub(crate) mod feed;
pub(crate) mod frontier;
pub(crate) mod image;
pub(crate) mod mark_base;
pub(crate) mod pending_runs;

use std::collections::BTreeMap;

use dhlrs_identity::{PublicKey, Verifier};

use crate::set::branch::{Cost, Spent};
use crate::set::error::{FeedError, FeedErrorKind};
use crate::set::feed::{Feed, NOTHING};
use crate::set::pending_runs::Pending;
use crate::{
    Accepted, CloseProof, Conflict, ControlLog, Epoch, EventId, FeedClosed, FeedEnd, FeedId,
    FeedLimits, FeedState, ForkProof, NewRun, Outcome, Run, RunClaim, RunErrorKind, RunHeader,
    StoreId,
};

/// The maximum number of feeds that one author key may start, across all processes, in a store without a root key.
pub const FEEDS_OF_A_KEY_MAX: usize = 10_000;

/// The feeds of one replica, plus the control log if the store has a root key.
///
/// Event batches arrive in any order, any number of times. The set holds only verified batches, and each feed is
/// gap-free from its first event. The set keeps only metadata: the caller stores the batches' bytes. Memory use is 40
/// bytes per batch, or 56 per unpruned batch in a store with a root key. Out-of-order batches are buffered within
/// [`FeedLimits`]. Accepting a batch costs its decoding, one signature check, and O(log feeds).
#[derive(Clone, Debug)]
pub struct FeedSet {
    store: StoreId,
    limits: FeedLimits,
    pub(crate) feeds: BTreeMap<FeedId, Feed>,
    pub(crate) pending: Pending,
    pub(crate) control: Option<Box<ControlLog>>,
}

impl FeedSet {
    /// Creates an empty set for a store without a root key.
    #[must_use]
    pub fn new(store: StoreId, limits: FeedLimits) -> Self {
        Self {
            store,
            limits,
            feeds: BTreeMap::new(),
            pending: Pending::default(),
            control: None,
        }
    }

    /// Accepts an event batch of this feed from a peer. `prev` is the id of the event before the batch, if the peer has
    /// sent that id.
    ///
    /// # Errors
    ///
    /// [`FeedError`] when the event batch is invalid, cannot be checked yet, or would exceed the feed limit. The set is
    /// then unchanged.
    pub fn accept(
        &mut self,
        feed: &FeedId,
        prev: Option<EventId>,
        bytes: &[u8],
        verifier: &dyn Verifier,
    ) -> Result<Accepted, FeedError> {
        let header = RunHeader::peek(bytes).map_err(|source| FeedError::refused(feed, source))?;
        let control_head = self.control_head(feed, &header)?;
        self.check_room(feed)?;
        if header.last() <= self.base(feed).seq {
            return Ok(Accepted::new(Outcome::Duplicate));
        }
        let held_id = self
            .end(feed, header.first.saturating_sub(1))
            .map(|end| end.id);
        let told = match header.first {
            1 => Some(EventId::NONE),
            _ => prev.or(held_id),
        };
        let unconnected = FeedError::new(FeedErrorKind::Unconnected, feed);
        let told = told.ok_or(unconnected.clone())?;
        // A batch that is already stored needs no second signature check.
        if held_id == Some(told)
            && self.end(feed, header.last()).is_some()
            && let Ok((run, _)) = Run::read_own(&self.store, feed, &told, bytes)
            && self.end(feed, header.last()) == Some(run.claim().end())
            && self.next_end(feed, header.first.saturating_sub(1)) == Some(run.claim().end())
        {
            return Ok(Accepted::new(Outcome::Duplicate));
        }
        let (run, events) = Run::read(&self.store, feed, &told, &control_head, bytes, verifier)
            .map_err(|source| {
                match source.kind() {
                    // The batch may be valid, but follow a different event than this replica's head of the feed.
                    RunErrorKind::BadSignature if prev.is_none() && header.first > 1 => unconnected,
                    _ => FeedError::refused(feed, source),
                }
            })?;
        let mut accepted = Accepted::new(Outcome::Stored);
        accepted.outcome = self.place(NewRun { run, events }, &mut accepted);
        self.drain(*feed, &mut accepted);
        Ok(accepted)
    }

    /// Restores an event batch of a local feed. Returns whether the set now holds the batch. Even a full set accepts
    /// the batch, because [`FeedSet::is_full`] is checked before the first event of a feed is written.
    ///
    /// Returns `false` if the storage has lost an earlier event batch, or if the batch exceeds the feed's grant in a
    /// store with a root key.
    pub fn restore_own(&mut self, run: &Run) -> bool {
        let (feed, claim) = (run.feed(), run.claim());
        match self.control.is_some() {
            true => {
                let restored = self.restore(feed, run.bytes());
                restored.is_ok() && self.end(feed, claim.header.last()) == Some(claim.end())
            }
            false => self.accept_own(feed, claim, &Cost::default()).is_ok(),
        }
    }

    pub(crate) fn accept_own(
        &mut self,
        feed: &FeedId,
        claim: &RunClaim,
        cost: &Cost,
    ) -> Result<(), FeedError> {
        let out_of_place = FeedError::new(FeedErrorKind::OutOfPlace, feed);
        let none = Feed::default();
        let held = self.feeds.get(feed).unwrap_or(&none);
        let is_above = |upto| claim.header.last() > upto;
        if !held.is_next(claim) || held.takes_upto().is_some_and(is_above) {
            return Err(out_of_place);
        }
        self.control_head(feed, &claim.header)?;
        let spent = self.weigh(feed, claim, cost).map_err(|_| out_of_place)?;
        self.hold_run(feed, claim, spent);
        Ok(())
    }

    /// Restores an event batch that this replica had stored, without another check of its signature. The batches of a
    /// feed must be restored in the order in which they were stored. In a store with a root key, duplicates are
    /// ignored.
    ///
    /// # Errors
    ///
    /// [`FeedError`] when the event batch does not follow the one restored before it: the storage has lost a batch.
    /// Batches of other feeds, and batches that peers send again, are still accepted.
    pub fn restore(&mut self, feed: &FeedId, bytes: &[u8]) -> Result<Accepted, FeedError> {
        let header = RunHeader::peek(bytes).map_err(|source| FeedError::refused(feed, source))?;
        let none = Feed::default();
        let held = self.feeds.get(feed).unwrap_or(&none);
        // In a store with a root key, two batches may have been stored for one feed position. The batch stored last
        // wins.
        let other = held.run_at(header.first).filter(|_| self.control.is_some());
        let before = other.map_or(held.last(), |(before, _)| before);
        if before.seq + 1 != header.first {
            return Err(FeedError::new(FeedErrorKind::OutOfPlace, feed));
        }
        let (run, events) = Run::read_own(&self.store, feed, &before.id, bytes)
            .map_err(|source| FeedError::refused(feed, source))?;
        let mut accepted = Accepted::new(Outcome::Stored);
        let end = run.claim().end();
        let is_open =
            held.takes_upto().is_none_or(|upto| end.seq <= upto) && before.seq >= held.settled();
        if other.is_some_and(|(_, other)| other != end) && is_open {
            self.cut(feed, before.seq, &mut accepted);
        }
        accepted.outcome = self.place(NewRun { run, events }, &mut accepted);
        Ok(accepted)
    }

    /// Accepts a proof that a feed ends. All replicas that know the proof end the feed at the same event.
    ///
    /// A store with a root key accepts only fork proofs, and keeps the forked feed's events until the root-key node has
    /// chosen the valid branch.
    ///
    /// # Errors
    ///
    /// [`FeedError`] when the proof is invalid, cannot be checked yet, or would exceed the feed limit. The set is then
    /// unchanged.
    pub fn accept_proof(
        &mut self,
        proof: &CloseProof,
        verifier: &dyn Verifier,
    ) -> Result<Accepted, FeedError> {
        let feed = proof.feed();
        if !self.is_news(proof) {
            return Ok(Accepted::new(Outcome::Duplicate));
        }
        self.check_room(feed)?;
        self.verify_proof(proof, verifier)?;
        Ok(self.restore_proof(proof))
    }

    /// Restores a proof that this replica had stored, without another check of its signatures or of the limits.
    pub fn restore_proof(&mut self, proof: &CloseProof) -> Accepted {
        let mut accepted = Accepted::new(Outcome::Duplicate);
        if self.is_news(proof) {
            accepted.outcome = Outcome::Stored;
            self.close(proof.clone(), &mut accepted);
        }
        accepted
    }

    /// Builds a fork proof from a conflict, and closes the feed. `stored` is the event batch that begins at
    /// [`Conflict::first`].
    ///
    /// # Errors
    ///
    /// [`OutOfPlace`](FeedErrorKind::OutOfPlace) if `stored` is an event batch that does not contradict the claim,
    /// [`Refused`](FeedErrorKind::Refused) if `stored` is not a batch at all. Either error means that the storage has
    /// lost the expected batch.
    pub fn prove(&mut self, conflict: &Conflict, stored: &[u8]) -> Result<Accepted, FeedError> {
        let feed = &conflict.feed;
        let (run, _) = Run::read_own(&self.store, feed, &conflict.prev, stored)
            .map_err(|source| FeedError::refused(feed, source))?;
        let proof = ForkProof::new(*feed, *run.claim(), conflict.claim);
        let proof = proof.ok_or(FeedError::new(FeedErrorKind::OutOfPlace, feed))?;
        Ok(self.restore_proof(&CloseProof::Fork(proof)))
    }

    /// Whether the proof adds information. It does if it ends the feed earlier than the known proof, or reveals a fork
    /// in a feed that the author had closed.
    fn is_news(&self, proof: &CloseProof) -> bool {
        let rank = |proof: &CloseProof| (proof.close_at(), !proof.is_fork());
        let known = self.proof(proof.feed());
        !self.is_decided(proof.feed()) && known.is_none_or(|known| rank(proof) < rank(known))
    }

    /// Drops the event batches of a feed that end above `seq`, because the storage has lost them. Peers send them
    /// again.
    pub fn forget(&mut self, feed: &FeedId, seq: u64) {
        if let Some(held) = self.feeds.get_mut(feed) {
            held.drop_above(seq);
        }
    }

    fn check_room(&self, feed: &FeedId) -> Result<(), FeedError> {
        // A feed that has only buffered out-of-order event batches does not count towards the feed limit, because the
        // buffer has its own byte limit.
        match self.is_full() && !self.feeds.contains_key(feed) {
            true => Err(FeedError::new(FeedErrorKind::Full, feed)),
            false => Ok(()),
        }
    }

    /// Appends a verified event batch to its feed, buffers the batch if it is out of order, or reports a conflict with
    /// a stored batch.
    fn place(&mut self, new: NewRun, accepted: &mut Accepted) -> Outcome {
        let (feed, claim) = (*new.run.feed(), *new.run.claim());
        let (first, last) = (claim.header.first, claim.header.last());
        if let Some(close) = self.proof(&feed) {
            // If an event batch begins before the feed's closing position and contradicts the closing proof, the feed
            // forked earlier than that proof shows.
            let is_below = first <= close.close_at();
            let mut others = close.claims().iter().filter(|_| is_below);
            let lower = others.find_map(|other| ForkProof::new(feed, *other, claim));
            if let Some(lower) = lower {
                self.close(CloseProof::Fork(lower), accepted);
                return Outcome::Closed;
            }
        }
        let upto = self.feeds.get(&feed).and_then(Feed::takes_upto);
        if upto.is_some_and(|upto| last > upto) {
            return Outcome::Closed;
        }
        self.give_way(&feed, &claim, accepted);
        let none = Feed::default();
        let held = self.feeds.get(&feed).unwrap_or(&none);
        if first > held.last().seq + 1 {
            let limits = self.limits;
            self.pending.keep(
                new.run,
                limits.pending_feed_bytes_max,
                limits.pending_bytes_max,
            );
            return Outcome::Pending;
        }
        if held.is_next(&claim) {
            let cost = Cost::of(&new.run, &new.events);
            let spent = match self.weigh(&feed, &claim, &cost) {
                Ok(spent) => spent,
                Err(outcome) => return outcome,
            };
            self.hold_run(&feed, &claim, spent);
            accepted.runs.push(new);
            return Outcome::Stored;
        }
        let stored = match first <= held.last().seq {
            true => held.run_at(first),
            false => held.run_at(first.saturating_sub(1).max(1)),
        };
        let Some((prev, end)) = stored else {
            return Outcome::Duplicate;
        };
        if prev.seq + 1 == first && end == claim.end() && prev.id == claim.prev {
            return Outcome::Duplicate;
        }
        if end.seq <= held.settled() {
            return Outcome::Closed;
        }
        accepted.conflicts.push(Conflict {
            feed,
            claim,
            first: prev.seq + 1,
            prev: prev.id,
        });
        Outcome::Forked
    }

    /// Adds the waiting event batches that now follow the head of the feed.
    fn drain(&mut self, feed: FeedId, accepted: &mut Accepted) {
        loop {
            let last = self.feeds.get(&feed).map_or(NOTHING, Feed::last);
            let ready = self.pending.take(&feed, last.seq + 1);
            if ready.is_empty() {
                return;
            }
            for run in ready {
                let prev = run.claim().prev;
                let read = Run::read_own(&self.store, &feed, &prev, run.bytes());
                if let Ok((run, events)) = read {
                    self.place(NewRun { run, events }, accepted);
                }
            }
        }
    }

    fn hold_run(&mut self, feed: &FeedId, claim: &RunClaim, spent: Option<Spent>) {
        let held = self.feeds.entry(*feed).or_default();
        held.ends.push(claim.end());
        held.wall_ms = claim.header.wall_ms;
        if let (Some(spent), Some(branch)) = (spent, &mut held.branch) {
            branch.spent.push(spent);
            self.settle(feed);
        }
    }

    /// Ends a feed by a proof that `is_news` has accepted.
    fn close(&mut self, proof: CloseProof, accepted: &mut Accepted) {
        let (feed, at) = (*proof.feed(), proof.close_at());
        let held = self.feeds.entry(feed).or_default();
        let stored = held.run_at(at.min(held.last().seq));
        let settled = held.settled();
        if let Some((before, end)) = stored.filter(|(_, end)| at > 0 && end.seq > settled) {
            let mut claims = proof.claims().iter();
            let claim = claims.find(|claim| claim.contradicts_ends(&before, &end));
            // The stored batch also contradicts the proof, so the feed forked earlier than the proof shows.
            accepted.conflicts.extend(claim.map(|claim| Conflict {
                feed,
                claim: *claim,
                first: before.seq + 1,
                prev: before.id,
            }));
        }
        held.close = Some(Box::new(proof.clone()));
        accepted.proof = Some(proof.clone());
        if self.control.is_some() {
            return self.arrange(&feed, accepted);
        }
        held.drop_above(at);
        let end = held.ends.last().copied();
        self.pending.cut(&feed, at);
        accepted
            .runs
            .retain(|new| *new.run.feed() != feed || new.run.claim().header.last() <= at);
        accepted.closed.push(FeedClosed {
            feed,
            at,
            is_forked: proof.is_fork(),
            end,
        });
    }

    /// Returns the end position of the stored event batch that ends at `seq`, if any. The position up to which the feed
    /// was compacted also counts; see [`FeedSet::base`].
    #[must_use]
    pub fn end(&self, feed: &FeedId, seq: u64) -> Option<FeedEnd> {
        let base = self.base(feed);
        if seq == base.seq {
            return Some(base);
        }
        let ends = self.ends(feed);
        let at = ends.binary_search_by_key(&seq, |end| end.seq).ok()?;
        ends.get(at).copied()
    }

    /// Returns the last boundary between event batches at or before `seq`, if any. The result may lie after an
    /// unresolved fork. Once the root-key node has applied the feed up to `seq`, it may use the result in its next
    /// control record.
    #[must_use]
    pub fn end_upto(&self, feed: &FeedId, seq: u64) -> Option<FeedEnd> {
        let held = self.feeds.get(feed)?;
        let ends = held.ends.iter().rev();
        let end = ends.copied().find(|end| end.seq <= seq);
        end.or(Some(held.base()).filter(|base| (1..=seq).contains(&base.seq)))
    }

    /// Returns the end of the first event batch that ends after `seq`, if any.
    #[must_use]
    pub fn next_end(&self, feed: &FeedId, seq: u64) -> Option<FeedEnd> {
        let ends = self.ends(feed);
        ends.get(ends.partition_point(|end| end.seq <= seq))
            .copied()
    }

    /// Returns the end positions of a feed's stored event batches, excluding compacted batches.
    #[must_use]
    pub fn ends(&self, feed: &FeedId) -> &[FeedEnd] {
        self.feeds.get(feed).map_or(&[], Feed::told)
    }

    /// Returns the position up to which a feed was compacted and its event batches dropped. `seq` is 0 if nothing was
    /// compacted.
    #[must_use]
    pub fn base(&self, feed: &FeedId) -> FeedEnd {
        self.feeds.get(feed).map_or(NOTHING, Feed::base)
    }

    /// Returns the end of the feed's last stored event batch. `seq` is 0 if no batch is stored.
    #[must_use]
    pub fn head(&self, feed: &FeedId) -> FeedEnd {
        self.feeds.get(feed).map_or(NOTHING, Feed::head)
    }

    /// Whether the feed accepts no more events, because it was closed or forked.
    #[must_use]
    pub fn is_closed(&self, feed: &FeedId) -> bool {
        self.feeds
            .get(feed)
            .is_some_and(|held| held.takes_upto().is_some())
    }

    /// Returns the proof that closed the feed. Returns `None` if the feed is open or was closed by a control record.
    #[must_use]
    pub fn proof(&self, feed: &FeedId) -> Option<&CloseProof> {
        self.feeds.get(feed)?.close.as_deref()
    }

    /// Returns the proofs that feeds have ended, sorted by feed id. In a store with a root key, only proofs of
    /// unresolved forks are returned.
    pub fn proofs(&self) -> impl Iterator<Item = &CloseProof> + '_ {
        (self.feeds.values()).filter_map(|feed| feed.close.as_deref())
    }

    /// Returns the state of a feed, or `None` if the feed is unknown: this replica has no event batch, proof or Open
    /// record for it.
    #[must_use]
    pub fn state(&self, feed: &FeedId) -> Option<FeedState> {
        self.feeds.get(feed).and_then(Feed::state)
    }

    /// Returns the state of each feed that has a stored event batch, was closed, or was opened by the root-key node.
    /// Sorted by feed id.
    pub fn frontier(&self) -> impl Iterator<Item = (FeedId, FeedState)> + '_ {
        (self.feeds.iter()).filter_map(|(feed, held)| Some((*feed, held.state()?)))
    }

    /// Returns each feed that a proof has closed, with its final sequence number, even if that event has not arrived.
    /// Sorted by feed id.
    pub fn closed(&self) -> impl Iterator<Item = (FeedId, u64)> + '_ {
        self.proofs().map(|proof| (*proof.feed(), proof.close_at()))
    }

    pub(crate) fn is_next(&self, feed: &FeedId, claim: &RunClaim) -> bool {
        let none = Feed::default();
        self.feeds.get(feed).unwrap_or(&none).is_next(claim)
    }

    /// Whether the set rejects new feeds, even local ones. Always `false` in a store with a root key, because the
    /// root-key node controls the number of feeds.
    #[must_use]
    pub fn is_full(&self) -> bool {
        let most = self.limits.authors_max;
        self.control.is_none() && self.feeds.len() >= most.saturating_add(most / 10)
    }

    /// Whether an author may begin another feed in a store without a root key. The store must have fewer than
    /// [`FeedLimits::authors_max`] feeds, and the author fewer than [`FEEDS_OF_A_KEY_MAX`]. O(feeds of the key).
    #[must_use]
    pub fn may_begin(&self, author: &PublicKey) -> bool {
        self.feeds.len() < self.limits.authors_max
            && self.feeds_of(author).count() < FEEDS_OF_A_KEY_MAX
    }

    /// Returns the feeds of one author key, sorted by feed id.
    pub fn feeds_of<'a>(
        &'a self,
        author: &'a PublicKey,
    ) -> impl DoubleEndedIterator<Item = &'a FeedId> {
        let first = FeedId::new(*author, Epoch::default());
        let last = FeedId::new(*author, Epoch::from_parts(u64::MAX, u64::MAX));
        self.feeds.range(first..=last).map(|(feed, _)| feed)
    }

    /// Returns the total size in bytes of the buffered event batches that wait for earlier batches.
    #[must_use]
    pub fn pending_bytes(&self) -> usize {
        self.pending.bytes()
    }

    /// Returns the id of the store.
    #[must_use]
    pub const fn store(&self) -> &StoreId {
        &self.store
    }
}
