//! The feeds of one replica: the runs that it has checked, holds without a gap, and can pass on.

pub(crate) mod accepted;
pub(crate) mod admission;
pub(crate) mod branch;
pub(crate) mod close_proof;
pub(crate) mod early_runs;
pub(crate) mod error;
pub(crate) mod feed;
pub(crate) mod fork_proof;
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
    FeedState, ForkProof, NewRun, Outcome, Run, RunClaim, RunErrorKind, RunHeader, StoreId,
};

/// The most feeds that the processes of one key begin in a store without a root.
pub const FEEDS_OF_A_KEY_MAX: usize = 10_000;

/// Limits on the feeds and waiting runs of a replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FeedLimits {
    /// The most feeds in a store without a root. Authors begin no more; a replica accepts 10 % more from its peers, so that
    /// replicas never differ in the feeds that they refuse.
    pub authors_max: usize,
    /// The most bytes of runs that wait for earlier runs, over all feeds.
    pub pending_bytes_max: usize,
    /// The most bytes of runs that wait for earlier runs, for one feed.
    pub pending_feed_bytes_max: usize,
}

impl Default for FeedLimits {
    /// 100,000 feeds; 16 MiB of waiting runs, 1 MiB for one feed.
    fn default() -> Self {
        Self {
            authors_max: 100_000,
            pending_bytes_max: 16 * 1024 * 1024,
            pending_feed_bytes_max: 1024 * 1024,
        }
    }
}

/// The feeds of one replica, and in a store with a root its control log.
///
/// Runs arrive in any order, any number of times. The set holds only checked runs, and each feed without a gap from its
/// first event. The caller stores the runs themselves. Memory: 40 bytes a run (56 with a root, for the runs since the Mark
/// of the last prune), and the waiting runs, within [`FeedLimits`]. Accepting a run costs its decoding, one signature check,
/// and O(log feeds).
#[derive(Clone, Debug)]
pub struct FeedSet {
    store: StoreId,
    limits: FeedLimits,
    pub(crate) feeds: BTreeMap<FeedId, Feed>,
    pub(crate) pending: Pending,
    pub(crate) control: Option<Box<ControlLog>>,
}

impl FeedSet {
    /// The empty set of a store without a root.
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

    /// Takes a run of this feed from a peer. `prev` is the id of the event before the run, if the peer has sent it.
    ///
    /// # Errors
    ///
    /// [`FeedError`] when the run is invalid, cannot be checked yet, or would begin one feed too many; then nothing has
    /// changed.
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
        // A run that is held already needs no second signature check.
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
                    // The run may be valid, but follow another head than the one that is held.
                    RunErrorKind::BadSignature if prev.is_none() && header.first > 1 => unconnected,
                    _ => FeedError::refused(feed, source),
                }
            })?;
        let mut accepted = Accepted::new(Outcome::Stored);
        accepted.outcome = self.place(NewRun { run, events }, &mut accepted);
        self.drain(*feed, &mut accepted);
        Ok(accepted)
    }

    /// Restores a run of an own feed. Returns whether the set holds it now. A full set takes it too: [`FeedSet::is_full`] is
    /// checked before the first event of a feed is written.
    ///
    /// Returns `false` if the storage has lost an earlier run; with a root, also if the run exceeds the grant.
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

    /// Restores a run that this replica had stored, without another check of its signature. The runs of a feed come in the
    /// order in which they were stored. With a root, a run that is held already changes nothing.
    ///
    /// # Errors
    ///
    /// [`FeedError`] when the run does not follow the one restored before it: the storage has lost a run. Runs of other
    /// feeds, and those that peers send again, are still accepted.
    pub fn restore(&mut self, feed: &FeedId, bytes: &[u8]) -> Result<Accepted, FeedError> {
        let header = RunHeader::peek(bytes).map_err(|source| FeedError::refused(feed, source))?;
        let none = Feed::default();
        let held = self.feeds.get(feed).unwrap_or(&none);
        // With a root, two runs may have been stored for one place; the later one counts.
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

    /// Takes a proof that a feed ends. All replicas that know the proof end the feed at the same event.
    ///
    /// A store with a root takes only proofs of forks, and keeps the runs that it holds until the root has listed the branch
    /// that counts.
    ///
    /// # Errors
    ///
    /// [`FeedError`] when the proof is invalid, cannot be checked yet, or is about one feed too many; then nothing has
    /// changed.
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

    /// Closes a feed with the proof of a conflict. `stored` is the run that begins at [`Conflict::first`].
    ///
    /// # Errors
    ///
    /// [`OutOfPlace`](FeedErrorKind::OutOfPlace) if `stored` is a run that does not contradict the claim,
    /// [`Refused`](FeedErrorKind::Refused) if it is no run: the storage has lost the right one.
    pub fn prove(&mut self, conflict: &Conflict, stored: &[u8]) -> Result<Accepted, FeedError> {
        let feed = &conflict.feed;
        let (run, _) = Run::read_own(&self.store, feed, &conflict.prev, stored)
            .map_err(|source| FeedError::refused(feed, source))?;
        let proof = ForkProof::new(*feed, *run.claim(), conflict.claim);
        let proof = proof.ok_or(FeedError::new(FeedErrorKind::OutOfPlace, feed))?;
        Ok(self.restore_proof(&CloseProof::Fork(proof)))
    }

    /// Whether the proof ends the feed lower than the known proof, or proves a fork where the author had ended the feed.
    fn is_news(&self, proof: &CloseProof) -> bool {
        let rank = |proof: &CloseProof| (proof.close_at(), !proof.is_fork());
        let known = self.proof(proof.feed());
        !self.is_decided(proof.feed()) && known.is_none_or(|known| rank(proof) < rank(known))
    }

    /// Drops the runs of a feed that end above `seq`, because the storage has lost them. Peers send them again.
    pub fn forget(&mut self, feed: &FeedId, seq: u64) {
        if let Some(held) = self.feeds.get_mut(feed) {
            held.drop_above(seq);
        }
    }

    fn check_room(&self, feed: &FeedId) -> Result<(), FeedError> {
        // A feed with nothing but waiting runs does not count as a feed: the bytes of those runs are limited.
        match self.is_full() && !self.feeds.contains_key(feed) {
            true => Err(FeedError::new(FeedErrorKind::Full, feed)),
            false => Ok(()),
        }
    }

    /// Adds a checked run to its feed, or to the waiting runs, or finds its conflict.
    fn place(&mut self, new: NewRun, accepted: &mut Accepted) -> Outcome {
        let (feed, claim) = (*new.run.feed(), *new.run.claim());
        let (first, last) = (claim.header.first, claim.header.last());
        if let Some(close) = self.proof(&feed) {
            // A run that begins below the end of the feed and contradicts a claim of the closing proof proves a fork lower
            // down.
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

    /// Adds the waiting runs that now follow the head of the feed.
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
            // The held run contradicts the proof too, so the fork began lower still.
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

    /// The end of the run whose last event has this number; `None` if no held run ends there. The base of the feed counts as
    /// an end; see [`FeedSet::base`].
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

    /// The last end of a run at or below this number; `None` if there is none. It may lie above a fork that the root has not
    /// decided yet. The root's next record may list this end for a feed that the root has reduced up to `seq`.
    #[must_use]
    pub fn end_upto(&self, feed: &FeedId, seq: u64) -> Option<FeedEnd> {
        let held = self.feeds.get(feed)?;
        let ends = held.ends.iter().rev();
        let end = ends.copied().find(|end| end.seq <= seq);
        end.or(Some(held.base()).filter(|base| (1..=seq).contains(&base.seq)))
    }

    /// The end of the first run that ends above this number; `None` if there is none.
    #[must_use]
    pub fn next_end(&self, feed: &FeedId, seq: u64) -> Option<FeedEnd> {
        let ends = self.ends(feed);
        ends.get(ends.partition_point(|end| end.seq <= seq))
            .copied()
    }

    /// The ends of the held runs of a feed, without the runs that were compacted.
    #[must_use]
    pub fn ends(&self, feed: &FeedId) -> &[FeedEnd] {
        self.feeds.get(feed).map_or(&[], Feed::told)
    }

    /// The end up to which the history of a feed was compacted, so that its runs are not kept; seq 0 if it was not.
    #[must_use]
    pub fn base(&self, feed: &FeedId) -> FeedEnd {
        self.feeds.get(feed).map_or(NOTHING, Feed::base)
    }

    /// The end of the last run that is held of a feed; seq 0 if none is.
    #[must_use]
    pub fn head(&self, feed: &FeedId) -> FeedEnd {
        self.feeds.get(feed).map_or(NOTHING, Feed::head)
    }

    /// Whether the feed takes no more events, because it was closed or forked.
    #[must_use]
    pub fn is_closed(&self, feed: &FeedId) -> bool {
        self.feeds
            .get(feed)
            .is_some_and(|held| held.takes_upto().is_some())
    }

    /// The proof that closed the feed; `None` while the feed is open, and after a control record has closed it.
    #[must_use]
    pub fn proof(&self, feed: &FeedId) -> Option<&CloseProof> {
        self.feeds.get(feed)?.close.as_deref()
    }

    /// The proofs that closed feeds, in the order of feeds. In a store with a root, these are the forks that the root has
    /// not decided yet.
    pub fn proofs(&self) -> impl Iterator<Item = &CloseProof> + '_ {
        (self.feeds.values()).filter_map(|feed| feed.close.as_deref())
    }

    /// The state of a feed; `None` if this replica holds no run and no proof of it, and the root key has not opened it.
    #[must_use]
    pub fn state(&self, feed: &FeedId) -> Option<FeedState> {
        self.feeds.get(feed).and_then(Feed::state)
    }

    /// The state of each feed that has a held run, was closed, or was opened by the root. In the order of feeds.
    pub fn frontier(&self) -> impl Iterator<Item = (FeedId, FeedState)> + '_ {
        (self.feeds.iter()).filter_map(|(feed, held)| Some((*feed, held.state()?)))
    }

    /// Each feed that a proof has closed, with the number of its last event, whether or not that event is held. In the order
    /// of feeds.
    pub fn closed(&self) -> impl Iterator<Item = (FeedId, u64)> + '_ {
        self.proofs().map(|proof| (*proof.feed(), proof.close_at()))
    }

    pub(crate) fn is_next(&self, feed: &FeedId, claim: &RunClaim) -> bool {
        let none = Feed::default();
        self.feeds.get(feed).unwrap_or(&none).is_next(claim)
    }

    /// Whether the set takes no new feed, not even an own one. Always `false` with a root, which controls the number of
    /// feeds.
    #[must_use]
    pub fn is_full(&self) -> bool {
        let most = self.limits.authors_max;
        self.control.is_none() && self.feeds.len() >= most.saturating_add(most / 10)
    }

    /// Whether an author may begin another feed in a store without a root: there are fewer than [`FeedLimits::authors_max`]
    /// in all, and fewer than [`FEEDS_OF_A_KEY_MAX`] of its key. O(feeds of the key).
    #[must_use]
    pub fn may_begin(&self, author: &PublicKey) -> bool {
        self.feeds.len() < self.limits.authors_max
            && self.feeds_of(author).count() < FEEDS_OF_A_KEY_MAX
    }

    /// The feeds of one key, in their order.
    pub fn feeds_of<'a>(
        &'a self,
        author: &'a PublicKey,
    ) -> impl DoubleEndedIterator<Item = &'a FeedId> {
        let first = FeedId::new(*author, Epoch::default());
        let last = FeedId::new(*author, Epoch::from_parts(u64::MAX, u64::MAX));
        self.feeds.range(first..=last).map(|(feed, _)| feed)
    }

    /// Bytes of runs that wait for earlier runs.
    #[must_use]
    pub fn pending_bytes(&self) -> usize {
        self.pending.bytes()
    }

    /// The store.
    #[must_use]
    pub const fn store(&self) -> &StoreId {
        &self.store
    }
}
