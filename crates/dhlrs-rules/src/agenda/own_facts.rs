//! Chooses the matches that write own facts. They wait for no store, and have no rate limit.

use std::cmp::Reverse;

use dhlrs_bag::{Text, Timestamp};

use super::{Agenda, Chosen, Now, State, Target};
use crate::{HaltReason, Halted};

/// The number of times that a rule may react to its own writes in one revision.
const REPEATS_MAX: u64 = 1_000;
/// The number of matches that a rule's writes may begin in one revision. Adding n facts to one sum begins n²/2.
const BEGUN_MATCHES_MAX: u64 = 5_000_000;

#[derive(Debug, Default)]
pub(super) struct Effort {
    repeats: u64,
    begun: u64,
}

impl Agenda {
    /// The order of rules does not depend on the age of facts, which a restart forgets.
    fn first_own_rule(&self) -> Option<usize> {
        if !self.writes_own() {
            return None;
        }
        let rules = self.ready.iter().map(|index| (*index, &self.rules[*index]));
        let own =
            rules.filter(|(_, rule)| rule.manner.target == Target::Own && self.may_react(rule));
        own.min_by_key(|(_, rule)| (Reverse(rule.manner.salience), rule.manner.order))
            .map(|(index, _)| index)
    }

    pub(crate) fn writes_own(&self) -> bool {
        self.has_own && self.reacts != Some(false)
    }

    pub(crate) fn has_own_writes(&self) -> bool {
        self.first_own_rule().is_some()
    }

    /// Returns the time at which a step may write own facts, even if no fact changes.
    pub(crate) fn next_own_write(&self, now: Timestamp) -> Option<Timestamp> {
        if self.has_own_writes() {
            return Some(now);
        }
        self.timers
            .first()
            .filter(|_| self.writes_own())
            .map(|(at, _)| Timestamp::from_ns(*at))
    }

    /// Marks the next match as having reacted. Returns it, and the causes of its write.
    pub(crate) fn fire_own(&mut self, now: &Now<'_>) -> Option<(Chosen, Vec<Text>)> {
        let rule = self.first_own_rule()?;
        let index = self.rules[rule].queue.first()?;
        let key = self.key(now, rule, index)?;
        self.set_due(now, key, State::Running);
        self.conclude(now, key, State::Fired, None);
        self.begun = 0;
        let reacting = &self.rules[rule];
        let name = &reacting.manner.name;
        let is_repeat = self
            .groups
            .get(&key)?
            .causes
            .as_ref()
            .is_some_and(|causes| causes.contains(name));
        self.efforts.entry(rule).or_default().repeats += u64::from(is_repeat);
        let chosen = Chosen {
            rule: reacting.manner.order,
            key,
            slots: reacting.matches.slots(index).to_vec(),
            from: now.view.now,
        };
        Some((chosen, self.causes(key, name)))
    }

    /// Halts a rule whose writes would block the process. Call it when a write has been evaluated.
    pub(crate) fn limit_effort(&mut self, name: &Text) {
        let Some(&rule) = self.by_name.get(name) else {
            return;
        };
        let effort = self.efforts.entry(rule).or_default();
        effort.begun += self.begun;
        let status = &mut self.rules[rule].status;
        if status.due > 0
            && status.halted.is_none()
            && (effort.repeats >= REPEATS_MAX || effort.begun > BEGUN_MATCHES_MAX)
        {
            let why = HaltReason::Runaway;
            status.halted = Some(why);
            self.halted.push(Halted {
                rule: name.clone(),
                why,
            });
        }
    }

    /// Forgets the circumstances of a revision, once all its own facts are written.
    pub(crate) fn end_revision(&mut self, now: &Now<'_>) {
        self.is_history = false;
        self.is_restore = false;
        self.is_deliberate = false;
        self.efforts.clear();
        self.fact_times.clear();
        self.resumed.clear();
        self.release_few_old(now);
    }
}
