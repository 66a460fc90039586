//! Activates rule sets: at start-up, when a new one is written, and when the rules restart.

use std::collections::BTreeSet;
use std::num::NonZeroU64;

use dhlrs_bag::{Attributes, Edit, Name, Snapshot, Text, Value};
use dhlrs_clock::Time;
use dhlrs_path::{Path, StoreName};
use dhlrs_rules::{Changes, Options, REACTIONS_MAX, Reasoner, Rules, Step};
use dhlrs_store_core::durable::freshness::UpToDate;
use dhlrs_store_core::durable::rules::RULES_NODE;
use dhlrs_store_core::kinds::concluded::Concluded;
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::serving::readers::Readers;

use crate::analysis::Analysis;
use crate::external_writes::{check_successor, rules_read};
use crate::facts::{self, Facts};
use crate::leadership::Leading;
use crate::nodes::{self, Difference};
use crate::progress::text_hash;
use crate::rule_store::{FILE_ATTRIBUTE, RuleContext, RuleStore};
use crate::workers::set_up_functions;
use crate::{migrate, own_facts, renames};

impl RuleStore {
    /// Loads the rule text from the file if the file has changed since it was last loaded, and otherwise from the
    /// store.
    pub fn begin(&mut self, cx: &mut RuleContext<'_>, out: &mut Outputs) -> Concluded {
        let mut concluded = self.take_options(cx);
        let own = &cx.state.config.name;
        self.leading = self
            .options
            .leader_of()
            .map(|store| Leading::new(store, own));
        let own = own.clone();
        let tree = cx.state.head.bag.snapshot();
        let root = tree.root();
        let known = |name: &str| root.attribute(name).and_then(Value::as_text);

        let mut attributes = Attributes::new();
        let mut note = |name: &str, value: String| {
            if let Ok(name) = Name::new(name) {
                attributes.insert(name, Value::from(value));
            }
        };
        let mut random = || u128::from(cx.state.random());
        let identified = self.take_id(&own, &tree, (random() << 64 | random()).to_be_bytes());
        concluded.edits.extend(identified.edits);
        concluded.warnings.extend(identified.warnings);
        let mut text = tree
            .get(RULES_NODE)
            .and_then(Value::as_text)
            .map(ToOwned::to_owned);
        let file = cx
            .setup
            .rule_config
            .as_ref()
            .and_then(|rule_config| rule_config.text.as_deref());
        if let Some(file) = file {
            let hash = blake3::hash(file.as_bytes()).to_hex().to_string();
            if known(FILE_ATTRIBUTE).is_none_or(|known| {
                known != hash && !migrate::is_hash_with_byte_order_mark(known, file)
            }) && self.admits_file(cx, file, &tree, &mut concluded)
            {
                note(FILE_ATTRIBUTE, hash);
                if let Ok(path) = Path::parse(RULES_NODE) {
                    let edit = Edit::set(path.into_owned(), file);
                    concluded.edits.push(edit.into());
                }
                text = Some(file.to_owned());
            }
        }
        if !attributes.is_empty() {
            let path = Path::ROOT;
            concluded
                .edits
                .push(Edit::SetAttributes { path, attributes }.into());
        }
        match self.read_rules(cx, &text.unwrap_or_default()) {
            Ok(rules) => {
                // Resume from the logged progress only if the rule text is unchanged. A different rule set has
                // different facts, so it treats the missed revisions as old history.
                self.resumes = self
                    .progress
                    .as_ref()
                    .is_some_and(|progress| progress.text == text_hash(&rules));
                self.want(rules, false, out);
            }
            // The program checks a rule set before it starts, so another program has written this invalid rule set.
            Err(refusal) => out.push(Output::Warning(format!("no rule runs: {refusal}"))),
        }
        concluded
    }

    /// Whether a changed file may replace the stored rule set. Warns about the rules that this removes.
    fn admits_file(
        &mut self,
        cx: &RuleContext<'_>,
        file: &str,
        tree: &Snapshot,
        concluded: &mut Concluded,
    ) -> bool {
        let Ok(new) = Rules::parse_saved(RULES_NODE, file) else {
            return true;
        };
        let stored = tree.get(RULES_NODE).and_then(Value::as_text);
        let old = renames::saved(tree);
        if let Err(error) =
            check_successor(old.as_ref(), &new, tree).and_then(|()| self.leader_for(cx, &new))
            && stored != Some(file)
        {
            let problem = format!(
                "the changed file was not loaded, and the earlier rules stay in effect: {error}"
            );
            self.file_problem = Some(problem);
            return false;
        }
        let Some(mut old) = old else { return true };
        // An earlier release has not stored the names.
        concluded.edits.extend(renames::follow(&mut old, tree));
        concluded
            .edits
            .push(Self::note_added_rules(&mut self.added_rules, &old, &new));
        concluded
            .edits
            .extend(own_facts::former_conclusions(&old, &new));
        concluded
            .warnings
            .extend(own_facts::field_warnings(&old, &new, tree));
        let [_, _, gone] = old.differences(&new);
        if !gone.is_empty() {
            let gone = gone.join(", ");
            concluded
                .warnings
                .push(format!("the changed file removes rules: {gone}"));
        }
        true
    }

    /// Records a pending rule set. It takes effect as soon as every store that it reads has supplied a tree.
    pub(crate) fn want(&mut self, rules: Rules, skips: bool, out: &mut Outputs) {
        // The stores that the active rule set reads are needed until the new rule set replaces it.
        self.wanted.extend(self.needed_by(&rules));
        out.push(Output::Reads(self.wanted.clone()));
        self.next = Some((rules, skips));
        if !self.absent.is_empty() {
            self.begin_anew();
        }
    }

    /// Like [`want`](Self::want), for a text that a client has written.
    pub(crate) fn load(&mut self, rules: Rules, skips: bool, out: &mut Outputs) -> Concluded {
        if self.next.is_none() && self.leader_has_text() {
            self.added_rules = None;
        }
        let next = self.next.as_ref().map(|(text, _)| text);
        let old = next.or(self.reasoner.as_ref().map(|reasoner| reasoner.rules()));
        let added = old.map(|old| Self::note_added_rules(&mut self.added_rules, old, &rules));
        self.want(rules, skips, out);
        Concluded::of(Vec::from_iter(added), RULES_NODE.to_owned())
    }

    /// Lets the rules start as after a restart, from the records in the tree.
    pub(crate) fn begin_anew(&mut self) {
        if let Some(reasoner) = self.reasoner.take() {
            self.next
                .get_or_insert_with(|| (reasoner.rules().clone(), false));
        }
        self.under_way.clear();
        self.calls.clear();
        (self.last_state, self.resumes) = (None, false);
    }

    /// Returns the stores that a rule set reads, and the strong store that holds the leader's records.
    fn needed_by(&self, rules: &Rules) -> BTreeSet<StoreName> {
        let mut stores = rules_read(rules);
        stores.extend(self.leading.as_ref().map(|leading| leading.store.clone()));
        stores
    }

    /// Whether the first tree of a store is on its way. A mirror's first tree may never arrive, and may depend on these
    /// rules.
    pub(crate) fn awaits(&self, readers: &Readers, store: &StoreName) -> bool {
        self.sources.newest_revision(store).is_none()
            && (readers.awaits_readers || !readers.catalog.mirrors.contains(store))
    }

    /// Returns the stores that have no tree in the current cut. Checks `stores` and the sources of their rules.
    pub(crate) fn absent_among(&self, stores: &BTreeSet<StoreName>) -> BTreeSet<StoreName> {
        let direct = stores
            .iter()
            .filter(|store| self.sources.get(store).is_none());
        let bases = stores
            .iter()
            .filter_map(|store| self.sources.get(store)?.basis());
        let indirect = bases
            .flat_map(|basis| &basis.sources)
            .filter(|source| source.revision.is_none());
        direct
            .chain(indirect.map(|source| &source.store))
            .cloned()
            .collect()
    }

    /// Activates the pending rule set once all stores that it reads have been seen. At start-up, rules that depend on
    /// absent mirrors are left out. `None`: no rule set is ready.
    pub(crate) fn take_on(
        &mut self,
        cx: &RuleContext<'_>,
        now: Time,
        out: &mut Outputs,
    ) -> Option<Concluded> {
        let (text, skips) = self.next.as_ref()?;
        let (read, begins) = (self.needed_by(text), !self.has_begun());
        let absent = self.absent_among(&read);
        let is_coming =
            |store| self.awaits(cx.readers, store) || self.sources.newest_revision(store).is_some();
        if !absent.is_empty() && (!begins || absent.iter().any(is_coming)) {
            return None;
        }
        if let Some(leading) = self.moves_to(cx, text) {
            (self.leading, self.progress) = (leading, None);
            self.begin_anew();
            return Some(self.take_id(
                &cx.state.config.name,
                &cx.state.head.bag.snapshot(),
                self.id,
            ));
        }
        let skips = *skips && absent.is_empty();
        let names = renames::follow(&mut self.next.as_mut()?.0, &cx.state.head.bag.snapshot());
        let text = &self.next.as_ref()?.0;
        absent
            .iter()
            .for_each(|mirror| self.ages.note(mirror, Some(UpToDate::NEVER)));
        self.text_hash = text_hash(text);
        self.analysis = Analysis::new(
            text,
            &BTreeSet::new(),
            &self.sources,
            &cx.readers.catalog.mirrors,
        );
        self.ages.limit_by(text, &self.analysis);
        self.stale = self.ages.stale(now);
        let unknown = self.analysis.types_of(&absent);
        let rules = match absent.is_empty() {
            true => self.next.take()?.0,
            false => text.without_types(|name| unknown.contains(name)),
        };
        self.absent = absent;
        if self.wanted != read {
            self.wanted.clone_from(&read);
            self.note_process(cx.readers);
            out.push(Output::Reads(read));
        }
        self.note_text(&rules);
        let tree = cx.state.head.bag.snapshot();
        let Concluded {
            edits: missed,
            mut warnings,
            ..
        } = self.gaps(&tree);
        self.resumes = false;
        let beginners = self.beginners(&tree, &rules);
        let marks = self
            .absent
            .is_empty()
            .then(|| self.note_beginning(&tree, &rules, beginners.is_some()));
        let step = self.first_step(cx, now, rules, skips, beginners)?;
        let logs = step.logs.iter().map(ToString::to_string).collect();
        let reasoner = self.reasoner.as_ref()?;
        // Only the first rule set needs the list of all conclusions. For later rule sets, the evaluation step reports
        // which conclusions were retracted.
        let said: Option<BTreeSet<Path<'static>>> = begins.then(|| {
            reasoner
                .conclusions()
                .filter_map(|path| Path::parse(&path).ok().map(Path::into_owned))
                .collect()
        });
        warnings.extend(nodes::warnings(&step));

        let (mut halted, mut frozen) = (reasoner.halted(), reasoner.frozen_types());
        self.is_analysis_stale = !frozen.is_empty();
        if !self.absent.is_empty() {
            halted.extend(nodes::braked(&tree));
            frozen.extend(unknown.iter().map(Text::as_str));
        }
        let mut difference = Difference::new(&tree);
        difference.step(step);

        difference.remove_others(reasoner.rules(), said.as_ref(), &halted, &frozen);
        warnings.extend(self.note_problems(cx));
        warnings.extend(self.new_fact_warnings());
        let mut edits = [missed, difference.edits()].concat();
        self.own.put_state_first(&mut edits);
        edits.extend(names);
        edits.extend(marks.into_iter().flatten());
        Some(Concluded {
            has_read: true,
            warnings,
            logs,
            ..Concluded::of(edits, RULES_NODE.to_owned())
        })
    }

    fn note_text(&mut self, rules: &Rules) {
        self.own.types = rules
            .own_types()
            .map(|fact| Text::new(fact.name()))
            .collect();
        self.own.are_written = rules.writes_own_facts();
        self.tests_time = rules.tests_time();
        self.fact_steps = 0;
        self.has_effects = self.reacts()
            && (self.own.are_written || !rules.called().is_empty() || !rules.written().is_empty());
        self.facts = self
            .wanted
            .iter()
            .map(|store| (store.clone(), Facts::of(rules, store.as_str())))
            .collect();
        self.rules = rules
            .names()
            .map(|rule| (self.cause_of(rule), Text::new(rule)))
            .collect();
        if let Some(leading) = &mut self.leading {
            leading.has_answers = rules.concludes_from_answers() || !self.own.types.is_empty();
        }
    }

    /// Loads a rule set into the reasoner, and evaluates it.
    fn first_step(
        &mut self,
        cx: &RuleContext<'_>,
        now: Time,
        rules: Rules,
        skips: bool,
        beginners: Option<BTreeSet<Text>>,
    ) -> Option<Step> {
        let (time, may_react) = (self.sources.advance_time(now), self.may_react());
        // Matches that do not react need no rate limit.
        let brake = match may_react {
            true => self.options.reactions_max.unwrap_or(REACTIONS_MAX),
            false => u64::MAX,
        };
        let held = self.analysis.held_reactions(&self.stale);
        let prepare = |reasoner: &mut Reasoner, skips: bool| {
            reasoner.hold(held.clone());
            reasoner.limit_rate_at(if skips { u64::MAX } else { brake });
            reasoner.set_reacts(may_react && !skips);
        };
        let tree = cx.state.head.bag.snapshot();
        // Loading the same text again answers the problem of old matches, and must not cancel the delays of other rules.
        if skips
            && nodes::count(tree.root(), nodes::OLD) > 0
            && let Some(reasoner) = self
                .reasoner
                .as_mut()
                .filter(|reasoner| reasoner.rules().text() == rules.text())
        {
            return Some(reasoner.skip_old(time));
        }
        let is_remote =
            self.leading.is_none() && self.reads_replicas() || self.ages.oldest().is_some();
        let begin = |reasoner: &mut Reasoner| {
            prepare(reasoner, skips);
            reasoner.set_remote_sources(is_remote);
            if let Some(beginners) = beginners.filter(|_| !skips) {
                reasoner.expect_old_matches(beginners);
            }
        };
        let step = match &mut self.reasoner {
            None => {
                let mut changes = own_facts::stored(&rules, tree.root());
                changes.extend(facts::all(&rules, rules.types(), &self.sources));
                let restored = self.restored(cx, rules, &tree)?;
                let reasoner = self.reasoner.insert(Box::new(restored));
                self.workers = set_up_functions(reasoner, None, cx.setup);
                begin(reasoner);
                reasoner.step(time, changes)
            }
            Some(reasoner) => {
                let changes = facts::all(&rules, reasoner.missing(&rules), &self.sources);
                self.workers = set_up_functions(reasoner, Some(&rules), cx.setup);
                begin(reasoner);
                reasoner.replace(time, rules, changes).ok()?
            }
        };
        if !skips {
            return Some(step);
        }
        let reasoner = self.reasoner.as_mut()?;
        let skipped = reasoner.skip_all(time);
        prepare(reasoner, false);
        // Missing own facts are created, and the matches that follow from them are skipped too.
        Some(nodes::merged([
            step,
            skipped,
            reasoner.step(time, Changes::new().restoring()),
        ]))
    }

    /// Creates a reasoner from the records in a tree.
    fn restored(&self, cx: &RuleContext<'_>, rules: Rules, tree: &Snapshot) -> Option<Reasoner> {
        let mut reasoner =
            Reasoner::with_options(rules, self.functions.clone(), Options::of_store(self.id))
                .ok()?;
        if self.options.reactions_max.is_none() {
            reasoner.set_pace(self.pace.or(NonZeroU64::new(REACTIONS_MAX)));
        }
        reasoner.set_room(self.room_bytes(cx.state));
        reasoner.limit_steps(own_facts::STEP_CHANGES_MAX);
        if !self.reads_replicas() {
            reasoner.never_catch_up();
        }
        // The options of a function determine the order of its restored calls.
        for (function, options) in cx.setup.functions.iter().flatten() {
            reasoner.set_function_options(function, *options);
        }
        reasoner.restore(nodes::records(tree));
        if self.reacts() && self.node_begins(tree, reasoner.rules()) {
            reasoner.hold_overdue(self.sources.time());
        }
        nodes::braked(tree)
            .iter()
            .for_each(|halted| reasoner.halt(halted));
        let doubted = match self.leading.as_ref().is_some_and(Leading::doubts_mirrors) {
            true => &cx.readers.catalog.mirrors,
            false => &self.absent,
        };
        reasoner.set_uncertain(self.analysis.reactions_of(doubted));
        Some(reasoner)
    }

    /// Returns the warnings about facts that are not in the log yet.
    pub(crate) fn new_fact_warnings(&mut self) -> Vec<String> {
        let warnings = self
            .reasoner
            .iter()
            .flat_map(|reasoner| reasoner.fact_warnings());
        replace_lines(&mut self.fact_warnings, warnings.collect())
    }

    /// Analyses the active rule set again. Returns the new warnings.
    pub(crate) fn analyse(&mut self, cx: &RuleContext<'_>) -> Vec<String> {
        let Some(reasoner) = &mut self.reasoner else {
            return Vec::new();
        };
        let whole = self.next.as_ref().filter(|_| !self.absent.is_empty());
        let text = whole.map_or(reasoner.rules(), |(text, _)| text);
        self.analysis = Analysis::new(
            text,
            &reasoner.frozen_types(),
            &self.sources,
            &cx.readers.catalog.mirrors,
        );
        self.ages.limit_by(text, &self.analysis);
        reasoner.hold(self.analysis.held_reactions(&self.stale));
        // Another rule store may have begun or ceased to read a strong store.
        if self.next.is_none()
            && self
                .reasoner
                .as_ref()
                .is_some_and(|own| self.moves_to(cx, own.rules()).is_some())
        {
            self.begin_anew();
        }
        self.note_problems(cx)
    }

    /// Records the problems and the warnings of the active rule set, and returns those that are new.
    fn note_problems(&mut self, cx: &RuleContext<'_>) -> Vec<String> {
        let Some(reasoner) = &self.reasoner else {
            return Vec::new();
        };
        let rules = reasoner.rules();
        let mut problems = Vec::from_iter(self.file_problem.clone());
        problems.extend(self.placement_problem(cx, rules));
        problems.extend(rules.check_new().err().map(|error| error.to_string()));
        for rule in self.analysis.held_reactions(&BTreeSet::new()) {
            if reasoner
                .status(&rule)
                .is_some_and(|status| status.halted.is_none())
            {
                problems.push(format!(
                    "rule {rule} is paused, because it depends on a stopped rule of another store"
                ));
            }
        }
        let warnings = Vec::from_iter(self.analysis.warnings());
        [
            replace_lines(&mut self.problems, problems),
            replace_lines(&mut self.warnings, warnings),
        ]
        .concat()
    }
}

/// Replaces `lines` with `by`, and returns the lines that are new.
fn replace_lines(lines: &mut Vec<String>, by: Vec<String>) -> Vec<String> {
    let known = BTreeSet::from_iter(std::mem::replace(lines, by));
    lines
        .iter()
        .filter(|line| !known.contains(*line))
        .cloned()
        .collect()
}
