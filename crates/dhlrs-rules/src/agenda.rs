//! Which match reacts next, and what is remembered of each.

mod calls;
mod choice;
mod failures;
mod matches;
mod outbox;
mod outcome;
mod pool;
mod queue;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use dhlrs_bag::{Text, Timestamp};
use foldhash::fast::FixedState;
use hashbrown::HashMap;
use smallvec::SmallVec;
use triomphe::Arc;

use crate::{
    FunctionOptions, HaltReason, Halted, Key, Record, RecordChange, RecordState, RuleStatus,
    network::{KeyParts, NodeId, Slot, View},
};
pub use choice::CALLS_MAX;
pub(crate) use choice::{Chosen, Next};
use failures::{Failure, Failures};
use outbox::Outbox;
pub(crate) use outbox::{Call, Spelled};
use pool::{Pool, Standing};
use queue::Queue;

/// The most rules that may lead to each other.
pub const CAUSES_MAX: usize = 16;

const SECOND_NS: i64 = 1_000_000_000;
/// The longest pause before a reaction is tried again.
const PAUSE_NS_MAX: i64 = 600 * SECOND_NS;
/// A call that has failed for this long is given up.
const FAILING_NS_MAX: i64 = 86_400 * SECOND_NS;

/// Matches of all rules that react.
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
    /// Calls in flight.
    calls: usize,
    outbox: Outbox,
    failures: Failures,
    /// Whether a rule logs its calls.
    has_calls: bool,
    /// Whether the caller carries out reactions. `None`: it has neither said so nor asked for one.
    pub(crate) reacts: Option<bool>,
    /// Whether the changes of this step are old history.
    pub(crate) is_history: bool,
    /// Matches whose calls wait for a replica to catch up, each with the time in ns at which its `after` is over.
    held: BTreeMap<Key, i64>,
    /// The greatest time in the key of a logged call or of a failure, in ns.
    newest_from: i64,
    waits: Option<Wait>,
    /// Records of an earlier process, until their matches are found.
    restored: BTreeMap<Key, Record>,
    /// The restored records of stopped and uncertain rules. Their matches may still be found.
    unknown: BTreeMap<Key, Record>,
    /// Rules whose facts may be older than their records.
    uncertain: BTreeSet<Text>,
    /// Rules whose matches stay due, and do not react.
    pub(crate) on_hold: BTreeSet<Text>,
    /// Whether conclusions follow from answers, so that matches may return within a step.
    has_answers: bool,
    /// Keys of stopped rules. Another text shows whether their matches still exist.
    orphans: BTreeSet<Key>,
    suspects: BTreeSet<Key>,
    changes: BTreeMap<(Text, Key), Option<RecordState>>,
    halted: Vec<Halted>,
    pub(crate) warnings: Vec<Text>,
    /// Answers that came or went, with the rule of each.
    pub(crate) answers: Vec<(Text, Key, Option<Text>)>,
    bytes: Vec<u8>,
}

/// A node that has the matches of a rule.
#[derive(Clone, Debug)]
pub(crate) struct Source {
    pub(crate) rule: usize,
    pub(crate) parts: Arc<KeyParts>,
    /// How many slots a match has.
    pub(crate) width: usize,
}

/// What the text says of a rule that reacts.
#[derive(Clone, Debug, Default)]
pub(crate) struct Manner {
    pub(crate) name: Text,
    /// The place in the text.
    pub(crate) order: usize,
    pub(crate) salience: i64,
    pub(crate) after_ns: i64,
    pub(crate) again: bool,
    pub(crate) target: Target,
    /// The store remembers its reactions.
    pub(crate) has_records: bool,
    /// Conclusions follow from the answers of its calls.
    pub(crate) keeps_answer: bool,
    /// The rule as it is spelled.
    pub(crate) text: Text,
}

impl Manner {
    /// Whether the calls of the rule go through the [`Outbox`].
    const fn logs_calls(&self) -> bool {
        self.has_records && matches!(self.target, Target::Function(_))
    }
}

/// What a reaction depends on.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) enum Target {
    /// A rule that only logs.
    #[default]
    Log,
    Store(Text),
    Function(Text),
}

#[derive(Debug, Default)]
struct Reacting {
    manner: Manner,
    parts: Option<Arc<KeyParts>>,
    matches: Pool,
    /// How many of them are [`Standing::Plain`].
    plain: u64,
    queue: Queue,
    status: RuleStatus,
    /// Matches that were due when the rule was allowed to go on.
    exempt: u64,
    /// When the rule reacted within the last minute.
    recent: VecDeque<i64>,
}

// Matches with one key.
#[derive(Debug)]
struct Group {
    rule: usize,
    matches: SmallVec<[u32; 1]>,
    state: State,
    /// From when on it may react.
    from: i64,
    /// The rules that led to it; `None`: none.
    causes: Option<Arc<Vec<Text>>>,
    tries: u32,
    failing_since: Option<i64>,
    has_record: bool,
    /// Whether it counts as having reacted, because its own rule led to it.
    is_cut: bool,
    /// The answer of its call, if conclusions follow from it.
    answer: Option<Text>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    Waiting,
    Due,
    Running,
    Fired,
    Failed,
}

// A store or a function that does not answer rests, each time longer.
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
    /// For the outcome of a write.
    Outcome(Key),
    /// For a revision of a store, but not for ever.
    Revision {
        store: Text,
        revision: u64,
        until: i64,
    },
}

impl Reacting {
    // Counts a reaction for the brake.
    fn count_reaction(&mut self, now: &Now<'_>) {
        if now.reactions_max < u64::MAX {
            self.recent.push_back(now.view.now.as_ns());
        }
    }

    fn forget_old_reactions(&mut self, now: &Now<'_>) {
        const MINUTE_NS: i64 = 60 * SECOND_NS;
        let time = now.view.now.as_ns();
        let is_old = |first: &mut i64| *first <= time.saturating_sub(MINUTE_NS);
        while self.recent.pop_front_if(is_old).is_some() {}
    }

    // Takes matches out of the counts of which nothing is remembered.
    fn forget_plain(&mut self, count: u64) {
        self.plain = self.plain.saturating_sub(count);
        self.status.matches = self.status.matches.saturating_sub(count);
        self.status.due = self.status.due.saturating_sub(count);
    }
}

/// A step, as the agenda needs it.
pub(crate) struct Now<'a> {
    pub(crate) view: View<'a>,
    /// The rules that led to the changes.
    pub(crate) causes: &'a [Text],
    /// The most matches of a rule that may be due, and reactions within a minute.
    pub(crate) reactions_max: u64,
}

impl Agenda {
    /// Takes on the rules of a text. Nodes of the former one are still known, until their matches
    /// are taken back.
    pub(crate) fn plan(&mut self, rules: Vec<(Manner, NodeId, Source)>) {
        for (manner, node, mut source) in rules {
            let index = *self.by_name.entry(manner.name.clone()).or_insert_with(|| {
                self.free_rules.pop().unwrap_or_else(|| {
                    self.rules.push(Reacting::default());
                    self.rules.len() - 1
                })
            });
            let rule = &mut self.rules[index];
            let is_stopped = !matches!(rule.status.halted, None | Some(HaltReason::Flood { .. }));
            if is_stopped || rule.manner.text != manner.text {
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
        self.has_calls = self.rules.iter().any(|rule| rule.manner.logs_calls());
        // Another text may read other fields of the answers.
        let answers = self.groups.iter().filter_map(|(key, group)| {
            let name = self.rules[group.rule].manner.name.clone();
            Some((name, *key, Some(group.answer.clone()?)))
        });
        self.answers.extend(answers);
    }

    /// Names the rules whose restored records stay without a match.
    pub(crate) fn set_uncertain(&mut self, rules: BTreeSet<Text>) {
        self.uncertain = rules;
        self.restored.append(&mut self.unknown);
    }

    pub(crate) fn set_function_options(&mut self, function: &str, options: FunctionOptions) {
        self.outbox.set_options(function, options);
    }

    /// Forgets the nodes that are gone.
    pub(crate) fn prune(&mut self, nodes: &BTreeSet<NodeId>) {
        self.by_node.retain(|node, _| nodes.contains(node));
        let kept: BTreeSet<usize> = self.by_node.values().map(|source| source.rule).collect();
        for index in self.by_name.values().filter(|index| !kept.contains(index)) {
            self.rules[*index] = Reacting::default();
            self.free_rules.push(*index);
        }
        self.by_name.retain(|_, index| kept.contains(index));
    }

    /// The rule was halted in an earlier process.
    pub(crate) fn halt(&mut self, name: &str, why: HaltReason) {
        if let Some(index) = self.by_name.get(name) {
            self.rules[*index].status.halted = Some(why);
        }
    }

    /// Stops a rule whose matches are no longer known. Its records stay.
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

    pub(super) fn brake(&mut self, now: &Now<'_>) {
        let reactions_max = now.reactions_max;
        let calling = self.outbox.rules();
        let calling = calling.filter_map(|rule| self.by_name.get(rule));
        for &index in self.ready.iter().chain(calling) {
            let rule = &mut self.rules[index];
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

    /// The place of a rule in the text, and its first match with a key.
    pub(crate) fn slots(&self, key: Key) -> Option<(usize, Vec<Slot>)> {
        let key = self.outbox.get(key).map_or(key, |call| call.of);
        let group = self.groups.get(&key)?;
        let rule = &self.rules[group.rule];
        let found = group.matches.first()?;
        Some((rule.manner.order, rule.matches.slots(*found).to_vec()))
    }

    /// The matches of rules with records: those that have begun their reaction, or those that have not.
    pub(crate) fn recorded(&self, has_reacted: bool) -> impl Iterator<Item = Chosen> {
        let rules = self.rules.iter().filter(|rule| rule.manner.has_records);
        rules.flat_map(move |rule| {
            rule.matches.all().filter_map(move |(index, standing)| {
                let (key, state) = match standing {
                    Standing::Keyed { key, at: 0, .. } => (*key, self.groups.get(key)?.state),
                    Standing::Plain { .. } => (Key::default(), State::Due),
                    _ => return None,
                };
                let is_open = matches!(state, State::Waiting | State::Due);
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
        // A store may lose the end of a step in a crash. The record of a match then leads to its call again, with the same key.
        changes.sort_by_key(|change| matches!(change.state, Some(RecordState::Pending { .. })));
        changes
    }

    pub(crate) fn has_news(&self) -> bool {
        !self.changes.is_empty() || !self.halted.is_empty() || !self.warnings.is_empty()
    }

    pub(crate) fn take_halted(&mut self) -> Vec<Halted> {
        std::mem::take(&mut self.halted)
    }

    /// Why a rule does not react. `None`: it does, or it is no rule that reacts.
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
