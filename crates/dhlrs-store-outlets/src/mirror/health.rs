//! The failures and counters of a mirror, and its status.

use dhlrs_clock::Time;
use dhlrs_store_core::durable::freshness::UpToDate;
use dhlrs_store_core::kinds::answer_trees::{Shown, clamped};
use dhlrs_store_core::kinds::owned::not_replicated;
use dhlrs_store_core::port::Output;
use dhlrs_store_core::request::Caller;
use dhlrs_store_core::serving::reads::Reads;
use dhlrs_store_core::state::State;
use dhlrs_wire::status_view::{HealthGrade, MirrorLink, MirrorView, STATUS};
use dhlrs_wire::{Answer, PartPhase, Problem, ProblemKind, Read, ReadTree, views};

use crate::mirror::Mirror;

/// The pause in ms after the first failure of an outage. The pause doubles with each further failure.
const PAUSE_MS_MIN: u64 = 50;
/// The longest pause in ms after a failure.
const PAUSE_MS_MAX: u64 = 5_000;
/// Time in ms after which an outage is logged. At each start, requests fail until the links are up.
const QUIET_MS_MAX: u64 = 1_000;
/// Time in ms by which the age of a healthy mirror may exceed its polling interval.
const AGE_MS_MAX: u64 = 30_000;

#[derive(Debug, Default)]
pub(super) struct Health {
    pub(super) is_in_circle: bool,
    /// The current outage. `None`: the last request did not fail.
    outage: Option<Outage>,
    last_error: Option<String>,
    /// Two durations in ms for the last outage: its total length, and the time between its last failure and the
    /// recovery.
    last_outage_ms: Option<(u64, u64)>,
    /// Whether the answer that is being written differs from the mirror's tree.
    has_differences: bool,
    /// The age in ms at which the last answer with differences was published.
    lag_ms: Option<u64>,
    answers: u64,
    full_copies: u64,
    outages: u64,
    rows: u64,
}

/// The time from a failure to the next published answer.
#[derive(Debug)]
struct Outage {
    /// Monotonic time in ms of the first failure.
    began_ms: u64,
    /// Monotonic time in ms of the last failure.
    failed_ms: u64,
    pause_ms: u64,
    /// `Some` once the outage has been logged: `true` if it was logged as a cycle of mirrors.
    logged: Option<bool>,
}

impl Health {
    pub(super) fn present_error(&self) -> Option<&str> {
        self.outage.as_ref().and(self.last_error.as_deref())
    }

    pub(super) const fn has_never_answered(&self) -> bool {
        self.answers == 0
    }

    pub(super) const fn note_rows(&mut self, rows: usize) {
        self.rows += rows as u64;
    }

    pub(super) fn answered(&mut self, is_full: bool, has_differences: bool) {
        self.answers += 1;
        self.full_copies += u64::from(is_full);
        (self.has_differences, self.is_in_circle) = (has_differences, false);
    }

    /// Records a failure. Returns the backoff in ms, and a warning if one is due.
    pub(super) fn failed(
        &mut self,
        now: Time,
        address: &str,
        error: String,
    ) -> (u64, Option<Output>) {
        let now_ms = now.monotonic_ms;
        self.outages += u64::from(self.outage.is_none());
        let outage = self.outage.get_or_insert(Outage {
            began_ms: now_ms,
            failed_ms: now_ms,
            pause_ms: PAUSE_MS_MIN / 2,
            logged: None,
        });
        (outage.failed_ms, outage.pause_ms) = (now_ms, (2 * outage.pause_ms).min(PAUSE_MS_MAX));
        let is_due = self.is_in_circle || now_ms - outage.began_ms >= QUIET_MS_MAX;
        let warning = (is_due && outage.logged < Some(self.is_in_circle)).then(|| {
            outage.logged = Some(self.is_in_circle);
            Output::Warning(format!(
                "the mirror cannot follow {address}, and keeps trying: {error}"
            ))
        });
        self.last_error = Some(error);
        (outage.pause_ms, warning)
    }

    /// Records that an answer is published. Returns a line for the log if the answer ends a logged outage.
    pub(super) fn published(&mut self, now: Time, up_to_date: UpToDate) -> Option<Output> {
        if self.has_differences {
            self.lag_ms = Some(up_to_date.age_ms(now));
        }
        let outage = self.outage.take()?;
        if self.answers == 1 && outage.logged.is_none() {
            (self.outages, self.last_error) = (0, None);
            return None;
        }
        let since = |at_ms| now.monotonic_ms.saturating_sub(at_ms);
        self.last_outage_ms = Some((since(outage.began_ms), since(outage.failed_ms)));
        let seconds = since(outage.began_ms) / 1_000;
        (outage.logged).map(|_| {
            Output::Warning(format!(
                "the mirror is following its source again, after {seconds} s"
            ))
        })
    }
}

impl Mirror {
    /// Returns the state for `dhlrs status`.
    pub fn state(&self, state: &State) -> String {
        let word = match state.published.standing.is_complete {
            true => "open",
            false => "incomplete",
        };
        match self.health.present_error() {
            Some(error) => format!("{word}, not following: {error}"),
            None => word.to_owned(),
        }
    }

    /// Answers a read of the view `status`.
    pub fn read(
        &self,
        (state, reads): (&State, &mut Reads),
        now: Time,
        caller: &Caller,
        read: Read,
    ) -> Answer {
        match &read.tree {
            ReadTree::Reduced(name) if name.as_str() == STATUS => {}
            ReadTree::Reduced(name) => {
                return Err(not_replicated(views::subject(name).unwrap_or("such view")));
            }
            _ => return Err(not_replicated("history")),
        }
        Ok(Shown::of(&self.view(state, now))?.first_page((state, reads), now, caller, read))
    }

    /// Returns the phase of the open store. A complete mirror answers reads while its source is unreachable.
    pub const fn phase(state: &State) -> PartPhase {
        if state.published.standing.is_complete {
            PartPhase::Running
        } else {
            PartPhase::Waiting
        }
    }

    /// Returns the mirror's problem, or `None` if the mirror is healthy.
    pub fn problem(&self, state: &State, now: Time) -> Option<Problem> {
        let MirrorView {
            health,
            address,
            age_ms,
            ..
        } = self.view(state, now);
        let message = match (self.health.present_error(), age_ms) {
            _ if health == HealthGrade::Healthy => return None,
            (Some(error), _) => format!("cannot follow {address}: {error}"),
            (None, Some(age_ms)) => format!("the copy of {address} is {} s old", age_ms / 1_000),
            (None, None) => format!("there is no complete copy of {address} yet"),
        };
        Some(Problem::new(ProblemKind::MirrorFailing, message))
    }

    fn view(&self, state: &State, now: Time) -> MirrorView {
        let (health, standing) = (&self.health, state.published.standing);
        let up_to_date = standing.up_to_date.filter(|_| standing.is_complete);
        let age_ms = up_to_date.map(|time| clamped(time.age_ms(now)));
        let is_failing = health.outage.is_some();
        let is_late = age_ms > Some(self.options.every_ms.saturating_add(AGE_MS_MAX));
        let (outage_ms, recovery_ms) = health.last_outage_ms.unzip();
        MirrorView {
            health: match () {
                () if !standing.is_complete || health.is_in_circle => HealthGrade::Failed,
                () if is_failing || is_late => HealthGrade::Degraded,
                () => HealthGrade::Healthy,
            },
            link: match () {
                () if is_failing => MirrorLink::Disconnected,
                () if self.asks > 0 => MirrorLink::Degraded,
                () => MirrorLink::Connected,
            },
            address: self
                .options
                .addresses
                .get(self.asks)
                .cloned()
                .unwrap_or_default(),
            path: self.path.to_string(),
            last_error: health.last_error.clone(),
            revision: self.since.map(|revision| clamped(revision.number)),
            age_ms,
            lag_ms: health.lag_ms.map(clamped),
            answers: health.answers,
            full_copies: health.full_copies,
            rows: health.rows,
            outages: health.outages,
            outage_ms,
            recovery_ms,
        }
    }
}
