//! The problems of a rule store, and its view `status`.

use std::collections::BTreeMap;

use dhlrs_bag::BagNode;
use dhlrs_clock::Time;
use dhlrs_path::{Path, StoreName};
use dhlrs_rules::{Halted, Reasoner};
use dhlrs_store_core::kinds::answer_trees::clamped;
use dhlrs_store_core::state::State;
use dhlrs_wire::status_view::{
    FunctionView, HealthGrade, MismatchView, RuleState, RuleView, RulesView,
};
use dhlrs_wire::{Problem, ProblemKind};

use crate::facts::Facts;
use crate::nodes;
use crate::rule_store::RuleStore;

impl RuleStore {
    pub fn problems(&self, state: &State, now: Time) -> Vec<Problem> {
        let stopped = |message| Problem::new(ProblemKind::RuleStopped, message);
        let Some(reasoner) = self.whole_reasoner() else {
            return vec![stopped(self.why_no_rule_runs())];
        };
        let degraded = self.degradations(state, now, reasoner).into_iter();
        let degraded = degraded.map(|message| Problem::new(ProblemKind::RulesDegraded, message));
        reasoner
            .halted()
            .iter()
            .map(nodes::described)
            .map(stopped)
            .chain(degraded)
            .collect()
    }

    pub fn view(&self, state: &State, now: Time, reasoner: &Reasoner) -> RulesView {
        let halted = reasoner.halted();
        let rules = reasoner
            .rules()
            .names()
            .map(|rule| (rule.to_owned(), rule_view(reasoner, rule, &halted)));
        let mut rules: Vec<_> = rules.collect();
        if let Some(records) = self.leaders_records() {
            rules
                .iter_mut()
                .for_each(|(rule, view)| show_records(records, rule, view));
        }
        let problems = self.degradations(state, now, reasoner);
        let reacts_at = self.reacts_elsewhere();
        let misfits = reasoner.misfits().into_iter().map(|mismatch| MismatchView {
            place: mismatch.place.to_string(),
            count: mismatch.count,
            example: mismatch.example.to_string(),
        });
        let sources = self
            .wanted
            .iter()
            .filter_map(|store| Some((store.to_string(), self.sources.get(store)?.revision)));
        let ages = self
            .ages
            .all_ms(now)
            .map(|(store, age_ms)| (store.to_string(), clamped(age_ms)));
        RulesView {
            health: match halted.len() {
                0 if problems.is_empty() => HealthGrade::Healthy,
                1.. if rules
                    .iter()
                    .all(|(_, rule)| rule.state == RuleState::Stopped) =>
                {
                    HealthGrade::Failed
                }
                _ => HealthGrade::Degraded,
            },
            reacts: self.reacts(),
            node: reacts_at.as_ref().map(|_| state.config.node.to_string()),
            reacts_at,
            problems,
            warnings: [
                self.warnings.clone(),
                reasoner.fact_warnings(),
                reasoner.pattern_warnings(),
            ]
            .concat(),
            catching_up: self.is_catching_up(),
            faults: reasoner.faults(),
            misfits: misfits
                .chain(self.facts.values().flatten().flat_map(Facts::mismatches))
                .collect(),
            sources: sources.collect(),
            ages: ages.collect(),
            functions: self.function_views(),
            rules,
        }
    }

    fn function_views(&self) -> Vec<(String, FunctionView)> {
        let mut views = BTreeMap::<String, FunctionView>::new();
        for (function, times) in &self.call_times {
            let view = FunctionView {
                calls: times.calls,
                failures: times.failures,
                last_ms: times.last_ms,
                max_ms: times.max_ms,
                total_ms: times.total_ms,
                workers: None,
            };
            views.insert(function.clone(), view);
        }
        for (function, count) in &self.workers {
            views.entry(function.clone()).or_default().workers = Some(*count as u64);
        }
        views.into_iter().collect()
    }

    /// Returns the reason why the store has no reasoner that runs the complete rule set.
    pub(crate) fn why_no_rule_runs(&self) -> String {
        let unseen = self.absent_among(&self.wanted);
        let unseen: Vec<&str> = unseen.iter().map(StoreName::as_str).collect();
        match unseen.as_slice() {
            [] => "no rule runs: the text in `rules` has an error, which the process has logged"
                .to_owned(),
            _ if self.has_begun() && self.may_react() => format!(
                "the rules wait for the stores that they read: {}; rules that do not depend on them keep running",
                unseen.join(", ")
            ),
            _ => format!(
                "the rules wait for the stores that they read: {}",
                unseen.join(", ")
            ),
        }
    }

    /// Returns the reasons for the status `degraded`, other than rules whose reactions are suspended.
    fn degradations(&self, state: &State, now: Time, reasoner: &Reasoner) -> Vec<String> {
        let mut problems = self.problems.clone();
        problems.extend(self.lacking_workers());
        for (function, (calls, why)) in reasoner.failing() {
            problems.push(format!(
                "function {function} fails, and {calls} of its calls will be retried: {why}"
            ));
        }
        let tree = state.head.bag.snapshot();
        if let failed @ 1.. = nodes::count(tree.root(), nodes::FAILED) {
            problems.push(format!(
                "`failed` has {failed} reactions that will not be retried: inspect them, then remove `failed.RULE`"
            ));
        }
        if let pending @ 1.. = nodes::count(tree.root(), nodes::PENDING)
            && !self.reacts()
        {
            problems.push(format!(
                "`pending` has {pending} calls, and this node no longer reacts: let it react, or remove `pending.RULE`"
            ));
        }
        if let Some(failed @ 1..) = self
            .leaders_records()
            .map(|records| nodes::count(records, nodes::FAILED))
        {
            problems.push(format!(
                "the leader has stopped retrying {failed} reactions: inspect them at the leader, then remove `failed.RULE`"
            ));
        }
        let store = &state.config.name;
        let records = self.leaders_records().unwrap_or(tree.root());
        for rule in records
            .child(nodes::OLD)
            .iter()
            .flat_map(BagNode::children)
            .filter(|rule| !rule.is_empty())
        {
            let name = rule.label();
            let path = Path::from_labels([nodes::OLD, name.as_str()]).unwrap_or_default();
            problems.push(format!(
                "rule {name} has not reacted to {} matches that existed before it began to react here. To react to them, run \
                 `dhlrs rm '//{store}/{path}'`; to skip them, load the same text with `dhlrs rules load --skip`",
                rule.stored_len()
            ));
        }
        for source in records
            .child(nodes::MISSED)
            .iter()
            .flat_map(BagNode::children)
        {
            problems.push(format!(
                "the rules have missed {} of {}, so the facts that they have stored may be wrong. Check those \
                 facts, then clear this problem with `dhlrs rm //{store}/missed`",
                source.stored_value().cloned().unwrap_or_default(),
                source.label()
            ));
        }
        for rule in reasoner.waiting_for_room() {
            let why = reasoner.status(rule).and_then(|status| status.last_error);
            problems.push(format!(
                "a write of rule {rule} waits for room: {}",
                why.unwrap_or_default()
            ));
        }
        for rule in reasoner.slowed() {
            let due = reasoner.status(rule).map_or(0, |status| status.due);
            problems.push(format!(
                "rule {rule} has reached its rate limit (pace=N), and {due} of its reactions are waiting"
            ));
        }
        problems.extend(self.refused_text.clone());
        problems.extend(self.sources.problem());
        problems.extend(self.ages.too_old(now).chain(self.lead_problem()));
        problems
    }
}

/// Shows the leader's calls in the status of a member that makes no calls itself.
fn show_records(records: BagNode<'_>, rule: &str, view: &mut RuleView) {
    let [pending, failed] =
        [nodes::PENDING, nodes::FAILED].map(|state| records.child(state)?.child(rule));
    view.pending = pending.map(|calls| calls.stored_len()).or(view.pending);
    if let Some(failed) = failed {
        view.failed = Some(failed.stored_len());
        view.last_error = failed
            .children()
            .last()
            .and_then(|record| Some(record.stored_value()?.to_string()));
    }
}

fn rule_view(reasoner: &Reasoner, rule: &str, halted: &[Halted]) -> RuleView {
    let status = reasoner.status(rule);
    let status = status.as_ref();
    let halted = halted.iter().find(|halted| halted.rule == rule);
    RuleView {
        matches: status.map(|status| status.matches),
        due: status.map(|status| status.due),
        pending: status.map(|status| status.pending),
        failed: status.map(|status| status.failed),
        loops_cut: status.map(|status| status.loops_cut),
        dropped_writes: status
            .map(|status| status.dropped_writes)
            .filter(|count| *count > 0),
        missed_calls: status
            .map(|status| status.missed_calls)
            .filter(|count| *count > 0),
        last_error: status
            .and_then(|status| status.last_error.as_ref())
            .map(ToString::to_string),
        state: halted.map_or(RuleState::Runs, |halted| nodes::state(&halted.why)),
        reason: halted.map(|halted| nodes::reason(&halted.why)),
    }
}
