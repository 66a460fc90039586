//! Derived values: their definition, their inputs, and their error types.
//!
//! Tracking the reads of a function, instead of declaring its inputs, would find a cycle only while it runs. A
//! conditional read would also make the order of computation depend on the data.

use std::fmt;

use dhlrs_bag::{Content, Tree, Value};
use dhlrs_path::{ParsePathError, Path, Pattern};

/// The maximum number of derived values per store.
pub const DERIVED_MAX: usize = 1_024;
/// The maximum number of input patterns per derived value.
pub const DEPENDENCIES_MAX: usize = 64;

type Compute = Box<dyn Fn(&Inputs<'_>) -> Result<Content, DeriveError> + Send>;

/// A value that is computed from other paths of its store. The value is recomputed whenever those paths change.
///
/// The value appears at its path as an overlay. It exists in this process only, and is never logged, exported or
/// forwarded; any process can read it like an ordinary value. The definition declares all inputs as paths and patterns,
/// and the function can read nothing else. Thus a cycle is found before the first value is computed. A pattern selects
/// the nodes that match it, with their attributes. A pattern with a query (`orders.*?price`) selects only those
/// attributes. To include everything below a node, write `orders.**`.
///
/// The function must return the same result for the same inputs. It runs inside the store whenever an input changes,
/// and must not block. If it fails or panics, the value is Null, and the store reports the failure once.
///
/// ```
/// # use dhlrs_store_core::config::derived::{DefinitionError, Derived};
/// let total = Derived::new("total", ["orders.*.price"], |inputs| {
///     Ok(inputs.values().filter_map(|(_, price)| price.as_int()).sum::<i64>())
/// })?;
/// assert_eq!(total.path().as_str(), "total");
/// # Ok::<(), DefinitionError>(())
/// ```
pub struct Derived {
    // Invariant: labels only, not the root, no query.
    path: Path<'static>,
    from: Vec<Pattern>,
    compute: Compute,
}

impl Derived {
    /// Defines the value at `path`, computed from the nodes that match the patterns `from`.
    ///
    /// # Errors
    ///
    /// - [`BadPath`](DefinitionErrorKind::BadPath): `path` contains a step that is not a label, or is the root.
    /// - [`BadPattern`](DefinitionErrorKind::BadPattern): a string in `from` is not a pattern.
    /// - [`TooManyDependencies`](DefinitionErrorKind::TooManyDependencies): there are more than [`DEPENDENCIES_MAX`]
    ///   patterns.
    pub fn new<C: Into<Content>>(
        path: &str,
        from: impl IntoIterator<Item = impl AsRef<str>>,
        compute: impl Fn(&Inputs<'_>) -> Result<C, DeriveError> + Send + 'static,
    ) -> Result<Self, DefinitionError> {
        let refuse = |kind, what: &str| DefinitionError::new(kind, what);
        let parsed: Path<'static> = path
            .parse()
            .map_err(|error| refuse(DefinitionErrorKind::BadPath, path).because(error))?;
        if parsed.is_root() || !parsed.labels_only() || parsed.query().is_some() {
            return Err(refuse(DefinitionErrorKind::BadPath, path));
        }
        let mut patterns = Vec::new();
        for text in from {
            let text = text.as_ref();
            if patterns.len() >= DEPENDENCIES_MAX {
                return Err(refuse(DefinitionErrorKind::TooManyDependencies, path));
            }
            let pattern = Pattern::parse(text)
                .map_err(|error| refuse(DefinitionErrorKind::BadPattern, text).because(error))?;
            patterns.push(pattern);
        }
        Ok(Self {
            path: parsed,
            from: patterns,
            compute: Box::new(move |inputs| compute(inputs).map(Into::into)),
        })
    }

    /// Returns the path at which the value appears.
    #[must_use]
    pub fn path(&self) -> &Path<'static> {
        &self.path
    }

    /// Returns the patterns that the value is computed from.
    #[must_use]
    pub fn from(&self) -> &[Pattern] {
        &self.from
    }

    pub(crate) fn compute(&self, tree: &Tree) -> Result<Content, DeriveError> {
        (self.compute)(&Inputs {
            tree,
            from: &self.from,
        })
    }

    /// Whether this value is computed from the derived value at `path`. A derived node itself has no attributes, but nodes
    /// inside a derived branch may have some.
    #[doc(hidden)]
    pub fn reads(&self, path: &Path<'_>) -> bool {
        let inside = Pattern::parse(&format!("{path}.*.**"));
        self.from.iter().any(|pattern| match pattern.query() {
            None => pattern.intersects_subtree(path),
            Some(_) => inside
                .as_ref()
                .is_ok_and(|inside| pattern.without_query().intersects(inside)),
        })
    }
}

impl fmt::Debug for Derived {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Derived")
            .field("path", &self.path)
            .field("from", &self.from)
            .finish_non_exhaustive()
    }
}

/// The inputs of a derived value: the parts of the tree that its definition declares, overlays included.
#[derive(Debug)]
pub struct Inputs<'a> {
    tree: &'a Tree,
    from: &'a [Pattern],
}

impl<'a> Inputs<'a> {
    /// Returns the value at a path, or the value of an attribute (`path?name`). `None`: the path does not exist, or
    /// refers to a bag.
    ///
    /// # Errors
    ///
    /// - [`Undeclared`](DeriveErrorKind::Undeclared): the definition does not declare the path, so a change at that
    ///   path would go unnoticed.
    /// - [`BadPath`](DeriveErrorKind::BadPath): the text is not a path.
    pub fn get(&self, path: &str) -> Result<Option<&'a Value>, DeriveError> {
        let parsed = Path::parse(path).map_err(|error| {
            let message = format!("{path:?} is not a path: {error}");
            DeriveError::new(DeriveErrorKind::BadPath, message)
        })?;
        let place = parsed.without_query();
        let covers = |pattern: &Pattern| {
            let names_it = match (pattern.query(), parsed.query()) {
                (None, _) => true,
                (Some(_), None) => false,
                (Some(declared), Some(read)) => read.names().all(|name| declared.includes(&name)),
            };
            names_it && pattern.matches_path(&place)
        };
        if !self.from.iter().any(covers) {
            let message =
                format!("the derived value reads {path:?}, which its definition does not declare");
            return Err(DeriveError::new(DeriveErrorKind::Undeclared, message));
        }
        Ok(self.tree.get(path))
    }

    /// Returns all declared input values with their paths, pattern by pattern and in tree order. Bags have no value and
    /// are skipped. A pattern with a query yields attribute values.
    pub fn values(&self) -> impl Iterator<Item = (Path<'static>, &'a Value)> {
        let tree = self.tree;
        self.from
            .iter()
            .flat_map(move |pattern| values(tree, pattern))
    }

    /// Returns only the values that match the `n`-th pattern, counted from 0.
    pub fn values_of(&self, n: usize) -> impl Iterator<Item = (Path<'static>, &'a Value)> {
        let tree = self.tree;
        let pattern = self.from.get(n).into_iter();
        pattern.flat_map(move |pattern| values(tree, pattern))
    }
}

fn values<'a>(
    tree: &'a Tree,
    pattern: &'a Pattern,
) -> impl Iterator<Item = (Path<'static>, &'a Value)> {
    // Only changes of matching labels recompute a derived value, so a position would go stale.
    let nodes = tree.query(pattern).map(|node| (node.path(), node));
    nodes
        .filter(|(path, _)| pattern.matches_path(path))
        .flat_map(move |(path, node)| {
            let Some(query) = pattern.query() else {
                return node
                    .value()
                    .map(|value| (path, value))
                    .into_iter()
                    .collect();
            };
            let named = node.attributes().iter();
            let named = named.filter(|(name, _)| query.includes(name));
            let with_query = |name: &str| path.with_query([name]).ok();
            named
                .filter_map(|(name, value)| Some((with_query(name)?, value)))
                .collect::<Vec<_>>()
        })
}

/// The reason why a derived value could not be computed. The value is Null then.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct DeriveError {
    kind: DeriveErrorKind,
    message: String,
}

/// The cause of a [`DeriveError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DeriveErrorKind {
    /// The function returned [`DeriveError::failed`].
    Failed,
    /// The function read a path that its definition does not declare.
    Undeclared,
    /// The function read a string that is not a path.
    BadPath,
    /// The function panicked.
    Panicked,
    /// The result cannot be placed at the path: the result exceeds a limit, or the path lies below a value.
    NoPlace,
}

impl DeriveError {
    pub(crate) fn new(kind: DeriveErrorKind, message: impl Into<String>) -> Self {
        let message = message.into();
        Self { kind, message }
    }

    /// Creates an error for inputs from which no result can be computed. `message` is the human-readable reason.
    #[must_use]
    pub fn failed(message: impl Into<String>) -> Self {
        Self::new(DeriveErrorKind::Failed, message)
    }

    /// Returns the cause of the error.
    #[must_use]
    pub fn kind(&self) -> DeriveErrorKind {
        self.kind
    }
}

/// The reason why a derived value cannot be defined.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct DefinitionError {
    kind: DefinitionErrorKind,
    what: String,
    cycle: Vec<Path<'static>>,
    source: Option<ParsePathError>,
}

/// The cause of a [`DefinitionError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DefinitionErrorKind {
    /// The path is the root, or contains a step that is not a label.
    BadPath,
    /// An input is not a pattern.
    BadPattern,
    /// The store already has [`DERIVED_MAX`] derived values.
    TooMany,
    /// The value has more than [`DEPENDENCIES_MAX`] patterns as inputs.
    TooManyDependencies,
    /// There already is a derived value at that path, above it or below it.
    Exists,
    /// The value would be computed from itself; see [`DefinitionError::cycle`].
    Cycle,
}

impl DefinitionError {
    pub(crate) fn new(kind: DefinitionErrorKind, what: &str) -> Self {
        Self {
            kind,
            what: what.to_owned(),
            cycle: Vec::new(),
            source: None,
        }
    }

    pub(crate) fn of_cycle(cycle: Vec<Path<'static>>) -> Self {
        let what = cycle.iter().map(ToString::to_string);
        let what = what.collect::<Vec<_>>().join(" -> ");
        Self {
            cycle,
            ..Self::new(DefinitionErrorKind::Cycle, &what)
        }
    }

    fn because(mut self, source: ParsePathError) -> Self {
        self.source = Some(source);
        self
    }

    /// Returns the cause of the error.
    #[must_use]
    pub fn kind(&self) -> DefinitionErrorKind {
        self.kind
    }

    /// Returns the paths of a cycle, each computed from the next path. The first path is repeated at the end. Empty for
    /// other error kinds.
    #[must_use]
    pub fn cycle(&self) -> &[Path<'static>] {
        &self.cycle
    }
}

impl fmt::Display for DefinitionError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = &self.what;
        match self.kind {
            DefinitionErrorKind::BadPath => {
                write!(
                    f,
                    "{what:?} cannot be the path of a derived value: use labels only"
                )?;
            }
            DefinitionErrorKind::BadPattern => write!(f, "invalid dependency pattern {what:?}")?,
            DefinitionErrorKind::TooMany => {
                write!(
                    f,
                    "too many derived values for {what:?}, limit {DERIVED_MAX}"
                )?;
            }
            DefinitionErrorKind::TooManyDependencies => write!(
                f,
                "{what:?} is derived from too many patterns, limit {DEPENDENCIES_MAX}"
            )?,
            DefinitionErrorKind::Exists => {
                write!(
                    f,
                    "a derived value already exists at, above or below {what:?}"
                )?;
            }
            DefinitionErrorKind::Cycle => write!(f, "derived from itself: {what}")?,
        }
        match &self.source {
            Some(source) => write!(f, ": {source}"),
            None => Ok(()),
        }
    }
}
