//! Checks the options of the stores against each other, before any store opens.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_path::{NodeName, Path, StoreName};
use dhlrs_store::{ForwardMode, Reacts, StoreCatalog};
use dhlrs_transport::TransportUrl;

use crate::config::outlets::is_mqtt;
use crate::config::store_kind::StoreKind;
use crate::config::store_options::StoreOptions;
use crate::disk::DataDirectory;
use crate::error::{NodeError, NodeErrorKind};

/// Refuses options that a cluster member does not support. Returns the name that addresses any member of the cluster.
/// `None`: the node has no strong store.
pub(super) fn check_member(
    stores: &[StoreOptions],
    listens: &[TransportUrl],
    has_root_key: bool,
) -> Result<Option<NodeName>, NodeError> {
    let Some(cluster) = stores.iter().find_map(|options| options.kind.cluster()) else {
        return Ok(None);
    };
    let mistake = if stores
        .iter()
        .any(|options| options.kind.cluster().is_some() && !options.topics.is_empty())
    {
        "only the replicas of a replicated store can sync through a topic: a strong store can only publish to a \
         topic or consume from it"
    } else if has_root_key || stores.iter().any(|options| options.root.is_some()) {
        "the members of a cluster share one key, so a member cannot hold a replicated store with a root key: run that store in \
         another process"
    } else if listens.iter().any(|url| url.scheme() == "rns") {
        "the members of a cluster share one key, so a member cannot listen at rns://"
    } else {
        return Ok(Some(cluster.any.clone()));
    };
    Err(NodeError::new(NodeErrorKind::Config, mistake))
}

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
        let StoreKind::Rules { ruling } = &mut options.kind else {
            continue;
        };
        let name = options.name.clone()?;
        let wrong = |what| NodeError::new(NodeErrorKind::Config, format!("store {name}: {what}"));
        if options.pace.is_some() && ruling.reactions_max.is_some() {
            return Err(wrong(
                "a rule store can have the option `brake` or the option `pace`, but not both"
                    .to_owned(),
            ));
        }
        let leader_of = match &ruling.reacts {
            Some(Reacts::LeaderOf(store)) => Some(store),
            _ => None,
        };
        if let Some(store) = leader_of.filter(|store| !strong.contains(*store)) {
            return Err(wrong(format!(
                "reacts=//{store} needs a strong store of that name: add --cluster {store}"
            )));
        }
        let Some(rules) = ruling.check(&name, &known).map_err(wrong)? else {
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
            new.push((name, ruling.clone(), rules));
        }
    }
    let mut catalog = StoreCatalog::new(known, mirrors);
    (catalog.replicas, catalog.strong) = (replicas, strong);
    for (name, ruling, rules) in new {
        let wrong = |what| NodeError::new(NodeErrorKind::Config, format!("store {name}: {what}"));
        ruling.check_reacts(&rules, &catalog).map_err(wrong)?;
    }
    Ok(())
}

/// Refuses an exact forward that could remove the writes of another forward.
pub(super) fn check_exact_forwards(stores: &[StoreOptions]) -> Result<(), NodeError> {
    let forwards = || {
        stores
            .iter()
            .flat_map(StoreOptions::forward_modes)
            .enumerate()
    };
    for (index, (exact, _)) in forwards().filter(|(_, (_, mode))| **mode == ForwardMode::Exact) {
        for (_, (other, _)) in forwards().filter(|(other, _)| *other != index) {
            let (exact, other) = (&exact.to, &other.to);
            let is_nested =
                exact.path().starts_with(other.path()) || other.path().starts_with(exact.path());
            if exact.store() == other.store() && is_nested {
                let message = format!(
                    "the exact forward to {exact} would remove the writes of the forward to {other}: give each its own path"
                );
                return Err(NodeError::new(NodeErrorKind::Config, message));
            }
        }
    }
    Ok(())
}

/// Logs each forward and resolver that targets a store which this node lacks. An admin can still add the store.
pub(super) fn warn_of_lacking_targets(node: &NodeName, stores: &[StoreOptions]) {
    let names: BTreeSet<&StoreName> = stores.iter().flat_map(|options| &options.name).collect();
    for options in stores {
        let forwards = options
            .forwards
            .iter()
            .map(|forward| ("forward", forward.to.store().clone()));
        let resolvers = options.bindings.iter().filter_map(|binding| {
            // The path after the store name may contain placeholders.
            let address = binding.address()?.to_string();
            let store = Vec::from_iter(address.split('/').take(3)).join("/");
            Some(("resolver", store.parse().ok()?))
        });
        for (source, target) in forwards.chain(resolvers) {
            if target.node() == node && !names.contains(target.store()) {
                tracing::warn!(
                    "a {source} refers to the store {}, which does not exist on this node: correct the name, or add the store",
                    target.store()
                );
            }
        }
    }
}

/// Refuses a publication to MQTT from a store in memory. A store checks its other publications itself.
pub(super) fn check_retained(
    stores: &[StoreOptions],
    has_directory: bool,
) -> Result<(), NodeError> {
    let is_in_memory = |options: &&StoreOptions| {
        (options.in_memory || !has_directory) && options.kind.cluster().is_none()
    };
    let mut published = stores
        .iter()
        .filter(is_in_memory)
        .flat_map(|options| &options.publications);
    published.find(|(_, url)| is_mqtt(url)).map_or(Ok(()), |(_, url)| {
        let message = format!("{url}: a store in memory cannot publish, because it is empty after each start, and would \
            clear its topics: keep it in a data directory");
        Err(NodeError::new(NodeErrorKind::Config, message))
    })
}

/// Returns the configured stores, and the stores found in the data directory.
pub(super) fn stores(
    asked: Vec<StoreOptions>,
    data: Option<&dyn DataDirectory>,
    options_of_found: impl Fn(&str) -> StoreOptions,
) -> Result<Vec<StoreOptions>, NodeError> {
    let mut names = BTreeSet::new();
    let mut stores = Vec::new();
    let found = data
        .map(DataDirectory::stores)
        .transpose()?
        .unwrap_or_default();
    for options in asked {
        if let Some(mistake) = options.mistake {
            return Err(mistake);
        }
        let name = options.name.clone()?;
        if !names.insert(name.as_str().to_owned()) {
            let message = format!("store {name} is configured twice");
            return Err(NodeError::new(NodeErrorKind::Config, message));
        }
        if options.sync_within_ms.is_some() && (options.in_memory || data.is_none()) {
            let message = format!(
                "store {name} is kept in memory, so it has nothing to sync: keep it in a data directory, or remove the sync interval"
            );
            return Err(NodeError::new(NodeErrorKind::Config, message));
        }
        if options.in_memory
            && options.kind.cluster().is_none()
            && found.iter().any(|found| found == name.as_str())
        {
            tracing::warn!(store = %name, "the store is kept in memory and begins empty; its files in the data directory stay unused");
        }
        stores.push(options);
    }
    let others = found.into_iter().filter(|name| !names.contains(name));
    stores.extend(others.map(|name| options_of_found(&name)));
    Ok(stores)
}
