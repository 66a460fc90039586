//! The tree: its calls, and the order in which changes reach triggers and resolvers.

use std::collections::VecDeque;
use std::error::Error;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use dhlrs_bag::{
    Bag, BagNode, Changes, Content, Edit, GuardedEdit, Meta, Op, Snapshot, SubscriberId, Value,
    marks,
};
use dhlrs_document::{Context, LabelSeed, check_dotted, plan};
use dhlrs_path::{Dotted, Path, Pattern, Query};
use dhlrs_resolver::{Call, LazyDocument, LazyNode, Output, Slot, Trail};
use dhlrs_trigger::{Destination, Event, Flow, Inside, Lost, Reactions, Subscription, Triggers};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::{TreeError, TreeErrorKind};
use crate::lazy_values::LazyValues;

/// A tree with triggers and resolvers. When a call returns, all triggers have run, and their edits are applied.
pub struct ReactiveTree {
    bag: Bag,
    triggers: Triggers,
    lazy: LazyValues,
    /// The revisions that triggers and resolvers have not seen yet. Empty between calls.
    unseen: VecDeque<(Changes, Inside)>,
}

/// The end of a path.
enum Found {
    Missing,
    /// A scalar that a resolver has returned, or an attribute.
    Value(Value),
    /// A bag node of this tree, or of a resolver's result.
    Node(Snapshot, Path<'static>),
}

#[expect(clippy::missing_errors_doc, reason = "`TreeErrorKind` lists the cases")]
impl ReactiveTree {
    /// Creates an empty tree. `clock` returns the time since any fixed moment, and must not go back. It ages cached values.
    pub fn new(clock: impl Fn() -> Duration + Send + 'static) -> Self {
        Self {
            bag: Bag::new(),
            triggers: Triggers::new(0),
            lazy: LazyValues::new(Box::new(clock)),
            unseen: VecDeque::new(),
        }
    }

    /// Reads a value, or an attribute with `path?a`. The resolvers along the path run first. `None`: the target is missing.
    /// A bag has no value: read it with [`get_into`](Self::get_into).
    pub fn get(&mut self, path: &str) -> Result<Option<Value>, TreeError> {
        let (tree, rest) = match self.find(&Path::parse_dotted(path)?, 0)? {
            Found::Missing => return Ok(None),
            Found::Value(value) => return Ok(Some(value)),
            Found::Node(tree, rest) => (tree, rest),
        };
        let is_bag = || {
            TreeError::new(
                TreeErrorKind::WrongType,
                format!("`{path}` is a bag: read it with `get_into`"),
            )
        };
        tree.node(&rest)
            .map(|node| node.value().cloned().ok_or_else(is_bag))
            .transpose()
    }

    /// Reads a bag node and everything below it as a serde type. `None`: the target is missing or Null.
    ///
    /// The resolvers along the path and below it run first.
    pub fn get_into<T: DeserializeOwned>(&mut self, path: &str) -> Result<Option<T>, TreeError> {
        let path = Path::parse_dotted(path)?;
        let (tree, rest) = match self.find(&path, u16::MAX)? {
            Found::Missing | Found::Value(Value::Null) => return Ok(None),
            Found::Value(value) => {
                return Ok(Some(value.to_type().map_err(|error| error.below(&path))?));
            }
            Found::Node(tree, rest) => (tree, rest),
        };
        let base = path.head(path.depth() - rest.depth());
        let node = tree
            .node(&rest)
            .filter(|node| node.value() != Some(&Value::Null));
        Ok(node
            .map(|node| node.to_type())
            .transpose()
            .map_err(|error| error.below(&base))?)
    }

    /// Writes a value, or an attribute with `path?a`. Missing bags are created.
    pub fn set(&mut self, path: &str, content: impl Into<Content>) -> Result<(), TreeError> {
        let path = Path::parse_dotted(path)?;
        self.edit(match content.into() {
            Content::Branch(branch) if path.as_str().is_empty() => Edit::Replace { path, branch },
            content => Edit::set(path, content),
        })
    }

    /// Replaces the content of a bag node with a value of a serde type. The empty path is the root.
    pub fn set_from<T: Serialize + ?Sized>(
        &mut self,
        path: &str,
        value: &T,
    ) -> Result<(), TreeError> {
        self.edit(Edit::set_from(Path::parse_dotted(path)?, value)?)
    }

    /// Removes a bag node and its descendants, or an attribute with `path?a`. A missing target is no error.
    pub fn remove(&mut self, path: &str) -> Result<(), TreeError> {
        self.edit(Edit::Remove {
            path: Path::parse_dotted(path)?,
        })
    }

    /// Drops the cached values at, below and around a path, so that the next read calls their resolvers.
    pub fn invalidate(&mut self, path: &str) -> Result<(), TreeError> {
        let path = path.parse()?;
        let trail = Trail::new(self.bag.snapshot(), &path);
        let around = trail
            .next_resolver(self.lazy.bound(), |_| false)
            .map_err(TreeError::refused)?;
        let path = around.map_or(path, |lazy| lazy.place);
        drop(trail);
        self.edit(Edit::Invalidate { path })
    }

    /// Applies any other edit, such as a move.
    pub fn edit(&mut self, edit: impl Into<GuardedEdit>) -> Result<(), TreeError> {
        self.apply(&edit.into(), Meta::default())?;
        self.notify();
        Ok(())
    }

    /// Calls `trigger` for each change at or below a path that matches a pattern, such as `window` or `orders.*.status`.
    /// The trigger requests edits with [`Reactions::emit_here`]. Its failure is logged, and affects no other call.
    ///
    /// A number in the pattern is a label. If it is a position in an existing list, the pattern is refused.
    pub fn on(
        &mut self,
        pattern: &str,
        trigger: impl FnMut(&Event<'_>, &mut Reactions) -> Flow + Send + 'static,
    ) -> Result<SubscriberId, TreeError> {
        let subscription = Subscription::to(pattern.parse::<Pattern>()?);
        subscription
            .check_numbers(&self.bag)
            .map_err(TreeError::refused)?;
        self.triggers
            .on(subscription, trigger)
            .map_err(TreeError::refused)
    }

    /// Removes a trigger. Returns whether it existed.
    pub fn off(&mut self, trigger: SubscriberId) -> bool {
        self.triggers.off(trigger)
    }

    /// Lets `resolver` provide the value or the branch at a path, where writes are then refused. A result is cached for
    /// `cache_time`; [`Duration::MAX`] keeps it until it is [invalidated](Self::invalidate). A changed result is one
    /// change of its whole path, also for a trigger below it.
    ///
    /// A pattern with wildcards covers only existing bag nodes. Create one by setting it to [`Value::Null`]. The resolver gets
    /// its path, and its attributes as parameters.
    pub fn resolve<T: Serialize>(
        &mut self,
        pattern: &str,
        cache_time: Duration,
        mut resolver: impl FnMut(&Call) -> Result<T, Box<dyn Error + Send + Sync>> + Send + 'static,
    ) -> Result<(), TreeError> {
        let code = move |call: &Call| Ok(Content::from_type(&resolver(call)?)?);
        self.lazy.bind(pattern.parse()?, cache_time, Box::new(code))
    }

    /// The stored tree, with the cached results of resolvers as overlays. Use it to list, query or export.
    #[must_use]
    pub const fn bag(&self) -> &Bag {
        &self.bag
    }

    fn find(&mut self, path: &Path<'_>, levels: u16) -> Result<Found, TreeError> {
        check_dotted(&self.bag, path, &[], false).map_err(TreeError::refused)?;
        let failed = |error| TreeError::new(TreeErrorKind::Resolver, error);
        let mut trail = Trail::new(self.bag.snapshot(), path);
        while let Some(lazy) = trail
            .next_resolver(self.lazy.bound(), |_| false)
            .map_err(failed)?
        {
            let result = self.read(&lazy)?;
            if let Content::Value(value) = &*result
                && trail.ends_at(&lazy)
            {
                return Ok(Found::Value(value.clone()));
            }
            trail = trail.enter(&lazy, &result).map_err(failed)?;
        }
        let mut document =
            LazyDocument::new(trail, levels, self.lazy.registry()).map_err(failed)?;
        loop {
            let mut results = Vec::new();
            for lazy in document
                .resolvers(self.lazy.bound(), |_| false)
                .map_err(failed)?
            {
                results.push((lazy.place.clone(), self.read(&lazy)?));
            }
            if results.is_empty() {
                break;
            }
            document.fill(results).map_err(failed)?;
        }
        let trail = document.trail;
        let rest = trail.rest().map_err(failed)?;
        match path.query() {
            None if let Some((_, item)) = marks::scalar_at(&trail.tree, &rest) => {
                Ok(Found::Value(item.clone()))
            }
            None => Ok(Found::Node(trail.tree, rest)),
            Some(query) => attribute(trail.tree.node(&rest), query),
        }
    }

    fn read(&mut self, lazy: &LazyNode<'_>) -> Result<Arc<Content>, TreeError> {
        let failed = |error| {
            let message = format!("{} cannot be resolved: {error}", lazy.place);
            TreeError::new(TreeErrorKind::Resolver, message)
        };
        let mut outputs = Vec::new();
        let begun = self.lazy.begin(&self.bag, lazy, &mut outputs);
        // Triggers see an outdated value go before its resolver runs.
        self.show(std::mem::take(&mut outputs));
        self.notify();
        let result = self.lazy.finish(begun.map_err(failed)?, &mut outputs);
        self.show(outputs);
        self.notify();
        result.map_err(failed)
    }

    fn apply(&mut self, guarded: &GuardedEdit, meta: Meta) -> Result<(), TreeError> {
        if let Edit::Invalidate { path } = &guarded.edit
            && self.lazy.bound().of_missing_alone(&self.bag, path)
        {
            let mut outputs = Vec::new();
            self.lazy.invalidate_missing(path, &mut outputs);
            self.show(outputs);
            return Ok(());
        }
        let context = Context {
            seed: LabelSeed {
                wall_ms: self.lazy.now().monotonic_ms,
                ..LabelSeed::default()
            },
            ..Context::default()
        };
        let plan =
            plan(&self.bag, std::slice::from_ref(guarded), &context).map_err(TreeError::refused)?;
        if !plan.adds.is_empty() {
            return Err(TreeError::refused("a tree has no counters: set the sum"));
        }
        let revision = self.bag.revision() + 1;
        let before = (plan.edits.len() > 1).then(|| self.bag.clone());
        let (mut lost, mut list) = (Lost::default(), Vec::new());
        for (_, guarded) in &plan.edits {
            let ops = self.order(guarded).inspect_err(|_| {
                if let Some(before) = &before {
                    self.bag = before.clone();
                }
            })?;
            let apply = if before.is_some() {
                Lost::apply
            } else {
                Lost::apply_last
            };
            list.extend(apply(&mut lost, &mut self.bag, &ops, revision));
            if let Edit::Materialise { .. } = guarded.edit {
                self.lazy.note_materialised(&self.bag, &ops);
            }
        }
        let changes = Changes {
            meta: Meta { revision, ..meta },
            list,
            transaction: false,
        };
        let inside = lost.inside(&changes, &self.bag);
        self.unseen.push_back((changes, inside));
        Ok(())
    }

    fn order(&self, guarded: &GuardedEdit) -> Result<Vec<Op>, TreeError> {
        self.lazy.bound().check(&self.bag, &guarded.edit)?;
        self.bag.order(guarded).map_err(TreeError::refused)
    }

    /// Shows the results of resolvers as overlays.
    fn show(&mut self, outputs: Vec<Output>) {
        for output in outputs {
            let (slot, content) = match output {
                Output::Store { slot, content } => (slot, Some(content.as_ref().clone())),
                Output::Unstore { slot } => (slot, None),
                _ => continue,
            };
            let path = match slot {
                Slot::Missing(path) => Some(path),
                Slot::Node(id) => self.bag.node_by_id(id).map(|node| node.path()),
            };
            let Some(path) = path else { continue };
            match self.bag.set_overlay(&path, content) {
                Ok(list) => {
                    let meta = Meta {
                        revision: self.bag.revision(),
                        ..Meta::default()
                    };
                    self.unseen.push_back((
                        Changes {
                            meta,
                            list,
                            transaction: false,
                        },
                        Inside::default(),
                    ));
                }
                Err(error) => tracing::warn!("a resolved value cannot be shown: {error}"),
            }
        }
    }

    /// The cause of each change ends cycles of triggers, and so this loop.
    fn notify(&mut self) {
        while let Some((changes, inside)) = self.unseen.pop_front() {
            let dispatched = self.triggers.dispatch_inside(&changes, None, &inside);
            for failure in dispatched.failures {
                tracing::warn!("{failure}");
            }
            for emission in dispatched.emissions {
                let meta = Meta {
                    reason: emission.reason,
                    cause: emission.cause,
                    ..Meta::default()
                };
                let applied = match emission.to {
                    Destination::Store(store) => Err(TreeError::refused(format!(
                        "a tree cannot reach the store {store}"
                    ))),
                    Destination::Here | Destination::HereForAll => self.apply(&emission.edit, meta),
                };
                if let Err(error) = applied {
                    tracing::warn!("a trigger's write was refused: {error}");
                }
            }
            let mut outputs = Vec::new();
            self.lazy.see(&changes.list, &self.bag, &mut outputs);
            self.show(outputs);
        }
    }
}

fn attribute(node: Option<BagNode<'_>>, query: Query<'_>) -> Result<Found, TreeError> {
    let mut names = query.names();
    let (Some(name), None) = (names.next(), names.next()) else {
        return Err(TreeError::new(
            TreeErrorKind::BadPath,
            "a read must name exactly one attribute",
        ));
    };
    Ok(node
        .and_then(|node| node.attribute(&name).cloned())
        .map_or(Found::Missing, Found::Value))
}

impl fmt::Debug for ReactiveTree {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ReactiveTree")
            .field("bag", &self.bag)
            .field("triggers", &self.triggers)
            .finish_non_exhaustive()
    }
}
