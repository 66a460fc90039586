//! Conclusions and records as nodes. This module makes the edits that bring a tree up to date, and reads the records back
//! after a restart.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{
    Attributes, BagNode, BranchBuilder, Content, Edit, GuardedEdit, Label, Name, Row, Snapshot,
    Text, Timestamp, Value,
};
use dhlrs_path::Path;
use dhlrs_rules::{
    Conclusion, Fields, HaltReason, Halted, Key, Record, RecordChange, RecordState, Rules, Step,
};
use dhlrs_store_core::durable::rules::RULES_NODE;
use dhlrs_wire::status_view::RuleState;

pub(crate) const WAITING: &str = "waiting";
pub(crate) const FIRED: &str = "fired";
pub(crate) const FAILED: &str = "failed";
pub(crate) const PENDING: &str = "pending";
pub(crate) const HALTED: &str = "halted";
pub(crate) const OLD: &str = "old";
pub(crate) const MISSED: &str = "missed";
const PACED: &str = "paced";
/// The bags with records.
const STATES: [&str; 6] = [WAITING, FIRED, FAILED, PENDING, OLD, PACED];
/// The bags that a leader keeps in the strong store too.
pub(crate) const KEPT_BY_LEADER: [&str; 8] =
    [WAITING, FIRED, FAILED, PENDING, OLD, PACED, HALTED, MISSED];
/// The attribute of a record with the answer to its call.
const ANSWER: &str = "answer";
/// The attribute of a record that stores the record's time, if the record's value is a string.
const AT: &str = "at";
/// The attribute of a waiting match with the time of its facts at which its delay ends.
const FACT_FROM: &str = "time";
/// The attribute of a pending call with the name of its function.
const FUNCTION: &str = "function";
/// The attribute of a pending call with the key of its match.
const MATCH: &str = "match";
/// The attribute of a pending call that identifies its facts.
const SUBJECT: &str = "subject";
/// The attribute of a pending call with its position among the store's calls.
const NUMBER: &str = "number";
/// The attribute that stores the rate limit of a rule that was halted for exceeding that limit.
const BRAKE: &str = "brake";
/// The value of [`BRAKE`] for [`HaltReason::Runaway`].
const RUNAWAY: i64 = -1;

/// The difference between a tree and the state of the rules, as edits.
pub(crate) struct Difference<'a> {
    tree: &'a Snapshot,
    edits: Vec<GuardedEdit>,
    /// The paths of nodes that are to be removed.
    gone: BTreeSet<Path<'static>>,
    /// Bags that hold new nodes, and thus are not removed.
    used: BTreeSet<Path<'static>>,
}

impl<'a> Difference<'a> {
    pub(crate) fn new(tree: &'a Snapshot) -> Self {
        Self {
            tree,
            edits: Vec::new(),
            gone: BTreeSet::new(),
            used: BTreeSet::new(),
        }
    }

    /// Adds the changes of a step.
    pub(crate) fn step(&mut self, step: Step) {
        for Conclusion { path, new, .. } in step.conclusions {
            let Ok(path) = Path::parse(&path).map(Path::into_owned) else {
                continue;
            };
            match new {
                Some(fields) => self.conclude(path, fields),
                None if self.tree.stored_node(&path).is_some() => _ = self.gone.insert(path),
                None => {}
            }
        }
        for record in step.records {
            self.record(record);
        }
        for halted in step.halted {
            self.halt(&halted);
        }
    }

    fn conclude(&mut self, path: Path<'static>, fields: Fields) {
        if let Some(node) = self.tree.stored_node(&path).filter(BagNode::is_bag) {
            // An earlier rule set may have given the conclusion other fields.
            let is_field = |name: &str| fields.iter().any(|(field, _)| field == name);
            let others = node.children();
            let others = others.filter(|child| !is_field(child.label().as_str()));
            self.gone.extend(others.map(|child| child.path()));
            self.used.insert(path.clone());
            self.keep_objects(&path);
            for (name, value) in fields {
                let is_same = node.child(&name).and_then(|field| field.stored_value());
                if is_same != Some(&value)
                    && let Ok(path) = path.child(&name)
                {
                    self.edits.push(Edit::set(path, value).into());
                }
            }
            return;
        }
        self.write(path, branch(fields), Attributes::new());
    }

    fn write(&mut self, path: Path<'static>, content: impl Into<Content>, attributes: Attributes) {
        let mut bag = path.parent().map(Path::into_owned);
        while let Some(own) = bag.filter(|own| !self.used.contains(own)) {
            bag = own.parent().map(Path::into_owned);
            self.used.insert(own);
        }
        let edit = Edit::Set {
            path: path.clone(),
            content: Some(content.into()),
            attributes: Some(attributes),
            position: None,
            overwrite: true,
        };
        self.edits.push(edit.into());
        self.keep_objects(&path);
    }

    /// Marks each bag along the path that has the key 0 as an object. Without the mark, it could read as a list.
    fn keep_objects(&mut self, path: &Path<'_>) {
        for (depth, step) in path.step_texts().enumerate().skip(1) {
            let bag = path.head(depth);
            let is_marked = |bag: BagNode<'_>| Shape::of(bag.attributes()).is_some();
            if step == "0" && !self.tree.stored_node(&bag).is_some_and(is_marked) {
                let edit = Edit::SetAttributes {
                    path: bag.into_owned(),
                    attributes: marks::attribute(marks::SHAPE, Shape::Object.name()),
                };
                self.edits.push(edit.into());
            }
        }
    }

    /// Writes the new state of a match, and removes its previous state.
    fn record(&mut self, record: RecordChange) {
        let RecordChange { rule, key, state } = record;
        let place = |state: &str| Path::from_labels([state, &rule, &key.to_string()]).ok();
        let time = |at: Timestamp| Content::from(Value::from(at));
        let (now, value, attributes) = match state {
            None => ("", Value::Null.into(), Attributes::new()),
            Some(RecordState::Waiting { from }) => (WAITING, time(from), Attributes::new()),
            Some(RecordState::Timed { from, fact_from }) => (
                WAITING,
                time(from),
                attributes([(FACT_FROM, Some(fact_from.into()))]),
            ),
            Some(RecordState::Old { at }) => (OLD, time(at), Attributes::new()),
            Some(RecordState::Paced { until }) => (PACED, time(until), Attributes::new()),
            Some(RecordState::Fired { at, answer }) => (
                FIRED,
                time(at),
                attributes([(ANSWER, answer.map(Value::Text))]),
            ),
            Some(RecordState::Failed { at, why }) => (
                FAILED,
                Value::Text(why).into(),
                attributes([(AT, Some(at.into()))]),
            ),
            Some(RecordState::Pending {
                of,
                from,
                function,
                arguments,
                subject,
                number,
            }) => {
                let attributes = attributes([
                    (FUNCTION, Some(function.into())),
                    (MATCH, Some(of.to_string().into())),
                    (AT, Some(from.into())),
                    (SUBJECT, Some(subject.to_string().into())),
                    (NUMBER, Some(number.cast_signed().into())),
                ]);
                (PENDING, branch(arguments), attributes)
            }
            Some(_) => return,
        };
        let others = STATES.into_iter();
        let others = others.filter(|state| *state != now).filter_map(place);
        self.gone
            .extend(others.filter(|path| self.tree.stored_node(path).is_some()));
        if let Some(path) = place(now).filter(|_| !now.is_empty()) {
            self.write(path, value, attributes);
        }
    }

    fn halt(&mut self, halted: &Halted) {
        let why = reason(&halted.why);
        let brake = match halted.why {
            HaltReason::Flood { reactions_max } => i64::try_from(reactions_max).ok(),
            HaltReason::Runaway => Some(RUNAWAY),
            _ => None,
        };
        if let Ok(path) = Path::from_labels([HALTED, halted.rule.as_str()]) {
            self.write(
                path,
                why.as_str(),
                attributes([(BRAKE, brake.map(Value::from))]),
            );
        }
    }

    /// Removes obsolete nodes: halt markers of rules that run again, types that the rule set no longer has, and
    /// conclusions that are not in `said`. `said` is `None` if the steps have already reported the removed conclusions.
    pub(crate) fn remove_others(
        &mut self,
        rules: &Rules,
        said: Option<&BTreeSet<Path<'static>>>,
        halted: &[Halted],
        frozen: &BTreeSet<&str>,
    ) {
        for top in self.tree.root().children() {
            let name = top.label().as_str();
            let is_state = STATES.contains(&name)
                || name == MISSED
                || rules.own_types().any(|fact| fact.name() == name);
            if is_state || name == RULES_NODE {
                continue;
            }
            if name == HALTED {
                let goes_on = |rule: &BagNode<'_>| {
                    let name = rule.label().as_str();
                    halted.iter().all(|halted| halted.rule != name)
                };
                let gone = top.children().filter(goes_on).map(|rule| rule.path());
                self.gone.extend(gone);
                continue;
            }
            if frozen.contains(name) {
                continue;
            }
            let fact = rules.fact_type(name);
            match (fact.filter(|fact| fact.source().is_none()), said) {
                (Some(_), None) => {}
                (Some(fact), Some(said)) => {
                    let depth = 1 + fact.key().len().max(1);
                    let nodes = top.walk().map(|found| found.node.path());
                    let nodes = nodes.filter(|path| path.depth() == depth && !said.contains(path));
                    self.gone.extend(nodes);
                }
                (None, _) => _ = self.gone.insert(top.path()),
            }
        }
    }

    /// Returns the edits. Bags that become empty are removed too, except at the top level.
    pub(crate) fn edits(mut self) -> Vec<GuardedEdit> {
        let deepest = self.gone.iter().map(Path::depth).max().unwrap_or(0);
        for depth in (3..=deepest).rev() {
            let mut bags: BTreeMap<Path<'static>, Vec<Path<'static>>> = BTreeMap::new();
            for path in self.gone.iter().filter(|path| path.depth() == depth) {
                if let Some(bag) = path.parent() {
                    bags.entry(bag.into_owned()).or_default().push(path.clone());
                }
            }
            for (bag, gone) in bags {
                let nodes = self
                    .tree
                    .stored_node(&bag)
                    .map_or(0, |bag| bag.stored_len());
                if nodes <= gone.len() as u64 && !self.used.contains(&bag) {
                    gone.iter().for_each(|path| _ = self.gone.remove(path));
                    self.gone.insert(bag);
                }
            }
        }
        // A crash can lose the last edits of a step, so the records of a renamed rule go after their copies are written.
        let is_late =
            |path: &Path<'_>| path.depth() == 2 && path.step_texts().next() == Some(FIRED);
        let (late, early): (Vec<_>, Vec<_>) = self.gone.into_iter().partition(is_late);
        let remove = |path| GuardedEdit::from(Edit::Remove { path });
        let edits = early.into_iter().map(remove).chain(self.edits);
        edits.chain(late.into_iter().map(remove)).collect()
    }
}

/// Returns why a rule no longer reacts (halted) or is no longer evaluated (stopped), and the remedy.
pub(crate) fn reason(why: &HaltReason) -> String {
    const REMEDY: &str = "join its conditions by a field, and load the text again";
    match why {
        HaltReason::Runaway => format!(
            "its writes of own facts keep causing matches. Give a rule with `again` an end, or add many facts up \
             with `from … take`. To resume it, remove its entry in `{HALTED}`"
        ),
        HaltReason::Flood { reactions_max } => format!(
            "the brake: over {reactions_max} of its matches are due, or it reacted that often within a minute. \
             It still derives conclusions. To resume it, remove its entry in `{HALTED}`. To slow rules down instead of \
             halting them, leave out the store's option brake=N"
        ),
        HaltReason::Explosion { matches_max } => {
            format!("it, or a rule that it depends on, holds over {matches_max} matches: {REMEDY}")
        }
        HaltReason::Work { pairs_max } => format!(
            "it, or a rule that it depends on, compared over {pairs_max} pairs of facts at once: {REMEDY}"
        ),
        HaltReason::Memory => "the matches and conclusions of this rule, or of a rule that it depends on, do not fit \
             into the memory limit. It resumes automatically once they fit: remove data, narrow its conditions, or give \
             the node more memory and a larger --memory-max"
            .to_owned(),
        _ => "the rule exceeded a limit".to_owned(),
    }
}

/// `halted` for a rule that is evaluated but does not react; `stopped` for a rule that is not evaluated.
pub(crate) const fn state(why: &HaltReason) -> RuleState {
    if why.is_stop() {
        RuleState::Stopped
    } else {
        RuleState::Halted
    }
}

/// Returns one sentence with the rule, its state and the reason.
pub(crate) fn described(halted: &Halted) -> String {
    let Halted { rule, why } = halted;
    format!("rule {rule} is {}: {}", state(why), reason(why))
}

/// Joins steps into one. If a conclusion or a record changes twice, the later change wins.
pub(crate) fn merged(steps: impl IntoIterator<Item = Step>) -> Step {
    let mut all = Step::default();
    for step in steps {
        all.conclusions.extend(step.conclusions);
        all.records.extend(step.records);
        all.halted.extend(step.halted);
        all.warnings.extend(step.warnings);
        all.logs.extend(step.logs);
    }
    keep_last(&mut all.conclusions, |conclusion| conclusion.path.clone());
    keep_last(&mut all.records, |record| record.key);
    all
}

fn keep_last<T, K: Ord>(items: &mut Vec<T>, key: impl Fn(&T) -> K) {
    let mut seen = BTreeSet::new();
    items.reverse();
    items.retain(|item| seen.insert(key(item)));
    items.reverse();
}

/// Returns the log lines for a step.
pub(crate) fn warnings(step: &Step) -> Vec<String> {
    let halted = step.halted.iter().map(described);
    let others = step.warnings.iter().map(ToString::to_string);
    halted.chain(others).collect()
}

pub(crate) fn branch(fields: Fields) -> Content {
    let mut branch = BranchBuilder::new();
    for (name, value) in fields {
        if let Ok(label) = Label::new(&name) {
            // The names of fields are unique, so this cannot fail.
            let _ = branch.push(Row::value(0, label, value));
        }
    }
    branch.finish().into()
}

fn attributes<const N: usize>(list: [(&str, Option<Value>); N]) -> Attributes {
    let list = list.into_iter();
    list.filter_map(|(name, value)| Some((Name::new(name).ok()?, value?)))
        .collect()
}

/// Returns the records of matches in a tree.
pub(crate) fn records(tree: &Snapshot) -> Vec<Record> {
    let mut found = Vec::new();
    for state in STATES {
        let rules = tree.root().child(state).into_iter();
        for rule in rules.flat_map(|state| state.children()) {
            for node in rule.children() {
                let record = || {
                    let state = match (state, node.stored_value()) {
                        (PENDING, _) => pending(&node)?,
                        (OLD, Some(Value::Timestamp(at))) => RecordState::Old { at: *at },
                        (PACED, Some(Value::Timestamp(until))) => {
                            RecordState::Paced { until: *until }
                        }
                        (WAITING, Some(&Value::Timestamp(from))) => match node.attribute(FACT_FROM)
                        {
                            Some(&Value::Timestamp(fact_from)) => {
                                RecordState::Timed { from, fact_from }
                            }
                            _ => RecordState::Waiting { from },
                        },
                        (FIRED, Some(Value::Timestamp(at))) => RecordState::Fired {
                            at: *at,
                            answer: match node.attribute(ANSWER) {
                                Some(Value::Text(answer)) => Some(answer.clone()),
                                _ => None,
                            },
                        },
                        (FAILED, Some(Value::Text(why))) => RecordState::Failed {
                            at: match node.attribute(AT) {
                                Some(Value::Timestamp(at)) => *at,
                                _ => Timestamp::from_ns(0),
                            },
                            why: why.clone(),
                        },
                        _ => return None,
                    };
                    Some(Record {
                        rule: Text::new(rule.label().as_str()),
                        key: node.label().as_str().parse().ok()?,
                        state,
                    })
                };
                found.extend(record());
            }
        }
    }
    found
}

fn pending(node: &BagNode<'_>) -> Option<RecordState> {
    let text = |name| node.attribute(name).and_then(Value::as_text);
    let Value::Timestamp(from) = node.attribute(AT)? else {
        return None;
    };
    let arguments = node.children().map(|child| {
        let value = child.stored_value().cloned().unwrap_or_default();
        (Text::new(child.label().as_str()), value)
    });
    let number = node.attribute(NUMBER).and_then(Value::as_int);
    Some(RecordState::Pending {
        of: text(MATCH)?.parse().ok()?,
        subject: text(SUBJECT).or(text(MATCH))?.parse().ok()?,
        number: number.map_or(0, i64::cast_unsigned),
        from: *from,
        function: Text::new(text(FUNCTION)?),
        arguments: arguments.collect(),
    })
}

/// Returns how many reaction records have the given status.
pub(crate) fn count(records: BagNode<'_>, state: &str) -> u64 {
    let rules = records.child(state).into_iter();
    let rules = rules.flat_map(|state| state.children());
    rules.map(|rule| rule.stored_len()).sum()
}

/// Returns the keys of the records at or below a path.
pub(crate) fn keys_at(tree: &Snapshot, path: &Path<'_>) -> Vec<Key> {
    let nodes = tree.stored_node(path).into_iter();
    let nodes = nodes.flat_map(|node| {
        let below = node.walk().map(|found| found.node);
        std::iter::once(node).chain(below)
    });
    nodes
        .filter_map(|node| node.label().as_str().parse().ok())
        .collect()
}

/// Returns the rules that were halted for exceeding their rate limit, each with that limit.
pub(crate) fn braked(tree: &Snapshot) -> Vec<Halted> {
    let halted = tree.root().child(HALTED).into_iter();
    let rules = halted.flat_map(|halted| halted.children());
    let braked = rules.filter_map(|rule| {
        let Some(Value::Int(reactions_max)) = rule.attribute(BRAKE) else {
            return None;
        };
        let why = u64::try_from(*reactions_max).map_or(HaltReason::Runaway, |reactions_max| {
            HaltReason::Flood { reactions_max }
        });
        Some(Halted {
            rule: Text::new(rule.label().as_str()),
            why,
        })
    });
    braked.collect()
}

/// Whether a rule is not evaluated, so that the tree may lack conclusions.
pub fn has_stopped_rule(tree: &Snapshot) -> bool {
    let halted = tree.root().child(HALTED).into_iter();
    halted
        .flat_map(|halted| halted.children())
        .any(|rule| rule.attribute(BRAKE).is_none())
}
