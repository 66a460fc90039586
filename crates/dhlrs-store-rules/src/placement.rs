//! The option `reacts`, and its default: which process executes the reactions of a rule store.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use dhlrs_bag::{Edit, Snapshot, Value, marks};
use dhlrs_path::{NodeName, ParsePathError, Path, StoreName};
use dhlrs_rules::{Key, Rules};
use dhlrs_store_core::durable::rules::RULES_NODE;
use dhlrs_store_core::edits::cause::named;
use dhlrs_store_core::kinds::concluded::Concluded;
use dhlrs_store_core::serving::readers::{StoreCatalog, stores_behind};

use crate::external_writes::{check_writes, rules_read};
use crate::leadership::Leading;
use crate::nodes;
use crate::rule_store::{ID_ATTRIBUTE, RuleConfig, RuleContext, RuleStore};

const AMBIGUOUS: &str = "the rules react to a replicated store, and each of its replicas finds the same matches: add \
    reacts=here to the rule store on the one node that should react, and reacts=none on nodes that only derive conclusions";

/// The process that executes the reactions of a rule store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reacts {
    /// `here`: this process.
    Here,
    /// `none`: the rules only derive conclusions.
    Nowhere,
    /// `MACHINE/PROCESS`: the process with this name.
    At(NodeName),
    /// `//STORE`: the leader of this strong store.
    LeaderOf(StoreName),
}

impl FromStr for Reacts {
    type Err = ParsePathError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match (text, text.strip_prefix("//")) {
            ("here", _) => Ok(Self::Here),
            ("none", _) => Ok(Self::Nowhere),
            (_, Some(store)) => store.parse().map(Self::LeaderOf),
            (node, None) => node.parse().map(Self::At),
        }
    }
}

impl fmt::Display for Reacts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Here => f.write_str("here"),
            Self::Nowhere => f.write_str("none"),
            Self::At(node) => write!(f, "{node}"),
            Self::LeaderOf(store) => write!(f, "//{store}"),
        }
    }
}

impl RuleConfig {
    /// Refuses the rules of a new store if neither [`reacts`](Self::reacts) nor its default names a process.
    ///
    /// # Errors
    ///
    /// Returns a description of the error, with a suggested fix.
    pub fn check_reacts(&self, rules: &Rules, catalog: &StoreCatalog) -> Result<(), String> {
        if self.reacts.is_none() {
            default_leader(rules, catalog)?;
        }
        Ok(())
    }
}

impl RuleStore {
    /// Returns the strong store whose leader would execute the reactions of a rule set. `None`: no leader would.
    ///
    /// # Errors
    ///
    /// Fails if the rule set needs the option `reacts`.
    pub(crate) fn leader_for(
        &self,
        cx: &RuleContext<'_>,
        rules: &Rules,
    ) -> Result<Option<StoreName>, String> {
        if self.options.reacts.is_some() {
            return Ok(self.options.leader_of());
        }
        let (catalog, own) = (&cx.readers.catalog, &cx.state.config.name);
        // The store that has the records keeps them, even if the rules have lost their reactions.
        let behind = stores_behind(&rules_read(rules), &catalog.stores);
        if let Some(store) = behind
            .iter()
            .find(|store| cluster_id(store, own) == self.id)
            && check_writes(rules, &BTreeSet::new(), Some(store)).is_ok()
        {
            return Ok(Some(store.clone()));
        }
        let leader = default_leader(rules, catalog)?;
        if let Some(store) = &leader
            && let Some(seen) = self.sources.get(store)
            && let Some(rules) = seen.tree.root().child(RULES_NODE)
            && rules
                .child(own.as_str())
                .is_some_and(|place| place.child("leader").is_none())
        {
            return Err(format!(
                "the leader of {store} would save its records at {RULES_NODE}.{own}, which has other data: move that \
                 data, or add reacts=none to the rule store"
            ));
        }
        let root = cx.state.head.bag.root();
        let mut facts = rules.own_types().filter_map(|fact| root.child(fact.name()));
        if let Some(store) = &leader
            && (nodes::count(root, nodes::PENDING) > 0 || facts.any(|bag| !bag.is_empty()))
        {
            return Err(format!(
                "the rules read the strong store {store}, whose leader lacks this node's pending calls and own facts: \
                 add reacts=here to the rule store to keep them, or reacts=//{store} to drop them"
            ));
        }
        Ok(leader)
    }

    /// Returns the leader's store for a rule set, if it differs from the present one.
    pub(crate) fn moves_to(&self, cx: &RuleContext<'_>, rules: &Rules) -> Option<Option<Leading>> {
        let store = self.leader_for(cx, rules).unwrap_or_default();
        (store.as_ref() != self.leading.as_ref().map(|leading| &leading.store))
            .then(|| store.map(|store| Leading::new(store, &cx.state.config.name)))
    }

    /// Sets the id that makes the keys of reactions unique. `fallback` is the id of a store that no leader reacts for.
    pub(crate) fn take_id(
        &mut self,
        own: &StoreName,
        tree: &Snapshot,
        fallback: [u8; 16],
    ) -> Concluded {
        let stored = tree.root().attribute(ID_ATTRIBUTE).and_then(Value::as_text);
        let stored = stored.and_then(|id| Some(*id.parse::<Key>().ok()?.as_bytes()));
        let of_cluster = self
            .leading
            .as_ref()
            .map(|leading| cluster_id(&leading.store, own));
        self.id = of_cluster.or(stored).unwrap_or(fallback);
        let mut concluded = Concluded::default();
        if stored == Some(self.id) {
            return concluded;
        }
        let pending = nodes::count(tree.root(), nodes::PENDING);
        if stored.is_some() && (pending > 0 || self.options.reacts.is_some()) {
            concluded.warnings.push(format!(
                "the cluster's leader runs the reactions from now on, without this node's records of earlier \
                 reactions: facts stored by the rules are reset, and {pending} pending calls are dropped"
            ));
        }
        let id = Value::from(Key::from_bytes(self.id).to_string());
        let (path, attributes) = (Path::ROOT, marks::attribute(ID_ATTRIBUTE, id));
        concluded
            .edits
            .push(Edit::SetAttributes { path, attributes }.into());
        concluded
    }

    /// Returns why saved rules with reactions only derive conclusions. `None`: they react, or are meant not to.
    pub(crate) fn placement_problem(&self, cx: &RuleContext<'_>, rules: &Rules) -> Option<String> {
        let is_unplaced =
            self.options.reacts.is_none() && self.leading.is_none() && self.reads_replicas();
        (is_unplaced && self.analysis.has_reactions()).then(|| {
            let why = self.leader_for(cx, rules).err();
            format!(
                "no rule reacts, because {}",
                why.as_deref().unwrap_or(AMBIGUOUS)
            )
        })
    }

    /// Returns the process that executes the reactions, as `reacts` names it. `None`: this process does, or the rules
    /// lack the option.
    pub(crate) fn reacts_elsewhere(&self) -> Option<String> {
        let leader = self
            .leading
            .as_ref()
            .map(|leading| format!("//{}", leading.store));
        leader
            .or_else(|| self.options.reacts.clone())
            .filter(|_| !self.reacts())
    }
}

/// Returns the strong store whose leader reacts if `reacts` is not given: the one that the rules write, or else the first
/// that they depend on. `None`: the rules have no reactions, or depend on no other replicated state.
fn default_leader(rules: &Rules, catalog: &StoreCatalog) -> Result<Option<StoreName>, String> {
    if !rules.outlines().any(|rule| rule.reacts) {
        return Ok(None);
    }
    let (behind, written) = (
        stores_behind(&rules_read(rules), &catalog.stores),
        rules.written(),
    );
    let strong = behind.intersection(&catalog.strong);
    match strong.min_by_key(|store| !written.contains(store)) {
        Some(store) => check_writes(rules, &BTreeSet::new(), Some(store))
            .map(|()| Some(store.clone()))
            .map_err(|why| format!("{why}. That is the default over a strong store; add reacts=here or reacts=none to the rule store")),
        None if behind.is_disjoint(&catalog.replicas) => Ok(None),
        None => Err(AMBIGUOUS.to_owned()),
    }
}

/// Returns the id of the rule store `own` on each member of a strong store. All members need the same keys.
fn cluster_id(strong: &StoreName, own: &StoreName) -> [u8; 16] {
    named("dhlrs rule store 1", format!("{strong}/{own}").into_bytes())
}
