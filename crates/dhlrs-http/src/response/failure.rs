//! Error responses.

use std::{fmt, io};

use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use dhlrs_bag::formats::{FormatError, FormatErrorKind, ReadSetting};
use dhlrs_files::{FileError, FileErrorKind};
use dhlrs_node_core::{Error, ErrorKind};
use dhlrs_path::ParsePathError;
use dhlrs_wire::RefusalKind;

use crate::response::{json_answer, with_header};

/// The response to a failed request.
#[derive(Clone, Debug)]
pub(crate) struct Failure {
    status: StatusCode,
    kind: &'static str,
    pub(crate) message: String,
    hint: Option<String>,
}

impl Failure {
    pub(crate) fn new(status: StatusCode, kind: &'static str, message: impl fmt::Display) -> Self {
        Self {
            status,
            kind,
            message: message.to_string(),
            hint: None,
        }
    }

    /// Names the step of a transaction that has failed.
    pub(crate) fn in_step(mut self, index: Option<usize>) -> Self {
        if let Some(index) = index {
            self.message.insert_str(0, &format!("step {}: ", index + 1));
        }
        self
    }

    pub(crate) fn usage(message: impl fmt::Display) -> Self {
        Self::new(StatusCode::BAD_REQUEST, "usage", message)
    }

    pub(crate) fn bad_input(message: impl fmt::Display) -> Self {
        Self::new(StatusCode::BAD_REQUEST, "bad_input", message)
    }

    pub(crate) fn refused(kind: RefusalKind, message: impl fmt::Display) -> Self {
        Self::new(status(kind), kind.name(), message)
    }

    pub(crate) fn denied(message: impl fmt::Display) -> Self {
        Self::refused(RefusalKind::Denied, message)
    }

    pub(crate) fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    pub(crate) fn is(&self, kind: RefusalKind) -> bool {
        self.kind == kind.name()
    }

    /// Returns whether the same request may succeed later.
    pub(crate) fn may_pass(&self) -> bool {
        self.status == StatusCode::SERVICE_UNAVAILABLE
    }

    pub(crate) fn to_json(&self) -> String {
        dhlrs_json::error_json(self.kind, &self.message, self.hint.as_deref())
    }
}

const fn status(kind: RefusalKind) -> StatusCode {
    use RefusalKind as Kind;
    match kind {
        Kind::Invalid => StatusCode::BAD_REQUEST,
        Kind::Denied | Kind::NotGranted => StatusCode::FORBIDDEN,
        Kind::Missing | Kind::NoStore => StatusCode::NOT_FOUND,
        Kind::PreconditionFailed => StatusCode::PRECONDITION_FAILED,
        Kind::TooLarge => StatusCode::PAYLOAD_TOO_LARGE,
        Kind::NoRoute
        | Kind::Timeout
        | Kind::Unavailable
        | Kind::Overloaded
        | Kind::NoBlob
        | Kind::Resolver
        | Kind::SnapshotExpired
        | Kind::UnknownSession
        | Kind::OutOfOrder { .. } => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::CONFLICT,
    }
}

const fn hint(kind: RefusalKind) -> Option<&'static str> {
    Some(match kind {
        RefusalKind::NoStore | RefusalKind::NoRoute => {
            "`/v2/stores` lists the stores that this node reaches"
        }
        RefusalKind::PreconditionFailed => "read the current value, then decide whether to retry",
        RefusalKind::ThroughScalar => {
            "an ancestor of this path holds a value: delete that value first"
        }
        RefusalKind::TooLarge => {
            "send or read less data per request; a value is limited to 500 KiB, so store larger data as an attachment"
        }
        RefusalKind::Timeout | RefusalKind::Unavailable | RefusalKind::Overloaded => {
            "try again in a moment"
        }
        _ => return None,
    })
}

impl From<dhlrs_wire::Refusal> for Failure {
    fn from(refusal: dhlrs_wire::Refusal) -> Self {
        Error::from(refusal).into()
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        match error.kind() {
            _ if error.outcome_unknown() => Self::new(StatusCode::GATEWAY_TIMEOUT, "outcome_unknown", error)
                .hint("the write may or may not have been applied: read the path before you repeat the write"),
            _ if error.is_failed_check() => Self::new(StatusCode::CONFLICT, "check_failed", error)
                .hint("nothing was written: change the record so that it passes the check"),
            ErrorKind::Refused(kind) => {
                let mut failure = Self::refused(kind, &error);
                failure.hint = hint(kind).map(str::to_owned);
                failure
            }
            ErrorKind::BadPath => Self::new(StatusCode::BAD_REQUEST, "bad_address", error),
            ErrorKind::Closed | ErrorKind::Io => Self::refused(RefusalKind::Unavailable, error),
            kind => Self::new(StatusCode::INTERNAL_SERVER_ERROR, kind.name(), error),
        }
    }
}

impl From<ParsePathError> for Failure {
    fn from(error: ParsePathError) -> Self {
        Self::new(StatusCode::BAD_REQUEST, "bad_address", error).hint(
            r"put a backslash before each special character of a label; in a URL, `\.` is `%5C.`",
        )
    }
}

impl From<FormatError> for Failure {
    fn from(error: FormatError) -> Self {
        match error.kind() {
            FormatErrorKind::TooLarge | FormatErrorKind::TooManyNodes => {
                Self::refused(RefusalKind::TooLarge, error)
            }
            FormatErrorKind::Syntax => Self::bad_input(error)
                .hint(r#"the body is JSON, so a string needs quotes: curl -d '"paid"'"#),
            _ => Self::bad_input(error),
        }
    }
}

impl From<FileError> for Failure {
    fn from(error: FileError) -> Self {
        use FileErrorKind as Kind;
        if let Some(cause) = error.request() {
            let message = error.to_string();
            return Self {
                message,
                ..cause.clone().into()
            };
        }
        let cause = std::error::Error::source(&error).and_then(|cause| cause.downcast_ref());
        let is_encoding = cause.and_then(FormatError::setting) == Some(ReadSetting::Encoding);
        match error.kind() {
            Kind::Format(FormatErrorKind::TooLarge | FormatErrorKind::TooManyNodes)
            | Kind::TooLargeToCompare
            | Kind::TableTooLarge => Self::refused(RefusalKind::TooLarge, error),
            Kind::Format(_) if is_encoding => {
                Self::bad_input(error).hint("save the file in UTF-8, which Excel calls CSV UTF-8")
            }
            Kind::Format(_) | Kind::Unfit => Self::bad_input(error),
            Kind::OtherData | Kind::BagOverValue | Kind::ImportOverruled => {
                Self::refused(RefusalKind::Exists, error)
            }
            Kind::Io | Kind::Contended => Self::refused(RefusalKind::Overloaded, error),
            Kind::Bug | Kind::InvalidAnswer => Self::refused(RefusalKind::Unavailable, error),
            _ => Self::refused(RefusalKind::Invalid, error),
        }
    }
}

/// Converts errors from temporary files, the only files that this crate writes.
impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        tracing::warn!("cannot buffer an HTTP request in a temporary file: {error}");
        Self::refused(
            RefusalKind::Overloaded,
            format!("cannot use a temporary file: {error}"),
        )
    }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        let mut answer = json_answer(self.status, self.to_json());
        // Refused clients must not use up the connections that health checks need.
        if self.is(RefusalKind::Overloaded) {
            answer = with_header(answer, header::CONNECTION, "close".to_owned());
        }
        let (name, value) = match self.status {
            StatusCode::UNAUTHORIZED => (header::WWW_AUTHENTICATE, "Bearer"),
            StatusCode::SERVICE_UNAVAILABLE => (header::RETRY_AFTER, "1"),
            _ => return answer,
        };
        with_header(answer, name, value.to_owned())
    }
}
