//! Decides which stores a node opens, and with which options.

mod checks;
#[cfg(feature = "rules")]
mod rules;
mod shards;
mod templates;
pub(crate) mod topics;

use std::collections::BTreeSet;
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use dhlrs_path::{NodeName, StoreName};
use dhlrs_transport::TransportUrl;

use crate::config::store_options::{StoreDefaults, StoreOptions};
use crate::config::template::StoreTemplate;
use crate::disk::DataDirectory;
use crate::error::NodeError;
use crate::mailbox::templates::Templates;
use crate::plan::checks::{
    check_exact_forwards, check_member, check_retained, stores, warn_of_lacking_targets,
};
use crate::plan::shards::{spread_forwards, spread_publications};
use crate::plan::templates::open_templates;
use crate::plan::topics::{ConfiguredTopic, topics_of};
use crate::setup::merging::SetupMerge;

/// The options of a start that decide on its stores.
pub struct GivenStores<'a> {
    /// The name of the node.
    pub node: &'a NodeName,
    /// The configured stores.
    pub stores: Vec<StoreOptions>,
    /// The configured templates.
    pub templates: Vec<StoreTemplate>,
    /// Completes the options of the other stores in the data directory.
    pub defaults: &'a StoreDefaults,
    /// How long the node keeps its history. `None`: the default retention applies.
    pub history: Option<Duration>,
    /// Whether the node holds a root key.
    pub has_root_key: bool,
}

/// The stores that the node opens, with validated options.
pub struct StorePlan {
    /// The options of each store, in the order of opening.
    pub stores: Vec<StoreOptions>,
    /// The names of the stores that had a log before this start.
    pub stored: Vec<String>,
    /// The name that addresses any member of the cluster. `None`: the node is not a member.
    pub(crate) any: Option<NodeName>,
    pub(crate) templates: Arc<Templates>,
    /// The stores that the options of this start name.
    pub configured: BTreeSet<StoreName>,
}

impl StorePlan {
    /// Validates the options of this start, and records them in `setup`.
    pub fn check(
        given: GivenStores<'_>,
        data: Option<&dyn DataDirectory>,
        listens: &[TransportUrl],
        setup: &mut SetupMerge,
    ) -> Result<Self, NodeError> {
        let names = given.stores.iter().map(|options| options.name.clone());
        let configured = names.collect::<Result<_, _>>()?;
        let templates = open_templates(
            given.templates,
            given.has_root_key,
            data,
            setup.dir.as_deref(),
            &configured,
        )?;
        let found = |name: &str| match name
            .parse()
            .ok()
            .filter(|name| templates.ledger().prefix_of(name).is_some())
        {
            Some(name) if let Some(template) = templates.of(&name) => template.options(&name),
            Some(_) => (given.defaults)(StoreOptions::replicated(name)),
            None => (given.defaults)(StoreOptions::found(name)),
        };
        let mut stores = stores(given.stores, data, found)?;
        let stored = data
            .map(DataDirectory::stores)
            .transpose()?
            .unwrap_or_default();
        #[cfg(feature = "rules")]
        rules::check_rules(&mut stores, &stored)?;
        check_exact_forwards(&stores)?;
        check_retained(&stores, data.is_some())?;
        warn_of_lacking_targets(given.node, &stores);
        let any = check_member(&stores, listens, given.has_root_key)?;
        // The options of a template are not saved for each of its stores. Those come last, and so close their files.
        let is_of_template = |options: &StoreOptions| {
            (options.name.as_ref())
                .is_ok_and(|name| !configured.contains(name) && templates.of(name).is_some())
        };
        let of_templates = Vec::from_iter(stores.extract_if(.., |options| is_of_template(options)));
        setup.take_given(given.node, given.history, &mut stores);
        stores.extend(of_templates);
        // The copies are not saved, so that one `setup drop` ends a publication in all shards.
        spread_publications(&mut stores);
        Ok(Self {
            stores,
            stored,
            any,
            templates: Arc::new(templates),
            configured,
        })
    }

    /// Adds the saved options that this start omits.
    pub fn add_saved(&mut self, setup: &SetupMerge) -> Result<(), NodeError> {
        let stores = take(&mut self.stores)
            .into_iter()
            .map(|options| setup.complete(options));
        self.stores = stores.collect::<Result<_, _>>()?;
        spread_forwards(&mut self.stores);
        // The saved publications that this start omits pause in all shards.
        spread_publications(&mut self.stores);
        Ok(())
    }

    /// Returns the topics of all stores.
    pub fn topics(&self) -> Result<Vec<ConfiguredTopic<'_>>, NodeError> {
        let mut topics = Vec::new();
        for options in &self.stores {
            topics.extend(topics_of(options)?);
        }
        Ok(topics)
    }

    /// Returns the stores that fetch all attachments, unless their template does that.
    pub fn fetching_stores(&self) -> Vec<StoreName> {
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

    pub(crate) fn strong_stores(&self) -> impl Iterator<Item = &StoreOptions> {
        let stores = self.stores.iter();
        stores.filter(|options| options.kind.cluster().is_some())
    }
}

/// Returns the store with the rights of a cluster. `None`: the node is not a member.
#[must_use]
pub fn first_strong_store(stores: &[StoreOptions]) -> Option<StoreName> {
    let strong = stores
        .iter()
        .find(|options| options.kind.cluster().is_some());
    strong?.name.clone().ok()
}
