//! The order in which matches react.

use std::cmp::Ordering;

use dhlrs_bag::Timestamp;

use super::{Agenda, Call, Now, Reacting, Standing, State, Target, Wait};
use crate::{
    CALLS_MAX, Key,
    network::{Slot, View},
};

/// The next reaction to execute.
#[derive(Debug)]
pub(crate) enum Next {
    Match(Chosen),
    /// A call from the outbox. The flag is true if the reaction includes the match's reaction record. That is the case
    /// on the first attempt, if the match still holds and has not waited.
    Call(Box<Call>, bool),
}

/// The match chosen to react next.
#[derive(Clone, Debug)]
pub(crate) struct Chosen {
    /// The index of the match's rule in the source.
    pub(crate) rule: usize,
    pub(crate) key: Key,
    pub(crate) slots: Vec<Slot>,
    pub(crate) from: Timestamp,
}

// Orders two matches by priority: fewer attempts, then newer facts, then greater identities. Within one rule of a
// store, older facts and smaller identities come first.
fn compare(view: &View<'_>, a: (&Reacting, u32), b: (&Reacting, u32)) -> Ordering {
    let (first, second) = (&a.0.matches, &b.0.matches);
    let tries = |standing: &Standing| match standing {
        Standing::Keyed { tries, .. } => *tries,
        _ => 0,
    };
    let by_rule = || {
        let salience = b.0.manner.salience.cmp(&a.0.manner.salience);
        // Compare the facts' change stamps pairwise, newest first. If one match runs out of facts, the other match
        // wins.
        let stamps = || second.stamps(b.1).cmp(first.stamps(a.1));
        let order = || a.0.manner.order.cmp(&b.0.manner.order);
        salience.then_with(stamps).then_with(order)
    };
    let by_identity = || match (&a.0.parts, &b.0.parts) {
        (Some(parts), Some(_)) => parts.compare(view, second.slots(b.1), first.slots(a.1)),
        _ => Ordering::Equal,
    };
    let by_age = || {
        let newest_first = by_rule().then_with(by_identity);
        if a.0.manner.is_oldest_first && std::ptr::eq(a.0, b.0) {
            newest_first.reverse()
        } else {
            newest_first
        }
    };
    tries(first.standing(a.1))
        .cmp(&tries(second.standing(b.1)))
        .then_with(by_age)
}

impl Agenda {
    pub(super) fn queue(&mut self, now: &Now<'_>, rule: usize, index: u32) {
        let reacting = &mut self.rules[rule];
        let mut queue = std::mem::take(&mut reacting.queue);
        let other = &*reacting;
        queue.push(index, &|a, b| {
            compare(&now.view, (other, a), (other, b)).is_lt()
        });
        reacting.queue = queue;
        self.ready.insert(rule);
    }

    pub(super) fn unqueue(&mut self, now: &Now<'_>, rule: usize, index: u32) {
        let reacting = &mut self.rules[rule];
        let mut queue = std::mem::take(&mut reacting.queue);
        let other = &*reacting;
        queue.remove(index, &|a, b| {
            compare(&now.view, (other, a), (other, b)).is_lt()
        });
        let is_empty = queue.first().is_none();
        reacting.queue = queue;
        if is_empty {
            self.ready.remove(&rule);
        }
    }

    /// Sets the state of the matches with this key, which determines whether they are due to react.
    pub(super) fn set_due(&mut self, now: &Now<'_>, key: Key, state: State) {
        let Some(group) = self.groups.get_mut(&key) else {
            return;
        };
        let was_due = group.state == State::Due;
        group.state = state;
        let (rule, matches, tries) = (group.rule, group.matches.clone(), group.tries);
        let due = &mut self.rules[rule].status.due;
        match (was_due, state == State::Due) {
            (false, true) => {
                *due += 1;
                for index in matches {
                    if let Standing::Keyed { tries: known, .. } =
                        self.rules[rule].matches.standing_mut(index)
                    {
                        *known = tries;
                    }
                    self.queue(now, rule, index);
                }
            }
            (true, false) => {
                *due = due.saturating_sub(1);
                matches
                    .into_iter()
                    .for_each(|index| self.unqueue(now, rule, index));
            }
            _ => {}
        }
    }

    /// Ends the waits that have expired, and applies the rate limit.
    pub(crate) fn ring(&mut self, now: &Now<'_>) {
        let time = now.view.now.as_ns();
        self.ring_timers(now);
        let is_over = |wait: &Wait| matches!(wait, Wait::Revision { until, .. } if *until <= time);
        if self.waits.as_ref().is_some_and(is_over) {
            self.waits = None;
        }
        self.outbox.ring(time);
        self.refill(time);
        self.halt_over_rate_limit(now);
    }

    /// Dequeues the next reaction. Call [`ring`](Self::ring) first.
    pub(crate) fn next(&mut self, now: &Now<'_>) -> Option<Next> {
        if self.waits.is_some() {
            return None;
        }
        let time = now.view.now.as_ns();
        let ready = self.ready.iter().map(|index| (*index, &self.rules[*index]));
        let free = ready.filter(|(_, rule)| {
            self.reacts != Some(false)
                && self.may_react(rule)
                && !rule.manner.logs_calls()
                && rule.manner.target != Target::Own
                && self.paced_until(&rule.manner.name, time).is_none()
                && rule.full_until(time).is_none()
                && self.is_free(&rule.manner.target, time)
        });
        let first = free.filter_map(|(index, rule)| Some((index, rule.queue.first()?)));
        let first = first.min_by(|a, b| {
            let [a, b] = [a, b].map(|(rule, index)| (&self.rules[*rule], *index));
            compare(&now.view, a, b)
        });
        if !self.outbox.is_empty() {
            let rival = first.map(|(rule, _)| self.rules[rule].manner.salience);
            if let Some(call) = self.next_call(now, rival) {
                return Some(call);
            }
        }
        let (rule, index) = first?;
        let key = self.key(now, rule, index)?;
        let slots = self.rules[rule].matches.slots(index).to_vec();
        let manner = &self.rules[rule].manner;
        let (name, target) = (manner.name.clone(), manner.target.clone());
        let is_paced = self.is_paced(now, rule, index, key);
        self.count_reaction(now, &name, is_paced);
        let next = match target {
            Target::Log => State::Fired,
            _ => State::Running,
        };
        self.set_due(now, key, next);
        let from = Timestamp::from_ns(self.groups.get(&key)?.from);
        match target {
            Target::Log | Target::Own => {}
            Target::Store(_) => self.waits = Some(Wait::Outcome(key)),
            Target::Function(_) => self.calls += 1,
        }
        Some(Next::Match(Chosen {
            rule: self.rules[rule].manner.order,
            key,
            slots,
            from,
        }))
    }

    // Dequeues the first call from the outbox, unless a match with salience `rival` has priority over the call.
    fn next_call(&mut self, now: &Now<'_>, rival: Option<i64>) -> Option<Next> {
        let (key, salience) = loop {
            let (key, salience) = self.first_call(now)?;
            if !self.expire_call(now, key) {
                break (key, salience);
            }
        };
        if rival.is_some_and(|rival| rival > salience) {
            return None;
        }
        let (call, is_first) = self.outbox.start(key)?;
        if is_first {
            let is_paced = !self.outbox.options(&call.function).is_fetched();
            self.count_reaction(now, &call.rule, is_paced);
        }
        let has_record = |index: &usize| self.rules[*index].manner.waits();
        let is_new = !self.by_name.get(&call.rule).is_some_and(has_record);
        let is_new = is_new && is_first && self.match_of(&call).is_some();
        Some(Next::Call(Box::new(call), is_new))
    }

    fn first_call(&self, now: &Now<'_>) -> Option<(Key, i64)> {
        // A call in the outbox is made even if its rule has since been halted by a limit or removed from the rule set.
        let time = now.view.now.as_ns();
        let salience = |rule: &str| {
            let index = self.by_name.get(rule);
            index.map_or(0, |index| self.rules[*index].manner.salience)
        };
        let has_token = |rule: &str| self.paced_until(rule, time).is_none();
        self.outbox.first(time, has_token, salience)
    }

    pub(super) fn may_react(&self, rule: &Reacting) -> bool {
        rule.status.halted.is_none() && !self.on_hold.contains(&rule.manner.name)
    }

    fn is_free(&self, target: &Target, time: i64) -> bool {
        let has_room = !matches!(target, Target::Function(_)) || self.calls < CALLS_MAX;
        has_room
            && self
                .targets
                .get(target)
                .is_none_or(|pause| pause.until <= time)
    }

    /// The next time at which a waiting match may react.
    pub(crate) fn next_wake(&self, now: Timestamp) -> Option<Timestamp> {
        let waits = match &self.waits {
            Some(Wait::Revision { until, .. }) => Some(*until),
            Some(Wait::Outcome(_)) => return None,
            None => None,
        };
        let timer = self.timers.first().map(|(at, _)| *at);
        let ready = self.ready.iter().map(|index| &self.rules[*index]);
        let ready = ready.filter(|rule| rule.status.halted.is_none());
        let full = ready
            .clone()
            .filter_map(|rule| rule.full_until(now.as_ns()));
        let pauses = ready.filter_map(|rule| Some(self.targets.get(&rule.manner.target)?.until));
        let all = pauses
            .filter(|until| *until > now.as_ns())
            .chain(full)
            .chain(timer)
            .chain(self.outbox.next_wake(now.as_ns()))
            .chain(self.slowed(now.as_ns()).map(|(_, until)| until))
            .chain(waits);
        all.min().map(Timestamp::from_ns)
    }
}
