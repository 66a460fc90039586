//! Follows a path through the published tree, and further through the answers of resolvers.

use dhlrs_bag::{Attributes, Bag, BagNode, Content, Edit, ResolverRef, Snapshot};
use dhlrs_path::Path;
use dhlrs_resolver::Slot;
use dhlrs_wire::{ReadRow, Refusal, RefusalKind, Revision, View};

use crate::serving::reads::{Source, row, seen};
use crate::serving::resolve::Resolving;

/// How far a read has followed its path.
pub(crate) struct Followed {
    /// The published tree, or the answer of a resolver.
    pub(crate) tree: Snapshot,
    /// The store path at which the root of `tree` is located.
    pub(crate) base: Path<'static>,
    /// The remaining steps of the path, from the root of `tree`.
    pub(crate) steps: Vec<String>,
    /// The row for the root of `tree`. `None`: `tree` is the published tree.
    pub(crate) top: Option<ReadRow>,
}

/// A node whose value a resolver provides.
pub(crate) struct Standing<'t> {
    /// The number of steps that lead to the node.
    pub(crate) taken: usize,
    pub(crate) place: Path<'static>,
    pub(crate) node: Option<BagNode<'t>>,
    pub(crate) slot: Slot,
    /// The resolver, if another resolver's answer specifies it. `None`: the tree or the configuration specifies the
    /// resolver.
    pub(crate) named: Option<ResolverRef>,
}

/// The result of following a path.
pub(crate) enum Located {
    Here(Box<Source>),
    Missing,
    Waits(Slot),
}

impl Resolving<'_> {
    /// Returns the node at the end of a path.
    pub(crate) fn found(&self, at: Followed, view: View) -> Result<Located, Refusal> {
        let path = join(&at.steps)?;
        let Some(node) = seen(&at.tree, &path, view) else {
            return Ok(Located::Missing);
        };
        let is_own = at.top.is_some();
        let top = match is_own && !path.is_root() {
            true => {
                let mut top = row(&node, 0, String::new(), View::Cached);
                top.name = inside(&at.base, &node)?.to_string();
                Some(top)
            }
            false => at.top,
        };
        Ok(Located::Here(Box::new(Source {
            tree: at.tree,
            revision: self.state.revision(),
            path,
            top,
            is_own,
        })))
    }

    /// Returns the first node along the path, including its last node, whose value a resolver provides. `None`: there
    /// is no such node.
    pub(crate) fn next_resolver<'t>(
        &self,
        at: &'t Followed,
        has_query: bool,
    ) -> Result<Option<Standing<'t>>, Refusal> {
        let is_own = at.top.is_some();
        for taken in usize::from(is_own)..=at.steps.len() {
            let (before, rest) = at.steps.split_at(taken);
            // Attributes and steps to the parent need the node, and not its value.
            let is_needed = !(comes_back(rest) || rest.is_empty() && has_query);
            if !is_needed {
                continue;
            }
            let prefix = join(before)?;
            let node = at.tree.node(&prefix);
            let (place, slot, named) = if is_own {
                let Some(node) = node else { break };
                let Some(resolver) = node.resolver() else {
                    continue;
                };
                let place = inside(&at.base, &node)?;
                if self.derivations.covers(&place) {
                    continue;
                }
                // This value is used only to answer the read. It gets no overlay, because the enclosing answer appears
                // in the tree as a whole.
                let named = ResolverRef {
                    read_only: true,
                    ..resolver.clone()
                };
                (place.clone(), Slot::Missing(place), Some(named))
            } else {
                let Some(slot) = self.slot_of(&prefix, node.as_ref()) else {
                    continue;
                };
                let place = node.as_ref().map_or(prefix, BagNode::path);
                (place, slot, None)
            };
            return Ok(Some(Standing {
                taken,
                place,
                node,
                slot,
                named,
            }));
        }
        Ok(None)
    }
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

fn join(steps: &[String]) -> Result<Path<'static>, Refusal> {
    steps
        .join(".")
        .parse()
        .map_err(|error| Refusal::new(RefusalKind::Invalid, error))
}

/// Returns the store path of a node inside a resolver's answer. The answer is located at `base`.
fn inside(base: &Path<'_>, node: &BagNode<'_>) -> Result<Path<'static>, Refusal> {
    base.join(&node.path())
        .map_err(|error| Refusal::new(RefusalKind::Invalid, error))
}

/// Returns a resolver's answer as a tree of its own, and the row for its root.
pub(crate) fn opened(
    content: &Content,
    standing: &Standing<'_>,
    revision: Revision,
) -> Result<(Snapshot, ReadRow), Refusal> {
    let mut bag = Bag::new();
    let name = standing.place.to_string();
    let mut top = match &standing.node {
        Some(node) => row(node, 0, name, View::Stored),
        None => ReadRow {
            depth: 0,
            name,
            value: None,
            attributes: Attributes::new(),
            resolver: None,
            revision: revision.number,
            children: 0,
        },
    };
    match content {
        Content::Value(value) => {
            top.value = Some(value.clone());
            top.children = 0;
        }
        Content::Branch(branch) => {
            let edit = Edit::Replace {
                path: Path::default(),
                branch: branch.clone(),
            };
            bag.edit(edit)
                .map_err(|error| Refusal::new(RefusalKind::Resolver, error))?;
            top.value = None;
            top.children = bag.root().len();
        }
    }
    Ok((bag.snapshot(), top))
}
