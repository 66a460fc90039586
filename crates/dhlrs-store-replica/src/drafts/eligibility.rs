//! Selects the drafts that can be reapplied: those whose author had seen every event that changed the same data.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Bag, NodeId};
use dhlrs_clock::{Dot, VersionVector};
use dhlrs_feed::{Event, FeedId, HomePath, Payload, TreeOp};
use dhlrs_policy::MovedAdds;
use dhlrs_reducer::{Logged, Reducer, Stored, Verdict};
use dhlrs_store_core::durable::draft::{Draft, DraftId};
use dhlrs_wire::DraftCause;

use crate::drafts::withdrawn::Withdrawn;
use crate::event_row::path_of;
use crate::parts::drafts::op_of;
use crate::replica::Replica;

/// Compares drafts with the valid events. The drafts must be sorted by feed and number.
struct DraftValidator<'a> {
    replica: &'a Replica,
    bag: &'a Bag,
    withdrawn: Withdrawn<'a>,
    /// The valid non-tree events, keyed by kind and content.
    emitted: BTreeMap<(&'a str, &'a [u8]), Vec<Logged>>,
    /// Bag nodes that drafts create.
    made: BTreeSet<NodeId>,
    /// The feed of the last draft examined. `None`: no draft has been examined yet.
    feed: Option<FeedId>,
    /// The events that the author of the feed had heard of.
    known: VersionVector<FeedId>,
    /// A cache that maps a bag node to an event that changed the node or its descendants. `None`: there is no such
    /// event.
    below: BTreeMap<NodeId, Option<Logged>>,
    /// The counter shares that a blocked draft writes. Any later write to such a share includes that draft's adds.
    held_back: BTreeSet<NodeId>,
}

impl DraftValidator<'_> {
    /// Adds a draft's causal history: the events that its author knew when writing the draft.
    fn learn(&mut self, (feed, seq): DraftId, draft: &Draft) {
        let reducer = &self.replica.reducer;
        // In a store with a root key, another branch may become valid after a feed was abandoned. The author had not
        // seen that branch.
        let is_left = draft.why != DraftCause::LostBranch && self.replica.own.wrote(&(feed, seq));
        let left_at = draft.follows().or(is_left.then_some(0));
        let left_at = left_at.filter(|_| self.replica.is_rooted());
        if self.feed.replace(feed) != Some(feed) {
            self.known = VersionVector::new();
            self.below.clear();
            // The reducer forgets the dependencies of events after the end of a feed.
            let before = reducer.events_of(&feed, 0);
            let last = left_at.unwrap_or(seq - 1);
            let before = before.take_while(|stored| stored.event.dot.seq <= last);
            before.for_each(|stored| self.withdrawn.learn(&mut self.known, stored.event));
        }
        for event in &draft.events {
            self.withdrawn.learn_deps(&mut self.known, event);
        }
        if left_at.is_none() {
            let knowledge = &self.withdrawn.knowledge;
            knowledge.add(&mut self.known, Dot::new(feed, seq - 1));
        }
        let control = draft.events.iter().map(|event| event.control).max();
        if let Some(marked) = reducer.compaction().marked_by(control.unwrap_or(0)) {
            self.known.join(marked);
        }
    }

    /// Returns why a draft cannot be reapplied as a whole, or `None` if it can be.
    fn first_obstacle(&mut self, draft: &Draft) -> Option<String> {
        let obstacle = if draft.is_returned() {
            Some("this write comes from the old replica, and may undo a later write".to_owned())
        } else if draft.is_uncertain() {
            Some("this write may already be part of the compacted history".to_owned())
        } else {
            let mut events = draft.events.iter();
            events.find_map(|event| self.obstacle(event, &event.payload))
        };
        if obstacle.is_some() {
            (self.held_back).extend(draft.events.iter().filter_map(added_to));
        }
        obstacle
    }

    /// Returns the events of a draft without the fields that later writes have replaced. Empty: no content is left.
    fn remainder(&mut self, draft: &Draft) -> Vec<Event> {
        let is_lost = is_lost(self.replica, draft);
        let (mut events, mut is_whole) = (Vec::new(), true);
        for event in draft.saying() {
            if !self.is_replaced(event, &event.payload, is_lost) {
                events.push(event.clone());
                continue;
            }
            is_whole = false;
            let parts = op_of(event).into_iter().flat_map(TreeOp::parts);
            let parts = parts.map(|part| Payload::Tree(part.into_owned()));
            let parts = parts.filter(|part| !self.is_replaced(event, part, is_lost));
            events.extend(parts.map(|payload| Event {
                payload,
                deps: Vec::new(),
                ..*event
            }));
        }
        // No write replaces a Create.
        let creates = |event: &Event| matches!(op_of(event), Some(TreeOp::Create { .. }));
        if !is_whole && events.iter().all(creates) {
            events.clear();
        }
        events
    }

    /// Whether a later write has replaced the payload of a withdrawn event, or a part of it.
    ///
    /// For a [lost](is_lost) event, the writes of other replicas since the restore do not count, because they may be
    /// copies of older lost events.
    fn is_replaced(&mut self, event: &Event, payload: &Payload, is_lost: bool) -> bool {
        let (true, Payload::Tree(op)) = (is_lost, payload) else {
            return self.obstacle(event, payload).is_some();
        };
        let (replica, feed) = (self.replica, event.dot.feed);
        let log = replica.feeds.control();
        let closing = log.and_then(|log| log.record(log.grant(&feed)?.close?.number));
        let restored_ms = closing.map_or(0, |record| record.claim().wall_ms);
        let is_ignored = |other: &Logged| {
            let may_be_copy = other.stamp.wall_ms() >= restored_ms
                && ![feed.author, replica.key()].contains(&other.dot.feed.author);
            may_be_copy || other.stamp < event.stamp || self.known.contains(&other.dot)
        };
        replica.reducer.changed_since(op, is_ignored).is_some()
    }

    /// Returns why the payload of a withdrawn event, or a part of it, cannot be reapplied, or `None` if it can be.
    fn obstacle(&mut self, event: &Event, payload: &Payload) -> Option<String> {
        let is_known = |own: &Logged| self.withdrawn.is_known(own, &self.known, &event.dot);
        match payload {
            Payload::Tree(op) if self.held_back.contains(&op.node().id()) => {
                let path = path_of(self.bag, op.node());
                Some(format!("{path} includes the adds of an earlier draft"))
            }
            // Another history has already moved this counter addition to a new share. The duplicate write will be
            // omitted, so it does not block the draft.
            Payload::Tree(op)
                if is_moved_add(op) && self.replica.reducer.view().lowers_share(op) =>
            {
                None
            }
            Payload::Tree(op) => {
                let changed = match op {
                    TreeOp::Remove { node, .. } | TreeOp::Clear { node, .. } => {
                        // An author's knowledge only grows along a feed, so a cached result stays valid until the
                        // author has seen the cached event.
                        let before = self.below.get(&node.id()).copied();
                        let holds =
                            |changed: &Option<Logged>| changed.is_none_or(|own| !is_known(&own));
                        let changed = before.filter(holds);
                        let changed = changed
                            .unwrap_or_else(|| self.replica.reducer.changed_since(op, is_known));
                        self.below.insert(node.id(), changed);
                        changed
                    }
                    _ => self.replica.reducer.changed_since(op, is_known),
                };
                match changed {
                    Some(changed) => {
                        let path = path_of(self.bag, op.node());
                        let author = changed.dot.feed.author;
                        Some(format!("{path} was changed since, by {author}"))
                    }
                    None => self.compacted(event, op),
                }
            }
            Payload::Other { kind, bytes } => {
                let same = self.emitted.get(&(kind.as_str(), bytes.as_slice()))?;
                let is_later = |own: &&Logged| own.stamp >= event.stamp && !is_known(own);
                let author = same.iter().find(is_later)?.dot.feed.author;
                Some(format!("{kind} was emitted again since, by {author}"))
            }
            Payload::Seen => None,
        }
    }

    /// Returns why an operation cannot be reapplied, if its target is gone and the target's history was compacted.
    /// Otherwise returns `None`.
    fn compacted(&self, event: &Event, op: &TreeOp) -> Option<String> {
        // A share has no Create event, and exists only as long as its bag node does.
        let target = Reducer::as_share(op.node()).map_or(op.node(), |(_, holder)| holder);
        let reducer = &self.replica.reducer;
        let is_known = |own: &Logged| self.withdrawn.is_known(own, &self.known, &event.dot);
        let is_lost = |mut target: &HomePath| {
            while let (true, Some((around, _))) = (self.made.contains(&target.id()), target.home())
            {
                target = around;
            }
            // Compaction keeps a removed bag node if it was moved, has a marker, or has received a moved bag node.
            let removes = matches!(op, TreeOp::Remove { .. } | TreeOp::Clear { .. });
            reducer.view().home(target.id()).is_none()
                || !removes
                    && !target.is_root()
                    && reducer.view().is_gone_but_for_moves(target.id(), is_known)
        };
        let is_compacted = event.control < reducer.mark()
            && (is_lost(target) || matches!(op, TreeOp::Move { parent, .. } if is_lost(parent)));
        is_compacted.then(|| {
            let path = path_of(self.bag, op.node());
            format!("the history of {path} was compacted: it may have been changed or removed")
        })
    }
}

/// For each chosen draft, returns why it cannot be reapplied, or `None` if it can be.
pub(crate) fn find_obstacles(
    replica: &Replica,
    bag: &Bag,
    chooses: impl Fn(&DraftId) -> bool,
) -> Vec<(DraftId, Option<String>)> {
    validate(replica, bag, chooses, DraftValidator::first_obstacle)
}

/// Whether the draft is of another author, who has lost it in a restore and so will not reapply it.
pub(crate) fn is_lost(replica: &Replica, draft: &Draft) -> bool {
    let mut events = draft.events.iter();
    draft.why == DraftCause::Restored
        && replica.is_rooted()
        && !draft.is_returned()
        && events.all(|event| event.dot.feed.author != replica.key())
}

/// For each chosen draft, returns its events without the fields that later writes have replaced.
pub(crate) fn find_remainders(
    replica: &Replica,
    bag: &Bag,
    chooses: impl Fn(&DraftId) -> bool,
) -> Vec<(DraftId, Vec<Event>)> {
    validate(replica, bag, chooses, DraftValidator::remainder)
}

fn validate<'a, T>(
    replica: &'a Replica,
    bag: &'a Bag,
    chooses: impl Fn(&DraftId) -> bool,
    examine: impl Fn(&mut DraftValidator<'a>, &Draft) -> T,
) -> Vec<(DraftId, T)> {
    let drafts = &replica.drafts.pending;
    if !drafts.keys().any(&chooses) {
        return Vec::new();
    }
    let certain = drafts.values().filter(|draft| !draft.is_uncertain());
    let events = certain.flat_map(|draft| &draft.events);
    let parts = events.filter_map(op_of).flat_map(TreeOp::parts);
    let made = parts.filter_map(|part| match &*part {
        TreeOp::Create { node, .. } => Some(node.id()),
        _ => None,
    });
    let mut validator = DraftValidator {
        replica,
        bag,
        withdrawn: Withdrawn::of(replica),
        emitted: replica.drafts.valid_emitted(&replica.reducer),
        made: made.collect(),
        feed: None,
        known: VersionVector::new(),
        below: BTreeMap::new(),
        held_back: BTreeSet::new(),
    };
    let mut results = Vec::new();
    for (id, draft) in drafts {
        validator.learn(*id, draft);
        if chooses(id) {
            results.push((*id, examine(&mut validator, draft)));
        }
    }
    results
}

/// Drops drafts whose events turned out to be valid, because other replicas had them. Also drops other authors'
/// drafts that later writes have superseded completely, usually the author's own copy. `keeps_others` is set while
/// those drafts are still needed to recognise copies.
pub(crate) fn drop_overtaken(replica: &mut Replica, bag: &Bag, keeps_others: bool) {
    let reducer = &replica.reducer;
    replica.drafts.pending.retain(|(feed, seq), draft| {
        let mut stored = reducer.events_of(feed, seq - 1);
        // A draft that was read after a gap in the log may have another event id. So timestamps and contents are
        // compared.
        let counts = |own: Stored<'_>| {
            let mut events = draft.events.iter();
            let is_same = |event: &Event| {
                (event.stamp, &event.payload) == (own.event.stamp, &own.event.payload)
            };
            own.verdict == Verdict::Counts && events.next().is_some_and(is_same)
        };
        !stored.next().is_some_and(counts)
    });
    let key = replica.key();
    let drafts = &replica.drafts.pending;
    let is_of_other =
        |id: &DraftId| id.0.author != key && drafts.get(id).is_some_and(|own| !own.is_returned());
    if keeps_others {
        return;
    }
    for (id, remainder) in find_remainders(replica, bag, is_of_other) {
        if remainder.is_empty() {
            replica.drafts.pending.remove(&id);
        }
    }
}

/// Returns the share of a counter that an add writes. `None`: the event is not an add.
pub(super) fn added_to(event: &Event) -> Option<NodeId> {
    let op = op_of(event)?;
    let (label, _) = Reducer::as_share(op.node())?;
    (label.policy().is_none() && !label.is_start()).then(|| op.node().id())
}

fn is_moved_add(op: &TreeOp) -> bool {
    Reducer::as_share(op.node()).is_some_and(|(label, _)| MovedAdds::has_made(&label))
}
