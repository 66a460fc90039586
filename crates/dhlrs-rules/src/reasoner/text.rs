//! Loads and replaces rule sets.

use std::collections::BTreeSet;

use dhlrs_bag::{Text, Timestamp, Value};

use super::{Changed, Reasoner, fields};
use crate::{
    Changes, FactType, HaltReason, Rules, RulesError, Step,
    agenda::{Manner, Source, Target},
    changes::Change,
    label::{label, path},
    network::{NodeId, Planned, placed, placed_actions},
    rules::{Action, Drops, Rule, Then},
};

impl Reasoner {
    // Activates the network nodes built for the new rule set, and retires the nodes of the previous rule set.
    pub(super) fn take_on(&mut self, planned: Planned) {
        self.planned = planned;
        self.minute = None;
        self.lacks_memory = false;
        self.network.faults.mismatches.get_mut().clear();
        self.types = self
            .rules
            .types
            .iter()
            .map(|fact| fact.name.clone())
            .zip(0..)
            .collect();
        self.network.prune(&self.planned);
        let rules = self.rules.rules.iter().zip(&self.planned.rules);
        self.actions = rules
            .clone()
            .map(|(rule, planned)| match &rule.then {
                Then::React(actions) => Then::React(placed_actions(actions, &planned.tables)),
                Then::Emit(_) => Then::Emit(Vec::new()),
            })
            .collect();
        let reacting = rules.enumerate().filter_map(|(order, (rule, planned))| {
            let source = Source {
                rule: 0,
                parts: planned.key.clone()?,
                width: planned.tables.len(),
            };
            Some((self.manner(rule, order), *planned.ends.first()?, source))
        });
        let reacting = reacting.collect();
        self.agenda.plan(reacting);
        self.agenda.succeed(self.rules.former_names.clone());
    }

    fn manner(&self, rule: &Rule, order: usize) -> Manner {
        let Then::React(actions) = &rule.then else {
            return Manner::default();
        };
        let target = match (&actions.call, rule.written().next()) {
            (Some(call), _) => Target::Function(call.function.clone()),
            (None, None) => Target::Log,
            (None, Some(fact)) if self.rules.own.contains(&fact) => Target::Own,
            (None, Some(fact)) => {
                let source = self.rules.types[fact].source();
                Target::Store(
                    source.map_or_else(Text::default, |source| Text::new(source.store.as_str())),
                )
            }
        };
        let start = rule.conditions.first().map_or(rule.at, |first| first.at);
        Manner {
            name: rule.name.clone(),
            order,
            salience: rule.salience,
            after_ns: rule.after_ns,
            after: rule
                .after
                .as_ref()
                .map(|after| placed(after, &self.planned.rules[order].tables, None)),
            times: self.planned.rules[order].times.clone(),
            is_oldest_first: !self.rules.is_alone,
            is_never_skipped: target == Target::Own
                && (rule.fills_absence()
                    || actions
                        .writes
                        .iter()
                        .any(|action| matches!(action, Action::Remove { .. }))),
            again: rule.again,
            drops: match &rule.drops {
                Drops::Replaceable(labels) => {
                    let tables = &self.planned.rules[order].tables;
                    let labels = labels.iter().map(|label| placed(label, tables, None));
                    Drops::Replaceable(labels.collect())
                }
                other => other.clone(),
            },
            has_records: target != Target::Log && !self.rules.is_alone,
            target,
            keeps_answer: actions
                .call
                .as_ref()
                .is_some_and(|call| call.into.is_some()),
            text: Text::new(self.rules.text.get(start..rule.end).unwrap_or_default()),
        }
    }

    /// Returns the types that are new or declared differently in `rules`, compared with the current rule set. All facts
    /// of these types must be passed to [`replace`](Self::replace).
    pub fn missing<'a>(&self, rules: &'a Rules) -> Vec<&'a FactType> {
        let read = rules.types().iter().filter(|fact| fact.source().is_some());
        read.filter(|fact| !self.has_type(fact)).collect()
    }

    fn has_type(&self, fact: &FactType) -> bool {
        let known = self
            .types
            .get(fact.name())
            .map(|index| &self.rules.types[*index]);
        known.is_some_and(|known| known.fields == fact.fields && known.source == fact.source)
    }

    /// Replaces the rule set. Parts that both sets share keep their state, and reaction state is kept by rule name.
    /// A rule with the actions of a removed rule takes over its reaction state. Rules that a resource limit had stopped start again.
    ///
    /// `changes` must contain all facts of the types that [`missing`](Self::missing) returns, and the changed facts of
    /// all other types. Facts without a source keep their field values, matched by field name.
    ///
    /// # Errors
    ///
    /// When the rules call functions that the reasoner does not have. The reasoner is then unchanged.
    pub fn replace(
        &mut self,
        now: Timestamp,
        mut rules: Rules,
        changes: Changes,
    ) -> Result<Step, RulesError> {
        rules.check_functions(&self.network.functions)?;
        // A store has told the rules their former names already.
        if rules.former_names.is_empty() {
            rules.follow(&self.rules.follow(""));
        }
        let before = std::mem::replace(&mut self.rules, rules);
        let planned = self.network.plan(&self.rules, self.options.store_id);
        let kept: BTreeSet<NodeId> = planned.types.iter().copied().collect();
        let mut changed = Changed::new();
        let mut carried = Vec::new();
        for (fact, node) in before.types.iter().zip(&self.planned.types) {
            if kept.contains(node) {
                continue;
            }
            let table = &self.network.tables[self.network.table_of(*node) as usize];
            for slot in table.present() {
                let row = table.values(slot);
                if self.network.made_type(*node).is_some() {
                    changed.insert(
                        path(fact, &label(fact, row)),
                        (Some(fields(fact, row)), None),
                    );
                } else if fact.source.is_none()
                    && before
                        .clock
                        .is_none_or(|clock| before.types[clock].name != fact.name)
                    && self
                        .rules
                        .clock
                        .is_none_or(|clock| self.rules.types[clock].name != fact.name)
                    && let Some(now) = self.rules.fact_type(&fact.name)
                {
                    let values = now
                        .fields
                        .iter()
                        .map(|field| match fact.field(&field.name) {
                            Some(index) => row[index].clone(),
                            None => Value::Null,
                        });
                    carried.push(Change {
                        fact: fact.name.clone(),
                        id: table.id(slot).clone(),
                        values: Some(values.collect()),
                    });
                }
            }
        }
        self.take_on(planned);
        // Advance the time only at this point, so that the previous rule set's conclusions are retracted exactly as
        // they were derived.
        self.advance(now);
        for (store, revision) in changes.revisions {
            self.revisions.insert(store, revision);
        }
        carried.extend(changes.list);
        self.apply(&carried);
        // These facts are read again, and are no new readings.
        self.agenda.fact_times.clear();
        self.agenda.is_deliberate = true;
        let step = self.finish(changed, &changes.causes);
        let nodes = self
            .planned
            .rules
            .iter()
            .flat_map(|rule| rule.ends.iter().copied());
        self.agenda.prune(&nodes.collect());
        Ok(step)
    }

    /// Resumes a rule that was halted for exceeding a limit. Matches that are already due do not count towards the rate
    /// limit.
    ///
    /// # Errors
    ///
    /// Never fails for a rule that the rate limit halted. For a rule that exceeded the limit on matches, the network is
    /// rebuilt, and the errors of [`replace`](Self::replace) apply.
    pub fn resume(&mut self, now: Timestamp, rule: &str) -> Result<Step, RulesError> {
        let why = self.agenda.status(rule).and_then(|status| status.halted);
        let is_stopped = why.is_none_or(HaltReason::is_stop);
        self.agenda.resume(rule);
        match is_stopped {
            true => self.replace(now, self.rules.clone(), Changes::new()),
            false => Ok(self.step(now, Changes::new())),
        }
    }
}
