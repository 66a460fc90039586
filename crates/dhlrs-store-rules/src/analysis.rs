//! The stores on which each type and each reaction of a rule set depends.

use std::collections::BTreeSet;
use std::sync::Arc;

use dhlrs_bag::Text;
use dhlrs_path::{Path, StoreName};
use dhlrs_rules::{FactType, Origin, RuleOutline, Rules};
use dhlrs_store_core::durable::rules::RULES_NODE;
use dhlrs_store_core::port::provenance::{Dependencies, Lineage};

use crate::nodes::KEPT_BY_LEADER;
use crate::sources::{Seen, Sources};

#[derive(Debug, Default)]
pub(crate) struct Analysis {
    pub(crate) lineage: Arc<Lineage>,
    types: Vec<(Text, Dependencies)>,
    /// Warnings about `fact` lines that do not fit their source.
    fact_warnings: Vec<String>,
    /// The rules that react.
    reactions: Vec<(RuleOutline, Dependencies)>,
}

impl Analysis {
    /// `frozen` lists the types of this rule set's own stopped rules.
    pub(crate) fn new(
        rules: &Rules,
        frozen: &BTreeSet<&str>,
        sources: &Sources,
        mirrors: &BTreeSet<StoreName>,
    ) -> Self {
        let facts = rules.types();
        let mut types: Vec<Dependencies> = facts
            .iter()
            .map(|fact| of_fact_line(fact, frozen, sources))
            .collect();
        let outlines: Vec<RuleOutline> = rules.outlines().collect();
        spread(&outlines, &mut types, mirrors);
        let limited = with_limit(facts, &types);
        let reactions = outlines.into_iter().filter(|rule| rule.reacts).map(|rule| {
            let mut dependencies = of_rule(&rule, &types, mirrors);
            let stores = dependencies.stores.intersection(&limited);
            dependencies.awaited.extend(stores.cloned());
            (rule, dependencies)
        });
        let reactions = reactions.collect();

        let mut lineage = Lineage::default();
        for (fact, dependencies) in facts.iter().zip(&types) {
            lineage.whole.add(dependencies);
            let Some(source) = fact.source() else {
                lineage
                    .bags
                    .insert(Text::new(fact.name()), dependencies.clone());
                lineage
                    .concluded
                    .insert(Text::new(fact.name()), fact.clone());
                continue;
            };
            lineage
                .places
                .push((source.store().clone(), source.pattern().clone()));
        }
        lineage
            .bags
            .extend(KEPT_BY_LEADER.map(|records| (Text::new(records), lineage.whole.clone())));
        let idle_limits = Vec::from_iter(
            facts
                .iter()
                .zip(&types)
                .filter(|(_, dependencies)| dependencies.stores.is_disjoint(mirrors))
                .filter_map(|(fact, _)| idle_limit(fact, sources)),
        );
        Self {
            lineage: Arc::new(lineage),
            types: facts
                .iter()
                .map(|fact| Text::new(fact.name()))
                .zip(types)
                .collect(),
            fact_warnings: facts
                .iter()
                .filter_map(|fact| unknown_name(fact, sources))
                .chain(idle_limits)
                .collect(),
            reactions,
        }
    }

    /// Returns the stores that each type depends on, with the types in the order of the rule text. None of these stores
    /// is a rule store.
    pub(crate) fn origins(&self) -> impl Iterator<Item = &BTreeSet<StoreName>> {
        self.types
            .iter()
            .map(|(_, dependencies)| &dependencies.stores)
    }

    /// Returns the types that depend on one of these stores.
    pub(crate) fn types_of(&self, stores: &BTreeSet<StoreName>) -> BTreeSet<Text> {
        let types = self
            .types
            .iter()
            .filter(|(_, dependencies)| !dependencies.stores.is_disjoint(stores));
        types.map(|(name, _)| name.clone()).collect()
    }

    /// Returns the rules whose reactions depend on one of `stores`, through a type that the rule reads or concludes.
    pub(crate) fn reactions_of(&self, stores: &BTreeSet<StoreName>) -> BTreeSet<Text> {
        let depends = |fact: &usize| !self.types[*fact].1.stores.is_disjoint(stores);
        let rules = self
            .reactions
            .iter()
            .filter(|(rule, _)| rule.reads.iter().chain(&rule.makes).any(depends));
        rules.map(|(rule, _)| rule.name.clone()).collect()
    }

    /// Returns the reacting rules that depend on facts in or above a branch, directly or through other rule stores.
    pub(crate) fn reactions_to(
        &self,
        store: &str,
        branch: &Path<'_>,
    ) -> impl Iterator<Item = &Text> {
        let rules = self.reactions.iter().filter(move |(_, dependencies)| {
            dependencies.places.iter().any(|(source, pattern)| {
                source.as_str() == store
                    && (pattern.intersects_subtree(branch)
                        || (0..branch.depth())
                            .any(|depth| pattern.matches_path(&branch.head(depth))))
            })
        });
        rules.map(|(rule, _)| &rule.name)
    }

    /// Returns the rules whose reactions must wait. Such a rule awaits a `stale` mirror, or depends on a rule that is no
    /// longer evaluated (stopped).
    pub(crate) fn held_reactions(&self, stale: &BTreeSet<StoreName>) -> BTreeSet<Text> {
        let held = self.reactions.iter().filter(|(_, dependencies)| {
            dependencies.is_frozen || !dependencies.awaited.is_disjoint(stale)
        });
        held.map(|(rule, _)| rule.name.clone()).collect()
    }

    /// Returns the stores whose staleness suspends some reaction.
    pub(crate) fn awaited(&self) -> impl Iterator<Item = &StoreName> {
        self.reactions.iter().flat_map(|(_, own)| &own.awaited)
    }

    /// Returns the stores whose staleness suspends the reactions of a rule.
    pub(crate) fn awaited_by(&self, rule: &str) -> Option<&BTreeSet<StoreName>> {
        let (_, dependencies) = self
            .reactions
            .iter()
            .find(|(outline, _)| outline.name == rule)?;
        Some(&dependencies.awaited)
    }

    pub(crate) const fn has_reactions(&self) -> bool {
        !self.reactions.is_empty()
    }

    /// Warnings about likely mistakes in the rule set.
    pub(crate) fn warnings(&self) -> impl Iterator<Item = String> {
        self.fact_warnings
            .iter()
            .cloned()
            .chain(self.early_reactions())
    }

    /// Returns the concluded types that `next` lacks, or that lose a field in `next`.
    pub(crate) fn types_lost_in(&self, next: &Self) -> Vec<&str> {
        let lost = self.lineage.concluded.iter().filter(|(name, old)| {
            let new = next.lineage.concluded.get(*name);
            new.is_none_or(|new| {
                !old.fields()
                    .iter()
                    .all(|field| has_field(new, field.name()))
            })
        });
        lost.map(|(name, _)| name.as_str()).collect()
    }

    /// Returns a warning for each reaction that a lagging mirror can trigger.
    fn early_reactions(&self) -> impl Iterator<Item = String> {
        self.reactions.iter().filter(|(rule, _)| !rule.waits).filter_map(|(rule, dependencies)| {
            let [mirror, other] = dependencies.unordered.as_ref()?;
            Some(format!(
                "rule {} can react too early: it depends on a `not` over the mirror {mirror}, which may lag behind {other}. \
                 Give the rule an `after`, or bring the facts of both through one mirror",
                rule.name
            ))
        })
    }
}

/// Returns the stores that supply facts under an explicit `fresh`. A limit covers all `fact` lines of its store.
fn with_limit(facts: &[FactType], types: &[Dependencies]) -> BTreeSet<StoreName> {
    let limited = facts.iter().filter(|fact| fact.fresh_ns().is_some());
    let named = BTreeSet::from_iter(limited.filter_map(|fact| Some(fact.source()?.store())));
    let is_named = |fact: &FactType| fact.source().is_some_and(|own| named.contains(own.store()));
    let covered = facts.iter().zip(types).filter(|(fact, _)| is_named(fact));
    covered.flat_map(|(_, own)| &own.stores).cloned().collect()
}

/// Returns a warning if a type reads a type or a field that its rule store does not conclude.
fn unknown_name(fact: &FactType, sources: &Sources) -> Option<String> {
    let (store, pattern) = fact
        .source()
        .map(|source| (source.store(), source.pattern()))?;
    let lineage = &sources.get(store)?.basis()?.lineage;
    let prefix = pattern.literal_prefix();
    let top = prefix
        .step_texts()
        .next()
        .filter(|top| *top != RULES_NODE)?;
    let name = fact.name();
    if lineage.at(&prefix).is_none() {
        return Some(format!(
            "{name} has no facts, because no rule of the store {store} emits {top}: compare this store's rules with those of {store}"
        ));
    }
    let read = lineage
        .concluded
        .get(top)
        .filter(|read| pattern.steps().count() == 1 + read.key().len().max(1))?;
    let missing = fact.fields().iter().find(
        |field| matches!(field.origin(), Origin::Path(path) if !has_field(read, path.as_str())),
    )?;
    Some(format!(
        "{name}.{} is always null, because {store}/{top} has no such field: compare the rules of the two stores",
        missing.name()
    ))
}

/// Returns a warning if a type that depends on no mirror has `fresh`.
fn idle_limit(fact: &FactType, sources: &Sources) -> Option<String> {
    let store = fact.fresh_ns().and(fact.source())?.store();
    sources.get(store)?;
    Some(format!(
        "`fresh` has no effect on {}, because its facts in {store} come from no mirror: \
         test a timestamp of the fact against `now`",
        fact.name()
    ))
}

fn has_field(fact: &FactType, name: &str) -> bool {
    fact.fields().iter().any(|field| field.name() == name)
}

fn of_fact_line(fact: &FactType, frozen: &BTreeSet<&str>, sources: &Sources) -> Dependencies {
    let Some(source) = fact.source() else {
        return Dependencies {
            is_frozen: frozen.contains(fact.name()),
            ..Dependencies::default()
        };
    };
    match sources.get(source.store()).and_then(Seen::basis) {
        Some(basis) => basis
            .lineage
            .at(&source.pattern().literal_prefix())
            .cloned()
            .unwrap_or_default(),
        None => Dependencies {
            stores: [source.store().clone()].into(),
            places: [(source.store().clone(), source.pattern().clone())].into(),
            ..Dependencies::default()
        },
    }
}

/// Propagates to each type the dependencies of the rules that conclude it.
fn spread(rules: &[RuleOutline], types: &mut [Dependencies], mirrors: &BTreeSet<StoreName>) {
    let mut readers = vec![Vec::new(); types.len()];
    for rule in rules {
        rule.reads.iter().for_each(|fact| readers[*fact].push(rule));
    }
    let mut open: Vec<&RuleOutline> = rules.iter().collect();
    while let Some(rule) = open.pop() {
        let dependencies = of_rule(rule, types, mirrors);
        for fact in &rule.makes {
            if types[*fact].add(&dependencies) {
                open.extend(&readers[*fact]);
            }
        }
    }
}

fn of_rule(
    rule: &RuleOutline,
    types: &[Dependencies],
    mirrors: &BTreeSet<StoreName>,
) -> Dependencies {
    let mut all = Dependencies::default();
    for fact in &rule.reads {
        all.add(&types[*fact]);
    }
    for fact in rule.negates.iter().chain(&rule.aggregates) {
        all.awaited.extend(types[*fact].stores.iter().cloned());
    }
    let mut negated = rule
        .negates
        .iter()
        .flat_map(|fact| types[*fact].stores.intersection(mirrors));
    if let Some(mirror) = negated.next()
        && let Some(other) = all.stores.iter().find(|other| *other != mirror)
    {
        all.unordered = Some([mirror.clone(), other.clone()]);
    }
    all
}
