//! Why a read is not resolved, and why a configuration is refused.

use std::borrow::Cow;
use std::error::Error;
use std::fmt;
use std::sync::Arc;

use dhlrs_bag::TypedError;
use dhlrs_path::ParsePathError;

/// The maximum length of a [`ResolveError`] message in bytes. Longer messages are truncated.
pub const MESSAGE_BYTES_MAX: usize = 512;

/// Why a read could not be resolved.
///
/// Cloning is cheap: all readers that share a call get the same error. Two errors are equal if their kinds and messages
/// are equal; the source is not compared.
#[derive(Clone)]
pub struct ResolveError {
    kind: ResolveErrorKind,
    // Invariant: at most `MESSAGE_BYTES_MAX` bytes.
    message: Arc<str>,
    source: Option<Arc<dyn Error + Send + Sync>>,
}

/// The kind of a [`ResolveError`], which indicates how the caller can respond.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum ResolveErrorKind {
    /// The resolver ran and failed. The call is retried if the resolver's options enable retries.
    Failed,
    /// The source of the resolver could not be reached. The call is retried if the resolver's options enable retries.
    Unavailable,
    /// The call's timeout or the reader's deadline passed. Whether the resolver had an effect is unknown.
    Timeout,
    /// No resolver with this name is registered in this process. Fix the configuration.
    NotRegistered,
    /// A node in the tree refers to a resolver that only bindings may use.
    Denied,
    /// The binding's address template uses an attribute that the node lacks.
    MissingAttribute,
    /// An attribute cannot be substituted into the binding's address: it is a list, or not a valid label.
    BadAttribute,
    /// A limit on readers or in-flight calls is reached. Nothing was called; try again later.
    Overloaded,
    /// The result, or the parameters, are over a limit. Retrying cannot help.
    TooLarge,
    /// The node was removed, or its resolver changed, during the call. Retry the read.
    Gone,
}

impl ResolveErrorKind {
    /// Whether the retry option applies. An error that only configuration or another write can fix is final.
    #[must_use]
    pub fn is_retryable(self) -> bool {
        matches!(self, Self::Failed | Self::Unavailable | Self::Timeout)
    }
}

impl ResolveError {
    /// Creates an error. A message longer than [`MESSAGE_BYTES_MAX`] bytes is truncated, and ends in `…`.
    #[must_use]
    pub fn new(kind: ResolveErrorKind, message: &str) -> Self {
        Self {
            kind,
            message: bounded(message).as_ref().into(),
            source: None,
        }
    }

    /// Attaches the cause of the error.
    #[must_use]
    pub fn with_source(mut self, source: impl Error + Send + Sync + 'static) -> Self {
        self.source = Some(Arc::new(source));
        self
    }

    /// The kind of the error.
    #[must_use]
    pub fn kind(&self) -> ResolveErrorKind {
        self.kind
    }

    /// Returns the message, which describes the failure, its location and any exceeded limit.
    #[must_use]
    pub fn message(&self) -> &str {
        &self.message
    }
}

impl From<ParsePathError> for ResolveError {
    fn from(error: ParsePathError) -> Self {
        Self::new(ResolveErrorKind::Failed, &error.to_string())
    }
}

impl From<TypedError> for ResolveError {
    fn from(error: TypedError) -> Self {
        Self::new(ResolveErrorKind::Failed, &error.to_string())
    }
}

fn bounded(message: &str) -> Cow<'_, str> {
    const MARK: &str = "…";
    if message.len() <= MESSAGE_BYTES_MAX {
        return Cow::Borrowed(message);
    }
    let end = message.floor_char_boundary(MESSAGE_BYTES_MAX - MARK.len());
    let (head, _) = message.split_at(end);
    Cow::Owned(format!("{head}{MARK}"))
}

impl fmt::Display for ResolveError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl fmt::Debug for ResolveError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ResolveError")
            .field("kind", &self.kind)
            .field("message", &self.message)
            .finish_non_exhaustive()
    }
}

impl PartialEq for ResolveError {
    fn eq(&self, other: &Self) -> bool {
        (self.kind, &self.message) == (other.kind, &other.message)
    }
}

impl Eq for ResolveError {}

impl Error for ResolveError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.source
            .as_deref()
            .map(|source| source as &(dyn Error + 'static))
    }
}

/// Why a registration or a binding was refused. It is a mistake in local configuration.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct ConfigError {
    kind: ConfigErrorKind,
    // The name or the option that caused the error.
    what: String,
    is: u64,
    limit: u64,
}

/// The kind of a [`ConfigError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ConfigErrorKind {
    /// A resolver's name is empty, too long, or holds a control character.
    BadName,
    /// A resolver of that name is registered already.
    Exists,
    /// The limit on resolvers or bindings has been reached.
    TooMany,
    /// An option is below its minimum.
    TooSmall,
    /// An option is above its maximum.
    TooLarge,
    /// The pattern of a binding selects attributes, but a resolver can only supply a value.
    AttributeQuery,
}

impl ConfigError {
    pub(crate) fn new(kind: ConfigErrorKind, what: &str, is: u64, limit: u64) -> Self {
        Self {
            kind,
            what: bounded(what).into_owned(),
            is,
            limit,
        }
    }

    /// The kind of the error.
    #[must_use]
    pub fn kind(&self) -> ConfigErrorKind {
        self.kind
    }
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            kind,
            what,
            is,
            limit,
        } = self;
        match kind {
            ConfigErrorKind::BadName => write!(
                f,
                "invalid resolver name {what:?}: it has {is} bytes; a name must have 1 to {limit} bytes and no \
                 control characters"
            ),
            ConfigErrorKind::Exists => write!(f, "resolver {what:?} is registered already"),
            ConfigErrorKind::TooMany => write!(f, "too many {what}: {is}, limit {limit}"),
            ConfigErrorKind::TooSmall => {
                write!(f, "option {what} is too small: {is}, minimum {limit}")
            }
            ConfigErrorKind::TooLarge => {
                write!(f, "option {what} is too large: {is}, limit {limit}")
            }
            ConfigErrorKind::AttributeQuery => {
                write!(
                    f,
                    "pattern {what:?} of a binding must not select attributes: remove the `?` part"
                )
            }
        }
    }
}
