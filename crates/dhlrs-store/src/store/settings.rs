//! The calls by which a driver sets up a store, and tells it about the process.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dhlrs_blob::BlobId;
use dhlrs_clock::Time;
use dhlrs_identity::PublicKey;
use dhlrs_path::{NodeName, Path, StoreName};
use dhlrs_policy::Policies;
use dhlrs_store_core::config::check::Check;
use dhlrs_store_core::config::derived::{DefinitionError, Derived};
use dhlrs_store_core::config::outlets::OutletOptions;
use dhlrs_store_core::config::shard::Shard;
use dhlrs_store_core::error::{StoreError, StoreErrorKind};
use dhlrs_store_core::port::attribution::AttributionSource;
use dhlrs_store_core::port::kept_log::LogSource;
use dhlrs_store_core::port::memory::MemoryState;
use dhlrs_store_core::port::provenance::Upstream;
use dhlrs_store_core::serving::readers::StoreCatalog;
use dhlrs_store_core::serving::watches::WATCHES_MAX;
use dhlrs_store_search::{FailingRecords, IndexedField, Indexes};
use dhlrs_trigger::Triggers;
use dhlrs_wire::{BlobRequest, ProblemKind, Refusal};

use crate::kinds::Kind;
use crate::machine::checks::{CHECKS_MAX, require_kind_with_checks};
use crate::machine::named_blobs::check_file;
use crate::machine::sources::note_process;
use crate::store::Store;

impl Store {
    /// Lets this process continue the feed of the previous process, in a replicated store without a root key. This is
    /// for programs that restart for each measurement. Call it before the log is read. The caller promises that the log
    /// is never restored from a backup or copied: two processes that continue one feed fork it.
    pub fn continue_feed(&mut self) {
        self.state.continues_feed = true;
    }

    /// Like [`continue_feed`](Self::continue_feed), but counter additions also continue the previous process's shares.
    /// Each addition needs two events.
    pub fn continue_feed_and_shares(&mut self) {
        (self.state.continues_feed, self.state.continues_shares) = (true, true);
    }

    /// Sets whether a replicated store refuses writes, because its peers would not accept them.
    pub const fn set_read_only(&mut self, is_read_only: bool) {
        self.state.is_read_only = is_read_only;
    }

    /// Registers the program's custom merge functions with a replicated store. Call it before the log is read.
    pub fn set_policies(&mut self, policies: Policies) {
        self.kind.use_policies(&policies, &mut self.state.head);
        self.state.policies = policies;
    }

    /// Returns the store's triggers, so that callbacks can be subscribed and unsubscribed.
    pub fn triggers_mut(&mut self) -> &mut Triggers {
        &mut self.serving.triggers
    }

    /// Lets a replica with a log hand the principals of its writes to the driver. Other kinds only read old files.
    pub fn keep_attributions(&mut self, source: Arc<dyn AttributionSource>) {
        self.state.attributions.source = Some(source);
    }

    /// Lets a replica read compacted history from the files of its log.
    pub fn use_kept_log(&mut self, source: Arc<dyn LogSource>) {
        self.state.kept_log = Some(source);
    }

    /// Sets whether a replica exchanges attributions with its neighbours. A request from `inviter` turns this on.
    pub const fn share_attributions(&mut self, is_shared: bool, inviter: Option<PublicKey>) {
        self.state.attributions.is_shared = is_shared;
        self.state.attributions.inviter = inviter;
    }

    /// Stops the exchange of attributions, if this neighbour decides on it.
    pub fn note_unshared_attributions(&mut self, neighbour: PublicKey) {
        let attributions = &mut self.state.attributions;
        attributions.is_shared &= attributions.inviter != Some(neighbour);
    }

    /// Sets the backlogs' size limit and spool, and lets the store report gaps instead of stopping. Call it once, after
    /// [`publish`](Self::publish) and before the log is read. The driver must run each [`Work`](crate::Work).
    pub fn configure_outlets(&mut self, options: OutletOptions) {
        self.serving.forwards.configure(&self.state.config, options);
    }

    /// Makes the forwards of this strong store leave the keys of other shards alone. Call it before the log is read.
    pub fn set_shard(&mut self, shard: Shard) {
        self.serving.forwards.set_shard(shard);
    }

    /// Drops the oldest changes until [`window_bytes`](crate::Footprint::window_bytes) is at most `bytes`.
    pub fn shrink_window(&mut self, bytes: u64) {
        self.serving
            .watches
            .shrink_to(bytes, &self.serving.reads.replaced);
    }

    /// Sets the state of the process's memory, for the following inputs.
    pub const fn set_memory(&mut self, memory: MemoryState) {
        self.state.memory = memory;
    }

    /// Records that the write of one of this store's triggers was refused.
    pub fn note_refused_trigger(&mut self, now: Time, refusal: &Refusal) {
        self.state.emitted.note_refused(now, refusal);
    }

    /// Lets a store read its history from the files of its log.
    pub fn use_log_files(&mut self, files: Arc<dyn LogSource>) {
        self.serving.replays.files = Some(files);
    }

    /// Sets the memory that the next read of the history may use. `None`: there is no limit.
    pub const fn set_spare_memory(&mut self, bytes: Option<u64>) {
        self.serving.replays.spare_bytes = bytes;
    }

    /// Replaces the checks that each later write must pass.
    ///
    /// # Errors
    ///
    /// [`Config`](StoreErrorKind::Config) if there are too many checks, or the store is neither owned nor strong.
    pub fn set_checks(&mut self, checks: Vec<Check>) -> Result<(), StoreError> {
        if checks.len() > CHECKS_MAX {
            let what = format!(
                "too many checks for one store: {}, limit {CHECKS_MAX}",
                checks.len()
            );
            return Err(StoreError::new(StoreErrorKind::Config, what));
        }
        self.serving.searches.failing = FailingRecords::new(&checks, &self.state.published.tree);
        self.state.checks.list = checks;
        require_kind_with_checks(&self.state, &self.kind, &self.setup)
    }

    /// Lets an owned store acknowledge writes up to `within_ms` before their sync.
    pub const fn defer_syncs(&mut self, within_ms: u64) {
        self.state.commit_groups.sync_within_ms = Some(within_ms);
    }

    /// Records that a power loss may have removed unsynced commit groups from the log. Call it before the log is read.
    pub const fn note_power_cut(&mut self) {
        self.state.follows_power_cut |= !self.state.was_open;
    }

    /// Defines a derived value; [`Config::derived`](crate::Config::derived) lists the initial derived values. The value
    /// becomes visible once all earlier commit groups are released, with the next input at the earliest, and creates no
    /// revision. If the store is not open, the value appears when the store opens.
    ///
    /// This costs a pass over all definitions, and the computation of the value and of the values that depend on it.
    ///
    /// # Errors
    ///
    /// A value cannot be defined if it would be part of a cycle, if its path is taken, or if a limit is reached. Nothing has
    /// changed then. [`DefinitionErrorKind`](crate::DefinitionErrorKind) tells the cause.
    pub fn define(&mut self, derived: Derived) -> Result<(), DefinitionError> {
        self.serving.deriving(&mut self.state).define(derived)
    }

    /// Removes a derived value with the next input. Returns whether a derived value existed at this path.
    pub fn undefine(&mut self, path: &Path<'_>) -> bool {
        self.serving.deriving(&mut self.state).undefine(path)
    }

    /// Sets the number of URLs and topics through which the process looks for other replicas. Call it before the first
    /// input.
    pub fn expect_peers(&mut self, count: usize) {
        self.state.dialled.expected = count;
        // A store without a log is open already.
        #[cfg(feature = "replicated")]
        if let Kind::Replicated(replicated) = &mut self.kind {
            replicated.note_empty_start(&mut self.state);
        }
    }

    /// Notes the neighbour that has answered at one of the [expected](Self::expect_peers) places.
    pub fn note_dialled(&mut self, place: &str, node: &NodeName) {
        self.state
            .dialled
            .answered
            .insert(place.to_owned(), node.clone());
    }

    /// Lets a `$file` attach a blob that has just arrived in full.
    pub fn note_upload(&mut self, blob: BlobId) {
        self.state.files.get_mut().note_upload(blob);
    }

    /// Forgets the recent uploads. Call this before unreferenced blobs are deleted.
    pub fn forget_uploads(&mut self) {
        self.state.files.get_mut().uploads.clear();
    }

    /// Lets a replica save writes as drafts while it waits for a feed. By default, it refuses such writes.
    pub fn save_drafts_without_feed(&mut self) {
        self.state.saves_drafts = true;
    }

    /// Builds these indexes, replacing any existing indexes. From now on, a slow search warns about a missing index.
    ///
    /// # Errors
    ///
    /// [`Config`](crate::StoreErrorKind::Config) if there are too many indexes.
    pub fn set_indexes(&mut self, fields: Vec<IndexedField>) -> Result<(), StoreError> {
        self.serving.searches.indexes = Indexes::new(fields, &self.state.published.tree)?;
        Ok(())
    }

    /// Lets the rules of other stores read this store. Call it before the log is read.
    pub fn show_to_rules(&mut self) {
        self.serving.readers.may_be_read = true;
    }

    /// Registers the stores of the process, each with the stores that its rules read. If any rules read this store, the
    /// store sends its tree through [`Output::Shown`](crate::Output::Shown).
    pub fn know_stores(&mut self, stores: &BTreeMap<StoreName, BTreeSet<StoreName>>) {
        self.use_catalog(Arc::new(StoreCatalog::new(stores.clone(), BTreeSet::new())));
    }

    /// Like [`know_stores`](Self::know_stores), without a copy. Rules that write to a mirror of the catalog are refused.
    pub fn use_catalog(&mut self, catalog: Arc<StoreCatalog>) {
        self.serving.readers.catalog = catalog;
        note_process(&self.serving, &mut self.kind);
    }

    /// Sets whether other stores of the process are still opening. Until they are open, this store keeps the revisions
    /// that their rules may have missed.
    pub fn await_readers(&mut self, awaits: bool) {
        self.serving.readers.awaits_readers = awaits;
        note_process(&self.serving, &mut self.kind);
        if !self.serving.readers.is_read(&self.state.config.name) {
            self.serving.readers.backlog = Default::default();
        }
    }

    /// Lets the store's forwards report the problems of its node to their targets.
    pub fn note_node_problems(&mut self, kinds: &[ProblemKind]) {
        self.serving.forwards.note_problems(kinds);
    }

    /// Makes a replica take no more events of its peers, so that the rest of its time goes to its own.
    pub const fn stop_intake(&mut self) {
        self.state.is_leaving = true;
    }

    /// Gives a rule store the state of all stores that it depends on. Call it before each poll from a mirror.
    pub fn note_upstream(&mut self, stores: BTreeMap<StoreName, Upstream>) {
        self.serving.questions.upstream = stores;
    }

    /// Allows this many watches in addition to [`WATCHES_MAX`].
    pub const fn allow_extra_watches(&mut self, watches: usize) {
        self.serving.watches.len_max = WATCHES_MAX.saturating_add(watches);
    }

    /// Prepares an orderly stop, and takes a checkpoint if that shortens the next start. `is_processed` tells whether
    /// all rules that read this store [have processed](Self::has_processed) its published revision.
    ///
    /// Returns whether the store waits for the driver. If so, pass in a tick and the next result, and call again.
    pub fn prepare_stop(&mut self, is_processed: bool) -> bool {
        self.writer().checkpointer().prepare_stop(is_processed)
    }

    /// Checks a request for the file at a path. Returns whether the sender may learn that the store has the file. An
    /// upload must first prove that its sender has the file, because anyone can name a hash.
    ///
    /// # Errors
    ///
    /// [`NoBlob`](dhlrs_wire::RefusalKind::NoBlob) if a download names another file than the bag node does.
    pub fn check_file(
        &mut self,
        source: &NodeName,
        path: &Path<'_>,
        request: &BlobRequest,
    ) -> Result<bool, Refusal> {
        check_file(&mut self.state, source, path, request)
    }
}
