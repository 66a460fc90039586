//! The state produced by applying a set of events: the tree, the causal history of each event, and how far each feed
//! was applied.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dhlrs_bag::NodeId;
use dhlrs_clock::{Dot, Stamp, VersionVector};
use dhlrs_feed::{
    Capability, Dep, Event, EventDot, EventId, FeedEnd, FeedId, PackedRun, Payload, TreeOp,
};
use serde::{Deserialize, Serialize};

use crate::fault::Fault;
use crate::log::causality::Causality;
use crate::log::control::Control;
use crate::log::delivery::Waits;
use crate::log::packed::Packed;
use crate::log::rank::Rank;
use crate::log::recents::{Recent, Recents};
use crate::tree::Tree;
use crate::tree::kept_conflicts::KeptConflicts;
use crate::tree::node::Node;

/// The state produced by applying a set of events.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct World {
    pub(crate) feeds: BTreeMap<FeedId, Progress>,
    pub(crate) causality: Causality,
    pub(crate) tree: Tree,
    /// The greatest timestamp of the valid events.
    pub(crate) greatest: Stamp,
    /// The feeds whose last applied event is not a dependency of any other applied event.
    #[serde(skip)]
    pub(crate) heads: BTreeSet<FeedId>,
    /// The events that were found invalid since this list was last taken.
    #[serde(skip)]
    pub(crate) void: Vec<(Event, EventId)>,
    #[serde(skip)]
    pub(crate) kept: Arc<KeptConflicts>,
}

/// How far one feed was applied.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Progress {
    pub(crate) seq: u64,
    pub(crate) id: EventId,
    /// The greatest control record number among the feed's applied events.
    pub(crate) control: u64,
    /// The greatest timestamp in the causal history of the feed's next event.
    pub(crate) past: Stamp,
    /// The feed's most recently applied events. An event stays in this list while future events of other feeds may
    /// still depend on it.
    pub(crate) recent: Recents,
}

impl World {
    pub(crate) fn new() -> Self {
        Self {
            feeds: BTreeMap::new(),
            causality: Causality::default(),
            tree: Tree::new(),
            greatest: Stamp::ZERO,
            heads: BTreeSet::new(),
            void: Vec::new(),
            kept: Arc::default(),
        }
    }

    /// Computes the heads of a world that was deserialized.
    pub(crate) fn find_heads(&mut self) {
        let named = self.causality.named();
        let is_head = |(feed, progress): &(&FeedId, &Progress)| {
            progress.seq > named.get(feed).copied().unwrap_or(0)
        };
        let heads = self.feeds.iter().filter(is_head);
        self.heads = heads.map(|(feed, _)| *feed).collect();
    }

    /// Restores the timestamps of the Removes in a world that was deserialized, as far as they are still known.
    pub(crate) fn date_removes(&mut self) {
        let mut removes = std::mem::take(&mut self.tree.removes);
        for (dot, remove) in &mut removes {
            let kept = self.kept.remove_stamps.get(dot).copied();
            remove.stamp = self.recent_stamp(dot).or(kept).unwrap_or(remove.stamp);
        }
        self.tree.removes = removes;
    }

    /// Whether an event is invalid. `None`: it is not processed yet, or no longer tracked.
    pub(crate) fn is_void(&self, dot: &EventDot) -> Option<bool> {
        self.feeds.get(&dot.feed)?.recent.is_void(dot.seq)
    }

    /// Returns the timestamp of a processed event, or `None` if the event is invalid or no longer tracked.
    pub(crate) fn recent_stamp(&self, dot: &EventDot) -> Option<Stamp> {
        self.feeds.get(&dot.feed)?.recent.get(dot.seq)?.stamp
    }

    pub(crate) fn node(&self, id: NodeId) -> Option<&Node> {
        self.tree.nodes.get(&id)
    }

    pub(crate) fn seq(&self, feed: &FeedId) -> u64 {
        self.feeds.get(feed).map_or(0, |progress| progress.seq)
    }

    pub(crate) fn reduced(&self) -> VersionVector<FeedId> {
        let feeds = self.feeds.iter();
        feeds
            .map(|(feed, progress)| Dot::new(*feed, progress.seq))
            .collect()
    }

    /// Whether each listed feed has been applied up to its position in `ends`.
    pub(crate) fn has_reduced(&self, ends: &[(FeedId, FeedEnd)]) -> bool {
        ends.iter().all(|(feed, end)| {
            self.feeds.get(feed).is_some_and(|progress| {
                let at = progress.recent.get(end.seq);
                progress.seq >= end.seq && at.is_none_or(|recent| recent.id == end.id)
            })
        })
    }

    /// The last applied event of each feed.
    pub(crate) fn frontier(&self) -> BTreeMap<FeedId, FeedEnd> {
        let feeds = self.feeds.iter();
        let ends = feeds.filter_map(|(feed, progress)| Some((*feed, progress.end()?)));
        ends.collect()
    }

    /// Returns the sequence number up to which a dependency is effective, or the reason why the dependent event must
    /// wait.
    pub(crate) fn reach(&self, control: &Control, dep: &Dep) -> Result<u64, Waits> {
        control.resolve(dep, self.seq(&dep.dot.feed), || self.is_on_chain(dep))
    }

    /// Whether `dep` refers to the event that was applied at its sequence number. Also `true` if that event is no
    /// longer tracked.
    pub(crate) fn is_on_chain(&self, dep: &Dep) -> bool {
        let progress = self.feeds.get(&dep.dot.feed);
        let recent = progress.and_then(|progress| progress.recent.get(dep.dot.seq));
        recent.is_none_or(|recent| recent.id == dep.id)
    }

    /// Applies a transaction, which must be the next one of its feed. Fails and changes nothing if a dependency is
    /// missing. `run` is the encoded batch of exactly these events, or `None`.
    pub(crate) fn take(
        &mut self,
        control: &Control,
        is_rooted: bool,
        group: &[(&Event, EventId)],
        run: Option<&PackedRun>,
    ) -> Result<(), Waits> {
        let mut met = Vec::new();
        for (event, _) in group {
            if is_rooted && event.control > control.number {
                return Err(Waits::ForControl);
            }
            for dep in &event.deps {
                let seq = match self.reach(control, dep)? {
                    _ if self.tree.planted.has(Fault::PastAboveClose) => dep.dot.seq,
                    seq => seq,
                };
                met.push((event.dot, dep.dot.feed, seq));
            }
        }
        for (at, feed, seq) in met {
            let stamp = self.feeds.get(&feed).and_then(|progress| {
                let upto = progress.recent.upto(seq).rev();
                upto.filter_map(|(_, recent)| recent.stamp).next()
            });
            self.causality.learn(&at, &Dot::new(feed, seq));
            if seq >= self.seq(&feed) {
                self.heads.remove(&feed);
            }
            let progress = self.feeds.entry(at.feed).or_default();
            progress.past = progress.past.max(stamp.unwrap_or_default());
        }
        self.admit(control, is_rooted, group, run);
        Ok(())
    }

    fn admit(
        &mut self,
        control: &Control,
        is_rooted: bool,
        group: &[(&Event, EventId)],
        run: Option<&PackedRun>,
    ) {
        let Some((first, _)) = group.first() else {
            return;
        };
        let feed = first.dot.feed;
        let opened = control.feeds.get(&feed);
        let capability = opened.and_then(|opened| opened.capability.as_ref());
        let prefix = capability.map_or(&[][..], |capability| &capability.prefix);
        self.heads.insert(feed);
        let progress = self.feeds.entry(feed).or_default();
        let mut counted = group.iter().zip((0..group.len()).rev());
        let mut is_void = counted.any(|((event, _), left)| usize::from(event.following) != left);
        let mut past = progress.past;
        for (event, _) in group {
            if is_rooted {
                is_void |= event.control < progress.control || event.control < feed.epoch.number();
                if event.control > progress.control {
                    progress.control = event.control;
                    if let Some(mark) = control.mark_at(event.control) {
                        for (other, seq) in &mark.frontier {
                            let seen = Dot::new(*other, *seq);
                            self.causality.learn(&event.dot, &seen);
                        }
                        progress.past = progress.past.max(mark.greatest);
                        past = past.max(mark.greatest);
                    }
                }
            }
            is_void |= event.stamp <= past || !may_write(capability, &event.payload);
            past = past.max(event.stamp);
        }
        if group.len() > 1 {
            self.tree
                .nodes
                .make_room(group.iter().filter_map(|(event, _)| match &event.payload {
                    Payload::Tree(TreeOp::Create { node, .. }) => Some((node, 0)),
                    Payload::Tree(TreeOp::Record { node, fields, .. }) => {
                        Some((node, fields.len()))
                    }
                    _ => None,
                }));
        }
        match run.zip(group.last()) {
            Some((run, (last, id))) => {
                let are_void = vec![is_void; group.len()];
                (progress.recent).push_packed(&Packed::Run(run.clone()), are_void);
                progress.end_at(last, *id, is_void);
            }
            None => (group.iter()).for_each(|(event, id)| progress.push(event, *id, is_void)),
        }
        if is_void {
            let events = group.iter().map(|(event, id)| ((*event).clone(), *id));
            return self.void.extend(events);
        }
        // Timestamps increase within a valid transaction.
        self.greatest = self.greatest.max(progress.past);
        for (event, _) in group {
            if let Payload::Tree(op) = &event.payload {
                (self.tree).apply(&self.causality, Rank::of(event), op, prefix);
            }
        }
    }

    /// Fast path for the most common event: one that only overwrites a value, in a store without a root key. The event
    /// must be the next stored event of its feed. For any other kind of event, returns `false` and changes nothing, and
    /// the caller must use [`World::take`]. Both paths produce the same result.
    pub(crate) fn write_over(&mut self, control: &Control, event: &Event, id: EventId) -> bool {
        let Payload::Tree(TreeOp::Write { node, cell, value }) = &event.payload else {
            return false;
        };
        let Some(progress) = self.feeds.get_mut(&event.dot.feed) else {
            return false;
        };
        let is_next = progress.seq + 1 == event.dot.seq && event.stamp > progress.past;
        let is_alone = event.deps.is_empty() && event.following == 0;
        let is_written = is_next
            && is_alone
            && control.closed(&event.dot.feed).is_none()
            && (self.tree).write_over(&self.causality, Rank::of(event), (node, cell), value);
        if is_written {
            self.heads.insert(event.dot.feed);
            progress.push(event, id, false);
            self.greatest = self.greatest.max(event.stamp);
        }
        is_written
    }

    /// Drops the history up to the feed positions `last`. Every open feed must have acknowledged the compaction point
    /// at these positions.
    pub(crate) fn compact(&mut self, last: &VersionVector<FeedId>, quiet_below: Stamp) {
        self.tree.compact(&mut self.causality, last, quiet_below);
        for (feed, progress) in &mut self.feeds {
            // The event at the frontier is kept, because the first event of a feed depends on it.
            progress.recent.drop_below(last.get(feed));
        }
    }
}

impl Progress {
    /// The last applied event; `None` if none was applied.
    pub(crate) fn end(&self) -> Option<FeedEnd> {
        let Self { seq, id, .. } = *self;
        (seq > 0).then_some(FeedEnd { seq, id })
    }

    fn push(&mut self, event: &Event, id: EventId, is_void: bool) {
        let recent = Recent {
            id,
            control: event.control,
            stamp: (!is_void).then_some(event.stamp),
        };
        self.recent.push(event.dot.seq, recent);
        self.end_at(event, id, is_void);
    }

    fn end_at(&mut self, event: &Event, id: EventId, is_void: bool) {
        self.seq = event.dot.seq;
        self.id = id;
        if !is_void {
            self.past = event.stamp;
        }
    }
}

/// Whether the event is well formed and its author may write to its target. Only creation paths are checked, so that
/// all replicas reach the same verdict.
fn may_write(capability: Option<&Capability>, payload: &Payload) -> bool {
    let is_well_formed = match payload {
        Payload::Tree(op) => op.is_well_formed(),
        _ => true,
    };
    is_well_formed && capability.is_none_or(|capability| capability.allows(payload))
}
