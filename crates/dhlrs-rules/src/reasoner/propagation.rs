//! Propagates changed facts: first to conclusions, then to matches that react.

use std::collections::BTreeMap;

use dhlrs_bag::{Text, Timestamp, Value};
use dhlrs_expr::json_fields;

use super::{Changed, Reasoner, fields};
use crate::{
    Conclusion, HaltReason, PAIRS_MAX, Step,
    label::{label, path},
    network::{Exploded, Op, Slot},
};

impl Reasoner {
    // Evaluates the changes. `changed` initially contains the conclusions that disappeared because their types were
    // removed.
    pub(super) fn finish(&mut self, mut changed: Changed, causes: &[Text]) -> Step {
        self.evaluate(Some(&mut changed), causes);
        let logs = self.write_own_facts(&mut changed);
        if self.network.faults.has_news.take() {
            self.report_type_mismatches();
        }
        let changed = changed.into_iter().filter(|(_, (old, new))| old != new);
        let conclusions = changed.map(|(path, (old, new))| Conclusion { path, old, new });
        Step {
            conclusions: conclusions.collect(),
            records: self.agenda.take_records(),
            halted: self.agenda.take_halted(),
            warnings: std::mem::take(&mut self.agenda.warnings),
            logs,
        }
    }

    // Brings matches and conclusions up to date. `changed` collects the added and removed conclusions.
    pub(super) fn evaluate(&mut self, mut changed: Option<&mut Changed>, causes: &[Text]) {
        loop {
            self.propagate(changed.as_deref_mut(), causes);
            if self.answer() {
                continue;
            }
            let (agenda, now) = self.agenda_now(causes);
            agenda.end_step(&now);
            if !self.answer() {
                break;
            }
        }
        self.log_calls();
        self.network.finish_step();
    }

    /// Advances the time before changes are applied. Matches that begin only because time has passed are then not
    /// attributed to the rule or restore that caused the changes. The calls of these matches are not added to the
    /// outbox until the changes have been applied too.
    pub(super) fn advance_before(&mut self, now: Timestamp, has_cause: bool) -> Changed {
        let is_separate = has_cause && self.next_alarm().is_some_and(|alarm| alarm <= now);
        self.advance(now);
        let mut changed = Changed::new();
        if is_separate {
            self.propagate(Some(&mut changed), &[]);
        }
        changed
    }

    fn propagate(&mut self, changed: Option<&mut Changed>, causes: &[Text]) {
        self.network.run();
        self.show(changed);
        self.stop_rules();
        let matches = std::mem::take(&mut self.network.matches);
        let (agenda, now) = self.agenda_now(causes);
        agenda.change(&now, &matches);
    }

    fn show(&mut self, mut changed: Option<&mut Changed>) {
        let mut slots: BTreeMap<Text, (u32, Slot)> = BTreeMap::new();
        for node in std::mem::take(&mut self.network.shown) {
            let op = self.network.op(node);
            let Op::Rows(fact) = &*op else {
                continue;
            };
            let table_index = self.network.table_of(node);
            let delta = self.network.take_shown(node);
            let table = &self.network.tables[table_index as usize];
            if let Some(changed) = &mut changed {
                for slot in delta.minus {
                    let row = table.values(slot);
                    let path = path(fact, &label(fact, row));
                    changed
                        .entry(path)
                        .or_insert_with(|| (Some(fields(fact, row)), None))
                        .1 = None;
                }
            }
            for slot in delta.plus {
                let row = table.values(slot);
                let path = path(fact, &label(fact, row));
                slots.insert(path.clone(), (table_index, slot));
                if let Some(changed) = &mut changed {
                    changed.entry(path).or_default().1 = Some(fields(fact, row));
                }
            }
        }
        for (table, slot) in slots.into_values() {
            self.stamp += 1;
            self.network.tables[table as usize].set_stamp(slot, self.stamp);
        }
    }

    // Stops the rules that exceeded a limit, and all rules that depend on them.
    fn stop_rules(&mut self) {
        let why = match std::mem::take(&mut self.network.exploded).first() {
            Some(Exploded::Matches) => HaltReason::Explosion {
                matches_max: self.options.matches_max,
            },
            Some(Exploded::Pairs) => HaltReason::Work {
                pairs_max: PAIRS_MAX,
            },
            Some(Exploded::Memory) => HaltReason::Memory,
            None => return,
        };
        self.lacks_memory |= why == HaltReason::Memory;
        for (rule, planned) in self.rules.rules.iter().zip(&mut self.planned.rules) {
            let is_stopped = planned.ends.iter().any(|end| self.network.is_stopped(*end));
            if is_stopped && planned.stopped.is_none() {
                planned.stopped = Some(why);
                self.agenda.stop(&rule.name, why);
            }
        }
    }

    // Turns new answers into facts, and removes the answers of ended matches. Returns whether any answer was added or
    // removed.
    fn answer(&mut self) -> bool {
        let mut is_new = false;
        // If a match has several answers, the last answer wins.
        let answers = std::mem::take(&mut self.agenda.answers).into_iter();
        let answers: BTreeMap<_, _> = answers
            .map(|(rule, key, answer)| ((rule, key), answer))
            .collect();
        for ((rule, key), answer) in answers {
            let index = self.rules.rules.iter().position(|known| known.name == rule);
            let Some(node) = index.and_then(|index| self.planned.rules[index].answers) else {
                continue;
            };
            let id = Text::from(key.to_string());
            let values = answer.map(|answer| {
                let given = json_fields(&answer);
                let names = self.network.fact_fields(node).into_iter().skip(1);
                let values = names.map(|name| given.get(&name).cloned().unwrap_or_default());
                [Value::Text(id.clone())]
                    .into_iter()
                    .chain(values)
                    .collect()
            });
            is_new |= self.network.set_fact(node, &id, values, 0).is_some();
        }
        is_new
    }
}
