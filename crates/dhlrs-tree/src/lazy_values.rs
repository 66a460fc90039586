//! Runs synchronous resolvers for the state machine of `dhlrs-resolver`.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use dhlrs_bag::{Attributes, Change, Content, NodeId, Op, Tree};
use dhlrs_path::{Path, Pattern};
use dhlrs_resolver::{
    Binding, Bindings, Bound, Call, FlightId, LazyNode, Limits, OPTION_MS_MAX, Output, Read,
    Registry, Request, ResolveError, ResolveErrorKind, ResolverOptions, Resolvers, Slot, Time,
};

use crate::error::{Cause, TreeError};

pub(crate) type Code = Box<dyn FnMut(&Call) -> Result<Content, Cause> + Send>;
pub(crate) type Clock = Box<dyn Fn() -> Duration + Send>;

/// A read of one resolved value.
pub(crate) enum Begun {
    Cached(Arc<Content>),
    Call(FlightId, Call),
}

/// The resolvers of a tree. Each method that takes `outputs` appends the changes of overlays for the tree to apply.
pub(crate) struct LazyValues {
    clock: Clock,
    bindings: Bindings,
    materialised: BTreeSet<NodeId>,
    resolvers: Resolvers,
    code: BTreeMap<String, Code>,
}

impl LazyValues {
    pub(crate) fn new(clock: Clock) -> Self {
        Self {
            clock,
            bindings: Bindings::new(),
            materialised: BTreeSet::new(),
            resolvers: Resolvers::new(Registry::new(), Limits::default()),
            code: BTreeMap::new(),
        }
    }

    pub(crate) const fn bound(&self) -> Bound<'_> {
        Bound {
            bindings: &self.bindings,
            own: &self.materialised,
        }
    }

    pub(crate) fn registry(&self) -> &Registry {
        self.resolvers.registry()
    }

    pub(crate) fn bind(
        &mut self,
        pattern: Pattern,
        cache_time: Duration,
        code: Code,
    ) -> Result<(), TreeError> {
        if pattern.as_str().is_empty() {
            return Err(TreeError::refused("the root cannot have a resolver"));
        }
        if self
            .bindings
            .iter()
            .any(|binding| *binding.pattern() == pattern)
        {
            return Err(TreeError::refused(format!(
                "{pattern} has a resolver already"
            )));
        }
        let is_for_ever = cache_time > Duration::from_millis(OPTION_MS_MAX);
        let options = ResolverOptions {
            cache_time_ms: if is_for_ever {
                -1
            } else {
                cache_time.as_millis() as i64
            },
            timeout_ms: OPTION_MS_MAX,
            bindings_only: true,
            ..ResolverOptions::default()
        };
        let name = self.code.len().to_string();
        let binding = Binding::new(pattern, &name).map_err(TreeError::refused)?;
        self.bindings.add(binding).map_err(TreeError::refused)?;
        let registry = self.resolvers.registry_mut();
        registry
            .register(&name, options)
            .map_err(TreeError::refused)?;
        self.code.insert(name, code);
        Ok(())
    }

    /// Returns the cached value of a bag node, or else the call that [`finish`](Self::finish) must run.
    pub(crate) fn begin(
        &mut self,
        tree: &Tree,
        lazy: &LazyNode<'_>,
        outputs: &mut Vec<Output>,
    ) -> Result<Begun, ResolveError> {
        let bound = Bound {
            bindings: &self.bindings,
            own: &self.materialised,
        };
        let none = Attributes::new();
        let request = Request {
            slot: &lazy.slot,
            path: &lazy.place,
            source: lazy.source(bound, tree).ok_or_else(gone)?,
            attributes: lazy.node.map_or(&none, |node| node.attributes()),
            arguments: &none,
        };
        match self
            .resolvers
            .read(self.now(), &request, 0, u64::MAX, outputs)
        {
            Read::Ready(result) => result.map(Begun::Cached),
            Read::Pending if let Some(Output::Start { flight, call }) = outputs.pop() => {
                Ok(Begun::Call(flight, call))
            }
            Read::Pending => Err(gone()),
        }
    }

    pub(crate) fn finish(
        &mut self,
        begun: Begun,
        outputs: &mut Vec<Output>,
    ) -> Result<Arc<Content>, ResolveError> {
        let (flight, call) = match begun {
            Begun::Cached(content) => return Ok(content),
            Begun::Call(flight, call) => (flight, call),
        };
        let result = run(self.code.get_mut(&call.resolver).ok_or_else(gone)?, &call);
        self.resolvers.resolved(self.now(), flight, result, outputs);
        let answer = outputs.iter().find_map(|output| match output {
            Output::Answer { result, .. } => Some(result.clone()),
            _ => None,
        });
        answer.ok_or_else(gone)?
    }

    pub(crate) fn see(&mut self, changes: &[Change], tree: &Tree, outputs: &mut Vec<Output>) {
        let bound = Bound {
            bindings: &self.bindings,
            own: &self.materialised,
        };
        self.resolvers.see(changes, tree, bound, outputs);
    }

    pub(crate) fn invalidate_missing(&mut self, path: &Path<'static>, outputs: &mut Vec<Output>) {
        self.resolvers
            .invalidate(&Slot::Missing(path.clone()), outputs);
    }

    /// Ends the bindings of the bag nodes that these ops have materialised.
    pub(crate) fn note_materialised(&mut self, tree: &Tree, ops: &[Op]) {
        let new = self.bound().materialised(tree, ops);
        self.materialised
            .retain(|id| tree.node_by_id(*id).is_some());
        self.materialised.extend(new);
    }

    pub(crate) fn now(&self) -> Time {
        Time {
            wall_ms: 0,
            monotonic_ms: u64::try_from((self.clock)().as_millis()).unwrap_or(u64::MAX),
        }
    }
}

fn gone() -> ResolveError {
    ResolveError::new(
        ResolveErrorKind::Gone,
        "a trigger has changed the bag node during the read: read it again",
    )
}

/// A panic must end the call too, or later reads would wait for it.
fn run(code: &mut Code, call: &Call) -> Result<Content, ResolveError> {
    let result = catch_unwind(AssertUnwindSafe(|| code(call)))
        .unwrap_or_else(|_| Err("the resolver panicked".into()));
    result.map_err(|error| ResolveError::new(ResolveErrorKind::Failed, &error.to_string()))
}
