//! Follows a path through a tree, and further through the results of resolvers.

mod below;

pub use below::{DOCUMENT_RESOLVERS_MAX, LazyDocument};
use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{Bag, BagNode, Content, Edit, EditError, ResolverRef, Snapshot, Tree};
use dhlrs_path::{ParsePathError, Path};

use crate::{Bound, Slot, Source};

/// The maximum number of resolvers that one read may run. Each resolver after the first is nested in the previous
/// resolver's result.
pub const NESTED_RESOLVERS_MAX: usize = 16;

/// How far a read has followed its path.
#[derive(Debug)]
pub struct Trail {
    /// The tree at which the read began, or the result of the last resolver.
    pub tree: Snapshot,
    /// The path at which the root of `tree` is located.
    base: Path<'static>,
    /// The remaining steps of the path, from the root of `tree`.
    steps: Vec<String>,
    has_query: bool,
    /// The number of results that the read has entered.
    entered: usize,
}

/// A bag node whose value a resolver provides.
#[derive(Debug)]
pub struct LazyNode<'t> {
    /// The number of steps that lead to the bag node.
    pub taken: usize,
    /// The path of the bag node, in labels.
    pub place: Path<'static>,
    /// `None`: a binding covers a missing bag node.
    pub node: Option<BagNode<'t>>,
    /// The key of its cached value.
    pub slot: Slot,
    /// The resolver, if another resolver's result specifies it. `None`: the tree or a binding specifies the resolver.
    pub named: Option<ResolverRef>,
}

/// Why a read cannot follow its path.
#[derive(Debug, thiserror::Error)]
pub enum TrailError {
    /// The path into a result exceeds a limit.
    Path(ParsePathError),
    /// A result is no valid tree.
    Content(EditError),
    /// The resolver at this path exceeds [`NESTED_RESOLVERS_MAX`].
    Nested(Path<'static>),
    /// The resolvers below this path are too many, or their results too large.
    TooLarge(Path<'static>),
}

#[expect(clippy::missing_errors_doc, reason = "`TrailError` lists the cases")]
impl Trail {
    /// Begins a read at the root of a tree.
    pub fn new(tree: Snapshot, path: &Path<'_>) -> Self {
        Self {
            tree,
            base: Path::default(),
            steps: path.step_texts().map(|text| text.to_string()).collect(),
            has_query: path.query().is_some(),
            entered: 0,
        }
    }

    /// Returns the first bag node along the path, including its last one, whose value a resolver provides. Derived
    /// values take precedence over resolvers.
    pub fn next_resolver(
        &self,
        bound: Bound<'_>,
        is_derived: impl Fn(&Path<'_>) -> bool,
    ) -> Result<Option<LazyNode<'_>>, TrailError> {
        let is_result = self.entered > 0;
        for taken in usize::from(is_result)..=self.steps.len() {
            let (before, rest) = self.steps.split_at(taken);
            // Attributes and steps to the parent need the bag node, and not its value.
            if comes_back(rest) || rest.is_empty() && self.has_query {
                continue;
            }
            let prefix = self.placed(before)?;
            let node = self.tree.node(&prefix);
            let (place, slot, named) = if is_result {
                let Some(node) = node else { break };
                let Some(named) = inner_resolver(&node) else {
                    continue;
                };
                let place = self.path_of(&node)?;
                (place.clone(), Slot::Missing(place), Some(named))
            } else {
                let Some(slot) = bound.slot_of(&self.tree, &prefix, node.as_ref()) else {
                    continue;
                };
                (node.as_ref().map_or(prefix, BagNode::path), slot, None)
            };
            if is_derived(&place) {
                continue;
            }
            if self.entered == NESTED_RESOLVERS_MAX {
                return Err(TrailError::Nested(place));
            }
            return Ok(Some(LazyNode {
                taken,
                place,
                node,
                slot,
                named,
            }));
        }
        Ok(None)
    }

    /// Whether the path ends at this bag node.
    pub fn ends_at(&self, lazy: &LazyNode<'_>) -> bool {
        lazy.taken == self.steps.len()
    }

    /// Continues in a resolver's result. For a scalar, the new tree is empty, unless the path leads into a list of
    /// scalars.
    pub fn enter(&self, lazy: &LazyNode<'_>, result: &Content) -> Result<Self, TrailError> {
        let mut bag = Bag::new();
        let path = Path::default;
        let edits = match result {
            Content::Branch(branch) => vec![Edit::Replace {
                path: path(),
                branch: branch.clone(),
            }],
            Content::Value(value)
                if !self.ends_at(lazy)
                    && let Some(branch) = value.as_list().and_then(marks::scalar_rows) =>
            {
                let attributes = marks::attribute(marks::SHAPE, Shape::List.name());
                vec![
                    Edit::Replace {
                        path: path(),
                        branch,
                    },
                    Edit::SetAttributes {
                        path: path(),
                        attributes,
                    },
                ]
            }
            Content::Value(_) => Vec::new(),
        };
        for edit in edits {
            bag.edit(edit).map_err(TrailError::Content)?;
        }
        Ok(Self {
            tree: bag.snapshot(),
            base: lazy.place.clone(),
            steps: self.steps.iter().skip(lazy.taken).cloned().collect(),
            has_query: self.has_query,
            entered: self.entered + 1,
        })
    }

    /// Returns the remaining path from the root of `tree`, without its query.
    pub fn rest(&self) -> Result<Path<'static>, TrailError> {
        self.placed(&self.steps)
    }

    /// Joins steps to a path, and replaces its positions in the lists of `tree` with labels.
    fn placed(&self, steps: &[String]) -> Result<Path<'static>, TrailError> {
        let path = steps.join(".").parse().map_err(TrailError::Path)?;
        Ok(marks::by_numbers(&self.tree, &path).unwrap_or(path))
    }

    /// Returns the whole path of a bag node of `tree`.
    pub fn path_of(&self, node: &BagNode<'_>) -> Result<Path<'static>, TrailError> {
        self.base.join(&node.path()).map_err(TrailError::Path)
    }
}

impl<'t> LazyNode<'t> {
    /// Returns the resolver. `tree` is the tree at which the read began.
    pub fn source(&'t self, bound: Bound<'t>, tree: &Tree) -> Option<Source<'t>> {
        match &self.named {
            Some(resolver) => Some(Source::Node(resolver)),
            None => bound.source_of(tree, &self.slot, self.node.as_ref()),
        }
    }
}

impl std::fmt::Display for TrailError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Path(error) => error.fmt(f),
            Self::Content(error) => error.fmt(f),
            Self::Nested(place) => write!(
                f,
                "{place} cannot be resolved: its resolver is nested in the results of {NESTED_RESOLVERS_MAX} other \
                 resolvers, which is the limit for one read"
            ),
            Self::TooLarge(path) => write!(
                f,
                "reading `{path}` needs more than {DOCUMENT_RESOLVERS_MAX} resolved values or {} MiB of them: read its \
                 parts, or only its stored values",
                below::DOCUMENT_RESULT_BYTES_MAX >> 20
            ),
        }
    }
}

/// Returns the resolver that a bag node of a result names.
fn inner_resolver(node: &BagNode<'_>) -> Option<ResolverRef> {
    // This value gets no overlay, because the enclosing result appears in the tree as a whole.
    Some(ResolverRef {
        read_only: true,
        ..node.resolver()?.clone()
    })
}

/// Whether the path steps leave their starting node. If so, the content of that node does not matter.
fn comes_back(steps: &[String]) -> bool {
    let mut below = 0_usize;
    steps.iter().any(|step| match (step == "#parent", below) {
        (true, 0) => true,
        (true, _) => {
            below -= 1;
            false
        }
        (false, _) => {
            below += 1;
            false
        }
    })
}
