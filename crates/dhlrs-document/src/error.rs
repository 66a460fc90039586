//! The refusal of a step.

use std::fmt;

use dhlrs_bag::{BranchError, EditError};
use dhlrs_path::ParsePathError;

#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub struct PlanError {
    pub kind: PlanErrorKind,
    pub message: String,
    /// The index of the refused step.
    pub step: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlanErrorKind {
    Invalid,
    Missing,
    /// The store does not have the file that a `$file` describes.
    NoBlob,
    BadPosition,
    TooLarge,
    PreconditionFailed,
    ResolverGuard,
    /// The step requires a bag node without children. The message is its path.
    HasChildren,
    /// The stored content does not fit the writer's Rust type.
    WrongType,
    /// An import would overwrite other data.
    Exists,
    /// An import has removed as many bag nodes as one write may, and must be repeated.
    Unfinished,
}

impl PlanErrorKind {
    pub(crate) fn because(self, why: impl fmt::Display) -> PlanError {
        PlanError {
            kind: self,
            message: why.to_string(),
            step: 0,
        }
    }
}

pub(crate) fn invalid(why: impl fmt::Display) -> PlanError {
    PlanErrorKind::Invalid.because(why)
}

impl From<ParsePathError> for PlanError {
    fn from(error: ParsePathError) -> Self {
        PlanErrorKind::TooLarge.because(error)
    }
}

impl From<BranchError> for PlanError {
    fn from(error: BranchError) -> Self {
        PlanErrorKind::TooLarge.because(error)
    }
}

impl From<EditError> for PlanError {
    fn from(error: EditError) -> Self {
        invalid(error)
    }
}
