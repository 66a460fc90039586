//! The trigger list of one store: callbacks, and the order in which they are called.
//!
//! A subscriber that panics stays subscribed. Removing it would turn a transient fault into a permanent, silent one.

use std::any::Any;
use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;
use std::mem;
use std::panic::{AssertUnwindSafe, catch_unwind};

use dhlrs_bag::{CAUSE_SUBSCRIBERS_MAX, Change, Changes, Snapshot, SubscriberId};

use crate::error::{SubscribeError, SubscribeErrorKind};
use crate::event::{Event, EventChange, Level};
use crate::index::{Index, Reach, Stage};
use crate::inside::Inside;
use crate::kinds::Kinds;
use crate::reach::{Selector, touches_below};
use crate::reactions::{Callback, EMISSIONS_MAX, Emission, Flow, Ids, Reactions};
use crate::target::{Subscription, Target};

/// The maximum number of subscriptions of one store.
pub const SUBSCRIPTIONS_MAX: usize = 1_000_000;

/// The callbacks of one store.
///
/// The subscribers of a change are called in this order:
///
/// - subscribers of the changed bag node
/// - subscribers of descendants that the change also affects
/// - subscribers of the node's bag (level 0), of the enclosing bag (−1), and so on to the root
/// - subscribers of patterns and branches
///
/// Subscribers of one target are called in the order in which they subscribed. A move also notifies the bags that the
/// bag node has left. Old and new ancestors are notified deepest first. At equal depth, the old ancestor comes first.
///
/// Each subscriber receives the changes of a transaction as one event. Node subscribers are called first, then bag
/// subscribers (deepest first), then pattern subscribers.
pub struct Triggers {
    index: Index,
    subscribers: BTreeMap<u64, Subscriber>,
    tree_readers: BTreeMap<u64, Selector>,
    ids: Ids,
    // Empty between dispatches; kept to reuse the allocation.
    planned: Vec<Call>,
    reaches: Vec<Reach>,
}

/// The maximum number of calls that are searched linearly for a key.
const LOOKED_THROUGH_MAX: usize = 8;
/// The maximum capacity of the buffer of pending callback calls that is retained between dispatches.
const PLANNED_KEPT_MAX: usize = 64;

struct Subscriber {
    callback: Callback,
    wants_tree: bool,
    /// For a pattern, selects the changes to deliver from the candidates that the index found.
    pattern: Option<Selector>,
}

/// The result of a dispatch.
#[derive(Debug, Default)]
pub struct Dispatched {
    /// The edits that the subscribers have requested, in the order of their requests.
    pub emissions: Vec<Emission>,
    /// The failures of subscribers, in order. They affect no other subscriber.
    pub failures: Vec<Failure>,
}

/// A subscriber's failure while it handled one event. The subscriber stays subscribed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub struct Failure {
    /// The subscriber that failed.
    pub subscriber: SubscriberId,
    /// The kind of the failure.
    pub kind: FailureKind,
    /// The revision at which the subscriber failed.
    pub revision: u64,
}

/// How a subscriber failed.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum FailureKind {
    /// The subscriber panicked, with this message. None of its reactions is executed.
    Panicked(Box<str>),
    /// The subscriber reported a failure. None of its reactions is executed.
    Failed(Box<str>),
    /// The subscriber emitted more than [`EMISSIONS_MAX`] edits. None of its reactions is executed.
    TooManyEmissions(usize),
    /// The subscriber emitted edits in answer to an event that its own earlier edits had caused. The edits are dropped.
    Loop {
        /// The subscribers in the causal chain, the earliest first.
        chain: Vec<SubscriberId>,
    },
    /// The subscriber emitted edits, but [`CAUSE_SUBSCRIBERS_MAX`] subscribers were already in the event's causal
    /// chain. The edits are dropped.
    TooDeep {
        /// The subscribers in the causal chain, the earliest first.
        chain: Vec<SubscriberId>,
    },
}

impl Triggers {
    /// Creates an empty set of subscribers. `space` makes the subscriber ids unique across stores: use 8 random bytes,
    /// or any number that no other store has.
    pub fn new(space: u64) -> Self {
        Self {
            index: Index::with_seed(space),
            subscribers: BTreeMap::new(),
            tree_readers: BTreeMap::new(),
            ids: Ids { space, count: 0 },
            planned: Vec::new(),
            reaches: Vec::new(),
        }
    }

    /// Subscribes a callback. The callback must not block.
    ///
    /// # Errors
    ///
    /// Returns `TooMany` if [`SUBSCRIPTIONS_MAX`] would be exceeded.
    pub fn on(
        &mut self,
        subscription: impl Into<Subscription>,
        callback: impl FnMut(&Event<'_>, &mut Reactions) -> Flow + Send + 'static,
    ) -> Result<SubscriberId, SubscribeError> {
        if self.subscribers.len() >= SUBSCRIPTIONS_MAX {
            return Err(SubscribeError::new(SubscribeErrorKind::TooMany));
        }
        let (id, key) = self.ids.next();
        self.insert(key, subscription.into(), Box::new(callback));
        Ok(id)
    }

    fn insert(&mut self, key: u64, subscription: Subscription, callback: Callback) {
        let Subscription {
            target,
            kinds,
            tree,
        } = subscription;
        let selector = Selector::new(target, kinds).with_descendants();
        if tree {
            self.tree_readers.insert(key, selector.clone());
        }
        let target = selector.scope();
        let (kinds, pattern) = match target {
            // The changes reported inside a branch may differ in kind from the change of the branch itself.
            Target::Pattern(_) => (Kinds::ALL, Some(selector)),
            _ => (kinds, None),
        };
        self.index.insert(key, target, kinds);
        self.subscribers.insert(
            key,
            Subscriber {
                callback,
                wants_tree: tree,
                pattern,
            },
        );
    }

    /// Unsubscribes. Returns whether the subscriber existed.
    pub fn off(&mut self, subscriber: SubscriberId) -> bool {
        let Some(key) = self.ids.key(subscriber) else {
            return false;
        };
        self.index.remove(key);
        self.tree_readers.remove(&key);
        self.subscribers.remove(&key).is_some()
    }

    /// Returns the number of subscribers.
    pub fn len(&self) -> usize {
        self.subscribers.len()
    }

    /// Whether there is no subscriber.
    pub fn is_empty(&self) -> bool {
        self.subscribers.is_empty()
    }

    /// Returns whether dispatching these changes may need a snapshot of their revision, because an affected subscriber
    /// requests the tree. This method may be called ahead of the dispatch, so it assumes that all subscriptions on a
    /// node or bag are affected. O(subscribers that request the tree × changes).
    pub fn wants_tree(&self, changes: &Changes) -> bool {
        self.tree_readers.values().any(|reader| {
            changes
                .list
                .iter()
                .any(|change| reader.may_select(change, changes.transaction))
        })
    }

    /// Determines which subscribers the changes reach, without calling them. Every change of a store must be passed in
    /// exactly once and in order, because subscriptions follow nodes that move.
    fn plan(&mut self, changes: &Changes, plan: &mut Vec<Call>) {
        let at_once = if changes.transaction {
            changes.list.len().max(1)
        } else {
            1
        };
        let mut at = 0;
        for list in changes.list.chunks(at_once) {
            let first = plan.len();
            // Maps each subscriber's key to the index of its call. The map is used once there are too many calls for a
            // linear search.
            let mut places = BTreeMap::<u64, usize>::new();
            for change in list {
                self.index
                    .reach(change, changes.transaction, &mut self.reaches);
                for reach in &self.reaches {
                    let calls = plan.get(first..).unwrap_or_default();
                    if calls.len() == LOOKED_THROUGH_MAX && places.is_empty() {
                        places.extend(calls.iter().map(|call| call.key).zip(first..));
                    }
                    let place = match places.is_empty() {
                        true => {
                            let place = calls.iter().position(|call| call.key == reach.key);
                            place.map(|place| first + place)
                        }
                        false => places.get(&reach.key).copied(),
                    };
                    match place.and_then(|place| plan.get_mut(place)) {
                        Some(call) => call.add(at, reach),
                        None => {
                            if !places.is_empty() {
                                places.insert(reach.key, plan.len());
                            }
                            plan.push(Call::new(plan.len(), at, reach));
                        }
                    }
                }
                at += 1;
            }
            if let Some(calls) = plan.get_mut(first..) {
                calls.sort_unstable_by_key(Call::rank);
            }
        }
    }

    /// Notifies every subscriber that the changes reach. `tree` is the tree of their revision; it is needed only if
    /// [`wants_tree`](Self::wants_tree) returns `true`.
    ///
    /// The caller must pass all changes of a store once, in order. A subscription that a subscriber makes during the
    /// dispatch gets only later changes.
    ///
    /// A pattern's subscriber receives a branch as one change. With [`dispatch_inside`](Self::dispatch_inside) it
    /// receives a change for each matching node in the branch.
    pub fn dispatch(&mut self, changes: &Changes, tree: Option<&Snapshot>) -> Dispatched {
        self.tell_all(changes, tree, None)
    }

    /// Like [`dispatch`](Self::dispatch), but also notifies the subscribers of patterns of each matching bag node that
    /// was added, removed or moved with a branch. Each node produces a separate event, except that a transaction
    /// produces a single event.
    pub fn dispatch_inside(
        &mut self,
        changes: &Changes,
        tree: Option<&Snapshot>,
        inside: &Inside,
    ) -> Dispatched {
        self.tell_all(changes, tree, Some(inside))
    }

    fn tell_all(
        &mut self,
        changes: &Changes,
        tree: Option<&Snapshot>,
        inside: Option<&Inside>,
    ) -> Dispatched {
        let mut round = Round {
            changes,
            tree,
            dispatched: Dispatched::default(),
            subscribed: Vec::new(),
        };
        let mut plan = mem::take(&mut self.planned);
        self.plan(changes, &mut plan);
        // For each change whose propagation was stopped, the bag at which a subscriber stopped the propagation.
        let mut stopped = BTreeMap::<usize, Stopped>::new();
        for call in plan.drain(..) {
            let Some(found) = self.subscribers.get_mut(&call.key) else {
                continue;
            };
            let of_one_node = match call.others.is_empty() {
                true => changes.list.get(call.first.at),
                false => None,
            };
            let is_alone = inside.is_none_or(Inside::is_empty);
            let of_one_node = of_one_node.filter(|change| is_alone && !touches_below(change));
            if let Some(selector) = &mut found.pattern {
                if let Some(change) = of_one_node {
                    if selector.wants(change, changes.transaction) {
                        let seen = call.first.seen(&changes.list, &stopped);
                        self.call(call.key, seen.as_slice(), &mut round);
                    }
                    continue;
                }
                let told = call.told(selector, changes, inside);
                let at_once = match changes.transaction {
                    true => told.len().max(1),
                    false => 1,
                };
                for told in told.chunks(at_once) {
                    let seen = told.iter().map(|(change, is_above)| EventChange {
                        change,
                        level: Level::Pattern,
                        is_left: false,
                        is_above: *is_above,
                    });
                    self.call(call.key, &seen.collect::<Vec<_>>(), &mut round);
                }
                continue;
            }
            let (one, many);
            let seen = match call.others.is_empty() {
                true => {
                    one = call.first.seen(&changes.list, &stopped);
                    one.as_slice()
                }
                false => {
                    let seen = call.reaches().map(|own| own.seen(&changes.list, &stopped));
                    many = seen.flatten().collect::<Vec<_>>();
                    &many
                }
            };
            if self.call(call.key, seen, &mut round) == Flow::Stop {
                call.stop(&mut stopped);
            }
        }
        let Round {
            dispatched,
            subscribed,
            ..
        } = round;
        for (id, subscription, callback) in subscribed {
            if let Some(key) = self.ids.key(id) {
                self.insert(key, subscription, callback);
            }
        }
        plan.shrink_to(PLANNED_KEPT_MAX);
        self.planned = plan;
        dispatched
    }

    /// Calls a subscriber with its changes. Does nothing if there are no changes, or if the subscriber has
    /// unsubscribed.
    fn call(&mut self, key: u64, seen: &[EventChange<'_>], round: &mut Round<'_>) -> Flow {
        let (Some(first), Some(found)) = (seen.first(), self.subscribers.get_mut(&key)) else {
            return Flow::Continue;
        };
        let changes = round.changes;
        let id = self.ids.name(key);
        let event = Event {
            meta: &changes.meta,
            first,
            changes: seen,
            is_transaction: changes.transaction,
            subscriber: id,
            tree: round.tree.filter(|_| found.wants_tree),
        };
        let subscriptions = self.index.len() + round.subscribed.len();
        let mut then = Reactions::new(self.ids, subscriptions);
        let flow = catch_unwind(AssertUnwindSafe(|| (found.callback)(&event, &mut then)));
        self.ids = then.ids;
        let (flow, failure) = match flow {
            Err(payload) => {
                let message = panic_message(&*payload).unwrap_or("a panic without a message");
                (Flow::Continue, Some(FailureKind::Panicked(message.into())))
            }
            Ok(flow) => (flow, self.settle(id, then, round)),
        };
        let failure = failure.map(|kind| Failure {
            subscriber: id,
            kind,
            revision: changes.meta.revision,
        });
        round.dispatched.failures.extend(failure);
        flow
    }

    /// Collects a subscriber's reactions, and reports any problem with them.
    fn settle(
        &mut self,
        id: SubscriberId,
        then: Reactions,
        round: &mut Round<'_>,
    ) -> Option<FailureKind> {
        let Round {
            changes,
            dispatched,
            subscribed,
            ..
        } = round;
        let meta = &changes.meta;
        if let Some(why) = then.failure {
            return Some(FailureKind::Failed(why));
        }
        if then.emissions.len() > EMISSIONS_MAX {
            return Some(FailureKind::TooManyEmissions(then.emissions.len()));
        }
        if !then.subscribed.is_empty() {
            subscribed.extend(then.subscribed);
        }
        for subscriber in then.unsubscribed {
            subscribed.retain(|(id, ..)| *id != subscriber);
            self.off(subscriber);
        }
        if then.emissions.is_empty() {
            return None;
        }
        let chain = [meta.cause.as_slice(), &[id]].concat();
        if meta.cause.contains(&id) {
            return Some(FailureKind::Loop { chain });
        }
        if chain.len() > CAUSE_SUBSCRIBERS_MAX {
            return Some(FailureKind::TooDeep { chain });
        }
        dispatched
            .emissions
            .extend(
                then.emissions
                    .into_iter()
                    .map(|(to, edit, reason)| Emission {
                        to,
                        edit,
                        reason,
                        cause: chain.clone(),
                    }),
            );
        None
    }
}

/// The input of one dispatch, and its results so far.
struct Round<'a> {
    changes: &'a Changes,
    tree: Option<&'a Snapshot>,
    dispatched: Dispatched,
    subscribed: Vec<(SubscriberId, Subscription, Callback)>,
}

/// The bag at which a subscriber stopped the propagation of a change.
#[derive(Clone, Copy)]
pub(crate) struct Stopped {
    depth: usize,
    is_left: bool,
}

impl Stopped {
    // At equal depth, a moved node's old ancestor and new ancestor are treated separately.
    fn is_before(self, depth: usize, is_left: bool) -> bool {
        depth < self.depth || (depth == self.depth && is_left == self.is_left)
    }
}

/// A pending call of one subscriber's callback.
struct Call {
    key: u64,
    // The position in the dispatch order at which the first change reached the subscriber.
    order: usize,
    // The earliest stage at which a change reaches the subscriber, and the depth within that stage.
    stage: (u8, Reverse<usize>),
    first: Told,
    others: Vec<Told>,
}

/// The index of a change in the list, and how it reaches a subscriber.
struct Told {
    at: usize,
    reach: Reach,
}

impl Call {
    fn new(order: usize, at: usize, reach: &Reach) -> Self {
        Self {
            key: reach.key,
            order,
            stage: stage(reach),
            first: Told { at, reach: *reach },
            others: Vec::new(),
        }
    }

    fn add(&mut self, at: usize, reach: &Reach) {
        let last = self.others.last().unwrap_or(&self.first);
        if last.at != at {
            self.stage = self.stage.min(stage(reach));
            self.others.push(Told { at, reach: *reach });
        }
    }

    /// The dispatch order: nodes, targets below a node, bags from the deepest to the root, then patterns.
    fn rank(&self) -> (u8, Reverse<usize>, usize, u64) {
        let (stage, depth) = self.stage;
        let order = if stage == 2 { self.order } else { 0 };
        (stage, depth, order, self.key)
    }

    fn reaches(&self) -> impl Iterator<Item = &Told> {
        std::iter::once(&self.first).chain(&self.others)
    }

    /// Returns the changes for a pattern's subscriber. Each flag is true if the changed node is an ancestor of the
    /// paths that the pattern matches.
    fn told<'c>(
        &self,
        selector: &mut Selector,
        changes: &'c Changes,
        inside: Option<&Inside>,
    ) -> Vec<(Cow<'c, Change>, bool)> {
        let mut all = Vec::new();
        let mut told = crate::inside::Told::default();
        for Told { at, reach } in self.reaches() {
            let Some(change) = changes.list.get(*at) else {
                continue;
            };
            // An oversized branch is reported as a single change, even if the subscription excludes that kind of
            // change. Otherwise the subscriber would miss the changes inside the branch.
            let is_told_whole = match inside {
                Some(_) => selector.tell(changes, *at, inside, &mut told).is_err(),
                None => selector.wants(change, changes.transaction),
            };
            if is_told_whole {
                told.changes.push(Cow::Borrowed(change));
            }
            all.extend(told.changes.drain(..).map(|change| {
                let is_above = reach.is_above && matches!(change, Cow::Borrowed(_));
                (change, is_above)
            }));
        }
        all
    }

    fn stop(&self, stopped: &mut BTreeMap<usize, Stopped>) {
        for Told { at, reach } in self.reaches() {
            if let Stage::Bag { depth, is_left, .. } = reach.stage {
                // The deepest bags are called first, so the first stop recorded for a change is the deepest stop.
                stopped.entry(*at).or_insert(Stopped { depth, is_left });
            }
        }
    }
}

fn stage(reach: &Reach) -> (u8, Reverse<usize>) {
    match reach.stage {
        Stage::Node => (u8::from(reach.is_above), Reverse(0)),
        Stage::Bag { depth, .. } => (2, Reverse(depth)),
        Stage::Pattern => (3, Reverse(0)),
    }
}

impl Told {
    fn seen<'a>(
        &self,
        list: &'a [Change],
        stopped: &BTreeMap<usize, Stopped>,
    ) -> Option<EventChange<'a>> {
        let (level, is_left) = match self.reach.stage {
            Stage::Node => (Level::Node, false),
            Stage::Bag {
                level,
                depth,
                is_left,
            } => {
                let stopped = stopped.get(&self.at);
                if stopped.is_some_and(|stopped| stopped.is_before(depth, is_left)) {
                    return None;
                }
                (Level::Bag(level), is_left)
            }
            Stage::Pattern => (Level::Pattern, false),
        };
        Some(EventChange {
            change: list.get(self.at)?,
            level,
            is_left,
            is_above: self.reach.is_above,
        })
    }
}

/// Returns the message of a panic. `None`: its payload is not a string.
#[must_use]
pub fn panic_message(payload: &(dyn Any + Send)) -> Option<&str> {
    let text = payload.downcast_ref::<&str>().copied();
    text.or_else(|| payload.downcast_ref::<String>().map(String::as_str))
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "subscriber {} at revision {}: ",
            self.subscriber, self.revision
        )?;
        let write_chain = |f: &mut fmt::Formatter<'_>, chain: &[SubscriberId]| {
            for (at, id) in chain.iter().enumerate() {
                write!(f, "{}{id}", if at == 0 { ": " } else { " -> " })?;
            }
            Ok(())
        };
        match &self.kind {
            FailureKind::Panicked(message) => write!(f, "panicked: {message}"),
            FailureKind::Failed(why) => write!(f, "failed: {why}"),
            FailureKind::TooManyEmissions(found) => {
                write!(
                    f,
                    "too many edits for one event: {found}, limit {EMISSIONS_MAX}"
                )
            }
            FailureKind::Loop { chain } => {
                f.write_str("loop detected, so its edits are dropped")?;
                write_chain(f, chain)
            }
            FailureKind::TooDeep { chain } => {
                write!(
                    f,
                    "chain of subscribers too long, limit {CAUSE_SUBSCRIBERS_MAX}"
                )?;
                write_chain(f, chain)
            }
        }
    }
}

impl fmt::Debug for Triggers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Triggers")
            .field("subscribers", &self.len())
            .finish_non_exhaustive()
    }
}
