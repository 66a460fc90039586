//! Resolvers: values that are fetched when they are read.
//!
//! A resolver is set on a bag node, or bound to it by the local configuration. [`Resolvers`] serves a read from the
//! cache, or with one call that all waiting readers share (single-flight). It is a state machine without resolver code,
//! clock or threads: it returns the call to make, and the caller reports the result.
//!
//! ```
//! use dhlrs_bag::{Attributes, Content, Name, NodeId, ResolverRef, Value};
//! use dhlrs_path::Path;
//! use dhlrs_resolver::{
//!     Limits, Output, Read, Registry, Request, ResolverOptions, Resolvers, Slot, Source, Time,
//! };
//!
//! let mut registry = Registry::new();
//! registry.register("weather", ResolverOptions::default())?;
//! let mut resolvers = Resolvers::new(registry, Limits::default());
//!
//! let mut reference = ResolverRef::new(Name::new("weather")?);
//! reference.cache_time_ms = 60_000;
//! let attributes = Attributes::from_iter([(Name::new("city")?, Value::from("Basel"))]);
//! let request = Request {
//!     slot: &Slot::Node(NodeId::from_bytes([1; 16])),
//!     path: &Path::parse("today.sky")?,
//!     source: Source::Node(&reference),
//!     attributes: &attributes,
//!     arguments: &Attributes::default(),
//! };
//!
//! // Two readers share one call.
//! let now = Time { wall_ms: 0, monotonic_ms: 1_000 };
//! let mut outputs = Vec::new();
//! assert_eq!(resolvers.read(now, &request, 1, 5_000, &mut outputs), Read::Pending);
//! assert_eq!(resolvers.read(now, &request, 2, 5_000, &mut outputs), Read::Pending);
//! let [Output::Start { flight, call }] = outputs.as_slice() else { panic!("{outputs:?}") };
//! assert_eq!((call.resolver.as_str(), &call.parameters), ("weather", &attributes));
//!
//! // The result goes to both readers and into the tree, and stays fresh for a minute.
//! let flight = *flight;
//! outputs.clear();
//! resolvers.resolved(now, flight, Ok(Content::Value("rain".into())), &mut outputs);
//! assert!(matches!(
//!     outputs.as_slice(),
//!     [Output::Answer { reader: 1, .. }, Output::Answer { reader: 2, .. }, Output::Store { .. }]
//! ));
//! let read = resolvers.read(now.plus_ms(59_999), &request, 3, 99_000, &mut outputs);
//! assert!(matches!(read, Read::Ready(Ok(_))));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! No IO. The caller runs the resolver code and owns the tree. Resolvers for files and HTTP are in `dhlrs-resolver-io`.
//! `dhlrs-tree` joins this crate with a tree and triggers, ready to use.

mod binding;
mod bound;
mod cache;
mod call;
mod completion;
mod entry;
mod error;
mod flight;
mod flights;
mod invalidation;
mod limits;
mod options;
mod output;
mod registry;
mod resolvers;
mod template;
mod trail;

pub use binding::{BINDINGS_MAX, Binding, Bindings};
pub use call::{Call, Request, Slot, Source};
pub use dhlrs_clock::Time;
pub use error::{ConfigError, ConfigErrorKind, MESSAGE_BYTES_MAX, ResolveError, ResolveErrorKind};
pub use limits::{
    CACHED_BYTES_MAX, FLIGHTS_MAX, FLIGHTS_PER_NODE_MAX, Limits, READERS_MAX, READERS_PER_NODE_MAX,
    RESULT_BYTES_MAX,
};
pub use options::{ATTEMPTS_MAX, OPTION_MS_MAX, REFRESH_INTERVAL_MS_MIN, ResolverOptions, Retry};
pub use output::{FlightId, Output, Read, Resolution};
pub use registry::{RESOLVER_NAME_BYTES_MAX, RESOLVERS_MAX, Registry};
pub use resolvers::Resolvers;
pub use template::{ParseTemplateError, ParseTemplateErrorKind, TEMPLATE_BYTES_MAX, Template};
pub use trail::{DOCUMENT_RESOLVERS_MAX, NESTED_RESOLVERS_MAX};

// For `dhlrs-tree` and `dhlrs-store`.
#[doc(hidden)]
pub use bound::{Bound, BoundWrite};
#[doc(hidden)]
pub use trail::{LazyDocument, LazyNode, Trail, TrailError};
