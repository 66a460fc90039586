//! The control log of a store with a root key, as each replica keeps it.

use std::collections::{BTreeMap, VecDeque};

use dhlrs_identity::{PublicKey, Signer, Verifier};

use crate::control::grants::Grants;
use crate::{
    Ask, CONTROL_FEEDS_MAX, CONTROL_RECORDS_MAX, ControlError, ControlForkProof, ControlRecord,
    EventId, FeedId, Grant, RecordClaim, SignedRecord, StoreId,
};

/// The chain of control records that the root-key node signs and every replica follows.
///
/// The root-key node appends records. Every other replica receives them in order and checks each signature. The
/// root-key node and the other replicas apply the same rules, so logs with equal heads have equal contents. Memory: 32
/// bytes per record, about 150 bytes per feed, and the records since the compaction point that was passed to
/// `FeedSet::prune`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ControlLog {
    pub(crate) store: StoreId,
    pub(crate) root: PublicKey,
    /// The ids of all records, pruned ones included. The id of record 1 is the first.
    pub(crate) ids: Vec<EventId>,
    // Invariant: the records that were not pruned, without a gap up to the newest.
    pub(crate) records: VecDeque<SignedRecord>,
    /// The grants that result from the pruned records.
    pub(crate) base: Grants,
    /// The grants that result from all records.
    pub(crate) grants: Grants,
    /// Each author's latest request for a new feed, until the root-key node answers the request.
    pub(crate) asks: BTreeMap<PublicKey, Ask>,
    /// The proof that the root key signed two branches of the log; `None` if none is known.
    pub(crate) fork: Option<Box<ControlForkProof>>,
    /// Whether the local log is known to be complete: either this replica wrote the newest record, or an operator
    /// confirmed that no newer record exists. `true` for an empty log.
    pub(crate) is_adopted: bool,
    /// Whether the log was adopted after its fork was known.
    pub(crate) is_fork_passed: bool,
}

/// The effect of a received record on the control log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RecordOutcome {
    /// The record was appended. The caller must persist it, then apply it.
    Stored,
    /// The log already had the record.
    Duplicate,
    /// The record belongs to another branch of the log: [`ControlLog::fork`] returns the proof.
    Forked,
}

impl ControlLog {
    /// Creates an empty control log for a store with the given root key.
    #[must_use]
    pub fn new(store: StoreId, root: PublicKey) -> Self {
        Self::after(store, root, Vec::new(), Grants::default())
    }

    pub(crate) fn after(store: StoreId, root: PublicKey, ids: Vec<EventId>, base: Grants) -> Self {
        Self {
            store,
            root,
            is_adopted: ids.is_empty(),
            ids,
            records: VecDeque::new(),
            grants: base.clone(),
            base,
            asks: BTreeMap::new(),
            fork: None,
            is_fork_passed: false,
        }
    }

    /// Signs the next record with the root key and appends it. The caller must persist the record before sending it to
    /// a peer.
    ///
    /// # Errors
    ///
    /// - [`NotRoot`](crate::ControlErrorKind::NotRoot): the signer does not have the root key.
    /// - [`NotAdopted`](crate::ControlErrorKind::NotAdopted): the newest record is not adopted; see [`ControlLog::adopt`].
    /// - [`Ended`](crate::ControlErrorKind::Ended): the log has forked.
    /// - [`NotAllowed`](crate::ControlErrorKind::NotAllowed): the record conflicts with earlier records.
    /// - [`Full`](crate::ControlErrorKind::Full): the log has reached its limit of records or feeds.
    /// - [`Malformed`](crate::ControlErrorKind::Malformed): the record is too large.
    ///
    /// On error, the log is unchanged.
    pub fn append(
        &mut self,
        wall_ms: u64,
        record: ControlRecord,
        signer: &dyn Signer,
    ) -> Result<SignedRecord, ControlError> {
        let (last, prev) = self.head();
        let number = last + 1;
        if signer.public_key() != self.root {
            return Err(ControlError::not_root(number));
        }
        if self.fork.is_some() && !self.is_fork_passed {
            return Err(ControlError::ended(number));
        }
        if !self.is_adopted {
            return Err(ControlError::not_adopted(number));
        }
        self.check(&record)?;
        let signed = SignedRecord::sign(&self.store, (number, prev), wall_ms, record, signer)?;
        self.push(signed.clone());
        Ok(signed)
    }

    /// Appends a record from a peer. This replica then cannot write records until [`ControlLog::adopt`] is called.
    ///
    /// After a fork the log still accepts the records of its own branch, so that all replicas on one branch end with
    /// the same records.
    ///
    /// # Errors
    ///
    /// - [`BadSignature`](crate::ControlErrorKind::BadSignature): the root-key node did not sign the record.
    /// - [`Gap`](crate::ControlErrorKind::Gap): earlier records are missing.
    /// - [`Pruned`](crate::ControlErrorKind::Pruned): the record contradicts a pruned record, so the fork cannot be
    ///   proven.
    /// - [`NotAllowed`](crate::ControlErrorKind::NotAllowed): the record conflicts with earlier records.
    /// - [`Full`](crate::ControlErrorKind::Full): the log has reached its limit of records or feeds.
    ///
    /// On error, the log is unchanged.
    pub fn receive(
        &mut self,
        record: SignedRecord,
        verifier: &dyn Verifier,
    ) -> Result<RecordOutcome, ControlError> {
        let (head, prev) = self.head();
        let (number, claim) = (record.number(), *record.claim());
        if number > head + 1 {
            return Err(ControlError::gap(number, head));
        }
        if self.id_at(number) == Some(claim.id(&self.store)) {
            return Ok(RecordOutcome::Duplicate);
        }
        claim.verify(&self.store, &self.root, verifier)?;
        if number <= head || claim.prev != prev {
            let held = self.record(number.min(head)).map(SignedRecord::claim);
            let held = *held.ok_or(ControlError::pruned(number))?;
            self.has_forked(held, claim);
            return Ok(RecordOutcome::Forked);
        }
        self.check(record.record())?;
        self.push(record);
        self.is_adopted = false;
        Ok(RecordOutcome::Stored)
    }

    /// Appends a record from this replica's storage without verifying its signature again. Records must be restored in
    /// log order. `is_own` is whether this replica wrote the record.
    ///
    /// # Errors
    ///
    /// [`Gap`](crate::ControlErrorKind::Gap) when the record does not follow the one restored before it: the storage has
    /// lost a record. Otherwise [`NotAllowed`](crate::ControlErrorKind::NotAllowed) or
    /// [`Full`](crate::ControlErrorKind::Full), as for [`ControlLog::receive`].
    pub fn restore(&mut self, record: SignedRecord, is_own: bool) -> Result<(), ControlError> {
        let (head, prev) = self.head();
        if record.number() != head + 1 || record.claim().prev != prev {
            return Err(ControlError::gap(record.number(), head));
        }
        self.check(record.record())?;
        self.push(record);
        self.is_adopted = is_own;
        Ok(())
    }

    /// Makes [`ControlLog::append`] fail until [`ControlLog::adopt`] is called. For use after a backup was restored, or
    /// the root-key node has moved to another machine.
    pub const fn await_adoption(&mut self) {
        self.is_adopted = false;
    }

    /// Allows this replica to append records after record `number`. Call this once an operator has confirmed that the
    /// root-key node has written no later record.
    ///
    /// # Errors
    ///
    /// [`NotAdopted`](crate::ControlErrorKind::NotAdopted) when the given record is not the newest of this log.
    pub fn adopt(&mut self, number: u64, id: &EventId) -> Result<(), ControlError> {
        if self.head() != (number, *id) {
            return Err(ControlError::other_head(number, self.number()));
        }
        self.is_adopted = true;
        self.is_fork_passed = self.fork.is_some();
        Ok(())
    }

    /// Stores a proof that the root key signed two branches of the log. Returns whether no proof was known before.
    ///
    /// # Errors
    ///
    /// [`Malformed`](crate::ControlErrorKind::Malformed) when the two claims do not contradict each other,
    /// [`BadSignature`](crate::ControlErrorKind::BadSignature) when the root-key node did not sign both.
    pub fn take_fork(
        &mut self,
        proof: &ControlForkProof,
        verifier: &dyn Verifier,
    ) -> Result<bool, ControlError> {
        if self.fork.is_some() {
            return Ok(false);
        }
        proof.verify(&self.store, &self.root, verifier)?;
        self.fork = Some(Box::new(proof.clone()));
        Ok(true)
    }

    /// Restores a proof that this replica had stored.
    pub(crate) fn restore_fork(&mut self, proof: &ControlForkProof) {
        self.fork = Some(Box::new(proof.clone()));
    }

    /// Drops the records before sequence number `first`. The grants that they made are kept in `base`.
    pub(crate) fn prune(&mut self, first: u64) {
        while let Some(record) = self.records.pop_front_if(|record| record.number() < first) {
            self.base.follow(record.number(), record.record());
        }
    }

    /// Returns the grants that result from the records up to `number`.
    ///
    /// # Errors
    ///
    /// [`Gap`](crate::ControlErrorKind::Gap) when the log has not reached `number`,
    /// [`Pruned`](crate::ControlErrorKind::Pruned) when records after `number` have been pruned.
    pub(crate) fn grants_upto(&self, number: u64) -> Result<Grants, ControlError> {
        if number > self.number() {
            return Err(ControlError::gap(number, self.number()));
        }
        if number + 1 < self.first() {
            return Err(ControlError::pruned(number));
        }
        let mut grants = self.base.clone();
        let records = self.records.iter();
        records
            .take_while(|record| record.number() <= number)
            .for_each(|record| grants.follow(record.number(), record.record()));
        Ok(grants)
    }

    /// Takes over state from `other`, this replica's previous control log. Copies any newer records, the feed requests,
    /// the fork proof and the adoption state.
    ///
    /// # Errors
    ///
    /// [`Ended`](crate::ControlErrorKind::Ended) if the two logs are different branches,
    /// [`Pruned`](crate::ControlErrorKind::Pruned) if `other` has pruned the next record.
    pub(crate) fn go_on_as(&mut self, other: &Self) -> Result<(), ControlError> {
        let number = self.number();
        let common = number.min(other.number());
        if self.id_at(common) != other.id_at(common) {
            return Err(ControlError::ended(number));
        }
        if other.first() > number + 1 {
            return Err(ControlError::pruned(number));
        }
        for record in other
            .records
            .iter()
            .filter(|record| record.number() > number)
        {
            self.restore(record.clone(), false)?;
        }
        other.asks.values().for_each(|ask| self.restore_ask(ask));
        self.fork.clone_from(&other.fork);
        self.is_fork_passed = other.is_fork_passed;
        self.is_adopted = other.is_adopted && other.number() >= number;
        Ok(())
    }

    fn has_forked(&mut self, held: RecordClaim, other: RecordClaim) {
        if self.fork.is_none() {
            self.fork = ControlForkProof::new(&self.store, held, other).map(Box::new);
        }
    }

    fn check(&self, record: &ControlRecord) -> Result<(), ControlError> {
        let number = self.number() + 1;
        let opens = matches!(record, ControlRecord::Open { .. });
        if number > CONTROL_RECORDS_MAX || opens && self.grants.len() >= CONTROL_FEEDS_MAX {
            return Err(ControlError::full(number));
        }
        let checked = self.grants.check(record);
        checked.map_err(|breach| ControlError::not_allowed(number, breach))
    }

    fn push(&mut self, record: SignedRecord) {
        self.grants.follow(record.number(), record.record());
        // A feed request must refer to the newest record about its author, so this new record invalidates any pending
        // request.
        if let Some(author) = record.record().about() {
            self.asks.remove(author);
        }
        self.ids.push(record.claim().id(&self.store));
        self.records.push_back(record);
    }

    /// Returns the id of the store.
    #[must_use]
    pub const fn store(&self) -> &StoreId {
        &self.store
    }

    /// The root key.
    #[must_use]
    pub const fn root(&self) -> &PublicKey {
        &self.root
    }

    /// The number of the newest record; 0 if there is none.
    #[must_use]
    pub fn number(&self) -> u64 {
        self.ids.len() as u64
    }

    /// The number and id of the newest record; 0 and [`EventId::NONE`] if there is none.
    #[must_use]
    pub fn head(&self) -> (u64, EventId) {
        (
            self.number(),
            self.ids.last().copied().unwrap_or(EventId::NONE),
        )
    }

    /// Returns the id of record `number`: [`EventId::NONE`] for 0, and `None` beyond the newest record. The signatures
    /// of event batches cover this id.
    #[must_use]
    pub fn id_at(&self, number: u64) -> Option<EventId> {
        let Some(at) = number.checked_sub(1) else {
            return Some(EventId::NONE);
        };
        self.ids.get(usize::try_from(at).ok()?).copied()
    }

    /// Returns the sequence number of the oldest retained record, or the next record number if all records were pruned.
    #[must_use]
    pub fn first(&self) -> u64 {
        self.number() + 1 - self.records.len() as u64
    }

    /// Returns record `number`, or `None` if it was pruned or has not arrived yet.
    #[must_use]
    pub fn record(&self, number: u64) -> Option<&SignedRecord> {
        let first = self.records.front()?.number();
        let at = usize::try_from(number.checked_sub(first)?).ok()?;
        self.records.get(at)
    }

    /// The time of the newest record in milliseconds, by the root-key node's clock. 0 if the log is empty.
    #[must_use]
    pub fn wall_ms(&self) -> u64 {
        let newest = self.records.back();
        newest.map_or(0, |record| record.claim().wall_ms)
    }

    /// The root-key node's grant for a feed; `None` if the root-key node never opened the feed.
    #[must_use]
    pub fn grant(&self, feed: &FeedId) -> Option<&Grant> {
        self.grants.get(feed)
    }

    /// Returns the grants of all feeds that were ever opened, sorted by feed id.
    pub fn grants(&self) -> impl DoubleEndedIterator<Item = (&FeedId, &Grant)> {
        self.grants.iter()
    }

    /// The grants of all feeds that were ever opened for an author, the oldest first.
    pub fn grants_of(
        &self,
        author: &PublicKey,
    ) -> impl DoubleEndedIterator<Item = (&FeedId, &Grant)> {
        self.grants.of(author)
    }

    /// The number of the newest record about an author; `None` if there is none.
    #[must_use]
    pub fn newest_about(&self, author: &PublicKey) -> Option<u64> {
        self.grants.newest_about(author)
    }

    pub(crate) fn is_revoked(&self, author: &PublicKey) -> bool {
        self.grants.is_revoked(author)
    }

    /// The number of the newest compaction point; `None` if there is none.
    #[must_use]
    pub fn last_mark(&self) -> Option<u64> {
        self.grants.last_mark()
    }

    /// Whether there is a compaction point with a number above `after` and at most `upto`.
    #[must_use]
    pub fn has_mark_between(&self, after: u64, upto: u64) -> bool {
        self.grants.has_mark_between(after, upto)
    }

    /// The proof that the root key signed two branches of the log; `None` if none is known. After a fork the root-key
    /// node writes no records until [`ControlLog::adopt`] continues this branch.
    #[must_use]
    pub fn fork(&self) -> Option<&ControlForkProof> {
        self.fork.as_deref()
    }

    /// Whether the root key can append a record on this replica. The log must be confirmed as complete (adopted), and
    /// must not have forked since then.
    #[must_use]
    pub const fn may_append(&self) -> bool {
        self.is_adopted && !self.is_stopped_by_fork()
    }

    /// Whether appending records on this replica is blocked only by a proven fork of the control log.
    #[must_use]
    pub const fn is_stopped_by_fork(&self) -> bool {
        self.is_adopted && self.fork.is_some() && !self.is_fork_passed
    }
}
