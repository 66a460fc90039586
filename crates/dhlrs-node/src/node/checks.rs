//! Checks the options of the stores against each other, before any store opens.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_path::{NodeName, Path, Pattern, StoreName};
use dhlrs_store::{ForwardMode, Reacts, StoreCatalog};
use dhlrs_transport::{Registry, TransportUrl};

use crate::config::outlets::is_mqtt;
use crate::config::store_kind::StoreKind;
use crate::config::store_options::StoreOptions;
use crate::disk::DataDirectory;
use crate::error::{NodeError, NodeErrorKind};
use crate::net::transports::message_broker;
use crate::topics::TopicUse;
use crate::topics::messages::levels::{TopicMap, placeholder};
use crate::topics::messages::port::server_of;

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
    for (place, (exact, _)) in forwards().filter(|(_, (_, mode))| **mode == ForwardMode::Exact) {
        for (_, (other, _)) in forwards().filter(|(other, _)| *other != place) {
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

/// Returns the topics of all stores, each with the bag nodes that the topic covers.
pub(super) fn topics(
    registry: &Registry,
    stores: &[StoreOptions],
) -> Result<Vec<Topic>, NodeError> {
    let mut topics = Vec::new();
    for options in stores {
        let name = options.name.clone()?;
        for (pattern, text, used_for) in topic_uses(options)? {
            let url = dhlrs_transport_builtin::parse_url(registry, text)
                .map_err(NodeError::connecting)?;
            if message_broker(registry, &url).is_some() {
                let topic = (name.clone(), pattern.clone(), url, used_for);
                topics.push(at_message_broker(
                    topic,
                    &topics,
                    options.kind.cluster().is_some(),
                )?);
                continue;
            }
            if let Some(name) = pattern.step_texts().find_map(placeholder) {
                let message =
                    format!("{url}: only MQTT has placeholders: write `*` instead of {{{name}}}");
                return Err(NodeError::new(NodeErrorKind::Config, message));
            }
            if url.history() && matches!(used_for, TopicUse::Replicas) {
                let message = format!(
                    "{url}: only a published or consumed topic supports the option ?history"
                );
                return Err(NodeError::new(NodeErrorKind::Config, message));
            }
            let bare = |url: &TransportUrl| {
                url.with_topic(url.topic().unwrap_or_default())
                    .map(TransportUrl::without_also)
                    .ok()
            };
            if topics
                .iter()
                .any(|(_, _, known, _)| bare(known) == bare(&url))
            {
                let message = format!(
                    "{url} is specified twice: a topic can have only one use, so give each pattern and each store its own topic"
                );
                return Err(NodeError::new(NodeErrorKind::Config, message));
            }
            // The store records its read position under the topic's name.
            let is_same =
                |(store, _, known, its): &(StoreName, Pattern, TransportUrl, TopicUse)| {
                    let both = matches!((its, used_for), (TopicUse::Commands, TopicUse::Commands));
                    both && *store == name && known.path() == url.path()
                };
            if topics.iter().any(is_same) {
                let message = format!(
                    "{url}: store {name} consumes commands from a topic of this name already: give one of the topics another name"
                );
                return Err(NodeError::new(NodeErrorKind::Config, message));
            }
            topics.push((name.clone(), pattern.clone(), url, used_for));
        }
    }
    Ok(topics)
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

/// Returns the topics of the stores that are not `running`. Their brokers need not be supported by this build.
pub(super) fn paused_topics(
    stores: &[StoreOptions],
    running: &[Topic],
) -> Result<Vec<Topic>, NodeError> {
    let mut paused = Vec::new();
    for options in stores {
        let name = options.name.clone()?;
        for (pattern, text, used_for) in topic_uses(options)? {
            let url: TransportUrl = text.parse().map_err(NodeError::connecting)?;
            let is_published =
                |used_for: &TopicUse| matches!(used_for, TopicUse::Changes(_) | TopicUse::State);
            let is_same = |other: &Topic| {
                (&other.0, &other.1, &other.2) == (&name, &pattern, &url)
                    && is_published(&other.3) == is_published(&used_for)
            };
            if !running.iter().any(is_same) {
                paused.push((name.clone(), pattern, url, used_for));
            }
        }
    }
    Ok(paused)
}

/// Returns the pattern, the URL and the use of each topic of a store.
fn topic_uses(options: &StoreOptions) -> Result<Vec<(Pattern, &str, TopicUse)>, NodeError> {
    let whole = Pattern::subtree_of(&Path::default())
        .map_err(|error| NodeError::caused_by(NodeErrorKind::Config, error.to_string(), error))?;
    let published = (options.logged_publications().enumerate())
        .map(|(number, (pattern, url))| (pattern.clone(), url.as_str(), TopicUse::Changes(number)));
    let retained = options.publications.iter().filter(|(_, url)| is_mqtt(url));
    let retained = retained.map(|(pattern, url)| (pattern.clone(), url.as_str(), TopicUse::State));
    let consumed = options.consumed.iter().map(|(pattern, url)| {
        let used_for = if is_mqtt(url) {
            TopicUse::Messages
        } else {
            TopicUse::Commands
        };
        (pattern.clone(), url.as_str(), used_for)
    });
    let replicated =
        (options.topics.iter()).map(|url| (whole.clone(), url.as_str(), TopicUse::Replicas));
    Ok(published
        .chain(retained)
        .chain(consumed)
        .chain(replicated)
        .collect())
}

pub(super) type Topic = (StoreName, Pattern, TransportUrl, TopicUse);

/// Validates the use of a topic at an MQTT broker. The shards of a cluster publish different records of one pattern.
fn at_message_broker(
    (store, pattern, url, used_for): Topic,
    others: &[Topic],
    is_sharded: bool,
) -> Result<Topic, NodeError> {
    let wrong = |why: &str| NodeError::new(NodeErrorKind::Config, format!("{url}: {why}"));
    let used_for = match used_for {
        TopicUse::Commands | TopicUse::Messages => TopicUse::Messages,
        TopicUse::State => TopicUse::State,
        _ => {
            return Err(wrong(
                "MQTT keeps no log, so it cannot carry the events of a store",
            ));
        }
    };
    let map = TopicMap::new(&pattern, &url).map_err(|why| wrong(&why))?;
    let is_published = used_for == TopicUse::State;
    if is_published && map.is_deep() {
        return Err(wrong(
            "each match is one retained message, so the pattern must not have `**`: write it as in \
            'fleet/desired.{id}=mqtt://HOST/dev/{id}/desired', or send commands with a --function",
        ));
    }
    let alike = others
        .iter()
        .filter(|other| other.3 == used_for && server_of(&other.2) == server_of(&url));
    for (its_store, its_pattern, its_url, _) in alike {
        let its_map = TopicMap::new(its_pattern, its_url).map_err(|why| wrong(&why))?;
        if *its_store == store && its_map == map {
            return Err(wrong("it is specified twice for one pattern"));
        }
        let is_shard = is_sharded && its_map == map;
        if is_published && map.shares_topics_with(&its_map) && !is_shard {
            return Err(wrong(&format!(
                "{its_store}/{its_pattern} publishes to the same topics, so each would clear the \
                messages of the other: give each its own topics"
            )));
        }
    }
    Ok((store, pattern, url, used_for))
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
