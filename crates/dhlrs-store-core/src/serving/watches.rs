//! Watches: cursors into the replay window of recent changes, with flow-control credit.
//!
//! The index of patterns finds the watches that a new change concerns, so the cost of a change depends only on its matches. A
//! watch without flow-control credit falls behind. When it gets credit, it reads the changes from the replay window.
//!
//! Each watch is a stream of its own across all hops, so 1,000 watches behind one link cost 1,000 messages per change. With
//! one event per link, each relay would need its own subscriptions and replay window, and could lose a change.

mod branches;
mod positions;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_bag::{Change, Changes, NodeId, Snapshot, marks};
use dhlrs_path::{Path, Pattern, Step};
use dhlrs_trigger::{
    Cursor, Departed, Inside, Interests, Kinds, Next, NotKept, Place, Selector, Target, Told,
    Window, WindowErrorKind, WindowLimits,
};
use dhlrs_wire::{
    Answer, Delivery, PAGE_BYTES_MAX, Refusal, RefusalKind, Reply, Revision, Selection, Watch,
    WatchedChange, WatchedChanges,
};

use crate::config::Limits;
use crate::durable::watches::{SavedWatches, WatchesImage};
use crate::port::{Output, Outputs};
use crate::request::RequestId;
use crate::serving::derivations::Derivations;
use crate::serving::derived_values::derived_now;
use crate::serving::replaced::Replaced;
use crate::serving::watches::branches::Branches;
use crate::serving::watches::positions::NumberedWatches;
use crate::state::State;
use crate::state::head::Head;

/// The maximum number of watches per store. `dhlrs serve` adds its limit of event streams to this number.
pub const WATCHES_MAX: usize = 10_000;
/// The trees that are kept for watches of paths inside branches may pin 1/N of [`Limits::snapshot_bytes_max`].
const BRANCHES_SHARE: u64 = 4;

#[derive(Debug)]
pub struct Watches {
    window: Window,
    limits: WindowLimits,
    branches: Branches,
    branch_bytes_max: u64,
    interests: Interests,
    numbered: NumberedWatches,
    seed: u64,
    /// The maximum number of watches.
    pub len_max: usize,
    by_id: BTreeMap<RequestId, Watching>,
}

#[derive(Debug)]
struct Watching {
    cursor: Cursor,
    selector: Selector,
    /// Finds the changes that may have inserted or removed nodes that match a pattern. `None`: the watch is for a path or a
    /// node.
    finder: Option<Selector>,
    /// The remaining flow-control credit. A revision is always sent whole, so a large revision can make the credit
    /// negative.
    credit: i64,
    /// Whether the replay window may have changes that the watch was not notified of.
    behind: bool,
    /// Changes to send before the changes in the replay window, if any.
    first: Option<Changes>,
}

impl Watches {
    pub fn new(limits: &Limits, seed: u64) -> Self {
        let branch_bytes_max = limits.snapshot_bytes_max / BRANCHES_SHARE;
        let limits = WindowLimits {
            changes_max: limits.window_changes_max,
            bytes_max: limits.window_bytes_max,
        };
        Self {
            window: Window::new(1, limits),
            limits,
            branches: Branches::default(),
            branch_bytes_max,
            interests: Interests::with_seed(seed),
            numbered: NumberedWatches::default(),
            seed,
            len_max: WATCHES_MAX,
            by_id: BTreeMap::new(),
        }
    }

    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Whether the watch exists, and was sent all its published changes.
    pub fn is_current(&self, id: RequestId) -> bool {
        self.by_id.get(&id).is_some_and(|watching| !watching.behind)
    }

    /// Returns the oldest revision that a watch can begin at.
    pub fn oldest(&self) -> u64 {
        self.window.oldest()
    }

    /// Returns the published changes after a revision. `None`: some of the changes are no longer kept.
    pub fn after(&self, revision: u64) -> Option<impl Iterator<Item = &Changes>> {
        self.window.after(revision)
    }

    /// Estimates the memory of the replay window, and of the trees that it keeps.
    pub fn memory_bytes(&self, replaced: &Replaced) -> u64 {
        self.window.memory_bytes() as u64 + self.branches.pinned_bytes(replaced)
    }

    /// Drops the oldest changes and trees until they use at most `bytes`. Each of the two may keep half.
    pub fn shrink_to(&mut self, bytes: u64, replaced: &Replaced) {
        if self.memory_bytes(replaced) <= bytes {
            return;
        }
        let for_changes = bytes - self.branches.pinned_bytes(replaced).min(bytes / 2);
        self.window
            .shrink_to(for_changes.try_into().unwrap_or(usize::MAX));
        self.branches.forget_before(self.window.oldest());
        self.branches
            .shrink_to(bytes - self.window.memory_bytes() as u64, replaced);
    }

    /// Begins the history after this revision. Watches cannot start at an earlier revision.
    pub fn begin_history(&mut self, revision: u64) {
        self.branches = Branches::default();
        self.window = Window::new(revision + 1, self.limits);
    }

    /// Takes a snapshot of the replay window for a checkpoint.
    pub fn image(&self) -> WatchesImage {
        WatchesImage {
            window: self.window.image(),
            packed: self.branches.packed().cloned().collect(),
            branches: self.branches.unpacked().collect(),
            branch_bytes_max: self.branch_bytes_max,
        }
    }

    /// Continues the history of a checkpoint.
    pub fn restore(&mut self, saved: SavedWatches) {
        self.window = Window::restore(saved.window, self.limits);
        self.branches = Branches::restore(saved.branches);
        self.branches.forget_before(self.window.oldest());
    }

    /// Adds a revision of the log to the replay window. The revision was published before, so no watch is notified of
    /// it.
    pub fn refill(
        &mut self,
        changes: Arc<Changes>,
        departed: Departed,
        inside: Inside,
        replaced: (Replaced, Replaced),
    ) {
        let revision = changes.meta.revision;
        // Revision numbers in a log increase, so the replay window accepts each revision.
        let _ = self.window.push_with(changes, departed);
        self.keep(revision, inside, replaced);
    }

    fn keep(&mut self, revision: u64, inside: Inside, replaced: (Replaced, Replaced)) {
        self.branches.forget_before(self.window.oldest());
        let bytes_max = self.branch_bytes_max;
        self.branches.keep(revision, inside, replaced, bytes_max);
    }

    pub fn end(&mut self, id: RequestId) {
        self.numbered.remove(id);
        if self.by_id.remove(&id).is_some() {
            self.interests.remove(id.0);
        }
    }

    /// Ends all watches with this refusal.
    pub fn end_all(&mut self, refusal: &Refusal, out: &mut Outputs) {
        for id in std::mem::take(&mut self.by_id).into_keys() {
            self.numbered.remove(id);
            self.interests.remove(id.0);
            let delivery = Delivery::Ended(Box::new(refusal.clone()));
            out.push(Output::Deliver { id, delivery });
        }
    }

    /// Notifies watches of a revision that has just been published.
    pub fn take(
        &mut self,
        head: &Head,
        changes: Arc<Changes>,
        departed: Departed,
        inside: Inside,
        replaced: (Replaced, Replaced),
        out: &mut Outputs,
    ) {
        let concerned = self.interests.matching(&changes);
        if self.window.push_with(changes.clone(), departed).is_err() {
            return;
        }
        let outdated = self.numbered.outdated(&changes, &concerned, &head.bag);
        for interest in concerned {
            let id = RequestId(interest.key);
            let Some(watching) = self.by_id.get_mut(&id) else {
                continue;
            };
            if watching.behind {
                continue;
            }
            // A change may move the node that the watch follows. If the watch has to read the change again later, its
            // selector must be in the state before the move.
            let mut selector = watching.selector.clone();
            let told = match watching.finder {
                Some(_) => told(&mut selector, &changes, &interest.matching, Some(&inside)),
                None => Ok(selected(&mut selector, &changes, &interest.matching)),
            };
            if watching.credit > 0 || told.as_ref().is_ok_and(Vec::is_empty) {
                watching.selector = selector;
                self.window.skip(&mut watching.cursor);
                watching.deliver(id, head, &changes, told, out);
                continue;
            }
            // No revision since the watch's last delivery affected the watch, so it continues at this revision.
            watching.cursor = self.window.begin_at_last();
            watching.behind = true;
        }
        for (id, refusal) in outdated {
            self.end(id);
            let delivery = Delivery::Ended(Box::new(refusal));
            out.push(Output::Deliver { id, delivery });
        }
        self.keep(changes.meta.revision, inside, replaced);
    }

    /// Adds a watch. If the watch is bound to a node, `target` is the current location of the node, and `at` is the
    /// node's location before the first revision that the cursor reads.
    fn begin(
        &mut self,
        id: RequestId,
        target: Target,
        at: Option<Place>,
        watch: &Watch,
        cursor: Cursor,
        first: Option<Changes>,
    ) -> bool {
        let kinds = if watch.kinds.0.is_empty() {
            Kinds::ALL
        } else {
            watch.kinds.0.iter().copied().collect()
        };
        // If a branch that contains a watched path changes, the watch receives that change as a whole.
        let is_pattern = matches!(watch.selection, Selection::Pattern(_));
        let mut selector = Selector::new(target, kinds).with_descendants();
        let found = selector.scope();
        // The index must see every change that moves a followed node. Change kinds are filtered later.
        let interest = self.interests.insert(id.0, found.clone(), Kinds::ALL);
        if interest.is_err() {
            return false;
        }
        let finder = is_pattern.then(|| Selector::new(found, Kinds::ALL));
        if let Some(place) = at {
            selector.resume_at(place);
        }
        let watching = Watching {
            cursor,
            selector,
            finder,
            credit: i64::from(watch.credit),
            behind: true,
            first,
        };
        self.by_id.insert(id, watching);
        true
    }

    /// Sends changes from the replay window as long as the watch has credit.
    fn pump(&mut self, id: RequestId, head: &Head, tree: &Snapshot, out: &mut Outputs) {
        let Some(watching) = self.by_id.get_mut(&id) else {
            return;
        };
        while watching.behind && watching.credit > 0 {
            if let Some(first) = watching.first.take() {
                let wanted = first.list.iter();
                let wanted = wanted.filter(|change| watching.selector.selects(change, false));
                let wanted = wanted.map(Cow::Borrowed).collect();
                watching.deliver(id, head, &first, Ok(wanted), out);
                continue;
            }
            let finder = watching.finder.as_mut().unwrap_or(&mut watching.selector);
            self.window
                .skip_if_quiet(&mut watching.cursor, finder, self.seed);
            match self.window.next(&mut watching.cursor, finder) {
                Next::Delivered { changes, matching } => {
                    let told = match watching.finder {
                        Some(_) => {
                            let inside = self.branches.of(changes.meta.revision);
                            told(
                                &mut watching.selector,
                                &changes,
                                &matching,
                                inside.as_deref(),
                            )
                        }
                        None => Ok(changes_at(&changes, &matching).map(Cow::Borrowed).collect()),
                    };
                    watching.deliver(id, head, &changes, told, out);
                }
                Next::CaughtUp => watching.behind = false,
                Next::Lagged { revisions, oldest } => {
                    // The lost revisions may have moved the node that the watch follows.
                    let (window, cursor) = (&self.window, &watching.cursor);
                    let followed = watching.selector.follows();
                    let place =
                        followed.map(|node| window.place_at(cursor, node, place_in(tree, node)));
                    if let Some(Ok(Some(place))) = place {
                        watching.selector.resume_at(place);
                    }
                    // If only changes of overlays were lost, the watch is not notified.
                    if revisions > 0 {
                        let delivery = lagged(head, revisions, oldest);
                        out.push(Output::Deliver { id, delivery });
                    }
                }
            }
        }
    }
}

fn lagged(head: &Head, revisions: u64, next: u64) -> Delivery {
    Delivery::Lagged {
        revisions,
        next,
        incarnation: head.start_at(next).incarnation,
    }
}

fn changes_at<'c>(changes: &'c Changes, places: &'c [usize]) -> impl Iterator<Item = &'c Change> {
    places.iter().filter_map(|place| changes.list.get(*place))
}

/// Returns the changes for a watch of a path or a node. The change of a branch is reported as a whole.
fn selected<'c>(
    selector: &mut Selector,
    changes: &'c Changes,
    places: &'c [usize],
) -> Vec<Cow<'c, Change>> {
    let all = changes_at(changes, places);
    let selected = all.filter(|change| selector.selects(change, changes.transaction));
    selected.map(Cow::Borrowed).collect()
}

/// Returns the changes for a watch of a pattern. A change of a branch is reported as changes of the matching nodes in
/// it. Fails if the trees before and after the revision are no longer kept.
fn told<'c>(
    selector: &mut Selector,
    changes: &'c Changes,
    places: &'c [usize],
    inside: Option<&Inside>,
) -> Result<Vec<Cow<'c, Change>>, NotKept> {
    let mut told = Told::default();
    for at in places {
        selector.tell(changes, *at, inside, &mut told)?;
    }
    Ok(told.changes)
}

impl Watching {
    /// Sends a complete revision, split into parts that each fit a message. If the changes inside a branch are no
    /// longer known, the revision is lost for this watch.
    fn deliver(
        &mut self,
        id: RequestId,
        head: &Head,
        changes: &Changes,
        told: Result<Vec<Cow<'_, Change>>, NotKept>,
        out: &mut Outputs,
    ) {
        let Ok(told) = told else {
            let delivery = lagged(head, 1, changes.meta.revision + 1);
            return out.push(Output::Deliver { id, delivery });
        };
        let spent = i64::try_from(told.len()).unwrap_or(i64::MAX);
        self.credit = self.credit.saturating_sub(spent);
        let mut pieces: Vec<Vec<WatchedChange>> = Vec::new();
        let mut bytes = PAGE_BYTES_MAX;
        for change in told.iter().map(|change| WatchedChange::from(&**change)) {
            let own = watched_bytes(&change);
            bytes += own;
            match pieces.last_mut() {
                Some(piece) if bytes <= PAGE_BYTES_MAX => piece.push(change),
                _ => {
                    pieces.push(vec![change]);
                    bytes = own;
                }
            }
        }
        let last = pieces.len().saturating_sub(1);
        for (place, changes_of_piece) in pieces.into_iter().enumerate() {
            let delivery = Delivery::Changes(WatchedChanges {
                revision: head.revision_at(changes.meta.revision),
                meta: changes.meta.clone(),
                transaction: changes.transaction,
                changes: changes_of_piece,
                more: place < last,
            });
            out.push(Output::Deliver { id, delivery });
        }
    }
}

fn watched_bytes(change: &WatchedChange) -> usize {
    let shown = |shown: &dhlrs_bag::Shown| match shown {
        dhlrs_bag::Shown::Scalar(value) => value.encoded_bytes(),
        _ => 8,
    };
    let value = |value: &Option<dhlrs_bag::Value>| {
        value.as_ref().map_or(1, dhlrs_bag::Value::encoded_bytes)
    };
    let attributes = change
        .attributes
        .iter()
        .map(|attribute| attribute.name.len() + value(&attribute.old) + value(&attribute.new) + 8);
    let old_path = change
        .old_path
        .as_ref()
        .map_or(0, |path| path.as_str().len());
    64 + change.path.as_str().len()
        + old_path
        + shown(&change.old)
        + shown(&change.new)
        + attributes.sum::<usize>()
}

impl Watches {
    pub fn watch(
        &mut self,
        state: &State,
        derivations: &Derivations,
        id: RequestId,
        watch: &Watch,
        out: &mut Outputs,
    ) {
        let result = self.begin_watch(state, derivations, id, watch);
        let began = result.is_ok();
        out.push(Output::Answer { id, result });
        if began {
            self.tell_watch(state, id, out);
        }
    }

    fn tell_watch(&mut self, state: &State, id: RequestId, out: &mut Outputs) {
        self.pump(id, &state.head, &state.published.tree, out);
    }

    fn begin_watch(
        &mut self,
        state: &State,
        derivations: &Derivations,
        id: RequestId,
        watch: &Watch,
    ) -> Answer {
        if state.is_opening() {
            return Err(state.unavailable());
        }
        if self.len() >= self.len_max {
            let message = format!(
                "limit reached: {} watches of this store are open: close some",
                self.len_max
            );
            return Err(Refusal::new(RefusalKind::Overloaded, message));
        }
        let head = &state.head;
        let oldest = head.start_at(self.oldest());
        // The watcher has the state before its first revision. A number that the current incarnation has not reached is
        // refused below.
        let lost = watch.from.and_then(|from| {
            let before = Revision {
                incarnation: from.incarnation.filter(|own| *own != head.incarnation())?,
                number: from.number.saturating_sub(1),
            };
            (!head.has_revision(before)).then_some(before)
        });
        if let Some(lost) = lost {
            let message = format!(
                "revision {lost} is not in the history of the store, which has gone back to a backup or started \
                 afresh: the oldest revision is {oldest}"
            );
            return Err(Refusal::new(RefusalKind::Compacted { oldest }, message));
        }
        let cursor = match watch.from {
            None => self.window.begin_now(),
            Some(from) => {
                self.window
                    .begin_at(from.number)
                    .map_err(|error| match error.kind() {
                        WindowErrorKind::Compacted { .. } => Refusal::new(
                            RefusalKind::Compacted { oldest },
                            format!(
                                "revision {} is no longer kept: the oldest is {oldest}",
                                from.number
                            ),
                        ),
                        _ => Refusal::new(
                            RefusalKind::Invalid,
                            format!(
                                "revision {} is in the future: the next revision is {}",
                                from.number,
                                state.published.revision + 1
                            ),
                        ),
                    })?
            }
        };
        let from = head.start_at(cursor.revision());
        let (target, at) = self.watch_target(state, watch, &cursor)?;
        if let Target::Pattern(pattern) = &target {
            self.numbered.insert(id, pattern, &state.published.tree)?;
        }
        let node = at.as_ref().map(|place| place.id);
        // The current derived values are labelled with the revision before the requested revision. Thus, if the watch
        // is disconnected after receiving the values, it requests the same revision again.
        let first = watch.from.map(|_| {
            derived_now(
                &state.published.tree,
                derivations,
                cursor.revision().saturating_sub(1),
            )
        });
        let first = first.filter(|first| !first.list.is_empty());
        if !self.begin(id, target, at, watch, cursor, first) {
            self.numbered.remove(id);
            let message = "no more watches can be opened: close some";
            return Err(Refusal::new(RefusalKind::Overloaded, message));
        }
        Ok(Reply::Watching { from, node })
    }

    /// Returns the target of a watch. A path without `#` steps is watched by its labels, so it need not exist. A path
    /// with `#` steps or positions binds to the node that it currently refers to, or to the node of an earlier stream. That node may
    /// be gone; then the watch is notified of changes to the node's former ancestors.
    fn watch_target(
        &self,
        state: &State,
        watch: &Watch,
        cursor: &Cursor,
    ) -> Result<(Target, Option<Place>), Refusal> {
        let path = match &watch.selection {
            Selection::Pattern(pattern) => return Ok((Target::Pattern(pattern.clone()), None)),
            Selection::Path(path) => path,
        };
        let tree = &state.published.tree;
        let is_bound = path.steps().any(|step| !matches!(step, Step::Label(_)));
        if path.query().is_some() {
            let invalid = |message: String| Refusal::new(RefusalKind::Invalid, message);
            if is_bound {
                let message = format!(
                    "{path}: to watch an attribute, write the path with labels only, without # steps"
                );
                return Err(invalid(message));
            }
            let pattern = Pattern::parse(path.as_str());
            let pattern = pattern.map_err(|error| invalid(error.to_string()))?;
            return Ok((Target::Pattern(pattern), None));
        }
        let placed = marks::by_numbers(tree, path);
        let found = tree.node(placed.as_ref().unwrap_or(path));
        let named = match watch.node {
            Some(id) => Some(id),
            None if is_bound || placed.is_some() && found.is_some() => found.map(|node| node.id()),
            None => {
                let pattern = Pattern::subtree_of(path);
                let pattern = pattern.map_err(|error| Refusal::new(RefusalKind::Invalid, error))?;
                return Ok((Target::Pattern(pattern), None));
            }
        };
        let Some(id) = named else {
            return Err(nothing_to_bind_to(path));
        };
        let [id, last] = match tree.node_by_id(id) {
            Some(_) => [id; 2],
            None => self.window.successors(cursor, id),
        };
        let at = self.window.place_at(cursor, id, place_in(tree, id));
        let now = place_in(tree, last);
        let at = at.map_err(|_| {
            let oldest = state.head.start_at(self.window.next_revision());
            let message = format!(
                "{path} was removed, and its former position is no longer known: the oldest revision for this watch \
                 is {oldest}"
            );
            Refusal::new(RefusalKind::Compacted { oldest }, message)
        })?;
        let Some(at) = at else {
            return Err(nothing_to_bind_to(path));
        };
        let nowhere = Place {
            id,
            ancestors: Vec::new(),
        };
        Ok((Target::Branch(now.unwrap_or(nowhere)), Some(at)))
    }

    pub fn credit(&mut self, state: &State, id: RequestId, changes: u32, out: &mut Outputs) {
        if let Some(watching) = self.by_id.get_mut(&id) {
            watching.credit = watching.credit.saturating_add(i64::from(changes));
            self.tell_watch(state, id, out);
        }
    }
}

fn place_in(tree: &Snapshot, id: NodeId) -> Option<Place> {
    tree.node_by_id(id).map(|node| Place::of(&node))
}

fn nothing_to_bind_to(path: &Path<'_>) -> Refusal {
    let message = format!("there is no node {path} to bind the watch to");
    Refusal::new(RefusalKind::Missing, message)
}
