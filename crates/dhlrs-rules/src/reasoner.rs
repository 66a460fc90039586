//! Conclusions and reactions of rules, kept up to date as facts change.

mod alone;
mod clock;
mod following;
mod misfits;
mod reacting;
mod repeats;
mod text;
mod why;
mod why_not;

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Text, Timestamp, Value};

pub use alone::{FactId, InsertError, Run, RunEnd};

use crate::{
    Changes, FactType, Fields, Functions, Halted, Options, Rules, RulesError, Step,
    agenda::Agenda,
    changes::Change,
    label::{label, path},
    misfit::Problem,
    network::{Network, Planned},
    rules::Then,
    value::convert,
};

/// Rules with all facts that they read, and all that follows.
#[derive(Debug)]
pub struct Reasoner {
    rules: Rules,
    options: Options,
    /// Types by name.
    types: BTreeMap<Text, usize>,
    /// What each rule does, with the tables of its facts.
    actions: Vec<Then>,
    planned: Planned,
    network: Network,
    agenda: Agenda,
    /// The last revision of each store that has been evaluated.
    revisions: BTreeMap<Text, u64>,
    /// What a program inserted or removed since the last run.
    pending: Vec<Change>,
    /// Counts facts without a key that a program or a rule added.
    inserted: u64,
    /// Counts changes of facts, so that the newest can be told.
    stamp: u64,
    /// The time that the fact `Clock` shows. `None`: there is no such fact.
    minute: Option<Timestamp>,
}

/// Conclusions by path: what each was before the step, and is now.
type Changed = BTreeMap<Text, (Option<Fields>, Option<Fields>)>;

impl Reasoner {
    /// Takes a text on. There are no facts yet.
    ///
    /// # Errors
    ///
    /// When the text calls functions that are neither built in nor in `functions`.
    pub fn new(rules: Rules, functions: Functions) -> Result<Self, RulesError> {
        Self::with_options(rules, functions, Options::default())
    }

    /// Like [`new`](Self::new), for a store with settings of its own.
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
            minute: None,
            rules,
            options,
        };
        let planned = reasoner
            .network
            .plan(&reasoner.rules, reasoner.options.store_id);
        reasoner.take_on(planned);
        Ok(reasoner)
    }

    /// The text in force.
    pub const fn rules(&self) -> &Rules {
        &self.rules
    }

    /// Evaluates changed facts, which all count at once, at the time `now`. Time never goes back:
    /// an earlier `now` counts as the last one.
    ///
    /// Changes of types that the text does not declare, or that rules make, are left out.
    pub fn step(&mut self, now: Timestamp, changes: Changes) -> Step {
        self.agenda.is_history = changes.is_history;
        let changed = self.advance_before(now, &changes.causes);
        for (store, revision) in changes.revisions {
            self.agenda.seen(&store, revision);
            self.revisions.insert(store, revision);
        }
        self.apply(&changes.list);
        let step = self.finish(changed, &changes.causes);
        self.agenda.is_history = false;
        step
    }

    /// The first step of the same rules over other facts, without reactions. `None`: it takes more work than `work_max`, in
    /// which each partial match and each compared pair of facts counts 1.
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

    /// When something changes by time alone: a test with `now`, or a match that may react. `None`:
    /// nothing will. Call [`step`](Self::step) and [`next`](Self::next) then; earlier calls do no harm.
    pub fn next_wake(&self) -> Option<Timestamp> {
        let agenda = self.agenda.next_wake(self.network.now);
        self.next_alarm().into_iter().chain(agenda).min()
    }

    /// When a test with `now` changes next: the part of [`next_wake`](Self::next_wake) that concerns a caller that only
    /// draws conclusions.
    pub fn next_step(&self) -> Option<Timestamp> {
        self.next_alarm()
    }

    /// The types whose conclusions stay as they are, because a rule that makes them was stopped.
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

    /// How many values were Null because a field could not hold them, or because a result overflowed
    /// or was divided by zero. A value may be counted several times.
    pub fn faults(&self) -> u64 {
        self.network.faults.nulls.get()
    }

    /// The rules that do no more, in the order of the text.
    pub fn halted(&self) -> Vec<Halted> {
        let rules = self.rules.rules.iter().zip(&self.planned.rules);
        let halted = rules.filter_map(|(rule, planned)| {
            let braked = || self.agenda.halt_of(&rule.name);
            let why = planned.stopped.or_else(braked)?;
            let rule = rule.name.clone();
            Some(Halted { rule, why })
        });
        halted.collect()
    }

    fn apply(&mut self, changes: &[Change]) {
        // Of several changes of a fact the last one counts.
        let mut last = BTreeMap::new();
        for (index, change) in changes.iter().enumerate().filter(|_| changes.len() > 1) {
            last.insert((&change.fact, &change.id), index);
        }
        for (index, change) in changes.iter().enumerate() {
            let is_last = last
                .get(&(&change.fact, &change.id))
                .is_none_or(|last| *last == index);
            let Some(fact) = self.types.get(&change.fact).filter(|_| is_last) else {
                continue;
            };
            let fields = &self.rules.types[*fact].fields;
            let mut values = change.values.clone();
            for (index, (value, field)) in values.iter_mut().flatten().zip(fields).enumerate() {
                *value = convert(std::mem::take(value), field.kind).unwrap_or_else(|| {
                    self.note_misfit(change, (*fact, index), Problem::Conversion(field.kind));
                    Value::Null
                });
            }
            if !self.rules.lookups.is_empty() {
                self.note_lookups(change, *fact);
            }
            if let Some(values) = &mut values {
                values.resize(fields.len().max(1), Value::Null);
            }
            self.stamp += 1;
            self.network
                .set_fact(self.planned.types[*fact], &change.id, values, self.stamp);
        }
    }
}

fn fields(fact: &FactType, row: &[Value]) -> Fields {
    let names = fact.fields.iter().map(|field| field.name.clone());
    names.zip(row.iter().cloned()).collect()
}
