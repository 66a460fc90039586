//! Compaction of feeds. Drops the history before a compaction point (`Mark`), and encodes the state that a replica
//! needs to start from that point.

use dhlrs_identity::Verifier;
use serde::{Deserialize, Serialize};

use crate::set::branch::{Base, Spent};
use crate::set::feed::NOTHING;
use crate::{
    Accepted, CONTROL_IMAGE_BYTES_MAX, ControlError, ControlLog, ControlRecord, EventError,
    FeedEnd, FeedId, FeedSet, FeedState, Grant, Outcome, SignedRecord,
};

/// The maximum size in bytes of a [`FeedSet::mark_base`].
pub const MARK_BASE_BYTES_MAX: usize = CONTROL_IMAGE_BYTES_MAX;

#[derive(Serialize, Deserialize)]
struct MarkBase {
    /// The [`ControlLog::summary`] of the records before the compaction point.
    #[serde(
        serialize_with = "dhlrs_codec::as_bytes",
        deserialize_with = "dhlrs_codec::bounded_bytes::<_, CONTROL_IMAGE_BYTES_MAX>"
    )]
    control: Vec<u8>,
    /// For each feed, the quota used up to its compacted position.
    spent: Vec<(FeedId, Spent)>,
}

impl FeedSet {
    /// Encodes the feed state that a replica needs, in addition to the reducer's checkpoint, to start from a compaction
    /// point. `number` and `ends` describe the compaction point. The bytes are identical on every replica, and are
    /// covered by the compaction point's hash.
    ///
    /// # Errors
    ///
    /// [`Gap`](crate::ControlErrorKind::Gap) while this replica lacks events that the compaction points list,
    /// [`Pruned`](crate::ControlErrorKind::Pruned) when it has pruned its history to a later compaction point.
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
            // An author's next feed inherits the remaining quota of its newest feed. An older feed needs no entry once
            // it is closed and fully compacted.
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

    /// Drops the history before a compaction point: the earlier control records, and the metadata of the compacted
    /// event batches. From now on the caller must keep that point's checkpoint, for peers that lack the dropped
    /// history.
    ///
    /// # Errors
    ///
    /// [`Gap`](crate::ControlErrorKind::Gap) while this replica lacks events that the compaction points list,
    /// [`Pruned`](crate::ControlErrorKind::Pruned) when record `mark` is not stored or is not a compaction point.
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

    /// Resumes from a compaction point. Used when the replica is new, or lacks earlier events that no peer still has.
    /// `base` is the [`mark_base`](FeedSet::mark_base) of the compaction point. The caller must have verified `base`
    /// and the reducer's checkpoint against the compaction point's hash, and stored both. Stored event batches after
    /// the compaction point are kept, and the caller must apply them again on top of the checkpoint. The result
    /// identifies any batches that became invalid.
    ///
    /// # Errors
    ///
    /// [`Ended`](crate::ControlErrorKind::Ended) if the compaction point belongs to another branch of the control log,
    /// [`Pruned`](crate::ControlErrorKind::Pruned) if this replica has pruned its history to a later compaction point,
    /// [`Malformed`](crate::ControlErrorKind::Malformed) if `base` does not belong to the compaction point, and the
    /// errors of [`ControlLog::receive`]. On error, the set is unchanged.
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

    /// Whether this replica lacks any of the events covered by a peer's compaction point.
    ///
    /// # Errors
    ///
    /// [`BadSignature`](crate::ControlErrorKind::BadSignature): the root-key node has written no such compaction point.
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

    /// Returns the feeds to compare with a peer that has an equal control log. Omits closed feeds that are fully
    /// covered by a compaction point and complete on this replica.
    pub(crate) fn compared(&self) -> impl Iterator<Item = (FeedId, FeedState)> + '_ {
        self.frontier().filter(|(feed, state)| {
            let over = self.left_out(feed);
            over != Some(state.end)
        })
    }

    /// Returns the position to assume for a peer that omits `feed` from a comparison. Peers omit closed feeds that are
    /// fully compacted. `None`: assume that the peer has no events of the feed.
    pub(crate) fn left_out(&self, feed: &FeedId) -> Option<FeedEnd> {
        let grant = self.grant(feed)?;
        let close = grant.close.filter(|close| close.end == grant.marked)?;
        Some(close.end.unwrap_or(NOTHING))
    }
}
