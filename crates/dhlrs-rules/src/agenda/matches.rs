//! Adds and removes matches. A key's record is removed with its last match.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Text, Timestamp};
use smallvec::SmallVec;
use triomphe::Arc;

use super::{
    Agenda, CAUSES_MAX, Failure, Group, Manner, Now, Pool, SECOND_NS, Source, Standing, State,
    Target, outbox::record_key,
};
use crate::{
    CATCH_UP_MS_MAX, HaltReason, Key, RecordState,
    network::{Delta, KeyParts, NodeId, Slot},
};

/// The rules that led to a match. `None`: no rule did.
type Causes = Option<Arc<Vec<Text>>>;

/// The cause of a new match.
struct Beginning {
    causes: Causes,
    /// Whether the match was caused by its own rule.
    is_loop: bool,
    /// Whether the call of the match is pending under a former key.
    has_call: bool,
}

impl Agenda {
    pub(crate) fn change(&mut self, now: &Now<'_>, changes: &BTreeMap<NodeId, Delta>) {
        let mut ended = std::mem::take(&mut self.suspects);
        let sources = changes.iter().filter_map(|(node, delta)| {
            let source = self.by_node.get(node)?;
            Some((source.clone(), delta))
        });
        let sources: Vec<(Source, &Delta)> = sources.collect();
        let begun = sources.iter().filter(|(_, delta)| !delta.plus.is_empty());
        let begun: BTreeSet<usize> = begun.map(|(source, _)| source.rule).collect();
        let unreacted = self.unreacted(now, &sources);
        // Process removals before additions. A match that is removed and immediately added again is recognised by its
        // key, and does not end.
        for (source, delta) in &sources {
            self.note_replaced(now, source, delta);
            let needs_keys = self.has_answers || begun.contains(&source.rule);
            if delta.clears {
                self.end_all(now, source, needs_keys, &mut ended);
            }
            for slots in delta.minus.chunks(source.width) {
                let index = self.rules[source.rule].matches.find(slots);
                ended.extend(index.and_then(|index| self.end(now, source, index, needs_keys)));
            }
        }
        for (source, delta) in &sources {
            for slots in delta.plus.chunks(source.width) {
                let earlier = Some(&unreacted)
                    .filter(|all| !all.is_empty())
                    .and_then(|all| {
                        all.get(
                            &source
                                .parts
                                .facts_key(&now.view.tuple(slots), &mut self.bytes),
                        )
                    });
                let beginning = Beginning {
                    causes: earlier.map_or_else(|| now.shared_causes(), Clone::clone),
                    is_loop: earlier.is_none() && now.is_loop(&self.rules[source.rule].manner),
                    has_call: false,
                };
                self.begin(now, source, slots, beginning);
            }
        }
        // An ended match may reappear once conclusions have been derived from this step's call answers.
        self.suspects = ended;
    }

    /// Returns the matches that had not reacted yet when their own rule's write ended them. The map is keyed by the
    /// matches' facts. If the same facts match again with other values, the new match does not count as caused by that
    /// write.
    fn unreacted(&mut self, now: &Now<'_>, sources: &[(Source, &Delta)]) -> BTreeMap<Key, Causes> {
        let mut found = BTreeMap::new();
        for (source, delta) in sources {
            let rule = &mut self.rules[source.rule];
            if delta.plus.is_empty() || !now.is_loop(&rule.manner) {
                continue;
            }
            let ending: Vec<u32> = match delta.clears {
                true => rule.matches.all().map(|(index, _)| index).collect(),
                false => delta
                    .minus
                    .chunks(source.width)
                    .filter_map(|slots| rule.matches.find(slots))
                    .collect(),
            };
            for index in ending {
                let causes = match rule.matches.standing(index) {
                    Standing::Plain { causes, .. } => causes,
                    Standing::Keyed { key, .. }
                        if let Some(group) = self.groups.get(key)
                            && matches!(group.state, State::Waiting | State::Due) =>
                    {
                        &group.causes
                    }
                    _ => continue,
                };
                let tuple = now.view.tuple(rule.matches.slots(index));
                found.insert(
                    source.parts.facts_key(&tuple, &mut self.bytes),
                    causes.clone(),
                );
            }
        }
        found
    }

    /// Returns the current matches of a rule whose reactions this process suppressed to break a loop.
    pub(crate) fn cut_matches(&self, rule: &str) -> impl Iterator<Item = &[Slot]> {
        let pools = self
            .by_name
            .get(rule)
            .map(|index| &self.rules[*index].matches);
        pools.into_iter().flat_map(|pool| {
            pool.all().filter_map(|(index, standing)| match standing {
                Standing::Keyed { key, .. } if self.groups.get(key)?.is_cut => {
                    Some(pool.slots(index))
                }
                _ => None,
            })
        })
    }

    /// Forgets the matches that ended in this step and did not reappear.
    pub(crate) fn end_step(&mut self, now: &Now<'_>) {
        for key in std::mem::take(&mut self.suspects) {
            self.forget_ended(key);
        }
        self.forget_replaced();
        let awaited = self.end_succession();
        for (key, record) in std::mem::take(&mut self.restored) {
            if self.is_unknown(&record.rule) || awaited.contains(&record.rule) {
                self.unknown.insert(key, record);
                continue;
            }
            let rule = record.rule;
            let index = self.by_name.get(&rule);
            let may_call = index.is_none_or(|index| self.rules[*index].manner.logs_calls());
            match record.state {
                RecordState::Failed { at, why } if may_call => {
                    self.failures.add(key, Failure { rule, at, why });
                    self.failures.end(key);
                }
                _ => _ = self.changes.insert((rule, key), None),
            }
        }
        while let Some((key, failure)) = self.failures.evict() {
            self.changes.insert((failure.rule, key), None);
        }
        self.halt_over_rate_limit(now);
    }

    /// Whether the matches of a rule are unknown, because a resource limit has stopped it or its facts may be outdated.
    pub(super) fn is_unknown(&self, rule: &str) -> bool {
        let index = self.by_name.get(rule);
        let halted = index.and_then(|index| self.rules[*index].status.halted);
        halted.is_some_and(HaltReason::is_stop) || self.uncertain.contains(rule)
    }

    // Ends all matches of a rule.
    fn end_all(
        &mut self,
        now: &Now<'_>,
        source: &Source,
        needs_keys: bool,
        ended: &mut BTreeSet<Key>,
    ) {
        let all = self.rules[source.rule].matches.all();
        let keyed =
            all.filter(|(_, standing)| needs_keys || matches!(standing, Standing::Keyed { .. }));
        let keyed: Vec<u32> = keyed.map(|(index, _)| index).collect();
        for index in keyed {
            ended.extend(self.end(now, source, index, needs_keys));
        }
        self.note_unwritten(source.rule, self.rules[source.rule].plain, None);
        let rule = &mut self.rules[source.rule];
        rule.forget_plain(rule.plain);
        (rule.matches, rule.queue) = Default::default();
        self.ready.remove(&source.rule);
    }

    // Ends a match. Returns its key if no other match has that key.
    fn end(&mut self, now: &Now<'_>, source: &Source, index: u32, needs_key: bool) -> Option<Key> {
        let rule = source.rule;
        if needs_key {
            self.give_key(now, rule, &source.parts, index);
        }
        self.unqueue(now, rule, index);
        let reacting = &mut self.rules[rule];
        let standing = std::mem::take(reacting.matches.standing_mut(index));
        reacting.matches.remove(index);
        let Standing::Keyed { key, at, .. } = standing else {
            reacting.forget_plain(1);
            self.note_unwritten(rule, 1, None);
            return None;
        };
        let group = self.groups.get_mut(&key)?;
        group.matches.swap_remove(at as usize);
        if let Some(moved) = group.matches.get(at as usize)
            && let Standing::Keyed { at: place, .. } = reacting.matches.standing_mut(*moved)
        {
            *place = at;
        }
        group.matches.is_empty().then_some(key)
    }

    fn begin(&mut self, now: &Now<'_>, source: &Source, slots: &[Slot], mut beginning: Beginning) {
        let may_inherit = self.may_inherit(source);
        let Source { rule, parts, .. } = source;
        let rule = *rule;
        self.begun += 1;
        let reacting = &mut self.rules[rule];
        let (width, depth) = (slots.len(), parts.places.len());
        if !reacting.matches.has_size(width, depth) {
            // The matches of the previous rule set have ended.
            reacting.matches = Pool::new(width, depth);
        }
        // The matches of the previous rule set needed that set's tables for comparison. They are all gone now, so
        // switch to the new tables.
        reacting.parts = Some(parts.clone());
        let stamps = parts.places.iter().map(|(place, table, _)| {
            now.view.tables[*table as usize].stamp(slots[*place as usize])
        });
        // Without `per`, no two matches have the same key. So the key is computed only if it must be compared with
        // other keys, such as the keys of restored records.
        let is_plain = parts.per.is_none()
            && !reacting.manner.waits()
            && self.old.is_none()
            && reacting.status.matches == reacting.plain
            && self.restored.is_empty()
            && !reacting.manner.logs_calls()
            && self.unknown.is_empty()
            && !self.is_restore
            && !may_inherit
            && !beginning.is_loop;
        if is_plain {
            let standing = Standing::Plain {
                from: now.view.now.as_ns(),
                causes: beginning.causes,
            };
            let index = reacting.matches.add(slots, stamps, standing);
            reacting.plain += 1;
            reacting.status.matches += 1;
            reacting.status.due += 1;
            return self.queue(now, rule, index);
        }
        let key = parts.key(&now.view.tuple(slots), &mut self.bytes);
        if !self.groups.contains_key(&key) {
            beginning.has_call = may_inherit && self.inherit(now, source, slots, key);
            let group = self.new_group(now, rule, key, slots, beginning);
            self.groups.insert(key, group);
        }
        let Some(group) = self.groups.get_mut(&key) else {
            return;
        };
        let standing = Standing::Keyed {
            key,
            at: group.matches.len() as u32,
            tries: group.tries,
        };
        let index = self.rules[rule].matches.add(slots, stamps, standing);
        group.matches.push(index);
        if group.state == State::Due {
            self.queue(now, rule, index);
        } else if group.state == State::Waiting {
            self.follow_fact_time(now, key, slots);
        }
    }

    /// Returns the key of a match, and caches it in the match.
    pub(super) fn key(&mut self, now: &Now<'_>, rule: usize, index: u32) -> Option<Key> {
        let parts = self.rules[rule].parts.clone()?;
        self.give_key(now, rule, &parts, index);
        match self.rules[rule].matches.standing(index) {
            Standing::Keyed { key, .. } => Some(*key),
            _ => None,
        }
    }

    fn give_key(&mut self, now: &Now<'_>, rule: usize, parts: &KeyParts, index: u32) {
        let reacting = &mut self.rules[rule];
        let Standing::Plain { from, causes } = reacting.matches.standing_mut(index) else {
            return;
        };
        let (from, causes) = (*from, causes.take());
        let slots = reacting.matches.slots(index);
        let key = parts.key(&now.view.tuple(slots), &mut self.bytes);
        *reacting.matches.standing_mut(index) = Standing::Keyed {
            key,
            at: 0,
            tries: 0,
        };
        reacting.plain = reacting.plain.saturating_sub(1);
        let group = Group {
            matches: SmallVec::inline([index]),
            causes,
            ..Group::new(rule, from)
        };
        let other = self.groups.insert(key, group);
        debug_assert!(
            other.is_none(),
            "two matches of this rule produce the same key"
        );
    }

    fn new_group(
        &mut self,
        now: &Now<'_>,
        rule: usize,
        key: Key,
        slots: &[Slot],
        beginning: Beginning,
    ) -> Group {
        let time = now.view.now.as_ns();
        // An earlier match with this key ended after its call had failed. Move that failure record to a key that no
        // call will ever use.
        if let Some(failure) = self.failures.remove(key) {
            self.changes.insert((failure.rule.clone(), key), None);
            self.newest_from = time.max(self.newest_from.saturating_add(1));
            let moved = record_key(key, Timestamp::from_ns(self.newest_from));
            self.keep_failure(moved, failure);
        }
        let reacting = &mut self.rules[rule];
        reacting.status.matches += 1;
        let manner = &reacting.manner;
        let has_record = manner.has_records;
        let earliest = time.saturating_add(manner.delay_ns(&now.view.tuple(slots)));
        let caught_up = earliest.max(time.saturating_add(CATCH_UP_MS_MAX as i64 * 1_000_000));
        let mut group = Group::new(rule, earliest);
        group.causes = beginning.causes;
        let is_held = self.is_history && manner.logs_calls() && self.reacts != Some(false);
        if let Some(record) = self
            .restored
            .remove(&key)
            .or_else(|| self.unknown.remove(&key))
        {
            group.has_record = true;
            if let RecordState::Timed { fact_from, .. } = record.state {
                group.fact_from = Some(fact_from);
            } else if let RecordState::Waiting { .. } = record.state {
                self.resumed.insert(key);
            }
            match record.state {
                RecordState::Waiting { from }
                | RecordState::Timed { from, .. }
                | RecordState::Pending { from, .. } => {
                    group.from = from.as_ns();
                    if beginning.has_call || self.outbox.get(record_key(key, from)).is_some() {
                        group.state = State::Running;
                    } else if group.from > earliest {
                        // The previous process exited while a replica was catching up, or its clock was ahead.
                        let may_be_held = manner.logs_calls() && !self.never_catches_up;
                        let latest = if may_be_held { caught_up } else { earliest };
                        self.held.extend(may_be_held.then_some((key, earliest)));
                        // The time in the key of a call can be slightly ahead, and must stay.
                        if group.from > latest.saturating_add(SECOND_NS) {
                            group.from = latest;
                            let from = Timestamp::from_ns(latest);
                            group.note(
                                &mut self.changes,
                                &manner.name,
                                key,
                                true,
                                RecordState::Waiting { from },
                            );
                        }
                    }
                }
                RecordState::Old { .. } => group.state = State::Old,
                RecordState::Paced { .. } => {}
                RecordState::Fired { answer, .. } => {
                    group.state = State::Fired;
                    group.answer.clone_from(&answer);
                    if answer.is_some() {
                        self.answers.push((record.rule, key, answer));
                    }
                }
                RecordState::Failed { at, why } => {
                    group.state = State::Failed;
                    if manner.logs_calls() {
                        let rule = record.rule;
                        self.failures.add(key, Failure { rule, at, why });
                    }
                }
            }
        } else if beginning.is_loop || self.is_restore && !manner.is_never_skipped {
            (group.state, group.is_cut) = (State::Fired, !self.is_restore);
            reacting.status.loops_cut += u64::from(group.is_cut);
            if group.is_cut && reacting.status.loops_cut == 1 {
                self.warnings.push(now.loop_warning(&manner.name));
            }
            let (at, answer) = (now.view.now, None);
            group.note(
                &mut self.changes,
                &manner.name,
                key,
                has_record,
                RecordState::Fired { at, answer },
            );
        } else if let Some(old) = self
            .old
            .as_mut()
            .filter(|_| has_record && manner.target != Target::Own)
        {
            old.entry(rule).or_default().push(key);
            group.state = State::Old;
            group.note(
                &mut self.changes,
                &manner.name,
                key,
                true,
                RecordState::Old { at: now.view.now },
            );
        } else if manner.waits() || is_held {
            if is_held {
                group.from = caught_up;
                self.held.insert(key, earliest);
            }
            let from = Timestamp::from_ns(group.from);
            group.note(
                &mut self.changes,
                &manner.name,
                key,
                has_record,
                RecordState::Waiting { from },
            );
        }
        if group.state == State::Due && group.from > time {
            group.state = State::Waiting;
            self.timers.insert((group.from, key));
        }
        reacting.status.due += u64::from(group.state == State::Due);
        reacting.status.failed += u64::from(group.state == State::Failed);
        group
    }

    pub(super) fn forget_ended(&mut self, key: Key) {
        let Some(group) = self
            .groups
            .get(&key)
            .filter(|group| group.matches.is_empty())
        else {
            return;
        };
        let rule = &mut self.rules[group.rule];
        rule.status.matches = rule.status.matches.saturating_sub(1);
        match group.state {
            State::Waiting => drop(self.timers.remove(&(group.from, key))),
            State::Due => rule.status.due = rule.status.due.saturating_sub(1),
            State::Failed => rule.status.failed = rule.status.failed.saturating_sub(1),
            State::Running | State::Fired | State::Old => {}
        }
        let stays = group.state == State::Failed && self.failures.end(key);
        if group.has_record && !stays {
            let name = &rule.manner.name;
            self.changes.insert((name.clone(), key), None);
            if rule.manner.keeps_answer {
                self.answers.push((name.clone(), key, None));
            }
        }
        let Group { rule, state, .. } = *group;
        self.groups.remove(&key);
        self.note_unwritten(rule, u64::from(state == State::Due), Some(key));
        if self.held.remove(&key).is_some() && state == State::Waiting {
            self.note_uncalled(rule);
        }
    }
}

impl Now<'_> {
    // Whether a match that begins now was caused by its own rule.
    fn is_loop(&self, manner: &Manner) -> bool {
        let causes = self.causes;
        causes.len() >= CAUSES_MAX || causes.contains(&manner.name) && !manner.again
    }

    fn loop_warning(&self, rule: &str) -> Text {
        let why = match self.causes.len() >= CAUSES_MAX {
            true => format!("the rule does not react to a match that was caused by a chain of {CAUSES_MAX} rules or triggers"),
            false => "the rule does not react to a match that its own write caused, unless you add `again`".to_owned(),
        };
        format!("rule {rule}: a loop was stopped: {why}. `dhlrs rules status` counts further loops")
            .into()
    }

    fn shared_causes(&self) -> Causes {
        (!self.causes.is_empty()).then(|| Arc::new(self.causes.to_vec()))
    }
}

impl Group {
    // Creates a group of matches that may react.
    fn new(rule: usize, from: i64) -> Self {
        Self {
            rule,
            matches: SmallVec::new(),
            state: State::Due,
            from,
            fact_from: None,
            causes: None,
            tries: 0,
            failing_since: None,
            has_record: false,
            is_cut: false,
            answer: None,
        }
    }

    pub(super) fn note(
        &mut self,
        changes: &mut BTreeMap<(Text, Key), Option<RecordState>>,
        rule: &Text,
        key: Key,
        has_record: bool,
        state: RecordState,
    ) {
        if has_record {
            self.has_record = true;
            let state = match (state, self.fact_from) {
                (RecordState::Waiting { from }, Some(fact_from)) => {
                    RecordState::Timed { from, fact_from }
                }
                (state, _) => state,
            };
            changes.insert((rule.clone(), key), Some(state));
        }
    }
}
