//! Errors, with the kinds of the HTTP API.

use std::fmt::Display;

use dhlrs_bag::formats::{FormatError, FormatErrorKind};
use dhlrs_path::ParsePathError;
use dhlrs_wire::{Refusal, RefusalKind};

pub(crate) type Result<T, E = Failure> = std::result::Result<T, E>;

#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub(crate) kind: &'static str,
    pub(crate) message: String,
    /// The index of the refused edit, and the message without it.
    edit: Option<Box<(usize, String)>>,
}

impl Failure {
    pub(crate) fn new(kind: &'static str, message: impl Display) -> Self {
        Self {
            kind,
            message: message.to_string(),
            edit: None,
        }
    }

    pub(crate) fn refused(kind: RefusalKind, message: impl Display) -> Self {
        Self::new(kind.name(), message)
    }

    pub(crate) fn usage(message: impl Display) -> Self {
        Self::new("usage", message)
    }

    pub(crate) fn bad_input(message: impl Display) -> Self {
        Self::new("bad_input", message)
    }

    pub(crate) fn corrupt(why: impl Display) -> Self {
        Self::new(
            "corrupt",
            format!("the stored replica cannot be read: {why}"),
        )
    }

    pub(crate) fn unexpected() -> Self {
        Self::new(
            "unexpected",
            "the store's answer does not match the request",
        )
    }

    pub(crate) fn is(&self, kind: RefusalKind) -> bool {
        self.kind == kind.name()
    }

    /// Returns the index of the refused edit, and removes it from the message.
    pub(crate) fn take_edit(&mut self) -> Option<usize> {
        let (edit, reason) = *self.edit.take()?;
        self.message = reason;
        Some(edit)
    }

    pub(crate) fn to_json(&self) -> String {
        dhlrs_json::error_json(self.kind, &self.message, None)
    }
}

impl Display for Failure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.message)
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        let kind = if refusal.outcome_unknown() {
            "outcome_unknown"
        } else {
            refusal.kind().name()
        };
        Self {
            edit: refusal
                .edit()
                .map(|edit| Box::new((edit, refusal.without_edit().to_string()))),
            ..Self::new(kind, refusal)
        }
    }
}

impl From<ParsePathError> for Failure {
    fn from(error: ParsePathError) -> Self {
        Self::new("bad_address", error)
    }
}

impl From<FormatError> for Failure {
    fn from(error: FormatError) -> Self {
        match error.kind() {
            FormatErrorKind::TooLarge | FormatErrorKind::TooManyNodes => {
                Self::refused(RefusalKind::TooLarge, error)
            }
            _ => Self::bad_input(error),
        }
    }
}
