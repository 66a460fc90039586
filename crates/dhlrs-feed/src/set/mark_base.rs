//! Compaction at a Mark: the history below it that replicas drop, and the state that a replica needs to begin there.

use dhlrs_identity::Verifier;
use serde::{Deserialize, Serialize};

use crate::set::branch::{Base, Spent};
use crate::set::feed::NOTHING;
use crate::{
    Accepted, CONTROL_IMAGE_BYTES_MAX, ControlError, ControlLog, ControlRecord, EventError,
    FeedEnd, FeedId, FeedSet, FeedState, Grant, Outcome, SignedRecord,
};

/// The most bytes of a [`FeedSet::mark_base`].
pub const MARK_BASE_BYTES_MAX: usize = CONTROL_IMAGE_BYTES_MAX;

#[derive(Serialize, Deserialize)]
struct MarkBase {
    /// The [`ControlLog::summary`] of the records before the Mark.
    #[serde(
        serialize_with = "dhlrs_codec::as_bytes",
        deserialize_with = "dhlrs_codec::bounded_bytes::<_, CONTROL_IMAGE_BYTES_MAX>"
    )]
    control: Vec<u8>,
    /// For each feed, the part of its grant that was used up to the end that the Marks have listed.
    spent: Vec<(FeedId, Spent)>,
}

impl FeedSet {
    /// The state of the feeds that a replica needs to begin at a Mark, beside the reducer's checkpoint. `number` and `ends`
    /// are those of the Mark. The bytes are equal on every replica, and the Mark's hash covers them.
    ///
    /// # Errors
    ///
    /// [`Gap`](crate::ControlErrorKind::Gap) while this replica lacks events that the Marks list,
    /// [`Pruned`](crate::ControlErrorKind::Pruned) when it has pruned its history to a later Mark.
    pub fn mark_base(
        &self,
        number: u64,
        ends: &[(FeedId, FeedEnd)],
    ) -> Result<Vec<u8>, ControlError> {
        let log = self.control().ok_or(ControlError::not_root(number))?;
        let grants = log.grants_upto(number.saturating_sub(1))?;
        let mut spent = Vec::new();
        let mut grants = grants.iter().peekable();
        while let Some((feed, grant)) = grants.next() {
            let listed = ends.binary_search_by_key(feed, |(listed, _)| *listed);
            let listed = listed.ok().and_then(|at| ends.get(at));
            let Some(end) = listed.map(|(_, end)| *end).or(grant.marked) else {
                continue;
            };
            // An author's next feed is granted the bytes that its newest one has left. An older feed needs no entry once it
            // is closed and the Marks list it to its end.
            let is_newest = grants
                .peek()
                .is_none_or(|(next, _)| next.author != feed.author);
            if is_newest || grant.close.is_none_or(|close| close.end != Some(end)) {
                spent.push((*feed, self.spent_at(feed, &end, number)?));
            }
        }
        let control = log.summary(number.saturating_sub(1))?;
        dhlrs_codec::encode(&MarkBase { control, spent }, MARK_BASE_BYTES_MAX)
            .map_err(|source| ControlError::malformed(number, EventError::encode(source)))
    }

    fn spent_at(&self, feed: &FeedId, end: &FeedEnd, number: u64) -> Result<Spent, ControlError> {
        let spent = self.feeds.get(feed).and_then(|held| held.spent_at(end));
        spent.ok_or(ControlError::not_reached(number))
    }

    /// Drops the history below a Mark: the control records before it, and the ends of runs up to the end that the Marks have
    /// listed for each feed. A peer that lacks some of it takes the Mark's checkpoint, so the caller keeps that from now on.
    ///
    /// # Errors
    ///
    /// [`Gap`](crate::ControlErrorKind::Gap) while this replica lacks events that the Marks list,
    /// [`Pruned`](crate::ControlErrorKind::Pruned) when it holds no record of this number, or the record is no Mark.
    pub fn prune(&mut self, mark: u64) -> Result<(), ControlError> {
        let log = self.control().ok_or(ControlError::not_root(mark))?;
        let record = log.record(mark).map(SignedRecord::record);
        if !matches!(record, Some(ControlRecord::Mark { .. })) {
            return Err(ControlError::pruned(mark));
        }
        let grants = log.grants_upto(mark)?;
        let marked = grants.iter();
        let marked = marked.filter_map(|(feed, grant)| Some((*feed, grant.marked?)));
        let bases: Result<Vec<_>, _> = marked
            .map(|(feed, end)| {
                let spent = self.spent_at(&feed, &end, mark)?;
                Ok((feed, Base { end, spent }))
            })
            .collect();
        for (feed, base) in bases? {
            if let Some(held) = self.feeds.get_mut(&feed) {
                held.begin_after(base);
            }
        }
        self.control_mut()?.prune(mark);
        Ok(())
    }

    /// Continues from a Mark, because the replica is new, or no peer has the events that it lacks below. `base` is the
    /// [`mark_base`](FeedSet::mark_base) of the Mark. The caller has checked it, with the reducer's checkpoint, against the
    /// Mark's hash, and has stored both. Held runs above the Mark stay, and the caller reduces them again on top of the
    /// checkpoint; the cuts name those that are void.
    ///
    /// # Errors
    ///
    /// [`Ended`](crate::ControlErrorKind::Ended) if the Mark belongs to another branch of the control log,
    /// [`Pruned`](crate::ControlErrorKind::Pruned) if this replica has pruned its history to a later Mark,
    /// [`Malformed`](crate::ControlErrorKind::Malformed) if `base` is not that of the Mark, and those of
    /// [`ControlLog::receive`]; then nothing has changed.
    pub fn begin_at(
        &mut self,
        mark: &SignedRecord,
        base: &[u8],
        verifier: &dyn Verifier,
    ) -> Result<Accepted, ControlError> {
        let number = mark.number();
        let local_log = self.control().ok_or(ControlError::not_root(number))?;
        let malformed = |source| ControlError::malformed(number, source);
        let base: MarkBase = dhlrs_codec::decode(base, MARK_BASE_BYTES_MAX)
            .map_err(|source| malformed(EventError::decode(source)))?;
        let mut log =
            ControlLog::from_summary(*local_log.store(), *local_log.root(), &base.control)?;
        if log.number() + 1 != number || !matches!(mark.record(), ControlRecord::Mark { .. }) {
            return Err(malformed(EventError::order()));
        }
        log.receive(mark.clone(), verifier)?;
        let grants = log.grants_upto(number)?;
        log.go_on_as(local_log)?;
        self.control = Some(Box::new(log));
        let mut accepted = Accepted::new(Outcome::Stored);
        accepted.is_rearranged = true;
        for (feed, grant) in grants.iter() {
            self.open(*feed);
            let Some(end) = grant.marked else { continue };
            let spent = base.spent.binary_search_by_key(feed, |(feed, _)| *feed);
            let spent = spent.ok().and_then(|at| base.spent.get(at));
            let spent = spent.map(|(_, spent)| *spent).unwrap_or_default();
            let held = self.feeds.get_mut(feed);
            if held.is_some_and(|held| held.begin_after(Base { end, spent })) {
                accepted.has_cut(feed, end.seq);
            }
        }
        let feeds: Vec<_> = self.feeds.keys().copied().collect();
        for feed in &feeds {
            self.open(*feed);
            self.arrange(feed, &mut accepted);
        }
        Ok(accepted)
    }

    /// Whether this replica lacks events that a Mark lists and that a peer has compacted.
    ///
    /// # Errors
    ///
    /// [`BadSignature`](crate::ControlErrorKind::BadSignature): the root has written no such Mark.
    pub(crate) fn lacks_below(
        &self,
        mark: &SignedRecord,
        verifier: &dyn Verifier,
    ) -> Result<bool, ControlError> {
        let number = mark.number();
        let log = self.control().ok_or(ControlError::not_root(number))?;
        let Some(id) = log.id_at(number) else {
            mark.claim().verify(log.store(), log.root(), verifier)?;
            return Ok(true);
        };
        let lacks = |(feed, grant): (&FeedId, &Grant)| {
            (grant.marked).is_some_and(|end| self.head(feed).seq < end.seq)
        };
        Ok(id == mark.claim().id(log.store()) && log.grants().any(lacks))
    }

    /// The feeds that peers with equal control logs compare. A replica leaves out a closed feed that a Mark lists to its
    /// end, if it holds all of it.
    pub(crate) fn compared(&self) -> impl Iterator<Item = (FeedId, FeedState)> + '_ {
        self.frontier().filter(|(feed, state)| {
            let over = self.left_out(feed);
            over != Some(state.end)
        })
    }

    /// The end up to which a peer holds a feed that it leaves out of the comparison; `None` if it leaves it out because it
    /// has nothing of it.
    pub(crate) fn left_out(&self, feed: &FeedId) -> Option<FeedEnd> {
        let grant = self.grant(feed)?;
        let close = grant.close.filter(|close| close.end == grant.marked)?;
        Some(close.end.unwrap_or(NOTHING))
    }
}
