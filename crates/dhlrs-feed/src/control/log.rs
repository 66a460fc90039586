//! The control log of a store with a root, as each replica keeps it.

use std::collections::{BTreeMap, VecDeque};

use dhlrs_identity::{PublicKey, Signer, Verifier};

use crate::control::grants::Grants;
use crate::{
    Ask, ControlError, ControlForkProof, ControlRecord, EventId, FeedId, Grant, RecordClaim,
    SignedRecord, StoreId,
};

/// The most records of a control log.
pub const CONTROL_RECORDS_MAX: u64 = 1 << 20;
/// The most feeds that a control log opens, closed feeds included.
pub const CONTROL_FEEDS_MAX: usize = 65_536;

/// The chain of control records that the root signs and every replica follows.
///
/// The root appends records. Every other replica receives them in order and checks each signature. Both apply the same
/// rules, so logs with equal heads have equal contents. Memory: 32 bytes a record, about 150 bytes a feed, and the records
/// from the Mark on that `FeedSet::prune` was given.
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
    /// For each author, its newest ask that the root has not answered.
    pub(crate) asks: BTreeMap<PublicKey, Ask>,
    /// The proof that the root key signed two branches of the log; `None` if none is known.
    pub(crate) fork: Option<Box<ControlForkProof>>,
    /// Whether this replica wrote the newest record, or a person has confirmed that no newer one exists. An empty log counts
    /// as adopted.
    pub(crate) is_adopted: bool,
}

/// The effect of a received record on the control log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RecordOutcome {
    /// The record is now the newest. The caller stores it, then reduces it.
    Stored,
    /// The log already had the record.
    Duplicate,
    /// The record belongs to another branch of the log: [`ControlLog::fork`] has the proof.
    Forked,
}

impl ControlLog {
    /// The empty control log of a store with this root.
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
        }
    }

    /// Signs the next record with the root key and appends it. The caller makes it durable before it sends it to a peer.
    ///
    /// # Errors
    ///
    /// - [`NotRoot`](crate::ControlErrorKind::NotRoot): the signer does not have the root key.
    /// - [`NotAdopted`](crate::ControlErrorKind::NotAdopted): the newest record is not adopted; see [`ControlLog::adopt`].
    /// - [`Ended`](crate::ControlErrorKind::Ended): the log has forked.
    /// - [`NotAllowed`](crate::ControlErrorKind::NotAllowed): the earlier records rule this one out.
    /// - [`Full`](crate::ControlErrorKind::Full): the log has as many records or feeds as it can.
    /// - [`Malformed`](crate::ControlErrorKind::Malformed): the record is too large.
    ///
    /// After an error, nothing has changed.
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
        if self.fork.is_some() {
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

    /// Appends a record from a peer. After that, this replica writes no record until [`ControlLog::adopt`].
    ///
    /// After a fork the log still takes the records of its own branch, so that all replicas on one branch end with the same
    /// records.
    ///
    /// # Errors
    ///
    /// - [`BadSignature`](crate::ControlErrorKind::BadSignature): the root did not sign the record.
    /// - [`Gap`](crate::ControlErrorKind::Gap): records before it are missing.
    /// - [`Pruned`](crate::ControlErrorKind::Pruned): it contradicts a record that was pruned, so the fork cannot be proven.
    /// - [`NotAllowed`](crate::ControlErrorKind::NotAllowed): the earlier records rule it out.
    /// - [`Full`](crate::ControlErrorKind::Full): the log has as many records or feeds as it can.
    ///
    /// After an error, nothing has changed.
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

    /// Appends a record that this replica had stored, without another check of its signature. The records come in the order
    /// of the log. `is_own`: this replica wrote the record.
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

    /// Stops [`ControlLog::append`] until [`ControlLog::adopt`]. For use after a backup was restored, or the root has moved
    /// to another machine.
    pub const fn await_adoption(&mut self) {
        self.is_adopted = false;
    }

    /// Lets this replica write the record after this one: a person has confirmed that the root has written none above it.
    ///
    /// # Errors
    ///
    /// [`NotAdopted`](crate::ControlErrorKind::NotAdopted) when another record is the newest of this log.
    pub fn adopt(&mut self, number: u64, id: &EventId) -> Result<(), ControlError> {
        if self.head() != (number, *id) {
            return Err(ControlError::other_head(number, self.number()));
        }
        self.is_adopted = true;
        Ok(())
    }

    /// Keeps a proof that the root key signed two branches of the log. Returns whether it is the first proof.
    ///
    /// # Errors
    ///
    /// [`Malformed`](crate::ControlErrorKind::Malformed) when the two claims do not contradict each other,
    /// [`BadSignature`](crate::ControlErrorKind::BadSignature) when the root did not sign both.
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

    /// Drops the records below number `first`. Their grants stay, in `base`.
    pub(crate) fn prune(&mut self, first: u64) {
        while let Some(record) = self.records.pop_front_if(|record| record.number() < first) {
            self.base.follow(record.number(), record.record());
        }
    }

    /// The grants that result from the records up to this number.
    ///
    /// # Errors
    ///
    /// [`Gap`](crate::ControlErrorKind::Gap) when the log has no record of this number yet,
    /// [`Pruned`](crate::ControlErrorKind::Pruned) when later records were pruned too.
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

    /// Takes over from `other`, the previous log of this replica: its records above the last one here, its asks, its fork
    /// proof and whether it is adopted.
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
        // A pending ask names the record that was the newest about its author until now, so it is void.
        if let Some(author) = record.record().about() {
            self.asks.remove(author);
        }
        self.ids.push(record.claim().id(&self.store));
        self.records.push_back(record);
    }

    /// The store.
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

    /// The id of the record of this number; [`EventId::NONE`] for 0, `None` above the newest record. The signatures of runs
    /// cover it.
    #[must_use]
    pub fn id_at(&self, number: u64) -> Option<EventId> {
        let Some(at) = number.checked_sub(1) else {
            return Some(EventId::NONE);
        };
        self.ids.get(usize::try_from(at).ok()?).copied()
    }

    /// The number of the oldest record that was not pruned; if all were, the number of the next record.
    #[must_use]
    pub fn first(&self) -> u64 {
        self.number() + 1 - self.records.len() as u64
    }

    /// The record of this number; `None` if it was pruned or is not here yet.
    #[must_use]
    pub fn record(&self, number: u64) -> Option<&SignedRecord> {
        let first = self.records.front()?.number();
        let at = usize::try_from(number.checked_sub(first)?).ok()?;
        self.records.get(at)
    }

    /// The root's clock when it wrote the newest record, in milliseconds; 0 if there is none.
    #[must_use]
    pub fn wall_ms(&self) -> u64 {
        let newest = self.records.back();
        newest.map_or(0, |record| record.claim().wall_ms)
    }

    /// The root's grant for a feed; `None` if the root never opened the feed.
    #[must_use]
    pub fn grant(&self, feed: &FeedId) -> Option<&Grant> {
        self.grants.get(feed)
    }

    /// The grants of all feeds that were ever opened, in the order of feeds.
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

    /// The number of the newest Mark; `None` if there is none.
    #[must_use]
    pub fn last_mark(&self) -> Option<u64> {
        self.grants.last_mark()
    }

    /// Whether there is a Mark with a number above `after` and at most `upto`.
    #[must_use]
    pub fn has_mark_between(&self, after: u64, upto: u64) -> bool {
        self.grants.has_mark_between(after, upto)
    }

    /// The proof that the root key signed two branches of the log; `None` if none is known. After a fork the root writes
    /// no more records, and a person decides how to go on.
    #[must_use]
    pub fn fork(&self) -> Option<&ControlForkProof> {
        self.fork.as_deref()
    }

    /// Whether the root can write the next record on this replica: the log is adopted and has not forked.
    #[must_use]
    pub const fn may_append(&self) -> bool {
        self.is_adopted && self.fork.is_none()
    }
}
