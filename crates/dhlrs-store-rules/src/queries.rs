//! Queries about the rules. A read can specify `why`, `why_not`, `status`, `trial` or `evaluate` instead of a reducer
//! name, and the answer is a small tree.
//!
//! With trees as answers, a new field needs no new version of a message. The names and labels are part of the interface.

use std::collections::BTreeSet;

use dhlrs_bag::{List, Text, Timestamp, Value};
use dhlrs_clock::Time;
use dhlrs_path::{Path, StoreName};
use dhlrs_rules::{Conclusion, Fields, Obstacle, Options, Reasoner, Witness};
use dhlrs_store_core::kinds::answer_trees::{Shown, number};
use dhlrs_store_core::request::Caller;
use dhlrs_wire::status_view::STATUS;
use dhlrs_wire::{Answer, Read, ReadTree, Refusal, RefusalKind, Selection, views};

use crate::analysis::Analysis;
use crate::evaluation::evaluate;
use crate::external_writes::rules_read;
use crate::rule_store::{RuleContext, RuleStore};
use crate::{facts, nodes, own_facts};

/// The maximum number of conclusions, and of repeated reactions, that a trial lists individually.
const TRIED_MAX: usize = 100;
/// The maximum number of bytes that a trial shows of one reaction.
const ACTION_BYTES_MAX: usize = 500;

impl RuleStore {
    /// Answers a question about the rules.
    pub fn read(&self, cx: &mut RuleContext<'_>, now: Time, caller: &Caller, read: Read) -> Answer {
        let ReadTree::Reduced(question) = &read.tree else {
            let message = "a rule store has no history: it shows the current conclusions only";
            return Err(Refusal::new(RefusalKind::Unsupported, message));
        };
        if let Some(subject) = views::subject(question) {
            return Err(dhlrs_store_core::kinds::owned::not_replicated(subject));
        }
        let Some(reasoner) = self.whole_reasoner() else {
            return Err(Refusal::new(
                RefusalKind::Unavailable,
                self.why_no_rule_runs(),
            ));
        };
        let mut shown = Shown::default();
        match question.as_str() {
            "why" => why(reasoner, &read, &mut shown),
            "why_not" => why_not(self, reasoner, &read, &mut shown)?,
            STATUS => shown = Shown::of(&self.view(cx.state, now, reasoner))?,
            "trial" => self.try_out(cx, now, reasoner, &read, &mut shown)?,
            "evaluate" => shown = evaluate(reasoner, now, &read.arguments)?,
            views::REACTIONS => self.show_reactions(&read, &mut shown)?,
            other => {
                let message = format!(
                    "unknown rule query {other}: expected one of why, why_not, status, trial and evaluate"
                );
                return Err(Refusal::new(RefusalKind::Unsupported, message));
            }
        }
        Ok(shown.first_page((cx.state, cx.reads), now, caller, read))
    }

    fn show_reactions(&self, read: &Read, shown: &mut Shown) -> Result<(), Refusal> {
        let argument = |name| {
            read.arguments
                .get(name)
                .and_then(Value::as_text)
                .unwrap_or_default()
        };
        let branch = Path::parse(argument(views::PATH))
            .map_err(|error| Refusal::new(RefusalKind::Invalid, error))?;
        let node = match self.reacts_elsewhere() {
            _ if self.reacts() => Value::Null,
            Some(node) if node.parse() != Ok(super::Reacts::Nowhere) => Value::from(node),
            _ => return Ok(()),
        };
        for rule in self
            .analysis
            .reactions_to(argument(views::STORE_ARGUMENT), &branch)
        {
            shown.set([rule.as_str()], node.clone());
        }
        Ok(())
    }

    /// Shows the stored values of the fields that are null because they cannot be converted.
    fn show_unconverted(&self, witness: &Witness, shown: &mut Shown) -> Option<()> {
        let store = StoreName::new(witness.store.as_ref()?).ok()?;
        let mut facts = self.facts.get(&store)?.iter();
        let facts = facts.find(|facts| facts.fact.name() == witness.fact.as_str())?;
        let tree = &self.sources.get(&store)?.tree;
        let stored = facts.values(tree, &Path::parse(&witness.path).ok()?)?;
        let fields = facts.fact.fields().iter().zip(&witness.fields);
        for ((field, (name, value)), stored) in fields.zip(stored) {
            if value.is_null() && !stored.is_null() {
                shown.set(["unconverted", name, "stored"], stored);
                shown.set(["unconverted", name, "type"], field.kind().name());
            }
        }
        Some(())
    }

    /// Shows how the conclusions would change if another rule set were activated.
    fn try_out(
        &self,
        cx: &RuleContext<'_>,
        now: Time,
        present: &Reasoner,
        read: &Read,
        shown: &mut Shown,
    ) -> Result<(), Refusal> {
        let text = read.arguments.get("text").and_then(Value::as_text);
        let mut rules = self.read_new_rules(cx, text.unwrap_or_default())?;
        super::renames::follow(&mut rules, &cx.state.published.tree);
        let differences = present.rules().differences(&rules);
        let mut listed = String::new();
        for (name, rules) in ["new", "changed", "gone"].into_iter().zip(differences) {
            if !rules.is_empty() {
                listed += &format!("; rules {name}: {}", rules.join(", "));
            }
            shown.set(["rules", name], list(rules.into_iter().map(Text::new)));
        }
        let analysis = Analysis::new(
            &rules,
            &BTreeSet::new(),
            &self.sources,
            &cx.readers.catalog.mirrors,
        );
        let mut warnings = Vec::from_iter(analysis.warnings());
        warnings.extend(own_facts::field_warnings(
            present.rules(),
            &rules,
            &cx.state.published.tree,
        ));
        let lost = self.analysis.types_lost_in(&analysis).join(", ");
        let readers = cx
            .readers
            .catalog
            .stores
            .iter()
            .filter(|(_, reads)| !lost.is_empty() && reads.contains(&cx.state.config.name));
        warnings.extend(readers.map(|(reader, _)| {
            format!("the rules of {reader} read this store, and may react when these types are removed or lose fields: \
             {lost}")
        }));
        let known_warnings = warnings.len();
        for (place, warning) in warnings.into_iter().take(TRIED_MAX).enumerate() {
            listed += &format!("; {warning}");
            shown.set(["warnings", &place.to_string()], warning.as_str());
        }
        if let Some(store) = self.absent_among(&rules_read(&rules)).first() {
            let message = format!(
                "a trial cannot read the store {store}, because the loaded rules do not read it: load the new text{listed}"
            );
            return Err(Refusal::new(RefusalKind::Unavailable, message));
        }
        let mut facts = facts::all(&rules, rules.types(), &self.sources);
        facts.extend(own_facts::stored(&rules, cx.state.published.tree.root()));
        let options = Options::of_store(self.id);
        let made = Reasoner::with_options(rules, self.functions.clone(), options);
        let mut trial =
            made.map_err(|error| Refusal::new(RefusalKind::Invalid, error.to_string()))?;
        let tree = &cx.state.published.tree;
        trial.set_reacts(false);
        // Conclusions may depend on the answers of earlier calls.
        trial.restore(nodes::records(tree));
        let step = trial.step(Timestamp::from_ms(now.wall_ms), facts);
        for (place, warning) in (known_warnings..TRIED_MAX).zip(trial.fact_warnings()) {
            shown.set(["warnings", &place.to_string()], warning.as_str());
        }
        let (mut new, mut changed) = (Vec::new(), Vec::new());
        for Conclusion {
            path, new: fields, ..
        } in step.conclusions
        {
            let fields = fields.unwrap_or_default();
            let Some(node) = Path::parse(&path)
                .ok()
                .and_then(|path| tree.stored_node(&path))
            else {
                new.push(path);
                continue;
            };
            let is_same = |(name, value): &(Text, Value)| {
                node.child(name).and_then(|field| field.stored_value()) == Some(value)
            };
            if !fields.iter().all(is_same) {
                changed.push(path);
            }
        }
        let said: BTreeSet<Text> = trial.conclusions().collect();
        let gone = present.conclusions().filter(|path| !said.contains(path));
        let gone: Vec<Text> = gone.collect();
        for (name, paths) in [("new", new), ("changed", changed), ("gone", gone)] {
            shown.set([name, "count"], number(paths.len() as u64));
            shown.set([name, "first"], list(paths.into_iter().take(TRIED_MAX)));
        }
        let repeated = present.repeated_by(&trial);
        shown.set(["repeated", "count"], number(repeated.len() as u64));
        let first = repeated.into_iter().take(TRIED_MAX).map(|(rule, action)| {
            let action = &action[..action.floor_char_boundary(ACTION_BYTES_MAX)];
            Text::from(format!("rule {rule}: {action}"))
        });
        shown.set(["repeated", "first"], list(first));
        for rule in trial.rules().names() {
            if let Some(status) = trial.status(rule) {
                let known = present.status(rule).map_or(0, |known| known.matches);
                shown.set(["reactions", rule, "matches"], number(status.matches));
                shown.set(["reactions", rule, "matches_now"], number(known));
            }
        }
        // The trial ignores the rate limit. The limit counts reactions, which the lines above predict.
        for halted in trial.halted().iter().filter(|own| own.why.is_stop()) {
            let reason = nodes::reason(&halted.why);
            shown.set(["stopped", halted.rule.as_str()], reason.as_str());
        }
        Ok(())
    }
}

fn why(reasoner: &Reasoner, read: &Read, shown: &mut Shown) {
    let Selection::Path(path) = &read.selection else {
        return;
    };
    for (number, reason) in reasoner.why(path.as_str()).into_iter().enumerate() {
        let place = number.to_string();
        shown.set([&place, "path"], reason.path);
        shown.set([&place, "rule"], reason.rule);
        shown.set([&place, "line"], i64::from(reason.line));
        for (number, fact) in reason.facts.iter().enumerate() {
            show_witness(shown, &place, number, fact);
        }
    }
}

/// Shows why a rule has no match. The argument `rule` names the rule. Each further argument is a field with the value that
/// it must have, such as `w.well` with `w7`.
fn why_not(
    rule_store: &RuleStore,
    reasoner: &Reasoner,
    read: &Read,
    shown: &mut Shown,
) -> Result<(), Refusal> {
    let argument = |name: &str| read.arguments.get(name).and_then(Value::as_text);
    let rule = argument("rule").unwrap_or_default();
    let others = read.arguments.iter();
    let others = others.filter(|(name, _)| name.as_str() != "rule");
    let wanted: Vec<(&str, Value)> = others
        .map(|(name, value)| (name.as_str(), value.clone()))
        .collect();
    let halted = reasoner.halted().into_iter().find(|own| own.rule == rule);
    let Some(why_not) = reasoner.why_not(rule, &wanted) else {
        let known: Vec<&str> = reasoner.rules().names().collect();
        let is_unknown = |field| {
            reasoner
                .why_not(rule, std::slice::from_ref(field))
                .is_none()
        };
        let unknown = wanted.iter().find(|field| is_unknown(*field));
        let message = match (halted.filter(|own| own.why.is_stop()), unknown) {
            (Some(stopped), _) => nodes::described(&stopped),
            (None, Some((field, _))) if known.contains(&rule) => format!(
                "rule {rule} has no {field}: specify one of its variables, and a field of that variable's type"
            ),
            _ => format!(
                "there is no rule {rule:?}; known rules: {}",
                known.join(", ")
            ),
        };
        return Err(Refusal::new(RefusalKind::Missing, message));
    };
    if let Some(halted) = halted {
        shown.set(["halted"], nodes::described(&halted).as_str());
    }
    let origins = rule_store.analysis.awaited_by(rule);
    if let Some(mirror) = origins.and_then(|origins| origins.intersection(&rule_store.stale).next())
    {
        let reason = format!("rule {rule} waits, because the mirror {mirror} is too old");
        shown.set(["waits"], reason.as_str());
    }
    if let Some(cut @ 1..) = reasoner.cut_matches(rule, &wanted) {
        shown.set(["loops_cut"], number(cut));
    }
    for (place, passed) in why_not.conditions.iter().enumerate() {
        let place = place.to_string();
        shown.set(["conditions", &place, "line"], i64::from(passed.line));
        shown.set(["conditions", &place, "matches"], number(passed.matches));
    }
    match why_not.obstacle {
        None => {}
        Some(Obstacle::NoFact { fact }) => shown.set(["obstacle", "no_fact"], fact),
        Some(Obstacle::InTheWay { witness }) => show_witness(shown, "in_the_way", 0, &witness),
        Some(Obstacle::Nearest { witness, failed }) => {
            if let Some(witness) = witness {
                show_witness(shown, "nearest", 0, &witness);
                rule_store.show_unconverted(&witness, shown);
            }
            for (place, failed) in failed.into_iter().enumerate() {
                let place = place.to_string();
                shown.set(["failed", &place, "test"], failed.test);
                for (side, value) in failed.values.into_iter().enumerate() {
                    let side = side.to_string();
                    let kind = value.type_name();
                    shown.set(["failed", &place, "values", &side], value);
                    shown.set(["failed", &place, "types", &side], kind);
                }
            }
        }
        Some(_) => {}
    }
    Ok(())
}

fn list(texts: impl Iterator<Item = Text>) -> Value {
    List::new(texts.map(Value::Text).collect()).map_or(Value::Null, Value::List)
}

fn show_witness(shown: &mut Shown, place: &str, number: usize, witness: &Witness) {
    let number = number.to_string();
    let own = |name| [place, "facts", &number, name];
    if !witness.fact.is_empty() {
        shown.set(own("type"), witness.fact.clone());
    }
    if let Some(store) = &witness.store {
        shown.set(own("store"), store.clone());
    }
    if !witness.path.is_empty() {
        shown.set(own("path"), witness.path.clone());
    }
    show_fields(shown, [place, "facts", &number, "fields"], &witness.fields);
}

fn show_fields(shown: &mut Shown, [a, b, c, d]: [&str; 4], fields: &Fields) {
    for (name, value) in fields {
        shown.set([a, b, c, d, name], value.clone());
    }
}
