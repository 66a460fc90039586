//! Runs the rules. They process one input at a time, and the conclusions from each input become the store's next
//! revision.

use dhlrs_bag::{SubscriberId, Text};
use dhlrs_clock::Time;
use dhlrs_rules::{Changes, Step};
use dhlrs_store_core::edits::cause::mark_answered;
use dhlrs_store_core::kinds::concluded::Concluded;
use dhlrs_store_core::port::{Output, Outputs, Revised};
use dhlrs_store_core::state::State;

use crate::migrate::rule_id_with_role;
use crate::nodes::{self, Difference};
use crate::rule_store::{Happened, RuleContext, RuleStore};
use crate::sources::{Advance, Cut, Seen};
use crate::{facts, own_facts, restores};

impl RuleStore {
    /// Adopts the state that was read from the log after a failed write. Keeps the revisions of the sources that
    /// follow the logged progress, because the sources do not deliver them again.
    pub fn take_up_log(&mut self, read: &mut Self) {
        if let Some(logged) = &read.progress {
            read.sources = std::mem::take(&mut self.sources).rewound(logged);
            read.history = std::mem::take(&mut self.history);
        }
        std::mem::swap(self, read);
    }

    /// Limits the revisions that wait while the store is fenced.
    pub fn trim_sources(&mut self) {
        self.sources.trim();
    }

    /// Restarts the rules when the store has opened: the rule text is loaded, and all trees are read again.
    pub fn opened(&mut self, cx: &RuleContext<'_>) {
        let rule_config = cx.setup.rule_config.as_ref();
        *self = Self {
            node: Some(cx.state.config.node.clone()),
            functions: rule_config
                .map(|rule_config| rule_config.functions.clone())
                .unwrap_or_default(),
            progress: self.progress.take(),
            sources: std::mem::take(&mut self.sources),
            history: std::mem::take(&mut self.history),
            ..Self::new(std::mem::take(&mut self.options))
        };
    }

    /// Processes the next input, and logs the progress. Returns the resulting edits, which the caller executes. `None`:
    /// there is nothing left to do, the open commit group is full, or a long revision pauses.
    pub fn conclude(
        &mut self,
        cx: &mut RuleContext<'_>,
        now: Time,
        out: &mut Outputs,
    ) -> Option<Concluded> {
        let commit_groups = &cx.state.commit_groups;
        self.sources.forget_steps(if commit_groups.is_idle() {
            u64::MAX
        } else {
            commit_groups.released()
        });
        let has_room = !commit_groups.is_full();
        let Some(concluded) = has_room.then(|| self.go_on(cx, now, out)).flatten() else {
            self.begin_calls(cx.state, now, out);
            return None;
        };
        if concluded.has_read || !concluded.edits.is_empty() {
            self.log_progress(cx, !concluded.edits.is_empty());
        }
        Some(concluded)
    }

    /// Records whether the store itself is writing, and the sequence number of the open commit group.
    pub fn set_concluding(&mut self, concludes: bool, commit_group: u64) {
        self.concludes = concludes;
        self.commit_group = commit_group;
    }

    /// Processes the next input. `None`: there is nothing left to do.
    fn go_on(
        &mut self,
        cx: &mut RuleContext<'_>,
        now: Time,
        out: &mut Outputs,
    ) -> Option<Concluded> {
        self.is_woken = false;
        let room_bytes = self.room_bytes(cx.state);
        if let Some(reasoner) = &mut self.reasoner {
            reasoner.set_room(room_bytes);
        }
        if std::mem::take(&mut self.is_new) {
            return Some(self.begin(cx, out));
        }
        if let Some(concluded) = self.follow_lead(cx, now, out) {
            return Some(concluded);
        }
        let mut concluded = self.evaluate(cx, now, out)?;
        if std::mem::take(&mut self.is_analysis_stale) {
            concluded.warnings.extend(self.analyse(cx));
        }
        if let Some(reasoner) = &mut self.reasoner {
            let lost = reasoner.take_lost_writes().into_iter();
            let lost = lost.filter_map(|(store, rule)| own_facts::lost_write(&store, &rule));
            concluded.edits.extend(lost);
        }
        if let Some(leading) = &mut self.leading {
            leading.keep(&concluded.edits, &self.own);
            if concluded.has_read
                && self.own.are_written
                && let Some(seen) = self.sources.get(&leading.store)
            {
                leading.keep_progress(seen.revision);
            }
        }
        Some(concluded)
    }

    fn evaluate(
        &mut self,
        cx: &mut RuleContext<'_>,
        now: Time,
        out: &mut Outputs,
    ) -> Option<Concluded> {
        self.allow_reactions(self.ages.stale(now));
        if !self.own.unseen.is_empty() {
            return Some(self.write_own_facts(cx.state));
        }
        if let Some(concluded) = self.follow_jump(cx.state, now) {
            return Some(concluded);
        }
        if self
            .reasoner
            .as_ref()
            .is_some_and(|reasoner| reasoner.has_own_writes())
        {
            self.is_woken = self.own.pauses();
            return (!self.is_woken).then(|| self.write_own_facts(cx.state));
        }
        if let Some(happened) = self.inbox.pop_front() {
            return Some(self.take_up(cx.state, now, happened, out));
        }
        if self.awaits_own_write() {
            return None;
        }
        // The first step runs before the revisions that the previous process missed. A later rule set is activated
        // after all revisions.
        if !self.has_begun() {
            if let Some(concluded) = self.take_on(cx, now, out) {
                return Some(concluded);
            }
            if self.resumes
                && self
                    .wanted
                    .iter()
                    .any(|store| self.awaits(cx.readers, store))
            {
                return None;
            }
        }
        if let Some(cut) = self.sources.next_cut(now) {
            // Evaluate time conditions in a separate step first. Otherwise their conclusions would inherit this
            // change's cause, and the rules that read those conclusions would wrongly detect a loop. Own facts would miss a delay
            // that has ended before this change.
            let by_clock = (self.own.are_written || self.sources.has_cause(&cut))
                .then(|| self.follow_clock(cx.state, now))
                .flatten();
            return Some(by_clock.unwrap_or_else(|| self.follow_sources(cx, now, cut)));
        }
        if let Some(concluded) = self.take_on(cx, now, out) {
            return Some(concluded);
        }
        let too_old = self.ages.newly_too_old(now).into_iter();
        let stalled = self.sources.new_problem(now);
        out.extend(
            too_old
                .filter(|_| self.reacts())
                .chain(stalled)
                .map(Output::Warning),
        );
        if self.has_history && self.has_caught_up() {
            let step = self
                .reasoner
                .as_mut()?
                .caught_up(self.sources.advance_time(now));
            self.has_history = false;
            return Some(self.concluded(cx.state, step));
        }
        self.end_doubt(cx.state, now)
            .or_else(|| self.follow_clock(cx.state, now))
            .or_else(|| self.retry_stopped(cx, now, out))
            .or_else(|| self.react(cx.state, now, out))
    }

    /// Continues the current revision, with the own facts that others have changed.
    fn write_own_facts(&mut self, state: &State) -> Concluded {
        let unseen = std::mem::take(&mut self.own.unseen);
        let step = self
            .reasoner
            .as_mut()
            .map(|reasoner| reasoner.step(self.sources.time(), unseen));
        self.concluded(state, step.unwrap_or_default())
    }

    fn take_up(
        &mut self,
        state: &State,
        now: Time,
        happened: Happened,
        out: &mut Outputs,
    ) -> Concluded {
        if let Happened::Settled(outgoing, outcome) = &happened {
            self.note_call_time(now, *outgoing, outcome);
        }
        let step = match (happened, &mut self.reasoner) {
            (Happened::Text(rules, skips), _) => {
                (self.file_problem, self.resumes) = (None, false);
                return self.load(*rules, skips, out);
            }
            (_, None) | (Happened::Removed(_), _) => Step::default(),
            (Happened::Settled(outgoing, outcome), Some(reasoner)) => {
                match self.under_way.remove(&outgoing) {
                    Some(reaction) => {
                        reasoner.settle(self.sources.advance_time(now), &reaction, outcome)
                    }
                    None => Step::default(),
                }
            }
            (Happened::Forgotten(keys), Some(reasoner)) => {
                let time = self.sources.advance_time(now);
                nodes::merged(keys.into_iter().map(|key| reasoner.forget(time, key)))
            }
            (Happened::Resumed(rule), Some(reasoner)) => {
                self.is_analysis_stale = true;
                reasoner
                    .resume(self.sources.advance_time(now), &rule)
                    .unwrap_or_default()
            }
        };
        self.concluded(state, step)
    }

    /// Runs a step if the result of a condition that uses `now` has changed.
    fn follow_clock(&mut self, state: &State, now: Time) -> Option<Concluded> {
        let reasoner = self.reasoner.as_mut()?;
        let (due, time) = (reasoner.next_step()?, self.sources.advance_time(now));
        if due > time || self.stepped.replace(time) == Some(time) {
            return None;
        }
        let step = reasoner.step(time, Changes::new());
        Some(Concluded {
            reason: Some("clock".to_owned()),
            ..self.concluded(state, step)
        })
    }

    /// Processes all changes up to a cut in one step.
    fn follow_sources(&mut self, cx: &RuleContext<'_>, now: Time, cut: Cut) -> Concluded {
        let advances = self.sources.take(now, cut);
        // A mirror's new age takes effect only after the step, because the changes made during an outage are not fresh.
        let mut stale = self.ages.stale(now);
        let mut has_other_lineage = false;
        for Advance { store, before, .. } in &advances {
            let seen = self.sources.get(store);
            self.ages.note(store, seen.and_then(|seen| seen.up_to_date));
            let [old, new] = [before.as_ref(), seen]
                .map(|seen| seen.and_then(Seen::basis).map(|basis| &basis.lineage));
            has_other_lineage |= old != new;
        }
        let is_partial = !self.absent.is_empty();
        if self.has_begun()
            && is_partial
            && (has_other_lineage || self.absent != self.absent_among(&self.wanted))
        {
            self.begin_anew();
        }
        let warnings = if has_other_lineage {
            self.analyse(cx)
        } else {
            Vec::new()
        };
        stale.extend(self.ages.stale(now));
        self.allow_reactions(stale);
        let mut concluded = self.step_by(cx.state, &advances).unwrap_or_default();
        concluded.warnings.extend(warnings);
        if self.progress.is_some() && self.has_begun() {
            self.sources.keep(advances, cx.state.commit_groups.number());
        }
        concluded
    }

    /// Runs one step for these source advances. Returns `None` if the rules have not started.
    fn step_by(&mut self, state: &State, advances: &[Advance]) -> Option<Concluded> {
        if !self.has_begun() {
            return None;
        }
        let (mut changes, mut source, mut cause) = (Changes::new(), None, Vec::new());
        let mut missed = Vec::new();
        let writes_own = self.own.are_written && self.reacts();
        for Advance {
            store,
            before,
            revised,
        } in advances
        {
            let seen = self.sources.get(store)?;
            let before = before
                .as_ref()
                .filter(|before| before.revision < seen.revision);
            let (Some(before), Some(facts)) = (before, self.facts.get(store)) else {
                continue;
            };
            let known = changes.len();
            let has_all = facts::between(facts, [before, seen], revised, &mut changes);
            if !has_all && writes_own && seen.up_to_date.is_none() && seen.basis().is_none() {
                missed.extend(own_facts::missed(store.as_str(), seen.revision));
            }
            if has_all
                && changes.len() > known
                && let Some(leading) = &mut self.leading
                && let Some(strong) = self.sources.get(&leading.store)
            {
                leading.facts_changed_at = strong.revision;
            }
            changes = changes.and(store.as_str(), seen.revision);
            if self
                .history
                .get(store)
                .is_some_and(|history| seen.revision <= history.revision)
            {
                changes = changes.catching_up();
                self.has_history = true;
            }
            if known == 0 {
                source = Some((store, seen.revision));
                // A group of revisions with different causes is not a loop.
                let mut causes = revised.iter().map(|revised| &revised.changes.meta.cause);
                cause = causes
                    .next()
                    .filter(|first| causes.all(|other| other == *first))
                    .cloned()
                    .unwrap_or_default();
            }
        }
        // The advances include the stores that these rules read only through other rules.
        let is_restore = advances
            .iter()
            .flat_map(|advance| &advance.revised)
            .any(Revised::is_restore);
        if is_restore {
            changes = changes.restoring();
        }
        mark_answered(&mut cause);
        let causes: Vec<Text> = cause.iter().map(|id| self.name_of(id)).collect();
        let changes = changes.caused_by(causes.iter().map(Text::as_str));
        let has_facts = !changes.is_empty();
        // The progress of a leader is itself a revision of its source.
        let has_read = has_facts || writes_own && self.leading.is_none() && source.is_some();
        let step = self.reasoner.as_mut()?.step(self.sources.time(), changes);
        if self.reasoner.as_mut()?.take_lost_own_writes() {
            missed.extend(
                source.and_then(|(store, revision)| own_facts::missed(store.as_str(), revision)),
            );
        }
        let mut reason = source
            .filter(|_| !step.is_empty())
            .map(|(store, revision)| format!("{store}@{revision}"));
        let mut concluded = self.concluded(state, step);
        concluded.edits.extend(missed);
        self.fact_steps += u64::from(has_facts);
        // The fields of the first fact may arrive one by one, and the check reads all facts.
        if has_facts && self.fact_steps >= 16 && self.fact_steps.is_power_of_two() {
            concluded.warnings.extend(self.new_fact_warnings());
        }
        if is_restore {
            restores::mark_records(&mut concluded.edits);
            // Mirrors and forwards of the conclusions pass the restore on.
            reason = Some(dhlrs_wire::RESTORED_WITHOUT_REACTIONS.to_owned());
        }
        Some(Concluded {
            reason,
            cause,
            has_read,
            ..concluded
        })
    }

    /// Returns the edits and warnings of a step.
    pub(crate) fn concluded(&mut self, state: &State, step: Step) -> Concluded {
        if step.is_empty() {
            return Concluded::default();
        }
        self.is_analysis_stale |= !step.halted.is_empty();
        let tree = state.head.bag.snapshot();
        let mut difference = Difference::new(&tree);
        let warnings = nodes::warnings(&step);
        let logs = step.logs.iter().map(ToString::to_string).collect();
        difference.step(step);
        let mut edits = difference.edits();
        self.own.put_state_first(&mut edits);
        Concluded {
            edits,
            logs,
            warnings,
            ..Concluded::default()
        }
    }

    /// Returns the name under which rules see a cause: the rule's name, or the formatted id if the subscriber is not
    /// one of these rules.
    fn name_of(&self, cause: &SubscriberId) -> Text {
        let rule = self.rules.get(&rule_id_with_role(*cause)).cloned();
        rule.unwrap_or_else(|| Text::from(cause.to_string()))
    }
}
