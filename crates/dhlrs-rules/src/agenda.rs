//! The agenda: chooses the next match to react, and tracks the reaction state of each match.

mod calls;
mod choice;
mod delays;
mod fact_times;
mod failures;
mod losses;
mod matches;
mod outbox;
mod outcome;
mod own_facts;
mod pace;
mod pool;
mod queue;
mod succession;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use dhlrs_bag::{Text, Timestamp};
use dhlrs_expr::Expression;
use foldhash::fast::FixedState;
use hashbrown::HashMap;
use smallvec::SmallVec;
use triomphe::Arc;

use crate::{
    FunctionOptions, HaltReason, Halted, Key, Record, RecordChange, RecordState, RuleStatus,
    network::{KeyParts, NodeId, Slot, View},
    rules::Drops,
};
pub(crate) use choice::{Chosen, Next};
use failures::{Failure, Failures};
use outbox::Outbox;
pub(crate) use outbox::{Call, Spelled};
use pace::{Debt, Pace};
use pool::{Pool, Standing};
use queue::Queue;

/// The maximum length of a chain of rules that trigger each other.
pub const CAUSES_MAX: usize = 16;

const SECOND_NS: i64 = 1_000_000_000;
/// The maximum backoff, in ns, before a reaction is retried.
const PAUSE_NS_MAX: i64 = 600 * SECOND_NS;
/// The pause in ns before a rule retries a write that a full store has refused.
const FULL_PAUSE_NS: i64 = 2 * SECOND_NS;
/// The time in ns after which a call that keeps failing is abandoned.
const FAILING_NS_MAX: i64 = 86_400 * SECOND_NS;

/// The matches of all rules that have a reaction.
#[derive(Debug, Default)]
pub(crate) struct Agenda {
    rules: Vec<Reacting>,
    free_rules: Vec<usize>,
    by_name: BTreeMap<Text, usize>,
    by_node: BTreeMap<NodeId, Source>,
    groups: HashMap<Key, Group, FixedState>,
    /// Rules with a match that may react.
    ready: BTreeSet<usize>,
    /// Matches that may react later.
    timers: BTreeSet<(i64, Key)>,
    targets: BTreeMap<Target, Pause>,
    /// The number of calls in flight that are not logged.
    calls: usize,
    outbox: Outbox,
    failures: Failures,
    /// Whether any rule logs its calls.
    has_calls: bool,
    /// Whether the caller executes reactions. `None`: unknown, because the caller has neither stated its role nor
    /// requested a reaction.
    pub(crate) reacts: Option<bool>,
    /// Whether the changes of this step are old history.
    pub(crate) is_history: bool,
    /// Whether new matches are treated as having already reacted.
    pub(crate) is_restore: bool,
    /// Whether a write of these rules or a new rule set causes the changes. A write that it ends is not counted as dropped.
    pub(crate) is_deliberate: bool,
    /// The times of the facts that have arrived in this revision.
    pub(crate) fact_times: BTreeSet<Timestamp>,
    /// The waiting matches that this revision has restored. Their facts are no new readings.
    resumed: BTreeSet<Key>,
    /// Whether any rule writes own facts.
    pub(crate) has_own: bool,
    /// Whether no source is a replica, so that no restored match waits for a catch-up.
    pub(crate) never_catches_up: bool,
    /// `None`: rules halt at the rate limit.
    pace: Option<Pace>,
    /// The used part of each rule's pace, keyed by rule name. It outlives the rule, as its calls do.
    debts: BTreeMap<Text, Debt>,
    /// Whether a source is a replica or a mirror, so that a cycle of writes may pass through other nodes.
    pub(crate) has_remote_sources: bool,
    /// The rules that hold even a single match of `old`.
    beginners: BTreeSet<Text>,
    /// The matches that a new rule set has found so far, keyed by rule. `None`: new matches react as usual.
    old: Option<BTreeMap<usize, Vec<Key>>>,
    /// The number of matches that have begun since the last write of own facts.
    begun: u64,
    /// Whether a write of own facts was lost because its rule could not react, and the caller has not asked since.
    pub(crate) has_lost_own: bool,
    /// Each source store to which a write was lost since the caller has asked, with the rule of that write.
    pub(crate) lost_writes: BTreeMap<Text, Text>,
    /// The ended matches whose writes a new match replaces.
    replaced: BTreeSet<Key>,
    /// The work that each rule's writes of own facts have caused in this revision.
    efforts: BTreeMap<usize, own_facts::Effort>,
    /// Matches whose calls wait for a replica to catch up. Each value is the time in ns at which the match's `after`
    /// delay expires.
    held: BTreeMap<Key, i64>,
    /// The latest timestamp used in the key of a logged or failed call, in ns. New calls use a later timestamp, so that
    /// their keys are distinct.
    newest_from: i64,
    waits: Option<Wait>,
    /// Reaction records saved by an earlier process, kept until their matches are found again.
    restored: BTreeMap<Key, Record>,
    /// Restored reaction records whose matches may still be found. Their rules were stopped by a resource limit, or are
    /// listed in `uncertain`.
    unknown: BTreeMap<Key, Record>,
    /// Rules whose facts may be older than their reaction records.
    uncertain: BTreeSet<Text>,
    /// Rules that are on hold: their matches stay due but do not react.
    pub(crate) on_hold: BTreeSet<Text>,
    /// Whether any conclusions depend on call answers. If so, a match may disappear and reappear within one step.
    has_answers: bool,
    /// Match keys of rules that a resource limit has stopped. The next rule set determines whether their matches still
    /// exist.
    orphans: BTreeSet<Key>,
    suspects: BTreeSet<Key>,
    succession: succession::Succession,
    changes: BTreeMap<(Text, Key), Option<RecordState>>,
    halted: Vec<Halted>,
    pub(crate) warnings: Vec<Text>,
    /// The call answers that were added or removed, each with its rule's name.
    pub(crate) answers: Vec<(Text, Key, Option<Text>)>,
    bytes: Vec<u8>,
}

/// A network node that produces the matches of a rule.
#[derive(Clone, Debug)]
pub(crate) struct Source {
    pub(crate) rule: usize,
    pub(crate) parts: Arc<KeyParts>,
    /// How many facts (table slots) a match has.
    pub(crate) width: usize,
}

/// The declared options of a rule that reacts.
#[derive(Clone, Debug, Default)]
pub(crate) struct Manner {
    pub(crate) name: Text,
    /// The position of the rule in the source.
    pub(crate) order: usize,
    pub(crate) salience: i64,
    pub(crate) after_ns: i64,
    /// The delay that a match takes from its facts, instead of `after_ns`.
    pub(crate) after: Option<Expression>,
    /// The time columns of the facts of a match.
    pub(crate) times: Vec<Expression>,
    /// Whether the rule's oldest match reacts first, and not its newest.
    pub(crate) is_oldest_first: bool,
    /// Whether the rule creates a missing own fact, or removes one. If its match were skipped, other rules would lack the fact,
    /// or an alarm would stay open for ever.
    pub(crate) is_never_skipped: bool,
    pub(crate) again: bool,
    pub(crate) drops: Drops,
    pub(crate) target: Target,
    /// Whether the store persists the rule's reaction state.
    pub(crate) has_records: bool,
    /// Whether the rule derives conclusions from the answers to its calls.
    pub(crate) keeps_answer: bool,
    /// The source text of the conditions and actions. A change of it, or of `again`, resumes a halted rule.
    pub(crate) text: Text,
}

impl Manner {
    /// Whether the calls of the rule go through the [`Outbox`].
    const fn logs_calls(&self) -> bool {
        self.has_records && matches!(self.target, Target::Function(_))
    }
}

/// A dependency of a reaction.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) enum Target {
    /// A rule that only logs.
    #[default]
    Log,
    /// A rule that writes own facts.
    Own,
    Store(Text),
    Function(Text),
}

#[derive(Debug, Default)]
struct Reacting {
    manner: Manner,
    parts: Option<Arc<KeyParts>>,
    matches: Pool,
    /// The number of the rule's matches that are [`Standing::Plain`].
    plain: u64,
    queue: Queue,
    status: RuleStatus,
    /// The number of matches that were due when the rule was resumed.
    exempt: u64,
    /// The times of the rule's reactions within the last minute.
    recent: VecDeque<i64>,
    /// The subjects of the rule's writes in the second `written_in`.
    written: BTreeSet<Key>,
    /// The time of the last write, in seconds.
    written_in: i64,
    /// The time in ns at which a full store refused the rule's last write. `None`: that write had another outcome.
    refused_at: Option<i64>,
}

// The matches that share one key.
#[derive(Debug)]
struct Group {
    rule: usize,
    matches: SmallVec<u32, 1>,
    state: State,
    /// The earliest time at which the match may react.
    from: i64,
    /// The time of the facts at which the delay ends too. `None`: no fact with a time has arrived during the delay.
    fact_from: Option<Timestamp>,
    /// The chain of rules that caused the match. `None`: no rule caused it.
    causes: Option<Arc<Vec<Text>>>,
    tries: u32,
    failing_since: Option<i64>,
    has_record: bool,
    /// Whether the match's reaction is suppressed to break a loop: the rule's own write caused the match. The match is
    /// treated as having reacted.
    is_cut: bool,
    /// The answer to the match's call, if the rule derives conclusions from answers.
    answer: Option<Text>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    Waiting,
    Due,
    Running,
    Fired,
    Failed,
    /// The match is older than its paced rule, and waits for an operator.
    Old,
}

// The increasing backoff for a store or function that does not respond.
#[derive(Clone, Copy, Debug, Default)]
struct Pause {
    until: i64,
    length: i64,
}

impl Pause {
    fn double(&mut self, time: i64, length_max: i64) {
        self.length = self.length.saturating_mul(2).clamp(SECOND_NS, length_max);
        self.until = time.saturating_add(self.length);
    }
}

#[derive(Clone, Debug)]
enum Wait {
    /// Waiting for the outcome of a write.
    Outcome(Key),
    /// Waiting for a revision of a store, with a timeout.
    Revision {
        store: Text,
        revision: u64,
        until: i64,
    },
}

impl Reacting {
    /// Returns the end of the pause after a refusal by a full store. `None`: the rule may write at `time`.
    fn full_until(&self, time: i64) -> Option<i64> {
        let from = self.refused_at?;
        let until = from.saturating_add(FULL_PAUSE_NS);
        (from..until).contains(&time).then_some(until)
    }

    fn forget_old_reactions(&mut self, now: &Now<'_>) {
        const MINUTE_NS: i64 = 60 * SECOND_NS;
        let time = now.view.now.as_ns();
        let is_old = |first: &mut i64| *first <= time.saturating_sub(MINUTE_NS);
        while self.recent.pop_front_if(is_old).is_some() {}
    }

    // Subtracts plain matches, which have no remembered state, from the counts.
    fn forget_plain(&mut self, count: u64) {
        self.plain = self.plain.saturating_sub(count);
        self.status.matches = self.status.matches.saturating_sub(count);
        self.status.due = self.status.due.saturating_sub(count);
    }
}

/// The context of the current step that the agenda needs.
pub(crate) struct Now<'a> {
    pub(crate) view: View<'a>,
    /// The rules that led to the changes.
    pub(crate) causes: &'a [Text],
    /// The per-rule limit on both the number of due matches and the reactions per minute.
    pub(crate) reactions_max: u64,
}

impl Agenda {
    /// Loads a rule set. Nodes of the previous rule set remain known until their matches are retracted.
    pub(crate) fn plan(&mut self, rules: Vec<(Manner, NodeId, Source)>) {
        for (manner, node, mut source) in rules {
            let index = *self.by_name.entry(manner.name.clone()).or_insert_with(|| {
                self.free_rules.pop().unwrap_or_else(|| {
                    self.rules.push(Reacting::default());
                    self.rules.len() - 1
                })
            });
            let rule = &mut self.rules[index];
            let is_stopped = rule.status.halted.is_some_and(HaltReason::is_stop);
            if is_stopped || rule.manner.text != manner.text || rule.manner.again != manner.again {
                rule.status.halted = None;
                rule.exempt = rule.status.due + self.outbox.counts(&manner.name).pending;
                rule.recent.clear();
            }
            rule.manner = manner;
            source.rule = index;
            self.by_node.insert(node, source);
        }
        self.suspects.append(&mut self.orphans);
        self.restored.append(&mut self.unknown);
        self.has_answers = self.rules.iter().any(|rule| rule.manner.keeps_answer);
        self.has_own = self
            .rules
            .iter()
            .any(|rule| rule.manner.target == Target::Own);
        self.has_calls = self.rules.iter().any(|rule| rule.manner.logs_calls());
        // A rule whose source text has changed may read different fields of the answers.
        let answers = self.groups.iter().filter_map(|(key, group)| {
            let name = self.rules[group.rule].manner.name.clone();
            Some((name, *key, Some(group.answer.clone()?)))
        });
        self.answers.extend(answers);
    }

    /// Sets the rules whose restored reaction records are kept even if no match is found.
    pub(crate) fn set_uncertain(&mut self, rules: BTreeSet<Text>) {
        self.uncertain = rules;
        self.restored.append(&mut self.unknown);
    }

    pub(crate) fn set_function_options(&mut self, function: &str, options: FunctionOptions) {
        self.outbox.set_options(function, options);
    }

    pub(crate) fn pending_calls(&self) -> impl Iterator<Item = (&Text, usize)> {
        self.outbox.pending_calls()
    }

    /// Forgets the network nodes that no longer exist.
    pub(crate) fn prune(&mut self, nodes: &BTreeSet<NodeId>) {
        self.by_node.retain(|node, _| nodes.contains(node));
        let kept: BTreeSet<usize> = self.by_node.values().map(|source| source.rule).collect();
        for index in self.by_name.values().filter(|index| !kept.contains(index)) {
            self.rules[*index] = Reacting::default();
            self.free_rules.push(*index);
        }
        self.by_name.retain(|_, index| kept.contains(index));
    }

    /// Restores the halted status of a rule that exceeded a limit in an earlier process.
    pub(crate) fn halt(&mut self, name: &str, why: HaltReason) {
        self.halt_heirs(name, why);
        if let Some(index) = self.by_name.get(name) {
            self.rules[*index].status.halted = Some(why);
        }
    }

    /// Stops a rule whose matches are no longer known. Its reaction records are kept.
    pub(crate) fn stop(&mut self, name: &str, why: HaltReason) {
        self.halted.push(Halted {
            rule: Text::new(name),
            why,
        });
        let Some(index) = self.by_name.get(name) else {
            return;
        };
        let rule = &mut self.rules[*index];
        rule.status.halted = Some(why);
        // The rule resumes without an operator, who must still learn that it has missed revisions.
        self.has_lost_own |= why == HaltReason::Memory && rule.manner.target == Target::Own;
        rule.forget_plain(rule.plain);
        for (_, standing) in std::mem::take(&mut rule.matches).all() {
            if let Standing::Keyed { key, .. } = standing
                && let Some(group) = self.groups.get_mut(key)
            {
                group.matches.clear();
                self.orphans.insert(*key);
            }
        }
        rule.queue = Queue::default();
        self.ready.remove(index);
    }

    pub(crate) fn halt_over_rate_limit(&mut self, now: &Now<'_>) {
        if self.pace.is_some() {
            return;
        }
        let reactions_max = now.reactions_max;
        let calling = self.outbox.rules();
        let calling = calling.filter_map(|rule| self.by_name.get(rule));
        for &index in self.ready.iter().chain(calling) {
            let rule = &mut self.rules[index];
            if rule.manner.target == Target::Own {
                continue;
            }
            rule.forget_old_reactions(now);
            let mut due = rule.status.due;
            if !self.outbox.is_empty() {
                let calls = self.outbox.counts(&rule.manner.name);
                due += calls.pending - calls.in_flight;
            }
            let due = due.saturating_sub(rule.exempt);
            if due.max(rule.recent.len() as u64) > reactions_max && rule.status.halted.is_none() {
                let why = HaltReason::Flood { reactions_max };
                rule.status.halted = Some(why);
                self.halted.push(Halted {
                    rule: rule.manner.name.clone(),
                    why,
                });
            }
        }
    }

    /// Returns the rule's position in the source, and the facts (as table slots) of the first match with this key.
    pub(crate) fn slots(&self, key: Key) -> Option<(usize, Vec<Slot>)> {
        let key = self.outbox.get(key).map_or(key, |call| call.of);
        let group = self.groups.get(&key)?;
        let rule = &self.rules[group.rule];
        let found = group.matches.first()?;
        Some((rule.manner.order, rule.matches.slots(*found).to_vec()))
    }

    /// Returns matches of the rules that persist reaction state. `has_reacted` selects between the matches whose
    /// reaction has begun and the rest.
    pub(crate) fn recorded(&self, has_reacted: bool) -> impl Iterator<Item = Chosen> {
        let rules = self.rules.iter().filter(|rule| rule.manner.has_records);
        rules.flat_map(move |rule| {
            rule.matches.all().filter_map(move |(index, standing)| {
                let (key, state) = match standing {
                    Standing::Keyed { key, at: 0, .. } => (*key, self.groups.get(key)?.state),
                    Standing::Plain { .. } => (Key::default(), State::Due),
                    _ => return None,
                };
                let is_open = matches!(state, State::Waiting | State::Due | State::Old);
                (is_open != has_reacted).then(|| Chosen {
                    rule: rule.manner.order,
                    key,
                    slots: rule.matches.slots(index).to_vec(),
                    from: Timestamp::MIN,
                })
            })
        })
    }

    pub(crate) fn take_records(&mut self) -> Vec<RecordChange> {
        let changes = std::mem::take(&mut self.changes).into_iter();
        let changes = changes.map(|((rule, key), state)| RecordChange { rule, key, state });
        let mut changes: Vec<RecordChange> = changes.collect();
        // Write pending calls last, because a store may lose a step's last changes in a crash. If a pending call is
        // lost, the match's record causes the call to be made again, with the same key.
        changes.sort_by_key(|change| matches!(change.state, Some(RecordState::Pending { .. })));
        changes
    }

    /// The number of records that have changed since [`take_records`](Self::take_records).
    pub(crate) fn changed_records(&self) -> usize {
        self.changes.len()
    }

    pub(crate) fn has_news(&self) -> bool {
        !self.changes.is_empty() || !self.halted.is_empty() || !self.warnings.is_empty()
    }

    pub(crate) fn has_rule(&self, name: &str) -> bool {
        self.by_name.contains_key(name)
    }

    pub(crate) fn take_halted(&mut self) -> Vec<Halted> {
        std::mem::take(&mut self.halted)
    }

    /// Returns the limit that halted a rule's reactions, or `None` if the rule is not halted or has no reaction.
    pub(crate) fn halt_of(&self, rule: &str) -> Option<HaltReason> {
        self.rules[*self.by_name.get(rule)?].status.halted
    }

    pub(crate) fn status(&self, rule: &str) -> Option<RuleStatus> {
        let index = self.by_name.get(rule)?;
        let mut status = self.rules[*index].status.clone();
        let calls = self.outbox.counts(rule);
        status.pending = calls.pending;
        status.due += calls.pending - calls.in_flight;
        status.failed += self.failures.ended_of(rule);
        Some(status)
    }
}
