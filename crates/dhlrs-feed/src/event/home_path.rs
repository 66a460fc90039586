//! Creation paths, called home paths in the code. The path at which a bag node was created determines the node's id.

use core::fmt;

use dhlrs_bag::{Label, NodeId};
use dhlrs_path::DEPTH_MAX;
use serde::ser::SerializeSeq;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use triomphe::Arc;

use crate::HomePathError;
use crate::keyed_hash::Context;

static LABELLED: Context = Context::new("dhlrs 1 labelled node id");
static ANONYMOUS: Context = Context::new("dhlrs 1 anonymous node id");

/// A bag node of a replicated store, identified by the steps from the tree's root to its original position.
///
/// The id is derived from the steps, so replicas that create a path concurrently create one bag node. A move or a
/// rename changes where the bag node appears, never its creation path. Cloning copies only a pointer. A creation path
/// has at most [`DEPTH_MAX`] steps.
#[derive(Clone)]
pub struct HomePath(Arc<Node>);

struct Node {
    // Invariant: derived from the parent's id and the step; only the root's id is fixed.
    id: NodeId,
    home: Option<(HomePath, HomeStep)>,
}

/// One step of a [`HomePath`].
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum HomeStep {
    /// A child that is identified by its label in the parent bag.
    Labelled {
        /// The label.
        label: Label,
        /// 0 for the first bag node created under this label. Higher if earlier bag nodes with the label were moved or
        /// renamed.
        incarnation: u32,
    },
    /// A child that is not tied to a label, identified by random bytes that are unique across replicas.
    Anonymous([u8; 16]),
}

impl HomePath {
    /// The tree's root.
    #[must_use]
    pub fn root() -> Self {
        Self(Arc::new(Node {
            id: NodeId::ROOT,
            home: None,
        }))
    }

    /// Returns the creation path of the child with the given label and incarnation.
    ///
    /// # Errors
    ///
    /// When the path would have more than [`DEPTH_MAX`] steps.
    pub fn child(&self, label: Label, incarnation: u32) -> Result<Self, HomePathError> {
        self.step_down(HomeStep::Labelled { label, incarnation })
    }

    /// Returns the id of the first child under this label, without building its creation path.
    #[must_use]
    pub fn child_id(&self, label: &Label) -> NodeId {
        labelled_id(self.id(), label, 0)
    }

    /// Returns the creation path of a child that is identified by random bytes instead of a label.
    ///
    /// # Errors
    ///
    /// When the path would have more than [`DEPTH_MAX`] steps.
    pub fn anonymous_child(&self, random: [u8; 16]) -> Result<Self, HomePathError> {
        self.step_down(HomeStep::Anonymous(random))
    }

    /// Returns this creation path extended by `step`.
    ///
    /// # Errors
    ///
    /// When the path would have more than [`DEPTH_MAX`] steps.
    pub fn step_down(&self, step: HomeStep) -> Result<Self, HomePathError> {
        if self.depth() >= DEPTH_MAX {
            return Err(HomePathError::too_deep());
        }
        Ok(Self(Arc::new(Node {
            id: derive(self.id(), &step),
            home: Some((self.clone(), step)),
        })))
    }

    /// The id of the bag node.
    #[must_use]
    #[inline]
    pub fn id(&self) -> NodeId {
        self.0.id
    }

    /// Whether this is the tree's root.
    #[must_use]
    #[inline]
    pub fn is_root(&self) -> bool {
        self.0.home.is_none()
    }

    /// The number of steps from the tree's root. O(depth).
    #[must_use]
    pub fn depth(&self) -> usize {
        std::iter::successors(self.home(), |(parent, _)| parent.home()).count()
    }

    /// Returns the parent's creation path and the last step, or `None` for the tree's root.
    #[must_use]
    #[inline]
    pub fn home(&self) -> Option<(&Self, &HomeStep)> {
        self.0.home.as_ref().map(|(parent, step)| (parent, step))
    }

    /// Returns an equal path that reuses the allocation of `parent`, to save memory. If `parent` is not this path's
    /// parent, returns the path unchanged.
    #[must_use]
    pub fn sharing(&self, parent: &Self) -> Self {
        match &self.0.home {
            Some((present_parent, step)) if present_parent == parent => Self(Arc::new(Node {
                id: self.0.id,
                home: Some((parent.clone(), step.clone())),
            })),
            _ => self.clone(),
        }
    }

    /// The steps from the tree's root. O(depth).
    #[must_use]
    pub fn steps(&self) -> Vec<&HomeStep> {
        let mut steps = Vec::with_capacity(self.depth());
        let mut at = self;
        while let Some((parent, step)) = at.home() {
            steps.push(step);
            at = parent;
        }
        steps.reverse();
        steps
    }

    /// Whether the first steps have these labels, regardless of their incarnations.
    #[must_use]
    pub fn begins_with(&self, labels: &[Label]) -> bool {
        if labels.is_empty() {
            return true;
        }
        let steps = self.steps();
        labels.len() <= steps.len()
            && steps.iter().zip(labels).all(|(step, label)| {
                matches!(step, HomeStep::Labelled { label: step_label, .. } if step_label == label)
            })
    }
}

// Labelled and anonymous steps use different hash contexts. Parent and incarnation have a fixed width, so different
// steps never hash equal bytes.
fn derive(parent: NodeId, step: &HomeStep) -> NodeId {
    match step {
        HomeStep::Labelled { label, incarnation } => labelled_id(parent, label, *incarnation),
        HomeStep::Anonymous(random) => id_of(ANONYMOUS.hash(parent.as_bytes(), random)),
    }
}

fn labelled_id(parent: NodeId, label: &Label, incarnation: u32) -> NodeId {
    let mut head = [0; 20];
    let (front, back) = head.split_at_mut(16);
    front.copy_from_slice(parent.as_bytes());
    back.copy_from_slice(&incarnation.to_le_bytes());
    id_of(LABELLED.hash(&head, label.as_bytes()))
}

fn id_of(hash: blake3::Hash) -> NodeId {
    let mut id = [0; 16];
    id.iter_mut()
        .zip(hash.as_bytes())
        .for_each(|(to, from)| *to = *from);
    NodeId::from_bytes(id)
}

impl PartialEq for HomePath {
    fn eq(&self, other: &Self) -> bool {
        self.id() == other.id()
    }
}

impl Eq for HomePath {}

impl fmt::Debug for HomePath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("/")?;
        for step in self.steps() {
            match step {
                HomeStep::Labelled {
                    label,
                    incarnation: 0,
                } => write!(f, "{}/", &**label)?,
                HomeStep::Labelled { label, incarnation } => {
                    write!(f, "{}^{incarnation}/", &**label)?;
                }
                HomeStep::Anonymous(random) => {
                    write!(f, "{:08x}/", u128::from_be_bytes(*random) >> 96)?;
                }
            }
        }
        Ok(())
    }
}

impl Serialize for HomePath {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        // The recursion is bounded, because a `HomePath` has at most `DEPTH_MAX` steps.
        fn put<S: SerializeSeq>(path: &HomePath, steps: &mut S) -> Result<(), S::Error> {
            let Some((parent, step)) = path.home() else {
                return Ok(());
            };
            put(parent, steps)?;
            steps.serialize_element(step)
        }
        let mut steps = serializer.serialize_seq(Some(self.depth()))?;
        put(self, &mut steps)?;
        steps.end()
    }
}

impl<'de> Deserialize<'de> for HomePath {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let steps: Vec<HomeStep> = dhlrs_codec::bounded_vec::<_, _, DEPTH_MAX>(deserializer)?;
        steps
            .into_iter()
            .try_fold(Self::root(), |at, step| at.step_down(step))
            .map_err(serde::de::Error::custom)
    }
}
