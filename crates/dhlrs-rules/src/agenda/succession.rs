//! Moves the record of a match to its new key, after its rule was renamed or got a `per`.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Text, Timestamp};

use super::{Agenda, Call, Now, Source, State, outbox::record_key};
use crate::{HaltReason, Halted, Key, Record, RecordState, network::Slot};

#[derive(Debug, Default)]
pub(super) struct Succession {
    /// The former names of each renamed rule.
    former_names: BTreeMap<Text, Vec<Text>>,
    /// Whether this step is the first of its rule set.
    is_first_step: bool,
    /// The new keys of the matches of pending calls, keyed by the calls' record keys. A call keeps its idempotency key.
    heirs: BTreeMap<Key, Key>,
}

impl Agenda {
    /// Lets the matches of the next step inherit records.
    pub(crate) fn succeed(&mut self, former_names: BTreeMap<Text, Vec<Text>>) {
        self.succession.former_names = former_names;
        self.succession.is_first_step = true;
        let names = self.succession.former_names.values().flatten();
        let halts = names.filter_map(|name| Some((name.clone(), self.halt_of(name)?)));
        for (name, why) in Vec::from_iter(halts.filter(|(_, why)| !why.is_stop())) {
            self.halt_heirs(&name, why);
        }
    }

    /// Halts the rules that had this name before.
    pub(super) fn halt_heirs(&mut self, former: &str, why: HaltReason) {
        let renamed = self.succession.former_names.iter();
        for (rule, _) in renamed.filter(|(_, names)| names.iter().any(|name| name == former)) {
            if let Some(index) = self.by_name.get(rule) {
                self.rules[*index].status.halted = Some(why);
                self.halted.push(Halted {
                    rule: rule.clone(),
                    why,
                });
            }
        }
    }

    /// Whether a match that begins now can have a record under another key.
    pub(super) fn may_inherit(&self, source: &Source) -> bool {
        let Succession {
            former_names,
            is_first_step,
            ..
        } = &self.succession;
        (*is_first_step || !self.restored.is_empty() || !self.unknown.is_empty())
            && self.rules[source.rule].manner.has_records
            && (source.parts.per.is_some() || former_names.contains_key(&source.parts.rule))
    }

    /// Turns the record that a match has under a former key into a restored record of `key`. Returns whether the
    /// call of the match is pending.
    pub(super) fn inherit(
        &mut self,
        now: &Now<'_>,
        source: &Source,
        slots: &[Slot],
        key: Key,
    ) -> bool {
        let rule = &source.parts.rule;
        let own = self.restored.get(&key).or_else(|| self.unknown.get(&key));
        let mut state = own.map(|record| record.state.clone());
        if matches!(state, Some(RecordState::Fired { .. })) {
            return false;
        }
        let names = self.succession.former_names.get(rule).into_iter().flatten();
        let tuple = now.view.tuple(slots);
        let keys = source
            .parts
            .former_keys(names.chain([rule]), &tuple, &mut self.bytes);
        if state.is_none() {
            state = keys.iter().find_map(|former| self.take_state(now, *former));
            if let Some(state) = state.clone() {
                let rule = rule.clone();
                self.changes
                    .insert((rule.clone(), key), Some(state.clone()));
                self.restored.insert(key, Record { rule, key, state });
            }
        }
        let Some(RecordState::Waiting { from } | RecordState::Timed { from, .. }) = state else {
            return false;
        };
        let mut calls = keys.iter().map(|former| record_key(*former, from));
        let call = calls.find(|call| self.outbox.get(*call).is_some());
        self.succession.heirs.extend(call.map(|call| (call, key)));
        call.is_some()
    }

    /// Removes the record of a match that an earlier process or the previous rule set had, and returns its state.
    fn take_state(&mut self, now: &Now<'_>, key: Key) -> Option<RecordState> {
        if let Some(record) = self
            .restored
            .remove(&key)
            .or_else(|| self.unknown.remove(&key))
        {
            self.changes.insert((record.rule, key), None);
            return Some(record.state);
        }
        let group = self
            .groups
            .get(&key)
            .filter(|group| group.matches.is_empty())?;
        let at = now.view.now;
        let from = Timestamp::from_ns(group.from);
        let state = match group.state {
            State::Waiting if let Some(fact_from) = group.fact_from => {
                RecordState::Timed { from, fact_from }
            }
            State::Waiting | State::Due | State::Running => RecordState::Waiting { from },
            State::Old => RecordState::Old { at },
            State::Fired => RecordState::Fired {
                at,
                answer: group.answer.clone(),
            },
            State::Failed => {
                let failure = self
                    .failures
                    .remove(key)
                    .map(|failure| (failure.at, failure.why));
                let (at, why) = failure.unwrap_or_else(|| (at, Text::new("the write was refused")));
                RecordState::Failed { at, why }
            }
        };
        self.held.remove(&key);
        self.forget_ended(key);
        Some(state)
    }

    /// Returns the key that the match of a call has now.
    pub(super) fn heir_of(&self, call: &Call) -> Key {
        let heirs = Some(&self.succession.heirs).filter(|heirs| !heirs.is_empty());
        let heir = heirs.and_then(|heirs| heirs.get(&record_key(call.of, call.from)));
        heir.copied().unwrap_or(call.of)
    }

    /// Ends a step. Returns the former names of the rules whose matches are unknown: their records must stay.
    pub(super) fn end_succession(&mut self) -> BTreeSet<Text> {
        self.succession.is_first_step = false;
        if self.outbox.is_empty() {
            self.succession.heirs.clear();
        }
        let renamed = self.succession.former_names.iter();
        let renamed = renamed.take_while(|_| !self.restored.is_empty());
        let unknown = renamed.filter(|(rule, _)| self.is_unknown(rule));
        unknown.flat_map(|(_, names)| names).cloned().collect()
    }
}
