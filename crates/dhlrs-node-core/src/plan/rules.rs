//! Checks the rules of the configured stores, before any store opens.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_path::{Path, StoreName};
use dhlrs_store::{Reacts, StoreCatalog};

use crate::config::store_kind::StoreKind;
use crate::config::store_options::StoreOptions;
use crate::error::{NodeError, NodeErrorKind};

/// Refuses invalid rules, and rules that use a missing store. `stored` lists the stores of the data
/// directory.
pub(super) fn check_rules(stores: &mut [StoreOptions], stored: &[String]) -> Result<(), NodeError> {
    let names = stores.iter().map(|options| options.name.clone());
    let names: BTreeSet<StoreName> = names.collect::<Result<_, _>>()?;
    let mut known: BTreeMap<StoreName, BTreeSet<StoreName>> = names
        .into_iter()
        .map(|name| (name, BTreeSet::new()))
        .collect();
    let named = |is: fn(&StoreOptions) -> bool| -> BTreeSet<StoreName> {
        stores
            .iter()
            .filter(|options| is(options))
            .filter_map(|options| options.name.clone().ok())
            .collect()
    };
    let (mirrors, strong) = (
        named(|options| options.kind.mirroring().is_some()),
        named(|options| options.kind.cluster().is_some()),
    );
    let replicas = named(|options| matches!(options.kind, StoreKind::Replicated));
    let mut new = Vec::new();
    let paths = stores.iter().filter_map(|options| {
        Some((
            options.name.clone().ok()?,
            options.kind.mirroring()?.path().clone(),
        ))
    });
    let paths: BTreeMap<StoreName, Path<'static>> = paths.collect();
    for options in stores {
        let StoreKind::Rules { rule_config } = &mut options.kind else {
            continue;
        };
        let name = options.name.clone()?;
        let wrong = |what| NodeError::new(NodeErrorKind::Config, format!("store {name}: {what}"));
        if options.pace.is_some() && rule_config.reactions_max.is_some() {
            return Err(wrong(
                "a rule store can have the option `brake` or the option `pace`, but not both"
                    .to_owned(),
            ));
        }
        let leader_of = match &rule_config.reacts {
            Some(Reacts::LeaderOf(store)) => Some(store),
            _ => None,
        };
        if let Some(store) = leader_of.filter(|store| !strong.contains(*store)) {
            return Err(wrong(format!(
                "reacts=//{store} needs a strong store of that name: add --cluster {store}"
            )));
        }
        let Some(rules) = rule_config.check(&name, &known).map_err(wrong)? else {
            continue;
        };
        dhlrs_store::check_writes(&rules, &mirrors, leader_of).map_err(wrong)?;
        // Every `not` condition over facts from a missing store would be true.
        for source in rules.types().iter().filter_map(|fact| fact.source()) {
            let (store, pattern) = (source.store(), source.pattern());
            if let Some(path) = paths.get(store).filter(|path| {
                !pattern.intersects_subtree(path)
                    && !(0..path.depth()).any(|depth| pattern.matches_path(&path.head(depth)))
            }) {
                return Err(wrong(format!(
                    "the rules read {store}/{pattern}, but the mirror {store} contains only {path}: compare the two paths"
                )));
            }
        }
        // Only the log shows whether a store already has this rule set. If it does not, the store
        // refuses the rule set when it opens.
        if !stored.iter().any(|found| found == name.as_str()) {
            rules
                .check_new()
                .map_err(|error| wrong(error.to_string()))?;
        }
        known.insert(name.clone(), dhlrs_store::rules_read(&rules));
        if !stored.iter().any(|found| found == name.as_str()) {
            new.push((name, rule_config.clone(), rules));
        }
    }
    let mut catalog = StoreCatalog::new(known, mirrors);
    (catalog.replicas, catalog.strong) = (replicas, strong);
    for (name, rule_config, rules) in new {
        let wrong = |what| NodeError::new(NodeErrorKind::Config, format!("store {name}: {what}"));
        rule_config.check_reacts(&rules, &catalog).map_err(wrong)?;
    }
    Ok(())
}
