//! Converts client faults into transport errors.

use dhlrs_transport::{Credentials, TransportError, TransportErrorKind, TransportUrl};

use crate::client::{Fault, FaultKind};
use crate::login::DEFAULT_PORT;
use crate::source::Source;

use TransportErrorKind::{
    BadOptions, Closed, Conflict, Denied, RecordTooLarge, Unacknowledged, Unavailable, Unsupported,
    WrongProtocol,
};

pub(crate) fn failed(url: &TransportUrl, fault: Fault) -> TransportError {
    let text = fault.text;
    let login = || Credentials::remedy(url, DEFAULT_PORT);
    let (kind, why) = match fault.kind {
        FaultKind::Lost => (
            Closed,
            format!("{text}; resume reading after the last position"),
        ),
        FaultKind::WantsTls => (
            WrongProtocol,
            format!("{text}; if the broker expects TLS, write kafka+tls://"),
        ),
        FaultKind::HasNoTls => (
            WrongProtocol,
            format!("{text}; to connect without TLS, write kafka://"),
        ),
        FaultKind::Certificate => (
            Denied,
            format!(
                "the broker's certificate is not trusted; specify its CA with --tls-ca: {text}"
            ),
        ),
        FaultKind::Login => (
            Denied,
            format!("the broker refuses the login; {}: {text}", login()),
        ),
        // A broker that is shutting down also disconnects, so the next attempt may succeed.
        FaultKind::HungUp => (
            Unavailable,
            format!("{text}; if the broker needs a login, {}", login()),
        ),
        FaultKind::Forbidden => (Denied, format!("the user lacks a permission: {text}")),
        FaultKind::BadProperty => (BadOptions, text),
        FaultKind::TooLarge => (RecordTooLarge, text),
        FaultKind::Refused | FaultKind::TopicExists => (Unsupported, text),
        FaultKind::OutOfRange => (Conflict, text),
        FaultKind::Unreachable
        | FaultKind::Tls
        | FaultKind::NoTopic
        | FaultKind::Full
        | FaultKind::Other => (Unavailable, text),
    };
    TransportError::new(kind, format!("{url}: {why}"))
}

impl Source {
    /// Returns the error for an append that failed after records were sent.
    pub(crate) fn unacknowledged(&self, fault: Fault) -> TransportError {
        match fault.kind {
            // An unauthorised write has certainly stored nothing.
            FaultKind::Forbidden => self.failed(fault),
            _ => {
                let detail = format!("{}: some records may be stored: {}", self.url, fault.text);
                TransportError::new(Unacknowledged, detail)
            }
        }
    }
}

/// Returns the error for a missing topic that the user may not create.
pub(crate) fn may_not_create(url: &TransportUrl, settings: &[(&str, &str)]) -> TransportError {
    let name = url.path().trim_start_matches('/');
    let mut command = format!("kafka-topics.sh --create --topic {name} --partitions 1");
    for (name, value) in settings {
        command += &format!(" --config {name}={value}");
    }
    let detail =
        format!("{url}: there is no such topic, and the user may not create it: `{command}`");
    TransportError::new(Denied, detail)
}
