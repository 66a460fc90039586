//! Begins, ends and drives all forwards of a store.

use dhlrs_clock::Time;
use dhlrs_store_core::config::outlets::ForwardMode;
use dhlrs_store_core::durable::cursor::ForwardId;
use dhlrs_store_core::durable::gap::{GapCause, Gaps, Goal};
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::request::OutgoingId;
use dhlrs_store_core::state::State;
use dhlrs_wire::Answer;

use crate::forward::content::MatchingPaths;
use crate::forward::sender::Sending;
use crate::forward::{Duty, Forwards};

pub(super) const UNSAVED_OUTLET: &str = "the store has a forward or publication that this start omits, and that the data directory has \
     not saved. To keep its backlog, restart with that option now: the next checkpoint drops it";

/// The parts of a store that forwards and publications work with.
#[derive(Debug)]
pub struct Forwarding<'a> {
    pub state: &'a mut State,
    pub forwards: &'a mut Forwards,
}

impl Forwarding<'_> {
    /// Resumes the forwards when the store has opened. New forwards start at the current revision.
    pub fn begin_forwards(&mut self, now: Time, first_time: bool, out: &mut Outputs) {
        self.forwards.has_history = true;
        self.forwards.follow_spellings(&self.state.head, false);
        self.end_or_spare(out);
        self.begin_publications(first_time);
        out.extend(super::reported_gaps::decoding_warnings(&self.state.head).map(Output::Warning));
        let is_restored =
            first_time && self.state.config.restored && self.forwards.setting.reports_gaps;
        for running in &mut self.forwards.list {
            running.take_up(now, self.state, first_time);
            if is_restored && self.state.head.forwards.contains_key(&running.outlet.id) {
                running.outlet.open_gap(GapCause::RestoredSource);
            }
        }
        for own in self
            .forwards
            .publishing
            .iter_mut()
            .filter(|own| is_restored && own.keeps_history)
        {
            own.outlet.open_gap(GapCause::RestoredSource);
        }
        self.begin_new_forwards();
        self.pump_forwards(out);
    }

    /// Creates a cursor at the current revision for each forward that has no cursor.
    pub fn begin_new_forwards(&mut self) {
        self.log_spellings();
        for running in &mut self.forwards.list {
            let forward = running.outlet.id;
            if self.state.head.forwards.contains_key(&forward) {
                continue;
            }
            let revision = self.state.head.revision;
            self.state
                .log_and_replay(Record::ForwardBegan { forward, revision });
            let has_run = running.outlet.gaps_in(&self.state.head).source.is_some();
            let goal = self.forwards.setting.reports_gaps.then_some(Goal::Check);
            running.outlet.gaps = Gaps {
                goal,
                ..Gaps::default()
            };
            let mut present =
                MatchingPaths::new(&running.forward.pattern, self.state.head.bag.snapshot());
            let copies = goal.is_some()
                && running.outlet.mode != ForwardMode::Exact
                && !running.outlet.starts_now
                && present.any(|path| !path.is_root());
            if has_run {
                running.outlet.open_gap(GapCause::Interrupted);
            }
            if copies {
                running.outlet.begin_first_copy(&self.state.head);
            }
            running.outlet.log_gaps(self.state);
        }
    }

    fn end_or_spare(&mut self, out: &mut Outputs) {
        let has_unknown = !self.unknown_forwards().is_empty() || !self.unknown_topics().is_empty();
        self.forwards.spooling.spares_orphans &= has_unknown;
        if self.forwards.spooling.spares_orphans {
            return out.push(Output::Warning(UNSAVED_OUTLET.to_owned()));
        }
        self.end_publications();
        self.end_forwards(out);
    }

    fn unknown_forwards(&self) -> Vec<ForwardId> {
        let logged = self.state.head.forwards.keys().copied();
        logged
            .filter(|id| self.forwards.outlets().all(|outlet| outlet.id != *id))
            .collect()
    }

    /// Forgets the cursors of forwards that are no longer configured. Such a forward gets no further changes, so it
    /// could resume only with a gap.
    pub fn end_forwards(&mut self, out: &mut Outputs) {
        let ended = self.unknown_forwards();
        if ended.is_empty() {
            return;
        }
        out.push(Output::Warning(format!(
            "{} of this store's forwards are no longer configured: their unsent changes are dropped, and a forward \
             that is configured again starts afresh",
            ended.len()
        )));
        for forward in ended {
            self.state.log_and_replay(Record::ForwardEnded { forward });
        }
    }

    /// Whether a checkpoint would end a forward or publication that is no longer configured.
    pub fn has_spared(&self) -> bool {
        self.forwards.spooling.spares_orphans
            && !(self.unknown_forwards().is_empty() && self.unknown_topics().is_empty())
    }

    /// Removes the forwards and publications that were kept at start-up although they are no longer configured. Call it
    /// before a checkpoint, because their backlogs would be incomplete after the checkpoint.
    pub fn end_spared(&mut self, out: &mut Outputs) {
        if std::mem::take(&mut self.forwards.spooling.spares_orphans) {
            self.end_publications();
            self.end_forwards(out);
        }
    }

    /// Keeps all backlogs within their size limits, and sends all messages that can be sent now.
    pub fn pump_forwards(&mut self, out: &mut Outputs) {
        self.forwards.is_due = false;
        if !self.state.is_open() || self.forwards.setting.duty == Duty::StandsBy {
            return;
        }
        for place in 0..self.forwards.list.len() {
            if let Some(mut sending) = self.sending(place, out) {
                sending.pump();
            }
        }
        for publishing in &mut self.forwards.publishing {
            publishing.keep_within_bound(self.state);
        }
        for outlet in self.forwards.outlets_mut() {
            outlet.release_synced(self.state);
            outlet.log_gaps(self.state);
            outlet.warn_of_size();
        }
    }

    pub(super) fn sending<'a>(
        &'a mut self,
        place: usize,
        out: &'a mut Outputs,
    ) -> Option<Sending<'a>> {
        Some(Sending {
            now: self.forwards.now,
            setting: self.forwards.setting,
            state: self.state,
            place,
            running: self.forwards.list.get_mut(place)?,
            outgoing_requests: &mut self.forwards.outgoing_requests,
            out,
        })
    }

    pub fn outgoing_answered(&mut self, id: OutgoingId, result: Answer, out: &mut Outputs) {
        if let Some((place, outgoing)) = self.forwards.outgoing_requests.remove(&id)
            && let Some(mut sending) = self.sending(place, out)
        {
            sending.answered(id, outgoing, result);
        }
        self.pump_forwards(out);
    }

    pub fn forwards_tick(&mut self, now: Time, out: &mut Outputs) {
        if !self.state.is_open() {
            return;
        }
        for publishing in &mut self.forwards.publishing {
            publishing.tick(now, self.state);
        }
        for running in &mut self.forwards.list {
            running
                .retry_at_ms
                .take_if(|at_ms| *at_ms <= now.monotonic_ms);
            running.mending.tick(now.monotonic_ms);
            running.notices.tick(now.monotonic_ms);
            if running
                .log_at_ms
                .is_some_and(|at_ms| at_ms <= now.monotonic_ms)
            {
                running.log_cursor(self.state);
            }
        }
        self.pump_forwards(out);
    }
}
