//! The work of the rules. They process one input after the other, and the conclusions from each are the store's next
//! revision.

use std::collections::BTreeSet;

use dhlrs_bag::{Attributes, Edit, Name, SubscriberId, Text, Timestamp, Value};
use dhlrs_clock::Time;
use dhlrs_path::{Path, StoreName};
use dhlrs_rules::{Changes, Options, REACTIONS_MAX, Reasoner, Rules, Step};

use crate::durable::record::Record;
use crate::kinds::Concluded;
use crate::kinds::ruled::allowed::{no_function, rules_read};
use crate::kinds::ruled::facts::{self, Facts, Seen};
use crate::kinds::ruled::leading::Leading;
use crate::kinds::ruled::nodes::{self, Difference};
use crate::kinds::ruled::progress::text_hash;
use crate::kinds::ruled::{FILE_ATTRIBUTE, Happened, ID_ATTRIBUTE, RULES_NODE, RuleContext, Ruled};
use crate::port::{Output, Outputs, Revised};
use crate::serving::forward::cause::{answer_id, mark_answered};
use crate::serving::forward::named;
use crate::state::State;

impl Ruled {
    /// Starts anew when the store has opened: the text is loaded, and all trees are read again.
    pub(crate) fn opened(&mut self, cx: &RuleContext<'_>) {
        let ruling = cx.setup.ruling.as_ref();
        *self = Self {
            node: Some(cx.state.config.node.clone()),
            functions: ruling
                .map(|ruling| ruling.functions.clone())
                .unwrap_or_default(),
            progress: self.progress.take(),
            ..Self::new(std::mem::take(&mut self.options))
        };
    }

    /// Processes the next input, and logs the progress. Returns the edits that follow, which the caller executes. `None`: there
    /// is nothing left to do, or the gathering ticket is full.
    pub(crate) fn conclude(
        &mut self,
        cx: &mut RuleContext<'_>,
        now: Time,
        out: &mut Outputs,
    ) -> Option<Concluded> {
        let has_room = !cx.state.tickets.is_full();
        let Some(concluded) = has_room.then(|| self.go_on(cx, now, out)).flatten() else {
            self.begin_calls(cx.state, now, out);
            return None;
        };
        if concluded.has_read || !concluded.edits.is_empty() {
            self.log_progress(cx, now);
        }
        Some(concluded)
    }

    /// Notes whether the store itself is writing, and the number of the gathering ticket.
    pub(crate) fn set_concluding(&mut self, concludes: bool, ticket: u64) {
        self.concludes = concludes;
        self.ticket = ticket;
    }

    /// Processes the next input. `None`: there is nothing left to do.
    fn go_on(
        &mut self,
        cx: &mut RuleContext<'_>,
        now: Time,
        out: &mut Outputs,
    ) -> Option<Concluded> {
        if std::mem::take(&mut self.is_new) {
            return Some(self.begin(cx, out));
        }
        if let Some(concluded) = self.follow_lead(cx, now, out) {
            return Some(concluded);
        }
        let concluded = self.evaluate(cx, now, out)?;
        if let Some(leading) = &mut self.leading {
            leading.keep(&concluded.edits);
        }
        Some(concluded)
    }

    fn evaluate(
        &mut self,
        cx: &mut RuleContext<'_>,
        now: Time,
        out: &mut Outputs,
    ) -> Option<Concluded> {
        let may_react = self.may_react(now);
        if let Some(reasoner) = &mut self.reasoner {
            reasoner.set_reacts(may_react);
        }
        if let Some(happened) = self.inbox.pop_front() {
            return Some(self.take_up(cx.state, now, happened, out));
        }
        if let Some(concluded) = self.take_on(cx, now, out) {
            return Some(concluded);
        }
        let too_old = self.ages.newly_too_old(now).into_iter();
        out.extend(too_old.filter(|_| self.reacts()).map(Output::Warning));
        let time = Timestamp::from_ms(now.wall_ms);
        let reasoner = self.reasoner.as_mut()?;
        if self.has_history && self.history.values().all(|own| !own.goes_on) {
            self.has_history = false;
            let step = reasoner.caught_up(time);
            return Some(self.concluded(cx.state, step, (String::new(), Vec::new())));
        }
        let is_due = reasoner.next_step().is_some_and(|due| due <= time);
        if is_due && self.stepped != Some(time) {
            self.stepped = Some(time);
            let step = reasoner.step(time, Changes::new());
            return Some(self.concluded(cx.state, step, ("clock".to_owned(), Vec::new())));
        }
        self.react(cx.state, now, out)
    }

    /// Loads the text: that of the file if it has changed since it was loaded last, else the one in the store.
    fn begin(&mut self, cx: &mut RuleContext<'_>, out: &mut Outputs) -> Concluded {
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
                "a leader reacts from now on, and lacks the records of this node: present matches react again, and {} pending \
                 calls are dropped",
                nodes::count(&tree, nodes::PENDING)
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
            Ok(rules) => self.want(rules, false, out),
            // The program checks a text before it starts, so another program has written this one.
            Err(refusal) => out.push(Output::Warning(format!("no rule runs: {refusal}"))),
        }
        concluded
    }

    /// Whether a changed file may replace the stored text. Warns of the rules that go with it.
    fn admits_file(&mut self, file: &str, stored: Option<&str>, out: &mut Outputs) -> bool {
        let Ok(new) = Rules::parse(file) else {
            return true;
        };
        if let Err(error) = new.check_zones()
            && stored != Some(file)
        {
            let problem =
                format!("the changed file is not loaded, and the earlier rules stay: {error}");
            self.problems.push(problem);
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

    /// Notes a text that comes into force as soon as all stores that it reads were seen.
    fn want(&mut self, rules: Rules, skips: bool, out: &mut Outputs) {
        for store in self.needed_by(&rules) {
            self.sources.entry(store).or_default();
        }
        // The stores that the present text reads are needed until the new one replaces it.
        out.push(Output::Reads(self.sources.keys().cloned().collect()));
        self.next = Some((rules, skips));
    }

    /// The stores that a text reads, and the one with the records of a leader.
    fn needed_by(&self, rules: &Rules) -> BTreeSet<StoreName> {
        let mut stores = rules_read(rules);
        stores.extend(self.leading.as_ref().map(|leading| leading.store.clone()));
        stores
    }

    fn take_up(
        &mut self,
        state: &State,
        now: Time,
        happened: Happened,
        out: &mut Outputs,
    ) -> Concluded {
        let time = Timestamp::from_ms(now.wall_ms);
        match happened {
            Happened::Revised(store, revised) => {
                return self.revised(state, time, &store, &revised);
            }
            Happened::Missed(store, revised, then) => {
                return self.revised(state, then, &store, &revised);
            }
            Happened::Seen(store, seen) => return self.seen(state, now, &store, seen),
            Happened::Aged(store, up_to_date) => {
                self.ages.note(store, up_to_date);
                return Concluded::default();
            }
            Happened::Settled(errand, ref outcome) => self.note_call_time(now, errand, outcome),
            Happened::Text(rules, skips) => {
                self.want(rules, skips, out);
                return Concluded::default();
            }
            _ => {}
        }
        let Some(reasoner) = &mut self.reasoner else {
            return Concluded::default();
        };
        let step = match happened {
            Happened::Settled(errand, outcome) => match self.under_way.remove(&errand) {
                Some(reaction) => reasoner.settle(time, &reaction, outcome),
                None => return Concluded::default(),
            },
            Happened::Forgotten(keys) => {
                let mut all = Step::default();
                for key in keys {
                    let step = reasoner.forget(time, key);
                    all.conclusions.extend(step.conclusions);
                    all.records.extend(step.records);
                    all.halted.extend(step.halted);
                    all.warnings.extend(step.warnings);
                }
                all
            }
            Happened::Resumed(rule) => reasoner.resume(time, &rule).unwrap_or_default(),
            Happened::Revised(..)
            | Happened::Missed(..)
            | Happened::Seen(..)
            | Happened::Aged(..)
            | Happened::Text(..) => Step::default(),
        };
        self.concluded(state, step, (String::new(), Vec::new()))
    }

    /// Processes one revision of a store that the rules read.
    fn revised(
        &mut self,
        state: &State,
        time: Timestamp,
        store: &StoreName,
        revised: &Revised,
    ) -> Concluded {
        let meta = &revised.changes.meta;
        let Some(seen) = self.sources.get_mut(store).and_then(Option::as_mut) else {
            return Concluded::default();
        };
        if seen.revision >= meta.revision {
            return Concluded::default();
        }
        seen.tree.clone_from(&revised.after);
        seen.revision = meta.revision;
        let mut cause = meta.cause.clone();
        mark_answered(&mut cause);
        let causes: Vec<Text> = cause.iter().map(|id| self.name_of(id)).collect();
        let Some(reasoner) = &mut self.reasoner else {
            return Concluded::default();
        };
        let facts = self.facts.get(store).map(Vec::as_slice);
        let changes = facts::changed(facts.unwrap_or_default(), store.as_str(), revised);
        let mut changes = changes.caused_by(causes.iter().map(Text::as_str));
        let history = self.history.get(store);
        if history.is_some_and(|history| meta.revision <= history.revision) {
            changes = changes.catching_up();
            self.has_history = true;
        }
        let has_read = !changes.is_empty();
        let step = reasoner.step(time, changes);
        let reason = format!("{store}@{}", meta.revision);
        Concluded {
            has_read,
            ..self.concluded(state, step, (reason, cause))
        }
    }

    /// Processes the present tree of a store that the rules read.
    fn seen(&mut self, state: &State, now: Time, store: &StoreName, seen: Seen) -> Concluded {
        let Some(known) = self.sources.get_mut(store) else {
            return Concluded::default();
        };
        let (tree, revision) = (seen.tree.clone(), seen.revision);
        let (before, Some(reasoner)) = (known.replace(seen), &mut self.reasoner) else {
            return Concluded::default();
        };
        let (Some(before), Some(now_seen)) = (before, known.as_ref()) else {
            return Concluded::default();
        };
        if before.revision >= revision {
            return Concluded::default();
        }
        let changes = match before.tree.revision() < tree.revision() {
            // Some revisions were not shown one by one, for example because a text has only begun to read the store.
            true => facts::difference(reasoner.rules(), store.as_str(), &before, now_seen),
            // The store has a new revision without a change of the tree. A reaction may wait for that.
            false => Changes::of(store.as_str(), revision),
        };
        let has_read = !changes.is_empty();
        let step = reasoner.step(Timestamp::from_ms(now.wall_ms), changes);
        Concluded {
            has_read,
            ..self.concluded(state, step, (format!("{store}@{revision}"), Vec::new()))
        }
    }

    /// Brings the waiting text into force if all stores that it reads were seen. `None`: no text is ready.
    fn take_on(&mut self, cx: &RuleContext<'_>, now: Time, out: &mut Outputs) -> Option<Concluded> {
        let read = self.needed_by(&self.next.as_ref()?.0);
        let mut seen = read.iter().map(|store| self.sources.get(store));
        let has_all = seen.all(|seen| seen.is_some_and(Option::is_some));
        let (rules, skips) = self.next.take_if(|_| has_all)?;
        self.ages.limit_by(&rules);
        if self.sources.keys().any(|store| !read.contains(store)) {
            self.sources.retain(|store, _| read.contains(store));
            self.history.retain(|store, _| read.contains(store));
            out.push(Output::Reads(read));
        }
        let begins = self.reasoner.is_none();
        let tree = cx.state.head.bag.snapshot();
        self.text_hash = text_hash(&rules);
        let time = self.rewind(now);
        let mut difference = Difference::new(&tree);
        let (reacts, may_react) = (self.reacts(), self.may_react(now));
        self.has_calls = reacts && !rules.called().is_empty();
        let mut warnings = self.note_problems(cx, &rules);
        warnings.extend(self.gaps());
        // Matches that do not react need no brake.
        let brake = match reacts {
            true => self.options.reactions_max.unwrap_or(REACTIONS_MAX),
            false => u64::MAX,
        };
        let brake_now = if skips { u64::MAX } else { brake };
        if let Some(reasoner) = &mut self.reasoner {
            reasoner.brake_at(brake_now);
            reasoner.set_reacts(may_react && !skips);
        }
        let mut step = match &mut self.reasoner {
            None => {
                let mut options = Options::of_store(self.id);
                options.reactions_max = brake_now;
                let made = Reasoner::with_options(rules, self.functions.clone(), options);
                let mut reasoner = Box::new(made.ok()?);
                reasoner.set_reacts(may_react && !skips);
                reasoner.restore(nodes::records(&tree));
                nodes::braked(&tree)
                    .iter()
                    .for_each(|own| reasoner.halt(own));
                let types = reasoner.rules().types().iter();
                let types: BTreeSet<&str> = types.map(|fact| fact.name()).collect();
                let changes = Self::facts_of(&self.sources, reasoner.rules(), &types);
                let step = reasoner.step(time, changes);
                self.reasoner = Some(reasoner);
                step
            }
            Some(reasoner) => {
                let missing = reasoner.missing(&rules).into_iter();
                let missing: BTreeSet<&str> = missing.map(|fact| fact.name()).collect();
                let changes = Self::facts_of(&self.sources, &rules, &missing);
                drop(missing);
                reasoner.replace(time, rules, changes).ok()?
            }
        };
        let skipped = match (&mut self.reasoner, skips) {
            (Some(reasoner), true) => reasoner.skip_all(time),
            _ => Step::default(),
        };
        if let Some(reasoner) = &mut self.reasoner {
            reasoner.brake_at(brake);
            reasoner.set_reacts(may_react);
        }
        let reasoner = self.reasoner.as_ref()?;
        let sources = self.sources.keys();
        self.facts = sources
            .map(|store| (store.clone(), Facts::of(reasoner.rules(), store.as_str())))
            .collect();
        let names = reasoner.rules().names();
        self.rules = names
            .map(|rule| (self.cause_of(rule), Text::new(rule)))
            .collect();
        // Later texts do not need this list: their steps name the conclusions that have gone.
        let said = begins.then(|| {
            let said = reasoner.conclusions();
            let said = said.filter_map(|path| Path::parse(&path).ok().map(Path::into_owned));
            said.collect::<BTreeSet<Path<'static>>>()
        });
        warnings.extend(nodes::warnings(&step));
        // Of two changes of a record, the later one counts.
        let again: BTreeSet<_> = skipped.records.iter().map(|own| own.key).collect();
        step.records.retain(|own| !again.contains(&own.key));
        difference.step(step);
        difference.step(skipped);
        difference.remove_others(
            reasoner.rules(),
            said.as_ref(),
            &reasoner.halted(),
            &reasoner.frozen_types(),
        );
        Some(Concluded {
            edits: difference.edits(),
            reason: Some(RULES_NODE.to_owned()),
            cause: Vec::new(),
            has_read: true,
            warnings,
        })
    }

    /// Notes the problems of a text that comes into force, and returns a line for the log about each.
    fn note_problems(&mut self, cx: &RuleContext<'_>, rules: &Rules) -> Vec<String> {
        if self.has_begun() {
            self.problems.clear();
        }
        let known = cx.setup.functions.as_ref().filter(|_| self.reacts());
        let called = rules.called().into_iter();
        let missing = called.filter(|name| known.is_some_and(|known| !known.contains(*name)));
        self.problems.extend(missing.map(no_function));
        let zones = rules.check_zones().err().map(|error| error.to_string());
        self.problems.extend(zones);
        self.problems.clone()
    }

    pub(super) fn facts_of(
        seen: &std::collections::BTreeMap<StoreName, Option<Seen>>,
        rules: &Rules,
        types: &BTreeSet<&str>,
    ) -> Changes {
        let mut changes = Changes::new();
        for (store, seen) in seen {
            if let Some(seen) = seen {
                changes.extend(facts::all(rules, types, store.as_str(), seen));
            }
        }
        changes
    }

    pub(super) fn concluded(
        &self,
        state: &State,
        step: Step,
        (reason, cause): (String, Vec<SubscriberId>),
    ) -> Concluded {
        if step.is_empty() {
            return Concluded::default();
        }
        let tree = state.head.bag.snapshot();
        let mut difference = Difference::new(&tree);
        let warnings = nodes::warnings(&step);
        difference.step(step);
        Concluded {
            edits: difference.edits(),
            reason: Some(reason).filter(|reason| !reason.is_empty()),
            cause,
            has_read: false,
            warnings,
        }
    }

    /// The name of a cause as rules see it: the name of a rule, or the digits of another subscriber.
    fn name_of(&self, cause: &SubscriberId) -> Text {
        // An earlier release has given the id of a rule no role.
        let rule = self.rules.get(&answer_id(*cause)).cloned();
        rule.unwrap_or_else(|| Text::from(cause.to_string()))
    }
}
