//! Head: the newest tree, and everything else that the log decides in every store. Intents are judged against it, and
//! readers do not see it.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Bag, Changes, NodeId};
use dhlrs_wire::Incarnation;

use crate::durable::lost::Lost;
use crate::durable::record::Record;
use crate::error::{StoreError, StoreErrorKind};
use crate::serving::forward::publishing::TopicCursor;
use crate::serving::forward::{ForwardCursor, ForwardId};
use crate::state::session::Sessions;

/// The state that replaying the log restores exactly.
#[derive(Debug, Default)]
pub(crate) struct Head {
    pub(crate) bag: Bag,
    pub(crate) revision: u64,
    /// The present incarnation of the log. `None`: the log has no record yet.
    pub(crate) incarnation: Option<Incarnation>,
    pub(crate) sessions: Sessions,
    pub(crate) forwards: BTreeMap<ForwardId, ForwardCursor>,
    pub(crate) topics: BTreeMap<ForwardId, TopicCursor>,
    /// Nodes that no binding covers any more, together with everything in them. Removed nodes are dropped from the set with
    /// the next checkpoint.
    pub(crate) materialised: BTreeSet<NodeId>,
}

impl Head {
    pub(crate) fn incarnation(&self) -> Incarnation {
        self.incarnation.unwrap_or(Incarnation(0))
    }

    /// Applies one record of the log that does not belong to the authority
    /// ([`Authority::replay`](crate::kinds::Authority::replay)). Returns the changes that it made, and the nodes that
    /// were lost by them.
    ///
    /// # Errors
    ///
    /// [`Corrupt`](StoreErrorKind::Corrupt) if the record belongs to the authority.
    pub(crate) fn replay(&mut self, record: Record) -> Result<Option<(Changes, Lost)>, StoreError> {
        match record {
            Record::Incarnation(incarnation) => {
                self.incarnation = Some(incarnation);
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
            Record::Change {
                meta,
                transaction,
                ops,
                materialised,
                answer,
            } => {
                self.materialised.extend(materialised);
                let mut lost = Lost::default();
                let list = lost.apply(&mut self.bag, &ops, meta.revision);
                self.revision = meta.revision;
                if let Some(answer) = answer {
                    self.sessions
                        .answered(&answer.session, answer.counter, answer.answer, 0);
                }
                let changes = Changes {
                    meta,
                    list,
                    transaction,
                };
                return Ok(Some((changes, lost)));
            }
            Record::Materialised(nodes) => self.materialised.extend(nodes),
            Record::Answer(answer) => {
                self.sessions
                    .answered(&answer.session, answer.counter, answer.answer, 0);
            }
            Record::SessionOpened { session, opener } => self.sessions.open(session, opener),
            Record::SessionClosed { session } => self.sessions.close(&session),
            Record::ForwardBegan { forward, revision } => {
                self.forwards
                    .entry(forward)
                    .or_insert_with(|| ForwardCursor::new(revision));
            }
            Record::ForwardSession { forward, session } => {
                if let Some(cursor) = self.forwards.get_mut(&forward) {
                    cursor.session = Some(session);
                    cursor.counter = 0;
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
                if let Some(cursor) = self.forwards.get_mut(&forward) {
                    cursor.counter = counter;
                    cursor.revision = revision;
                    cursor.sent_of_next = sent_of_next;
                    cursor.answered_ahead = answered_ahead;
                    cursor.refused = refused;
                }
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
            | Record::Sealed(_)
            | Record::DraftsDropped
            | Record::Merged { .. }
            | Record::Rules(_)
            | Record::RulesRead(_) => {
                let what = "a record of the authority was handed to the core";
                return Err(StoreError::new(StoreErrorKind::Corrupt, what));
            }
        }
        Ok(None)
    }

    /// The number of the next revision.
    pub(crate) fn next_revision(&self) -> u64 {
        self.revision + 1
    }
}
