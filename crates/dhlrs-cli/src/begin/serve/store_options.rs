//! The stores that the options of `serve` describe.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs::{StoreOptions, StoreTemplate};
use dhlrs_path::StoreName;
use dhlrs_rules::Rules;

use crate::command::ServeArgs;
use crate::error::{Failure, FailureKind};
use crate::rules::{rule_file, warn};
use crate::values::binding::{MirrorOption, Persistence, RulesOption, StoreKind, StoreOption};
use crate::values::template::TemplateOption;

const DEFAULT_STORE: &str = "main";

/// The options that apply to all stores.
pub(super) fn with_limits(args: &ServeArgs) -> impl Fn(StoreOptions) -> StoreOptions + use<> {
    let &ServeArgs {
        gossip_interval,
        gossip_rate,
        authors_max,
        blob_max,
        blob_quota,
        backlog_max,
        ..
    } = args;
    move |options| {
        let options = options
            .gossip_interval_ms(u64::try_from(gossip_interval.as_millis()).unwrap_or(u64::MAX))
            .authors_max(usize::try_from(authors_max).unwrap_or(usize::MAX))
            .blob_limits(blob_max, blob_quota);
        let options = (backlog_max.into_iter()).fold(options, StoreOptions::backlog_bytes_max);
        match gossip_rate {
            Some(bytes) => options.gossip_bytes_per_s(bytes),
            None => options,
        }
    }
}

pub(super) fn template(args: &ServeArgs, option: &TemplateOption) -> StoreTemplate {
    let &TemplateOption {
        fetches_attachments,
        shares_principals,
        ..
    } = option;
    let limited = with_limits(args);
    let mut template =
        StoreTemplate::new(&option.prefix.to_string()).options(move |mut options| {
            if fetches_attachments {
                options = options.fetch_attachments();
            }
            if shares_principals {
                options = options.share_principals();
            }
            limited(options)
        });
    if let Some(stores) = option.stores_max {
        template = template.stores_max(stores);
    }
    let policies = option.policies.iter();
    policies.fold(template, |template, (pattern, name)| {
        template.policy(pattern, name)
    })
}

pub(super) fn stores(args: &ServeArgs) -> Result<Vec<StoreOptions>, Failure> {
    let mut kinds: BTreeMap<StoreName, StoreKind> = BTreeMap::new();
    for StoreOption {
        name,
        kind,
        mirror,
        persistence,
        ..
    } in args.stores()
    {
        let known = *kinds.entry(name.clone()).or_insert(*kind);
        let differs = |other: &StoreOption| {
            other.name == *name && (other.mirror != *mirror || other.persistence != *persistence)
        };
        if known != *kind || args.stores().any(differs) {
            let why = format!("store {name} is given twice, with different options");
            return Err(Failure::new(FailureKind::Usage, why)
                .hint("specify the store only once with --store"));
        }
    }
    let strong: Option<StoreName> = args
        .member
        .cluster
        .as_ref()
        .and_then(|name| name.parse().ok());
    if args.store.is_empty() && strong.is_none() {
        let default = DEFAULT_STORE.parse().ok();
        kinds.extend(default.map(|name| (name, StoreKind::Owned)));
    }
    let names: BTreeSet<&StoreName> = kinds.keys().chain(&strong).collect();
    let resolves = args.resolve.iter().map(|own| ("--resolve", &own.store));
    if let Some((flag, store)) = resolves
        .chain(args.forward.iter().map(|own| ("--forward", &own.store)))
        .chain(args.publish.iter().map(|own| ("--publish", &own.store)))
        .chain(args.consume.iter().map(|own| ("--consume", &own.store)))
        .chain(args.index.iter().map(|own| ("--index", &own.store)))
        .chain(args.check.iter().map(|own| ("--check", &own.store)))
        .find(|(_, store)| !names.contains(store))
    {
        let known: Vec<&str> = names.iter().map(|name| name.as_str()).collect();
        return Err(Failure::new(
            FailureKind::Usage,
            format!(
                "{flag} refers to store {store}, but the options define only {}",
                known.join(", ")
            ),
        )
        .hint(format!(
            "add --store {store}, with its kind, even if the store exists in the data directory"
        )));
    }
    kinds
        .iter()
        .map(|(name, kind)| store(args, name, *kind))
        .collect()
}

/// Configures a rule store from its rule file.
fn ruled(name: &StoreName, rules: &RulesOption) -> Result<StoreOptions, Failure> {
    let file = rules.file.display();
    let text = rule_file::text(&rules.file, None)?;
    let checked = Rules::parse_saved(&file.to_string(), &text);
    let checked = checked.map_err(|mistakes| {
        Failure::new(FailureKind::BadInput, format!("{mistakes}"))
            .hint("`dhlrs rules check FILE` checks rules without a node")
    })?;
    warn(&rules.file, &checked);
    let mut options = StoreOptions::rules(name.as_str(), &text);
    if let Some(reacts) = &rules.reacts {
        options = options.reacts(&reacts.to_string());
    }
    if let Some(brake) = rules.brake {
        options = options.brake(brake);
    }
    if let Some(pace) = rules.pace {
        options = options.pace(pace);
    }
    Ok(options)
}

fn mirrored(name: &StoreName, mirror: &MirrorOption) -> StoreOptions {
    let every_ms = u64::try_from(mirror.every.as_millis()).unwrap_or(u64::MAX);
    let options =
        StoreOptions::mirror(name.as_str(), &mirror.original.to_string()).every_ms(every_ms);
    (mirror.or.iter()).fold(options, |options, store| options.or(&store.to_string()))
}

fn store(args: &ServeArgs, name: &StoreName, kind: StoreKind) -> Result<StoreOptions, Failure> {
    let mut same = args.stores().filter(|store| store.name == *name);
    let mirror = same.clone().find_map(|store| store.mirror.as_ref());
    let fetches_attachments = same.clone().any(|store| store.fetches_attachments);
    let shares_principals = same.clone().any(|store| store.shares_principals);
    let persistence = same.clone().next().map(|store| store.persistence);
    let rules = same.find_map(|store| store.rules.as_ref());
    let mut options = match kind {
        _ if let Some(mirror) = mirror => mirrored(name, mirror),
        StoreKind::Owned => match rules {
            Some(rules) => ruled(name, rules)?,
            // The default store may already exist in the data directory, with a different kind.
            None if args.store.is_empty() => StoreOptions::found(name.as_str()),
            None => StoreOptions::owned(name.as_str()),
        },
        StoreKind::Replicated { root, retains_all } => {
            let mut options = StoreOptions::replicated(name.as_str());
            if let Some(root) = root {
                options = options.root(root);
            }
            if fetches_attachments {
                options = options.fetch_attachments();
            }
            if shares_principals {
                options = options.share_principals();
            }
            if retains_all {
                options = options.retain_all();
            }
            options
        }
    };
    options = match persistence {
        Some(Persistence::Memory) => options.in_memory(),
        Some(Persistence::SyncedWithin(within)) => {
            options.sync_within_ms(u64::try_from(within.as_millis()).unwrap_or(u64::MAX))
        }
        Some(Persistence::Synced) | None => options,
    };
    options = with_limits(args)(options);
    Ok(with_bindings(options, args, name.as_str()))
}

/// Adds the indexes, checks, resolvers, forwards and topics of the store with this name.
pub(super) fn with_bindings(
    mut options: StoreOptions,
    args: &ServeArgs,
    name: &str,
) -> StoreOptions {
    if let Some(bytes) = args.backlog_max {
        options = options.backlog_bytes_max(bytes);
    }
    let is_here = |store: &StoreName| store.as_str() == name;
    for index in args.index.iter().filter(|own| is_here(&own.store)) {
        options = options.index(&index.pattern, &index.field);
    }
    for check in args.check.iter().filter(|own| is_here(&own.store)) {
        options = options.check(&check.pattern, &check.formula);
    }
    for resolve in args.resolve.iter().filter(|own| is_here(&own.store)) {
        let cache_ms = i64::try_from(resolve.cache.as_millis()).unwrap_or(i64::MAX);
        options = options.resolve(resolve.pattern.as_str(), &resolve.address, cache_ms);
    }
    for forward in args.forward.iter().filter(|own| is_here(&own.store)) {
        let pattern = forward.pattern.as_str();
        let address = forward.address.to_string();
        options = match &forward.records {
            Some(records) => options.forward_keeping(pattern, &address, records),
            None => options.forward_with(pattern, &address, forward.mode),
        };
        if forward.starts_now {
            options = options.starting_now();
        }
    }
    let replicated = args.stores().filter(|store| is_here(&store.name));
    for url in replicated.flat_map(|store| &store.topics) {
        options = options.topic(&url.to_string());
    }
    for topic in args.publish.iter().filter(|own| is_here(&own.store)) {
        options = options.publish(topic.pattern.as_str(), &topic.url.to_string());
    }
    for topic in args.consume.iter().filter(|own| is_here(&own.store)) {
        options = options.consume(topic.pattern.as_str(), &topic.url.to_string());
    }
    options
}
