//! The target of a subscription.

use dhlrs_bag::marks::NumberedPattern;
use dhlrs_bag::{BagNode, NodeId, Tree};
use dhlrs_path::{Path, Pattern};

use crate::error::{SubscribeError, SubscribeErrorKind};
use crate::kinds::Kinds;

/// The id of a bag node and its current position. The subscriber looks both up in the tree once, so that this crate
/// needs no tree.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    /// The node.
    pub id: NodeId,
    /// The node's ancestors, from the parent up to the root. Empty for the root.
    pub ancestors: Vec<NodeId>,
}

impl Place {
    /// The root of a tree.
    pub const ROOT: Self = Self {
        id: NodeId::ROOT,
        ancestors: Vec::new(),
    };

    /// Returns the id and the ancestors of `node`. O(depth).
    pub fn of(node: &BagNode<'_>) -> Self {
        Self {
            id: node.id(),
            ancestors: node.ancestors().map(|bag| bag.id()).collect(),
        }
    }
}

/// The bag nodes that a subscriber listens to.
///
/// Every target also receives changes to its ancestors: when an enclosing bag is removed, moved, renamed or set to a
/// branch, the subscriber gets that event once.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Target {
    /// All matching paths in the tree, and their descendants. With wildcards and chosen [kinds](Subscription::kinds), only
    /// the matching paths. With a query, the specified attributes at those paths.
    Pattern(Pattern),
    /// Only this node. The subscription follows it when it moves.
    Node(Place),
    /// The descendants of this bag, at any depth. Events propagate upwards, so the subscriber of a nested bag can stop
    /// an event before it reaches this bag. The subscription follows the bag when it moves.
    Bag(Place),
    /// This node and all its descendants. As with a pattern, other subscribers cannot stop the event. The subscription
    /// follows the node when it moves.
    Branch(Place),
}

impl From<Pattern> for Target {
    fn from(pattern: Pattern) -> Self {
        Self::Pattern(pattern)
    }
}

/// The target of a subscriber, and the changes that it wants.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subscription {
    pub(crate) target: Target,
    pub(crate) kinds: Kinds,
    pub(crate) tree: bool,
}

impl Subscription {
    /// Subscribes to every kind of change, without a snapshot of the tree.
    pub fn to(target: impl Into<Target>) -> Self {
        Self {
            target: target.into(),
            kinds: Kinds::ALL,
            tree: false,
        }
    }

    /// Restricts the subscription to these kinds of change.
    #[must_use]
    pub fn kinds(self, kinds: impl Into<Kinds>) -> Self {
        Self {
            kinds: kinds.into(),
            ..self
        }
    }

    /// Checks the numbers of a pattern against the lists of a tree.
    ///
    /// # Errors
    ///
    /// Returns `Position` if a number is a position in a list. Changes are matched by label, so none would match.
    pub fn check_numbers(&self, tree: &Tree) -> Result<(), SubscribeError> {
        if let Target::Pattern(pattern) = &self.target
            && let Some(numbered) = NumberedPattern::new(pattern)
            && numbered.list_near(tree, &Path::ROOT).is_some()
        {
            return Err(SubscribeError::new(SubscribeErrorKind::Position));
        }
        Ok(())
    }

    /// Requests the tree of the revision with each event.
    #[must_use]
    pub fn with_tree(self) -> Self {
        Self { tree: true, ..self }
    }
}

impl<T: Into<Target>> From<T> for Subscription {
    fn from(target: T) -> Self {
        Self::to(target)
    }
}
