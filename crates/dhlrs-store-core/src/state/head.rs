//! Head: the newest tree, and the other state that every kind of store rebuilds from its log. Intents are validated
//! against head, and readers do not see it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dhlrs_bag::{Bag, Changes, NodeId};
use dhlrs_trigger::Lost;
use dhlrs_wire::access::ClusterRights;
use dhlrs_wire::{Incarnation, Revision};

use crate::durable::cursor::{
    Cursors, ForwardCursor, ForwardId, NO_SESSION, ProposedCursors, TopicCursor,
};
use crate::durable::image::{Image, KindImage};
use crate::durable::lineage::{Lineage, MirroredOrigin};
use crate::durable::record::{Record, SessionAnswer, Writer};
use crate::error::{StoreError, StoreErrorKind};
use crate::migrate;
use crate::state::deadlines::Deadlines;
use crate::state::keys::Keys;
use crate::state::names::Names;
use crate::state::session::Sessions;

/// The state that replaying the log restores exactly.
#[derive(Debug, Default)]
pub struct Head {
    pub bag: Bag,
    pub revision: u64,
    /// The writer of the last write. A checkpoint and a replica keep only its time. `None`: no record has a writer.
    pub writer: Option<Writer>,
    /// The current incarnation of the log. `None`: the log has no record yet.
    pub incarnation: Option<Incarnation>,
    pub lineage: Lineage,
    pub sessions: Sessions,
    pub keys: Keys,
    pub deadlines: Deadlines,
    /// The rights of the cluster, if this is its first strong store.
    pub rights: Arc<ClusterRights>,
    pub forwards: BTreeMap<ForwardId, ForwardCursor>,
    pub topics: BTreeMap<ForwardId, TopicCursor>,
    /// Whether no record has changed `topics` since [`Self::propose_cursors`].
    pub are_topics_proposed: bool,
    /// Nodes that no binding covers any more, including their descendants. Removed nodes are dropped from the set with
    /// the next checkpoint.
    pub materialised: BTreeSet<NodeId>,
}

impl Head {
    /// Whether this owned store has ever been restored from a backup. A restore raises the revision to the time in microseconds,
    /// and no store counts that far.
    pub const fn was_restored(&self) -> bool {
        self.revision >= 1 << 44
    }

    pub fn incarnation(&self) -> Incarnation {
        self.incarnation.unwrap_or(Incarnation(0))
    }

    /// Returns the revision with this number. A restart does not change the result.
    pub fn revision_at(&self, number: u64) -> Revision {
        let maker = self.lineage.maker_of(number);
        Revision {
            incarnation: maker.unwrap_or(self.incarnation()),
            number,
        }
    }

    /// Returns the start of a watch at this number. It has the incarnation of the revision before, which exists already.
    pub(crate) fn start_at(&self, number: u64) -> Revision {
        Revision {
            number,
            ..self.revision_at(number.saturating_sub(1))
        }
    }

    /// Whether the store has gone through this revision. `O(1)` for the current incarnation.
    pub fn has_revision(&self, revision: Revision) -> bool {
        if revision.incarnation == self.incarnation() {
            return revision.number <= self.revision;
        }
        let end = self.lineage.end_of(revision.incarnation);
        end.is_some_and(|end| revision.number <= end)
    }

    /// Returns an incarnation that continues the current one, and is not listed yet.
    pub fn draw_successor(&self, names: &mut Names) -> Incarnation {
        loop {
            let successor = self.incarnation().successor(names.random());
            if self.lineage.end_of(successor).is_none() {
                return successor;
            }
        }
    }

    /// Lets a new incarnation make the next revision. Until then, nothing is logged, and readers see no difference.
    pub fn plan_successor(&mut self, names: &mut Names) {
        self.lineage.successor = Some((self.draw_successor(names), self.revision));
    }

    /// Begins the planned incarnation if `next` is its first change. Returns the record that must precede `next`.
    pub(crate) fn begin_successor(&mut self, next: &Record) -> Option<Record> {
        let (successor, after) = self.lineage.successor?;
        next.changes_to().filter(|number| *number > after)?;
        self.succeed(successor, after);
        Some(Record::Succeeded(successor))
    }

    fn succeed(&mut self, successor: Incarnation, after: u64) {
        let former = self.incarnation.replace(successor);
        if let Some(incarnation) = former.filter(|former| *former != successor) {
            self.lineage.end(Revision {
                incarnation,
                number: after,
            });
        }
    }

    /// Takes the time of a record as that of the last write.
    pub fn note_time_of(&mut self, record: &Record) {
        if let Some(wall_ms) = record.wall_ms() {
            self.writer = Some(Writer::at(wall_ms));
        }
    }

    pub fn cursors(&self) -> Cursors {
        Cursors {
            forwards: self.forwards.clone(),
            topics: self.topics.clone(),
        }
    }

    /// Returns the cursors after the commit group that a strong store proposes. `topics` also lists the sources of forwards,
    /// so it is too large to be copied for each group.
    pub fn propose_cursors(&mut self) -> ProposedCursors {
        let is_unchanged = std::mem::replace(&mut self.are_topics_proposed, true);
        ProposedCursors {
            forwards: self.forwards.clone(),
            topics: (!is_unchanged).then(|| self.topics.clone()),
        }
    }

    /// Applies a log record of a type that all store kinds share. Returns the resulting changes, and the descendants
    /// that they removed.
    ///
    /// # Errors
    ///
    /// [`Corrupt`](StoreErrorKind::Corrupt) if the record is specific to one kind of store.
    pub fn replay(&mut self, record: Record) -> Result<Option<(Changes, Lost)>, StoreError> {
        self.are_topics_proposed &= !matches!(
            record,
            Record::Incarnation(_) | Record::Topic { .. } | Record::TopicEnded { .. }
        );
        match record {
            Record::Incarnation(incarnation) => {
                self.lineage.restore(self.incarnation.replace(incarnation));
                self.sessions = Sessions::default();
                // Messages that were sent after the backup was made have used these counters already.
                for cursor in self.forwards.values_mut() {
                    cursor.session = None;
                    cursor.counter = 0;
                }
                for cursor in self.topics.values_mut() {
                    cursor.differs = true;
                }
            }
            Record::Continued(incarnation) => {
                self.succeed(incarnation, self.revision);
                self.sessions.interrupt_all();
            }
            Record::Succeeded(incarnation) => self.succeed(incarnation, self.revision),
            Record::Received { forward, revision } => self.lineage.note_received(forward, revision),
            Record::MirroredOrigin(origin) => {
                self.lineage.mirrored_origin =
                    origin.map_or(MirroredOrigin::Any, MirroredOrigin::Log);
            }
            Record::Change {
                meta,
                transaction,
                ops,
                materialised,
                answer,
            } => {
                let mut lost = Lost::default();
                let list = lost.apply_last(&mut self.bag, &ops, meta.revision);
                self.revision = meta.revision;
                self.note_write(materialised, answer, 0);
                let changes = Changes {
                    meta,
                    list,
                    transaction,
                };
                return Ok(Some((changes, lost)));
            }
            Record::Writer(writer) => self.writer = Some(writer),
            Record::Raised { revision } => {
                self.revision = self.revision.max(revision);
                Arc::make_mut(&mut self.rights).suspend(revision);
            }
            Record::Rights(change) => Arc::make_mut(&mut self.rights).apply(change),
            Record::Materialised(nodes) => self.materialised.extend(nodes),
            Record::Answer(answer) => self.note_write(Vec::new(), Some(answer), 0),
            Record::Deadlines(record) => self.deadlines.apply(&self.bag, record, 0),
            Record::Keyed(write) => self.keys.insert(write.into(), 0),
            Record::KeyedInSeries(key) => self.keys.insert(key, 0),
            Record::SessionOpened { session, opener } => self.sessions.open(session, opener),
            Record::SessionClosed { session } => self.sessions.close(&session),
            Record::ForwardBegan { forward, revision } => {
                self.forwards
                    .entry(forward)
                    .or_insert_with(|| ForwardCursor::new(revision));
            }
            Record::ForwardSession { forward, session } => {
                if let Some(cursor) = self.forwards.get_mut(&forward) {
                    cursor.session = (session != NO_SESSION).then_some(session);
                    if cursor.session.is_some() {
                        cursor.counter = 0;
                    }
                }
            }
            Record::ForwardAnswered {
                forward,
                counter,
                revision,
                sent_of_next,
                answered_ahead,
                refused,
            } => {
                let cursor = migrate::answered_cursor(&mut self.forwards, forward, revision);
                cursor.counter = counter;
                cursor.revision = revision;
                cursor.sent_of_next = sent_of_next;
                cursor.answered_ahead = answered_ahead;
                cursor.refused = refused;
            }
            Record::ForwardStopped { forward } => {
                if let Some(cursor) = self.forwards.get_mut(&forward) {
                    cursor.stopped = true;
                }
            }
            Record::ForwardEnded { forward } => {
                self.forwards.remove(&forward);
            }
            Record::Topic {
                publication,
                cursor,
            } => _ = self.topics.insert(publication, cursor),
            Record::TopicEnded { publication } => _ = self.topics.remove(&publication),
            Record::Replica { .. }
            | Record::Own(_)
            | Record::Replacing(..)
            | Record::Sealed(_)
            | Record::DraftsDropped
            | Record::Fact(_)
            | Record::Merged { .. }
            | Record::Rules(_)
            | Record::RulesRead(_)
            | Record::Mirror(_)
            | Record::Mirrored(_) => {
                let what = "the log has a record that this kind of store cannot apply";
                return Err(StoreError::new(StoreErrorKind::Corrupt, what));
            }
        }
        Ok(None)
    }

    /// Records the effects of a write other than its tree changes. The write's answer is released with commit group
    /// `commit_group`, which is 0 if the write is already durable.
    pub fn note_write(
        &mut self,
        materialised: Vec<NodeId>,
        answer: Option<SessionAnswer>,
        commit_group: u64,
    ) {
        self.materialised.extend(materialised);
        if let Some(SessionAnswer {
            session,
            counter,
            answer,
        }) = answer
        {
            self.sessions
                .answered(&session, counter, answer, commit_group);
        }
    }

    /// Takes a snapshot for a checkpoint. The caller passes the cursors, because they may be newer than the logged
    /// cursors.
    pub fn image(
        &self,
        forwards: BTreeMap<ForwardId, ForwardCursor>,
        topics: BTreeMap<ForwardId, TopicCursor>,
        kind: KindImage,
    ) -> Image {
        Image {
            revision: self.revision,
            written_ms: self.writer.as_ref().map(|writer| writer.wall_ms),
            incarnation: self.incarnation(),
            lineage: self.lineage.clone(),
            sessions: self.sessions.images().collect(),
            interrupted: self.sessions.interrupted.iter().copied().collect(),
            encoded_bytes: Default::default(),
            keys: self.keys.before(u64::MAX),
            forwards,
            topics,
            materialised: (self.materialised.iter().copied())
                .filter(|id| self.bag.node_by_id(*id).is_some())
                .collect(),
            deadlines: self.deadlines.image(),
            rights: self.rights.clone(),
            tree: self.bag.snapshot(),
            kind,
            role: Default::default(),
            watches: None,
        }
    }

    /// Returns the number of the next revision.
    pub fn next_revision(&self) -> u64 {
        self.revision + 1
    }
}

#[cfg(test)]
mod tests {
    use super::{Head, Record};

    #[test]
    fn a_proposal_copies_the_topics_only_after_a_record_has_changed_them() {
        let mut head = Head::default();
        assert!(head.propose_cursors().topics.is_some());
        head.replay(Record::ForwardEnded { forward: [1; 16] })
            .unwrap();
        assert!(head.propose_cursors().topics.is_none());
        head.replay(Record::TopicEnded {
            publication: [1; 16],
        })
        .unwrap();
        assert!(head.propose_cursors().topics.is_some());
        assert!(head.propose_cursors().topics.is_none());
    }
}
