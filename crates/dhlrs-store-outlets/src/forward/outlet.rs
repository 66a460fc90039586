//! The part that a forward and a publication have in common: a backlog, and the gaps in it.

use std::collections::VecDeque;

use dhlrs_bag::{Change, ChangeKind, Changes};
use dhlrs_path::Pattern;
use dhlrs_store_core::config::outlets::ForwardMode;
use dhlrs_store_core::config::shard::Shard;
use dhlrs_store_core::durable::cursor::ForwardId;
use dhlrs_store_core::durable::gap::{Foreign, GapCause, Gaps, Goal, to_cursor};
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::edits::cause::named;
use dhlrs_store_core::error::StoreError;
use dhlrs_store_core::state::State;
use dhlrs_store_core::state::head::Head;
use dhlrs_trigger::touches;
use dhlrs_wire::Incarnation;

use crate::forward::backlog::Backlog;
use crate::forward::echo::Sender;
use crate::forward::migrate;
use crate::forward::refusals::Refusals;

pub(super) const FOREIGN: &str = "the target has bag nodes that the source lacks; they come from an earlier source or another writer, or their removal was lost";
pub(super) const FIRST_COPY: &str = "the first copy of the source's values is not complete";
pub(super) const DIFFERS: &str =
    "the target had other values when this forward began, and keeps them";
pub(super) const FILES: &str = "the target may lack attached files";

#[derive(Debug)]
pub(crate) struct Outlet {
    pub(crate) id: ForwardId,
    /// The id under which the log stores the gaps.
    pub(super) gaps_id: ForwardId,
    pub(super) sender: Sender,
    /// The pattern, as the status shows it.
    pub(super) pattern: String,
    /// The address or the topic, as the status shows it.
    pub(super) target: String,
    pub(super) mode: ForwardMode,
    /// The records of a forward that keeps removed data. `None`: only the items of lists are replaced whole.
    pub(super) records: Option<Pattern>,
    /// Whether a forward only collects changes.
    pub(super) is_paused: bool,
    /// The revision after which a forward only collects changes, until it is spelled anew. `None`: it sends all changes.
    pub(super) held_after: Option<u64>,
    /// The place of a forward's store among several shards. `None`: the store is not sharded.
    pub(super) shard: Option<Shard>,
    /// Whether a forward begins without the present values.
    pub(super) starts_now: bool,
    pub(super) backlog: Backlog,
    /// The newest refusals. They are valid only while this process sends.
    pub(super) refusals: Refusals,
    /// The newest gaps. They are valid only while this process sends.
    pub(super) gaps: Gaps,
    /// The gaps recorded in head.
    logged_gaps: Gaps,
    /// The commit group and the revision of each logged cursor that is not synced yet.
    unsynced: VecDeque<(u64, u64)>,
    has_warned_of_size: bool,
    /// Warnings for the next output of the store.
    pub(super) warnings: Vec<String>,
}

impl Outlet {
    pub(super) fn new(id: ForwardId, sender: Sender, target: String, bytes_max: usize) -> Self {
        Self {
            id,
            gaps_id: named("dhlrs gaps 1", id),
            pattern: sender.pattern.to_string(),
            sender,
            target,
            mode: ForwardMode::Plain,
            records: None,
            is_paused: false,
            held_after: None,
            shard: None,
            starts_now: false,
            refusals: Refusals::default(),
            backlog: Backlog::new(id, bytes_max as u64),
            gaps: Gaps::default(),
            logged_gaps: Gaps::default(),
            unsynced: VecDeque::new(),
            has_warned_of_size: false,
            warnings: Vec::new(),
        }
    }

    /// Whether the changes of a revision may have to be sent.
    pub(super) fn concerns(&self, changes: &Changes) -> bool {
        let came_from_here = self.sender.route(&changes.meta.cause).is_some();
        let pattern = &self.sender.pattern;
        let is_touched = |change: &Change| {
            touches(pattern, change)
                || change.kind == ChangeKind::Sort && pattern.intersects_subtree(&change.path)
        };
        !came_from_here && changes.list.iter().any(is_touched)
    }

    /// Returns the revision of the cursor in head. `None`: the outlet has not begun.
    pub(super) fn logged_revision(&self, head: &Head) -> Option<u64> {
        let of_forward = head.forwards.get(&self.id).map(|cursor| cursor.revision);
        of_forward.or_else(|| Some(head.topics.get(&self.id)?.revision))
    }

    /// Returns the logged gaps. An undecodable record counts as no gap, and [`take_up`](Self::take_up) warns of it.
    pub(super) fn gaps_in(&self, head: &Head) -> Gaps {
        self.decode_gaps(head).unwrap_or_default()
    }

    /// Returns the id under which the log stores the refusals of the outlet with this id.
    pub(super) fn refusals_id(id: ForwardId) -> ForwardId {
        named("dhlrs refusals 1", id)
    }

    pub(super) fn refusals_in(&self, head: &Head) -> Refusals {
        Refusals::logged(Self::refusals_id(self.id), head)
    }

    fn decode_gaps(&self, head: &Head) -> Result<Gaps, StoreError> {
        let cursor = head.topics.get(&self.gaps_id);
        cursor.map_or(Ok(Gaps::default()), migrate::decode_gaps)
    }

    /// Continues from a fully durable head. After a failed sync, the gaps in memory are newer, and are kept.
    pub(super) fn take_up(&mut self, head: &Head, first_time: bool) {
        self.unsynced.clear();
        self.logged_gaps = self.decode_gaps(head).unwrap_or_else(|error| {
            self.warnings.push(format!(
                "{} -> {}: the target may lack changes that the status does not report: {error}",
                self.pattern, self.target
            ));
            Gaps::default()
        });
        self.follow(head);
        self.refusals.mark_unlogged();
        if first_time {
            self.refusals = self.refusals_in(head);
            self.gaps = self.logged_gaps;
            self.backlog.note_inherited();
        }
    }

    /// Moves the backlog to the cursor of a fully durable head.
    pub(super) fn follow(&mut self, head: &Head) {
        if let Some(revision) = self.logged_revision(head) {
            self.backlog.release(revision);
            self.backlog.pass(revision);
        }
    }

    pub(super) fn note_sealed(&mut self, commit_group: u64, head: &Head) {
        if let Some(revision) = self.logged_revision(head)
            && self
                .unsynced
                .back()
                .is_none_or(|(_, last)| *last != revision)
        {
            self.unsynced.push_back((commit_group, revision));
        }
    }

    /// Drops the entries that a restart would not send again.
    pub(super) fn release_synced(&mut self, state: &State) {
        let synced = state.commit_groups.synced();
        while let Some((_, revision)) = self
            .unsynced
            .pop_front_if(|(commit_group, _)| *commit_group <= synced)
        {
            self.backlog.release(revision);
        }
        if !state.config.logged
            && let Some(revision) = self.logged_revision(&state.head)
        {
            self.backlog.release(revision);
        }
    }

    /// Opens a gap for the refused changes that cannot be retried. Any other cause covers them.
    pub(super) fn note_lost_refusals(&mut self) {
        if std::mem::take(&mut self.refusals.has_lost) && self.gaps.open.is_none() {
            self.open_gap(GapCause::Refused);
        }
    }

    pub(super) fn log_gaps(&mut self, state: &mut State) {
        self.note_lost_refusals();
        self.refusals.log(|| Self::refusals_id(self.id), state);
        if self.gaps != self.logged_gaps {
            self.logged_gaps = self.gaps;
            state.log_and_replay(Record::Topic {
                publication: self.gaps_id,
                cursor: to_cursor(&self.gaps),
            });
        }
    }

    /// Returns the revision up to which backlog entries must be dropped now. While changes are in flight, the count of
    /// dropped changes would be wrong, so the size limit has some slack.
    pub(super) fn excess(&self, is_in_flight: bool) -> Option<u64> {
        let backlog = &self.backlog;
        if is_in_flight || !backlog.can_count() {
            backlog.excess_over(backlog.bytes_max().saturating_add(backlog.slack_bytes()))?;
        }
        backlog.excess_over(backlog.bytes_max())
    }

    /// Counts the waiting changes up to a revision as lost. The caller moves the cursor to that revision.
    pub(super) fn give_up(&mut self, revision: u64, cause: GapCause) {
        let changes = self.backlog.waiting_upto(revision).changes;
        self.gaps.given_up = self.gaps.given_up.saturating_add(changes);
        self.backlog.pass(revision);
        self.open_gap(cause);
    }

    pub(super) fn open_gap(&mut self, cause: GapCause) {
        // A restored source that is empty must not clear a restored target.
        let cause = match (self.gaps.open, cause) {
            (Some(source @ GapCause::RestoredSource), GapCause::RestoredTarget) => source,
            // A repair may depend on the earlier cause.
            (Some(earlier), GapCause::EarlierValues) => earlier,
            _ => cause,
        };
        // A retry or a first copy could bring older values to the target.
        if cause == GapCause::RestoredSource {
            self.refusals.clear();
            self.gaps.first_copy = None;
        }
        if self.gaps.open.replace(cause) != Some(cause) {
            self.warnings
                .push(format!("{}: {}", self.name(), describe(cause)));
        }
        self.plan_repair();
    }

    /// Lists a problem for a bag node that only the target has. `None`: there is no such bag node.
    pub(super) fn report_foreign(&mut self, path: Option<String>) {
        if let Some(path) = path {
            self.gaps.foreign = Foreign::Reported;
            self.warnings
                .push(format!("{}: {FOREIGN}: {path}", self.name()));
        }
    }

    /// Schedules a first copy of the values of head's revision. Later changes wait for it.
    pub(super) fn begin_first_copy(&mut self, head: &Head) {
        let has_backlog = (self.logged_revision(head)).is_some_and(|at| at < self.backlog.last());
        if self.gaps.first_copy.replace(head.revision).is_some() && has_backlog {
            self.note_late_copy();
        }
        self.plan_repair();
    }

    /// Records that changes precede the first copy. If they remove a record, an archive never gets it whole.
    pub(super) fn note_late_copy(&mut self) {
        if self.mode == ForwardMode::Keep && !self.starts_now {
            self.open_gap(GapCause::EarlierValues);
        }
    }

    /// Returns the revision of a pending first copy, unless the repair of an exact forward takes its place.
    pub(super) fn due_first_copy(&self) -> Option<u64> {
        let is_replaced =
            self.mode == ForwardMode::Exact && !matches!(self.gaps.goal, None | Some(Goal::Check));
        self.gaps.first_copy.filter(|_| !is_replaced)
    }

    /// Schedules the repair of an open gap for a forward in `Exact` mode, unless the repair needs an admin.
    pub(super) fn plan_repair(&mut self) {
        let gaps = &mut self.gaps;
        let is_needed = gaps.open.is_some_and(|cause| cause != GapCause::Refused)
            || gaps.awaits_first_copy()
            || gaps.leftovers.differs;
        if self.mode == ForwardMode::Exact && gaps.foreign == Foreign::Absent && is_needed {
            gaps.goal.get_or_insert(Goal::Automatic);
        }
    }

    /// Records the incarnation in an answer of the target. Returns whether the target has lost changes.
    pub(super) fn note_target(&mut self, incarnation: Incarnation) -> bool {
        let former = self.gaps.target.replace(incarnation);
        former.is_some_and(|former| !incarnation.continues(former))
    }

    /// Returns the id under which the target keeps the revision that it has received.
    pub(super) fn short_id(&self) -> [u8; 8] {
        self.id.first_chunk().copied().unwrap_or_default()
    }

    pub(super) fn name(&self) -> String {
        format!("{} -> {}", self.pattern, self.target)
    }

    /// Returns the text of the problem, if the backlog exceeds half of its size limit.
    pub(super) fn size_problem(&self) -> Option<String> {
        let bytes = self.backlog.bytes();
        let bytes_max = self.backlog.bytes_max();
        let bound = match bytes_max < self.backlog.configured_bytes_max {
            true => "the free disk space",
            false => "its limit",
        };
        (bytes > bytes_max / 2).then(|| {
            format!(
                "{}: the backlog uses more than half of {bound}: {bytes} of {bytes_max} bytes. When it is full, \
                 changes are dropped",
                self.name()
            )
        })
    }

    pub(super) fn warn_of_size(&mut self) {
        if self.has_warned_of_size {
            self.has_warned_of_size = self.backlog.bytes() > self.backlog.bytes_max() / 4;
        } else if let Some(warning) = self.size_problem() {
            self.has_warned_of_size = true;
            self.warnings.push(warning);
        }
    }
}

pub(super) const fn describe(cause: GapCause) -> &'static str {
    match cause {
        GapCause::Overflow => "the backlog was full, and its oldest changes were dropped",
        GapCause::Missing => "a part of the backlog is missing or damaged, and was skipped",
        GapCause::RestoredTarget => {
            "the target was restored or has started afresh, and may lack changes that it had received"
        }
        GapCause::RestoredSource => {
            "the source was restored, and the target may have later changes"
        }
        GapCause::Interrupted => {
            "the source has run without this forward, which has started afresh"
        }
        GapCause::EarlierValues => {
            "the target may lack records that the source has removed before their first copy"
        }
        GapCause::Refused => "the target has refused changes that are not retried",
    }
}
