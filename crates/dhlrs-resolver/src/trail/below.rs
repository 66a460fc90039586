//! The resolvers below the end of a path, whose results complete a document.

use std::collections::BTreeSet;
use std::sync::Arc;

use dhlrs_bag::{Bag, BagNode, Content};
use dhlrs_path::Path;

use super::{LazyNode, NESTED_RESOLVERS_MAX, Trail, TrailError, inner_resolver};
use crate::entry::content_bytes;
use crate::{Bound, Registry, Slot};

/// The maximum number of resolvers below the path of one read.
pub const DOCUMENT_RESOLVERS_MAX: usize = 10_000;
/// The maximum total size in bytes of their results.
pub(super) const DOCUMENT_RESULT_BYTES_MAX: u64 = 16 << 20;

/// The document at the end of a [`Trail`]. Its reader alternates [`resolvers`](Self::resolvers) and
/// [`fill`](Self::fill) until no resolver remains, because a result can name further resolvers.
#[derive(Debug)]
pub struct LazyDocument {
    /// The results appear as overlays in its tree.
    pub trail: Trail,
    /// The path of the document in the trail's tree.
    top: Path<'static>,
    /// The depth in that tree of the deepest bag nodes that are read.
    depth_max: usize,
    /// The bag nodes whose descendants have not been examined yet.
    frontier: Vec<Path<'static>>,
    /// The names of the resolvers that a bag node can refer to.
    names: BTreeSet<String>,
    results: usize,
    result_bytes: u64,
}

#[expect(clippy::missing_errors_doc, reason = "`TrailError` lists the cases")]
impl LazyDocument {
    /// Begins a document of `levels` levels. No resolver may remain along the trail.
    pub fn new(trail: Trail, levels: u16, registry: &Registry) -> Result<Self, TrailError> {
        let rest = trail.rest()?;
        let top = trail.tree.node(&rest).map_or(rest, |node| node.path());
        let has_content = levels > 0 && !trail.has_query;
        let is_open = |name: &&str| registry.options(name).is_ok_and(|own| !own.bindings_only);
        let names = registry.names().filter(|name| has_content && is_open(name));
        Ok(Self {
            depth_max: top.depth() + usize::from(levels),
            frontier: Vec::from_iter(has_content.then(|| top.clone())),
            names: names.map(str::to_owned).collect(),
            top,
            trail,
            results: 0,
            result_bytes: 0,
        })
    }

    /// Returns the outermost resolvers whose results the document lacks. A reference to a resolver that this process
    /// does not offer, as in a mirror, is only data.
    pub fn resolvers(
        &self,
        bound: Bound<'_>,
        is_derived: impl Fn(&Path<'_>) -> bool,
    ) -> Result<Vec<LazyNode<'_>>, TrailError> {
        let mut all = Vec::new();
        for top in &self.frontier {
            if let Some(top) = self.trail.tree.node(top) {
                self.add_descendants(top, bound, &mut all)?;
            }
            if self.trail.entered == 0 {
                self.add_missing(bound, &mut all);
            }
        }
        all.retain(|lazy| !is_derived(&lazy.place));
        match all.first() {
            Some(lazy) if self.trail.entered == NESTED_RESOLVERS_MAX => {
                Err(TrailError::Nested(lazy.place.clone()))
            }
            _ => Ok(all),
        }
    }

    /// Adds the results of [`resolvers`](Self::resolvers), each with the `place` of its bag node.
    pub fn fill(&mut self, results: Vec<(Path<'static>, Arc<Content>)>) -> Result<(), TrailError> {
        self.results += results.len();
        self.frontier.clear();
        let mut bag = Bag::from(self.trail.tree.clone());
        for (place, content) in results {
            self.result_bytes += content_bytes(&content);
            if self.result_bytes > DOCUMENT_RESULT_BYTES_MAX {
                return Err(self.too_large());
            }
            let path = place.tail(place.depth() - self.trail.base.depth());
            bag.set_overlay(&path, Some(content.as_ref().clone()))
                .map_err(TrailError::Content)?;
            self.frontier.push(path.into_owned());
        }
        self.trail.tree = bag.snapshot();
        self.trail.entered += 1;
        Ok(())
    }

    fn add_descendants<'t>(
        &self,
        top: BagNode<'t>,
        bound: Bound<'_>,
        all: &mut Vec<LazyNode<'t>>,
    ) -> Result<(), TrailError> {
        let is_result = self.trail.entered > 0;
        let is_near_binding = |node: &BagNode<'_>| {
            let mut patterns = bound.bindings.iter().map(|binding| binding.pattern());
            !is_result && !bound.bindings.is_empty() && {
                let path = node.path();
                patterns.any(|pattern| pattern.intersects_subtree(&path))
            }
        };
        let top_depth = top.depth();
        // The depth of the bag node being walked, below which no binding applies.
        let mut unbound_below = (!is_near_binding(&top)).then_some(top_depth);
        if top_depth >= self.depth_max || unbound_below.is_some() && self.names.is_empty() {
            return Ok(());
        }
        let mut walk = top.walk();
        while let Some(visited) = walk.next() {
            let (node, depth) = (visited.node, top_depth + usize::from(visited.depth) + 1);
            if unbound_below.is_none_or(|above| depth <= above) {
                unbound_below = (!is_near_binding(&node)).then_some(depth);
            }
            let is_named = node
                .resolver()
                .is_some_and(|own| self.names.contains(own.name.as_str()));
            let slot = if is_result && is_named {
                Some(Slot::Missing(self.trail.path_of(&node)?))
            } else if is_named || unbound_below.is_none() && bound.of(&node).is_some() {
                bound.slot_of(&self.trail.tree, &node.path(), Some(&node))
            } else {
                None
            };
            let is_barren = unbound_below.is_some() && self.names.is_empty();
            if slot.is_some() || is_barren || depth >= self.depth_max {
                walk.skip_inside();
            }
            let Some(slot) = slot else { continue };
            if self.results + all.len() >= DOCUMENT_RESOLVERS_MAX {
                return Err(self.too_large());
            }
            all.push(LazyNode {
                taken: depth,
                place: self.trail.path_of(&node)?,
                node: Some(node),
                slot,
                named: inner_resolver(&node).filter(|_| is_result),
            });
        }
        Ok(())
    }

    /// Adds the bindings of missing bag nodes, unless another resolver or a value hides their place.
    fn add_missing(&self, bound: Bound<'_>, all: &mut Vec<LazyNode<'_>>) {
        let tree = &self.trail.tree;
        let paths = bound.bindings.iter();
        let paths = paths.filter_map(|binding| Some(binding.pattern().as_path()?.into_owned()));
        let mut paths = Vec::from_iter(paths.filter(|path| path.starts_with(&self.top)));
        paths.sort_by_key(Path::depth);
        for place in paths {
            let mut above = (0..place.depth()).filter_map(|depth| tree.node(&place.head(depth)));
            if (self.top.depth() + 1..=self.depth_max).contains(&place.depth())
                && bound.of_missing_alone(tree, &place)
                && above.all(|node| node.value().is_none_or(|value| value.is_null()))
                && all.iter().all(|outer| !place.starts_with(&outer.place))
            {
                all.push(LazyNode {
                    taken: place.depth(),
                    slot: Slot::Missing(place.clone()),
                    place,
                    node: None,
                    named: None,
                });
            }
        }
    }

    fn too_large(&self) -> TrailError {
        TrailError::TooLarge(self.trail.base.join(&self.top).unwrap_or_default())
    }
}
