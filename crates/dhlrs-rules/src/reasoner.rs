//! Conclusions and reactions of rules, kept up to date as facts change.

mod clock;
mod fact_times;
mod own_facts;
mod propagation;
mod reactions;
mod repeats;
mod standalone;
mod text;
mod type_mismatches;
mod why;
mod why_not;

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Text, Timestamp, Value};
use dhlrs_expr::{MismatchKind, convert, flat};

pub use standalone::{FactId, InsertError, Run, RunEnd};

use crate::{
    Changes, FactType, Fields, Functions, Halted, Options, Rules, RulesError, Step,
    agenda::Agenda,
    changes::Change,
    label::{label, path},
    network::{Network, Planned},
    rules::Then,
};

/// A rule set, the facts that it reads, and everything derived from them.
#[derive(Debug)]
pub struct Reasoner {
    rules: Rules,
    options: Options,
    /// The index of each fact type, keyed by name.
    types: BTreeMap<Text, usize>,
    /// The actions of each rule, bound to the tables of its facts.
    actions: Vec<Then>,
    planned: Planned,
    network: Network,
    agenda: Agenda,
    /// The last revision of each store that has been evaluated.
    revisions: BTreeMap<Text, u64>,
    /// The facts that the program inserted or removed since the last run.
    pending: Vec<Change>,
    /// The number of keyless facts that a program or a rule has added.
    inserted: u64,
    /// Numbers the changes of facts, to identify the newest.
    stamp: u64,
    /// The device clock of each fact that has had a valid time, keyed by type name and id.
    clocks: BTreeMap<(Text, Text), fact_times::DeviceClock>,
    /// The time in the `Clock` fact. `None`: there is no such fact.
    minute: Option<Timestamp>,
    /// The number of changed conclusions and records at which a step leaves further own writes to the next step.
    step_changes_max: usize,
    /// Whether a rule is stopped with [`HaltReason::Memory`](crate::HaltReason::Memory).
    lacks_memory: bool,
}

/// Changed conclusions, keyed by path, with their fields before and after the step.
type Changed = BTreeMap<Text, (Option<Fields>, Option<Fields>)>;

impl Reasoner {
    /// Creates a reasoner for a rule set, without any facts.
    ///
    /// # Errors
    ///
    /// When the rules call functions that are neither built in nor in `functions`.
    pub fn new(rules: Rules, functions: Functions) -> Result<Self, RulesError> {
        Self::with_options(rules, functions, Options::default())
    }

    /// Like [`new`](Self::new), but with explicit options.
    ///
    /// # Errors
    ///
    /// As for [`new`](Self::new).
    pub fn with_options(
        rules: Rules,
        functions: Functions,
        options: Options,
    ) -> Result<Self, RulesError> {
        rules.check_functions(&functions)?;
        let mut reasoner = Self {
            types: BTreeMap::new(),
            actions: Vec::new(),
            planned: Planned::default(),
            network: Network::new(functions, options.matches_max),
            agenda: Agenda::default(),
            revisions: BTreeMap::new(),
            pending: Vec::new(),
            inserted: 0,
            stamp: 0,
            clocks: BTreeMap::new(),
            minute: None,
            step_changes_max: usize::MAX,
            lacks_memory: false,
            rules,
            options,
        };
        let planned = reasoner
            .network
            .plan(&reasoner.rules, reasoner.options.store_id);
        reasoner.take_on(planned);
        Ok(reasoner)
    }

    /// Returns the current rule set.
    pub const fn rules(&self) -> &Rules {
        &self.rules
    }

    /// Evaluates changed facts as one atomic batch at the time `now`. Time never goes back: an earlier `now` is treated
    /// as the latest time seen. If the clock was set, call [`shift_clock`](Self::shift_clock) first.
    ///
    /// Changes are ignored if their type is undeclared, or is produced by rules.
    pub fn step(&mut self, now: Timestamp, changes: Changes) -> Step {
        self.agenda.is_history |= changes.is_history;
        let has_cause = changes.is_restore || !changes.causes.is_empty();
        let mut changed = self.advance_before(now, has_cause);
        let logs = self.advance_fact_times(&changes, &mut changed);
        self.agenda.is_restore |= changes.is_restore;
        self.agenda.is_deliberate |= changes
            .causes
            .iter()
            .any(|cause| self.agenda.has_rule(cause));
        for (store, revision) in changes.revisions {
            self.agenda.seen(&store, revision);
            self.revisions.insert(store, revision);
        }
        self.apply(&changes.list);
        let mut step = self.finish(changed, &changes.causes);
        step.logs.splice(..0, logs);
        step
    }

    /// Evaluates the same rules from scratch over a different set of facts, without reactions. Returns `None` if the
    /// work exceeds `work_max`. Each partial match and each compared pair of facts counts as 1 unit of work.
    #[doc(hidden)]
    pub fn evaluate_apart(&self, now: Timestamp, facts: Changes, work_max: u64) -> Option<Step> {
        let mut rules = self.rules.clone();
        rules
            .rules
            .retain(|rule| matches!(rule.then, Then::Emit(_)));
        let mut apart = Self::new(rules, self.network.functions.clone()).ok()?;
        apart.network.limit_work(work_max);
        let step = apart.step(now, facts);
        (step.halted.is_empty() && !apart.network.is_over_limit()).then_some(step)
    }

    /// Returns the next time at which a test with `now` changes its result or a waiting match becomes due. `None`: no
    /// timer is pending. Call [`step`](Self::step) and [`next`](Self::next) at that time. Calling them earlier is
    /// harmless.
    pub fn next_wake(&self) -> Option<Timestamp> {
        let agenda = self.agenda.next_wake(self.network.now);
        self.next_alarm().into_iter().chain(agenda).min()
    }

    /// Returns the next time at which a test with `now` changes its result, or own facts may be written. A caller
    /// that executes no reactions can use this instead of [`next_wake`](Self::next_wake).
    pub fn next_step(&self) -> Option<Timestamp> {
        self.next_alarm()
    }

    /// Returns the types whose conclusions are frozen. A type is frozen when a rule that derives it exceeds a resource
    /// limit.
    pub fn frozen_types(&self) -> BTreeSet<&str> {
        let rules = self.rules.rules.iter().zip(&self.planned.rules);
        let stopped = rules.filter(|(_, planned)| planned.stopped.is_some());
        let rows = stopped.flat_map(|(rule, _)| match &rule.then {
            Then::Emit(rows) => rows.as_slice(),
            Then::React(_) => &[],
        });
        rows.map(|row| self.rules.types[row.fact].name.as_str())
            .collect()
    }

    /// The paths of all conclusions.
    pub fn conclusions(&self) -> impl Iterator<Item = Text> {
        let types = self.rules.types.iter().zip(&self.planned.types);
        let made = types.filter(|(_, node)| self.network.made_type(**node).is_some());
        made.flat_map(|(fact, node)| {
            let table = &self.network.tables[self.network.table_of(*node) as usize];
            let slots = table.present();
            slots.map(|slot| path(fact, &label(fact, table.values(slot))))
        })
    }

    /// Returns how many values were replaced by Null because of a failed field conversion, an overflow or a division by
    /// zero. A value may be counted several times.
    pub fn faults(&self) -> u64 {
        self.network.faults.nulls.get()
    }

    /// Estimates the memory of all facts and matches. O(types and groupings).
    #[doc(hidden)]
    pub fn memory_bytes(&self) -> u64 {
        self.network.memory_bytes()
    }

    /// Limits what the following steps add to [`memory_bytes`](Self::memory_bytes) and to the tree of the conclusions.
    /// A rule that needs more is stopped.
    #[doc(hidden)]
    pub const fn set_room(&mut self, bytes: u64) {
        self.network.room_bytes = bytes;
    }

    /// Whether a rule is stopped for lack of memory.
    #[doc(hidden)]
    pub const fn lacks_memory(&self) -> bool {
        self.lacks_memory
    }

    /// Whether a pending call has a limited number of attempts.
    #[doc(hidden)]
    #[must_use]
    pub fn counts_tries(&self) -> bool {
        self.agenda.counts_tries()
    }

    /// Returns the rules whose writes wait after [`Outcome::Full`](crate::Outcome::Full).
    #[doc(hidden)]
    pub fn waiting_for_room(&self) -> impl Iterator<Item = &str> {
        self.agenda.waiting_for_room()
    }

    /// Returns the rules that were halted by the rate limit or a resource limit, in source order.
    pub fn halted(&self) -> Vec<Halted> {
        let rules = self.rules.rules.iter().zip(&self.planned.rules);
        let halted = rules.filter_map(|(rule, planned)| {
            let over_rate_limit = || self.agenda.halt_of(&rule.name);
            let why = planned.stopped.or_else(over_rate_limit)?;
            let rule = rule.name.clone();
            Some(Halted { rule, why })
        });
        halted.collect()
    }

    fn apply(&mut self, changes: &[Change]) {
        // If a fact changes several times, the last change wins.
        let mut last = BTreeMap::new();
        for (index, change) in changes.iter().enumerate().filter(|_| changes.len() > 1) {
            last.insert((&change.fact, &change.id), index);
        }
        for (index, change) in changes.iter().enumerate() {
            let is_last = last
                .get(&(&change.fact, &change.id))
                .is_none_or(|last| *last == index);
            let Some(&fact) = self.types.get(&change.fact).filter(|_| is_last) else {
                continue;
            };
            let time = self.note_time(change, fact);
            let FactType { fields, source, .. } = &self.rules.types[fact];
            let mut values = change.values.clone();
            for (index, (value, field)) in values.iter_mut().flatten().zip(fields).enumerate() {
                // Only the fields that calls use may keep a document.
                if source.as_ref().is_some_and(|source| {
                    source.time == Some(index) || source.passes(index) && field.kind.has(value)
                }) {
                    continue;
                }
                *value = convert(std::mem::take(value), field.kind).unwrap_or_else(|| {
                    self.note_type_mismatch(
                        change,
                        (fact, index),
                        MismatchKind::Conversion(field.kind),
                    );
                    Value::Null
                });
            }
            if !self.rules.lookups.is_empty() {
                self.note_lookups(change, fact);
            }
            if let Some(values) = &mut values {
                values.resize(fields.len().max(1), Value::Null);
                if let Some((field, time, for_delays)) = time {
                    values[field] = time.into();
                    values.push(for_delays.into());
                }
            }
            self.stamp += 1;
            self.network
                .set_fact(self.planned.types[fact], &change.id, values, self.stamp);
        }
    }
}

fn fields(fact: &FactType, row: &[Value]) -> Fields {
    let names = fact.fields.iter().map(|field| field.name.clone());
    let values = row
        .iter()
        .map(|value| flat(value).unwrap_or_else(|| value.clone()));
    names.zip(values).collect()
}
