//! Detects that a forward's target differs from its source, and schedules the comparisons that repair the target.

use dhlrs_store_core::config::outlets::ForwardMode;
use dhlrs_store_core::durable::cursor::ForwardCursor;
use dhlrs_store_core::durable::gap::{Foreign, GapCause, Goal};
use dhlrs_store_core::port::Output;
use dhlrs_store_core::request::OutgoingId;
use dhlrs_wire::{Answer, Refusal, RefusalKind, Reply, Request};

use crate::forward::backlog::Next;
use crate::forward::comparison::{Comparison, Outcome, Task};
use crate::forward::content::is_empty;
use crate::forward::outlet::DIFFERS;
use crate::forward::probe::PROBE_MS;
use crate::forward::sender::Sending;
use crate::forward::window::QUICK_MS_MAX;
use crate::forward::{OutgoingRequest, present};

/// The time until a failed comparison begins again, in ms. It doubles after each timeout, up to [`PROBE_MS`].
const COMPARISON_RETRY_MS: u64 = 2_000;
/// If a target keeps requesting already answered messages for this many ms, it is assumed to have been restored from a
/// backup. The delay is needed because a deposed leader briefly makes such requests too.
const BEHIND_MS_MAX: u64 = 15_000;
/// The pause after a retry of refused changes is at least this many times as long as the retry, to spare a slow link.
const RETRY_PAUSE_FACTOR: u64 = 20;
/// The timeout of a comparison's requests doubles at most this many times.
const TIMEOUTS_MAX: u32 = 6;

#[derive(Debug, Default)]
pub(super) struct Mending {
    comparison: Option<Comparison>,
    /// The request of the comparison that is in flight.
    outgoing: Option<OutgoingId>,
    /// Monotonic time in ms at which the comparison has sent its last request.
    asked_ms: u64,
    /// Monotonic time in ms at which the comparison has asked for its session.
    opened_ms: u64,
    /// The number of times that a comparison's requests have timed out since its last quick write. Each doubles the timeout.
    pub(super) timeouts: u32,
    /// Monotonic time in ms of the next retry of refused changes. `None`: a retry is due, if there are such changes.
    retry_at_ms: Option<u64>,
    /// Monotonic time in ms before which no change of a refused record causes a retry.
    retry_from_ms: u64,
    /// The length of the last pause between retries, in ms. 0: no refused change is left.
    retry_pause_ms: u64,
    /// Monotonic time in ms before which no comparison begins. `None`: a comparison may begin now.
    rests_until_ms: Option<u64>,
    /// The length of the last pause between comparisons, in ms.
    rest_ms: u64,
    /// The refusal that has ended the last attempt of a repair.
    pub(super) failure: Option<Refusal>,
    /// The earliest monotonic time in ms for the next probe of the target's revision. `None`: a probe is due.
    pub(super) probe_at_ms: Option<u64>,
    /// Monotonic time in ms since which the target has been requesting messages that it has already answered. `None`:
    /// the target is not behind.
    pub(super) behind_since_ms: Option<u64>,
}

impl Mending {
    /// Returns the revision after which messages wait for the comparison, or for a first copy that has not begun.
    pub(super) fn holds_after(&self, first_copy: Option<u64>) -> u64 {
        match &self.comparison {
            Some(comparison) if comparison.holds_messages() => comparison.revision,
            _ => first_copy.unwrap_or(u64::MAX),
        }
    }

    /// Cancels the comparison. If its goal is still set, the comparison restarts with a newer tree.
    pub(super) fn cancel(&mut self) {
        self.comparison = None;
        self.outgoing = None;
        self.rests_until_ms = None;
        self.failure = None;
    }

    /// Schedules a probe no later than this monotonic time, because the target may have changed.
    pub(super) fn probe_by(&mut self, at_ms: u64) {
        // The request in flight may be lost, and has a long timeout.
        if std::mem::take(&mut self.timeouts) > 0 {
            self.outgoing = None;
        }
        for timer in [
            &mut self.probe_at_ms,
            &mut self.rests_until_ms,
            &mut self.retry_at_ms,
        ]
        .into_iter()
        .flatten()
        {
            *timer = at_ms.min(*timer);
        }
    }

    /// Schedules a retry of the refused changes soon, because their records have changed.
    pub(super) fn hasten_retry(&mut self, now_ms: u64) {
        let at_ms = self.retry_from_ms.max(now_ms + COMPARISON_RETRY_MS);
        self.retry_at_ms = Some(self.retry_at_ms.map_or(at_ms, |own| own.min(at_ms)));
    }

    fn pause_retries(&mut self, now_ms: u64) {
        self.retry_pause_ms = (self.retry_pause_ms * 2).clamp(COMPARISON_RETRY_MS, PROBE_MS);
        self.retry_from_ms = now_ms + now_ms.saturating_sub(self.opened_ms) * RETRY_PAUSE_FACTOR;
        self.retry_at_ms = Some(self.retry_from_ms.max(now_ms + self.retry_pause_ms));
    }

    /// Lets a postponed comparison begin, because the target answers. A late first check could take this store's own data for
    /// that of an earlier source.
    pub(super) const fn end_rest(&mut self) {
        self.rests_until_ms = None;
    }

    pub(super) fn tick(&mut self, now_ms: u64) {
        self.probe_at_ms.take_if(|at_ms| *at_ms <= now_ms);
        self.retry_at_ms.take_if(|at_ms| *at_ms <= now_ms);
        self.rests_until_ms.take_if(|at_ms| *at_ms <= now_ms);
    }

    pub(super) fn next_wake_ms(&self) -> Option<u64> {
        self.probe_at_ms
            .into_iter()
            .chain(self.rests_until_ms)
            .chain(self.retry_at_ms)
            .min()
    }
}

impl Sending<'_> {
    /// Checks whether a comparison is due and, if so, captures the tree to compare.
    pub(super) fn plan_mending(&mut self, cursor: &ForwardCursor) {
        if !self.setting.reports_gaps {
            return;
        }
        self.note_source();
        self.running.mending.tick(self.now.monotonic_ms);
        self.probe_if_due();
        let published = &self.state.published;
        let running = &mut *self.running;
        let may_begin = running.mending.comparison.is_none()
            && running.mending.rests_until_ms.is_none()
            && published.revision >= cursor.revision;
        let outlet = &running.outlet;
        let is_retry_due =
            running.mending.retry_at_ms.is_none() && !outlet.refusals.paths.is_empty();
        let task = match outlet.gaps.goal {
            _ if !may_begin => return,
            None if outlet.held_after.is_some() => return,
            _ if let Some(copied) = outlet.due_first_copy() => {
                return self.plan_first_copy(cursor, copied);
            }
            None | Some(Goal::Check) if is_retry_due => Task::Retry,
            None => return,
            Some(Goal::Check) => Task::Check,
            // A source that has written to the target before its restore has emptied itself, unless it comes from a backup.
            Some(Goal::Automatic)
                if (outlet.gaps.open != Some(GapCause::RestoredTarget)
                    || self.state.head.was_restored())
                    && is_empty(&running.forward, &published.tree) =>
            {
                Task::Check
            }
            Some(_) if outlet.mode == ForwardMode::Exact => Task::MakeEqual,
            Some(_) => Task::SendValues,
        };
        if task != Task::Retry && self.setting.is_incomplete != Some(false) {
            let rest_ms = self
                .setting
                .is_incomplete
                .map_or(0, |_| COMPARISON_RETRY_MS);
            running.mending.rests_until_ms = Some(self.now.monotonic_ms + rest_ms);
            return;
        }
        let tree = published.tree.clone();
        running.mending.comparison = Some(Comparison::new(
            task,
            &running.forward,
            running.translation.clone(),
            outlet,
            tree,
            published.revision,
        ));
    }

    /// Plans the first copy of the values of revision `copied`, once the target has the earlier changes.
    fn plan_first_copy(&mut self, cursor: &ForwardCursor, copied: u64) {
        let (running, published) = (&mut *self.running, &self.state.published);
        if self.setting.is_incomplete.is_none() {
            running.mending.rests_until_ms = Some(self.now.monotonic_ms);
            return;
        }
        let newest = (published.tree.clone(), published.revision);
        let (tree, revision) = match running.outlet.backlog.next_after(cursor.revision) {
            Next::End if published.revision >= copied => newest,
            Next::Entry(entry) if entry.revision > copied => {
                if let Some(tree) = present::tree_before(&entry) {
                    (tree, entry.revision - 1)
                } else {
                    running.outlet.note_late_copy();
                    newest
                }
            }
            _ => return,
        };
        let (forward, outlet) = (&running.forward, &running.outlet);
        let translation = running.translation.clone();
        let mut comparison =
            Comparison::new(Task::Fill, forward, translation, outlet, tree, revision);
        // The check would take the data that this store has yet to receive for that of an earlier source.
        if self.setting.is_incomplete == Some(true) {
            comparison.postpone_check();
        }
        running.mending.comparison = Some(comparison);
    }

    /// Checks whether the store's incarnation or the forward's mode has changed since the forward last ran.
    fn note_source(&mut self) {
        let outlet = &mut self.running.outlet;
        let incarnation = self.state.head.incarnation();
        let former = outlet.gaps.source.replace(incarnation);
        if former.is_some_and(|former| !incarnation.continues(former)) {
            outlet.open_gap(GapCause::RestoredSource);
        }
        let is_exact = outlet.mode == ForwardMode::Exact;
        if std::mem::replace(&mut outlet.gaps.is_exact, is_exact) != is_exact {
            // Check for an empty source now. Otherwise the first value written to a blank gateway would let the repair
            // clear the central store.
            outlet.gaps.goal = match is_exact {
                true if is_empty(&self.running.forward, &self.state.published.tree) => {
                    Some(Goal::Check)
                }
                true => Some(Goal::Automatic),
                false => outlet.gaps.goal.filter(|goal| *goal != Goal::Automatic),
            };
        }
        if outlet.starts_now {
            outlet.gaps.first_copy = None;
        }
        if outlet.mode == ForwardMode::Keep {
            outlet.gaps.goal.take_if(|goal| *goal == Goal::Check);
        }
    }

    /// Records that the target has requested a message that it had already answered.
    pub(super) fn note_target_behind(&mut self) {
        let now_ms = self.now.monotonic_ms;
        let since_ms = *self.running.mending.behind_since_ms.get_or_insert(now_ms);
        if self.setting.reports_gaps && now_ms >= since_ms + BEHIND_MS_MAX {
            self.note_restored_target();
            self.forget_session();
        }
    }

    /// Records that the target has forgotten the session. For a cursor from an earlier release, this is the only sign
    /// of a restore.
    pub(super) fn note_unknown_session(&mut self, cursor: &ForwardCursor) {
        if self.setting.reports_gaps
            && self.running.outlet.gaps.target.is_none()
            && cursor.counter > 0
        {
            self.note_restored_target();
        }
        self.forget_session();
    }

    pub(super) fn note_restored_target(&mut self) {
        self.running.probes.seen = None;
        self.running.outlet.gaps.seen = None;
        self.running.outlet.open_gap(GapCause::RestoredTarget);
        self.running.mending.cancel();
    }

    /// Sends the comparison's next request, once the target has all changes in the compared tree. `first` is the
    /// revision of the first unanswered message. Returns whether later messages are now unblocked.
    pub(super) fn continue_comparison(&mut self, first: u64) -> bool {
        let running = &mut *self.running;
        let Some(comparison) = &mut running.mending.comparison else {
            return false;
        };
        let revision = comparison.revision;
        let is_partial = matches!(comparison.task, Task::Fill | Task::Retry);
        if running.mending.outgoing.is_some()
            || running.mending.rests_until_ms.is_some()
            || is_partial && comparison.session().is_some() && running.probes.is_awaited
            || first <= revision
            || self.state.synced_revision() < revision
        {
            return false;
        }
        let mut request = comparison.request(self.now, running.copy_id, &running.outlet);
        let is_free = !comparison.holds_messages();
        running.mending.asked_ms = self.now.monotonic_ms;
        if comparison.is_opening() {
            running.mending.opened_ms = self.now.monotonic_ms;
            if is_partial {
                self.probe_for_comparison();
            }
        }
        if let Request::Write(intent) = &mut request {
            self.announce(intent);
        }
        self.running.mending.outgoing = Some(self.ask(OutgoingRequest::Comparison, request));
        is_free
    }

    pub(super) fn comparison_answered(&mut self, id: OutgoingId, result: Answer) {
        if let Ok(Reply::Written(written)) = &result {
            self.note_moves(written);
        }
        let mending = &mut self.running.mending;
        let (Some(_), Some(comparison)) = (
            mending.outgoing.take_if(|own| *own == id),
            &mut mending.comparison,
        ) else {
            return;
        };
        let revision = match &result {
            Ok(Reply::Written(written)) => Some(written.revision),
            _ => None,
        };
        if revision.is_some() && self.now.monotonic_ms <= mending.asked_ms + QUICK_MS_MAX {
            mending.timeouts = 0;
            comparison.widen();
        } else if matches!(&result, Err(refusal) if refusal.kind() == RefusalKind::Timeout) {
            mending.timeouts = TIMEOUTS_MAX.min(mending.timeouts + 1);
        }
        let task = comparison.task;
        match comparison.take_answer(
            result,
            &self.state.published.tree,
            &self.running.outlet.refusals,
        ) {
            Outcome::Retry(refusal) => return self.running.pause(self.now, Some(refusal)),
            Outcome::Failed(refusal) => return self.postpone_comparison(task, refusal),
            Outcome::Continues => self.running.mending.failure = None,
            Outcome::Checked(foreign) => self.end_check(task, foreign),
            Outcome::Done => self.end_writing(),
        }
        if task != Task::Check {
            self.running.note_success();
        }
        if let Some(revision) = revision {
            // A repair's session cannot outlive the target's incarnation, so the incarnation that answered receives all
            // values of the repair.
            if matches!(task, Task::SendValues | Task::MakeEqual) {
                self.running.outlet.gaps.target = None;
                self.running.probes.seen = Some(revision);
            }
            self.note_target(revision);
            self.running.outlet.gaps.seen = self.running.seen();
        }
    }

    fn postpone_comparison(&mut self, task: Task, refusal: Refusal) {
        let mending = &mut self.running.mending;
        match &mut mending.comparison {
            // The first copy keeps its tree, so that no later change arrives before its record.
            Some(comparison) if task == Task::Fill => comparison.rewind(),
            _ => mending.cancel(),
        }
        mending.rest_ms = match refusal.kind() {
            RefusalKind::Timeout => (mending.rest_ms * 2).clamp(COMPARISON_RETRY_MS, PROBE_MS),
            _ => COMPARISON_RETRY_MS,
        };
        mending.rests_until_ms = Some(self.now.monotonic_ms + mending.rest_ms);
        mending.failure = (task != Task::Check).then_some(refusal);
    }

    fn end_check(&mut self, task: Task, foreign: Option<String>) {
        if task == Task::Check {
            self.running.mending.cancel();
            self.running.mending.timeouts = 0;
        }
        let outlet = &mut self.running.outlet;
        if outlet.gaps.goal.take() != Some(Goal::Check) && task == Task::Check {
            outlet.gaps.close();
        }
        outlet.gaps.foreign = Foreign::Absent;
        outlet.report_foreign(foreign);
        outlet.plan_repair();
    }

    fn end_writing(&mut self) {
        let Some(comparison) = self.running.mending.comparison.take() else {
            return;
        };
        // The counters of the forward's session would not reveal that the target has lost the repair. A later session does.
        self.running.inherited_upto = Some(comparison.revision);
        if let Some(session) = comparison.session() {
            self.ask(
                OutgoingRequest::Comparison,
                Request::CloseSession { session },
            );
        }
        let mending = &mut self.running.mending;
        let outlet = &mut self.running.outlet;
        mending.cancel();
        mending.timeouts = 0;
        let is_refused_again = !comparison.refusals.paths.is_empty();
        let gaps = &mut outlet.gaps;
        match comparison.task {
            Task::Fill => gaps.first_copy = None,
            Task::Check | Task::Retry => {}
            Task::SendValues | Task::MakeEqual => {
                gaps.goal = None;
                gaps.close();
                if comparison.task == Task::MakeEqual || gaps.foreign != Foreign::Kept {
                    gaps.foreign = Foreign::Absent;
                    gaps.goal = comparison.is_blind.then_some(Goal::Check);
                }
            }
        }
        if let Some(difference) = comparison.difference {
            gaps.leftovers.differs = true;
            let warning = format!("{}: {DIFFERS}: {difference}", outlet.name());
            self.out.push(Output::Warning(warning));
        }
        if outlet.gaps.foreign == Foreign::Absent {
            outlet.report_foreign(comparison.foreign);
        }
        outlet
            .refusals
            .replace(&comparison.tried, comparison.refusals);
        if outlet.refusals.paths.is_empty() {
            mending.retry_pause_ms = 0;
        } else if comparison.task == Task::Retry && is_refused_again {
            mending.pause_retries(self.now.monotonic_ms);
        } else {
            mending.hasten_retry(self.now.monotonic_ms);
        }
        // The notice that follows must not report a whole copy while lost refusals await their gap.
        outlet.note_lost_refusals();
        outlet.plan_repair();
    }
}
