//! The external writes that a rule store accepts: a new rule text, and the removal of records or own facts.
//! Removing a record lets its match react again.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Content, Edit, Snapshot, Text, Value};
use dhlrs_path::{Path, Step, StoreName};
use dhlrs_rules::Rules;
use dhlrs_store_core::durable::rules::RULES_NODE;
use dhlrs_store_core::kinds::owned;
use dhlrs_store_core::state::State;
use dhlrs_store_core::write::apply::Decided;
use dhlrs_store_core::write::order::Ordered;
use dhlrs_store_core::write::size_limit::Room;
use dhlrs_wire::{Intent, Refusal, RefusalKind};

use crate::nodes::{self, FAILED, FIRED, HALTED, MISSED, OLD, PENDING};
use crate::rule_store::{Happened, RuleConfig, RuleContext, RuleStore, SKIP_ATTRIBUTE};
use crate::{own_facts, renames};

impl RuleStore {
    pub fn order(
        &mut self,
        cx: &mut RuleContext<'_>,
        intent: &Intent,
        revision: u64,
        room: Room,
    ) -> Result<(Ordered, Decided), Refusal> {
        if self.concludes {
            return owned::order(cx.state, intent, revision, room);
        }
        let edits = intent.edits.iter();
        let happened = edits.map(|edit| self.validate(cx, &edit.edit));
        let happened: Result<Vec<Happened>, Refusal> = happened.collect();
        let sets_text =
            |edit: &Edit| matches!(edit, Edit::Set { path, .. } if path.as_str() == RULES_NODE);
        if intent.edits.iter().any(|edit| sets_text(&edit.edit)) {
            match &happened {
                Ok(_) => self.refused_text = None,
                // A client sees its refusal, but nobody waits for the answer to a forward.
                Err(refusal) if !intent.cause.is_empty() => {
                    self.refused_text = Some(format!(
                        "the forwarded rules were refused, and the earlier rules stay in effect: {}",
                        refusal.message()
                    ));
                }
                Err(_) => {}
            }
        }
        let happened = happened?;
        let ordered = owned::order(cx.state, intent, revision, room)?;
        if let Some(leading) = &mut self.leading {
            leading.keep(&intent.edits, &self.own);
        }
        happened
            .into_iter()
            .for_each(|happened| self.hear(happened));
        Ok(ordered)
    }

    fn validate(&self, cx: &RuleContext<'_>, edit: &Edit) -> Result<Happened, Refusal> {
        match edit {
            Edit::Set {
                path,
                content: Some(Content::Value(Value::Text(text))),
                attributes,
                ..
            } if path.as_str() == RULES_NODE => {
                let skips = attributes.as_ref().and_then(|own| own.get(SKIP_ATTRIBUTE));
                let skips = skips == Some(&Value::Bool(true));
                let rules = self.read_new_rules(cx, text)?;
                Ok(Happened::Text(Box::new(rules), skips))
            }
            // A forward sends the attributes along with the rule text.
            Edit::SetAttributes { path, .. } if path.as_str() == RULES_NODE => {
                Ok(Happened::Forgotten(Vec::new()))
            }
            Edit::Remove { .. }
                if let Some(leading) = self.leading.as_ref().filter(|own| !own.reacts()) =>
            {
                let message = format!(
                    "this member does not run the reactions: remove records at the leader of {}, which `dhlrs status` shows",
                    leading.store
                );
                Err(Refusal::new(RefusalKind::Invalid, message))
            }
            Edit::Remove { path } => self.removal(cx.state, path).ok_or_else(refusal),
            _ => Err(refusal()),
        }
    }

    fn removal(&self, state: &State, path: &Path<'_>) -> Option<Happened> {
        let tree = state.head.bag.snapshot();
        let rules = self.reasoner.as_ref().map(|reasoner| reasoner.rules());
        if let Some(facts) = rules.and_then(|rules| own_facts::removals(rules, &tree, path)) {
            return Some(Happened::Removed(facts));
        }
        if path.step_texts().next() == Some(MISSED) {
            return Some(Happened::Forgotten(Vec::new()));
        }
        if path.as_str() == OLD {
            return Some(Happened::Forgotten(nodes::keys_at(&tree, path)));
        }
        let mut labels = path.steps().map(|step| match step {
            Step::Label(label) => Some(label),
            _ => None,
        });
        let (top, rule) = (labels.next()??, labels.next()??);
        let depth = path.depth();
        match &*top {
            HALTED if depth == 2 => Some(Happened::Resumed(Text::new(&rule))),
            FIRED | FAILED | PENDING | OLD if depth <= 3 && path.query().is_none() => {
                Some(Happened::Forgotten(nodes::keys_at(&tree, path)))
            }
            _ => None,
        }
    }

    /// Like [`read_rules`](Self::read_rules), for a rule set that is to replace the stored one.
    pub(crate) fn read_new_rules(
        &self,
        cx: &RuleContext<'_>,
        text: &str,
    ) -> Result<Rules, Refusal> {
        let rules = self.read_rules(cx, text)?;
        let tree = cx.state.head.bag.snapshot();
        let old = renames::saved(&tree);
        check_successor(old.as_ref(), &rules, &tree)
            .and_then(|()| self.leader_for(cx, &rules))
            .map_err(|why| Refusal::new(RefusalKind::Invalid, why))?;
        Ok(rules)
    }

    /// Parses and checks a rule set.
    ///
    /// # Errors
    ///
    /// [`Invalid`](RefusalKind::Invalid) with the mistakes in the text, each with its position and a suggested fix.
    pub(crate) fn read_rules(&self, cx: &RuleContext<'_>, text: &str) -> Result<Rules, Refusal> {
        let rule_config = RuleConfig::default();
        let rule_config = cx.setup.rule_config.as_ref().unwrap_or(&rule_config);
        let rules = rule_config.checked(text, &cx.state.config.name, &cx.readers.catalog.stores);
        let leader_of = self.options.leader_of();
        let rules = rules.and_then(|rules| {
            check_writes(&rules, &cx.readers.catalog.mirrors, leader_of.as_ref()).map(|()| rules)
        });
        rules.map_err(|what| Refusal::new(RefusalKind::Invalid, what))
    }
}

impl RuleConfig {
    /// Checks the text of the file before the store `name` is opened. `stores` maps each store of the process to the
    /// stores that its rules read. `None`: there is no file.
    ///
    /// # Errors
    ///
    /// Returns the errors in the rule text, with a suggested fix.
    pub fn check(
        &self,
        name: &StoreName,
        stores: &BTreeMap<StoreName, BTreeSet<StoreName>>,
    ) -> Result<Option<Rules>, String> {
        let text = self.text.as_deref();
        text.map(|text| self.checked(text, name, stores))
            .transpose()
    }

    fn checked(
        &self,
        text: &str,
        name: &StoreName,
        stores: &BTreeMap<StoreName, BTreeSet<StoreName>>,
    ) -> Result<Rules, String> {
        let rules = Rules::parse_saved(RULES_NODE, text).map_err(|error| error.to_string())?;
        let checked = rules.check_functions(&self.functions);
        checked.map_err(|error| error.to_string())?;
        check_sources(&rules, name, stores)?;
        Ok(rules)
    }
}

/// Checks that a rule set may replace the stored one.
pub(crate) fn check_successor(
    old: Option<&Rules>,
    new: &Rules,
    tree: &Snapshot,
) -> Result<(), String> {
    if old.is_none_or(|old| old.text() != new.text()) {
        new.check_new().map_err(|error| error.to_string())?;
    }
    old.map_or(Ok(()), |old| own_facts::check_kept(old, new, tree))
}

fn check_sources(
    rules: &Rules,
    name: &StoreName,
    stores: &BTreeMap<StoreName, BTreeSet<StoreName>>,
) -> Result<(), String> {
    for store in rules_read(rules) {
        if !stores.contains_key(&store) {
            let known: Vec<&str> = stores.keys().map(|store| store.as_str()).collect();
            return Err(format!(
                "the rules read the store {store}, but this process has {}: add --store {store}, or change the `fact` line",
                known.join(", ")
            ));
        }
        if let Some(circle) = circle(name, &store, stores) {
            return Err(format!(
                "rule stores read each other in a cycle, and would keep each other's conclusions alive: {}. Put their rules into \
                 one store",
                circle.join(" reads ")
            ));
        }
    }
    Ok(())
}

/// Refuses rules that write to one of these mirrors. If the leader of a strong store executes the reactions, the rules
/// may write only to that store.
///
/// # Errors
///
/// Returns a description of the error, with a suggested fix.
pub fn check_writes(
    rules: &Rules,
    mirrors: &BTreeSet<StoreName>,
    leader_of: Option<&StoreName>,
) -> Result<(), String> {
    for store in rules.written() {
        if mirrors.contains(store) {
            return Err(format!(
                "a rule cannot write to the mirror {store}: run this rule on the node of the source store, or write to \
                 a store of this node and forward it"
            ));
        }
        if let Some(strong) = leader_of.filter(|strong| *strong != store) {
            return Err(format!(
                "a rule writes to {store}, but with reacts=//{strong} rules can write only to {strong}: after a \
                 change of leader, the new leader would not have writes to other stores"
            ));
        }
    }
    Ok(())
}

/// Returns the stores that the rules read.
#[must_use]
pub fn rules_read(rules: &Rules) -> BTreeSet<StoreName> {
    let sources = rules.types().iter().filter_map(|fact| fact.source());
    sources.map(|source| source.store().clone()).collect()
}

fn refusal() -> Refusal {
    let message = "only the rules write to this store: change the facts that they read, or write a new rule text to \
        `rules`. A client can only remove a whole fact that a rule has stored, or a record such as `fired.RULE.KEY` \
        so that the rule reacts to that match again";
    Refusal::new(RefusalKind::Invalid, message)
}

/// Finds a cycle of stores that read each other, from `own` via `through` back to `own`, if any.
fn circle(
    own: &StoreName,
    through: &StoreName,
    stores: &BTreeMap<StoreName, BTreeSet<StoreName>>,
) -> Option<Vec<String>> {
    let mut ways = vec![vec![own, through]];
    let mut known = BTreeSet::new();
    while let Some(way) = ways.pop() {
        let last = *way.last()?;
        if last == own {
            return Some(way.into_iter().map(ToString::to_string).collect());
        }
        if known.insert(last) {
            let next = stores.get(last).into_iter().flatten();
            ways.extend(next.map(|next| way.iter().copied().chain([next]).collect()));
        }
    }
    None
}
