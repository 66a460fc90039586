//! The newest revisions of a publication, which are not translated yet.
//!
//! The driver encodes their records outside the store. The store therefore does no encoding for a topic that keeps up,
//! or when it replays revisions that were already published.

use std::collections::VecDeque;
use std::sync::Arc;

use dhlrs_codec::DecodeError;
use dhlrs_store_core::durable::chunk::{Amount, Entry, TopicPayload};
use dhlrs_store_core::port::Revised;
use dhlrs_store_core::serving::records::Recorded;
use dhlrs_trigger::change_bytes;
use dhlrs_wire::Incarnation;

/// Estimated bytes of memory that the two trees of a revision keep alive.
const PINNED_BYTES: usize = 8 << 10;

#[derive(Debug, Default)]
pub(super) struct Recent {
    revisions: VecDeque<(Untranslated, usize)>,
    /// Estimated bytes of memory.
    bytes: usize,
}

#[derive(Clone, Debug)]
pub(super) struct Untranslated {
    pub(super) incarnation: Incarnation,
    pub(super) revised: Arc<Revised>,
}

/// A revision that a topic lacks.
#[derive(Debug)]
pub struct PendingRevision(pub(super) Pending);

#[derive(Debug)]
pub(super) enum Pending {
    Entry(Entry),
    Recent(Untranslated),
}

impl Recent {
    pub(super) fn push(&mut self, revision: Untranslated) {
        let changes = revision.revised.changes.list.iter();
        let bytes = PINNED_BYTES + changes.map(change_bytes).sum::<usize>();
        self.bytes += bytes;
        self.revisions.push_back((revision, bytes));
    }

    /// Removes and returns the oldest revision, unless it comes after `upto`.
    pub(super) fn pop_upto(&mut self, upto: u64) -> Option<Untranslated> {
        let (revision, bytes) = self
            .revisions
            .pop_front_if(|(first, _)| first.number() <= upto)?;
        self.bytes -= bytes;
        Some(revision)
    }

    pub(super) fn forget_upto(&mut self, upto: u64) {
        while self.pop_upto(upto).is_some() {}
    }

    pub(super) fn iter(&self) -> impl DoubleEndedIterator<Item = &Untranslated> {
        self.revisions.iter().map(|(revision, _)| revision)
    }

    pub(super) const fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the amount of untranslated revisions. They use no space in the spool.
    pub(super) fn amount(&self) -> Amount {
        Amount {
            changes: self.revisions.len() as u64,
            bytes: 0,
            first_ms: self.iter().next().map_or(0, Untranslated::wall_ms),
        }
    }
}

impl Untranslated {
    pub(super) fn number(&self) -> u64 {
        self.revised.changes.meta.revision
    }

    pub(super) fn wall_ms(&self) -> u64 {
        self.revised
            .changes
            .meta
            .stamp
            .map_or(0, |(wall_ms, _)| wall_ms)
    }

    pub(super) fn payload(&self, recorded: &Recorded) -> TopicPayload {
        let meta = &self.revised.changes.meta;
        let nodes = recorded.records(&self.revised);
        TopicPayload {
            incarnation: self.incarnation,
            reason: meta.reason.as_ref().map(ToString::to_string),
            cause: meta.cause.clone(),
            nodes: nodes
                .map(|node| (node.path.to_string(), node.body))
                .collect(),
        }
    }
}

impl PendingRevision {
    #[must_use]
    pub fn number(&self) -> u64 {
        match &self.0 {
            Pending::Entry(entry) => entry.revision,
            Pending::Recent(revision) => revision.number(),
        }
    }

    /// Returns the time of the change, in ms since 1970. 0: it is unknown.
    #[must_use]
    pub fn wall_ms(&self) -> u64 {
        match &self.0 {
            Pending::Entry(entry) => entry.wall_ms,
            Pending::Recent(revision) => revision.wall_ms(),
        }
    }

    /// Returns the records of the revision. `None`: the entry only marks a checkpoint.
    ///
    /// # Errors
    ///
    /// The entry of the spool cannot be decoded.
    pub fn payload(&self, recorded: &Recorded) -> Result<Option<TopicPayload>, DecodeError> {
        match &self.0 {
            Pending::Entry(entry) => entry.decode(),
            Pending::Recent(revision) => Ok(Some(revision.payload(recorded))),
        }
    }
}
