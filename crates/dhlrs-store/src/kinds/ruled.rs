//! Authority over a rule store. Its nodes are the conclusions that rules draw from other stores of this process, and records
//! of their reactions.
//!
//! The rules see each published revision of the stores that they read, one after the other ([`sources`]).
//! Their conclusions are written to the store's own tree like ordinary changes, so readers, watches and other rules need no
//! special code for them.

mod ages;
pub(crate) mod allowed;
mod analysis;
mod asked;
pub(crate) mod evaluation;
pub(crate) mod facts;
mod leading;
mod loading;
mod nodes;
pub(crate) mod progress;
mod reacting;
mod running;
mod sources;
mod status;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use dhlrs_bag::{SubscriberId, Text, Timestamp};
use dhlrs_clock::Time;
use dhlrs_path::{NodeName, StoreName};
use dhlrs_rules::{Functions, Key, Outcome, Reaction, Reasoner, Rules};

use crate::durable::rules::{Progress, RuleOptions};
use crate::durable::standing::Standing;
use crate::kinds::Setup;
use crate::kinds::ruled::ages::Ages;
use crate::kinds::ruled::analysis::Analysis;
use crate::kinds::ruled::facts::Facts;
use crate::kinds::ruled::leading::Leading;
pub(crate) use crate::kinds::ruled::nodes::has_stopped_rule;
use crate::kinds::ruled::sources::Sources;
use crate::port::Source;
use crate::port::provenance::{Provenance, WholeState};
use crate::request::ErrandId;
use crate::serving::forward::cause::answer_id;
use crate::serving::forward::named;
use crate::serving::readers::{CatchUp, Readers, stores_behind};
use crate::serving::reads::Reads;
use crate::state::State;

/// The node that has the text of the rules as its value.
pub const RULES_NODE: &str = "rules";
/// The attribute of the root with the random id of the store. It makes the keys of the store's reactions unique.
const ID_ATTRIBUTE: &str = "id";
/// The attribute of the root with the hash of the file text that was loaded last.
const FILE_ATTRIBUTE: &str = "file";

/// The attribute by which the writer of a text marks all present matches as if they had reacted.
const SKIP_ATTRIBUTE: &str = "skip";

/// The configuration of a rule store. The rules themselves are the value of its node `rules`, and are read from there after
/// a restart.
#[derive(Clone, Debug, Default)]
pub struct Ruling {
    /// The text of a file with rules. It replaces the text in the store if the file has changed since it was loaded last.
    /// `None`: the text in the store stays.
    pub text: Option<String>,
    /// The process that carries reactions out. `None`: this one, unless the rules read a replicated store.
    pub reacts: Option<NodeName>,
    /// The limit of the brake: the most matches of a rule that may be due, and the most reactions of a rule within a minute.
    /// `None`: the default of `dhlrs-rules`.
    pub reactions_max: Option<u64>,
    /// Pure functions that the rules may use.
    pub functions: Functions,
    /// The names of the functions that rules may call. `None`: they are unknown, so every text is accepted.
    pub calls: Option<BTreeSet<String>>,
}

impl Ruling {
    /// `leader_of` is the strong store whose leader reacts.
    pub(crate) fn options(&self, leader_of: Option<&StoreName>) -> RuleOptions {
        let node = self.reacts.as_ref().map(ToString::to_string);
        RuleOptions {
            reacts: leader_of.map(|store| format!("//{store}")).or(node),
            reactions_max: self.reactions_max,
        }
    }
}

/// The parts of a store that its rules work with.
#[derive(Debug)]
pub(crate) struct RuleContext<'a> {
    pub(crate) state: &'a mut State,
    pub(crate) reads: &'a mut Reads,
    pub(crate) readers: &'a Readers,
    pub(crate) setup: &'a Setup,
}

/// The state that only a rule store has.
#[derive(Debug, Default)]
pub(crate) struct Ruled {
    options: RuleOptions,
    functions: Functions,
    /// The name of the process. `None`: the store has not opened yet.
    node: Option<NodeName>,
    /// Whether the store itself is writing. Other writers may only change the text and remove records.
    concludes: bool,
    /// Whether the text in the store still has to be loaded.
    is_new: bool,
    id: [u8; 16],
    /// The rules in force. `None`: they have not seen all stores that they read yet.
    reasoner: Option<Box<Reasoner>>,
    /// A new text that waits until all stores that it reads were seen. The flag is that of [`Happened::Text`].
    next: Option<(Rules, bool)>,
    /// The stores that the text in force or the next one reads.
    wanted: BTreeSet<StoreName>,
    sources: Sources,
    /// Mirrors that have never given a tree. While there are any, `reasoner` has only the part of `next` that does not depend
    /// on them.
    absent: BTreeSet<StoreName>,
    /// The mirrors that are too old. `reasoner` holds back the reactions that depend on them.
    stale: BTreeSet<StoreName>,
    /// Whether the other stores of the process have changed, so that the rules may go on without an input.
    is_woken: bool,
    analysis: Analysis,
    /// Whether a rule was stopped or resumed since the analysis.
    is_analysis_stale: bool,
    /// `None`: the rules have made no whole state since they began.
    last_state: Option<Arc<WholeState>>,
    /// The types of facts that the rules in force read from each store.
    facts: BTreeMap<StoreName, Vec<Facts>>,
    /// The names of the rules in force, by their ids in causes.
    rules: BTreeMap<SubscriberId, Text>,
    /// The hash of the text in force.
    text_hash: u64,
    /// Whether the rules in force make calls in this process.
    has_calls: bool,
    /// The progress that was logged last. `None`: the log has none that counts.
    progress: Option<Progress>,
    /// Whether the rules are still to begin, and will do so at `progress`.
    resumes: bool,
    /// How far each source is old history.
    history: BTreeMap<StoreName, CatchUp>,
    /// Whether the rules have processed old history, and its source has not caught up since.
    has_history: bool,
    /// Problems of the text that stay until another one comes into force, such as a function that is missing.
    problems: Vec<String>,
    /// Why the changed file was not loaded. `None`: it was, or another text has come since.
    file_problem: Option<String>,
    /// Layouts of the text that are valid, but probably wrong.
    warnings: Vec<String>,
    inbox: VecDeque<Happened>,
    /// Reactions that have begun and have no outcome yet.
    under_way: BTreeMap<ErrandId, Reaction>,
    calls: VecDeque<WaitingCall>,
    /// Monotonic time in ms at which each call in flight began.
    calls_began_ms: BTreeMap<ErrandId, u64>,
    call_times: BTreeMap<String, CallTimes>,
    ages: Ages,
    /// `None`: the leader of no strong store reacts.
    leading: Option<Leading>,
    /// The last ticket to which the rules have written.
    ticket: u64,
    /// The time of the last step that only the clock has caused. `None`: there was none.
    stepped: Option<Timestamp>,
    now: Time,
}

/// Something that the rules have not processed yet, beside the states of their sources.
#[derive(Debug)]
enum Happened {
    Settled(ErrandId, Outcome),
    /// The records of these matches were removed, so that they can react again.
    Forgotten(Vec<Key>),
    /// The halt of this rule was removed, so that it continues.
    Resumed(Text),
    /// A new text. If the flag is set, its present matches do not react.
    Text(Rules, bool),
}

/// A call that waits until its record is safe.
#[derive(Clone, Copy, Debug)]
struct WaitingCall {
    errand: ErrandId,
    /// The number of the ticket that must be on disk first.
    ticket: u64,
    /// With a leader, the number of the step that must be committed first. `None`: it is not queued yet.
    step: Option<u64>,
}

/// The calls of one function since the start.
#[derive(Debug, Default)]
struct CallTimes {
    calls: u64,
    failures: u64,
    /// The duration in ms of the last call.
    last_ms: u64,
    /// The duration in ms of the longest call.
    max_ms: u64,
    /// The durations in ms of all calls together.
    total_ms: u64,
}

impl Ruled {
    pub(crate) fn new(options: RuleOptions) -> Self {
        Self {
            options,
            is_new: true,
            ..Self::default()
        }
    }

    pub(crate) const fn options(&self) -> &RuleOptions {
        &self.options
    }

    /// Queues something for the rules to process.
    fn hear(&mut self, happened: Happened) {
        self.inbox.push_back(happened);
    }

    /// Whether rules are in force, so that the nodes are their conclusions.
    pub(crate) const fn has_begun(&self) -> bool {
        self.reasoner.is_some()
    }

    /// Queues the new revisions and the tree of a store that the rules read.
    pub(crate) fn source(&mut self, now: Time, source: Source, provenance: Provenance) {
        let resumed = self.progress.as_ref().filter(|_| self.resumes);
        self.sources.push(now, source, provenance, resumed);
    }

    /// Forgets the stores that the rules no longer depend on. Call it when the stores of the process have changed.
    pub(crate) fn note_process(&mut self, readers: &Readers) {
        if self.is_new {
            return;
        }
        let followed = stores_behind(&self.wanted, &readers.stores);
        self.sources.retain(&followed);
        self.history.retain(|store, _| followed.contains(store));
        self.is_woken = true;
    }

    /// The reasoner, if it has the whole text.
    fn whole_reasoner(&self) -> Option<&Reasoner> {
        self.reasoner.as_deref().filter(|_| self.absent.is_empty())
    }

    /// The standing of head.
    pub(crate) fn standing(&self) -> Standing {
        Standing {
            is_complete: self.has_begun(),
            up_to_date: self.ages.oldest(),
        }
    }

    pub(crate) const fn note_time(&mut self, now: Time) {
        self.now = now;
    }

    /// Monotonic time in ms at which the rules have something to do. `None`: they wait for other inputs only.
    pub(crate) fn next_wake_ms(&self) -> Option<u64> {
        if self.is_new || self.is_woken || !self.inbox.is_empty() {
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
            self.rules_wake_ms().filter(|_| !self.sources.waits()),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    fn rules_wake_ms(&self) -> Option<u64> {
        let reasoner = self.reasoner.as_ref()?;
        let wake = match self.reacts() {
            true => reasoner.next_wake()?,
            false => reasoner.next_step()?,
        };
        let wall_ms = u64::try_from(wake.as_ns()).unwrap_or(0).div_ceil(1_000_000);
        let delay_ms = wall_ms.saturating_sub(self.now.wall_ms);
        Some(self.now.monotonic_ms.saturating_add(delay_ms))
    }

    /// The id of a rule in the causes of its changes.
    fn cause_of(&self, rule: &str) -> SubscriberId {
        let name = [&self.id, rule.as_bytes()].concat();
        answer_id(SubscriberId(named("dhlrs rule 1", name)))
    }
}
