//! Publications: the changes that a store keeps for the topics of brokers.
//!
//! A publication has a backlog of the revisions that its topic still lacks, and a cursor in the log that records the
//! topic's progress. The store knows nothing about brokers: the driver asks for the next revisions, as the module
//! `missing_changes` describes.

use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_bag::{Snapshot, SubscriberId};
use dhlrs_clock::Time;
use dhlrs_path::{Pattern, StoreAddress};
use dhlrs_store_core::durable::chunk::{Amount, Entry};
use dhlrs_store_core::durable::commit_group::Batch;
use dhlrs_store_core::durable::cursor::{ForwardId, TopicCursor};
use dhlrs_store_core::durable::gap::GapCause;
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::edits::cause::{self, named};
use dhlrs_store_core::error::{StoreError, StoreErrorKind};
use dhlrs_store_core::port::Revised;
use dhlrs_store_core::serving::records::Recorded;
use dhlrs_store_core::state::State;
use dhlrs_store_core::state::head::Head;

use crate::forward::echo::Sender;
use crate::forward::lifecycle::Forwarding;
use crate::forward::outlet::Outlet;
use crate::forward::recent::{Recent, Untranslated};
use crate::forward::{CURSOR_MS, migrate, reported_gaps};

/// The maximum number of publications per store.
pub const PUBLICATIONS_MAX: usize = 64;
/// Estimated bytes of memory that the untranslated revisions of a publication may take.
const RECENT_BYTES_MAX: usize = 8 << 20;

/// A pattern whose changes are sent to a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Publication {
    /// The nodes whose changes are sent.
    pub pattern: Pattern,
    /// The name of the topic. After a restart, a publication with the same pattern and topic resumes where it stopped.
    pub topic: String,
}

/// The state of one publication.
#[derive(Debug)]
pub struct Publishing {
    pub(super) outlet: Outlet,
    pub(super) pattern: Pattern,
    /// Whether the topic keeps all records of a key.
    pub(crate) keeps_history: bool,
    /// The revisions that are newer than the backlog's entries.
    pub(super) recent: Recent,
    /// Translates revisions to records.
    pub(crate) recorded: Recorded,
    /// The newest cursor. `None` until the store has opened, and while another leader's cursor is newer.
    pub(super) cursor: Option<TopicCursor>,
    /// The revision of the cursor in the checkpoint. In a strong store, or if an earlier release wrote the checkpoint,
    /// this cursor can be ahead of cursors that were logged later.
    pub(super) checkpointed_upto: u64,
    /// The last revision that was dropped. The driver's cursor may still be before this revision.
    pub(super) skipped_upto: u64,
    /// Whether the driver has taken revisions, and not yet reported their outcome.
    pub(super) is_in_flight: bool,
    /// A tree and its revision. The driver receives the tree once the topic has all changes up to that revision.
    pub(super) next_tree: Option<(Snapshot, u64)>,
    pub(super) is_logged: bool,
    /// Monotonic time in ms at which the cursor is to be logged. `None`: the cursor is logged, or the next tick sets the
    /// time.
    log_at_ms: Option<u64>,
}

impl Publishing {
    fn new(store: &StoreAddress, publication: &Publication, bytes_max: usize) -> Self {
        let Publication { pattern, topic } = publication;
        let name = format!("{}\n{pattern}\n{topic}", store.store());
        let id = named("dhlrs publication 1", &name);
        let name = format!("{}\n{name}", store.node());
        let sender = Sender {
            // A branch is published whole, so a change below a node also affects that node's record.
            pattern: Pattern::parse(&format!("{pattern}.**")).unwrap_or_else(|_| pattern.clone()),
            plain_id: SubscriberId(named("dhlrs publishing subscriber 1", &name)),
        };
        let mut outlet = Outlet::new(id, sender, topic.clone(), bytes_max);
        outlet.pattern = pattern.to_string();
        Self {
            outlet,
            pattern: pattern.clone(),
            recent: Recent::default(),
            recorded: Recorded::new(pattern),
            keeps_history: false,
            cursor: None,
            checkpointed_upto: 0,
            skipped_upto: 0,
            is_in_flight: false,
            next_tree: None,
            is_logged: true,
            log_at_ms: None,
        }
    }

    pub const fn cursor(&self) -> Option<&TopicCursor> {
        self.cursor.as_ref()
    }

    pub fn subscriber(&self) -> SubscriberId {
        cause::copy_id(self.outlet.sender.plain_id, 0, None)
    }

    pub fn waiting(&self) -> Amount {
        self.outlet
            .backlog
            .waiting_upto(u64::MAX)
            .followed_by(self.recent.amount())
    }

    /// Continues from a checkpoint of this revision.
    pub(super) fn begin_history(&mut self, revision: u64) {
        self.translate_upto(revision);
        self.recent = Recent::default();
        self.outlet.backlog.begin_history(revision, revision);
    }

    /// Keeps a revision if the publication has begun and the revision affects the publication.
    pub(super) fn take(&mut self, head: &Head, revised: &Arc<Revised>) {
        let revision = revised.changes.meta.revision;
        let Some(cursor) = self.cursor.as_ref().or(head.topics.get(&self.outlet.id)) else {
            self.recent = Recent::default();
            return self.outlet.backlog.forget_upto(revision);
        };
        // When the log is read again, the topic already has most of the log's revisions.
        self.recent.forget_upto(cursor.revision);
        if revision <= cursor.revision || !self.outlet.concerns(&revised.changes) {
            return;
        }
        self.recent.push(Untranslated {
            incarnation: head.revision_at(revision).incarnation,
            revised: revised.clone(),
        });
        while self.recent.bytes() > RECENT_BYTES_MAX && self.translate_first(u64::MAX) {}
    }

    /// Moves the oldest recent revision to the backlog, unless it comes after `upto`. Returns whether a revision was
    /// moved.
    pub(super) fn translate_first(&mut self, upto: u64) -> bool {
        let Some(revision) = self.recent.pop_upto(upto) else {
            return false;
        };
        let payload = revision.payload(&self.recorded);
        if !payload.nodes.is_empty() {
            let entry = Entry::new(revision.number(), revision.wall_ms(), &payload);
            self.outlet.backlog.push(revision.number(), entry);
        }
        true
    }

    fn translate_upto(&mut self, upto: u64) {
        while self.translate_first(upto) {}
    }

    /// Marks a checkpoint's revision at the end of the backlog. A process that starts from that checkpoint can then
    /// verify that the backlog is complete.
    pub(super) fn compaction_checkpoint(&mut self, revision: u64) {
        if !self.outlet.backlog.is_spooled {
            return;
        }
        self.translate_upto(revision);
        if self.outlet.backlog.last() < revision {
            self.outlet
                .backlog
                .push(revision, Some(Entry::marker(revision)));
        }
    }

    pub(super) fn keep_within_bound(&mut self, state: &mut State) {
        let Some(cursor) = &self.cursor else { return };
        self.outlet.backlog.pass(cursor.revision);
        if let Some(upto) = self.outlet.excess(self.is_in_flight) {
            self.outlet.give_up(upto, GapCause::Overflow);
            self.skip(upto, state);
        }
    }

    /// Moves the cursor past lost revisions. The topic gets the current values after the rest of the backlog.
    pub(super) fn skip(&mut self, upto: u64, state: &mut State) {
        self.skipped_upto = upto;
        self.is_in_flight = false;
        if let Some(cursor) = &mut self.cursor {
            cursor.go_to(upto);
            cursor.differs = true;
        }
        self.log_cursor(state);
        self.outlet.log_gaps(state);
        // The files are deleted when this cursor is synced.
        state.commit_groups.require_sync();
    }

    /// Returns the revision just before the first untranslated revision. `None`: there are no untranslated revisions.
    pub(super) fn can_do_without(&self) -> Option<u64> {
        self.recent
            .iter()
            .next()
            .map(|first| first.number().saturating_sub(1))
    }

    fn lacks_nothing(&self, cursor: &TopicCursor) -> bool {
        let last = self.recent.iter().next_back().map(Untranslated::number);
        !cursor.differs && last.unwrap_or(self.outlet.backlog.last()) <= cursor.revision
    }

    /// Returns the cursor for a checkpoint of this revision. `unnotified` are the changes in the checkpoint that this
    /// publication has not received yet.
    pub(super) fn cursor_for_image(
        &self,
        revision: u64,
        unnotified: &[Batch],
    ) -> Option<TopicCursor> {
        let mut cursor = self.cursor.clone()?;
        if self.lacks_nothing(&cursor)
            && !unnotified
                .iter()
                .any(|batch| self.outlet.concerns(&batch.changes))
        {
            cursor.go_to(revision);
        }
        Some(cursor)
    }

    pub(super) fn next_wake_ms(&self) -> Option<u64> {
        // If `log_at_ms` is unset, the next tick is due immediately, and sets it.
        (!self.is_logged).then(|| self.log_at_ms.unwrap_or(0))
    }

    pub(super) fn tick(&mut self, now: Time, state: &mut State) {
        if !self.is_logged
            && *self.log_at_ms.get_or_insert(now.monotonic_ms + CURSOR_MS) <= now.monotonic_ms
        {
            self.log_cursor(state);
        }
    }

    pub(super) fn log_cursor(&mut self, state: &mut State) {
        self.is_logged = true;
        self.log_at_ms = None;
        let publication = self.outlet.id;
        if let Some(cursor) = &self.cursor
            && state.head.topics.get(&publication) != Some(cursor)
        {
            state.log_and_replay(Record::Topic {
                publication,
                cursor: cursor.clone(),
            });
        }
    }

    /// Returns the cursor of a new publication. Its topic gets the changes from now on, and the current values.
    fn first_cursor(head: &Head) -> TopicCursor {
        TopicCursor {
            revision: head.revision,
            differs: true,
            ..TopicCursor::default()
        }
    }
}

/// The publication at one member of a strong store.
impl Publishing {
    /// Lets a follower continue from the committed cursor, unless the follower knows a later cursor.
    pub(super) fn follow(&mut self, head: &Head) {
        let logged = head
            .topics
            .get(&self.outlet.id)
            .map_or(u64::MAX, |cursor| cursor.revision);
        self.cursor.take_if(|cursor| cursor.revision <= logged);
        self.recent.forget_upto(logged);
    }

    pub(super) fn take_over(&mut self, state: &mut State) {
        let logged = state.head.topics.get(&self.outlet.id);
        let newest = self
            .cursor
            .iter()
            .chain(logged)
            .max_by_key(|cursor| cursor.revision);
        let mut cursor = newest
            .cloned()
            .unwrap_or_else(|| Self::first_cursor(&state.head));
        cursor.differs |= logged.is_none_or(|logged| logged.differs);
        cursor.go_to(self.checkpointed_upto);
        self.cursor = Some(cursor);
        self.log_cursor(state);
    }

    /// Keeps the cursor, because the topic has reached that position even if no commit group records this progress. The
    /// exception is a cursor that was moved past lost revisions.
    pub(super) fn stand_by(&mut self) {
        let skipped_upto = std::mem::take(&mut self.skipped_upto);
        self.cursor
            .take_if(|cursor| cursor.revision <= skipped_upto);
        self.is_logged = true;
        self.log_at_ms = None;
        self.is_in_flight = false;
        self.next_tree = None;
    }

    /// Moves a committed cursor to this revision, if the topic is known to lack nothing.
    pub(super) fn complete_for_image(
        &self,
        cursors: &mut BTreeMap<ForwardId, TopicCursor>,
        revision: u64,
    ) {
        let Some(committed) = cursors.get_mut(&self.outlet.id) else {
            return;
        };
        committed.go_to(self.checkpointed_upto);
        let newer = self
            .cursor
            .as_ref()
            .filter(|cursor| cursor.revision > committed.revision);
        let cursor = newer.unwrap_or(committed);
        if !committed.differs && self.lacks_nothing(cursor) {
            *committed = cursor.clone();
            committed.go_to(revision);
        }
    }
}

impl Forwarding<'_> {
    /// See `Store::publish`.
    pub fn publish(&mut self, publications: &[Publication]) -> Result<(), StoreError> {
        let wrong = |what| Err(StoreError::new(StoreErrorKind::Config, what));
        if publications.len() > PUBLICATIONS_MAX {
            let found = publications.len();
            return wrong(format!(
                "too many publications for one store: {found}, limit {PUBLICATIONS_MAX}"
            ));
        }
        if !self.state.config.logged && !publications.is_empty() {
            let what = "a store in memory cannot publish, because it is empty after each start, and would empty its \
                topics: keep it in a data directory";
            return wrong(what.to_owned());
        }
        let bytes_max = self.state.config.limits.forward_log_bytes_max;
        let new = |publication| Publishing::new(&self.forwards.sender, publication, bytes_max);
        self.forwards.publishing = publications.iter().map(new).collect();
        Ok(())
    }

    /// Resumes the publications when the store has opened.
    pub(super) fn begin_publications(&mut self, first_time: bool) {
        for own in &mut self.forwards.publishing {
            let head = &self.state.head;
            own.outlet.take_up(head, first_time);
            if first_time {
                let logged = head.topics.get(&own.outlet.id).cloned();
                let mut cursor = logged.unwrap_or_else(|| Publishing::first_cursor(head));
                cursor.go_to(own.checkpointed_upto);
                own.recent.forget_upto(cursor.revision);
                own.cursor = Some(cursor);
            }
            own.log_cursor(self.state);
        }
    }

    /// Forgets the publications that are no longer configured.
    pub fn end_publications(&mut self) {
        for publication in self.unknown_topics() {
            self.state
                .log_and_replay(Record::TopicEnded { publication });
        }
    }

    /// Returns the cursors and gaps of unconfigured publications. The gaps of a forward are not among them, so that the store
    /// notices if the forward is configured again.
    pub(super) fn unknown_topics(&self) -> Vec<ForwardId> {
        let is_configured = |id: &ForwardId| {
            self.forwards.outlets().any(|outlet| {
                [outlet.id, outlet.gaps_id, Outlet::refusals_id(outlet.id)].contains(id)
            })
        };
        // The cursor of a real topic does not decode as gaps.
        let is_of_forward = |cursor: &TopicCursor| {
            cursor.revision == 0
                && migrate::decode_gaps(cursor).is_ok_and(|gaps| gaps.source.is_some())
        };
        let topics = self.state.head.topics.iter();
        let topics = topics.filter(|(id, _)| !super::spelling::is_record(id));
        let unknown = topics.filter(|(id, cursor)| {
            !is_configured(id)
                && !is_of_forward(cursor)
                && !reported_gaps::is_incoming(id)
                && !super::sources::is_of_source(id)
        });
        unknown.map(|(id, _)| *id).collect()
    }
}
