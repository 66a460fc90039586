//! The interface through which a store executes reactions.

use std::{
    collections::{BTreeMap, BTreeSet},
    num::NonZeroU64,
};

use dhlrs_bag::{Text, Timestamp, Value};
use dhlrs_expr::{Builtin, Expression, convert};
use dhlrs_path::{Path, PatternStep};

use super::Reasoner;
use crate::{
    FactType, FunctionOptions, Halted, Key, Origin, Outcome, Reaction, Record, RecordState,
    RuleStatus, Source, Step, Transaction, Write,
    agenda::{Call, Chosen, Next, Now},
    label::own_path,
    network::Tuple,
    reaction::{Action as Does, call_key},
    rules::{Action, Actions, Condition, Holds, Row, Test, Then},
};

impl Reasoner {
    /// Returns the next reaction, or `None` if no match may react now. Report the outcome with
    /// [`settle`](Self::settle), unless the reaction only logs. Also returns `None` while
    /// [`next_wake`](Self::next_wake) is due: call [`step`](Self::step) first.
    ///
    /// Reactions that write are returned one at a time. Each waits until the rules have evaluated the revision that the
    /// previous write created. Up to [`CALLS_MAX`](crate::CALLS_MAX) calls of each function run concurrently. Before a call is made, the
    /// records of all steps must be on disk. If [`has_news`](Self::has_news) returns `true`, call `step` once more to
    /// collect the remaining records.
    pub fn next(&mut self, now: Timestamp) -> Option<Reaction> {
        self.agenda.reacts.get_or_insert(true);
        // Matches may have expired, and only a step can compute the consequences.
        if self.next_alarm().is_some_and(|alarm| alarm <= now) {
            return None;
        }
        self.advance(now);
        loop {
            let chosen = match self.choose()? {
                Next::Match(chosen) => chosen,
                Next::Call(call, is_new) => return Some(logged(*call, is_new)),
            };
            match self.reaction(&chosen) {
                Ok(reaction) => return Some(reaction),
                Err(why) => {
                    let rule = self.rules.rules[chosen.rule].name.clone();
                    let (agenda, now) = self.agenda_now(&[]);
                    agenda.fail(&now, chosen.key, &rule, why);
                }
            }
        }
    }

    pub(super) fn choose(&mut self) -> Option<Next> {
        let (agenda, now) = self.agenda_now(&[]);
        agenda.ring(&now);
        self.log_calls();
        let (agenda, now) = self.agenda_now(&[]);
        agenda.next(&now)
    }

    // Adds the calls of due matches to the outbox, using the current values of the matches' facts.
    pub(super) fn log_calls(&mut self) {
        loop {
            let (agenda, now) = self.agenda_now(&[]);
            let Some(chosen) = agenda.next_unlogged(&now) else {
                return;
            };
            if let Ok(reaction) = self.reaction(&chosen)
                && let Does::Call {
                    function,
                    arguments,
                    ..
                } = reaction.action
            {
                let parts = self.planned.rules[chosen.rule].key.as_ref();
                let view = self.network.view();
                let subject = parts.map(|parts| parts.subject(&view.tuple(&chosen.slots)));
                self.agenda.log(Call {
                    subject: subject.unwrap_or_default(),
                    number: 0,
                    rule: reaction.rule,
                    of: chosen.key,
                    from: chosen.from,
                    function,
                    arguments,
                    logs: reaction.logs,
                    causes: reaction.causes,
                });
            }
        }
    }

    pub(super) fn reaction(&self, chosen: &Chosen) -> Result<Reaction, Text> {
        let rule = &self.rules.rules[chosen.rule];
        let Then::React(actions) = &self.actions[chosen.rule] else {
            return Err(Text::new("the rule has no reaction"));
        };
        let view = self.network.view();
        let tuple = view.tuple(&chosen.slots);
        let action = if let Some(call) = &actions.call {
            let arguments = call.arguments.iter();
            Does::Call {
                function: call.function.clone(),
                key: call_key(chosen.key, chosen.from),
                arguments: arguments
                    .map(|(name, value)| (name.clone(), value.value(&tuple)))
                    .collect(),
            }
        } else if actions.writes.is_empty() {
            Does::Log
        } else {
            self.check_erasures(chosen)?;
            Does::Write(self.transaction(chosen, actions, &tuple)?)
        };
        Ok(Reaction {
            rule: rule.name.clone(),
            key: chosen.key,
            record: None,
            action,
            logs: actions
                .logs
                .iter()
                .map(|log| line_of(log, &tuple))
                .collect(),
            causes: self.agenda.causes(chosen.key, &rule.name),
        })
    }

    /// Fails if a write would replace a value with the null of failed arithmetic.
    pub(super) fn check_erasures(&self, chosen: &Chosen) -> Result<(), Text> {
        let Then::React(actions) = &self.actions[chosen.rule] else {
            return Ok(());
        };
        let view = self.network.view();
        let tuple = view.tuple(&chosen.slots);
        let check = |(fact, id): &(usize, Text), index: usize, new: &Expression| {
            let (node, field) = (
                self.planned.types[*fact],
                &self.rules.types[*fact].fields[index],
            );
            let old = |slot| {
                &self.network.tables[self.network.table_of(node) as usize].values(slot)[index]
            };
            if is_arithmetic(new, &tuple)
                && convert(new.value(&tuple), field.kind)
                    .unwrap_or_default()
                    .is_null()
                && self
                    .network
                    .fact(node, id)
                    .is_some_and(|slot| !old(slot).is_null())
            {
                return Err(Text::from(format!(
                    "cannot calculate the new {} of {id}: an operand is null or has the wrong type, or the result is out of range",
                    field.name
                )));
            }
            Ok(())
        };
        for action in &actions.writes {
            match action {
                Action::Set {
                    place,
                    field,
                    value,
                } => check(&self.fact_at(chosen, *place), *field, value)?,
                Action::Put(row) => {
                    let target = (row.fact, put_id(&self.rules.types[row.fact], row, &tuple));
                    for (index, value) in row.values.iter().enumerate() {
                        value
                            .iter()
                            .try_for_each(|value| check(&target, index, value))?;
                    }
                }
                Action::Remove { .. } => {}
            }
        }
        Ok(())
    }

    fn transaction(
        &self,
        chosen: &Chosen,
        actions: &Actions,
        tuple: &Tuple<'_>,
    ) -> Result<Transaction, Text> {
        let places = &self.rules.rules[chosen.rule].places;
        let fact_at = |place: u32| match places[place as usize].holds {
            Holds::Fact(fact) => Some(&self.rules.types[fact]),
            _ => None,
        };
        let tables = &self.planned.rules[chosen.rule].tables;
        let id = |place: u32| -> Text {
            let table = &tuple.view.tables[tables[place as usize] as usize];
            table.id(chosen.slots[place as usize]).clone()
        };
        let mut store = Text::default();
        let mut writes = Vec::new();
        for action in &actions.writes {
            let (source, write) = match action {
                Action::Put(row) => {
                    let fact = &self.rules.types[row.fact];
                    (fact.source(), put(fact, row, tuple)?)
                }
                Action::Set {
                    place,
                    field,
                    value,
                } => {
                    let fact = fact_at(*place).ok_or_else(|| Text::new("expected a fact"))?;
                    let field = &fact.fields[*field];
                    let Origin::Path(path) = &field.origin else {
                        return Err(Text::new("the field has no path in a store"));
                    };
                    let write = Write::Set {
                        id: id(*place),
                        field: path.clone(),
                        value: convert(value.value(tuple), field.kind).unwrap_or_default(),
                    };
                    (fact.source(), write)
                }
                Action::Remove { place } => (
                    fact_at(*place).and_then(FactType::source),
                    Write::Remove { id: id(*place) },
                ),
            };
            if let Some(source) = source {
                store = Text::new(source.store.as_str());
            }
            writes.push(write);
        }
        let reads = (0..places.len() as u32).filter(|place| {
            let source = fact_at(*place).and_then(FactType::source);
            source.is_some_and(|source| source.store.as_str() == store.as_str())
        });
        let reads: BTreeSet<Text> = reads.map(id).collect();
        let is_open = |condition: &Condition| match &condition.what {
            Test::Some(select) => self
                .network
                .made_type(self.planned.types[select.fact])
                .is_some(),
            Test::Lone { .. } | Test::From { .. } => true,
            Test::If(_) => false,
        };
        Ok(Transaction {
            revision: self.revisions.get(&store).copied(),
            reads: reads.into_iter().collect(),
            reads_more: self.rules.rules[chosen.rule].conditions.iter().any(is_open),
            store,
            writes,
        })
    }

    /// Reports the outcome of a reaction. The answer to a call may produce new conclusions.
    pub fn settle(&mut self, now: Timestamp, reaction: &Reaction, outcome: Outcome) -> Step {
        let changed = self.advance_before(now, !reaction.causes.is_empty());
        let seen = match &reaction.action {
            Does::Write(transaction) => self.revisions.get(&transaction.store).copied(),
            _ => None,
        };
        let call = match &reaction.action {
            Does::Call { key, .. } => Some(key),
            _ => None,
        };
        let (agenda, now) = self.agenda_now(&[]);
        agenda.settle(&now, reaction.key, &reaction.rule, outcome, (seen, call));
        self.finish(changed, &reaction.causes)
    }

    /// Restores the reaction state of an earlier process. Call this before the first [`step`](Self::step). That step
    /// removes each record whose match no longer exists, except records of pending and failed calls.
    pub fn restore(&mut self, records: impl IntoIterator<Item = Record>) {
        self.agenda.restore(records);
    }

    /// Sets the rules whose facts may be out of date, for example because a mirror lags. A [restored](Self::restore)
    /// reaction record of such a rule is kept until its match is found, or until the first step after the rule is
    /// removed from this set.
    #[doc(hidden)]
    pub fn set_uncertain(&mut self, rules: BTreeSet<Text>) {
        self.agenda.set_uncertain(rules);
    }

    /// Sets the rules that are on hold. Their matches do not react until the hold is lifted.
    #[doc(hidden)]
    pub fn hold(&mut self, rules: BTreeSet<Text>) {
        self.agenda.on_hold = rules;
    }

    /// Sets the delivery options of a function. The caller is responsible for enforcing the timeout.
    pub fn set_function_options(&mut self, function: &str, options: FunctionOptions) {
        self.agenda.set_function_options(function, options);
    }

    /// Restores a halt that the rate limit imposed in an earlier process. Call it before the first
    /// [`step`](Self::step).
    pub fn halt(&mut self, halted: &Halted) {
        self.agenda.halt(&halted.rule, halted.why);
    }

    /// Sets the rate limit: [`Options::reactions_max`](crate::Options::reactions_max). Use `u64::MAX` for a store that
    /// does not react.
    pub fn limit_rate_at(&mut self, reactions_max: u64) {
        self.options.reactions_max = reactions_max;
    }

    /// Slows rules down, instead of halting them at the rate limit: each rule may make `pace` calls or cyclic writes at
    /// once, and then `pace` a minute.
    pub fn set_pace(&mut self, pace: Option<NonZeroU64>) {
        self.agenda.set_pace(pace);
    }

    /// Declares whether a source is a replica or a mirror. If so, repeated writes for the same facts are paced, because
    /// they may be a cycle through other nodes.
    #[doc(hidden)]
    pub const fn set_remote_sources(&mut self, has_some: bool) {
        self.agenda.has_remote_sources = has_some;
    }

    /// Marks the matches of the next step as older than their rules. If a rule is one of `beginners`, or has more of them
    /// than its pace, each gets a [`RecordState::Old`], and waits for [`forget`](Self::forget) or [`skip_old`](Self::skip_old).
    pub fn expect_old_matches(&mut self, beginners: BTreeSet<Text>) {
        self.agenda.list_old(beginners);
    }

    /// Treats the [restored](Self::restore) matches whose delays have ended as old, because another node has reacted to them.
    #[doc(hidden)]
    pub fn hold_overdue(&mut self, now: Timestamp) {
        self.agenda.hold_overdue(now);
    }

    /// Returns each function that has pending calls, with their number.
    #[doc(hidden)]
    pub fn pending_calls(&self) -> impl Iterator<Item = (&Text, usize)> {
        self.agenda.pending_calls()
    }

    /// Marks only the matches with a [`RecordState::Old`] as having reacted.
    pub fn skip_old(&mut self, now: Timestamp) -> Step {
        self.advance(now);
        let (agenda, now) = self.agenda_now(&[]);
        agenda.skip_old(&now);
        self.finish(Default::default(), &[])
    }

    /// Returns the rules whose reactions wait because of their pace.
    #[must_use]
    pub fn slowed(&self) -> BTreeSet<&str> {
        self.agenda
            .slowed(self.network.now.as_ns())
            .map(|(rule, _)| rule)
            .collect()
    }

    /// Declares that no source is a replica. A [restored](Self::restore) match then waits for at most its delay.
    #[doc(hidden)]
    pub const fn never_catch_up(&mut self) {
        self.agenda.never_catches_up = true;
    }

    /// Sets whether the caller executes reactions. If `reacts` is false, no new calls are queued, and
    /// [`next`](Self::next) returns only the calls that are already queued. The default is true. With a rate limit of
    /// `u64::MAX`, however, the default is false until [`next`](Self::next) is first called.
    pub fn set_reacts(&mut self, reacts: bool) {
        self.agenda.reacts = Some(reacts);
    }

    /// Signals that the replica has caught up. Releases the matches created by changes marked with
    /// [`Changes::catching_up`](crate::Changes::catching_up).
    pub fn caught_up(&mut self, now: Timestamp) -> Step {
        // Advance the time first, so that matches that have expired make no call.
        self.advance(now);
        let mut changed = Default::default();
        self.evaluate(Some(&mut changed), &[]);
        let (agenda, now) = self.agenda_now(&[]);
        agenda.caught_up(&now);
        self.finish(changed, &[])
    }

    /// Returns each failing function, with the number of its calls awaiting a retry and the newest call's error.
    /// O(pending calls).
    pub fn failing(&self) -> BTreeMap<Text, (u64, Text)> {
        self.agenda.failing()
    }

    /// Whether [`next`](Self::next) has changed a reaction record, or has halted a rule for exceeding a limit. The next
    /// [`step`](Self::step) reports these changes.
    pub fn has_news(&self) -> bool {
        self.agenda.has_news()
    }

    /// Tells the reasoner that a record was removed, so that the record's match may react again. If the record belongs
    /// to a pending call, that call is dropped.
    pub fn forget(&mut self, now: Timestamp, key: Key) -> Step {
        self.advance(now);
        let (agenda, now) = self.agenda_now(&[]);
        agenda.forget(&now, key);
        self.finish(Default::default(), &[])
    }

    /// Marks all current matches as having reacted, and drops their pending calls. A rule that creates a missing own fact
    /// still reacts.
    ///
    /// To keep calls that are already queued, turn [`set_reacts`](Self::set_reacts) off before the step that creates
    /// the new matches. Turn it on again after `skip_all` returns.
    pub fn skip_all(&mut self, now: Timestamp) -> Step {
        self.advance(now);
        let (agenda, now) = self.agenda_now(&[]);
        agenda.skip_all(&now);
        self.finish(Default::default(), &[])
    }

    /// The status of a rule's reactions; `None` for a rule that does not react.
    pub fn status(&self, rule: &str) -> Option<RuleStatus> {
        self.agenda.status(rule)
    }

    pub(super) fn agenda_now<'a>(
        &'a mut self,
        causes: &'a [Text],
    ) -> (&'a mut crate::agenda::Agenda, Now<'a>) {
        let now = Now {
            view: self.network.view(),
            causes,
            reactions_max: match self.rules.is_alone {
                true => u64::MAX,
                false => self.options.reactions_max,
            },
        };
        (&mut self.agenda, now)
    }
}

fn logged(call: Call, is_new: bool) -> Reaction {
    let record = is_new.then(|| Record {
        rule: call.rule.clone(),
        key: call.of,
        state: RecordState::Waiting { from: call.from },
    });
    Reaction {
        rule: call.rule,
        key: call.of,
        record,
        action: Does::Call {
            function: call.function,
            key: call_key(call.of, call.from),
            arguments: call.arguments,
        },
        logs: call.logs,
        causes: call.causes,
    }
}

/// Evaluates a `log` expression to a log line.
pub(super) fn line_of(log: &Expression, tuple: &Tuple<'_>) -> Text {
    match log.value(tuple) {
        Value::Text(line) => line,
        value => Text::from(value.to_string()),
    }
}

/// Whether arithmetic supplies the value of an expression. Only the chosen branch of a choice counts.
fn is_arithmetic(expression: &Expression, tuple: &Tuple<'_>) -> bool {
    match expression {
        Expression::Row(..) | Expression::Negative(_) => true,
        Expression::Call(Builtin::Choose, parts) if let [test, yes, no] = &parts[..] => {
            is_arithmetic(if test.is_true(tuple) { yes } else { no }, tuple)
        }
        Expression::Call(_, parts) => parts.iter().any(|part| is_arithmetic(part, tuple)),
        _ => false,
    }
}

/// Returns the id of the fact that a `put` writes.
fn put_id(fact: &FactType, row: &Row, tuple: &Tuple<'_>) -> Text {
    if let Ok(Write::Put { path, .. }) = put(fact, row, tuple) {
        return Text::new(path.as_str());
    }
    let value = |value: &Option<Expression>| {
        value
            .as_ref()
            .map_or(Value::Null, |value| value.value(tuple))
    };
    own_path(fact, row.values.iter().map(value).collect())
}

// Builds the write for a `put` action: the target path and the field values.
fn put(fact: &FactType, row: &Row, tuple: &Tuple<'_>) -> Result<Write, Text> {
    let Some(Source { pattern, .. }) = fact.source() else {
        return Err(Text::new("the type has no path in a store"));
    };
    let mut labels: Vec<String> = pattern
        .steps()
        .map(|step| match step {
            PatternStep::Label(label) => label.into_owned(),
            _ => String::new(),
        })
        .collect();
    let mut fields = Vec::new();
    for (value, field) in row.values.iter().zip(&fact.fields) {
        let Some(value) = value else {
            continue;
        };
        let value: Value = convert(value.value(tuple), field.kind).unwrap_or_default();
        match &field.origin {
            // Null is not a label.
            Origin::Step(step) if value.is_null() => labels[*step].clear(),
            Origin::Step(step) => labels[*step] = value.to_string(),
            Origin::Path(path) => fields.push((path.clone(), value)),
            _ => {}
        }
    }
    let path = Path::from_labels(&labels)
        .map_err(|cause| Text::from(format!("{} has no valid path: {cause}", fact.name)))?;
    Ok(Write::Put { path, fields })
}
