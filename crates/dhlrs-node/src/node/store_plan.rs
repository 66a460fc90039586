//! Decides which stores a node opens, and with which options.

use std::mem::take;

use dhlrs_path::{NodeName, StoreName};
use dhlrs_transport::{Registry, TransportUrl};

use crate::config::store_options::StoreOptions;
use crate::disk::DataDirectory;
use crate::error::NodeError;
use crate::node::builder::NodeBuilder;
use crate::node::checks::{
    Topic, check_exact_forwards, check_member, check_retained, check_rules, paused_topics, stores,
    topics, warn_of_lacking_targets,
};
use crate::node::shards::spread_forwards;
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
        let mut stores = stores(take(&mut builder.stores), data, &builder.store_defaults)?;
        let stored = data
            .map(DataDirectory::stores)
            .transpose()?
            .unwrap_or_default();
        check_rules(&mut stores, &stored)?;
        check_exact_forwards(&stores)?;
        check_retained(&stores, data.is_some())?;
        warn_of_lacking_targets(&builder.name, &stores);
        let any = check_member(&stores, listens, builder.root_key.is_some())?;
        setup.take_given(&builder.name, builder.history, &mut stores);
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
        })
    }

    pub(super) fn fetching_stores(&self) -> Vec<StoreName> {
        self.stores
            .iter()
            .filter(|options| options.fetches_attachments)
            .filter_map(|options| options.name.clone().ok())
            .collect()
    }

    pub(super) fn strong_stores(&self) -> impl Iterator<Item = &StoreOptions> {
        let stores = self.stores.iter();
        stores.filter(|options| options.kind.cluster().is_some())
    }
}
