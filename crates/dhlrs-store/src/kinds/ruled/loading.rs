//! Activates rule sets: at start-up, when a new one is written, and when the rules restart.

use std::collections::BTreeSet;

use dhlrs_bag::{Attributes, Edit, Name, Snapshot, Text, Value};
use dhlrs_clock::Time;
use dhlrs_path::{Path, StoreName};
use dhlrs_rules::{Options, REACTIONS_MAX, Reasoner, Rules, Step};

use crate::durable::record::Record;
use crate::durable::standing::UpToDate;
use crate::kinds::Concluded;
use crate::kinds::ruled::allowed::{no_function, rules_read};
use crate::kinds::ruled::analysis::Analysis;
use crate::kinds::ruled::facts::{self, Facts};
use crate::kinds::ruled::leading::Leading;
use crate::kinds::ruled::nodes::{self, Difference};
use crate::kinds::ruled::progress::text_hash;
use crate::kinds::ruled::{FILE_ATTRIBUTE, ID_ATTRIBUTE, RULES_NODE, RuleContext, Ruled};
use crate::port::{Output, Outputs};
use crate::serving::forward::named;
use crate::serving::readers::Readers;

impl Ruled {
    /// Loads the rule text from the file if the file has changed since it was last loaded, and otherwise from the
    /// store.
    pub(super) fn begin(&mut self, cx: &mut RuleContext<'_>, out: &mut Outputs) -> Concluded {
        if let Some(options) = cx.setup.rule_options()
            && options != self.options
        {
            cx.state.log(&Record::Rules(options.clone()));
            self.options = options;
        }
        let own = &cx.state.config.name;
        self.leading = self
            .options
            .leader_of()
            .map(|store| Leading::new(store, own));
        // All members need the same keys.
        let of_cluster = (self.leading.as_ref()).map(|leading| {
            named(
                "dhlrs rule store 1",
                format!("{}/{own}", leading.store).into_bytes(),
            )
        });
        let tree = cx.state.head.bag.snapshot();
        let root = tree.root();
        let known = |name: &str| root.attribute(name).and_then(Value::as_text);
        let mut concluded = Concluded::default();
        let id = known(ID_ATTRIBUTE).and_then(|id| id.parse::<dhlrs_rules::Key>().ok());
        let mut attributes = Attributes::new();
        let mut note = |name: &str, value: String| {
            if let Ok(name) = Name::new(name) {
                attributes.insert(name, Value::from(value));
            }
        };
        let id = id.map(|id| *id.as_bytes());
        let mut random = || u128::from(cx.state.random());
        self.id = (of_cluster.or(id)).unwrap_or_else(|| (random() << 64 | random()).to_be_bytes());
        if id.is_some_and(|id| id != self.id) {
            concluded.warnings.push(format!(
                "a leader reacts from now on, and lacks the records of this node: current matches react again, and {} pending \
                 calls are dropped",
                nodes::count(tree.root(), nodes::PENDING)
            ));
        }
        if id != Some(self.id) {
            note(
                ID_ATTRIBUTE,
                dhlrs_rules::Key::from_bytes(self.id).to_string(),
            );
        }
        let mut text = tree
            .get(RULES_NODE)
            .and_then(Value::as_text)
            .map(ToOwned::to_owned);
        let file = cx
            .setup
            .ruling
            .as_ref()
            .and_then(|ruling| ruling.text.as_deref());
        if let Some(file) = file {
            let hash = blake3::hash(file.as_bytes()).to_hex().to_string();
            // Earlier releases hashed a file with its byte order mark.
            let marked = blake3::hash(format!("\u{feff}{file}").as_bytes()).to_hex();
            if known(FILE_ATTRIBUTE).is_none_or(|known| known != hash && known != marked.as_str())
                && self.admits_file(file, text.as_deref(), out)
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
    fn admits_file(&mut self, file: &str, stored: Option<&str>, out: &mut Outputs) -> bool {
        let Ok(new) = Rules::parse(file) else {
            return true;
        };
        if let Err(error) = new.check_zones()
            && stored != Some(file)
        {
            let problem = format!(
                "the changed file was not loaded, and the earlier rules stay in effect: {error}"
            );
            self.file_problem = Some(problem);
            return false;
        }
        if let Some(Ok(old)) = stored.map(Rules::parse)
            && let [.., gone] = old.differences(&new)
            && !gone.is_empty()
        {
            let gone = gone.join(", ");
            out.push(Output::Warning(format!(
                "the changed file removes rules: {gone}"
            )));
        }
        true
    }

    /// Records a pending rule set. It takes effect as soon as every store that it reads has supplied a tree.
    pub(super) fn want(&mut self, rules: Rules, skips: bool, out: &mut Outputs) {
        // The stores that the active rule set reads are needed until the new rule set replaces it.
        self.wanted.extend(self.needed_by(&rules));
        out.push(Output::Reads(self.wanted.clone()));
        self.next = Some((rules, skips));
        if !self.absent.is_empty() {
            self.begin_anew();
        }
    }

    /// Lets the rules start as after a restart, from the records in the tree.
    pub(super) fn begin_anew(&mut self) {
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
    pub(super) fn awaits(&self, readers: &Readers, store: &StoreName) -> bool {
        self.sources.newest_revision(store).is_none()
            && (readers.awaits_readers || !readers.catalog.mirrors.contains(store))
    }

    /// Returns the stores that have no tree in the current cut. Checks `stores` and the sources of their rules.
    pub(super) fn absent_among(&self, stores: &BTreeSet<StoreName>) -> BTreeSet<StoreName> {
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
    pub(super) fn take_on(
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
        let skips = *skips && absent.is_empty();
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
        let mut warnings = self.gaps();
        self.resumes = false;
        self.note_text(&rules);

        let tree = cx.state.head.bag.snapshot();
        let [mut step, skipped] = self.first_steps(cx, now, rules, skips)?;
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
        // If a record changes twice, the later change wins.
        let again: BTreeSet<_> = skipped.records.iter().map(|record| record.key).collect();
        step.records.retain(|record| !again.contains(&record.key));
        let (mut halted, mut frozen) = (reasoner.halted(), reasoner.frozen_types());
        self.is_analysis_stale = !frozen.is_empty();
        if !self.absent.is_empty() {
            halted.extend(nodes::braked(&tree));
            frozen.extend(unknown.iter().map(Text::as_str));
        }
        let mut difference = Difference::new(&tree);
        difference.step(step);
        difference.step(skipped);
        difference.remove_others(reasoner.rules(), said.as_ref(), &halted, &frozen);
        warnings.extend(self.note_problems(cx));
        Some(Concluded {
            has_read: true,
            warnings,
            ..Concluded::of(difference.edits(), RULES_NODE.to_owned())
        })
    }

    fn note_text(&mut self, rules: &Rules) {
        self.has_effects =
            self.reacts() && !(rules.called().is_empty() && rules.written().is_empty());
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
            leading.has_answers = rules.concludes_from_answers();
        }
    }

    /// Loads a rule set into the reasoner. Returns the step that evaluates the rule set, and the step that skips its
    /// matches.
    fn first_steps(
        &mut self,
        cx: &RuleContext<'_>,
        now: Time,
        rules: Rules,
        skips: bool,
    ) -> Option<[Step; 2]> {
        let (time, may_react) = (self.sources.advance_time(now), self.may_react());
        // Matches that do not react need no rate limit.
        let brake = match may_react {
            true => self.options.reactions_max.unwrap_or(REACTIONS_MAX),
            false => u64::MAX,
        };
        let held = self.analysis.held_reactions(&self.stale);
        let prepare = |reasoner: &mut Reasoner, skips: bool| {
            reasoner.hold(held.clone());
            reasoner.brake_at(if skips { u64::MAX } else { brake });
            reasoner.set_reacts(may_react && !skips);
        };
        let step = match &mut self.reasoner {
            None => {
                let changes = facts::all(&rules, rules.types(), &self.sources);
                let restored = self.restored(cx, rules, &cx.state.head.bag.snapshot())?;
                let reasoner = self.reasoner.insert(Box::new(restored));
                prepare(reasoner, skips);
                reasoner.step(time, changes)
            }
            Some(reasoner) => {
                let changes = facts::all(&rules, reasoner.missing(&rules), &self.sources);
                prepare(reasoner, skips);
                reasoner.replace(time, rules, changes).ok()?
            }
        };
        let reasoner = self.reasoner.as_mut()?;
        let skipped = if skips {
            reasoner.skip_all(time)
        } else {
            Step::default()
        };
        prepare(reasoner, false);
        Some([step, skipped])
    }

    /// Creates a reasoner from the records in a tree.
    fn restored(&self, cx: &RuleContext<'_>, rules: Rules, tree: &Snapshot) -> Option<Reasoner> {
        let mut reasoner =
            Reasoner::with_options(rules, self.functions.clone(), Options::of_store(self.id))
                .ok()?;
        for (function, options) in cx.setup.functions.iter().flatten() {
            reasoner.set_function_options(function, *options);
        }
        reasoner.restore(nodes::records(tree));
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

    /// Analyses the active rule set again. Returns the new warnings.
    pub(super) fn analyse(&mut self, cx: &RuleContext<'_>) -> Vec<String> {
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
        self.note_problems(cx)
    }

    /// Returns the warnings of a rule set in this store.
    pub(super) fn warnings_of(&self, analysis: &Analysis) -> Vec<String> {
        let is_idle =
            self.options.reacts.is_none() && self.reads_replicas() && analysis.has_reactions();
        let idle = is_idle.then(|| {
            "these rules never react, because they read a store that other nodes hold too: specify the node that reacts \
             with reacts=here or reacts=MACHINE/PROCESS, or the leader of a cluster with reacts=//STORE"
                .to_owned()
        });
        idle.into_iter().chain(analysis.warnings()).collect()
    }

    /// Records the problems and the warnings of the active rule set, and returns those that are new.
    fn note_problems(&mut self, cx: &RuleContext<'_>) -> Vec<String> {
        let Some(reasoner) = &self.reasoner else {
            return Vec::new();
        };
        let (rules, known) = (
            reasoner.rules(),
            cx.setup.functions.as_ref().filter(|_| self.reacts()),
        );
        let missing = rules
            .called()
            .into_iter()
            .filter(|name| known.is_some_and(|known| !known.contains_key(*name)));
        let mut problems = Vec::from_iter(self.file_problem.clone());
        problems.extend(missing.map(no_function));
        problems.extend(rules.check_zones().err().map(|error| error.to_string()));
        for rule in self.analysis.held_reactions(&BTreeSet::new()) {
            if reasoner
                .status(&rule)
                .is_some_and(|status| status.halted.is_none())
            {
                problems.push(format!(
                    "rule {rule} waits, because it depends on a stopped rule of another store"
                ));
            }
        }
        let mut warnings = self.warnings_of(&self.analysis);
        warnings.extend(
            rules
                .restart_warnings()
                .map(|(_, warning)| warning.to_owned()),
        );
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
