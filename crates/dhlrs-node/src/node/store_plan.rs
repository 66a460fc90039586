//! Decides which stores a node opens, and with which options.

use std::collections::BTreeSet;
use std::mem::take;
use std::sync::Arc;

use dhlrs_path::{NodeName, StoreName};
use dhlrs_transport::{Registry, TransportUrl};

use crate::config::store_options::StoreOptions;
use crate::disk::DataDirectory;
use crate::error::NodeError;
use crate::mailbox::templates::Templates;
use crate::node::builder::NodeBuilder;
use crate::node::checks::{
    Topic, check_exact_forwards, check_member, check_retained, check_rules, paused_topics, stores,
    topics, warn_of_lacking_targets,
};
use crate::node::shards::spread_forwards;
use crate::node::templates::open_templates;
use crate::setup::merging::Merge;
use crate::topics::shards::spread_publications;

/// The stores that the node opens, with validated options.
pub(super) struct StorePlan {
    pub(super) stores: Vec<StoreOptions>,
    /// The names of the stores that had a log before this start.
    pub(super) stored: Vec<String>,
    /// The name that addresses any member of the cluster. `None`: the node is not a member.
    pub(super) any: Option<NodeName>,
    pub(super) topics: PlannedTopics,
    pub(super) templates: Arc<Templates>,
    /// The stores that the options of this start name.
    pub(super) configured: BTreeSet<StoreName>,
}

pub(super) struct PlannedTopics {
    pub(super) running: Vec<Topic>,
    /// The saved topics that this start omits.
    pub(super) paused: Vec<Topic>,
}

impl StorePlan {
    /// Moves the store options out of the builder, validates them, and adds the saved ones.
    pub(super) fn check(
        builder: &mut NodeBuilder,
        data: Option<&dyn DataDirectory>,
        registry: &Registry,
        listens: &[TransportUrl],
        setup: &mut Merge,
    ) -> Result<Self, NodeError> {
        let names = builder.stores.iter().map(|options| options.name.clone());
        let configured = names.collect::<Result<_, _>>()?;
        let templates = open_templates(builder, data, &configured)?;
        let found = |name: &str| match name
            .parse()
            .ok()
            .filter(|name| templates.ledger().prefix_of(name).is_some())
        {
            Some(name) if let Some(template) = templates.of(&name) => template.options(&name),
            Some(_) => (builder.store_defaults)(StoreOptions::replicated(name)),
            None => (builder.store_defaults)(StoreOptions::found(name)),
        };
        let mut stores = stores(take(&mut builder.stores), data, found)?;
        let stored = data
            .map(DataDirectory::stores)
            .transpose()?
            .unwrap_or_default();
        check_rules(&mut stores, &stored)?;
        check_exact_forwards(&stores)?;
        check_retained(&stores, data.is_some())?;
        warn_of_lacking_targets(&builder.name, &stores);
        let any = check_member(&stores, listens, builder.root_key.is_some())?;
        // The options of a template are not saved for each of its stores. Those come last, and so close their files.
        let is_of_template = |options: &StoreOptions| {
            (options.name.as_ref())
                .is_ok_and(|name| !configured.contains(name) && templates.of(name).is_some())
        };
        let of_templates = Vec::from_iter(stores.extract_if(.., |options| is_of_template(options)));
        setup.take_given(&builder.name, builder.history, &mut stores);
        stores.extend(of_templates);
        // The copies are not saved, so that one `setup drop` ends a publication in all shards.
        spread_publications(&mut stores);
        let running = topics(registry, &stores)?;
        let stores = stores.into_iter().map(|options| setup.complete(options));
        let mut stores = stores.collect::<Result<Vec<_>, _>>()?;
        spread_forwards(&mut stores);
        // The saved publications that this start omits pause in all shards.
        spread_publications(&mut stores);
        let paused = paused_topics(&stores, &running)?;
        Ok(Self {
            stores,
            stored,
            any,
            topics: PlannedTopics { running, paused },
            templates: Arc::new(templates),
            configured,
        })
    }

    pub(super) fn fetching_stores(&self) -> Vec<StoreName> {
        self.stores
            .iter()
            .filter(|options| options.fetches_attachments)
            .filter_map(|options| options.name.clone().ok())
            .filter(|name| {
                self.templates
                    .of(name)
                    .is_none_or(|own| !own.options(name).fetches_attachments)
            })
            .collect()
    }

    pub(super) fn strong_stores(&self) -> impl Iterator<Item = &StoreOptions> {
        let stores = self.stores.iter();
        stores.filter(|options| options.kind.cluster().is_some())
    }
}
