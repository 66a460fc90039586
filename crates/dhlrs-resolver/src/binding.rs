//! Bindings: resolvers that the local configuration attaches to all nodes matching a pattern.

use dhlrs_path::{Path, Pattern};

use crate::error::{ConfigError, ConfigErrorKind};
use crate::options::ResolverOptions;
use crate::registry::check_name;
use crate::template::Template;

/// The maximum number of bindings of one store. A lookup scans the bindings linearly.
pub const BINDINGS_MAX: usize = 256;

/// Attaches a resolver to all nodes that match a pattern. A binding is local configuration, and is not part of the
/// tree: it is never logged, sent or exported.
#[derive(Clone, Debug, PartialEq)]
pub struct Binding {
    // Invariant: `pattern` has no query, `resolver` is a valid name, `options` are within their
    // limits.
    pattern: Pattern,
    resolver: String,
    options: Option<ResolverOptions>,
    address: Option<Template>,
}

impl Binding {
    /// Binds the resolver registered as `resolver` to the nodes that match `pattern`.
    ///
    /// # Errors
    ///
    /// Fails if the name is invalid, or if the pattern has an attribute query. Whether the name is registered is
    /// checked only when a node is read.
    pub fn new(pattern: Pattern, resolver: &str) -> Result<Self, ConfigError> {
        check_name(resolver)?;
        if pattern.query().is_some() {
            return Err(ConfigError::new(
                ConfigErrorKind::AttributeQuery,
                &pattern.to_string(),
                0,
                0,
            ));
        }
        Ok(Self {
            pattern,
            resolver: resolver.to_owned(),
            options: None,
            address: None,
        })
    }

    /// Overrides the resolver's registered options. Parameters are merged, and the parameters in `options` take
    /// precedence.
    ///
    /// # Errors
    ///
    /// Fails if an option is outside its limits.
    pub fn with_options(mut self, options: ResolverOptions) -> Result<Self, ConfigError> {
        options.check()?;
        self.options = Some(options);
        Ok(self)
    }

    /// Sets the address that the resolver reads. At each read, the template is filled in from the node's attributes.
    #[must_use]
    pub fn with_address(mut self, address: Template) -> Self {
        self.address = Some(address);
        self
    }

    /// Returns the pattern that selects the bound nodes.
    #[must_use]
    pub fn pattern(&self) -> &Pattern {
        &self.pattern
    }

    /// The name of the resolver.
    #[must_use]
    pub fn resolver(&self) -> &str {
        &self.resolver
    }

    /// Returns the options that override the resolver's registered options.
    #[must_use]
    pub fn options(&self) -> Option<&ResolverOptions> {
        self.options.as_ref()
    }

    /// Returns the template of the address that the resolver reads.
    #[must_use]
    pub fn address(&self) -> Option<&Template> {
        self.address.as_ref()
    }

    /// Returns whether the binding applies even if its node does not exist. This is true if the pattern has no
    /// wildcards.
    #[must_use]
    pub fn covers_missing(&self) -> bool {
        self.pattern.as_path().is_some()
    }
}

/// The bindings of one store, in the order of the configuration.
#[derive(Clone, Debug, Default)]
pub struct Bindings {
    list: Vec<Binding>,
}

impl Bindings {
    /// Creates an empty list of bindings.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Appends a binding to the list.
    ///
    /// # Errors
    ///
    /// Fails if the list already contains [`BINDINGS_MAX`] bindings.
    pub fn add(&mut self, binding: Binding) -> Result<(), ConfigError> {
        if self.list.len() >= BINDINGS_MAX {
            let count = self.list.len() as u64 + 1;
            return Err(ConfigError::new(
                ConfigErrorKind::TooMany,
                "bindings",
                count,
                BINDINGS_MAX as u64,
            ));
        }
        self.list.push(binding);
        Ok(())
    }

    /// Returns the first binding that matches `path`, which must consist of labels. A binding without wildcards also
    /// applies if the node does not exist.
    #[must_use]
    pub fn of(&self, path: &Path<'_>, exists: bool) -> Option<&Binding> {
        let mut list = self.list.iter();
        list.find(|binding| {
            (exists || binding.covers_missing()) && binding.pattern.matches_path(path)
        })
    }

    /// Iterates over the bindings in order.
    pub fn iter(&self) -> impl Iterator<Item = &Binding> {
        self.list.iter()
    }

    /// Returns whether there are no bindings.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }
}
