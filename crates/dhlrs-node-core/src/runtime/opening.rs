//! Opens stores, at the start of a node or later, and waits until their logs are read.

use std::sync::Arc;

use dhlrs_engine::Input;
use dhlrs_identity::PublicKey;
use dhlrs_path::StoreName;
use dhlrs_resolver::{Limits, Registry as Resolvable, Resolvers};
use dhlrs_storage::file_names::FIRST_KEY;
use dhlrs_store::{Authority, ControlKeeper, Publication, Replication};
use tokio::sync::{mpsc, oneshot, watch};

use crate::config::first_key::key_in;
use crate::config::outlets::{topic_name, topic_options};
use crate::config::store_kind::StoreKind;
use crate::config::store_options::StoreOptions;
use crate::disk::DataDirectory;
use crate::disk::blobs::BlobSettings;
use crate::entropy::random_bytes;
use crate::error::{NodeError, NodeErrorKind};
use crate::mailbox::command::OpeningStore;
use crate::mailbox::shared::{Published, PublishedTrees};
use crate::mailbox::templates::Templates;
use crate::runtime::driver::NodeDriver;

/// Everything that is needed to open a store, apart from its options.
pub(crate) struct Opener {
    /// Maintains the control logs of the stores whose root key this node holds.
    pub(crate) keeper: Option<ControlKeeper>,
    pub(crate) resolvable: Resolvable,
    /// Whether the stores that are opened next were restored from a backup.
    pub(crate) restored: bool,
    pub(crate) data: Option<Arc<dyn DataDirectory>>,
    /// A weak sender, so that the channel closes when the last disk thread exits.
    pub(crate) inputs: mpsc::WeakSender<Input>,
    pub(crate) skips_replay: bool,
    pub(crate) readers: PublishedTrees,
    pub(crate) templates: Arc<Templates>,
    /// The key of the node that has invited this one. `None`: this node was not invited.
    pub(crate) inviter: Option<PublicKey>,
}

impl NodeDriver {
    pub(crate) fn open_first_stores(
        &mut self,
        stores: Vec<StoreOptions>,
    ) -> Result<Vec<OpeningStore>, NodeError> {
        let opening = stores
            .into_iter()
            .filter_map(|options| self.open_store(options).transpose())
            .collect();
        self.opener.restored = false;
        opening
    }

    /// Shuts down a driver that has never run. This is necessary because the blob thread holds the lock of the data
    /// directory.
    pub(crate) async fn abandon(self) {
        self.blobs.close().await;
    }

    /// Starts opening a store. Returns `None` if the store has no log, and so is already open.
    pub(crate) fn open_store(
        &mut self,
        options: StoreOptions,
    ) -> Result<Option<OpeningStore>, NodeError> {
        let (engine, opener) = (&mut self.engine, &self.opener);
        let no_disks = || {
            NodeError::new(
                NodeErrorKind::Config,
                "cannot add a store to a node that has neither a data directory nor any stores",
            )
        };
        let inputs = opener.inputs.upgrade().ok_or_else(no_disks)?;
        let publications = Vec::from_iter(options.logged_publications().cloned());
        let durable = opener.data.as_deref().filter(|_| !options.in_memory);
        let name = options.name?;
        let entropy = engine.entropy_for(&name);
        let mut config = dhlrs_store::Config::new(engine.node().clone(), name.clone(), entropy);
        config.authority = options.kind.authority();
        let mut replication = Replication::new(engine.keys());
        replication.gossip_interval_ms = options.gossip_interval_ms;
        replication.gossip_bytes_per_s = options.gossip_bytes_per_s;
        if let Some(feeds) = options.authors_max {
            replication.limits.authors_max = feeds;
        }
        let authority = config.authority;
        let own_root = opener
            .keeper
            .as_ref()
            .map(|keeper| keeper.signer.public_key());
        replication.root = options.root.or(own_root);
        replication.keeper = opener.keeper.clone();
        // No admin could attend to the control log of each user.
        if let (Some(keeper), Some(_)) = (&mut replication.keeper, opener.templates.of(&name)) {
            keeper.listen_first_ms = 0;
            keeper.adopts_by_itself = true;
        }
        replication.retains_all = options.retains_all;
        if let Some(identity) = durable.map(DataDirectory::identity_path) {
            replication.first_key = key_in(&identity.with_file_name(FIRST_KEY))?;
        }
        config.replication = Some(replication.clone());
        let store_id = config.store_id();
        config.logged = durable.is_some();
        config.restored = is_restored(durable, &name, opener.restored)?;
        let follows_power_cut = durable
            .map(|data| data.may_lack_batches(&name))
            .transpose()?;
        let bindings = options.bindings.clone().into();
        config.bindings = options.bindings;
        config.forwards = options.forwards;
        let mut outlets = options.outlets;
        if let Some(bytes) = options.backlog_bytes_max {
            outlets.backlog_bytes_max = bytes;
        }
        outlets.topics = publications
            .iter()
            .map(|(_, url)| topic_options(url))
            .collect();
        if let Some(data) = durable {
            data.open_spool(&name)?.add_to(&mut outlets);
        }
        config.derived = options.derived;
        #[cfg(feature = "replicated")]
        config.views.extend(options.views);
        config.limits = options.limits;
        let resolvers = Resolvers::new(opener.resolvable.clone(), Limits::default());
        let added = match options.kind {
            StoreKind::Stored | StoreKind::Owned | StoreKind::Replicated => {
                engine.open_store(config, resolvers)
            }
            #[cfg(feature = "rules")]
            StoreKind::Rules { rule_config } => engine.open_rules(config, resolvers, rule_config),
            #[cfg(not(feature = "rules"))]
            StoreKind::Rules { .. } => {
                let message = format!("store {name}: {}", dhlrs_store::missing_kind("rules"));
                return Err(NodeError::new(NodeErrorKind::Config, message));
            }
            StoreKind::Mirror(mirroring) => engine.open_mirror(config, resolvers, mirroring),
            StoreKind::Strong(cluster) => engine.open_strong(config, resolvers, cluster),
        };
        added.map_err(|error| {
            let what = format!("store {name}: {error}");
            NodeError::caused_by(NodeErrorKind::Config, what, error)
        })?;
        let publications = publications.iter().map(|(pattern, url)| Publication {
            pattern: pattern.clone(),
            topic: topic_name(url),
        });
        let publications: Vec<Publication> = publications.collect();
        if let Some(store) = engine.store_mut(&name) {
            let indexed = store.set_indexes(options.indexes);
            let checked = store.set_checks(options.checks);
            store
                .publish(&publications)
                .and(indexed)
                .and(checked)
                .map_err(|error| {
                    let what = format!("store {name}: {error}");
                    NodeError::caused_by(NodeErrorKind::Config, what, error)
                })?;
        }
        if let Some(store) = engine.store_mut(&name) {
            store.configure_outlets(outlets);
            #[cfg(feature = "rules")]
            store.set_pace(options.pace);
            if let Some(data) = durable {
                store.keep_attributions(data.attributions(&name)?);
                let (files, is_kept) = data.log_files(&name)?;
                if is_kept {
                    store.use_kept_log(files.clone());
                }
                store.use_log_files(files);
            }
            // A relay keeps collecting after a restart, even while its inviter is away.
            let has_collected = opener.inviter.is_some()
                && durable.is_some_and(|data| data.has_collected_attributions(&name));
            let inviter = opener.inviter.filter(|_| !options.shares_principals);
            store.share_attributions(options.shares_principals || has_collected, inviter);
            store.set_policies(options.policies);
            let neighbours = self.neighbours.borrow();
            store.expect_peers(neighbours.answers.len() + options.topics.len());
            for (url, (peer, _)) in &neighbours.answers {
                peer.iter()
                    .for_each(|peer| store.note_dialled(url, &peer.name));
            }
            store.set_read_only(options.is_read_only);
            if let Some(within_ms) = options.sync_within_ms {
                store.defer_syncs(within_ms);
            }
            if follows_power_cut == Some(true) {
                store.note_power_cut();
            }
            if options.continues_feed {
                store.continue_feed();
            }
        }
        let Some(store) = engine.store(&name) else {
            return Ok(None);
        };
        let first = Published {
            tree: store.published().clone(),
            revision: store.revision(),
            bindings,
            answers_reads: false,
            overdue: None,
            collects_attributions: false,
            own_files_version: 0,
        };
        let (published, reader) = watch::channel(first);
        self.published.insert(name.clone(), published);
        opener.readers.insert(name.clone(), reader);
        let settings = BlobSettings::new(
            durable.is_some(),
            options.blob_bytes_max,
            options.all_blob_bytes_max,
        );
        self.blobs.add(name.clone(), settings);
        let Some(data) = durable else { return Ok(None) };
        let may_be_replica = authority != Some(Authority::Owned);
        let replica = may_be_replica.then_some((store_id, replication));
        let id = random_bytes()?;
        let id = *id.first_chunk().unwrap_or(&[0; 16]);
        let opening = data
            .open_store(&name, id, inputs, opener.skips_replay, replica)
            .map_err(|error| {
                let what = format!("cannot start the thread of store {name}: {error}");
                NodeError::caused_by(NodeErrorKind::Storage, what, error)
            })?;
        let (is_open, opened) = oneshot::channel();
        self.disks.insert(name.clone(), opening.disk);
        self.opening.insert(name.clone(), is_open);
        let ready = opening.ready;
        Ok(Some(OpeningStore {
            store: name,
            ready,
            opened,
        }))
    }
}

/// Whether a store opens as a restored one. A store without its newest log file opens only if the start declares a restore,
/// because the file cannot be put back afterwards.
fn is_restored(
    data: Option<&dyn DataDirectory>,
    store: &StoreName,
    is_declared: bool,
) -> Result<bool, NodeError> {
    if data.map(|data| data.is_backup(store)).transpose()? == Some(true) {
        tracing::warn!(%store, "the store comes from a backup, and begins a new incarnation, as with --restored");
        return Ok(true);
    }
    let missing = data.map(|data| data.missing_log_file(store)).transpose()?;
    let Some(error) = missing.flatten().filter(|_| !is_declared) else {
        return Ok(is_declared);
    };
    let what = format!(
        "store {store}: the newest log file is missing. Put it back, or start once with --restored \
         (`NodeBuilder::restored`) to go on without its changes"
    );
    Err(NodeError::caused_by(NodeErrorKind::Config, what, error))
}
