//! The rows at which a read ends, after it has followed its path through the results of resolvers.

use dhlrs_bag::{Attributes, Content, marks};
use dhlrs_path::{Path, Pattern};
use dhlrs_resolver::{LazyNode, Trail, TrailError};
use dhlrs_wire::{ReadRow, Refusal, RefusalKind, View};

use crate::serving::reads::{Source, row, scalar_row, seen};
use crate::serving::resolve::Resolving;

/// The result of following a path.
pub(crate) enum Located {
    Here(Box<Source>),
    Missing,
    Waits,
}

impl Resolving<'_> {
    /// Returns the tree in which a pattern is matched.
    pub(super) fn matches(&self, pattern: &Pattern, view: View) -> Result<Located, Refusal> {
        let tree = &self.state.published.tree;
        let expanded = match view {
            View::Stored => None,
            View::Resolve | View::Listing | View::Cached => marks::expanded(tree, pattern)
                .map_err(|error| Refusal::new(RefusalKind::TooLarge, error))?,
        };
        Ok(Located::Here(Box::new(Source {
            is_own: expanded.is_some(),
            tree: expanded.unwrap_or_else(|| tree.clone()),
            revision: self.state.revision(),
            path: Path::default(),
            top: None,
        })))
    }

    /// Returns the bag node at the end of a path. `root` is the row for the last result. `None`: no resolver has run.
    pub(super) fn found(
        &self,
        trail: Trail,
        root: Option<ReadRow>,
        view: View,
    ) -> Result<Located, Refusal> {
        let path = trail.rest().map_err(trail_refusal)?;
        let is_own = root.is_some();
        let top = match seen(&trail.tree, &path, view) {
            Some(node) if is_own && !path.is_root() => {
                let name = trail.path_of(&node).map_err(trail_refusal)?;
                Some(row(&node, 0, name.to_string(), View::Cached))
            }
            Some(_) => root,
            None if let Some(mut item) = scalar_row(&trail.tree, &path, view) => {
                if let Some(root) = root.filter(|root| !root.name.is_empty()) {
                    item.name = format!("{}.{}", root.name, item.name);
                }
                Some(item)
            }
            // Tools that compare stored trees ask for labels that may be missing.
            None if view != View::Stored
                && let Some((list, number)) = marks::ambiguous_number(&trail.tree, &path) =>
            {
                let list = trail.path_of(&list).map_err(trail_refusal)?;
                let message = format!(
                    "the list `{list}` has numeric labels, but none is {number}: write `#{number}` for the item at position {number}"
                );
                return Err(Refusal::new(RefusalKind::BadPosition, message));
            }
            None => return Ok(Located::Missing),
        };
        Ok(Located::Here(Box::new(Source {
            tree: trail.tree,
            revision: self.state.revision(),
            path,
            top,
            is_own,
        })))
    }

    pub(super) fn next_resolver<'t>(
        &self,
        trail: &'t Trail,
    ) -> Result<Option<LazyNode<'t>>, Refusal> {
        trail
            .next_resolver(self.bound(), |path| self.derivations.covers(path))
            .map_err(trail_refusal)
    }

    /// Continues a read in a resolver's result, and returns the row for the root of that result.
    pub(super) fn enter(
        &self,
        trail: &Trail,
        lazy: &LazyNode<'_>,
        result: &Content,
    ) -> Result<(Trail, ReadRow), Refusal> {
        let inside = trail.enter(lazy, result).map_err(trail_refusal)?;
        let name = lazy.place.to_string();
        let mut root = match &lazy.node {
            Some(node) => row(node, 0, name, View::Stored),
            None => ReadRow {
                depth: 0,
                name,
                value: None,
                attributes: Attributes::new(),
                resolver: None,
                revision: self.state.revision().number,
                children: 0,
            },
        };
        root.children = inside.tree.root().len();
        root.value = match result {
            Content::Value(value) => Some(value.clone()),
            Content::Branch(_) => None,
        };
        Ok((inside, root))
    }
}

pub(super) fn trail_refusal(error: TrailError) -> Refusal {
    let kind = match error {
        TrailError::Path(_) => RefusalKind::Invalid,
        TrailError::TooLarge(_) => RefusalKind::TooLarge,
        TrailError::Content(_) | TrailError::Nested(_) => RefusalKind::Resolver,
    };
    Refusal::new(kind, error)
}
