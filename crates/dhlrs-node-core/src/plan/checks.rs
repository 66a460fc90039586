//! Checks the options of the stores against each other, before any store opens.

use std::collections::BTreeSet;

use dhlrs_path::{NodeName, StoreName};
use dhlrs_store::ForwardMode;
use dhlrs_transport::TransportUrl;

use crate::config::outlets::is_mqtt;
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
