//! The calls that show a store's state to its driver.

use std::collections::BTreeSet;
use std::sync::Arc;

use dhlrs_bag::{Change, Snapshot, Value};
use dhlrs_blob::{BlobHash, BlobId};
use dhlrs_clock::Time;
use dhlrs_feed::StoreId;
use dhlrs_path::{NodeName, Path, Pattern, StoreAddress};
use dhlrs_store_core::config::Authority;
use dhlrs_store_core::port::Source;
use dhlrs_store_core::port::kept_log::LogSource;
use dhlrs_store_core::port::memory::Footprint;
use dhlrs_store_core::port::provenance::Upstream;
use dhlrs_store_core::port::strong::{GroupFacts, Role};
use dhlrs_store_core::request::RequestId;
use dhlrs_store_core::serving::readers::CatchUp;
use dhlrs_store_outlets::source_reports;
use dhlrs_trigger::touches;
use dhlrs_wire::{
    BacklogReport, IndexReport, Problem, Refusal, Revision, SourceReport, StoreStatus,
};

use crate::kinds::{Kind, KindName};
use crate::machine::capacity::{footprint, memory_remark};
use crate::machine::checks::require_kind_with_checks;
use crate::machine::named_blobs::named_blobs;
use crate::machine::sources::source;
use crate::machine::status::{problems, status};
use crate::machine::upstream::Upstreams;
use crate::machine::writing::guards;
use crate::store::Store;

impl Store {
    /// Whether one of these paths has changed since a revision. This includes changes that readers do not see yet.
    #[must_use]
    pub fn has_changed(&self, since: u64, places: &[Pattern]) -> bool {
        let concerns = |change: &Change| places.iter().any(|place| touches(place, change));
        self.state.published.revision > since
            || self
                .state
                .commit_groups
                .unnotified()
                .any(|batch| batch.changes.list.iter().any(concerns))
    }

    /// Returns the tree that readers see. `O(1)`.
    #[must_use]
    pub fn published(&self) -> &Snapshot {
        &self.state.published.tree
    }

    /// Returns the revision of [`published`](Self::published).
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.state.revision()
    }

    /// Returns the store's address.
    #[must_use]
    pub fn address(&self) -> &StoreAddress {
        &self.state.address
    }

    /// Returns the id that replicas of the store share. It has no meaning for an owned store.
    #[must_use]
    pub fn id(&self) -> StoreId {
        match &self.kind {
            #[cfg(feature = "replicated")]
            Kind::Replicated(own) => own.replica.id(),
            _ => self.state.config.store_id(),
        }
    }

    /// Whether the store accepts writes.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.state.is_open()
    }

    /// Returns the files from which a store that is not replicated reads its history. `None`: it has none yet.
    #[must_use]
    pub fn log_files(&self) -> Option<Arc<dyn LogSource>> {
        let files = self.serving.replays.files.clone();
        files.filter(|_| !self.kind.is_replica())
    }

    /// Whether the store keeps its recent history without being asked to.
    #[must_use]
    pub const fn keeps_recent_history(&self) -> bool {
        matches!(self.kind, Kind::Owned | Kind::Strong(_))
    }

    /// Returns one report for each forward, and then one for each publication.
    #[must_use]
    pub fn backlogs(&self, now: Time) -> Vec<BacklogReport> {
        self.serving.forwards.backlogs(now, &self.state.head)
    }

    /// Whether the store acknowledges writes before their sync.
    #[must_use]
    pub const fn defers_syncs(&self) -> bool {
        self.state.commit_groups.sync_within_ms.is_some()
    }

    /// Returns the paths of all derived values, in dependency order.
    pub fn derived(&self) -> impl Iterator<Item = &Path<'static>> {
        self.serving.derivations.paths()
    }

    /// Whether the published tree has bag nodes that expired before the start, or before this member became the leader.
    #[must_use]
    pub fn has_overdue(&self) -> bool {
        self.state.has_overdue()
    }

    /// Returns the refusal of a read while the store [has overdue bag nodes](Self::has_overdue).
    #[must_use]
    pub fn overdue_refusal(&self) -> Option<Refusal> {
        self.state.overdue_refusal()
    }

    /// Returns the number of open requests for locks. `O(locks with waiters)`.
    #[must_use]
    pub fn lock_waiters(&self) -> u64 {
        self.serving.locks.len() as u64
    }

    /// Whether the store is a mirror, which fetches files from its source.
    #[must_use]
    pub fn fetches_from_source(&self) -> bool {
        self.kind.mirror().is_some()
    }

    /// Returns the store and the path from which a mirror fetches a file. `None`: no bag node refers to the file.
    #[must_use]
    pub fn source_of_file(&self, blob: BlobId) -> Option<(StoreAddress, Path<'static>)> {
        let (source, head) = (self.kind.mirror()?.source()?, &self.state.head);
        let holder = self
            .state
            .files
            .borrow_mut()
            .holder(blob, &head.bag, head.revision)?;
        Some((source.clone(), holder.path()))
    }

    /// Whether the log matches the configured authority, name, root key and checks. If not, the store does not open.
    #[must_use]
    pub fn is_as_asked(&self) -> bool {
        !self.recovery.lacks_feature
            && self.kind.check(&self.state, &self.setup).is_ok()
            && require_kind_with_checks(&self.state, &self.kind, &self.setup).is_ok()
    }

    #[must_use]
    pub fn indexes(&self) -> Vec<IndexReport> {
        self.serving.searches.indexes.reports()
    }

    /// Whether the store is a mirror, or is to become one.
    #[must_use]
    pub fn is_mirror(&self) -> bool {
        self.kind
            .is_or_becomes(&self.state, &self.setup, KindName::Mirror)
    }

    /// Returns the revisions of this store that are old history from a catch-up.
    #[must_use]
    pub const fn catch_up(&self) -> CatchUp {
        self.serving.readers.catch_up
    }

    /// Which processes order the writes of the store.
    #[must_use]
    pub fn authority(&self) -> Authority {
        self.kind.name().authority()
    }

    /// Whether the store is a replica, or is to become one.
    #[must_use]
    pub fn is_replica(&self) -> bool {
        self.kind
            .is_or_becomes(&self.state, &self.setup, KindName::Replicated)
    }

    /// Whether rules produce the tree.
    #[must_use]
    pub fn has_rules(&self) -> bool {
        self.kind.has_rules()
    }

    /// Returns an attribute of the root in the newest tree, which readers may not see yet. `None`: there is no such
    /// attribute, or the store is not open.
    #[must_use]
    pub fn newest_root_attribute(&self, name: &str) -> Option<Value> {
        let root = self.state.is_open().then(|| self.state.head.bag.root())?;
        root.attributes().get(name).cloned()
    }

    /// Returns the forwards into this store. `has_route` says whether this process reaches a node.
    #[must_use]
    pub fn sources(&self, now: Time, has_route: impl Fn(&NodeName) -> bool) -> Vec<SourceReport> {
        source_reports(&self.state.head, now.wall_ms, has_route)
    }

    /// Whether the store cannot tell that a bag node is missing: it is a replica or a mirror that has never caught up.
    #[must_use]
    pub fn is_incomplete(&self) -> bool {
        match &self.kind {
            #[cfg(feature = "replicated")]
            Kind::Replicated(replica) => replica.is_incomplete(&self.state),
            Kind::Mirror(_) => !self.state.published.standing.is_complete,
            _ => false,
        }
    }

    /// Whether the store leads or follows. `None`: the store is not a strong store.
    #[must_use]
    pub fn role(&self) -> Option<&Role> {
        self.kind.role()
    }

    /// Returns the leadership term under which this process leads. `None`: it does not lead, or the store has no
    /// committed incarnation yet.
    #[must_use]
    pub fn lead(&self) -> Option<u64> {
        self.kind.lead()
    }

    /// Returns information about the Raft group, or `None` if the store is not a strong store.
    #[must_use]
    pub fn group(&self) -> Option<GroupFacts> {
        self.kind.strong().map(|strong| strong.group)
    }

    /// Whether changes wait for the disk or for their triggers, so that forwards and peers do not have them yet.
    #[must_use]
    pub fn has_unpublished_changes(&self) -> bool {
        self.state.is_open()
            && !(self.state.commit_groups.is_idle() && self.state.emitted.is_empty())
    }

    /// Returns the published revision, if the watch was sent all its changes up to that revision.
    #[must_use]
    pub fn watch_progress(&self, id: RequestId) -> Option<Revision> {
        (self.state.is_open() && self.serving.watches.is_current(id)).then(|| self.state.revision())
    }

    /// Returns the published changes after a revision. `None`: the revision is not in the store's history, or the replay
    /// window no longer has all of them.
    #[must_use]
    pub fn changes_after(&self, since: Revision) -> Option<impl Iterator<Item = &Change>> {
        let later = self.serving.watches.after(since.number)?;
        let is_known = self.state.head.has_revision(since);
        is_known.then(|| later.flat_map(|changes| &changes.list))
    }

    /// Whether a write with a guard on this path and revision would pass. It costs the changes since that revision, or the bag
    /// nodes below the path, whichever are fewer.
    #[must_use]
    pub fn is_unchanged(&self, path: &dhlrs_path::Path<'_>, since: dhlrs_wire::Revision) -> bool {
        guards(&self.state, &self.serving, &self.kind)
            .check_unchanged(path, since.into())
            .is_ok()
    }

    /// Estimates the store's memory. The cost does not depend on the amount of data.
    #[must_use]
    pub fn footprint(&self) -> Footprint {
        footprint(&self.state, &self.serving, &self.kind)
    }

    /// Returns a further sentence for a message about low memory, if a removal from this store may not help.
    #[must_use]
    pub fn memory_remark(&self) -> &'static str {
        memory_remark(&self.kind)
    }

    /// Returns the hashes referenced by any bag node, backlog, delivery, conflict, draft, waiting event or field record. Trees
    /// that are not on disk yet are included, because any of them may survive a crash. `O(bag nodes + events)`.
    ///
    /// # Errors
    ///
    /// [`Unavailable`](dhlrs_wire::RefusalKind::Unavailable) if a part of the store cannot be read now.
    pub fn named_blobs(&mut self) -> Result<BTreeSet<BlobHash>, Refusal> {
        named_blobs(&mut self.state, &self.serving, &self.kind)
    }

    /// Returns the published tree, for the rules of other stores. `None`: the store is not open, its own rules have not
    /// run yet, or it is a mirror without a complete copy.
    #[must_use]
    pub fn source(&self) -> Option<Source> {
        source(&self.state, &self.serving, &self.kind)
    }

    /// Returns the problems of all parts of the store.
    pub fn problems(&mut self, now: Time) -> Vec<Problem> {
        problems(&self.state, &self.serving, &mut self.kind, now)
    }

    /// Returns the status of the store, without its backlogs and indexes. `O(forwards)`.
    #[must_use]
    pub fn status(&self) -> StoreStatus {
        status(&self.state, &self.serving, &self.kind)
    }

    /// Returns the state of this store, for the rule stores that depend on it.
    #[must_use]
    pub fn as_upstream(&self, now: Time) -> Upstream {
        Upstreams::new(&self.state, &self.serving, &self.kind).as_upstream(now)
    }
}
