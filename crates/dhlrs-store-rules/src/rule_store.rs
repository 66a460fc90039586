//! The rule store kind. A rule store's nodes are the conclusions that rules draw from other stores of this process, and
//! records of their reactions.
//!
//! The rules see each published revision of the stores that they read, one after the other ([`sources`]).
//! Their conclusions are written to the store's own tree like ordinary changes, so readers, watches and other rules need no
//! special code for them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::num::NonZeroU64;
use std::sync::Arc;

use dhlrs_bag::{SubscriberId, Text, Timestamp};
use dhlrs_clock::Time;
use dhlrs_path::{NodeName, StoreName};
use dhlrs_rules::{Functions, Key, Outcome, Reaction, Reasoner, Rules};
use dhlrs_store_core::durable::freshness::Standing;
use dhlrs_store_core::durable::rules::{Progress, RuleOptions};
use dhlrs_store_core::edits::cause::{answer_id, named};
use dhlrs_store_core::port::Source;
use dhlrs_store_core::port::provenance::WholeState;
use dhlrs_store_core::request::OutgoingId;
use dhlrs_store_core::serving::readers::{CatchUp, Readers, stores_behind};
use dhlrs_store_core::serving::reads::Reads;
use dhlrs_store_core::state::State;

use crate::ages::Ages;
use crate::analysis::Analysis;
use crate::clock;
use crate::facts::Facts;
use crate::leadership::Leading;
use crate::memory::Shortage;
use crate::own_facts::OwnFacts;
use crate::placement::Reacts;
use crate::setup::RuleSetup;
use crate::sources::Sources;

/// The root attribute that contains the store's random id. The id makes the keys of the store's reactions unique.
pub(crate) const ID_ATTRIBUTE: &str = "id";
/// The root attribute that contains the hash of the most recently loaded rules file.
pub(crate) const FILE_ATTRIBUTE: &str = "file";

/// The attribute by which the writer of a rule set marks all current matches as already handled.
pub(crate) const SKIP_ATTRIBUTE: &str = "skip";

/// The configuration of a rule store. The rules themselves are the value of its node `rules`, and are read from there after
/// a restart.
#[derive(Clone, Debug, Default)]
pub struct RuleConfig {
    /// The text of a file with rules. It replaces the text in the store if the file has changed since it was loaded
    /// last. `None`: the stored text is kept.
    pub text: Option<String>,
    /// The process that executes reactions. `None`: the leader if the rules depend on a strong store, no process if
    /// they depend on a replicated store, and otherwise this process.
    pub reacts: Option<Reacts>,
    /// The per-rule rate limit. It limits both the number of due matches and the number of reactions per minute.
    /// `None`: rules are slowed to their pace, and never halted.
    pub reactions_max: Option<u64>,
    /// Pure functions that the rules may use.
    pub functions: Functions,
}

impl RuleConfig {
    /// `node` is the name of this process.
    pub fn options(&self, node: &NodeName) -> RuleOptions {
        RuleOptions {
            reacts: self.reacts.as_ref().map(|reacts| match reacts {
                Reacts::Here => node.to_string(),
                other => other.to_string(),
            }),
            reactions_max: self.reactions_max,
        }
    }
}

/// The parts of a store that its rules work with.
#[derive(Debug)]
pub struct RuleContext<'a> {
    pub state: &'a mut State,
    pub reads: &'a mut Reads,
    pub readers: &'a Readers,
    pub setup: &'a RuleSetup,
}

/// The state that only a rule store has.
#[derive(Debug, Default)]
pub struct RuleStore {
    pub(crate) options: RuleOptions,
    /// The reactions per minute to which each rule is slowed. `None`: the default, unless the store has a brake.
    pub(crate) pace: Option<NonZeroU64>,
    /// The rules that were added since a text last began to react. `None`: the text has not changed in this process.
    pub(crate) added_rules: Option<BTreeSet<Text>>,
    pub(crate) own: OwnFacts,
    /// The wall clock minus the monotonic clock in ms, at the last input. `None`: there was no input.
    pub(crate) clock_offset_ms: Option<i64>,
    /// The number of steps with changed facts since the rule set was activated.
    pub(crate) fact_steps: u64,
    /// Whether the active rules use `now`, so that a clock that is set back changes their matches.
    pub(crate) tests_time: bool,
    /// The warnings about facts that were logged last.
    pub(crate) fact_warnings: Vec<String>,
    pub(crate) functions: Functions,
    /// The name of the process. `None`: the store has not opened yet.
    pub(crate) node: Option<NodeName>,
    /// Whether the store itself is writing. Other writers may only change the rule text and remove records.
    pub(crate) concludes: bool,
    /// Whether the rule text in the store still has to be loaded.
    pub(crate) is_new: bool,
    pub(crate) id: [u8; 16],
    /// The active rules. `None`: the rules have not yet seen all stores that they read.
    pub(crate) reasoner: Option<Box<Reasoner>>,
    /// A pending rule set, activated once every store that it reads has supplied a tree. The flag has the same meaning
    /// as in `Happened::Text`.
    pub(crate) next: Option<(Rules, bool)>,
    /// The stores that the active or the pending rule set reads.
    pub(crate) wanted: BTreeSet<StoreName>,
    pub(crate) sources: Sources,
    /// Mirrors that have not supplied a tree yet. While this set is non-empty, `reasoner` runs only the part of `next`
    /// that does not depend on these mirrors.
    pub(crate) absent: BTreeSet<StoreName>,
    /// The mirrors that are stale. `reasoner` holds back the reactions that depend on them.
    pub(crate) stale: BTreeSet<StoreName>,
    /// Whether the other stores of the process have changed, so that the rules may continue without an input.
    pub(crate) is_woken: bool,
    pub(crate) analysis: Analysis,
    /// Whether a rule was stopped or resumed since the analysis.
    pub(crate) is_analysis_stale: bool,
    /// The last complete state. `None`: the rules have produced no complete state since they started.
    pub(crate) last_state: Option<Arc<WholeState>>,
    /// The types of facts that the active rules read from each store.
    pub(crate) facts: BTreeMap<StoreName, Vec<Facts>>,
    /// The names of the active rules, keyed by the ids that identify the rules in a change's cause.
    pub(crate) rules: BTreeMap<SubscriberId, Text>,
    /// The hash of the active rule text.
    pub(crate) text_hash: u64,
    /// Whether the active rules execute calls or writes in this process.
    pub(crate) has_effects: bool,
    /// The most recently logged progress. `None`: the log has no valid progress.
    pub(crate) progress: Option<Progress>,
    /// Whether the rules have not started yet, and will resume from `progress`.
    pub(crate) resumes: bool,
    /// For each source, the revisions that are old history from a catch-up.
    pub(crate) history: BTreeMap<StoreName, CatchUp>,
    /// Whether the rules have processed old revisions from a source store that is still catching up.
    pub(crate) has_history: bool,
    /// Problems of the rule set, such as an unknown time zone, that remain until another rule set is activated.
    pub(crate) problems: Vec<String>,
    /// Why the changed file was not loaded. `None`: the file was loaded, or another rule set has been written since.
    pub(crate) file_problem: Option<String>,
    /// Why a forwarded rule text was refused. `None`: none was, or another text has been accepted since.
    pub(crate) refused_text: Option<String>,
    /// Warnings about constructs in the rule text that are valid, but probably wrong.
    pub(crate) warnings: Vec<String>,
    pub(crate) inbox: VecDeque<Happened>,
    /// Reactions that have begun and have no outcome yet.
    pub(crate) under_way: BTreeMap<OutgoingId, Reaction>,
    pub(crate) calls: VecDeque<WaitingCall>,
    /// Monotonic time in ms at which each call in flight began.
    pub(crate) calls_began_ms: BTreeMap<OutgoingId, u64>,
    pub(crate) call_times: BTreeMap<String, CallTimes>,
    /// The number of workers for each called function that the process does not define.
    pub(crate) workers: BTreeMap<String, usize>,
    /// The number of functions whose calls were waiting without a worker, at the last input.
    pub(crate) unserved_functions: usize,
    pub(crate) ages: Ages,
    /// `None`: no rule is stopped for lack of memory.
    pub(crate) shortage: Option<Shortage>,
    /// `None`: reactions are not assigned to the leader of a strong store.
    pub(crate) leading: Option<Leading>,
    /// The last commit group to which the rules have written.
    pub(crate) commit_group: u64,
    /// The time of the last step that was caused only by the clock, if any.
    pub(crate) stepped: Option<Timestamp>,
    pub(crate) now: Time,
}

/// A pending input for the rules, other than a new snapshot of a source.
#[derive(Debug)]
pub(crate) enum Happened {
    Settled(OutgoingId, Outcome),
    /// The reaction records of these matches were removed, so the matches can trigger their reactions again.
    Forgotten(Vec<Key>),
    /// A client has removed own facts.
    Removed(dhlrs_rules::Changes),
    /// This rule's halt record was removed, so the rule resumes.
    Resumed(Text),
    /// A new rule set. If the flag is set, the rule set's current matches trigger no reactions.
    Text(Box<Rules>, bool),
}

/// A call that waits until its record is durable.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WaitingCall {
    pub(crate) outgoing: OutgoingId,
    /// The sequence number of the commit group that must be on disk first.
    pub(crate) commit_group: u64,
    /// If a leader executes the reactions, the sequence number of the step that must be committed first. `None`: the
    /// step is not queued yet.
    pub(crate) step: Option<u64>,
}

/// The calls of one function since the start.
#[derive(Debug, Default)]
pub(crate) struct CallTimes {
    pub(crate) calls: u64,
    pub(crate) failures: u64,
    /// The duration in ms of the last call.
    pub(crate) last_ms: u64,
    /// The duration in ms of the longest call.
    pub(crate) max_ms: u64,
    /// The total duration of all calls in ms.
    pub(crate) total_ms: u64,
}

impl RuleStore {
    pub fn new(options: RuleOptions) -> Self {
        Self {
            options,
            is_new: true,
            ..Self::default()
        }
    }

    pub const fn options(&self) -> &RuleOptions {
        &self.options
    }

    /// Queues something for the rules to process.
    pub(crate) fn hear(&mut self, happened: Happened) {
        match happened {
            Happened::Removed(facts) => self.own.unseen.extend(facts),
            happened => self.inbox.push_back(happened),
        }
    }

    /// Whether rules are active, so that the store's nodes are their conclusions.
    pub const fn has_begun(&self) -> bool {
        self.reasoner.is_some()
    }

    /// Queues the new revisions and the tree of a store that the rules read.
    pub fn source(&mut self, now: Time, source: Source) {
        // A member replays its log at each start, and the rules of a fixed node would react to that history again.
        if source.is_replaying && self.sources.newest_revision(&source.store).is_none() {
            let mut logged = self.progress.iter().flat_map(|own| &own.revisions);
            let is_past = match logged.find(|(store, _)| store == source.store.as_str()) {
                Some((_, revision)) => source.revision < *revision,
                None => self.options.reacts.is_some() && self.leading.is_none() && self.reacts(),
            };
            if is_past {
                return;
            }
        }
        let resumed = self.progress.as_ref().filter(|_| self.resumes);
        self.sources.push(now, source, resumed);
    }

    /// Forgets the stores that the rules no longer depend on. Call it when the stores of the process have changed.
    pub fn note_process(&mut self, readers: &Readers) {
        if self.is_new {
            return;
        }
        let followed = stores_behind(&self.wanted, &readers.catalog.stores);
        self.sources.retain(&followed);
        self.history.retain(|store, _| followed.contains(store));
        self.is_woken = true;
    }

    /// Returns the reasoner, if it runs the complete rule set.
    pub(crate) fn whole_reasoner(&self) -> Option<&Reasoner> {
        self.reasoner.as_deref().filter(|_| self.absent.is_empty())
    }

    /// Returns head's completeness and freshness.
    pub fn standing(&self) -> Standing {
        Standing {
            is_complete: self.has_begun(),
            up_to_date: self.ages.oldest(),
        }
    }

    pub const fn note_time(&mut self, now: Time) {
        self.now = now;
    }

    /// Returns the monotonic time in ms at which the rules have something to do. `None`: they wait for other inputs
    /// only.
    pub fn next_wake_ms(&self) -> Option<u64> {
        if self.is_new || self.is_woken || !self.inbox.is_empty() || !self.own.unseen.is_empty() {
            return Some(0);
        }
        let leading = self.lead_wake_ms();
        if self.awaits_own_write() {
            return leading;
        }
        [
            leading,
            self.ages.next_wake_ms(self.now),
            self.sources.next_wake_ms(),
            self.retry_wake_ms(),
            self.rules_wake_ms().filter(|_| !self.sources.waits()),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    fn rules_wake_ms(&self) -> Option<u64> {
        let reasoner = self.reasoner.as_ref()?;
        let wake = match self.reacts() {
            true => reasoner.next_wake(),
            false => reasoner.next_step(),
        }
        .or(self.tests_time.then_some(Timestamp::MAX))?;
        let wall_ms = u64::try_from(wake.as_ns()).unwrap_or(0).div_ceil(1_000_000);
        let delay_ms = wall_ms
            .saturating_sub(self.now.wall_ms)
            .min(clock::SLEEP_MS_MAX);
        Some(self.now.monotonic_ms.saturating_add(delay_ms))
    }

    /// Returns the id of a rule in the causes of its changes.
    pub(crate) fn cause_of(&self, rule: &str) -> SubscriberId {
        let name = [&self.id, rule.as_bytes()].concat();
        answer_id(SubscriberId(named("dhlrs rule 1", name)))
    }
}
