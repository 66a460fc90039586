//! The error classes of the protocol, and their mapping from the errors of lower crates.

use std::fmt;

use dhlrs_bag::{BranchError, EditError, EditErrorKind, PositionError, ValueError, ValueErrorKind};
use dhlrs_path::ParsePathError;

/// Why a request was refused. The reply contains the name of the class in its `err` field.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, thiserror::Error)]
pub enum ErrorClass {
    /// Either the node has a resolver that the request neither replaces nor removes, or the request passes parameters
    /// to a node that has no resolver.
    ResolverGuard,
    /// The number of values differs from the number of attributes being written.
    AttrArity,
    /// A node cannot be created through an index step or a search step.
    IndexCreate,
    /// An index step or a search step in the path matches no node.
    IndexMissing,
    /// The position is invalid, or refers to a sibling that does not exist.
    BadPosition,
    /// The request requires a non-empty path.
    EmptyPath,
    /// A path, a label or a value is invalid or exceeds a limit.
    Value,
    /// A value has the wrong type.
    Type,
    /// The content cannot be written in the requested format.
    Serialize,
    /// A handle, a node, a bag or a field of the request is missing.
    Missing,
    /// A resolver failed.
    Callback,
    /// The path passes through a scalar. `overwrite` replaces the scalar with a bag.
    ThroughScalar,
    /// The reference implementation has no defined behaviour for this request.
    Internal,
    /// No such operation.
    UnknownOp,
    /// The line is not a JSON object.
    BadJson,
}

impl ErrorClass {
    /// Returns the name of the error class in the protocol.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::ResolverGuard => "resolver-guard",
            Self::AttrArity => "attr-arity",
            Self::IndexCreate => "index-create",
            Self::IndexMissing => "index-missing",
            Self::BadPosition => "bad-position",
            Self::EmptyPath => "empty-path",
            Self::Value => "value",
            Self::Type => "type",
            Self::Serialize => "serialize",
            Self::Missing => "missing",
            Self::Callback => "callback",
            Self::ThroughScalar => "through-scalar",
            Self::Internal => "internal",
            Self::UnknownOp => "unknown-op",
            Self::BadJson => "bad-json",
        }
    }
}

impl fmt::Display for ErrorClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl From<EditError> for ErrorClass {
    fn from(error: EditError) -> Self {
        match error.kind() {
            EditErrorKind::Missing | EditErrorKind::NotABag => Self::Missing,
            EditErrorKind::ThroughScalar => Self::ThroughScalar,
            EditErrorKind::BadPosition => Self::BadPosition,
            EditErrorKind::ResolverGuard => Self::ResolverGuard,
            _ => Self::Value,
        }
    }
}

impl From<ParsePathError> for ErrorClass {
    fn from(_: ParsePathError) -> Self {
        Self::Value
    }
}

impl From<PositionError> for ErrorClass {
    fn from(_: PositionError) -> Self {
        Self::BadPosition
    }
}

impl From<BranchError> for ErrorClass {
    fn from(_: BranchError) -> Self {
        Self::Value
    }
}

impl From<ValueError> for ErrorClass {
    fn from(error: ValueError) -> Self {
        match error.kind() {
            ValueErrorKind::NestedList => Self::Type,
            _ => Self::Value,
        }
    }
}
