//! The options of stores that are created at their first use.

use std::fmt;
use std::sync::Arc;

use dhlrs_bag::{Attributes, Name, Value};
use dhlrs_path::StoreName;
use dhlrs_policy::{PolicyBindings, PolicyName};
use dhlrs_wire::access::StorePrefix;

use crate::config::store_kind::StoreKind;
use crate::config::store_options::{StoreDefaults, StoreOptions};
use crate::error::{NodeError, NodeErrorKind};

const DEFAULT_STORES_MAX: usize = 10_000;

/// A template for replicated stores, such as one for each user. The first write to a name with its prefix creates the
/// store. The node needs a `NodeBuilder::root_key`, and reports invalid options when it starts.
///
/// ```
/// # use dhlrs_node as dhlrs;
/// let technicians = dhlrs::StoreTemplate::new("tech-*")
///     .stores_max(500)
///     .policy("orders.*.note", "text")
///     .options(|options| options.index("orders.*", "status"));
/// ```
#[derive(Clone)]
#[must_use = "a template does nothing until a node has it"]
pub struct StoreTemplate {
    names: String,
    stores_max: usize,
    policies: Vec<(String, String)>,
    configure: StoreDefaults,
}

/// A valid [`StoreTemplate`].
#[derive(Clone, Debug)]
pub(crate) struct Template {
    pub(crate) prefix: StorePrefix,
    /// The attributes that bind the policies at the root of each store.
    pub(crate) bindings: Attributes,
    given: StoreTemplate,
}

impl StoreTemplate {
    /// `names` is a prefix and a star, as in `tech-*`.
    pub fn new(names: &str) -> Self {
        Self {
            names: names.to_owned(),
            stores_max: DEFAULT_STORES_MAX,
            policies: Vec::new(),
            configure: Arc::new(|options| options),
        }
    }

    #[doc(hidden)]
    #[must_use]
    pub fn names(&self) -> &str {
        &self.names
    }

    /// Limits the number of stores with the prefix. The default is 10,000.
    pub const fn stores_max(mut self, stores: usize) -> Self {
        self.stores_max = stores;
        self
    }

    /// Keeps a merge policy bound in each store, as [`set_policy`](crate::StoreHandle::set_policy) does in one.
    pub fn policy(mut self, pattern: &str, name: &str) -> Self {
        self.policies.push((pattern.to_owned(), name.to_owned()));
        self
    }

    /// Sets the function that completes the options of each store. It can add indexes, reducers and limits, but no forward
    /// and no topic.
    pub fn options(
        mut self,
        configure: impl Fn(StoreOptions) -> StoreOptions + Send + Sync + 'static,
    ) -> Self {
        self.configure = Arc::new(configure);
        self
    }
}

impl Template {
    pub(crate) fn new(given: StoreTemplate) -> Result<Self, NodeError> {
        let names = given.names.clone();
        let wrong =
            |why: String| NodeError::new(NodeErrorKind::Config, format!("template {names}: {why}"));
        let prefix: StorePrefix = names.parse().map_err(|why: &str| wrong(why.to_owned()))?;
        let sample = (given.configure)(StoreOptions::replicated(prefix.start().as_str()));
        if let Some(mistake) = &sample.mistake {
            return Err(wrong(mistake.to_string()));
        }
        let is_plain = matches!(sample.kind, StoreKind::Replicated)
            && sample.has_name(prefix.start().as_str())
            && sample.root.is_none()
            && !sample.retains_all
            && sample.checks.is_empty()
            && sample.forwards.is_empty()
            && sample.topics.is_empty()
            && sample.publications.is_empty()
            && sample.consumed.is_empty();
        if !is_plain {
            let why =
                "its stores must be replicated, without root, retain, checks, forwards and topics";
            return Err(wrong(why.to_owned()));
        }
        let bindings = given.policies.iter().map(|(pattern, name)| {
            binding(&sample, pattern, name)
                .map_err(|why| wrong(format!("policy {pattern}:{name}: {why}")))
        });
        let bindings = bindings.collect::<Result<_, _>>()?;
        Ok(Self {
            prefix,
            bindings,
            given,
        })
    }

    pub(crate) const fn stores_max(&self) -> usize {
        self.given.stores_max
    }

    pub(crate) fn options(&self, name: &StoreName) -> StoreOptions {
        (self.given.configure)(StoreOptions::replicated(name.as_str()))
    }
}

fn binding(
    options: &StoreOptions,
    pattern: &str,
    name: &str,
) -> Result<(Name, Value), Box<dyn std::error::Error>> {
    let name: PolicyName = name.parse()?;
    if !options.policies.knows(&name) {
        return Err("there is no such policy".into());
    }
    Ok((
        PolicyBindings::attribute(&pattern.parse()?)?,
        name.as_str().into(),
    ))
}

impl fmt::Debug for StoreTemplate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "StoreTemplate({})", self.names)
    }
}
