//! Publications: the changes that a store keeps for the topics of brokers.
//!
//! A publication has a queue of the revisions that its topic still lacks, and a cursor in the log that says how far the
//! topic has come. The store knows neither brokers nor their records: the program that appends the records asks for the next
//! revisions ([`Store::unpublished`](crate::Store::unpublished)).

use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_bag::{Changes, Snapshot, SubscriberId};
use dhlrs_clock::Time;
use dhlrs_path::{Pattern, StoreAddress};

use crate::durable::cursor::{ForwardId, TopicCursor};
use crate::durable::record::Record;
use crate::durable::ticket::Batch;
use crate::error::{StoreError, StoreErrorKind};
use crate::port::Revised;
use crate::serving::forward::forwarding::Forwarding;
use crate::serving::forward::queue::Queue;
use crate::serving::forward::{CURSOR_MS, Duty, Forwards, cause, named};
use crate::state::State;
use crate::state::head::Head;

/// The most publications of one store.
pub const PUBLICATIONS_MAX: usize = 64;
/// The most revisions that one call of [`Store::unpublished`](crate::Store::unpublished) returns.
const REVISIONS_MAX: usize = 8_192;
/// Estimated bytes of memory that the two trees of a queued revision keep alive.
const PINNED_BYTES: usize = 8 << 10;

/// A pattern whose changes are sent to a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Publication {
    /// The nodes whose changes are sent.
    pub pattern: Pattern,
    /// The name of the topic. After a restart, a publication with the same pattern and topic continues where it was.
    pub topic: String,
}

/// The changes that a topic lacks.
#[derive(Clone, Debug)]
pub enum Unpublished {
    /// Nothing at present, or the store cannot tell. Ask again when the store has published another tree, or after a while.
    Nothing,
    /// These revisions, the oldest first.
    Revisions(Vec<Revised>),
    /// Everything in which the topic differs from this tree. Once that is appended, the topic has all changes up to this
    /// revision.
    Tree {
        /// The tree.
        tree: Snapshot,
        /// The revision of `tree`.
        revision: u64,
    },
}

/// The state of one publication.
#[derive(Debug)]
pub(crate) struct Publishing {
    id: ForwardId,
    pub(super) queue: Queue,
    /// The queue has every revision after this one that concerns the publication. `None`: the queue lacks some.
    queued_after: Option<u64>,
    /// The newest cursor. `None` until the store has opened, and while that of another leader is newer.
    cursor: Option<TopicCursor>,
    is_logged: bool,
    /// Monotonic time in ms at which the cursor is to be logged. `None`: the cursor is logged, or the next tick sets the
    /// time.
    log_at_ms: Option<u64>,
}

impl Publishing {
    fn new(sender: &StoreAddress, publication: &Publication) -> Self {
        let Publication { pattern, topic } = publication;
        let name = format!("{}\n{pattern}\n{topic}", sender.store());
        let id = named("dhlrs publication 1", &name);
        let name = format!("{}\n{name}", sender.node());
        let subscriber = SubscriberId(named("dhlrs publishing subscriber 1", &name));
        // A branch is published whole, so a change below a node concerns it.
        let below = Pattern::parse(&format!("{pattern}.**"));
        Self {
            id,
            queue: Queue::new(below.unwrap_or_else(|_| pattern.clone()), subscriber),
            queued_after: Some(0),
            cursor: None,
            is_logged: true,
            log_at_ms: None,
        }
    }

    pub(crate) const fn cursor(&self) -> Option<&TopicCursor> {
        self.cursor.as_ref()
    }

    pub(crate) fn subscriber(&self) -> SubscriberId {
        cause::copy_id(self.queue.sender.plain_id, 0, None)
    }

    /// The number of revisions up to `published` that the topic lacks.
    pub(crate) fn unpublished_revisions(&self, published: u64) -> u64 {
        match (self.queued_after, &self.cursor) {
            (None, Some(cursor)) => published.saturating_sub(cursor.revision),
            _ => self.queue.iter().len() as u64,
        }
    }

    /// The log is read from this revision on, so the queue starts there.
    pub(crate) fn begin_history(&mut self, revision: u64) {
        self.queue.clear();
        self.queued_after = Some(revision);
    }

    /// Queues a revision if the publication has begun and the revision concerns it.
    pub(crate) fn take(
        &mut self,
        head: &Head,
        changes: &Arc<Changes>,
        trees: (&Snapshot, &Snapshot),
    ) {
        let Some(cursor) = self.cursor.as_ref().or(head.topics.get(&self.id)) else {
            return;
        };
        // When the log is read again, the topic already has most of its revisions.
        self.queue.forget_upto(cursor.revision);
        let is_new = changes.meta.revision > cursor.revision;
        if is_new && self.queued_after.is_some() && self.queue.concerns(changes) {
            self.queue.push(changes, trees.0, trees.1);
        }
    }

    /// Gives up the queue if it takes more than `bytes_max`. The topic is compared with the tree instead.
    pub(crate) fn keep_within(&mut self, bytes_max: usize) {
        let pinned = self.queue.iter().len() * PINNED_BYTES;
        if self.queue.bytes() + pinned > bytes_max {
            self.forget_queue();
        }
    }

    pub(crate) fn forget_queue(&mut self) {
        self.queue.clear();
        self.queued_after = None;
    }

    /// The last revision before the first one that the topic lacks. `None`: the topic lacks nothing that is queued.
    pub(crate) fn can_do_without(&self) -> Option<u64> {
        let first = self.queue.iter().next();
        first.map(|revised| revised.changes.meta.revision.saturating_sub(1))
    }

    /// The cursor for a checkpoint of this revision. `untold` are the changes in the checkpoint that are not queued yet.
    fn cursor_for_image(&self, revision: u64, untold: &[Batch]) -> Option<TopicCursor> {
        let mut cursor = self.cursor.clone()?;
        let mut untold = untold.iter();
        // A queue that was given up is empty too, but the topic lacks something then.
        let lacks_nothing = self.queued_after.is_some()
            && self.queue.is_empty()
            && !cursor.differs
            && !untold.any(|batch| self.queue.concerns(&batch.changes));
        if lacks_nothing {
            cursor.go_to(revision);
        }
        Some(cursor)
    }

    pub(crate) fn next_wake_ms(&self) -> Option<u64> {
        // Without a time, the next tick is due at once, and sets one.
        (!self.is_logged).then(|| self.log_at_ms.unwrap_or(0))
    }

    /// The record of the cursor, if it is to be logged now.
    fn due(&mut self, now: Time) -> Option<Record> {
        if self.is_logged {
            return None;
        }
        let at_ms = *(self.log_at_ms).get_or_insert(now.monotonic_ms + CURSOR_MS);
        (at_ms <= now.monotonic_ms).then(|| self.record()).flatten()
    }

    fn record(&mut self) -> Option<Record> {
        self.is_logged = true;
        self.log_at_ms = None;
        Some(Record::Topic {
            publication: self.id,
            cursor: self.cursor.clone()?,
        })
    }
}

/// The publication at one member of a strong store.
impl Publishing {
    /// Prepares the queue of a follower for this revision.
    pub(super) fn follow(&mut self, head: &Head, revision: u64) {
        let Some(logged) = head.topics.get(&self.id) else {
            self.cursor = None;
            return self.begin_history(revision);
        };
        self.cursor
            .take_if(|cursor| cursor.revision <= logged.revision);
        let after = self.queued_after.unwrap_or(revision.saturating_sub(1));
        self.queued_after = Some(after.max(logged.revision));
    }

    pub(super) fn take_over(&mut self, state: &mut State) {
        let logged = state.head.topics.get(&self.id);
        let newest = self
            .cursor
            .iter()
            .chain(logged)
            .max_by_key(|cursor| cursor.revision);
        let mut cursor = newest.cloned().unwrap_or_default();
        cursor.differs |= logged.is_none_or(|logged| logged.differs);
        self.cursor = Some(cursor);
        if self.cursor.as_ref() != logged
            && let Some(record) = self.record()
        {
            state.log_and_replay(record);
        }
    }

    /// The cursor stays: the topic has come so far, even if no ticket says so.
    pub(super) fn stand_by(&mut self) {
        (self.is_logged, self.log_at_ms) = (true, None);
    }

    /// Moves a committed cursor to this revision, if the topic is known to lack nothing.
    pub(super) fn complete_for_image(
        &self,
        cursors: &mut BTreeMap<ForwardId, TopicCursor>,
        revision: u64,
    ) {
        let Some(committed) = cursors.get_mut(&self.id) else {
            return;
        };
        let newer = self
            .cursor
            .as_ref()
            .filter(|cursor| cursor.revision > committed.revision);
        let cursor = newer.unwrap_or(committed);
        let is_whole = self
            .queued_after
            .is_some_and(|after| after <= cursor.revision)
            && !cursor.differs
            && !committed.differs;
        if is_whole
            && self
                .queue
                .iter()
                .next_back()
                .is_none_or(|last| last.changes.meta.revision <= cursor.revision)
        {
            *committed = cursor.clone();
            committed.go_to(revision);
        }
    }
}

impl Forwards {
    /// The cursors of all topics for a checkpoint of this revision. `untold` are the changes in the checkpoint that are not
    /// queued yet.
    pub(crate) fn topics_for_image(
        &self,
        revision: u64,
        untold: &[Batch],
    ) -> BTreeMap<ForwardId, TopicCursor> {
        let cursors = self.publishing.iter().filter_map(|publishing| {
            let cursor = publishing.cursor_for_image(revision, untold)?;
            Some((publishing.id, cursor))
        });
        cursors.collect()
    }
}

impl Forwarding<'_> {
    /// Takes up the publications when the store has opened. A topic is compared with the tree if it is new, or if the log no
    /// longer has all revisions that the topic lacks.
    pub(crate) fn begin_publications(&mut self, first_time: bool) {
        self.end_publications();
        let mut records = Vec::new();
        for own in &mut self.forwards.publishing {
            let logged = self.state.head.topics.get(&own.id);
            if first_time {
                let is_new = logged.is_none();
                let mut cursor = logged.cloned().unwrap_or_default();
                let after = own.queued_after;
                cursor.differs |= is_new || after.is_none_or(|after| after > cursor.revision);
                own.queue.forget_upto(cursor.revision);
                own.cursor = Some(cursor);
            }
            if own.cursor.as_ref() != logged {
                records.extend(own.record());
            }
        }
        for record in records {
            self.state.log_and_replay(record);
        }
    }

    /// Forgets the cursors of publications that are no longer configured.
    pub(crate) fn end_publications(&mut self) {
        let is_configured =
            |id: &ForwardId| self.forwards.publishing.iter().any(|one| one.id == *id);
        let ended: Vec<ForwardId> = self
            .state
            .head
            .topics
            .keys()
            .filter(|id| !is_configured(id))
            .copied()
            .collect();
        for publication in ended {
            self.state
                .log_and_replay(Record::TopicEnded { publication });
        }
    }

    pub(crate) fn log_topic_cursors(&mut self, now: Time) {
        let due = self.forwards.publishing.iter_mut();
        let due: Vec<Record> = due.filter_map(|own| own.due(now)).collect();
        for record in due {
            self.state.log_and_replay(record);
        }
    }
}

impl Forwarding<'_> {
    /// See [`Store::publish`](crate::Store::publish).
    pub(crate) fn publish(&mut self, publications: &[Publication]) -> Result<(), StoreError> {
        let wrong = |what| Err(StoreError::new(StoreErrorKind::Config, what));
        if publications.len() > PUBLICATIONS_MAX {
            let found = publications.len();
            return wrong(format!(
                "too many publications of one store: {found}, limit {PUBLICATIONS_MAX}"
            ));
        }
        if !self.state.config.logged && !publications.is_empty() {
            let what = "a store in memory is empty after each start, and would empty its topics: keep it in a data \
                        directory";
            return wrong(what.to_owned());
        }
        let publishing = publications.iter();
        let publishing = publishing.map(|own| Publishing::new(&self.forwards.sender, own));
        self.forwards.publishing = publishing.collect();
        Ok(())
    }

    /// See [`Store::unpublished`](crate::Store::unpublished). `lacks_events` says whether a neighbour has events that this
    /// replica lacks.
    pub(crate) fn unpublished(
        &mut self,
        publication: usize,
        mut cursor: TopicCursor,
        lacks_events: bool,
    ) -> Unpublished {
        if !self.state.is_open() || self.forwards.duty == Duty::StandsBy {
            return Unpublished::Nothing;
        }

        let Some(own) = self.forwards.publishing.get_mut(publication) else {
            return Unpublished::Nothing;
        };
        let (tree, revision) = (
            self.state.published.tree.clone(),
            self.state.published.revision,
        );
        let after = own.queued_after;
        cursor.differs |= after.is_none_or(|after| after > cursor.revision);
        if !cursor.differs {
            own.queue.forget_upto(cursor.revision);
            if own.queue.is_empty() {
                cursor.go_to(revision);
            }
        }
        let (differs, differed) = (cursor.differs, own.cursor.as_ref().map(|own| own.differs));
        // A cursor that only passed revisions without records for the topic need not be logged.
        let is_known = own.cursor.as_ref().is_some_and(|own| {
            let known = (&own.position, own.records_of_next, own.differs);
            known == (&cursor.position, cursor.records_of_next, differs)
        });
        own.is_logged &= is_known;
        own.cursor = Some(cursor);
        if !differs {
            let next = own.queue.iter().take(REVISIONS_MAX);
            return match own.queue.is_empty() {
                true => Unpublished::Nothing,
                false => Unpublished::Revisions(next.cloned().collect()),
            };
        }
        if differed == Some(false)
            && let Some(record) = own.record()
        {
            self.state.log_and_replay(record);
        }
        // This replica may lack events that the topic has. To compare now would remove them from the topic.
        if lacks_events {
            return Unpublished::Nothing;
        }
        if let Some(own) = self.forwards.publishing.get_mut(publication) {
            own.begin_history(revision);
        }
        Unpublished::Tree { tree, revision }
    }
}
