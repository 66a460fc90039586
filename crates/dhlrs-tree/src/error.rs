//! The error of a call of the tree.

use std::error::Error;
use std::fmt;

use dhlrs_bag::TypedError;
use dhlrs_path::ParsePathError;
use dhlrs_resolver::BoundWrite;

pub(crate) type Cause = Box<dyn Error + Send + Sync>;

/// Why a call of a [`ReactiveTree`](crate::ReactiveTree) has failed. A failed write changes nothing.
#[derive(Debug)]
pub struct TreeError {
    kind: TreeErrorKind,
    cause: Cause,
}

/// The kind of a [`TreeError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TreeErrorKind {
    /// The text is no valid path or pattern.
    BadPath,
    /// The content does not have the requested type, or the value cannot be represented as a tree.
    WrongType,
    /// The tree refuses the edit, the trigger or the resolver.
    Refused,
    /// A resolver has failed. The next read calls it again.
    Resolver,
}

impl TreeError {
    pub(crate) fn new(kind: TreeErrorKind, cause: impl Into<Cause>) -> Self {
        Self {
            kind,
            cause: cause.into(),
        }
    }

    pub(crate) fn refused(cause: impl Into<Cause>) -> Self {
        Self::new(TreeErrorKind::Refused, cause)
    }

    /// The kind of the error.
    #[must_use]
    pub const fn kind(&self) -> TreeErrorKind {
        self.kind
    }
}

impl From<ParsePathError> for TreeError {
    fn from(error: ParsePathError) -> Self {
        Self::new(TreeErrorKind::BadPath, error)
    }
}

impl From<TypedError> for TreeError {
    fn from(error: TypedError) -> Self {
        Self::new(TreeErrorKind::WrongType, error)
    }
}

impl From<BoundWrite> for TreeError {
    fn from(error: BoundWrite) -> Self {
        let BoundWrite::Hidden(path) = error else {
            return Self::refused(error);
        };
        Self::refused(format!(
            "`{path}` comes from a resolver, and cannot be written: in a struct, mark it #[serde(skip_serializing)]"
        ))
    }
}

impl fmt::Display for TreeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.cause.fmt(f)
    }
}

impl Error for TreeError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.cause.source()
    }
}
