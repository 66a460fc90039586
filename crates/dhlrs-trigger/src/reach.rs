//! Whether and how a change reaches one subscriber. `index` applies these rules to many subscribers at once.

use std::borrow::Cow;

use dhlrs_bag::{Change, ChangeKind, Changes, NodeId};
use dhlrs_path::{Path, Pattern};

use crate::inside::{Inside, NotKept, Told, tell};
use crate::kinds::Kinds;
use crate::target::{Place, Target};

/// Whether a change also affects all descendants of its node. This is true of a removal, a move, a rename, and a change
/// whose old or new content is a branch. It is not true of an autocreated bag.
pub fn touches_below(change: &Change) -> bool {
    match change.kind {
        ChangeKind::Remove | ChangeKind::Move | ChangeKind::Rename | ChangeKind::Replace => true,
        ChangeKind::Sort | ChangeKind::Conflict | ChangeKind::Attributes => false,
        ChangeKind::Insert | ChangeKind::Resolve => {
            !change.autocreated && (change.old.is_branch() || change.new.is_branch())
        }
        // Replacing a branch with a branch would be a `Replace`, so this change concerns the resolver.
        ChangeKind::Value | ChangeKind::ValueAndAttributes => {
            !change.autocreated && change.old.is_branch() != change.new.is_branch()
        }
    }
}

/// Returns whether a change concerns a bag node that matches the pattern, judging only by the change's paths. Bag nodes
/// that are inserted or removed with a branch are included. The pattern's attribute query is ignored.
pub fn touches(pattern: &Pattern, change: &Change) -> bool {
    let below = touches_below(change);
    paths(change)
        .any(|path| pattern.matches_path(path) || below && pattern.intersects_subtree(path))
}

/// Whether a change affects the children of the changed node. Such a change also concerns bag subscriptions on that
/// node.
pub(crate) fn is_inside(change: &Change) -> bool {
    matches!(change.kind, ChangeKind::Sort | ChangeKind::Replace)
}

/// Whether the pattern has no query, or the change affects the attributes in its query. Adding or removing a node
/// affects all its attributes.
pub(crate) fn touches_attributes(pattern: &Pattern, change: &Change) -> bool {
    let Some(query) = pattern.query() else {
        return true;
    };
    match change.kind {
        ChangeKind::Remove | ChangeKind::Move | ChangeKind::Rename | ChangeKind::Replace => true,
        ChangeKind::Value | ChangeKind::Sort | ChangeKind::Resolve | ChangeKind::Conflict => false,
        ChangeKind::Insert | ChangeKind::Attributes | ChangeKind::ValueAndAttributes => change
            .attributes
            .iter()
            .any(|attribute| query.includes(&attribute.name)),
    }
}

/// Returns the changed node's current path, and its old path if it was moved or renamed.
pub(crate) fn paths(change: &Change) -> impl Iterator<Item = &Path<'static>> {
    std::iter::once(&change.path).chain(&change.old_path)
}

/// Returns the changed node's current and former ancestors. The result may contain duplicates.
pub(crate) fn bags(change: &Change) -> impl Iterator<Item = &NodeId> {
    change.ancestors.iter().chain(&change.old_ancestors)
}

/// A filter that selects changes by target and kind. If the target is a node, the selector follows the node across
/// moves.
///
/// A selector examines changes one at a time and in order, as a reader of a [`Window`] does.
///
/// [`Window`]: crate::Window
#[derive(Debug, Clone)]
pub struct Selector {
    target: Target,
    kinds: Kinds,
    /// The pattern of the target's matches and their descendants. `None`: the target alone decides.
    subtrees: Option<Pattern>,
}

impl Selector {
    /// Creates a selector for these kinds of change at `target`.
    pub fn new(target: impl Into<Target>, kinds: Kinds) -> Self {
        Self {
            target: target.into(),
            kinds,
            subtrees: None,
        }
    }

    /// Also selects the changes inside the matches of a pattern, unchanged. A pattern with wildcards and chosen kinds
    /// stays exact, so that the inserts of `orders.*` are new orders.
    #[must_use]
    pub fn with_descendants(mut self) -> Self {
        if let Target::Pattern(pattern) = &self.target
            && pattern.query().is_none()
            && (self.kinds == Kinds::ALL || pattern.as_path().is_some())
        {
            let steps = Vec::from_iter(pattern.step_texts().chain(["**"]));
            let subtrees = Pattern::parse(&steps.join(".")).ok();
            self.subtrees = subtrees.filter(|subtrees| subtrees != pattern);
        }
        self
    }

    /// Returns a target that every selected change reaches, for an index of subscribers.
    pub fn scope(&self) -> Target {
        match &self.target {
            Target::Pattern(pattern) => self
                .subtrees
                .as_ref()
                .unwrap_or(pattern)
                .without_query()
                .into(),
            followed => followed.clone(),
        }
    }

    /// Adds the changes that the subscriber receives for the change at index `at`. A pattern's subscriber receives the
    /// change itself if the changed node matches. The subscriber also receives a change for each matching bag node that
    /// was added, removed or moved with an enclosing branch. The caller must pass every change once, in order. `inside`
    /// holds the revision's branch contents, and is `None` if they were dropped.
    ///
    /// # Errors
    ///
    /// Fails if `inside` is needed but is `None`. Also fails if a branch is too large to report node by node, and the
    /// subscription excludes this kind of change. On error, nothing is added.
    pub fn tell<'c>(
        &mut self,
        changes: &'c Changes,
        at: usize,
        inside: Option<&Inside>,
        told: &mut Told<'c>,
    ) -> Result<(), NotKept> {
        let Some(change) = changes.list.get(at) else {
            return Ok(());
        };
        let Target::Pattern(pattern) = &self.target else {
            if self.selects(change, changes.transaction) {
                told.changes.push(Cow::Borrowed(change));
            }
            return Ok(());
        };
        let wants = |change: &Change| self.wants(change, changes.transaction);
        let first = told.changes.len();
        tell(pattern, change, at, inside, wants, told)?;
        let is_told = |own: &Cow<'_, Change>| matches!(own, Cow::Borrowed(_));
        if let Some(subtrees) = &self.subtrees
            && paths(change).any(|path| subtrees.matches_path(path) && !pattern.matches_path(path))
            && wants(change)
            && !told.changes[first..].iter().any(is_told)
        {
            told.changes.insert(first, Cow::Borrowed(change));
        }
        Ok(())
    }

    /// Returns whether a change that reaches the target has a selected kind, and matches the target's attribute query,
    /// if any.
    pub(crate) fn wants(&self, change: &Change, in_transaction: bool) -> bool {
        let touches = match &self.target {
            Target::Pattern(pattern) => touches_attributes(pattern, change),
            _ => true,
        };
        touches && self.kinds.wants(change.kind, in_transaction)
    }

    /// Whether the change is selected. The caller must pass every change once, in order.
    pub fn selects(&mut self, change: &Change, in_transaction: bool) -> bool {
        let reached = self.reaches(change);
        self.follow(change);
        reached && self.kinds.wants(change.kind, in_transaction)
    }

    /// Whether the change may be selected. This check does not track the position of the subscribed node.
    pub(crate) fn may_select(&self, change: &Change, in_transaction: bool) -> bool {
        let reached = match &self.target {
            // Each matching node in a branch is reported as a separate change, with its own kind.
            Target::Pattern(pattern) if touches_below(change) => {
                let pattern = self.subtrees.as_ref().unwrap_or(pattern).without_query();
                return paths(change).any(|path| pattern.intersects_subtree(path));
            }
            Target::Pattern(_) => self.reaches(change),
            Target::Node(_) | Target::Bag(_) | Target::Branch(_) => true,
        };
        reached && self.kinds.wants(change.kind, in_transaction)
    }

    /// Returns the path of the branch that contains all matches of the pattern; `None` if the target is a node.
    pub(crate) fn branch(&self) -> Option<Path<'_>> {
        match &self.target {
            Target::Pattern(pattern) => Some(pattern.literal_prefix()),
            Target::Node(_) | Target::Bag(_) | Target::Branch(_) => None,
        }
    }

    /// Returns the node that the selector follows; `None` if the target is a pattern.
    pub fn follows(&self) -> Option<NodeId> {
        match &self.target {
            Target::Pattern(_) => None,
            Target::Node(place) | Target::Bag(place) | Target::Branch(place) => Some(place.id),
        }
    }

    /// Sets the tracked position of the followed node. Use this method with
    /// [`Window::place_at`](crate::Window::place_at) for a reader that starts at an old revision or has fallen behind
    /// the replay window.
    pub fn resume_at(&mut self, place: Place) {
        if let Target::Node(own) | Target::Bag(own) | Target::Branch(own) = &mut self.target {
            *own = place;
        }
    }

    fn reaches(&self, change: &Change) -> bool {
        let below = touches_below(change);
        match &self.target {
            Target::Pattern(pattern) => {
                touches_attributes(pattern, change)
                    && touches(self.subtrees.as_ref().unwrap_or(pattern), change)
            }
            Target::Node(place) => {
                place.id == change.id || below && place.ancestors.contains(&change.id)
            }
            Target::Bag(place) => {
                bags(change).any(|bag| *bag == place.id)
                    || place.id == change.id && (below || is_inside(change))
                    || below && place.ancestors.contains(&change.id)
            }
            Target::Branch(place) => {
                place.id == change.id
                    || bags(change).any(|bag| *bag == place.id)
                    || below && place.ancestors.contains(&change.id)
            }
        }
    }

    fn follow(&mut self, change: &Change) {
        let (Target::Node(place) | Target::Bag(place) | Target::Branch(place)) = &mut self.target
        else {
            return;
        };
        if changes_places(change)
            && let Some(ancestors) = ancestors_after(place.id, &place.ancestors, change)
        {
            place.ancestors = ancestors;
        }
        if let Some(successor) = change.successor().filter(|_| change.id == place.id) {
            place.id = successor;
        }
    }
}

/// Whether a change can alter the ancestors of any node.
pub(crate) fn changes_places(change: &Change) -> bool {
    match change.kind {
        ChangeKind::Insert | ChangeKind::Remove | ChangeKind::Move | ChangeKind::Replace => true,
        ChangeKind::Value | ChangeKind::ValueAndAttributes => loses_children(change),
        _ => false,
    }
}

pub(crate) fn loses_children(change: &Change) -> bool {
    change.kind == ChangeKind::Replace || change.old.is_branch() && !change.new.is_branch()
}

/// Returns the ancestors of a node after a change, if the change altered the ancestors. A removed node has no
/// ancestors.
pub(crate) fn ancestors_after(
    id: NodeId,
    ancestors: &[NodeId],
    change: &Change,
) -> Option<Vec<NodeId>> {
    let itself = id == change.id;
    let inside = ancestors.iter().position(|ancestor| *ancestor == change.id);
    match change.kind {
        ChangeKind::Insert => itself.then(|| change.ancestors.clone()),
        ChangeKind::Remove => (itself || inside.is_some()).then(Vec::new),
        ChangeKind::Move if itself => Some(change.ancestors.clone()),
        ChangeKind::Move => {
            let kept = ancestors.get(..=inside?)?;
            Some([kept, &change.ancestors].concat())
        }
        _ => (inside.is_some() && loses_children(change)).then(Vec::new),
    }
}

/// Returns the ancestors of a node before a change, if the change altered them. A node created by the change had no
/// ancestors. Nodes removed together with a bag are not handled here.
pub(crate) fn ancestors_before(
    id: NodeId,
    ancestors: &[NodeId],
    change: &Change,
) -> Option<Vec<NodeId>> {
    match change.kind {
        ChangeKind::Insert => (id == change.id).then(Vec::new),
        ChangeKind::Move if change.old_ancestors.is_empty() => None,
        ChangeKind::Move if id == change.id => Some(change.old_ancestors.clone()),
        ChangeKind::Move => {
            let inside = ancestors.iter().position(|bag| *bag == change.id)?;
            let kept = ancestors.get(..=inside)?;
            Some([kept, &change.old_ancestors].concat())
        }
        _ => None,
    }
}
