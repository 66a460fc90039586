//! Nodes to which the configuration binds a resolver. While they are bound, no content can be written to them.
//!
//! Reading a bound node changes only its visible value, so a read must not affect which writes are allowed.
//! `materialise` permanently removes a node's binding, and is recorded in the log.
//!
//! Stored content does not disable a binding, because the binding would then silently skip some nodes of its pattern.

use std::collections::BTreeSet;
use std::fmt;

use dhlrs_bag::{
    BagNode, Branch, BranchBuilder, Content, Edit, NodeId, Op, Row, Tree, Value, marks,
};
use dhlrs_path::{Path, Step};

use crate::{BINDINGS_MAX, Binding, Bindings, Slot, Source};

/// The bindings of a store, and the nodes that they no longer cover.
#[derive(Clone, Copy, Debug)]
pub struct Bound<'a> {
    /// The bindings of the configuration.
    pub bindings: &'a Bindings,
    /// Materialised nodes. No binding covers them or their descendants.
    pub own: &'a BTreeSet<NodeId>,
}

/// The target of an edit: its path, using only labels, and the last stored node along that path.
struct EditTarget<'t> {
    path: Path<'static>,
    nearest: BagNode<'t>,
    exists: bool,
}

#[expect(clippy::missing_errors_doc, reason = "each check says what it refuses")]
impl<'a> Bound<'a> {
    /// Returns the binding that provides the value of a stored node. `None`: no binding covers the node.
    pub fn of(self, node: &BagNode<'_>) -> Option<&'a Binding> {
        // Every read calls this function, and most stores have no bindings.
        if self.bindings.is_empty() {
            return None;
        }
        let binding = self.bindings.of(&node.path(), true)?;
        let is_own = self.own_depth(node).is_some();
        (!is_own).then_some(binding)
    }

    /// Returns the binding that provides the value at a path where no node is stored. `None`: no binding covers the
    /// path.
    pub fn of_missing(self, tree: &Tree, path: &Path<'_>) -> Option<&'a Binding> {
        let binding = self.bindings.of(path, false)?;
        let is_own = place(tree, path).is_some_and(|at| self.own_depth(&at.nearest).is_some());
        (!is_own).then_some(binding)
    }

    /// Whether a binding covers a path that has neither a stored node nor an overlay.
    pub fn of_missing_alone(self, tree: &Tree, path: &Path<'_>) -> bool {
        tree.node(path).is_none() && self.of_missing(tree, path).is_some()
    }

    /// Returns the cache slot of the resolver that provides the value at a path. `None`: no resolver provides the value.
    pub fn slot_of(self, tree: &Tree, path: &Path<'_>, node: Option<&BagNode<'_>>) -> Option<Slot> {
        match node {
            Some(node) if !node.is_overlay() && node.depth() > 0 => {
                let has_one = self.of(node).is_some() || node.resolver().is_some();
                has_one.then(|| Slot::Node(node.id()))
            }
            _ => {
                self.of_missing(tree, path)?;
                Some(Slot::Missing(path.clone().into_owned()))
            }
        }
    }

    /// Returns the path of a value that is not resolved yet, and that encloses a record's field or is one of its children.
    pub fn unresolved_in(
        self,
        tree: &Tree,
        record: BagNode<'_>,
        mut field: &[Step<'_>],
    ) -> Option<Path<'static>> {
        let mut node = record;
        while let Some((step, rest)) = field.split_first()
            && let Some(child) = marks::child(node, step)
        {
            (node, field) = (child, rest);
        }
        let children = field
            .is_empty()
            .then(|| node.children())
            .into_iter()
            .flatten();
        if let Some(node) = std::iter::once(node)
            .chain(children)
            .find(|node| self.is_unresolved(node))
        {
            return Some(node.path());
        }
        let mut path = (!self.bindings.is_empty()).then(|| node.path())?;
        for step in field {
            path = path.child(step.label()?).ok()?;
            if self.of_missing_alone(tree, &path) {
                return Some(path);
            }
        }
        None
    }

    /// Whether a bag node shows Null only because its resolver has not run.
    fn is_unresolved(self, node: &BagNode<'_>) -> bool {
        node.value() == Some(&Value::Null)
            && !node.has_overlay()
            && !node.is_overlay()
            && (node.resolver().is_some() || self.of(node).is_some())
    }

    /// Returns the resolver for a cache entry (`Slot`). A local binding takes precedence over the node's own resolver.
    pub fn source_of(
        self,
        tree: &Tree,
        slot: &Slot,
        node: Option<&BagNode<'a>>,
    ) -> Option<Source<'a>> {
        let binding = match slot {
            Slot::Node(_) => node.and_then(|node| self.of(node)),
            Slot::Missing(path) => self.of_missing(tree, path),
        };
        let own = || match slot {
            Slot::Node(_) => node.and_then(BagNode::resolver).map(Source::Node),
            // A resolver that is referenced inside another resolver's answer runs only when a read asks for it.
            Slot::Missing(_) => None,
        };
        binding.map(Source::Binding).or_else(own)
    }

    /// Returns the depth of the outermost materialised node among this node and its ancestors. `None`: none of them is
    /// materialised.
    fn own_depth(self, node: &BagNode<'_>) -> Option<usize> {
        if self.own.is_empty() {
            return None;
        }
        let chain = std::iter::once(*node).chain(node.ancestors());
        let own = chain.filter(|node| self.own.contains(&node.id()));
        own.map(|node| node.depth()).min()
    }

    /// Refuses an edit that writes to a path whose value a binding provides.
    pub fn check(self, tree: &Tree, edit: &Edit) -> Result<(), BoundWrite> {
        if self.bindings.is_empty() {
            return Ok(());
        }
        // An invalid path is refused later, when the edit is validated.
        let Some(at) = place(tree, edit.path()) else {
            return Ok(());
        };
        match edit {
            Edit::Invalidate { .. } => return Ok(()),
            Edit::Materialise { .. } => return self.check_materialise(tree, edit.path(), &at),
            _ => self.check_above(&at)?,
        }
        match edit {
            Edit::Set { path, content, .. } if path.query().is_none() => content
                .as_ref()
                .map_or(Ok(()), |content| self.check_content(&at, content)),
            Edit::SetResolver { content, .. } => content
                .as_ref()
                .map_or(Ok(()), |content| self.check_content(&at, content)),
            Edit::Replace { branch, .. } | Edit::Merge { branch, .. } => {
                self.check_itself(&at)?;
                self.check_rows(&at, branch)
            }
            Edit::Sort { .. } | Edit::Clear { .. } => self.check_itself(&at),
            Edit::Move { to, .. } => match place(tree, to) {
                Some(to) => self.check_move(tree, &at, &to),
                None => Ok(()),
            },
            Edit::Rename { label, .. } => {
                let to = at.path.parent().and_then(|bag| bag.child(label).ok());
                match to.and_then(|to| place(tree, &to)) {
                    Some(to) => self.check_move(tree, &at, &to),
                    None => Ok(()),
                }
            }
            _ => Ok(()),
        }
    }

    /// Refuses to add rows to a bag that is bound to a resolver, or inside a bound node.
    pub fn check_bag(self, tree: &Tree, path: &Path<'_>) -> Result<(), BoundWrite> {
        match place(tree, path).filter(|_| !self.bindings.is_empty()) {
            Some(at) => self.check_above(&at).and_then(|()| self.check_itself(&at)),
            None => Ok(()),
        }
    }

    /// Returns the bound nodes that ops have created or filled, without their descendants. If there are too many for a
    /// record, their common ancestor is used instead.
    pub fn materialised(self, tree: &Tree, ops: &[Op]) -> Vec<NodeId> {
        let ids = ops.iter().filter_map(|op| match op {
            Op::Write { id, .. } | Op::Insert { id, .. } => Some(*id),
            _ => None,
        });
        self.bound_in(ids.filter_map(|id| tree.node_by_id(id)))
    }

    /// Returns the bound nodes at a path and below it, after that path was materialised.
    pub fn materialised_at(self, tree: &Tree, path: &Path<'_>) -> Vec<NodeId> {
        self.bound_in(tree.node(path).into_iter())
    }

    fn bound_in<'t>(self, tops: impl Iterator<Item = BagNode<'t>>) -> Vec<NodeId> {
        let mut own = Vec::new();
        for top in tops {
            let before = own.len();
            let inside = top.stored_walk().map(|visited| visited.node);
            let mut skip_below = None;
            for node in std::iter::once(top).chain(inside) {
                if skip_below.is_some_and(|depth| node.depth() > depth) {
                    continue;
                }
                let is_bound = self.of(&node).is_some();
                skip_below = is_bound.then(|| node.depth());
                own.extend(is_bound.then(|| node.id()));
                if own.len() - before > BINDINGS_MAX {
                    own.truncate(before);
                    own.push(top.id());
                    break;
                }
            }
        }
        own
    }

    fn covers(self, path: &Path<'_>, nearest: &BagNode<'_>) -> bool {
        let is_own = || {
            self.own_depth(nearest)
                .is_some_and(|own| own <= path.depth())
        };
        self.bindings.of(path, true).is_some() && !is_own()
    }

    fn check_above(self, at: &EditTarget<'_>) -> Result<(), BoundWrite> {
        let mut above = at.path.parent();
        while let Some(path) = above.filter(|path| !path.is_root()) {
            if self.covers(&path, &at.nearest) {
                return Err(refusal(&path));
            }
            above = path.parent().map(Path::into_owned);
        }
        Ok(())
    }

    fn check_itself(self, at: &EditTarget<'_>) -> Result<(), BoundWrite> {
        match self.covers(&at.path, &at.nearest) {
            true => Err(refusal(&at.path)),
            false => Ok(()),
        }
    }

    fn check_content(self, at: &EditTarget<'_>, content: &Content) -> Result<(), BoundWrite> {
        match content {
            // This creates the node that the binding is for.
            Content::Value(Value::Null) if !at.exists => Ok(()),
            Content::Value(_) => self.check_itself(at),
            Content::Branch(branch) => {
                self.check_itself(at)?;
                self.check_rows(at, branch)
            }
        }
    }

    fn check_rows(self, at: &EditTarget<'_>, branch: &Branch) -> Result<(), BoundWrite> {
        match self.bound_rows(at, branch.rows()).next() {
            Some((_, path)) => Err(refusal(&path)),
            None => Ok(()),
        }
    }

    /// Returns the rows with content that a binding covers, with their indices and paths.
    fn bound_rows<'r>(
        self,
        at: &'r EditTarget<'_>,
        rows: &'r [Row],
    ) -> impl Iterator<Item = (usize, Path<'static>)> + use<'a, 'r> {
        let mut all = self.bindings.iter();
        let reach = all.any(|binding| binding.pattern().intersects_subtree(&at.path));
        let mut open = vec![at.path.clone()];
        let rows = rows.iter().enumerate().filter(move |_| reach);
        rows.filter_map(move |(place, row)| {
            open.truncate(usize::from(row.depth) + 1);
            let path = open.last()?.child(&row.label).ok()?;
            let has_content = row.value != Some(Value::Null);
            let is_bound = has_content && self.covers(&path, &at.nearest);
            open.push(path.clone());
            is_bound.then_some((place, path))
        })
    }

    /// Returns the branch without the rows that a binding covers, and a refusal for each removed row. `None`: no row is
    /// covered.
    pub fn free_rows(
        self,
        tree: &Tree,
        path: &Path<'_>,
        branch: &Branch,
    ) -> Option<(Branch, Vec<BoundWrite>)> {
        if self.bindings.is_empty() {
            return None;
        }
        let at = place(tree, path)?;
        let mut bound = self.bound_rows(&at, branch.rows()).peekable();
        bound.peek()?;
        let mut kept = BranchBuilder::new();
        let mut refusals = Vec::new();
        let mut left_out = None;
        for (place, row) in branch.rows().iter().enumerate() {
            let found = bound.next_if(|(bound, _)| *bound == place);
            if left_out.is_some_and(|depth| row.depth > depth) {
                continue;
            }
            left_out = found.is_some().then_some(row.depth);
            match found {
                Some((_, path)) => refusals.push(refusal(&path)),
                // The rows formed a valid branch, and a row is left out together with everything in it. So this cannot fail.
                None => drop(kept.push(row.clone())),
            }
        }
        Some((kept.finish(), refusals))
    }

    /// Refuses to move content to a path where a binding would hide it.
    fn check_move(
        self,
        tree: &Tree,
        from: &EditTarget<'_>,
        to: &EditTarget<'_>,
    ) -> Result<(), BoundWrite> {
        self.check_above(to)?;
        let Some(node) = tree.stored_node(&from.path).filter(|_| from.exists) else {
            return Ok(());
        };
        let has_content = |node: &BagNode<'_>| node.stored_value() != Some(&Value::Null);
        let is_own = |node: &BagNode<'_>| self.own_depth(node).is_some();
        if has_content(&node) && !is_own(&node) {
            self.check_itself(to)?;
        }
        for visited in node.stored_walk() {
            let inner = visited.node.path();
            let moved = inner
                .strip_prefix(&from.path)
                .map(|below| to.path.join(&below));
            let Some(Ok(moved)) = moved else { continue };
            if has_content(&visited.node)
                && !is_own(&visited.node)
                && !self.covers(&inner, &visited.node)
                && self.covers(&moved, &to.nearest)
            {
                return Err(refusal(&moved));
            }
        }
        Ok(())
    }

    /// Refuses to materialise a bound node that was not read yet: the node has no value that could be stored.
    fn check_materialise(
        self,
        tree: &Tree,
        path: &Path<'_>,
        at: &EditTarget<'_>,
    ) -> Result<(), BoundWrite> {
        let shows = tree.node(path).is_some_and(|node| {
            let mut chain = std::iter::once(node).chain(node.ancestors());
            chain.any(|node| node.has_overlay())
        });
        if shows || !self.covers(&at.path, &at.nearest) {
            return Ok(());
        }
        Err(BoundWrite::Unresolved(at.path.clone()))
    }
}

fn place<'t>(tree: &'t Tree, path: &Path<'_>) -> Option<EditTarget<'t>> {
    let target = path.without_query();
    if let Some(nearest) = tree.stored_node(&target) {
        let path = nearest.path();
        return Some(EditTarget {
            path,
            nearest,
            exists: true,
        });
    }
    let mut above = target.parent();
    let mut missing = 1;
    let nearest = loop {
        let path = above?;
        if let Some(node) = tree.stored_node(&path) {
            break node;
        }
        missing += 1;
        above = path.parent().map(Path::into_owned);
    };
    let below = target.tail(missing);
    let path = nearest.path().join(&below).ok().filter(Path::labels_only)?;
    Some(EditTarget {
        path,
        nearest,
        exists: false,
    })
}

fn refusal(path: &Path<'_>) -> BoundWrite {
    BoundWrite::Hidden(path.clone().into_owned())
}

/// A write that a binding forbids, with the bound path.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BoundWrite {
    /// The resolver's value would hide the written content.
    Hidden(Path<'static>),
    /// The write materialises a value that no read has resolved.
    Unresolved(Path<'static>),
}

impl fmt::Display for BoundWrite {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Hidden(path) => write!(
                f,
                "{path} is bound to a resolver; materialise it before writing there"
            ),
            Self::Unresolved(path) => write!(
                f,
                "{path} has not been resolved yet: read it, then materialise the result"
            ),
        }
    }
}
