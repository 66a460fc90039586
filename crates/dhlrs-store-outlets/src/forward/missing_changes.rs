//! The driver's request for the changes that a topic lacks. The driver reports the topic's progress, and gets the same
//! revisions until the progress has passed them.

use dhlrs_bag::Snapshot;
use dhlrs_store_core::durable::cursor::TopicCursor;
use dhlrs_store_core::durable::gap::{Foreign, GapCause, Goal};
use dhlrs_store_core::state::State;

use crate::forward::Duty;
use crate::forward::backlog::Next;
use crate::forward::lifecycle::Forwarding;
use crate::forward::publishing::Publishing;
use crate::forward::recent::{Pending, PendingRevision};

/// The maximum number of revisions of the backlog in one answer.
const REVISIONS_MAX: usize = 8_192;

/// The next part of a publication's backlog.
#[derive(Debug)]
pub struct Lacking {
    /// The cursor just before these revisions. It replaces the driver's cursor.
    pub cursor: TopicCursor,
    pub revisions: Vec<PendingRevision>,
    /// The tree that the topic should match after these revisions, and its revision. `None`: the tree is not known yet.
    pub tree: Option<(Snapshot, u64)>,
    /// Whether further revisions are being read from the spool.
    pub is_loading: bool,
    /// Whether the keys that only the topic has must stay, because they may be the data of an earlier publisher.
    pub spares_keys: bool,
}

/// A fact that the driver has learnt about a topic.
#[derive(Clone, Copy, Debug)]
pub enum TopicFinding {
    Gap(GapCause),
    /// The topic is new to this store, and has the records of another store.
    OtherPublisher,
    /// The topic has all values of the tree, and this many other keys.
    Compared {
        spared: usize,
    },
}

impl Forwarding<'_> {
    fn publishing(&mut self, publication: usize) -> Option<(&mut Publishing, &mut State)> {
        let sends = self.state.is_open() && self.forwards.setting.duty != Duty::StandsBy;
        let own = self
            .forwards
            .publishing
            .get_mut(publication)
            .filter(|_| sends)?;
        Some((own, self.state))
    }

    /// See `Store::lacking`. `lacks_events`: a neighbour has events that this replica lacks.
    pub fn lacking(
        &mut self,
        publication: usize,
        cursor: TopicCursor,
        lacks_events: bool,
    ) -> Option<Lacking> {
        let (own, state) = self.publishing(publication)?;
        own.note_progress(cursor, state);
        let mut lacking = own.next_part(state)?;
        // The topic may contain changes that this replica lacks. A comparison now would remove those changes from the
        // topic.
        lacking
            .tree
            .take_if(|_| lacking.cursor.differs && lacks_events);
        Some(lacking)
    }

    /// See `Store::note_topic`.
    pub fn note_topic(&mut self, publication: usize, finding: TopicFinding) {
        let Some((Publishing { outlet, .. }, state)) = self.publishing(publication) else {
            return;
        };
        let gaps = &mut outlet.gaps;
        match finding {
            TopicFinding::Gap(cause) => outlet.open_gap(cause),
            TopicFinding::OtherPublisher => _ = gaps.goal.get_or_insert(Goal::Check),
            TopicFinding::Compared { spared: 0 } => {
                gaps.goal = None;
                gaps.foreign = Foreign::Absent;
            }
            TopicFinding::Compared { spared } => {
                // After a dismissal, the keys may include some that this store has removed.
                if gaps.goal != Some(Goal::Requested) {
                    gaps.goal = None;
                    gaps.foreign = Foreign::Reported;
                    outlet.warnings.push(format!(
                        "{}: the topic keeps {spared} keys that this store lacks: run `dhlrs forward repair` to \
                         remove them",
                        outlet.name()
                    ));
                }
            }
        }
        outlet.log_gaps(state);
    }
}

impl Publishing {
    fn set_cursor(&mut self, cursor: TopicCursor, state: &mut State) {
        // A cursor that only passed revisions without records need not be logged, unless it frees a part of the backlog.
        let logged = self.outlet.logged_revision(&state.head).unwrap_or(0);
        let frees = logged < cursor.revision.min(self.outlet.backlog.last());
        self.is_logged &= self.cursor.as_ref().is_some_and(|own| {
            !frees
                && (&own.position, own.records_of_next, own.differs)
                    == (&cursor.position, cursor.records_of_next, cursor.differs)
        });
        let differs = cursor.differs;
        if self
            .cursor
            .replace(cursor)
            .is_some_and(|former| differs && !former.differs)
        {
            self.log_cursor(state);
        }
    }

    /// Takes the driver's cursor, and moves it past the revisions that are lost.
    fn note_progress(&mut self, mut cursor: TopicCursor, state: &mut State) {
        cursor.differs |= self.outlet.gaps.goal.is_some();
        let published = state.published.revision;
        if (cursor.revision, cursor.records_of_next) > (published, 0) {
            // The cursor is ahead of the store. Either the store was restored and reuses revision numbers that the
            // topic already has, or the driver wants only the tree.
            cursor = TopicCursor {
                revision: published,
                records_of_next: 0,
                differs: true,
                ..cursor
            };
        }
        cursor.differs |= cursor.revision < self.skipped_upto;
        cursor.go_to(self.skipped_upto);
        self.recent.forget_upto(cursor.revision);
        if cursor.records_of_next > 0 {
            // `records_of_next` counts records of the next revision, so that revision must be kept as long as the
            // cursor.
            self.translate_first(u64::MAX);
        }
        self.is_in_flight = false;
        self.set_cursor(cursor, state);
        self.keep_within_bound(state);
        while let Some(cursor) = &self.cursor
            && let Next::Hole(upto) = self.outlet.backlog.next_after(cursor.revision)
        {
            self.outlet.give_up(upto, GapCause::Missing);
            self.skip(upto, state);
        }
    }

    fn next_part(&mut self, state: &mut State) -> Option<Lacking> {
        let mut cursor = self.cursor.clone()?;
        let synced = state.synced_revision();
        let published = &state.published;
        // Under steady writes the published tree is never synced, so keep an earlier tree until that tree is synced.
        self.next_tree.take_if(|(_, revision)| {
            synced == published.revision
                || (*revision, 0) < (cursor.revision, cursor.records_of_next)
        });
        let (_, of_tree) = *self
            .next_tree
            .get_or_insert_with(|| (published.tree.clone(), published.revision));
        let upto = synced.min(of_tree);
        let mut revisions: Vec<PendingRevision> = Vec::new();
        let rest = loop {
            let last = revisions
                .last()
                .map_or(cursor.revision, PendingRevision::number);
            match self.outlet.backlog.next_after(last) {
                Next::Entry(entry) if entry.revision > upto => break Next::End,
                Next::Entry(entry) if revisions.len() < REVISIONS_MAX => {
                    revisions.push(PendingRevision(Pending::Entry(entry)))
                }
                rest => break rest,
            }
        };
        let is_whole = matches!(rest, Next::End);
        if is_whole {
            let recent = self
                .recent
                .iter()
                .take_while(|revision| revision.number() <= upto);
            revisions.extend(recent.cloned().map(Pending::Recent).map(PendingRevision));
        }
        if is_whole && revisions.is_empty() && cursor.records_of_next == 0 {
            cursor.go_to(upto);
            self.set_cursor(cursor.clone(), state);
        }
        self.is_in_flight = !revisions.is_empty();
        Some(Lacking {
            cursor,
            revisions,
            tree: self.next_tree.take_if(|_| is_whole && upto == of_tree),
            is_loading: matches!(rest, Next::Loading),
            spares_keys: self.outlet.gaps.spares_keys(),
        })
    }
}
