//! The reducer's interface for reading its state, and for turning edits into ops.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Bag, Change, NodeId, Tree};
use dhlrs_clock::{Dot, Stamp, VersionVector};
use dhlrs_feed::{
    Dep, Event, EventDot, FeedEnd, FeedId, HomePath, OnConcurrentWrite, Payload, TreeOp,
};
use dhlrs_identity::PublicKey;
use dhlrs_path::Path;
use dhlrs_policy::{Policies, PolicyName, ShareLabel, ShareWriter};

use crate::edits::dependencies;
use crate::fault::Fault;
use crate::log::knowledge::{part_changed_since, part_undone};
use crate::log::tail::Branch;
use crate::tree::shares::{possible_holder, share_label};
use crate::view::bag_ops::BagUpdater;
use crate::view::conflict_list;
use crate::view::lost_texts::LostTexts;
use crate::{
    Attempt, ConflictReader, EventHistory, Knowledge, Logged, MissingWrite, NodeConflict, NodeView,
    Reducer, RemovedRecords, StateHash, Stored, TreeView, ViewChanges, comparison,
};

impl Reducer {
    /// The current tree.
    #[must_use]
    pub const fn view(&self) -> TreeView<'_> {
        TreeView::new(&self.head, &self.derived)
    }

    /// The stored events.
    #[must_use]
    pub const fn history(&self) -> EventHistory<'_> {
        EventHistory {
            log: &self.log,
            base: &self.compactor.base,
            head: &self.head,
            policies: self.policies(),
        }
    }

    /// The conflicts in the current tree.
    #[must_use]
    pub const fn conflicts(&self) -> ConflictReader<'_> {
        ConflictReader { view: self.view() }
    }

    /// The visible position and label of a bag node; `None` while it is not alive.
    #[must_use]
    pub fn node(&self, id: NodeId) -> Option<&NodeView> {
        self.derived.node(&self.head, id)
    }

    /// See [`EventHistory::events_of`].
    pub fn events_of(&self, feed: &FeedId, above: u64) -> impl Iterator<Item = Stored<'_>> {
        self.history().events_of(feed, above)
    }

    /// Updates a bag with the result of newly applied events, and returns the changes.
    ///
    /// Bag nodes keep the ids that the events assigned. If two children have the same label, the displaced child
    /// appears as `label~ID`. The changes have the form of the original edits:
    /// - A bag that was cleared or replaced is reported as one write.
    /// - A write that also created missing ancestor bags is reported as one insert per new bag node.
    /// - A conflict is reported as an additional [`Conflict`](dhlrs_bag::ChangeKind::Conflict).
    ///
    /// Usually costs O(changes). Sorting a bag costs O(n log n), and a call after history was applied again costs O(bag
    /// nodes).
    pub fn show(&self, changes: &ViewChanges, bag: &mut Bag, revision: u64) -> Vec<Change> {
        BagUpdater::new(self.view(), changes, bag, revision).show()
    }

    /// Refreshes the merged values in a bag that was built by an earlier version or with different merge functions.
    /// Costs O(bag nodes), unless there never was a share.
    pub fn show_shares(&self, bag: &mut Bag, revision: u64) -> Vec<Change> {
        BagUpdater::new(self.view(), &ViewChanges::default(), bag, revision).show_shares()
    }

    /// Writes null to the bag nodes that have a stale share, without reporting a change. The next
    /// [`Reducer::show_shares`] then reports their values, regardless of what readers have already seen.
    pub fn forget_shares(
        &self,
        bag: &mut Bag,
        revision: u64,
        is_stale: impl Fn(&ShareLabel) -> bool,
    ) {
        let changes = ViewChanges::default();
        BagUpdater::new(self.view(), &changes, bag, revision).forget_shares(is_stale);
    }

    /// Starts an attempt to edit the bag that [`Reducer::show`] keeps up to date.
    ///
    /// `unseen` decides what happens to concurrent writes below a bag node that an edit removes or clears.
    #[must_use]
    pub fn attempt(&self, bag: &Bag, unseen: OnConcurrentWrite) -> Attempt<'_> {
        Attempt::new(self.view(), bag, unseen)
    }

    /// Returns a hash of the current state. Replicas that have applied the same events have equal hashes, regardless of
    /// compaction.
    ///
    /// Costs O(feeds). After changes, it also costs some microseconds for each changed bag node, and a pointer for each 21
    /// bag nodes.
    #[must_use]
    pub fn state_hash(&mut self) -> StateHash {
        self.derived.state_hash(&mut self.head)
    }

    /// Merges all shares with these functions from now on. [`Reducer::show_shares`] then brings a bag up to date.
    pub fn set_policies(&mut self, policies: Policies) {
        self.derived.set_policies(&self.head, policies);
    }

    /// The functions with which shares are merged.
    #[must_use]
    pub const fn policies(&self) -> &Policies {
        &self.derived.merged.policies
    }

    /// The policies whose functions were needed for a value and are missing, at most 64.
    #[must_use]
    pub const fn lacking_policies(&self) -> &BTreeSet<PolicyName> {
        &self.derived.merged.lacking
    }

    /// Whether a bag node has a value that is merged from shares.
    #[must_use]
    pub fn has_shares(&self) -> bool {
        !self.derived.merged.by_holder.is_empty()
    }

    /// The last applied event of each feed.
    #[must_use]
    pub fn frontier(&self) -> BTreeMap<FeedId, FeedEnd> {
        self.head.frontier()
    }

    /// The sequence number of the last control record that was applied; 0 before the first one.
    #[must_use]
    pub fn control_number(&self) -> u64 {
        self.log.control.number
    }

    /// Whether the feed accepts events. The feed must not be closed. In a store with a root key, an applied control
    /// record must also have opened the feed.
    #[must_use]
    pub fn is_open(&self, feed: &FeedId) -> bool {
        self.log.is_open(feed)
    }

    /// Returns the highest sequence number ever applied for each feed. Events up to these numbers are never again
    /// delayed by a future timestamp, so persist the vector across restarts.
    #[must_use]
    pub const fn reduced_once(&self) -> &VersionVector<FeedId> {
        &self.scheduler.released
    }

    /// The wall time in ms at which the first event with a future timestamp may be applied; `None` if no such event is
    /// waiting. Call [`Reducer::reduce`] at that time, with or without events.
    #[must_use]
    pub fn held_until_ms(&self) -> Option<u64> {
        self.scheduler.held.first().map(|(until_ms, _)| *until_ms)
    }

    /// Returns how many times events were applied again, because of a compaction point or because a feed was cut off
    /// before an already applied event.
    #[must_use]
    pub const fn reduced_again(&self) -> u64 {
        self.scheduler.reduced_again
    }

    /// The greatest timestamp of the valid events applied so far.
    #[must_use]
    pub fn greatest_stamp(&self) -> Stamp {
        self.head.greatest
    }

    /// Whether the event that `dep` refers to is on the applied branch of its feed. Also `true` if the ids of that part
    /// of the feed are no longer known.
    #[must_use]
    pub fn is_on_chain(&self, dep: &Dep) -> bool {
        self.head.is_on_chain(dep)
    }

    /// Whether an event was found invalid and ignored. `None` if the event has not been processed, or compaction has
    /// dropped the result.
    #[must_use]
    pub fn is_void(&self, dot: &EventDot) -> Option<bool> {
        self.head.is_void(dot)
    }

    /// Returns the last applied event of each feed, omitting events that another applied event depends on. An event
    /// that depends on these heads is delivered after everything that this replica has applied. Used in stores without
    /// a root key. Costs O(heads · log feeds).
    pub fn heads(&self) -> impl Iterator<Item = (FeedId, FeedEnd)> + '_ {
        let heads = self.head.heads.iter();
        heads.filter_map(|feed| Some((*feed, self.end_of(feed)?)))
    }

    /// Each known feed, with the sequence number of its last applied event.
    pub fn reduced_feeds(&self) -> impl ExactSizeIterator<Item = (&FeedId, u64)> {
        let feeds = self.head.feeds.iter();
        feeds.map(|(feed, reduced)| (feed, reduced.seq))
    }

    /// The last applied event of a feed; `None` if none was applied.
    #[must_use]
    pub fn end_of(&self, feed: &FeedId) -> Option<FeedEnd> {
        self.head.feeds.get(feed)?.end()
    }

    /// The sequence number of the last applied event of a feed; 0 if none was applied.
    #[must_use]
    pub fn reduced_upto(&self, feed: &FeedId) -> u64 {
        let stored = self.log.tail.get(feed).map(Branch::last);
        if let Some(stored) = stored.filter(|_| self.head.tree.planted.has(Fault::HeldInMark)) {
            return stored;
        }
        self.head.seq(feed)
    }

    /// Returns a copy of the knowledge of all authors. Costs O(feeds, and the feeds that each depends on).
    #[must_use]
    pub fn knowledge(&self) -> Knowledge {
        let causality = self.head.causality.clone();
        Knowledge { causality }
    }

    /// Returns an event that changed the operation's target and is not in the known set, if any.
    ///
    /// | operation | events that change the same thing |
    /// |---|---|
    /// | Create | Removes, Clears and Moves of the bag node and the bags around it |
    /// | Write, Rename, Reorder | as for a Create; other writes of the same cell, Renames, or positions in the same bag |
    /// | Move | as for a Reorder; Removes, Clears and Moves of the bags around the new position |
    /// | Remove, Clear | as for a Create; all events about the bag node and the nodes below |
    /// | Record | as for its parts |
    #[must_use]
    pub fn changed_since(&self, op: &TreeOp, is_known: impl Fn(&Logged) -> bool) -> Option<Logged> {
        let mut parts = op.parts();
        parts.find_map(|part| part_changed_since(&self.head, &part, &is_known))
    }

    /// Returns the operations that restore the effect of a local event. `is_known` must be true for every event that
    /// hid or undid the effect. For a Remove or Clear, returns a Remove for each deleted bag node that is visible
    /// again. For a Write that lost to another write, returns the Write itself.
    #[must_use]
    pub fn undone(&self, event: &Event, is_known: impl Fn(&Logged) -> bool) -> Vec<TreeOp> {
        let Payload::Tree(op) = &event.payload else {
            return Vec::new();
        };
        let parts = op.parts();
        Vec::from_iter(parts.flat_map(|part| part_undone(&self.head, event.dot, &part, &is_known)))
    }

    /// Adds to `found` the last event of each feed that an operation acts on. The author must depend on each of these
    /// events, or the operation cannot replace or remove them.
    ///
    /// | operation | acts on |
    /// |---|---|
    /// | Create, Write, Rename, Reorder | the events that it replaces, dead or alive |
    /// | Remove, Clear | the live events there, and the Moves that put them there; dead events too after a Move |
    /// | Move | the events that it replaces; the Removes and Clears that took away anything in the bag node |
    /// | Record | what its parts act on |
    ///
    /// If an ancestor has a Remove or Clear that deletes concurrent writes, every operation also acts on that Remove or
    /// Clear. Costs O(the writes that the operation replaces or reaches).
    pub fn acts_on(&self, op: &TreeOp, found: &mut BTreeMap<FeedId, u64>) {
        dependencies::acts_on(&self.head, op, found);
    }
}

#[doc(hidden)]
impl Reducer {
    /// The records that were removed or replaced whole.
    #[must_use]
    pub const fn removed_records(&self) -> RemovedRecords<'_> {
        RemovedRecords { view: self.view() }
    }

    /// Starts an attempt under the merge rules of a store: records are removed whole, merge policies apply,
    /// and a replaced bag is written as a diff. If the diff is too large, the write is retried without
    /// `writes_differences`.
    #[must_use]
    pub fn store_attempt(
        &self,
        bag: &Bag,
        shares: ShareWriter,
        writes_differences: bool,
    ) -> Attempt<'_> {
        self.attempt(bag, OnConcurrentWrite::Keep)
            .sharing(shares)
            .removing_whole(true)
            .writing_differences(writes_differences)
    }

    /// Returns the feed positions that the author must add as dependencies. They cover the events that the operations
    /// [act on](Self::acts_on) and that are not dependencies yet.
    pub fn ends_to_name<'a>(
        &self,
        ops: impl IntoIterator<Item = &'a TreeOp>,
        is_named: impl Fn(&EventDot) -> bool,
    ) -> Vec<(FeedId, FeedEnd)> {
        let mut found = BTreeMap::new();
        ops.into_iter().for_each(|op| self.acts_on(op, &mut found));
        found.retain(|feed, seq| !is_named(&Dot::new(*feed, *seq)));
        let with_end = |feed| Some((feed, self.end_of(&feed)?));
        found.into_keys().filter_map(with_end).collect()
    }

    /// Whether all of these events are applied.
    #[must_use]
    pub fn has_reduced_all(&self, events: &VersionVector<FeedId>) -> bool {
        events.iter().all(|(feed, seq)| self.head.seq(feed) >= *seq)
    }

    /// Returns the label of a share and the creation path of the share's parent, or `None` if `node` is not a share.
    #[must_use]
    pub fn as_share(node: &HomePath) -> Option<(ShareLabel, &HomePath)> {
        share_label(node).zip(possible_holder(node))
    }

    /// Returns the conflicts at and below a path of the shown tree in document order, and then its removed records.
    /// Examines all bag nodes below the path, unless [`Reducer::index_conflicts`] has run since the last change.
    #[must_use]
    pub fn conflicts_below(
        &self,
        tree: &Tree,
        path: &Path<'_>,
    ) -> Vec<(Path<'static>, NodeConflict)> {
        conflict_list::conflicts_below(self.view(), &self.derived.conflicts, tree, path)
    }

    /// Whether the last [`Reducer::index_conflicts`] has found no conflict, and at most so many bag nodes have changed since.
    #[must_use]
    pub fn had_no_conflicts_within(&self, changes_max: usize) -> bool {
        self.derived.conflicts.was_empty_within(changes_max)
    }

    /// Updates the index for the shown tree. The first call, and the first after a compaction point, examines all bag nodes.
    pub fn index_conflicts(&mut self, tree: &Tree) {
        let derived = &mut self.derived;
        (derived.conflicts).update(&mut self.head, &derived.merged, tree);
    }

    /// Returns a version number that changes whenever an attachment conflict may have appeared. O(overruled edits).
    #[must_use]
    pub fn file_conflicts_version(&self) -> u64 {
        // Installing a peer's checkpoint can add conflicts without delivering their events.
        let begun = self.lacks_conflicts_upto().map_or(0, Stamp::to_bits);
        self.conflicts().files_version().wrapping_add(begun)
    }

    /// Returns the bag nodes in which a text of this author has lost. The first call examines all unpacked bag nodes.
    pub fn lost_texts_of(&mut self, author: PublicKey) -> Vec<NodeId> {
        let known = self.head.tree.contested.texts.take();
        let texts = LostTexts { view: self.view() };
        let mut contested = known.unwrap_or_else(|| texts.contested_ids().collect());
        let own = texts.of_author(author, &mut contested);
        self.head.tree.contested.texts = Some(contested);
        own
    }

    /// Returns the writes of `old` that this replica has neither applied nor overwritten. The two replicas share their
    /// first `records` control records. Events that are not tree ops are listed unless their feeds prove that this
    /// replica has them. O(bag nodes + stored events).
    #[must_use]
    pub fn missing_writes(&self, old: &Self, records: u64) -> Vec<MissingWrite> {
        comparison::missing_writes(old, self, records)
    }
}
